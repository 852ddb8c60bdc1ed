//! The topic configurations of Kafka 4.4: types, rules, defaults, and the sources of their values.

pub use super::config_value::ConfigType;
use super::config_value::{self, Rule};
use super::tiered_topic;
use crate::controller::{ApiError, ConfigResource, ErrorCode, Image, Settings};

/// The source of a value, with its number in `DescribeConfigs`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i8)]
pub enum ConfigSource {
    /// Set for the topic.
    DynamicTopic = 1,
    /// Set for this node in the metadata log.
    DynamicBroker = 2,
    /// Set for all brokers in the metadata log.
    DynamicDefaultBroker = 3,
    /// Set in `server.properties`.
    StaticBroker = 4,
    /// The default.
    Default = 5,
    /// The level of a logger, set on the node itself.
    BrokerLogger = 6,
    /// Set for the client metrics subscription.
    ClientMetrics = 7,
    /// Set for the group.
    Group = 8,
}

/// A configuration of a topic, a group or a client metrics subscription, with the source of its
/// value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigEntry {
    /// The name.
    pub name: &'static str,
    /// The type.
    pub config_type: ConfigType,
    /// The value. `None` only if the configuration is internal and not set.
    pub value: Option<String>,
    /// The source of the value.
    pub source: ConfigSource,
    /// All settings that affect the value, the effective one first. They have their original units,
    /// such as hours.
    pub synonyms: Vec<ConfigSynonym>,
}

/// One of the settings that affect a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigSynonym {
    /// The name of the setting, which may differ from that of the configuration.
    pub name: &'static str,
    /// The value of the setting.
    pub value: String,
    /// The source of the setting.
    pub source: ConfigSource,
}

struct Definition {
    name: &'static str,
    config_type: ConfigType,
    default: Option<&'static str>,
    rule: Rule,
    /// The broker configurations that provide the default, in descending precedence.
    broker_keys: &'static [BrokerKey],
}

/// A broker configuration: its name, its unit as a multiple of the topic configuration's unit, and
/// its default.
struct BrokerKey(&'static str, i64, Option<&'static str>);

const MAX: &str = "9223372036854775807";
const MINUTE: i64 = 60_000;
const HOUR: i64 = 3_600_000;

macro_rules! config {
    ($name:literal, $type:ident, $default:expr, $rule:expr $(, $key:literal)?) => {
        Definition {
            name: $name,
            config_type: ConfigType::$type,
            default: Some($default),
            rule: $rule,
            broker_keys: &[$(BrokerKey($key, 1, Some($default)))?],
        }
    };
    ($name:literal, $type:ident, $default:expr, $rule:expr, [$($key:literal * $unit:ident = $key_default:expr),+]) => {
        Definition {
            name: $name,
            config_type: ConfigType::$type,
            default: Some($default),
            rule: $rule,
            broker_keys: &[$(BrokerKey($key, $unit, $key_default)),+],
        }
    };
}

const SAME: i64 = 1;

