//! Changes of configurations: `AlterConfigs` replaces all configurations of a resource,
//! `IncrementalAlterConfigs` changes some (KIP-339).

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{client_metrics, group_config, topic_config};
use crate::collect::CollectTree as _;
use crate::controller::features::levels::MIN_ISR;
use crate::controller::record::{
    BROKER_LOGGER_RESOURCE, BROKER_RESOURCE, CLIENT_METRICS_RESOURCE, GROUP_RESOURCE,
    PartitionChange, Record, TOPIC_RESOURCE,
};
use crate::controller::{
    ApiError, ConfigResource, Decision, ErrorCode, Image, MetadataVersion, Settings,
    check_topic_name, elr_transaction, refuse_excess,
};
use crate::types::NodeId;

/// Maximum length of a value in UTF-16 units.
const MAX_VALUE: usize = i16::MAX as usize;

/// The broker configuration with the log directories that get no new partitions (KIP-1066).
const CORDONED: &str = "cordoned.log.dirs";

/// The broker configurations with a list as value that can change at runtime at every
/// `metadata.version`, with their defaults.
pub const BROKER_LISTS: [(&str, &str); 8] = [
    ("config.providers", ""),
    ("listeners", "PLAINTEXT://:9092"),
    ("log.cleanup.policy", "delete"),
    ("metric.reporters", "org.apache.kafka.common.metrics.JmxReporter"),
    ("sasl.enabled.mechanisms", "GSSAPI"),
    ("sasl.kerberos.principal.to.local.rules", "DEFAULT"),
    ("ssl.cipher.suites", ""),
    ("ssl.enabled.protocols", "TLSv1.2,TLSv1.3"),
];

/// An `AlterConfigs` or `IncrementalAlterConfigs` request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AlterConfigs {
    /// The changes by resource.
    pub resources: Vec<AlteredResource>,
    /// Whether to only validate the request.
    pub validate_only: bool,
}

/// The changes of one resource.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AlteredResource {
    /// The resource.
    pub resource: ConfigResource,
    /// The changes.
    pub changes: ConfigChanges,
}

impl AlteredResource {
    /// Checks changes that a client has sent directly to a controller. Only the broker knows the
    /// paths of its log directories, so such changes can only remove entries of
    /// `cordoned.log.dirs`.
    pub fn check_unforwarded(&self, image: &Image) -> Result<(), ApiError> {
        if self.resource.resource_type != BROKER_RESOURCE {
            return Ok(());
        }
        let now = image.config(&self.resource, CORDONED);
        // As in the decision, the last change of a name applies.
        let new = match &self.changes {
            ConfigChanges::All(configs) => {
                configs.iter().rfind(|(name, _)| name == CORDONED).and_then(|(_, new)| new.clone())
            }
            ConfigChanges::Each(changes) => {
                match changes.iter().rfind(|one| one.name == CORDONED) {
                    Some(change) => changed_config(&self.resource, change, now)?,
                    None => None,
                }
            }
        };
        let Some(new) = new else { return Ok(()) };
        check_cordoning_level(image)?;
        let now: BTreeSet<&str> = elements(now.unwrap_or_default()).map(str::trim).collect_tree();
        if elements(new.trim()).all(|entry| now.contains(entry.trim())) {
            return Ok(());
        }
        let message = format!(
            "When updating {CORDONED} via controllers,  the new value must be a subset of the current configuration value."
        );
        Err(ApiError::new(ErrorCode::InvalidConfig, message))
    }
}

/// Checks that `cordoned.log.dirs` can be set. Unlike in Kafka, it can be deleted at every level,
/// because earlier releases have stored it like any unknown key.
fn check_cordoning_level(image: &Image) -> Result<(), ApiError> {
    let level = MetadataVersion::CORDONED_DIRECTORIES;
    if image.has_level(level) {
        return Ok(());
    }
    let message = format!(
        "The {CORDONED} configuration value cannot be set because it requires metadata.version >= {}. {}",
        level.name().unwrap_or_default(),
        level.advice()
    );
    Err(ApiError::new(ErrorCode::InvalidConfig, message))
}

/// The changes of a resource's configurations.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ConfigChanges {
    /// Replaces all configurations.
    All(Vec<(String, Option<String>)>),
    /// Changes single configurations, in this order.
    Each(Vec<ConfigChange>),
}

