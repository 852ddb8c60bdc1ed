//! The configuration of the group coordinator, and its rules.

use std::time::Duration;

use kraftig_spec::group::{Config, MigrationPolicy, Text};
use kraftig_wire::batch::Compression;

use super::values::{Values, entries};
use super::{ConfigError, Properties, config_error};

/// `group.*` and `offsets.*` for consumer groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupsConfig {
    /// The configuration of the groups themselves.
    pub groups: Config,
    /// `group.consumer.assignment.interval.ms`.
    pub assignment_interval_ms: i32,
    /// Whether `group.coordinator.rebalance.protocols` contains `consumer` (KIP-848).
    pub serves_consumer_protocol: bool,
    /// `group.coordinator.append.linger.ms`: the maximum time to wait for more records in a batch.
    /// `None` means no additional delay.
    pub append_linger: Option<Duration>,
    /// `offsets.commit.timeout.ms`: the timeout for the commit of a request's records.
    pub commit_timeout: Duration,
    /// `offsets.load.buffer.size`: the read size while groups are loaded.
    pub load_buffer_bytes: usize,
    /// `offsets.retention.check.interval.ms`.
    pub retention_check_interval: Duration,
    /// `offsets.topic.compression.codec`.
    pub compression: Compression,
}

impl GroupsConfig {
    /// Creates the section from valid values.
    pub(super) fn new(values: &Values) -> Self {
        let ms = |key| Duration::from_millis(u64::try_from(values.long(key)).unwrap_or_default());
        let assignors = values.list("group.consumer.assignors").iter();
        let assignor = |name: &String| match name.as_str() {
            UNIFORM => Text::from("uniform"),
            RANGE => Text::from("range"),
            name => Text::from(name),
        };
        let policy = values.text("group.consumer.migration.policy").unwrap_or_default();
        Self {
            groups: Config {
                group_min_session_timeout_ms: values.int("group.min.session.timeout.ms"),
                group_max_session_timeout_ms: values.int("group.max.session.timeout.ms"),
                group_initial_rebalance_delay_ms: values.int("group.initial.rebalance.delay.ms"),
                group_max_size: values.int("group.max.size"),
                group_consumer_session_timeout_ms: values.int("group.consumer.session.timeout.ms"),
                group_consumer_heartbeat_interval_ms: values
                    .int("group.consumer.heartbeat.interval.ms"),
                group_consumer_max_size: values.int("group.consumer.max.size"),
                group_consumer_assignors: assignors.map(assignor).collect(),
                group_consumer_migration_policy: match policy.to_ascii_lowercase().as_str() {
                    "upgrade" => MigrationPolicy::Upgrade,
                    "downgrade" => MigrationPolicy::Downgrade,
                    "disabled" => MigrationPolicy::Disabled,
                    _ => MigrationPolicy::Bidirectional,
                },
                group_consumer_regex_refresh_interval_ms: values
                    .long("group.consumer.regex.refresh.interval.ms"),
                offsets_retention_ms: values.long("offsets.retention.minutes") * 60_000,
                offset_metadata_max_bytes: usize::try_from(values.int("offset.metadata.max.bytes"))
                    .unwrap_or_default(),
            },
            assignment_interval_ms: values
                .int("group.consumer.assignment.interval.ms")
                .max(values.int("group.consumer.min.assignment.interval.ms")),
            serves_consumer_protocol: values
                .list("group.coordinator.rebalance.protocols")
                .iter()
                .any(|protocol| protocol == "consumer"),
            append_linger: u64::try_from(values.long("group.coordinator.append.linger.ms"))
                .ok()
                .map(Duration::from_millis),
            commit_timeout: ms("offsets.commit.timeout.ms"),
            load_buffer_bytes: usize::try_from(values.int("offsets.load.buffer.size"))
                .unwrap_or_default(),
            retention_check_interval: ms("offsets.retention.check.interval.ms"),
            compression: compression(values, "offsets.topic.compression.codec"),
        }
    }
}

/// Returns the codec whose id is the value of `key`.
pub(super) fn compression(values: &Values, key: &str) -> Compression {
    match values.int(key) {
        1 => Compression::Gzip,
        2 => Compression::Snappy,
        3 => Compression::Lz4,
        4 => Compression::Zstd,
        _ => Compression::None,
    }
}

