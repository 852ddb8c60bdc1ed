//! `DescribeConfigs` (key 32): returns the configurations of topics, of this node and its loggers,
//! of groups and of client metrics subscriptions, with the source of each value (KIP-133, KIP-226,
//! KIP-569).

use std::collections::BTreeSet;
use std::sync::Arc;

use kraftig_spec::collect::CollectTree as _;
use kraftig_spec::controller::record::{
    BROKER_LOGGER_RESOURCE, BROKER_RESOURCE, CLIENT_METRICS_RESOURCE, GROUP_RESOURCE,
    TOPIC_RESOURCE,
};
use kraftig_spec::controller::topic_config::{self, ConfigEntry, ConfigSource};
use kraftig_spec::controller::{
    ConfigResource, Image, check_topic_name, client_metrics, group_config,
};
use kraftig_wire::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use kraftig_wire::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResponse, DescribeConfigsResult,
    DescribeConfigsSynonym,
};
use kraftig_wire::{ErrorCode, Str};

use crate::broker::{Broker, INVALID_REQUEST_TEXT};
use crate::config::definitions::{self, Definition, Update};
use crate::config::{Config, Properties, security_key};
use crate::loggers;

/// The resource types that have configurations. A request with any other type is refused as a
/// whole.
const RESOURCES: [i8; 5] = [
    TOPIC_RESOURCE,
    BROKER_RESOURCE,
    BROKER_LOGGER_RESOURCE,
    CLIENT_METRICS_RESOURCE,
    GROUP_RESOURCE,
];

/// The error of one resource.
type Refusal = (ErrorCode, Option<Str>);

/// Returns the configurations of each resource. Repeated resources are returned once.
pub fn handle(broker: &Broker, request: &DescribeConfigsRequest) -> DescribeConfigsResponse {
    let image = broker.metadata.load();
    let is_known = |resource: &DescribeConfigsResource| RESOURCES.contains(&resource.resource_type);
    let all_known = request.resources.iter().all(is_known);
    let mut seen = BTreeSet::new();
    let resources = request.resources.iter().filter(|one| {
        seen.insert((one.resource_type, &one.resource_name, &one.configuration_keys))
    });
    let results = resources.map(|resource| {
        let described = if all_known {
            describe(broker, &image, resource, request)
        } else {
            Err((ErrorCode::INVALID_REQUEST, Some(INVALID_REQUEST_TEXT)))
        };
        let (error, message, configs) = match described {
            Ok(configs) => (ErrorCode::NONE, Some(Str::default()), configs),
            Err((error, message)) => (error, message, Vec::new()),
        };
        DescribeConfigsResult {
            error_code: error.0,
            error_message: message,
            resource_type: resource.resource_type,
            resource_name: resource.resource_name.clone(),
            configs,
        }
    });
    DescribeConfigsResponse { results: results.collect(), ..DescribeConfigsResponse::default() }
}

fn describe(
    broker: &Broker,
    image: &Image,
    resource: &DescribeConfigsResource,
    request: &DescribeConfigsRequest,
) -> Result<Vec<DescribeConfigsResourceResult>, Refusal> {
    let name = resource.resource_name.as_str();
    let invalid = |message: String| Err((ErrorCode::INVALID_REQUEST, Some(Str::from(message))));
    let id = broker.id();
    let mut configs = match resource.resource_type {
        TOPIC_RESOURCE => results(describe_topic(broker, image, name)?, topic_config::broker_key),
        BROKER_RESOURCE if name.is_empty() => all_brokers(broker, image),
        BROKER_LOGGER_RESOURCE if name.is_empty() => {
            return invalid("Broker id must not be empty".to_owned());
        }
        kind @ (BROKER_RESOURCE | BROKER_LOGGER_RESOURCE) => match name.parse::<i32>() {
            Ok(named) if named != id.0 => {
                let or_empty = if kind == BROKER_RESOURCE { " or empty string," } else { "" };
                return invalid(format!(
                    "Unexpected broker id, expected {id}{or_empty} but received {name}"
                ));
            }
            Ok(_) if kind == BROKER_RESOURCE => this_broker(broker, image),
            Ok(_) => loggers::all().map(logger).collect(),
            Err(_) => {
                return invalid(format!("Broker id must be an integer, but it is: {name}"));
            }
        },
        CLIENT_METRICS_RESOURCE if name.is_empty() => {
            return invalid("Client metrics subscription name must not be empty".to_owned());
        }
        CLIENT_METRICS_RESOURCE => results(client_metrics::describe(image, name), |_| None),
        _ if name.is_empty() => return invalid("Group name must not be empty".to_owned()),
        _ => {
            let configs = group_config::describe(image, &broker.settings, name);
            results(configs, group_config::broker_key)
        }
    };
    let own = match resource.resource_type {
        TOPIC_RESOURCE => Some(ConfigSource::DynamicTopic),
        GROUP_RESOURCE => Some(ConfigSource::Group),
        CLIENT_METRICS_RESOURCE => Some(ConfigSource::ClientMetrics),
        _ => None,
    };
    if let Some(source) = own {
        configs.extend(removed(image, (resource.resource_type, name), &configs, source));
    }
    if let Some(keys) = resource.configuration_keys.as_ref().filter(|keys| !keys.is_empty()) {
        configs.retain(|config| keys.contains(&config.name));
    }
    for config in &mut configs {
        if !request.include_synonyms {
            config.synonyms.clear();
        }
        // Kafka always returns an empty documentation for loggers.
        if !request.include_documentation && resource.resource_type != BROKER_LOGGER_RESOURCE {
            config.documentation = None;
        }
    }
    Ok(configs)
}

