//! Compares levels, keys and groups with what a node of kraftig supports. The rules are those of
//! the node itself, so this file has no lists of keys or levels.

use std::collections::{BTreeMap, BTreeSet};

use kraftig_server::config::{Config, ConfigError, Properties};
use kraftig_spec::authorizer::{check_host, is_range};
use kraftig_spec::controller::{
    FEATURES, Image, METADATA_VERSION, MetadataVersion, Settings, group_config, topic_config,
};
use kraftig_spec::types::NodeId;

use super::report::{Kind, Report};

/// The types of groups, each with the key of the API with which members join.
const GROUP_APIS: [(&str, i16); 4] =
    [("classic", 11), ("consumer", 68), ("share", 76), ("streams", 88)];
/// A part of the warning about a SASL mechanism that a node ignores beside supported ones.
const IGNORED_MECHANISM: &str = "this node does not support";
/// The key with which a node enables tiered storage.
pub(super) const TIERED_STORAGE: &str = "remote.log.storage.system.enable";

/// The permission type of an ACL that denies.
const DENY: i8 = 2;

/// The keys that are set for a topic or a group. A value is `None` if the broker hides it.
pub(super) type SetKeys = BTreeMap<String, Option<String>>;

/// Checks the finalized levels of the features.
pub(super) fn levels(report: &mut Report, subject: &str, levels: &BTreeMap<&str, i16>) {
    if !levels.contains_key(METADATA_VERSION) {
        let text = format!("There is no {METADATA_VERSION}, as in a cluster with ZooKeeper.");
        report.add(Kind::Obstacle, subject, text, "Migrate it to KRaft with Kafka 3.9 first.");
    }
    for (name, level) in levels {
        let feature = FEATURES.iter().find(|feature| feature.name == *name);
        let (min, max) = feature.map_or((0, 0), |feature| (feature.min, feature.max));
        let advice = if *level < min {
            format!("Raise it with Kafka: kafka-features.sh upgrade --feature {name}={min}")
        } else if *level > max {
            format!(
                "Use a later kraftig. Kafka may refuse to lower the level: kafka-features.sh \
                 downgrade --feature {name}={max} --dry-run"
            )
        } else {
            continue;
        };
        let text = format!("{name} has the level {level}. kraftig supports {min} to {max}.");
        report.add(Kind::Obstacle, subject, text, &advice);
    }
}

/// Checks the host and the permission type of each ACL. Kafka may store hosts that it ignores.
pub(super) fn acl_hosts<'a>(
    report: &mut Report,
    subject: &str,
    version: Option<MetadataVersion>,
    acls: impl Iterator<Item = (&'a str, i8)>,
) {
    let has_ranges = version >= Some(MetadataVersion::ADDRESS_RANGES);
    for (host, permission) in acls.collect::<BTreeSet<_>>() {
        match check_host(host) {
            Ok(()) if is_range(host) && !has_ranges => {
                let text = format!(
                    "An ACL has the range {host}. Kafka before 4.4 ignores it; kraftig enforces it."
                );
                let advice = "Remove the ACL. Add it again at metadata.version 32 if it is meant.";
                report.add(Kind::Obstacle, subject, text, advice);
            }
            Err(why) if permission == DENY => {
                let text = format!("{why}. Kafka ignores this DENY; kraftig may enforce it.");
                report.add(Kind::Note, subject, text, "Remove the ACL, or correct its host.");
            }
            _ => {}
        }
    }
}

/// Adds the error with which a node would not start.
pub(super) fn refused(report: &mut Report, subject: &str, error: &ConfigError) {
    let value = error.value.as_ref().filter(|_| !ConfigError::hides_value_of(&error.key));
    let value = value.map_or_default(|value| format!("={value}"));
    let text = format!("kraftig refuses {}{value}\n{}", error.key, error.rule);
    report.add(Kind::Obstacle, subject, text, &error.way_out);
}

/// Validates the keys of a node as its start does, and returns the configuration without the
/// refused keys. A start reports only the first error, so it is repeated without that key.
pub(super) fn node_keys(
    report: &mut Report,
    subject: &str,
    mut properties: Properties,
) -> Option<Config> {
    let mut removed = BTreeSet::new();
    loop {
        let config = Config::from_properties(properties.clone());
        let error = match config.and_then(|config| config.check_served().map(|()| config)) {
            Ok(config) => return Some(config),
            Err(error) => error,
        };
        if !removed.contains(&error.key) {
            refused(report, subject, &error);
        }
        if properties.remove(&error.key).is_none() {
            let text = "Everything that depends on a valid configuration.";
            report.add(Kind::Unchecked, subject, text, "Check again without the obstacles.");
            return None;
        }
        removed.insert(error.key);
    }
}

/// Adds what a node would log at its start.
pub(super) fn warnings(report: &mut Report, subject: &str, warnings: &[String]) {
    for warning in warnings {
        if warning.contains(IGNORED_MECHANISM) {
            let advice =
                "Move its clients to a supported mechanism, and remove it from the setting.";
            report.add(Kind::Obstacle, subject, warning, advice);
        } else {
            let advice =
                "Make sure that you do not depend on it. See docs/reference/configuration.md.";
            report.add(Kind::Note, subject, format!("kraftig would warn: {warning}"), advice);
        }
    }
}

