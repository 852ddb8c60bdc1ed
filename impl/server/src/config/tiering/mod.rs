//! The configuration of tiered storage: Kafka's keys, those of Aiven's plugin, and one key that
//! replaces most of them.

mod options;
mod place;

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::time::Duration;

use kraftig_tiering::{Compression, CustomField, MAX_CHUNK_BYTES, Place};

use super::values::{Values, trim};
use super::{Config, ConfigError, Properties, config_error, definitions};

const URL: &str = "kraftig.remote.storage.url";
const ENABLE: &str = "remote.log.storage.system.enable";
const TIMEOUT: &str = "kraftig.remote.storage.request.timeout.ms";
const SETTLE: &str = "kraftig.remote.storage.settle.ms";
pub(super) const CACHE: &str = "kraftig.remote.storage.cache.bytes";
/// The smallest value of [`CACHE`].
pub(super) const MIN_CACHE_BYTES: u64 = 16 << 20;
const CHUNK: &str = "rsm.config.chunk.size";
const COMPRESSION: &str = "rsm.config.compression.enabled";
const RATE_LIMIT: &str = "rsm.config.upload.rate.limit.bytes.per.second";
const PLUGIN: &str = "remote.log.storage.manager.class.name";
const PLUGIN_PREFIX: &str = "remote.log.storage.manager.impl.prefix";
const METADATA_PLUGIN: &str = "remote.log.metadata.manager.class.name";
const METADATA_PREFIX: &str = "remote.log.metadata.manager.impl.prefix";
const PARTITIONS: &str = "rlmm.config.remote.log.metadata.topic.num.partitions";
const REPLICAS: &str = "rlmm.config.remote.log.metadata.topic.replication.factor";
const MIN_ISR: &str = "rlmm.config.remote.log.metadata.topic.min.isr";
const RETENTION: &str = "rlmm.config.remote.log.metadata.topic.retention.ms";

/// The plugin whose objects this node reads and writes.
const AIVEN: &str = "io.aiven.kafka.tieredstorage.RemoteStorageManager";
/// Minimum settle time, in timeouts of a request. The writes that finish an upload must fit in it.
const MIN_SETTLE_TIMEOUTS: i64 = 4;

/// The tiered storage of a broker.
#[derive(Clone, Debug, PartialEq)]
pub struct TieringConfig {
    /// The store: `kraftig.remote.storage.url`, or `rsm.config.storage.*`.
    pub place: Place,
    /// The start of the key of each object.
    pub prefix: String,
    /// `rsm.config.chunk.size`: at least 1.
    pub chunk_bytes: u32,
    /// `rsm.config.storage.s3.multipart.upload.part.size`: at least 5 MiB.
    pub part_bytes: usize,
    /// `rsm.config.compression.enabled` and `rsm.config.compression.heuristic.enabled`.
    pub compression: Compression,
    /// `rsm.config.custom.metadata.fields.include`.
    pub custom_fields: BTreeSet<CustomField>,
    /// `kraftig.remote.storage.request.timeout.ms`.
    pub request_timeout: Duration,
    /// `kraftig.remote.storage.settle.ms`: the time within which the store completes a request, if
    /// it ever does.
    pub settle: Duration,
    /// `kraftig.remote.storage.cache.bytes`: at least 16 MiB.
    pub cache_bytes: usize,
    /// `remote.log.manager.task.interval.ms`.
    pub task_interval: Duration,
    /// `remote.list.offsets.request.timeout.ms`.
    pub list_offsets_timeout: Duration,
    /// `remote.log.reader.max.pending.tasks`: at least 1.
    pub reader_max_pending: usize,
    /// `follower.fetch.last.tiered.offset.enable`.
    pub follows_last_tiered: bool,
    /// `remote.log.manager.copy.max.bytes.per.second`: at least 1. It can change at any time.
    pub copy_bytes_per_second: u64,
    /// `remote.log.manager.fetch.max.bytes.per.second`: at least 1. It can change at any time.
    pub fetch_bytes_per_second: u64,
    /// The number of partitions of `__remote_log_metadata`. The topic must have that many.
    pub metadata_partitions: i32,
    /// Its replication factor.
    pub metadata_replicas: i16,
    /// Its `min.insync.replicas`.
    pub metadata_min_isr: i32,
    /// Its `retention.ms`.
    pub metadata_retention_ms: i64,
}

