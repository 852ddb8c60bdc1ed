//! Lists the settings that a replica and its log really have.

use kraftig_log::LogConfig;

use crate::storage::shared::TopicConfig;

/// Values by the keys of [`Line::Replica`](kraftig_spec::trace::settings::Line::Replica).
pub(in crate::storage) type UsedSettings = [(&'static str, i64); 15];

/// Returns the settings of a replica. `log` is the configuration in its log itself.
pub(in crate::storage) fn used_settings(config: &TopicConfig, log: &LogConfig) -> UsedSettings {
    [
        ("cleanup.policy=delete", config.deleted.into()),
        ("delete.retention.ms", config.compaction.delete_retention_ms),
        ("file.delete.delay.ms", config.file_delete_delay_ms as i64),
        ("flush.ms", log.flush_ms),
        ("index.interval.bytes", log.index_interval_bytes.into()),
        ("max.compaction.lag.ms", config.compaction.max_compaction_lag_ms),
        ("max.message.bytes", config.max_message_bytes as i64),
        ("message.timestamp.after.max.ms", config.timestamp_after_max_ms),
        ("message.timestamp.before.max.ms", config.timestamp_before_max_ms),
        ("min.compaction.lag.ms", config.compaction.min_compaction_lag_ms),
        ("retention.bytes", log.retention_bytes),
        ("retention.ms", log.retention_ms),
        ("segment.bytes", log.segment_bytes.into()),
        ("segment.index.bytes", log.index_bytes.into()),
        ("segment.ms", log.segment_ms),
    ]
}