/// Checks the configuration with the dynamic keys against that of the file alone.
pub(super) fn dynamic_listeners(report: &mut Report, subject: &str, file: &Config, all: &Config) {
    if file.listeners != all.listeners {
        let text = "Dynamic settings change the listeners. kraftig uses only those of the file.";
        report.add(Kind::Obstacle, subject, text, "Write these settings into the node's file.");
    }
}

/// Returns the settings of a controller that sets no key.
fn default_settings() -> Settings {
    Settings {
        cluster_id: String::new(),
        node_id: NodeId(0),
        num_partitions: 1,
        default_replication_factor: 1,
        delete_topic_enable: true,
        static_config: BTreeMap::new(),
        kraft_version: 0,
    }
}

pub(super) fn topic_keys(report: &mut Report, subject: &str, keys: &SetKeys) {
    let (image, mut settings) = (Image::default(), default_settings());
    // Whether kraftig can read the store of a tiered topic depends on the keys of the brokers.
    settings.static_config.insert(TIERED_STORAGE.to_owned(), "true".to_owned());
    for (key, value) in keys {
        let advice = format!("Remove it: kafka-configs.sh --alter --delete-config {key} ...");
        // Kafka hides the values of the keys that it no longer knows itself.
        let Some(value) = value else {
            report.add(Kind::Note, subject, format!("{key} has no effect."), &advice);
            continue;
        };
        if let Err(error) =
            topic_config::validate(&image, &settings, &[(key.as_str(), value.as_str())])
        {
            let text =
                format!("kraftig refuses {key}={value}\n{}", error.message.unwrap_or_default());
            report.add(Kind::Obstacle, subject, text, &advice);
        }
    }
}

/// Checks only the names, as the limits of the values depend on the brokers' keys.
pub(super) fn group_keys(report: &mut Report, subject: &str, keys: &SetKeys) {
    let known = group_config::describe(&Image::default(), &default_settings(), "");
    for key in keys.keys().filter(|key| known.iter().all(|entry| entry.name != *key)) {
        let advice = "Make sure that the group does not depend on it.";
        report.add(Kind::Note, subject, format!("kraftig does not know {key}."), advice);
    }
}

/// Checks the type of a group. Brokers before Kafka 3.8 have only classic groups, and name no type.
pub(super) fn group_type(report: &mut Report, subject: &str, group_type: &str, state: &str) {
    let group_type = group_type.to_lowercase();
    let api = GROUP_APIS.iter().find(|(name, _)| *name == group_type);
    if group_type.is_empty() || api.is_some_and(|(_, key)| kraftig_server::serves_api(*key)) {
        return;
    }
    let text = format!("kraftig does not serve groups of the type {group_type}.");
    if ["Empty", "Dead"].contains(&state) {
        let advice = "It has no members now. Do not start any until the cluster is back on Kafka.";
        report.add(Kind::Note, subject, text, advice);
    } else {
        let advice = "Stop its members, or move them to a group of another type.";
        report.add(Kind::Obstacle, subject, text, advice);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the result and the text of a report.
    fn reported(check: impl FnOnce(&mut Report)) -> (String, String) {
        let mut report = Report::default();
        check(&mut report);
        (report.to_json()["result"].as_str().unwrap().to_owned(), report.lines().join("\n"))
    }

    #[test]
    fn levels_outside_the_supported_ranges_are_obstacles() {
        let latest: BTreeMap<_, _> = FEATURES.iter().map(|it| (it.name, it.max)).collect();
        let with = |name, level| {
            let mut all = latest.clone();
            all.insert(name, level);
            reported(|report| levels(report, "cluster", &all))
        };
        assert_eq!(with("future.version", 0).0, "ready");
        for (name, level, advice) in [
            (METADATA_VERSION, latest[METADATA_VERSION] + 1, "later kraftig"),
            (METADATA_VERSION, 6, "upgrade --feature metadata.version=7"),
            ("future.version", 1, "downgrade --feature future.version=0"),
        ] {
            let (result, text) = with(name, level);
            assert!(result == "blocked" && text.contains(advice), "{text}");
        }
        assert!(reported(|report| levels(report, "", &BTreeMap::new())).1.contains("ZooKeeper"));
    }

    #[test]
    fn only_members_of_an_unserved_type_are_an_obstacle() {
        let result = |kind, state| reported(|report| group_type(report, "g", kind, state)).0;
        let served = ["", "classic", "Consumer", "Share", "Streams"];
        assert_eq!(served.map(|kind| result(kind, "Stable")), ["ready"; 5]);
        assert_eq!(["Stable", "Empty"].map(|state| result("future", state)), ["blocked", "ready"]);
    }

    #[test]
    fn topics_with_unsupported_keys_are_obstacles() {
        let result = |key: &str, value: Option<&str>| {
            let keys = [(key.to_owned(), value.map(str::to_owned))].into();
            reported(|report| topic_keys(report, "topic t", &keys)).0
        };
        assert_eq!(result("retention.ms", Some("1")), "ready");
        assert_eq!(result("message.format.version", None), "ready");
        assert_eq!(result("remote.storage.enable", Some("true")), "ready");
        assert_eq!(result("future.key", Some("1")), "blocked");
    }
}
