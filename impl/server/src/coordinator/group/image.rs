//! The cluster metadata that groups depend on.

use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::ordmap::DiffItem;
use kraftig_formats::groups::ConsumerProtocol;
use kraftig_host::hash::HashMap;
use kraftig_mutable::mutable;
use kraftig_spec::controller::record::GROUP_RESOURCE;
use kraftig_spec::controller::{self, Image};
use kraftig_spec::group::{Config, Context, Event, Record, Text, Topic, Topics};
use kraftig_spec::types::TopicId;

use super::state::GroupMap;
use super::streams::config::OwnStreamsConfig;
use crate::coordinator::regex;

/// A committed metadata image, prepared for groups.
#[derive(Debug)]
pub(super) struct GroupsImage {
    pub(super) metadata: Arc<Image>,
    /// The end of the metadata at the last change of topics or of the brokers' racks.
    version: i64,
    /// The end of the metadata when a topic was created last.
    created: i64,
    config: Arc<Config>,
    /// The configurations of groups that have their own.
    own: Arc<HashMap<Text, OwnConfig>>,
}

/// The configuration of a group that overrides keys of the broker.
#[derive(Debug)]
struct OwnConfig {
    config: Config,
    assignment_interval_ms: Option<i32>,
    share: OwnShareConfig,
    streams: OwnStreamsConfig,
}

/// The keys `share.*.ms` that a group sets.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct OwnShareConfig {
    pub(super) session_timeout: Option<i32>,
    pub(super) heartbeat_interval: Option<i32>,
    pub(super) assignment_interval: Option<i32>,
}

#[mutable]
impl GroupsImage {
    /// The state before any metadata is available.
    pub(super) fn new(config: Config) -> Self {
        Self {
            metadata: Arc::default(),
            version: 0,
            created: 0,
            config: Arc::new(config),
            own: Arc::default(),
        }
    }

    /// Returns the state for a newer image.
    pub(super) fn after(&self, image: Arc<Image>) -> Self {
        let is_same = self.metadata.topics.ptr_eq(&image.topics)
            && (self.metadata.brokers.ptr_eq(&image.brokers)
                || racks(&self.metadata).eq(racks(&image)));
        let own = if self.metadata.configs.ptr_eq(&image.configs) {
            self.own.clone()
        } else {
            Arc::new(own(&image, &self.config))
        };
        let version = if is_same { self.version } else { image.end.0 };
        let mut changes = self.metadata.topics.diff(&image.topics);
        let has_new = changes.any(|change| matches!(change, DiffItem::Add(..)));
        let created = if has_new { image.end.0 } else { self.created };
        Self { metadata: image, version, created, config: self.config.clone(), own }
    }

    /// Returns the configuration of a group.
    pub(super) fn config(&self, group: &str) -> &Config {
        self.own.get(group).map_or(&self.config, |own| &own.config)
    }

    /// Returns a group's `consumer.assignment.interval.ms`, if it is set.
    pub(super) fn assignment_interval_ms(&self, group: &str) -> Option<i32> {
        self.own.get(group)?.assignment_interval_ms
    }

    /// Returns the keys of share groups that a group sets.
    pub(super) fn share_config(&self, group: &str) -> OwnShareConfig {
        self.own.get(group).map_or_default(|own| own.share)
    }

    /// Returns the keys of streams groups that a group sets.
    pub(super) fn streams_config(&self, group: &str) -> &OwnStreamsConfig {
        self.own.get(group).map_or(OwnStreamsConfig::NONE, |own| &own.streams)
    }

    /// Returns the context for a step of a group.
    pub(super) fn context<'a>(
        &'a self,
        group: &str,
        now: i64,
        fits: &'a dyn Fn(&[Record]) -> bool,
    ) -> Context<'a> {
        let config = self.config(group);
        Context { config, topics: self, embedded: &ConsumerProtocol, now, fits }
    }

    /// Returns events for deleted topics that loaded groups still refer to: the node may have
    /// stopped before the events were applied.
    pub(super) fn deleted_topics(&self, groups: &GroupMap) -> Vec<Event> {
        if !self.is_complete() {
            return Vec::new();
        }
        let mut deleted = BTreeSet::new();
        for (name, partitions) in groups.values().flat_map(|group| group.offsets.iter()) {
            let ids = || partitions.iter().map(|(_, committed)| committed.topic_id);
            // Offsets without a topic id, from older releases, apply to any topic of the name.
            if ids().any(|id| id.0.is_zero()) {
                continue;
            }
            let mut last = TopicId::default();
            for id in ids() {
                // Usually all partitions have the same topic id, so one lookup is enough.
                if id != last && !self.metadata.topics.contains_key(&id) {
                    deleted.insert((name.clone(), id));
                }
                last = id;
            }
        }
        deleted.into_iter().map(|(name, id)| Event::TopicDeleted { name, id }).collect()
    }
}