/// A change of one configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ConfigChange {
    /// The name.
    pub name: String,
    /// The operation.
    pub operation: ConfigOperation,
    /// The operand. `None` removes the configuration.
    pub value: Option<String>,
}

/// An operation on a configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ConfigOperation {
    /// Sets the value.
    Set,
    /// Restores the default.
    Delete,
    /// Adds elements to a list.
    Append,
    /// Removes elements from a list.
    Subtract,
    /// An operation that Kafka does not define.
    Unknown(i8),
}

impl From<i8> for ConfigOperation {
    fn from(code: i8) -> Self {
        match code {
            0 => Self::Set,
            1 => Self::Delete,
            2 => Self::Append,
            3 => Self::Subtract,
            code => Self::Unknown(code),
        }
    }
}

/// A resource, and the error if its configurations did not change.
pub type AlteredConfigs = (ConfigResource, Option<ApiError>);

/// Changes configurations: for each resource all requested changes or none. `is_regex` returns
/// whether a text is a regular expression, as client metrics subscriptions contain them. It is
/// called only for texts in the request.
pub fn alter_configs(
    image: &Image,
    request: &AlterConfigs,
    settings: &Settings,
    is_regex: &dyn Fn(&str) -> bool,
) -> Decision<Vec<AlteredConfigs>> {
    let mut times: BTreeMap<&ConfigResource, usize> = BTreeMap::new();
    for altered in &request.resources {
        *times.entry(&altered.resource).or_default() += 1;
    }
    let mut records = Vec::new();
    let mut response = Vec::new();
    for altered in &request.resources {
        let resource = &altered.resource;
        // A resource that occurs several times gets one response.
        let Some(count) = times.remove(resource) else { continue };
        let error = if count > 1 {
            Some(ApiError::new(ErrorCode::InvalidRequest, "Duplicate resource."))
        } else {
            match alter(image, altered, settings, is_regex) {
                Ok(new) => {
                    records.extend(new);
                    None
                }
                Err(error) => Some(error),
            }
        };
        response.push((resource.clone(), error));
    }
    if image.elr_enabled() {
        let cleared: Vec<Record> = records.iter().filter_map(clears_elr).collect();
        records.extend(cleared);
    }
    refuse_excess(&mut records, &mut response);
    if request.validate_only {
        records.clear();
    }
    let restoring = restore_elrs_without_isr(image, &records);
    if restoring.is_empty() {
        return Decision { records, atomic: true, response };
    }
    records.extend(restoring);
    Decision { records: elr_transaction(records), atomic: false, response }
}

/// A new `min.insync.replicas` invalidates the ELRs, which were computed with the old one.
fn clears_elr(record: &Record) -> Option<Record> {
    let Record::Config { resource_type, resource_name, name, .. } = record else { return None };
    let is_topic = *resource_type == TOPIC_RESOURCE;
    let topic_name = if is_topic { resource_name.clone() } else { String::new() };
    (name == MIN_ISR).then_some(Record::ClearElr { topic_name })
}

/// Returns the changes that restore the ELRs that `ClearElr` removes from partitions without an
/// ISR. Nothing was committed since, so these replicas are still eligible. Without them, only an
/// unclean election could find a leader.
fn restore_elrs_without_isr(image: &Image, records: &[Record]) -> Vec<Record> {
    let cleared = records.iter().filter_map(|record| match record {
        Record::ClearElr { topic_name } => Some(topic_name.as_str()),
        _ => None,
    });
    let cleared: Vec<&str> = cleared.collect();
    let topics: Vec<_> = if cleared.contains(&"") {
        image.topics.values().collect()
    } else {
        cleared.iter().filter_map(|name| image.topic(name)).collect()
    };
    let mut restoring = Vec::new();
    for topic in topics {
        for (number, partition) in &topic.partitions {
            let is_known = !partition.elr.is_empty() || !partition.last_known_elr.is_empty();
            if partition.isr.is_empty() && is_known {
                restoring.push(Record::PartitionChange(PartitionChange {
                    partition_id: *number,
                    topic_id: topic.id,
                    eligible_leader_replicas: Some(partition.elr.clone()),
                    last_known_elr: Some(partition.last_known_elr.clone()),
                    ..PartitionChange::default()
                }));
            }
        }
    }
    restoring
}

