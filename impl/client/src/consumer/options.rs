//! The configuration of a consumer.

use std::time::Duration;

use crate::options::parse;
use crate::{InvalidOption, Properties, parse_duration};

const RESET: &str = "auto.offset.reset";

/// The configuration of a consumer. The defaults are those of Kafka.
#[derive(Clone, Debug)]
pub struct ConsumerOptions {
    /// The position in partitions without a committed offset: `auto.offset.reset`. `None` results
    /// in an error.
    pub reset: Option<Start>,
    /// Whether records of open and aborted transactions are omitted:
    /// `isolation.level=read_committed`.
    pub read_committed: bool,
    /// Maximum time for which a leader holds a request until it has `min_bytes`:
    /// `fetch.max.wait.ms`.
    pub max_wait: Duration,
    /// Minimum size of a response in bytes: `fetch.min.bytes`.
    pub min_bytes: i32,
    /// Maximum size of a response in bytes: `fetch.max.bytes`.
    pub max_bytes: i32,
    /// Maximum size of a response for each partition in bytes: `max.partition.fetch.bytes`.
    pub max_partition_bytes: i32,
    /// Whether the checksums of batches are checked: `check.crcs`.
    pub checks_crc: bool,
    /// The interval at which a member of a group commits its positions: `enable.auto.commit`,
    /// `auto.commit.interval.ms`.
    pub auto_commit: Option<Duration>,
    /// Interval at which the consumer looks for new partitions: `metadata.max.age.ms`.
    pub metadata_max_age: Duration,
    /// The consumer group. Without one, the consumer reads all partitions.
    pub group: Option<GroupOptions>,
    /// Is called with the name and the error of a topic that cannot be read at the moment.
    pub on_missing: Option<fn(&str, &crate::Error)>,
}

/// The position from which a partition is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// The first record.
    Earliest,
    /// The next record that is written.
    Latest,
    /// An offset.
    At(i64),
}

/// The first offset of a partition, which its leader finds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reset {
    Earliest,
    Latest,
    /// The first record that is not older than this.
    Before(Duration),
}

/// The keys that only [`Consumer::from_properties`](super::Consumer::from_properties) reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ExtraOptions {
    /// `auto.offset.reset=by_duration:...`. Replaces [`ConsumerOptions::reset`].
    pub(super) reset_duration: Option<Duration>,
    /// `allow.auto.create.topics`.
    pub(super) creates_topics: bool,
    /// `exclude.internal.topics`.
    pub(super) excludes_internal: bool,
}

/// The configuration of a member of a consumer group.
#[derive(Clone, Debug)]
pub struct GroupOptions {
    /// `group.id`.
    pub id: String,
    /// `group.instance.id`. A member with one keeps its partitions during a restart.
    pub instance_id: Option<String>,
    /// `group.protocol`.
    pub protocol: GroupProtocol,
    /// The coordinator removes a member that sends no heartbeat for this time:
    /// `session.timeout.ms`.
    pub session_timeout: Duration,
    /// `heartbeat.interval.ms`. With [`GroupProtocol::Consumer`], the coordinator decides.
    pub heartbeat_interval: Duration,
    /// Maximum time for members to give up partitions: `max.poll.interval.ms`.
    pub rebalance_timeout: Duration,
    /// The coordinator's assignor, with [`GroupProtocol::Consumer`]: `group.remote.assignor`.
    pub assignor: Option<String>,
}

/// The protocol between the members of a group and its coordinator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupProtocol {
    /// One of the members assigns the partitions, with the range assignor.
    Classic,
    /// The coordinator assigns the partitions (KIP-848).
    Consumer,
}

impl Default for ConsumerOptions {
    fn default() -> Self {
        Self {
            reset: Some(Start::Latest),
            read_committed: false,
            max_wait: Duration::from_millis(500),
            min_bytes: 1,
            max_bytes: 50 << 20,
            max_partition_bytes: 1 << 20,
            checks_crc: true,
            auto_commit: Some(Duration::from_secs(5)),
            metadata_max_age: Duration::from_mins(5),
            group: None,
            on_missing: None,
        }
    }
}

impl Default for ExtraOptions {
    fn default() -> Self {
        Self { reset_duration: None, creates_topics: true, excludes_internal: true }
    }
}

impl ExtraOptions {
    /// Reads all keys of a consumer.
    pub(super) fn from_properties(
        properties: &Properties,
    ) -> Result<(ConsumerOptions, Self), InvalidOption> {
        let reset = |value: &str| match value.to_ascii_lowercase().as_str() {
            "earliest" | "latest" | "none" => Some(None),
            other => {
                let ms = parse_duration(other.strip_prefix("by_duration:")?)?;
                Some(Some(Duration::from_millis(ms.try_into().ok()?)))
            }
        };
        let rule = "write earliest, latest, none, or a duration such as by_duration:P1DT12H";
        let is_set = |key| parse(properties, key, "write true or false", flag);
        let extra = Self {
            reset_duration: parse(properties, RESET, rule, reset)?.flatten(),
            creates_topics: is_set("allow.auto.create.topics")?.unwrap_or(true),
            excludes_internal: is_set("exclude.internal.topics")?.unwrap_or(true),
        };
        let mut others = properties.clone();
        if extra.reset_duration.is_some() {
            others.remove(RESET);
        }
        Ok((ConsumerOptions::from_properties(&others)?, extra))
    }
}