/// In Kafka's validation order, because an error names the first invalid configuration.
#[rustfmt::skip]
static DEFINITIONS: [Definition; 38] = [
    config!("segment.bytes", Int, "1073741824", Rule::AtLeast(1_048_576), "log.segment.bytes"),
    config!("segment.ms", Long, "604800000", Rule::AtLeast(1), ["log.roll.ms" * SAME = None, "log.roll.hours" * HOUR = Some("168")]),
    config!("segment.jitter.ms", Long, "0", Rule::AtLeast(0), ["log.roll.jitter.ms" * SAME = None, "log.roll.jitter.hours" * HOUR = Some("0")]),
    config!("segment.index.bytes", Int, "10485760", Rule::AtLeast(4), "log.index.size.max.bytes"),
    config!("flush.messages", Long, MAX, Rule::AtLeast(1), "log.flush.interval.messages"),
    config!("flush.ms", Long, MAX, Rule::AtLeast(0), ["log.flush.interval.ms" * SAME = None, "log.flush.scheduler.interval.ms" * SAME = Some(MAX)]),
    config!("retention.bytes", Long, "-1", Rule::Any, "log.retention.bytes"),
    config!("retention.ms", Long, "604800000", Rule::AtLeast(-1), ["log.retention.ms" * SAME = None, "log.retention.minutes" * MINUTE = None, "log.retention.hours" * HOUR = Some("168")]),
    config!("max.message.bytes", Int, "1048588", Rule::AtLeast(0), "message.max.bytes"),
    config!("max.decompressed.message.bytes", Int, "2147483639", Rule::Between(1, 2_147_483_639), "max.decompressed.message.bytes"),
    config!("index.interval.bytes", Int, "4096", Rule::AtLeast(0), "log.index.interval.bytes"),
    config!("delete.retention.ms", Long, "86400000", Rule::AtLeast(0), "log.cleaner.delete.retention.ms"),
    config!("min.compaction.lag.ms", Long, "0", Rule::AtLeast(0), "log.cleaner.min.compaction.lag.ms"),
    config!("max.compaction.lag.ms", Long, MAX, Rule::AtLeast(1), "log.cleaner.max.compaction.lag.ms"),
    config!("file.delete.delay.ms", Long, "60000", Rule::AtLeast(0), "log.segment.delete.delay.ms"),
    config!("min.cleanable.dirty.ratio", Double, "0.5", Rule::Between(0, 1), "log.cleaner.min.cleanable.ratio"),
    config!("cleanup.policy", List, "delete", Rule::AllOf(&["compact", "delete"]), "log.cleanup.policy"),
    config!("unclean.leader.election.enable", Boolean, "false", Rule::Any, "unclean.leader.election.enable"),
    config!("min.insync.replicas", Int, "1", Rule::AtLeast(1), "min.insync.replicas"),
    config!("compression.type", String, "producer", Rule::OneOf(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]), "compression.type"),
    config!("compression.gzip.level", Int, "-1", Rule::GzipLevel, "compression.gzip.level"),
    config!("compression.lz4.level", Int, "9", Rule::Between(1, 17), "compression.lz4.level"),
    config!("compression.zstd.level", Int, "3", Rule::Between(-131_072, 22), "compression.zstd.level"),
    config!("preallocate", Boolean, "false", Rule::Any, "log.preallocate"),
    config!("message.timestamp.type", String, "CreateTime", Rule::OneOf(&["CreateTime", "LogAppendTime"]), "log.message.timestamp.type"),
    config!("message.timestamp.before.max.ms", Long, MAX, Rule::AtLeast(0), "log.message.timestamp.before.max.ms"),
    config!("message.timestamp.after.max.ms", Long, "3600000", Rule::AtLeast(0), "log.message.timestamp.after.max.ms"),
    config!("leader.replication.throttled.replicas", List, "", Rule::ThrottledReplicas),
    config!("follower.replication.throttled.replicas", List, "", Rule::ThrottledReplicas),
    config!("remote.storage.enable", Boolean, "false", Rule::Any),
    config!("local.retention.ms", Long, "-2", Rule::AtLeast(-2), "log.local.retention.ms"),
    config!("local.retention.bytes", Long, "-2", Rule::AtLeast(-2), "log.local.retention.bytes"),
    config!("remote.log.copy.disable", Boolean, "false", Rule::Any),
    config!("remote.copy.lag.ms", Long, "0", Rule::AtLeast(-1), "log.remote.copy.lag.ms"),
    config!("remote.copy.lag.bytes", Long, "-1", Rule::AtLeast(-1), "log.remote.copy.lag.bytes"),
    config!("remote.log.delete.on.disable", Boolean, "false", Rule::Any),
    config!("errors.deadletterqueue.group.enable", Boolean, "false", Rule::Any),
    // Internal configurations are listed only for topics that set them.
    Definition { name: "internal.segment.bytes", config_type: ConfigType::Int, default: None, rule: Rule::Any, broker_keys: &[] },
];

fn definition(name: &str) -> Option<&'static Definition> {
    DEFINITIONS.iter().find(|definition| definition.name == name)
}

