//! The configuration of a log.

/// Kafka's topic configurations of the same names. Shared by the logs of a topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogConfig {
    /// `segment.bytes`: a segment that would grow past this is rolled.
    pub segment_bytes: u32,
    /// `segment.ms`: maximum time between the first and the next batch of a segment. A later batch
    /// rolls it.
    pub segment_ms: i64,
    /// `segment.index.bytes`: maximum size of an index file.
    pub index_bytes: u32,
    /// `index.interval.bytes`: approximate number of log bytes per index entry.
    pub index_interval_bytes: u32,
    /// `flush.messages`: number of unflushed records that triggers a flush.
    pub flush_messages: i64,
    /// `flush.ms`: time since the last flush that triggers a flush.
    pub flush_ms: i64,
    /// `retention.ms`: segments older than this are deleted; -1 for no limit.
    pub retention_ms: i64,
    /// `retention.bytes`: the oldest segments are deleted while the log is larger than this; -1 for
    /// no limit.
    pub retention_bytes: i64,
}

impl Default for LogConfig {
    /// Kafka's defaults.
    fn default() -> Self {
        const WEEK_MS: i64 = 7 * 24 * 60 * 60 * 1000;
        Self {
            segment_bytes: 1 << 30,
            segment_ms: WEEK_MS,
            index_bytes: 10 << 20,
            index_interval_bytes: 4096,
            flush_messages: i64::MAX,
            flush_ms: i64::MAX,
            retention_ms: WEEK_MS,
            retention_bytes: -1,
        }
    }
}

impl LogConfig {
    /// Returns the configuration of the metadata log: Kafka's defaults, without retention limits.
    pub fn metadata(segment_bytes: u32, segment_ms: i64) -> Self {
        Self { segment_bytes, segment_ms, retention_ms: -1, ..Self::default() }
    }
}