/// Returns the records for the changes of one resource.
fn alter(
    image: &Image,
    altered: &AlteredResource,
    settings: &Settings,
    is_regex: &dyn Fn(&str) -> bool,
) -> Result<Vec<Record>, ApiError> {
    let AlteredResource { resource, changes } = altered;
    match resource.resource_type {
        TOPIC_RESOURCE | BROKER_RESOURCE | CLIENT_METRICS_RESOURCE | GROUP_RESOURCE => {}
        BROKER_LOGGER_RESOURCE => {
            let message = "Unexpected resource type BROKER_LOGGER.";
            return Err(ApiError::new(ErrorCode::InvalidRequest, message));
        }
        other => {
            let message = format!("Unknown resource type {other}.");
            return Err(ApiError::new(ErrorCode::UnsupportedVersion, message));
        }
    }
    let before = image.configs.get(resource).cloned().unwrap_or_default();
    let mut after: BTreeMap<&str, &str> =
        before.iter().map(|(name, value)| (&**name, &**value)).collect_tree();
    let new: BTreeMap<&str, Option<String>> = match changes {
        ConfigChanges::All(configs) => {
            let new: BTreeMap<&str, Option<String>> =
                configs.iter().map(|(name, value)| (name.as_str(), value.clone())).collect_tree();
            let dropped = before.keys().map(|name| &**name).filter(|name| !new.contains_key(name));
            let dropped: Vec<(&str, _)> = dropped.map(|name| (name, None)).collect();
            new.into_iter().chain(dropped).collect_tree()
        }
        ConfigChanges::Each(changes) => {
            let mut new = BTreeMap::new();
            for change in changes {
                let now = after.get(change.name.as_str()).copied();
                new.insert(change.name.as_str(), changed_config(resource, change, now)?);
            }
            new
        }
    };
    for (name, value) in &new {
        if image.elr_enabled() && *name == MIN_ISR && resource.resource_type == BROKER_RESOURCE {
            let is_cluster_wide = resource.name.is_empty();
            if !is_cluster_wide || value.is_none() {
                let (level, what) =
                    if is_cluster_wide { ("Cluster", "removed") } else { ("Broker", "altered") };
                let message =
                    format!("{level}-level {MIN_ISR} cannot be {what} while ELR is enabled.");
                return Err(ApiError::new(ErrorCode::InvalidConfig, message));
            }
        }
        if *name == CORDONED && resource.resource_type == BROKER_RESOURCE && value.is_some() {
            check_cordoning_level(image)?;
        }
        match value {
            Some(value) if value.encode_utf16().count() > MAX_VALUE => {
                let message = format!(
                    "The configuration value cannot be added because it exceeds the maximum value size of {MAX_VALUE} bytes."
                );
                return Err(ApiError::new(ErrorCode::InvalidConfig, message));
            }
            Some(value) => drop(after.insert(name, value.as_str())),
            None => drop(after.remove(*name)),
        }
    }
    // An earlier release may have stored names and values that are now invalid. They must not
    // prevent other changes.
    let is_set = |name: &str| new.get(name).is_some_and(Option::is_some);
    let is_checked = |(name, value): &(&str, &str)| {
        is_set(name) || is_legal(resource.resource_type, name, value)
    };
    let after: Vec<(&str, &str)> = after.into_iter().filter(is_checked).collect();
    // The current value may be an expression that only Kafka accepts.
    let now = before.get(client_metrics::MATCH).map(|now| &**now);
    let stays = new.get(client_metrics::MATCH).is_none_or(|value| value.as_deref() == now);
    let is_regex = |text: &str| stays || is_regex(text);
    validate(image, resource, &after, settings, &is_regex)?;
    check_exists(image, resource)?;
    // A broker also gets unchanged values again: one may name a file whose content has changed.
    let needs_record = |name: &str, value: Option<&str>| {
        resource.resource_type == BROKER_RESOURCE || before.get(name).map(|now| &**now) != value
    };
    let new = new.iter().filter(|(name, value)| needs_record(name, value.as_deref()));
    let record = |(name, value): (&&str, &Option<String>)| Record::Config {
        resource_type: resource.resource_type,
        resource_name: resource.name.to_string(),
        name: (*name).to_owned(),
        value: value.clone(),
    };
    Ok(new.map(record).collect())
}