/// Returns the broker configuration with the default of a topic configuration, in the same unit.
pub fn broker_key(name: &str) -> Option<&'static str> {
    definition(name)?.broker_keys.first().map(|key| key.0)
}

/// Returns the default of a configuration whose value is a list, or `None` for other types.
pub(super) fn list_default(name: &str) -> Option<&'static str> {
    definition(name).filter(|one| one.config_type == ConfigType::List)?.default
}

/// Whether a single configuration of a topic is valid.
pub(super) fn is_legal(name: &str, value: &str) -> bool {
    definition(name).is_some_and(|definition| definition.parse(value).is_ok())
}

/// Validates the configurations of a topic together. Errors are `INVALID_CONFIG` with Kafka's
/// messages.
pub fn validate<'a>(
    image: &Image,
    settings: &Settings,
    configs: &'a [(&'a str, &'a str)],
) -> Result<(), ApiError> {
    let invalid = |message: String| Err(ApiError::new(ErrorCode::InvalidConfig, message));
    if let Some((name, _)) = configs.iter().find(|(name, _)| definition(name).is_none()) {
        return invalid(format!("Unknown topic config name: {name}"));
    }
    // The last value of a name applies, as in a properties file.
    let set =
        |name: &str| configs.iter().rev().find(|(set, _)| *set == name).map(|(_, value)| *value);
    for definition in &DEFINITIONS {
        if let Some(value) = set(definition.name)
            && let Err(message) = definition.parse(value)
        {
            return invalid(message);
        }
    }
    let value = |name: &str| {
        set(name)
            .map(ToOwned::to_owned)
            .or_else(|| resolve(definition(name)?, image, settings, &|_| None).value)
    };
    let lag = |name| value(name).and_then(|it| it.trim().parse::<i64>().ok()).unwrap_or_default();
    let (min, max) = (lag("min.compaction.lag.ms"), lag("max.compaction.lag.ms"));
    if min > max {
        return invalid(format!(
            "conflict topic config setting min.compaction.lag.ms ({min}) > max.compaction.lag.ms ({max})"
        ));
    }
    tiered_topic::validate(settings, &value).or_else(invalid)
}

/// Validates the change from the current configurations of a topic to `configs`.
pub(super) fn validate_change(
    image: &Image,
    topic: &ConfigResource,
    configs: &[(&str, &str)],
) -> Result<(), ApiError> {
    let before = |name: &str| image.config(topic, name).map(ToOwned::to_owned);
    let after = |name: &str| configs.iter().rfind(|it| it.0 == name).map(|it| it.1.to_owned());
    tiered_topic::validate_change(&before, &after)
        .map_err(|message| ApiError::new(ErrorCode::InvalidConfig, message))
}

/// Returns the effective value for a topic in canonical form, or `None` if the name is unknown, or
/// internal and not set.
pub fn effective(image: &Image, settings: &Settings, topic: &str, name: &str) -> Option<String> {
    let definition = definition(name)?;
    let resource = ConfigResource::topic(topic);
    let value = resolve(definition, image, settings, &|name| {
        image.config(&resource, name).map(ToOwned::to_owned)
    })
    .value?;
    // A broker's key allows values that the topic's does not, such as any negative retention.
    Some(definition.parse(&value).unwrap_or_else(|_| value.trim().to_owned()))
}

/// Returns all configurations of a topic for `DescribeConfigs`, by name, with values in canonical
/// form.
///
/// As in Kafka, broker settings are omitted before the first one with the topic's own unit. A
/// retention time that `server.properties` sets in hours applies, but appears as a default without
/// synonyms.
pub fn describe(image: &Image, settings: &Settings, topic: &str) -> Vec<ConfigEntry> {
    let resource = ConfigResource::topic(topic);
    let own = |name: &str| image.config(&resource, name).map(ToOwned::to_owned);
    let mut entries = entries(image, settings, &own);
    for entry in &mut entries {
        let Some(definition) = definition(entry.name) else {
            continue;
        };
        let canonical = |value: &String| definition.parse(value).unwrap_or_else(|_| value.clone());
        entry.value = entry.value.as_ref().map(canonical);
        let primary = definition.broker_keys.first().map(|key| key.0);
        let is_own = |synonym: &ConfigSynonym| synonym.source == ConfigSource::DynamicTopic;
        let (own, others): (Vec<_>, Vec<_>) = entry.synonyms.drain(..).partition(is_own);
        entry.synonyms.extend(
            own.into_iter().map(|own| ConfigSynonym { value: canonical(&own.value), ..own }),
        );
        entry.synonyms.extend(others.into_iter().skip_while(|other| Some(other.name) != primary));
        entry.source = entry.synonyms.first().map_or(ConfigSource::Default, |first| first.source);
    }
    entries
}