impl TieringConfig {
    /// Returns `None` without tiered storage, and for a dedicated controller, which uses no store.
    pub(super) fn new(
        config: &Config,
        warnings: &mut Vec<String>,
    ) -> Result<Option<Self>, ConfigError> {
        let values = &config.values;
        place::check_urls(values)?;
        let is_enabled = values.boolean(ENABLE);
        if !is_enabled && values.is_set(URL) {
            let rule = format!("{URL} enables tiered storage, but {ENABLE} disables it.");
            return Err(error(values, ENABLE, rule, "Remove one of the two settings."));
        }
        if !is_enabled || !config.roles.broker {
            return Ok(None);
        }
        check_plugins(values)?;
        check_formats(&config.originals)?;
        check_chunks(values)?;
        check_settle(values)?;
        options::check_mask(values)?;
        check_local_retention(values, config.log.retention_ms)?;
        let (place, prefix) = place::parse(&config.originals, values)?;
        warnings.extend(options::path_style_warning(values));
        warnings.extend(options::cache_warning(&config.originals, values));
        let rate_limit = values.optional_long(RATE_LIMIT).map_or(u64::MAX, i64::unsigned_abs);
        let number = |key: &str| values.long(key).unsigned_abs();
        let size = |key: &str| usize::try_from(number(key)).unwrap_or(usize::MAX);
        let time = |key: &str| Duration::from_millis(number(key));
        Ok(Some(Self {
            place,
            prefix,
            chunk_bytes: values.int(CHUNK).unsigned_abs(),
            part_bytes: size("rsm.config.storage.s3.multipart.upload.part.size"),
            compression: options::compression(values)?,
            custom_fields: options::custom_fields(values),
            request_timeout: time(TIMEOUT),
            settle: time(SETTLE),
            cache_bytes: size(CACHE),
            task_interval: time("remote.log.manager.task.interval.ms"),
            list_offsets_timeout: time("remote.list.offsets.request.timeout.ms"),
            reader_max_pending: size("remote.log.reader.max.pending.tasks"),
            follows_last_tiered: values.boolean("follower.fetch.last.tiered.offset.enable"),
            copy_bytes_per_second: number("remote.log.manager.copy.max.bytes.per.second")
                .min(rate_limit),
            fetch_bytes_per_second: number("remote.log.manager.fetch.max.bytes.per.second"),
            metadata_partitions: values.int(PARTITIONS),
            metadata_replicas: i16::try_from(values.long(REPLICAS)).unwrap_or(i16::MAX),
            metadata_min_isr: values.int(MIN_ISR),
            metadata_retention_ms: values.long(RETENTION),
        }))
    }
}

/// Adds Kafka's switch for tiered storage if the URL of a store implies it, and the implied times.
pub(super) fn with_implied(originals: &Properties) -> Cow<'_, Properties> {
    let mut properties = Cow::Borrowed(originals);
    if originals.contains_key(URL) && !originals.contains_key(ENABLE) {
        properties.to_mut().insert(ENABLE.to_owned(), "true".to_owned());
    }
    options::imply_timeouts(&mut properties);
    properties
}

/// Returns an error for a key with its current value.
fn error(
    values: &Values,
    key: &str,
    rule: impl Into<String>,
    way_out: impl Into<String>,
) -> ConfigError {
    config_error(key, values.show(key).as_deref(), rule, way_out)
}

/// The way out of a format that this node cannot read.
fn way_out_of_format(key: &str) -> String {
    format!("If nothing is tiered yet, remove {key}. Otherwise this broker must remain on Kafka.")
}