/// Returns the value of a configuration after a change. `now` is its current value. `None` means
/// the default.
pub fn changed_config(
    resource: &ConfigResource,
    change: &ConfigChange,
    now: Option<&str>,
) -> Result<Option<String>, ApiError> {
    let name = change.name.as_str();
    let (is_added, what) = match change.operation {
        ConfigOperation::Set => return Ok(change.value.clone()),
        ConfigOperation::Delete => return Ok(None),
        ConfigOperation::Append => (true, "APPEND"),
        ConfigOperation::Subtract => (false, "SUBTRACT"),
        ConfigOperation::Unknown(code) => {
            let message = format!("Unknown operations type {code}");
            return Err(ApiError::new(ErrorCode::InvalidRequest, message));
        }
    };
    let default = match resource.resource_type {
        TOPIC_RESOURCE => topic_config::list_default(name),
        GROUP_RESOURCE => group_config::list_default(name),
        BROKER_RESOURCE if name == CORDONED => Some(""),
        BROKER_RESOURCE => {
            BROKER_LISTS.iter().find(|(list, _)| *list == name).map(|(_, default)| *default)
        }
        _ => None,
    };
    let Some(default) = default else {
        let message = format!("Can't {what} to key {name} because its type is not LIST.");
        return Err(ApiError::new(ErrorCode::InvalidConfig, message));
    };
    let mut list: Vec<&str> = elements(now.unwrap_or(default)).collect();
    let changed = elements(change.value.as_deref().unwrap_or_default());
    if is_added {
        let mut known: BTreeSet<&str> = list.iter().copied().collect_tree();
        list.extend(changed.filter(|element| known.insert(element)));
    } else {
        // Each removed element removes one occurrence.
        let mut times: BTreeMap<&str, usize> = BTreeMap::new();
        for element in changed {
            *times.entry(element).or_default() += 1;
        }
        list.retain(|element| match times.get_mut(element) {
            Some(left) if *left > 0 => {
                *left -= 1;
                false
            }
            _ => true,
        });
    }
    Ok(Some(list.join(",")))
}

fn elements(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').filter(|element| !element.is_empty())
}

/// Validates the name of the resource and the configurations that it would have.
fn validate(
    image: &Image,
    resource: &ConfigResource,
    configs: &[(&str, &str)],
    settings: &Settings,
    is_regex: &dyn Fn(&str) -> bool,
) -> Result<(), ApiError> {
    let invalid = |message: &str| Err(ApiError::new(ErrorCode::InvalidRequest, message));
    let name = resource.name.as_ref();
    match resource.resource_type {
        TOPIC_RESOURCE if name.is_empty() => invalid("Default topic resources are not allowed."),
        TOPIC_RESOURCE => {
            check_topic_name(name)?;
            topic_config::validate(image, settings, configs)?;
            topic_config::validate_change(image, resource, configs)
        }
        // The broker that received the request has validated the values, because it knows its own
        // configuration.
        BROKER_RESOURCE if name.is_empty() => Ok(()),
        BROKER_RESOURCE => match name.parse::<i32>() {
            Ok(0..) => Ok(()),
            Ok(_) => invalid("Invalid negative broker ID."),
            Err(_) => invalid("Unable to parse broker name as a base 10 number."),
        },
        CLIENT_METRICS_RESOURCE => client_metrics::validate(name, configs, is_regex),
        _ if name.is_empty() => invalid("Default group resources are not allowed."),
        _ => group_config::validate(settings, configs),
    }
}

/// Whether resources of the type have such a configuration, and the value is valid.
fn is_legal(resource_type: i8, name: &str, value: &str) -> bool {
    match resource_type {
        TOPIC_RESOURCE => topic_config::is_legal(name, value),
        GROUP_RESOURCE => group_config::is_legal(name, value),
        CLIENT_METRICS_RESOURCE => client_metrics::is_legal(name, value),
        _ => true,
    }
}

fn check_exists(image: &Image, resource: &ConfigResource) -> Result<(), ApiError> {
    let name = resource.name.as_ref();
    match resource.resource_type {
        TOPIC_RESOURCE if !image.topic_ids.contains_key(name) => Err(ApiError::new(
            ErrorCode::UnknownTopicOrPartition,
            format!("The topic '{name}' does not exist."),
        )),
        BROKER_RESOURCE if !name.is_empty() => {
            let id = NodeId(name.parse().unwrap_or(-1));
            if image.brokers.contains_key(&id) || image.controllers.contains_key(&id) {
                return Ok(());
            }
            let message = format!("No node with id {id} found.");
            Err(ApiError::new(ErrorCode::BrokerIdNotRegistered, message))
        }
        _ => Ok(()),
    }
}
