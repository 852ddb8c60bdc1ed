//! A driver whose environment is controlled by a test.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use kraftig_log::LogConfig;
use kraftig_spec::quorum::{Claim, Config, Request, Response};
use kraftig_spec::types::NodeId;

use crate::quorum::{
    CommittedBatch, Driver, DriverOptions, Environment, QuorumEvent, QuorumStatus, Retention,
    Voters,
};

/// The simulated clock, and the last outputs of the driver.
#[derive(Default)]
pub(super) struct Recorder {
    pub(super) now: Duration,
    pub(super) sent: Vec<(NodeId, u32, Request)>,
    pub(super) answers: Vec<Response<Bytes>>,
    pub(super) committed: Vec<CommittedBatch>,
    pub(super) status: QuorumStatus,
    pub(super) voters: Arc<Voters>,
    /// Each pair of the two that another thread could have read.
    pub(super) shown: Vec<(QuorumStatus, Arc<Voters>)>,
    pub(super) claim: Option<Claim>,
    pub(super) trouble: Option<String>,
}

impl Environment for Recorder {
    type Reply = ();

    fn now(&self) -> Duration {
        self.now
    }

    fn unix_ms(&self) -> i64 {
        1_000
    }

    fn random_below(&mut self, _bound: u64) -> u64 {
        0
    }

    fn send(&mut self, to: NodeId, correlation: u32, request: Request) {
        self.sent.push((to, correlation, request));
    }

    fn answer(&mut self, (): (), response: Response<Bytes>, _chunk: Bytes) {
        self.answers.push(response);
    }

    fn notify_controller(&mut self, event: QuorumEvent) {
        if let QuorumEvent::Committed(batches) = event {
            self.committed.extend(batches);
        }
    }

    fn status(&mut self, status: QuorumStatus) {
        self.status = status;
        self.shown.push((status, self.voters.clone()));
    }

    fn voters(&mut self, voters: &Arc<Voters>) {
        self.voters = voters.clone();
        self.shown.push((self.status, voters.clone()));
    }

    fn claim(&mut self, claim: Claim) {
        self.claim = Some(claim);
    }

    fn trouble(&mut self, description: Option<String>) {
        self.trouble = description;
    }
}

pub(super) fn options(directory: &Path, config: Config) -> DriverOptions {
    DriverOptions {
        config,
        directory: directory.join("__cluster_metadata-0"),
        log: LogConfig::metadata(1 << 20, i64::MAX),
        retention: Retention::default(),
        request_timeout: Duration::from_secs(2),
        retry_backoff: Duration::from_millis(20),
        fetch_bytes: 1 << 20,
        trace: None,
    }
}

pub(super) fn start(directory: &Path, config: Config) -> Driver<Recorder> {
    let mut driver = Driver::recover(options(directory, config), Recorder::default()).unwrap();
    driver.begin().unwrap();
    driver
}
