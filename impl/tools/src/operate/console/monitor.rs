//! Surveys the cluster while the page is in use. All browsers share the results.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::convert::Infallible;
use std::rc::Rc;
use std::time::Duration;

use kraftig_client::{Bootstrap, Client, HostPort, Options};
use kraftig_tools_common::client::address;
use serde::Serialize;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

use super::Cluster;
use crate::operate::survey::{Broker, BrokerState, Limits, Survey, Surveyor};

/// Delay between two surveys.
const SURVEY_PAUSE: Duration = Duration::from_secs(2);
/// Surveys are suspended after this time without a request.
const IDLE_AFTER: Duration = Duration::from_mins(15);
/// The time that the plots cover, in milliseconds.
const HISTORY_MS: u64 = 15 * 60 * 1000;
/// Timeout for a connection to a node.
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Timeout for a request to the cluster, including its retries.
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const RETRIES: u32 = 2;

/// The latest survey.
pub(super) struct Snapshot {
    pub(super) survey: Survey,
    /// A client for further requests. It starts with the brokers that have responded.
    pub(super) client: Rc<Client>,
}

/// A point of the overview's plots. `None` stands for an unknown value.
#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Sample {
    time_ms: i64,
    written_per_second: Option<f64>,
    committed_per_second: Option<f64>,
    lag: Option<i64>,
}

impl Sample {
    fn of(survey: &Survey) -> Self {
        let rates = survey.groups.iter().filter_map(|group| group.records_per_second);
        let mut lags = survey.groups.iter().filter(|it| !it.has_no_offsets).map(|it| it.lag);
        let has_all_groups = survey.cluster_id.is_some()
            && !survey.unchecked.iter().any(|part| part.subject == "groups");
        Self {
            time_ms: survey.time_ms,
            written_per_second: survey.records_per_second,
            committed_per_second: rates.reduce(|sum, rate| sum + rate),
            // A partial sum would look like progress.
            lag: lags.try_fold(0_i64, |sum, lag| sum.checked_add(lag?)).filter(|_| has_all_groups),
        }
    }
}

pub(super) struct Monitor {
    /// `None` while surveys are suspended.
    latest: RefCell<Option<Rc<Snapshot>>>,
    history: RefCell<VecDeque<Sample>>,
    last_request: Cell<Instant>,
    requested: Notify,
    published: Notify,
}

impl Monitor {
    pub(super) fn new() -> Self {
        Self {
            latest: RefCell::default(),
            history: RefCell::default(),
            last_request: Cell::new(Instant::now()),
            requested: Notify::new(),
            published: Notify::new(),
        }
    }

    /// Returns the latest survey. If surveys are suspended, resumes them and waits for the first.
    pub(super) async fn snapshot(&self) -> Rc<Snapshot> {
        self.last_request.set(Instant::now());
        loop {
            if let Some(snapshot) = self.latest.borrow().clone() {
                return snapshot;
            }
            self.requested.notify_one();
            self.published.notified().await;
        }
    }

    /// Returns the samples, the oldest first.
    pub(super) fn history(&self) -> Vec<Sample> {
        self.history.borrow().iter().copied().collect()
    }

    /// Surveys the cluster until it is dropped.
    pub(super) async fn run(&self, cluster: &Cluster) -> Infallible {
        let Cluster { brokers, options, command_config, .. } = cluster;
        let (file, limits) = (command_config.as_deref(), Limits::default());
        let bootstrap = Bootstrap::Brokers(brokers.clone());
        let mut surveyor = Surveyor::new(bootstrap, options.clone(), file, limits);
        let mut online = Vec::new();
        let mut client = new_client(brokers.clone(), options);
        loop {
            while self.last_request.get().elapsed() < IDLE_AFTER {
                let survey = surveyor.survey().await;
                // Otherwise each request might first wait for a broker that does not respond.
                let responding = online_brokers(&survey);
                if !responding.is_empty() && responding != online {
                    client = new_client([&responding[..], &brokers[..]].concat(), options);
                    online = responding;
                }
                self.publish(Snapshot { survey, client: client.clone() });
                sleep(SURVEY_PAUSE).await;
            }
            self.latest.replace(None);
            self.requested.notified().await;
        }
    }

    fn publish(&self, snapshot: Snapshot) {
        let sample = Sample::of(&snapshot.survey);
        let mut history = self.history.borrow_mut();
        history.retain(|old| {
            old.time_ms < sample.time_ms && sample.time_ms.abs_diff(old.time_ms) <= HISTORY_MS
        });
        history.push_back(sample);
        self.latest.replace(Some(Rc::new(snapshot)));
        self.published.notify_waiters();
    }
}

fn online_brokers(survey: &Survey) -> Vec<HostPort> {
    survey.brokers.iter().filter_map(online_address).collect()
}

/// Returns the address of a broker, if it has responded and is not fenced.
pub(super) fn online_address(broker: &Broker) -> Option<HostPort> {
    address(broker.address.as_deref()?).ok().filter(|_| broker.state == BrokerState::Online)
}

/// Returns a client that gives up early, because the page repeats its requests.
fn new_client(brokers: Vec<HostPort>, options: &Options) -> Rc<Client> {
    let options = Options {
        connect_timeout: CONNECT_TIMEOUT,
        request_timeout: REQUEST_TIMEOUT,
        timeout: REQUEST_TIMEOUT,
        retries: RETRIES,
        ..options.clone()
    };
    Rc::new(Client::new(Bootstrap::Brokers(brokers), options))
}