fn check_plugins(values: &Values) -> Result<(), ConfigError> {
    let is_default = |key: &str| {
        values.text(key) == definitions::find(key).and_then(definitions::Definition::default_value)
    };
    for (key, is_supported) in [
        (PLUGIN, values.text(PLUGIN).is_none_or(|class| class == AIVEN)),
        (METADATA_PLUGIN, is_default(METADATA_PLUGIN)),
    ] {
        if !is_supported {
            let rule = format!(
                "Unsupported value for configuration {key}: This node does not load Java classes. \
                 It has the objects of {AIVEN}, and Kafka's topic for their metadata."
            );
            return Err(error(values, key, rule, way_out_of_format(key)));
        }
    }
    for (key, default) in [(PLUGIN_PREFIX, "rsm.config."), (METADATA_PREFIX, "rlmm.config.")] {
        if !is_default(key) {
            let rule = format!("Unsupported value for configuration {key}: It must be {default}");
            let way_out = format!(
                "Remove {key}, and rename the settings with that prefix to begin with {default}"
            );
            return Err(error(values, key, rule, way_out));
        }
    }
    Ok(())
}

/// Refuses the options of the plugin whose objects this node cannot read.
fn check_formats(originals: &Properties) -> Result<(), ConfigError> {
    for (key, supported, what) in [
        ("rsm.config.encryption.enabled", "false", "segments that the plugin has encrypted"),
        ("rsm.config.segment.format", "kafka", "segments in other formats than Kafka's"),
    ] {
        let value = originals.get(key).filter(|it| !trim(it).eq_ignore_ascii_case(supported));
        if value.is_some() {
            // `config_error` would hide the value, because the table lacks these keys.
            return Err(ConfigError {
                key: key.to_owned(),
                value: value.cloned(),
                rule: format!("Unsupported value for configuration {key}: Cannot read {what}."),
                way_out: way_out_of_format(key),
            });
        }
    }
    Ok(())
}

/// Refuses compressed chunks that are too large. Otherwise only a read of their records would fail.
fn check_chunks(values: &Values) -> Result<(), ConfigError> {
    if !values.boolean(COMPRESSION) || values.long(CHUNK).unsigned_abs() <= MAX_CHUNK_BYTES {
        return Ok(());
    }
    let rule = format!("With {COMPRESSION}, {CHUNK} must be at most {MAX_CHUNK_BYTES}.");
    let way_out = format!(
        "Lower {CHUNK}. This broker must remain on Kafka until no segment has larger chunks."
    );
    Err(error(values, CHUNK, rule, way_out))
}

fn check_settle(values: &Values) -> Result<(), ConfigError> {
    let min_ms = values.long(TIMEOUT) * MIN_SETTLE_TIMEOUTS;
    if values.long(SETTLE) >= min_ms {
        return Ok(());
    }
    let rule = format!("{SETTLE} must be at least {MIN_SETTLE_TIMEOUTS} times {TIMEOUT}.");
    Err(error(values, SETTLE, rule, format!("Set {SETTLE} to {min_ms} or more.")))
}

fn check_local_retention(values: &Values, retention_ms: i64) -> Result<(), ConfigError> {
    for (key, total_key, total) in [
        ("log.local.retention.bytes", "log.retention.bytes", values.long("log.retention.bytes")),
        ("log.local.retention.ms", "log.retention.ms", retention_ms),
    ] {
        let local = values.long(key);
        let why = match local {
            _ if total < 0 => continue,
            -1 => format!("Value must not be -1 as {total_key} value is set as {total}."),
            _ if local > total => {
                format!("Value must not be more than {total_key} property value: {total}")
            }
            _ => continue,
        };
        let rule = format!("Invalid value {local} for configuration {key}: {why}");
        return Err(error(values, key, rule, format!("Set {key} to 0 to {total}, or remove it.")));
    }
    Ok(())
}
