//! The configurations of groups in Kafka 4.2 (KIP-848, KIP-932, KIP-1071): types, rules and
//! defaults, which may depend on the broker's configuration.

use super::config_value::{self, ConfigType, Rule};
use super::error::{ApiError, ErrorCode};
use super::image::{ConfigResource, Image};
use super::record::GROUP_RESOURCE;
use super::settings::Settings;
use super::topic_config::{ConfigEntry, ConfigSource, ConfigSynonym};

struct Definition {
    name: &'static str,
    config_type: ConfigType,
    rule: Rule,
    /// The broker configuration that overrides the default.
    broker_key: Option<&'static str>,
    /// The default if the broker configuration is not set.
    default: &'static str,
}

const fn ms(
    name: &'static str,
    min: i32,
    broker_key: &'static str,
    default: &'static str,
) -> Definition {
    let (config_type, rule) = (ConfigType::Int, Rule::AtLeast(min));
    Definition { name, config_type, rule, broker_key: Some(broker_key), default }
}

const fn text(name: &'static str, rule: Rule, default: &'static str) -> Definition {
    Definition { name, config_type: ConfigType::String, rule, broker_key: None, default }
}

/// In Kafka's validation order.
#[rustfmt::skip]
static DEFINITIONS: [Definition; 11] = [
    ms("consumer.session.timeout.ms", 1, "group.consumer.session.timeout.ms", "45000"),
    ms("consumer.heartbeat.interval.ms", 1, "group.consumer.heartbeat.interval.ms", "5000"),
    ms("share.session.timeout.ms", 1, "group.share.session.timeout.ms", "45000"),
    ms("share.heartbeat.interval.ms", 1, "group.share.heartbeat.interval.ms", "5000"),
    ms("share.record.lock.duration.ms", 1000, "group.share.record.lock.duration.ms", "30000"),
    text("share.auto.offset.reset", Rule::ShareOffsetReset, "latest"),
    text("share.isolation.level", Rule::OneOf(&["read_committed", "read_uncommitted"]), "read_uncommitted"),
    ms("streams.session.timeout.ms", 1, "group.streams.session.timeout.ms", "45000"),
    ms("streams.heartbeat.interval.ms", 1, "group.streams.heartbeat.interval.ms", "5000"),
    ms("streams.num.standby.replicas", 0, "group.streams.num.standby.replicas", "0"),
    ms("streams.initial.rebalance.delay.ms", 0, "group.streams.initial.rebalance.delay.ms", "3000"),
];

/// Returns the broker configuration with the default of a group configuration.
pub fn broker_key(name: &str) -> Option<&'static str> {
    DEFINITIONS.iter().find(|definition| definition.name == name)?.broker_key
}

/// The broker configuration that limits a group configuration, and its default.
type Bound = (&'static str, i64);

/// The minimum and maximum of each configuration, in Kafka's validation order.
#[rustfmt::skip]
static BOUNDS: [(&str, Option<Bound>, Bound); 8] = [
    ("consumer.heartbeat.interval.ms", Some(("group.consumer.min.heartbeat.interval.ms", 5000)), ("group.consumer.max.heartbeat.interval.ms", 15000)),
    ("consumer.session.timeout.ms", Some(("group.consumer.min.session.timeout.ms", 45000)), ("group.consumer.max.session.timeout.ms", 60000)),
    ("share.heartbeat.interval.ms", Some(("group.share.min.heartbeat.interval.ms", 5000)), ("group.share.max.heartbeat.interval.ms", 15000)),
    ("share.session.timeout.ms", Some(("group.share.min.session.timeout.ms", 45000)), ("group.share.max.session.timeout.ms", 60000)),
    ("share.record.lock.duration.ms", Some(("group.share.min.record.lock.duration.ms", 15000)), ("group.share.max.record.lock.duration.ms", 60000)),
    ("streams.heartbeat.interval.ms", Some(("group.streams.min.heartbeat.interval.ms", 5000)), ("group.streams.max.heartbeat.interval.ms", 15000)),
    ("streams.session.timeout.ms", Some(("group.streams.min.session.timeout.ms", 45000)), ("group.streams.max.session.timeout.ms", 60000)),
    ("streams.num.standby.replicas", None, ("group.streams.max.standby.replicas", 2)),
];

/// Whether a single configuration of a group is valid.
pub(super) fn is_legal(name: &str, value: &str) -> bool {
    let definition = DEFINITIONS.iter().find(|definition| definition.name == name);
    definition.is_some_and(|definition| definition.parse(value).is_ok())
}

/// Validates the configurations of a group together. Errors have Kafka's messages.
pub fn validate(settings: &Settings, configs: &[(&str, &str)]) -> Result<(), ApiError> {
    let invalid = |message: String| Err(ApiError::new(ErrorCode::InvalidConfig, message));
    let is_known = |name: &str| DEFINITIONS.iter().any(|definition| definition.name == name);
    if let Some((name, _)) = configs.iter().find(|(name, _)| !is_known(name)) {
        return invalid(format!("Unknown group config name: {name}"));
    }
    let set = |name: &str| configs.iter().find(|(set, _)| *set == name).map(|(_, value)| *value);
    for definition in &DEFINITIONS {
        if let Some(value) = set(definition.name)
            && let Err(message) = definition.parse(value)
        {
            return invalid(message);
        }
    }
    let value = |definition: &Definition| {
        let text = set(definition.name).unwrap_or_else(|| definition.default(settings));
        text.trim().parse::<i64>().unwrap_or_default()
    };
    let value =
        |name: &str| DEFINITIONS.iter().find(|definition| definition.name == name).map_or(0, value);
    let bound = |(key, default): Bound| {
        settings.static_config.get(key).and_then(|text| text.trim().parse().ok()).unwrap_or(default)
    };
    for (name, min, max) in &BOUNDS {
        if let Some(min) = min
            && value(name) < bound(*min)
        {
            return invalid(format!("{name} must be greater than or equal to {}", min.0));
        }
        if value(name) > bound(*max) {
            return invalid(format!("{name} must be less than or equal to {}", max.0));
        }
    }
    for kind in ["consumer", "share", "streams"] {
        let (session, heartbeat) =
            (format!("{kind}.session.timeout.ms"), format!("{kind}.heartbeat.interval.ms"));
        if value(&session) <= value(&heartbeat) {
            return invalid(format!("{session} must be greater than {heartbeat}"));
        }
    }
    Ok(())
}

/// Returns all configurations of a group for `DescribeConfigs`, even if it does not exist.
pub fn describe(image: &Image, settings: &Settings, group: &str) -> Vec<ConfigEntry> {
    let resource = ConfigResource { resource_type: GROUP_RESOURCE, name: group.into() };
    let entry = |definition: &'static Definition| {
        let (text, source) = match image.config(&resource, definition.name) {
            Some(own) => (own, ConfigSource::Group),
            None => (definition.default(settings), ConfigSource::Default),
        };
        let value = definition.parse(text).unwrap_or_else(|_| text.to_owned());
        let name = definition.name;
        ConfigEntry {
            name,
            config_type: definition.config_type,
            synonyms: vec![ConfigSynonym { name, value: value.clone(), source }],
            value: Some(value),
            source,
        }
    };
    DEFINITIONS.iter().map(entry).collect()
}

impl Definition {
    fn parse(&self, text: &str) -> Result<String, String> {
        config_value::parse(self.name, self.config_type, self.rule, text)
    }

    fn default<'a>(&self, settings: &'a Settings) -> &'a str {
        let set = self.broker_key.and_then(|key| settings.static_config.get(key));
        set.map_or(self.default, String::as_str)
    }
}
