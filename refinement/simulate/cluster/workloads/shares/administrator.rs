//! Configures the group, describes its offsets, and reads the logs at the end.

use kraftig_spec::controller::record::GROUP_RESOURCE;
use kraftig_wire::messages::describe_share_group_offsets_request::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup,
};
use tokio::time::sleep;

use super::history::Log;
use super::producer::Producer;
use super::{BACKOFF, GroupSettings, NAME, Shared};
use crate::cluster::context::Context;
use crate::cluster::workloads::brokers::Brokers;
use crate::cluster::workloads::pause;
use crate::cluster::workloads::router::Router;
use crate::requests::{Call, Target, alter_configs};

/// The number of checks of the lag after each write.
const POLLS_PER_WRITE: usize = 15;

pub(super) struct Administrator {
    context: Context,
    router: Router,
}

impl Administrator {
    pub(super) fn new(context: &Context) -> Self {
        let router = Router::new(context, &format!("{NAME}-administrator"));
        Self { context: context.clone(), router }
    }

    /// Returns once the configuration of the group is committed.
    pub(super) async fn configure(&mut self, settings: GroupSettings) {
        let GroupSettings { delivery_limit, is_read_committed, starts_at_end } = settings;
        let isolation = if is_read_committed { "read_committed" } else { "read_uncommitted" };
        let limit = delivery_limit.to_string();
        let configs = [
            ("share.delivery.count.limit", limit.as_str()),
            ("share.isolation.level", isolation),
            ("share.auto.offset.reset", if starts_at_end { "latest" } else { "earliest" }),
        ];
        self.alter(&configs).await;
    }

    /// Changes a setting of the running group. The history does not depend on this one, and trace
    /// replay checks that the share partitions use it.
    pub(super) async fn widen_window(&mut self) {
        self.alter(&[("share.partition.max.record.locks", "200")]).await;
    }

    async fn alter(&mut self, configs: &[(&str, &str)]) {
        let request = alter_configs(GROUP_RESOURCE, &NAME, configs);
        loop {
            let broker = self.router.any();
            let response = self.router.send(broker, 1, &request).await;
            let result = response.and_then(|mut response| response.responses.pop());
            if result.as_ref().is_some_and(|result| result.error_code == 0) {
                return;
            }
            self.context.waits_for(format!("the configuration of its group, after {result:?}"));
            sleep(BACKOFF).await;
        }
    }

    /// Describes the offsets while there are faults.
    pub(super) async fn watch(&mut self, shared: &Shared) {
        let mut random = self.context.random(&NAME);
        while self.context.has_faults() {
            self.lags(shared).await;
            pause(&self.context, &mut random, 300..1500).await;
        }
    }

    /// Waits until no partition has a lag. Returns what the group has then finished of each log.
    pub(super) async fn drain(&mut self, shared: &Shared, producer: &mut Producer) -> Vec<Log> {
        let mut logs = Vec::new();
        for partition in 0..shared.partitions {
            let end = loop {
                // After a failed write, the stored lag is outdated until the next acknowledgement.
                self.context.waits_for(format!("a write to {NAME}-{partition}"));
                match producer.write(partition, 1).await {
                    Some(end) if self.loses_lag(shared, partition).await => break end,
                    _ => sleep(BACKOFF).await,
                }
            };
            logs.push(self.read_log(shared, partition, end).await);
        }
        logs
    }

    async fn loses_lag(&mut self, shared: &Shared, partition: i32) -> bool {
        for _ in 0..POLLS_PER_WRITE {
            let lag = self.lags(shared).await.into_iter().find(|(index, _)| *index == partition);
            if lag == Some((partition, 0)) {
                return true;
            }
            self.context.waits_for(format!("the lag 0 in {NAME}-{partition}, after {lag:?}"));
            sleep(BACKOFF).await;
        }
        false
    }

    /// Returns the partitions that the coordinator describes without an error, with their lags.
    async fn lags(&mut self, shared: &Shared) -> Vec<(i32, i64)> {
        let group = DescribeShareGroupOffsetsRequestGroup { group_id: NAME, topics: None };
        let call = Call {
            to: Target::Group(NAME),
            version: 1,
            request: DescribeShareGroupOffsetsRequest { groups: vec![group] },
            error_code: |it| it.groups[0].error_code,
        };
        let groups = self.router.call_once(&call).await.into_iter().flat_map(|it| it.groups);
        let topics = groups.flat_map(|it| it.topics).filter(|it| it.topic_id == shared.topic.id);
        let partitions = topics.flat_map(|it| it.partitions).filter(|it| it.error_code == 0);
        partitions.map(|it| (it.partition_index, it.lag)).collect()
    }

    async fn read_log(&mut self, shared: &Shared, partition: i32, end: i64) -> Log {
        self.context.waits_for(format!("the log of {NAME}-{partition} up to {end}"));
        let (mut brokers, leader) = (Brokers::new(&NAME), Target::Leader(NAME, partition));
        loop {
            if let Some(node) = self.router.route(&leader).await
                && let Some(log) = shared.topic.read_replica(&mut brokers, node, partition).await
                && log.high_watermark >= end
            {
                let mut log = Log::of(log.batches);
                log.0.retain(|offset, _| *offset < end);
                return log;
            }
            self.router.forget(&leader);
            sleep(BACKOFF).await;
        }
    }
}