fn describe_topic(
    broker: &Broker,
    image: &Image,
    topic: &str,
) -> Result<Vec<ConfigEntry>, Refusal> {
    check_topic_name(topic).map_err(|error| {
        let message = error.message.map(Str::from);
        (ErrorCode(error.code.code()), message)
    })?;
    if !image.topic_ids.contains_key(topic) {
        return Err((ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, Some(Str::default())));
    }
    Ok(topic_config::describe(image, &broker.settings, topic))
}

/// `broker_key` returns the broker's key that contains the default of a configuration.
fn results(
    entries: Vec<ConfigEntry>,
    broker_key: fn(&str) -> Option<&'static str>,
) -> Vec<DescribeConfigsResourceResult> {
    let result = |entry: ConfigEntry| DescribeConfigsResourceResult {
        name: Str::from_static(entry.name),
        value: entry.value.map(Str::from),
        read_only: false,
        config_source: entry.source as i8,
        is_sensitive: false,
        synonyms: entry
            .synonyms
            .into_iter()
            .map(|synonym| DescribeConfigsSynonym {
                name: Str::from_static(synonym.name),
                value: Some(Str::from(synonym.value)),
                source: synonym.source as i8,
            })
            .collect(),
        config_type: entry.config_type as i8,
        documentation: Some(documentation(entry.name, broker_key(entry.name))),
    };
    entries.into_iter().map(result).collect()
}

/// Returns the configurations of the resource that Kafka 4.4 does not know, because they were set
/// in an earlier release: those that `known` lacks. Like Kafka, this returns their names without
/// the values.
fn removed(
    image: &Image,
    (resource_type, name): (i8, &str),
    known: &[DescribeConfigsResourceResult],
    source: ConfigSource,
) -> Vec<DescribeConfigsResourceResult> {
    let resource = ConfigResource { resource_type, name: name.into() };
    let set = image.configs.get(&resource).into_iter().flatten().map(|(name, _)| name);
    let result = |name: &Arc<str>| DescribeConfigsResourceResult {
        name: Str::from(&**name),
        value: None,
        config_source: source as i8,
        is_sensitive: true,
        synonyms: vec![DescribeConfigsSynonym {
            name: Str::from(&**name),
            value: None,
            source: source as i8,
        }],
        documentation: None,
        ..DescribeConfigsResourceResult::default()
    };
    set.filter(|name| known.iter().all(|one| one.name.as_str() != &***name)).map(result).collect()
}

/// Returns the documentation of a configuration, which is that of the broker's key for its default.
fn documentation(name: &str, broker_key: Option<&str>) -> Str {
    let without_key = match name {
        "remote.storage.enable" => "Upload complete segments to tiered storage.",
        "remote.log.copy.disable" => "Stop the uploads. Remote records stay until they expire.",
        "remote.log.delete.on.disable" => "Permit turning tiering off. It deletes remote records.",
        _ => definitions::NO_EFFECT,
    };
    let key = broker_key.and_then(definitions::find);
    let text = key.map_or(without_key, Definition::documentation);
    // The name of the topic's own configuration is at the end.
    Str::from_static(text.split(" Topic: ").next().unwrap_or(text))
}

fn logger((name, level): (&'static str, &'static str)) -> DescribeConfigsResourceResult {
    DescribeConfigsResourceResult {
        name: Str::from_static(name),
        value: Some(Str::from_static(level)),
        config_source: ConfigSource::BrokerLogger as i8,
        ..DescribeConfigsResourceResult::default()
    }
}