/// Returns all configurations of a topic by name. `topic_configs` returns those that the topic sets
/// itself.
pub(in crate::controller) fn entries(
    image: &Image,
    settings: &Settings,
    topic_configs: &dyn Fn(&str) -> Option<String>,
) -> Vec<ConfigEntry> {
    let mut entries: Vec<ConfigEntry> = DEFINITIONS
        .iter()
        .filter(|definition| {
            definition.default.is_some() || topic_configs(definition.name).is_some()
        })
        .map(|definition| resolve(definition, image, settings, topic_configs))
        .collect();
    entries.sort_unstable_by_key(|entry| entry.name);
    entries
}

fn resolve(
    definition: &'static Definition,
    image: &Image,
    settings: &Settings,
    topic_configs: &dyn Fn(&str) -> Option<String>,
) -> ConfigEntry {
    let this_node = ConfigResource::broker(settings.node_id);
    let all_brokers = ConfigResource::all_brokers();
    // All settings in descending precedence, with their units as multiples of the topic
    // configuration's unit.
    let mut places: Vec<(i64, ConfigSynonym)> = Vec::new();
    if let Some(value) = topic_configs(definition.name) {
        let source = ConfigSource::DynamicTopic;
        places.push((SAME, ConfigSynonym { name: definition.name, value, source }));
    }
    for source in [
        ConfigSource::DynamicBroker,
        ConfigSource::DynamicDefaultBroker,
        ConfigSource::StaticBroker,
        ConfigSource::Default,
    ] {
        for (place, BrokerKey(name, unit, default)) in definition.broker_keys.iter().enumerate() {
            // Only the first broker configuration can change at runtime. The controller also stores
            // invalid values for brokers.
            let while_running = |resource| {
                image
                    .config(resource, name)
                    .filter(|value| place == 0 && definition.is_legal(value))
            };
            let value = match source {
                ConfigSource::DynamicBroker => while_running(&this_node),
                ConfigSource::DynamicDefaultBroker => while_running(&all_brokers),
                ConfigSource::StaticBroker => settings.static_config.get(*name).map(String::as_str),
                _ => *default,
            };
            if let Some(value) = value {
                places.push((*unit, ConfigSynonym { name, value: value.to_owned(), source }));
            }
        }
    }
    let (value, source) = match places.first() {
        Some((SAME, place)) => (Some(place.value.clone()), place.source),
        Some((unit, place)) => {
            let units: i64 = place.value.trim().parse().unwrap_or_default();
            // Any negative value means no limit.
            (Some(units.saturating_mul(*unit).max(-1).to_string()), place.source)
        }
        None => (definition.default.map(ToOwned::to_owned), ConfigSource::Default),
    };
    ConfigEntry {
        name: definition.name,
        config_type: definition.config_type,
        value,
        source,
        synonyms: places.into_iter().map(|(_, place)| place).collect(),
    }
}

impl Definition {
    /// Whether the value is valid for the broker configuration.
    fn is_legal(&self, value: &str) -> bool {
        match self.name {
            // Any negative number means no limit.
            "retention.ms" => value.trim().parse::<i64>().is_ok_and(|ms| ms != 0),
            _ => self.parse(value).is_ok(),
        }
    }

    /// Returns the canonical form of a valid value, or Kafka's error message.
    fn parse(&self, text: &str) -> Result<String, String> {
        config_value::parse(self.name, self.config_type, self.rule, text)
    }
}
