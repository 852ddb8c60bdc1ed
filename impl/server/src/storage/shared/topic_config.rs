//! The configuration of a topic, as its partitions use it.

use std::sync::Arc;

use kraftig_log::{CompactionConfig, LogConfig};
use kraftig_mutable::mutable;
use kraftig_spec::controller::{Image, Settings, topic_config};
use kraftig_spec::tiering::Policy;
use kraftig_spec::types::NodeId;
use kraftig_wire::batch::Compression;

use super::throttle::ThrottledPartitions;

/// The configurations of a topic that affect its partitions on this node. Names are those of Kafka.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct TopicConfig {
    /// The configuration of the log. Without `delete` in `cleanup.policy`, there is no retention by
    /// age or size. Nor is there in a tiered topic, whose retention applies to both tiers.
    pub(crate) log: Arc<LogConfig>,
    /// What the topic uploads and retains, if it is tiered.
    pub(crate) tiering: Option<Policy>,
    /// `max.message.bytes`.
    pub(crate) max_message_bytes: usize,
    /// `max.decompressed.message.bytes`: the maximum size of a record in a compressed batch.
    pub(crate) max_record_bytes: usize,
    /// `message.timestamp.type` is `LogAppendTime`.
    pub(crate) log_append_time: bool,
    /// `message.timestamp.before.max.ms`.
    pub(crate) timestamp_before_max_ms: i64,
    /// `message.timestamp.after.max.ms`.
    pub(crate) timestamp_after_max_ms: i64,
    /// `min.insync.replicas`.
    pub(crate) min_insync_replicas: usize,
    /// `unclean.leader.election.enable`.
    pub(in crate::storage) accepts_loss: bool,
    /// `cleanup.policy` has `compact`: a record must have a key.
    pub(crate) compacted: bool,
    /// `cleanup.policy` has `delete`.
    pub(crate) deleted: bool,
    /// The configuration of compaction.
    pub(crate) compaction: CompactionConfig,
    /// `compression.type` and its level. `None` if the producer selects the codec.
    pub(crate) compression: Option<(Compression, Option<i32>)>,
    /// `file.delete.delay.ms`.
    pub(crate) file_delete_delay_ms: u64,
    /// `leader.replication.throttled.replicas`.
    pub(in crate::storage) throttled_leaders: ThrottledPartitions,
    /// `follower.replication.throttled.replicas`.
    pub(in crate::storage) throttled_followers: ThrottledPartitions,
}

#[mutable]
impl TopicConfig {
    /// Returns the configuration of `topic` on a node. The defaults are those of the broker.
    pub(crate) fn of(image: &Image, settings: &Settings, node_id: NodeId, topic: &str) -> Self {
        let text =
            |name: &str| topic_config::effective(image, settings, topic, name).unwrap_or_default();
        // The controller has validated the values. Invalid ones count as 0.
        let number = |name| text(name).parse::<i64>().unwrap_or_default();
        let size = |name| u32::try_from(number(name)).unwrap_or_default();
        let level = |name| i32::try_from(number(name)).ok();
        let throttled = |name| ThrottledPartitions::parse(&text(name), node_id);
        let policy = text("cleanup.policy");
        let policy = |name| policy.split(',').any(|one| one == name);
        let tiering = Policy::of(topic, &text);
        let retention =
            |name| if policy("delete") && tiering.is_none() { number(name) } else { -1 };
        let compaction = CompactionConfig {
            min_cleanable_dirty_ratio: text("min.cleanable.dirty.ratio").parse().unwrap_or(0.5),
            min_compaction_lag_ms: number("min.compaction.lag.ms"),
            max_compaction_lag_ms: number("max.compaction.lag.ms"),
            delete_retention_ms: number("delete.retention.ms"),
        };
        // The active segment is not compacted, so it has to be rolled in time.
        let longest = if policy("compact") { compaction.max_compaction_lag_ms } else { i64::MAX };
        let segment_bytes = text("internal.segment.bytes").parse().ok();
        Self {
            log: Arc::new(LogConfig {
                segment_bytes: segment_bytes.unwrap_or_else(|| size("segment.bytes")),
                segment_ms: number("segment.ms").min(longest),
                index_bytes: size("segment.index.bytes"),
                index_interval_bytes: size("index.interval.bytes"),
                flush_messages: number("flush.messages"),
                flush_ms: number("flush.ms"),
                retention_ms: retention("retention.ms"),
                retention_bytes: retention("retention.bytes"),
            }),
            tiering,
            max_message_bytes: usize::try_from(number("max.message.bytes")).unwrap_or_default(),
            max_record_bytes: text("max.decompressed.message.bytes").parse().unwrap_or(usize::MAX),
            log_append_time: text("message.timestamp.type") == "LogAppendTime",
            timestamp_before_max_ms: number("message.timestamp.before.max.ms"),
            timestamp_after_max_ms: number("message.timestamp.after.max.ms"),
            min_insync_replicas: usize::try_from(number("min.insync.replicas")).unwrap_or_default(),
            accepts_loss: text("unclean.leader.election.enable") == "true",
            compacted: policy("compact"),
            deleted: policy("delete"),
            compaction,
            compression: match text("compression.type").as_str() {
                "uncompressed" => Some((Compression::None, None)),
                "gzip" => Some((Compression::Gzip, level("compression.gzip.level"))),
                "snappy" => Some((Compression::Snappy, None)),
                // The LZ4 encoder has only one level.
                "lz4" => Some((Compression::Lz4, None)),
                "zstd" => Some((Compression::Zstd, level("compression.zstd.level"))),
                _ => None,
            },
            file_delete_delay_ms: u64::try_from(number("file.delete.delay.ms")).unwrap_or_default(),
            throttled_leaders: throttled("leader.replication.throttled.replicas"),
            throttled_followers: throttled("follower.replication.throttled.replicas"),
        }
    }

    /// Whether compactions run. The default of `cleanup.policy` may change while a topic is tiered,
    /// and its local segments must keep the records of their remote copies.
    pub(in crate::storage) fn runs_compaction(&self) -> bool {
        self.compacted && self.tiering.is_none()
    }
}