fn flag(value: &str) -> Option<bool> {
    value.to_ascii_lowercase().parse().ok()
}

impl GroupOptions {
    /// Returns the default configuration for a group.
    pub fn new(id: impl Into<String>) -> Self {
        Self {
            id: id.into(),
            instance_id: None,
            protocol: GroupProtocol::Classic,
            session_timeout: Duration::from_secs(45),
            heartbeat_interval: Duration::from_secs(3),
            rebalance_timeout: Duration::from_mins(5),
            assignor: None,
        }
    }
}

impl ConsumerOptions {
    /// Reads the keys of a consumer's properties file. Other keys are ignored.
    pub fn from_properties(properties: &Properties) -> Result<Self, InvalidOption> {
        let mut options = Self::default();
        let reset = |value: &str| match value.to_ascii_lowercase().as_str() {
            "earliest" => Some(Some(Start::Earliest)),
            "latest" => Some(Some(Start::Latest)),
            "none" => Some(None),
            _ => None,
        };
        let rule = "write earliest, latest or none";
        if let Some(reset) = parse(properties, RESET, rule, reset)? {
            options.reset = reset;
        }
        let isolation = |value: &str| match value.to_ascii_lowercase().as_str() {
            "read_committed" => Some(true),
            "read_uncommitted" => Some(false),
            _ => None,
        };
        let rule = "write read_committed or read_uncommitted";
        if let Some(read_committed) = parse(properties, "isolation.level", rule, isolation)? {
            options.read_committed = read_committed;
        }
        for (key, option) in [
            ("fetch.min.bytes", &mut options.min_bytes),
            ("fetch.max.bytes", &mut options.max_bytes),
            ("max.partition.fetch.bytes", &mut options.max_partition_bytes),
        ] {
            let bytes = |value: &str| value.parse::<i32>().ok().filter(|bytes| *bytes >= 0);
            if let Some(bytes) = parse(properties, key, "write a number of bytes", bytes)? {
                *option = bytes;
            }
        }
        if let Some(checks) = parse(properties, "check.crcs", "write true or false", flag)? {
            options.checks_crc = checks;
        }
        let mut interval = Duration::from_secs(5);
        let mut group = GroupOptions::new("");
        for (key, option) in [
            ("fetch.max.wait.ms", &mut options.max_wait),
            ("metadata.max.age.ms", &mut options.metadata_max_age),
            ("auto.commit.interval.ms", &mut interval),
            ("session.timeout.ms", &mut group.session_timeout),
            ("heartbeat.interval.ms", &mut group.heartbeat_interval),
            ("max.poll.interval.ms", &mut group.rebalance_timeout),
        ] {
            let ms = |value: &str| u64::try_from(value.parse::<i32>().ok()?).ok();
            let rule = "write a number of milliseconds, such as 5000";
            if let Some(ms) = parse(properties, key, rule, ms)? {
                *option = Duration::from_millis(ms);
            }
        }
        let commits = parse(properties, "enable.auto.commit", "write true or false", flag)?;
        options.auto_commit = commits.unwrap_or(true).then_some(interval);
        let protocol = |value: &str| match value.to_ascii_lowercase().as_str() {
            "classic" => Some(GroupProtocol::Classic),
            "consumer" => Some(GroupProtocol::Consumer),
            _ => None,
        };
        if let Some(protocol) =
            parse(properties, "group.protocol", "write classic or consumer", protocol)?
        {
            group.protocol = protocol;
        }
        group.instance_id = properties.get("group.instance.id").cloned();
        group.assignor = properties.get("group.remote.assignor").cloned();
        options.group = properties.get("group.id").filter(|id| !id.is_empty()).map(|id| {
            group.id.clone_from(id);
            group
        });
        Ok(options)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_those_of_kafka() {
        let read = |text: &str| {
            let pairs = text.split_whitespace().filter_map(|pair| pair.split_once('='));
            let pairs = pairs.map(|(key, value)| (key.to_owned(), value.to_owned()));
            ConsumerOptions::from_properties(&pairs.collect())
        };
        let options = read("group.id=g group.protocol=CONSUMER auto.offset.reset=none").unwrap();
        assert_eq!(options.group.unwrap().protocol, GroupProtocol::Consumer);
        assert_eq!((options.reset, options.auto_commit), (None, Some(Duration::from_secs(5))));
        assert_eq!(read("enable.auto.commit=false").unwrap().auto_commit, None);
        for wrong in ["auto.offset.reset=first", "isolation.level=1", "group.protocol=x"] {
            assert!(read(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_reset_may_be_a_duration() {
        let read = |value: &str| {
            let properties = Properties::from([(RESET.to_owned(), value.to_owned())]);
            ExtraOptions::from_properties(&properties).map(|(_, extra)| extra.reset_duration)
        };
        assert_eq!(read("by_duration:PT1M30S").unwrap(), Some(Duration::from_secs(90)));
        assert_eq!(read("earliest").unwrap(), None);
        for wrong in ["by_duration", "by_duration:", "by_duration:1h", "by_duration:-PT1S"] {
            assert!(read(wrong).unwrap_err().to_string().contains("such as by_duration:P1DT12H"));
        }
    }
}