fn this_broker(broker: &Broker, image: &Image) -> Vec<DescribeConfigsResourceResult> {
    let config = broker.dynamic.current();
    let shown = |one: &&Definition| !one.internal || config.is_set(one.name);
    let known = definitions::broker().iter().copied().filter(shown).map(|one| one.name);
    // These include the keys of plugins and of single listeners.
    let named = config.originals().keys().map(String::as_str);
    let keys: BTreeSet<&str> = known.chain(named).collect_tree();
    let set = broker.dynamic.set(image);
    let of = |config: &Config, key: &str| {
        config.value(key).or_else(|| config.originals().get(key).cloned())
    };
    // The current values of TLS and SASL include what a client's variables have read on this node.
    let value = |key: &str| match security_key(key) {
        Some(_) => set[1].get(key).or(set[0].get(key)).cloned().or_else(|| of(&broker.config, key)),
        None => of(&config, key),
    };
    let entry = |key| broker_key(&broker.config, &set, key, value(key), &|_| true);
    keys.into_iter().map(entry).collect()
}

/// Returns the dynamic configurations of all brokers.
fn all_brokers(broker: &Broker, image: &Image) -> Vec<DescribeConfigsResourceResult> {
    let is_of_all = |source| source == ConfigSource::DynamicDefaultBroker;
    let set = broker.dynamic.set(image);
    let entry = |(key, value): (&String, &String)| {
        broker_key(&broker.config, &set, key, Some(value.clone()), &is_of_all)
    };
    set[0].iter().map(entry).collect()
}

/// Returns a key of the broker with all sources of its value that `is_shown` selects, in order of
/// precedence. `at_start` is the configuration at startup. The other two are the dynamic
/// configurations of all brokers and of this one.
fn broker_key(
    at_start: &Config,
    [of_all, own]: &[Properties; 2],
    key: &str,
    value: Option<String>,
    is_shown: &dyn Fn(ConfigSource) -> bool,
) -> DescribeConfigsResourceResult {
    let definition = definitions::resolve(key);
    // An unknown key may be a password.
    let is_sensitive = definition.is_none_or(Definition::is_sensitive);
    let names = match (definitions::synonyms(key), definitions::base(key)) {
        ([], base) if base == key => vec![key],
        ([], base) => vec![key, base],
        (names, _) => names.to_vec(),
    };
    let mut synonyms = Vec::new();
    for source in [
        ConfigSource::DynamicBroker,
        ConfigSource::DynamicDefaultBroker,
        ConfigSource::StaticBroker,
        ConfigSource::Default,
    ] {
        for name in &names {
            let set = match source {
                ConfigSource::DynamicBroker => own.get(*name).cloned(),
                ConfigSource::DynamicDefaultBroker => of_all.get(*name).cloned(),
                ConfigSource::StaticBroker => set_at_start(at_start, name),
                _ => preset(name),
            };
            if let Some(set) = set.filter(|_| is_shown(source)) {
                synonyms.push(DescribeConfigsSynonym {
                    name: Str::from(*name),
                    value: (!is_sensitive).then_some(Str::from(set)),
                    source: source as i8,
                });
            }
        }
    }
    // The list starts with the first source that sets this key itself. The ones before it set only
    // synonyms of the key.
    let first = synonyms.iter().position(|synonym| synonym.name == key);
    synonyms.drain(..first.unwrap_or(synonyms.len()));
    let is_changeable = |one: &Definition| one.update != Update::ReadOnly;
    DescribeConfigsResourceResult {
        name: Str::from(key),
        value: value.filter(|_| !is_sensitive).map(Str::from),
        read_only: !definitions::find(key).is_some_and(is_changeable),
        config_source: synonyms
            .first()
            .map_or(ConfigSource::Default as i8, |synonym| synonym.source),
        is_sensitive,
        synonyms,
        config_type: definition.map_or(0, |definition| definition.kind as i8),
        documentation: definitions::find(key).map(|key| Str::from_static(key.documentation())),
    }
}

/// Returns the value of a key at startup.
fn set_at_start(config: &Config, key: &str) -> Option<String> {
    // `node.id` sets `broker.id`.
    let other = || config.value(key).filter(|_| config.is_set(key));
    config.originals().get(key).cloned().or_else(other)
}

fn preset(key: &str) -> Option<String> {
    definitions::find(key)?.default_value().map(str::to_owned)
}