/// Returns the rack of each broker.
fn racks(image: &Image) -> impl Iterator<Item = (i32, Option<&str>)> {
    image.brokers.iter().map(|(id, broker)| (id.0, broker.rack.as_deref()))
}

/// Returns the configurations of groups that have their own.
fn own(image: &Image, config: &Config) -> HashMap<Text, OwnConfig> {
    let of_groups = image.configs.iter().filter(|(key, _)| key.resource_type == GROUP_RESOURCE);
    let own = of_groups.map(|(key, values)| {
        let number = |name| values.get(name).and_then(|value: &Arc<str>| value.trim().parse().ok());
        let mut config = config.clone();
        if let Some(ms) = number("consumer.session.timeout.ms") {
            config.group_consumer_session_timeout_ms = ms;
        }
        if let Some(ms) = number("consumer.heartbeat.interval.ms") {
            config.group_consumer_heartbeat_interval_ms = ms;
        }
        let assignment_interval_ms = number("consumer.assignment.interval.ms");
        let share = OwnShareConfig {
            session_timeout: number("share.session.timeout.ms"),
            heartbeat_interval: number("share.heartbeat.interval.ms"),
            assignment_interval: number("share.assignment.interval.ms"),
        };
        let streams = OwnStreamsConfig::new(|name| values.get(name).map(|value| &**value));
        (key.name.clone(), OwnConfig { config, assignment_interval_ms, share, streams })
    });
    own.collect()
}

impl Topics for GroupsImage {
    fn version(&self) -> i64 {
        self.version
    }

    fn created(&self) -> i64 {
        self.created
    }

    fn is_complete(&self) -> bool {
        // Records that this release cannot read may define more topics.
        self.metadata.unreplayed.is_none()
    }

    fn by_name(&self, name: &str) -> Option<Topic> {
        let topic = self.metadata.topic(name)?;
        let racks = topic.partitions.values().map(|partition| self.racks(partition)).collect();
        Some(Topic { id: topic.id, racks })
    }

    fn id(&self, name: &str) -> Option<TopicId> {
        self.metadata.topic(name).map(|topic| topic.id)
    }

    fn name(&self, id: TopicId) -> Option<Text> {
        self.metadata.topics.get(&id).map(|topic| topic.name.clone())
    }

    fn regex_error(&self, regex: &str) -> Option<String> {
        regex::error(regex)
    }
}

impl GroupsImage {
    fn racks(&self, partition: &controller::Partition) -> Vec<Text> {
        let brokers = partition.replicas.iter().filter_map(|id| self.metadata.brokers.get(id));
        let racks = brokers.filter_map(|broker| broker.rack.as_deref());
        let mut racks: Vec<_> = racks.map(Text::from).collect();
        // A rack with two replicas counts twice in Kafka's hash of the topic.
        racks.sort_unstable();
        racks
    }
}

#[cfg(test)]
mod tests {
    use kraftig_spec::controller::{Broker, Partition};
    use kraftig_spec::types::{NodeId, Offset, Uuid};

    use super::*;

    #[test]
    fn a_rack_with_two_replicas_counts_twice() {
        let mut image = Image::default();
        for (id, rack) in [(1, Some("b")), (2, Some("a")), (3, None), (4, Some("b"))] {
            let broker = Broker {
                id: NodeId(id),
                epoch: 0,
                incarnation_id: Uuid::ZERO,
                end_points: Vec::new(),
                features: Vec::new(),
                rack: rack.map(str::to_owned),
                fenced: false,
                in_controlled_shutdown: false,
                directories: Vec::new(),
                registration_offset: Offset::ZERO,
            };
            image.brokers.insert(NodeId(id), broker.into());
        }
        let partition = Partition {
            replicas: [1, 2, 3, 4].map(NodeId).to_vec(),
            directories: Vec::new(),
            isr: Vec::new(),
            removing_replicas: Vec::new(),
            adding_replicas: Vec::new(),
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            leader: None,
            recovering: false,
            leader_epoch: 0,
            partition_epoch: 0,
        };
        let first = GroupsImage::new(Config::default()).after(Arc::new(image.clone()));
        assert_eq!(first.racks(&partition), ["a", "b", "b"].map(Text::from));

        // Regular expressions are resolved again only after a topic was created.
        let mut put = |end, leader_epoch| {
            let partition = Partition { leader_epoch, ..partition.clone() };
            let partitions = std::iter::once((0, Arc::new(partition))).collect();
            let topic =
                controller::Topic { name: "t".into(), id: TopicId(Uuid([1; 16])), partitions };
            image.topics.insert(topic.id, Arc::new(topic));
            image.end = Offset(end);
            Arc::new(image.clone())
        };
        let created = first.after(put(5, 0));
        assert_eq!((created.version(), created.created()), (5, 5));
        let led = created.after(put(7, 1));
        assert_eq!((led.version(), led.created()), (7, 5));
    }
}
