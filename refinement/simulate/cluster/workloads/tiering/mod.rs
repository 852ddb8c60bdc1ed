//! The clients of a seed with tiered storage.
//!
//! The topics of the other workloads are [tiered](configs) too, and their rules apply unchanged.
//! This one has a topic that it deletes, or stops tiering. Then it compares the [`objects`] in the
//! store with the records about them.

mod objects;

use std::collections::BTreeMap;
use std::time::Duration;

use fastrand::Rng;
use kraftig_host::simulated::now;
use kraftig_spec::controller::record::TOPIC_RESOURCE;
use kraftig_wire::ErrorCode;
use tokio::time::sleep;

use super::brokers::Brokers;
use super::pause;
use super::router::Router;
use super::topics::{ReplicaLog, Topic};
use crate::cluster::anomaly::Anomaly;
use crate::cluster::cases::LOST_RECORDS;
use crate::cluster::context::Context;
use crate::cluster::settings::{Mode, pick};
use crate::requests::{self, Target};

anomalies! {
    /// After the faults, each in-sync replica of a tiered topic without retention starts at offset
    /// 0, and serves each acknowledged record.
    TieredRecordsSurvive,
    /// After the faults, each object in the store belongs to a segment whose deletion has not
    /// finished.
    ObjectHasSegment,
    /// After the faults, each segment whose copy has finished has its three objects, until its
    /// deletion starts.
    SegmentHasObjects,
}

/// The name of the client, and of its topic.
pub(super) const NAME: &str = "tiering";
/// The timestamp in `ListOffsets` that means the local start.
const LOCAL_START: i64 = -4;
const RETRY: Duration = Duration::from_millis(250);

/// Returns the keys that tier a topic with `configs`, if the seed has tiered storage. Only tiny
/// segments are completed within a run, and a compacted topic cannot be tiered.
pub(super) fn configs(
    context: &Context,
    topic: &str,
    configs: &[(&str, String)],
) -> Vec<(&'static str, String)> {
    let value = |key: &str| configs.iter().find(|it| it.0 == key).map(|it| it.1.as_str());
    let is_suitable = value("internal.segment.bytes").is_some()
        && value("cleanup.policy").is_none_or(|policy| policy == "delete");
    if !is_suitable || !context.settings().has_tiering() {
        return Vec::new();
    }
    let (bytes, ms) = ("local.retention.bytes", "local.retention.ms");
    let limits = [(bytes, "1"), (bytes, "1"), (bytes, "500"), (ms, "500")];
    let limit = pick(&mut context.random(&format!("local retention of {topic}")), &limits);
    [("remote.storage.enable", "true"), limit].map(|(key, value)| (key, value.to_owned())).into()
}

struct Client {
    context: Context,
    random: Rng,
    topic: Topic,
    router: Router,
    brokers: Brokers,
    writes: u32,
    /// The values by their offsets.
    acknowledged: BTreeMap<i64, Vec<u8>>,
}

pub(super) async fn run(context: Context) {
    let configs = [("retention.ms", "-1".to_owned()), ("internal.segment.bytes", "300".to_owned())];
    let mut client = Client {
        random: context.random(NAME),
        topic: Topic::create(&context, NAME, 1, &configs).await,
        router: Router::new(&context, NAME),
        brokers: Brokers::new(NAME),
        writes: 0,
        acknowledged: BTreeMap::new(),
        context: context.clone(),
    };
    // In half of the seeds, faults also strike the deletion.
    let early_end = now() + Duration::from_millis(client.random.u64(2000..7000));
    let early_end = client.random.bool().then_some(early_end);
    while context.has_faults() && early_end.is_none_or(|end| now() < end) {
        client.write().await;
        pause(&context, &mut client.random, 50..250).await;
    }
    if early_end.is_none() {
        context.waits_for("a segment to leave the disk");
        while client.local_start().await.is_none_or(|offset| offset == 0) {
            client.write().await;
            sleep(RETRY / 2).await;
        }
        while client.check_replicas().await.is_none() {
            sleep(RETRY).await;
        }
    }
    client.end_tiering().await;
    context.faults_ended().await;
    objects::check(&context).await;
    let (writes, downloads) = context.bucket().counts();
    context.count("store_writes", writes);
    context.count("store_downloads", downloads);
}

impl Client {
    async fn write(&mut self) {
        self.writes += 1;
        let value = self.writes.to_string().into_bytes();
        let call = requests::write(NAME, 0, requests::batch(&value));
        if let Ok(response) = self.router.call_once(&call).await {
            let offset = response.responses[0].partition_responses[0].base_offset;
            self.acknowledged.insert(offset, value);
        }
    }

    /// Returns the local start of the leader.
    async fn local_start(&mut self) -> Option<i64> {
        let leader = self.router.route(&Target::Leader(NAME.into(), 0)).await?;
        self.topic.log_offset(&mut self.brokers, leader, 0, LOCAL_START).await
    }

    /// Reads each in-sync replica. Returns `None` if one does not serve all records yet.
    async fn check_replicas(&mut self) -> Option<()> {
        let may_lose = self.context.settings().mode == Mode::Beyond;
        let last = self.acknowledged.keys().next_back().copied().filter(|_| !may_lose);
        for node in self.router.partitions(&self.topic.name).await?.pop()?.isr_nodes {
            self.context.waits_for(format!("node {node} to serve {NAME}-0 up to {last:?}"));
            let log = self.topic.read_replica(&mut self.brokers, node, 0).await;
            let log = log.filter(|log| last < Some(log.high_watermark))?;
            self.context.check(self.check_log(node, &log, may_lose.then_some(LOST_RECORDS)));
        }
        Some(())
    }

    fn check_log(
        &self,
        node: i32,
        log: &ReplicaLog,
        excuse: Option<&'static str>,
    ) -> Result<(), Anomaly> {
        let (rule, values) = (Rule::TieredRecordsSurvive, log.values());
        rule.require_unless(excuse, log.start == 0, || {
            format!("{NAME}-0 starts at {} on node {node}", log.start)
        })?;
        self.acknowledged.iter().try_for_each(|(offset, value)| {
            let found = values.get(offset);
            rule.require_unless(excuse, found == Some(value), || {
                format!("offset {offset} of {NAME}-0 is {found:?} on node {node}, not {value:?}")
            })
        })
    }

    /// Deletes the topic, or turns its tiering off.
    async fn end_tiering(&mut self) {
        let deletion = requests::delete_topic_id(self.topic.id, 1000);
        let keys = [("remote.storage.enable", "false"), ("remote.log.delete.on.disable", "true")];
        let disabling = requests::alter_configs(TOPIC_RESOURCE, NAME, &keys);
        let deletes = self.random.bool();
        loop {
            let node = self.router.any();
            let code = if deletes {
                let response = self.brokers.send(node, &deletion).await;
                response.and_then(|it| Some(it.responses.first()?.error_code))
            } else {
                let response = self.brokers.send(node, &disabling).await;
                response.and_then(|it| Some(it.responses.first()?.error_code))
            };
            // An earlier request may have deleted it. That may not be committed yet.
            let is_gone = code == Some(ErrorCode::UNKNOWN_TOPIC_ID.0) && !self.context.has_faults();
            if code == Some(0) || is_gone {
                return;
            }
            self.context.waits_for(format!("the end of tiering, after the error code {code:?}"));
            sleep(RETRY).await;
        }
    }
}