pub(super) fn check(values: &Values) -> Result<(), ConfigError> {
    let key = "group.coordinator.rebalance.protocols";
    if !values.list(key).iter().any(|protocol| protocol == "classic") {
        let rule = "Disabling the 'classic' protocol is not supported.";
        return refuse(values, key, rule, format!("Add classic to {key}."));
    }
    for group in ["consumer", "share", "streams"] {
        let heartbeat = format!("group.{group}.heartbeat.interval.ms");
        let session = format!("group.{group}.session.timeout.ms");
        for key in [&heartbeat, &session] {
            let of =
                |kind: &str| key.replacen(&format!("{group}."), &format!("{group}.{kind}."), 1);
            let (min, max) = (of("min"), of("max"));
            at_least(values, &max, &min)?;
            at_least(values, key, &min)?;
            at_most(values, key, &max)?;
        }
        let bound = values.long(&session);
        if values.long(&heartbeat) >= bound {
            let rule = format!("{heartbeat} must be less than {session}");
            let way_out = format!("Set {heartbeat} to less than {bound}, or {session} to more.");
            return refuse(values, &heartbeat, rule, way_out);
        }
    }
    let lock = "group.share.record.lock.duration.ms";
    at_least(values, lock, "group.share.min.record.lock.duration.ms")?;
    at_least(values, "group.share.max.record.lock.duration.ms", lock)?;
    let (standby, max) =
        ("group.streams.num.standby.replicas", "group.streams.max.standby.replicas");
    at_most(values, standby, max)?;
    assignors(values, "group.consumer.assignors", &["uniform", "range", UNIFORM, RANGE])?;
    assignors(values, "group.share.assignors", &["simple", SIMPLE])?;
    let key = "group.share.assignors";
    if let count @ 2.. = values.list(key).len() {
        let rule = format!("{key} must contain exactly one assignor, but found {count}");
        return refuse(values, key, rule, format!("Set {key} to simple."));
    }
    at_least(values, "group.share.max.share.sessions", "group.share.max.size")?;
    super::share::check_persister(values)?;
    for topic in ["offsets.topic", "share.coordinator.state.topic"] {
        let key = format!("{topic}.compression.codec");
        let codec = values.long(&key);
        if !(0..=4).contains(&codec) {
            let rule = format!("Unknown compression type id: {codec}");
            let way_out =
                format!("Set {key} to 0 (none), 1 (gzip), 2 (snappy), 3 (lz4) or 4 (zstd).");
            return refuse(values, &key, rule, way_out);
        }
    }
    Ok(())
}

/// Refuses duplicate tags, as Kafka does. In other lists, duplicates only cause a warning.
pub(super) fn check_tags(originals: &Properties, values: &Values) -> Result<(), ConfigError> {
    let key = "group.streams.rack.aware.assignment.tags";
    let distinct = values.list(key);
    match originals.get(key) {
        Some(text) if entries(text).len() > distinct.len() => {
            let rule = format!("{key} must not contain duplicate tag keys.");
            let way_out = format!("Set {key} to {}.", distinct.join(","));
            Err(config_error(key, Some(text), rule, way_out))
        }
        _ => Ok(()),
    }
}

/// Adds a warning if the list of group protocols contains `share`, which has no effect.
pub(super) fn warn_of_share_protocol(values: &Values, warnings: &mut Vec<String>) {
    let key = "group.coordinator.rebalance.protocols";
    if values.list(key).iter().any(|protocol| protocol == "share") {
        let warning = "share is deprecated. The feature share.version enables share groups";
        warnings.push(format!("{key}: {warning}"));
    }
}

const UNIFORM: &str = "org.apache.kafka.coordinator.group.assignor.UniformAssignor";
const RANGE: &str = "org.apache.kafka.coordinator.group.assignor.RangeAssignor";
const SIMPLE: &str = "org.apache.kafka.coordinator.group.assignor.SimpleAssignor";

fn refuse<T>(
    values: &Values,
    key: &str,
    rule: impl Into<String>,
    way_out: String,
) -> Result<T, ConfigError> {
    Err(config_error(key, values.show(key).as_deref(), rule, way_out))
}

fn at_least(values: &Values, key: &str, low: &str) -> Result<(), ConfigError> {
    let bound = values.long(low);
    if values.long(key) >= bound {
        return Ok(());
    }
    let rule = format!("{key} must be greater than or equal to {low}");
    refuse(values, key, rule, format!("Set {key} to {bound} or more, or {low} to less."))
}

fn at_most(values: &Values, key: &str, high: &str) -> Result<(), ConfigError> {
    let bound = values.long(high);
    if values.long(key) <= bound {
        return Ok(());
    }
    let rule = format!("{key} must be less than or equal to {high}");
    refuse(values, key, rule, format!("Set {key} to {bound} or less, or {high} to more."))
}

fn assignors(values: &Values, key: &str, known: &[&str]) -> Result<(), ConfigError> {
    let Some(wrong) = values.list(key).iter().find(|name| !known.contains(&name.as_str())) else {
        return Ok(());
    };
    let rule = format!("Class {wrong} cannot be found");
    refuse(
        values,
        key,
        rule,
        format!("Name one of {} in {key}; this node loads no Java classes.", known.join(", ")),
    )
}
