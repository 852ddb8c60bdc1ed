//! Changes, lists and descriptions of configurations.

use super::super::record::{
    BROKER_LOGGER_RESOURCE, BROKER_RESOURCE, CLIENT_METRICS_RESOURCE, GROUP_RESOURCE,
    TOPIC_RESOURCE,
};
use super::super::topic_config::ConfigSource;
use super::*;
use ConfigOperation::{Append, Delete, Set, Subtract, Unknown};

fn resource(resource_type: i8, name: &str) -> ConfigResource {
    ConfigResource { resource_type, name: name.into() }
}

fn each(changes: &[(&str, ConfigOperation, Option<&str>)]) -> ConfigChanges {
    let change = |(name, operation, value): &(&str, ConfigOperation, Option<&str>)| ConfigChange {
        name: (*name).to_owned(),
        operation: *operation,
        value: value.map(str::to_owned),
    };
    ConfigChanges::Each(changes.iter().map(change).collect())
}

impl Controller {
    fn alter(&mut self, resources: &[(&ConfigResource, ConfigChanges)]) -> Vec<AlteredConfigs> {
        let altered = |(resource, changes): &(&ConfigResource, ConfigChanges)| AlteredResource {
            resource: (*resource).clone(),
            changes: changes.clone(),
        };
        let resources = resources.iter().map(altered).collect();
        let request = AlterConfigs { resources, validate_only: false };
        let decision = alter_configs(self.image(), &request, &self.settings, &|text| text != "(");
        self.take(decision)
    }

    /// Returns the error code and message for changes of one resource.
    fn refused(
        &mut self,
        resource: &ConfigResource,
        changes: &[(&str, ConfigOperation, Option<&str>)],
    ) -> Option<(ErrorCode, String)> {
        let error = self.alter(&[(resource, each(changes))]).remove(0).1?;
        Some((error.code, error.message.unwrap_or_default()))
    }

    fn configs(&self, resource: &ConfigResource) -> Vec<(String, String)> {
        let configs = self.image().configs.get(resource).cloned().unwrap_or_default();
        configs.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect()
    }
}

fn pairs(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
    pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

/// Returns a controller with tiered storage, and its tiered topic.
fn with_tiered_topic() -> (Controller, ConfigResource) {
    let (mut controller, topic) = (serving(), resource(TOPIC_RESOURCE, "a.b"));
    let url = ("kraftig.remote.storage.url".to_owned(), "file:///a".to_owned());
    controller.settings.static_config.extend([url]);
    assert_eq!(controller.refused(&topic, &[("remote.storage.enable", Set, Some("true"))]), None);
    (controller, topic)
}

#[test]
fn the_limits_of_a_tiered_topic_agree() {
    let cases: [(&[(&str, &str)], &str); 9] = [
        (&[("cleanup.policy", "delete,compact")], "only supports topics with cleanup.policy"),
        (&[("cleanup.policy", ""), ("local.retention.bytes", "-1")], ""),
        (&[("local.retention.ms", "-1")], "must not be -1 as retention.ms value is set as 6048"),
        (&[("retention.bytes", "5"), ("local.retention.bytes", "6")], "property value: 5"),
        (&[("retention.bytes", "5"), ("local.retention.bytes", "5")], ""),
        (&[("retention.ms", "5"), ("remote.copy.lag.ms", "6")], "(effective value: 5)"),
        (&[("remote.copy.lag.bytes", "6"), ("remote.copy.lag.ms", "-1")], ""),
        (&[("remote.log.copy.disable", "true"), ("local.retention.ms", "5")], "identical value"),
        (&[("remote.log.copy.disable", "true")], ""),
    ];
    for (configs, words) in cases {
        let (mut controller, topic) = with_tiered_topic();
        let sets: Vec<_> = configs.iter().map(|(name, value)| (*name, Set, Some(*value))).collect();
        let message = controller.refused(&topic, &sets).map_or_default(|it| it.1);
        assert_eq!(message.is_empty(), words.is_empty(), "{configs:?}: {message}");
        assert!(message.contains(words), "{message}");
    }
}

#[test]
fn turning_tiering_off_needs_a_confirmation() {
    let (mut controller, topic) = with_tiered_topic();
    let off = ("remote.storage.enable", Set, Some("false"));
    let removed = ("remote.storage.enable", Delete, None);
    for changes in [each(&[off]), each(&[removed]), ConfigChanges::All(Vec::new())] {
        let error = controller.alter(&[(&topic, changes)]).remove(0).1.unwrap();
        assert!(error.message.unwrap().starts_with("It is invalid to disable remote storage"));
    }
    let confirmed = ("remote.log.delete.on.disable", Set, Some("true"));
    assert_eq!(controller.refused(&topic, &[off, confirmed]), None);
}

#[test]
fn single_configuration_changes() {
    let mut controller = serving();
    let topic = resource(TOPIC_RESOURCE, "a.b");
    let sets = [("retention.ms", Set, Some("7")), ("segment.bytes", Set, Some("2000000"))];
    assert_eq!(controller.refused(&topic, &sets), None);
    assert_eq!(controller.refused(&topic, &[("retention.ms", Delete, None)]), None);
    assert_eq!(controller.configs(&topic), pairs(&[("segment.bytes", "2000000")]));
    let before = controller.records.len();
    assert_eq!(controller.refused(&topic, &[sets[1]]), None);
    assert_eq!(controller.records.len(), before, "nothing changes, so nothing is recorded");
}

#[test]
fn append_and_subtract_list_elements() {
    let mut controller = serving();
    let (topic, policy) = (resource(TOPIC_RESOURCE, "a.b"), "cleanup.policy");
    for (operation, value, policies) in [
        (Append, "compact,delete", "delete,compact"),
        (Subtract, "delete", "compact"),
        (Subtract, "nope", "compact"),
        (Append, "delete", "compact,delete"),
        (Subtract, "delete,delete,compact,delete", ""),
        (Append, "compact,delete,compact", "compact,delete"),
    ] {
        assert_eq!(controller.refused(&topic, &[(policy, operation, Some(value))]), None);
        assert_eq!(controller.configs(&topic), pairs(&[(policy, policies)]));
    }
    let all = ConfigResource::all_brokers();
    let policy = "log.cleanup.policy";
    assert_eq!(controller.refused(&all, &[(policy, Append, Some("compact"))]), None);
    assert_eq!(controller.image().config(&all, policy), Some("delete,compact"));
    for (resource, name) in [
        (&topic, "retention.ms"),
        (&all, "log.retention.ms"),
        (&resource(CLIENT_METRICS_RESOURCE, "m"), "metrics"),
    ] {
        let message = format!("Can't APPEND to key {name} because its type is not LIST.");
        let refused = controller.refused(resource, &[(name, Append, Some("1"))]);
        assert_eq!(refused, Some((ErrorCode::InvalidConfig, message)));
    }
}

/// A request can contain a million elements.
#[test]
fn append_and_subtract_many_elements() {
    let many: Vec<String> = (0..300_000).map(|number| number.to_string()).collect();
    let change = |operation| ConfigChange {
        name: "cleanup.policy".to_owned(),
        operation,
        value: Some(many.join(",")),
    };
    let topic = resource(TOPIC_RESOURCE, "a.b");
    let added = changed_config(&topic, &change(Append), Some("x")).unwrap().unwrap();
    assert_eq!(added, format!("x,{}", many.join(",")));
    let left = changed_config(&topic, &change(Subtract), Some(&added)).unwrap();
    assert_eq!(left.as_deref(), Some("x"));
}

/// Kafka's regular expressions have more features.
#[test]
fn unchanged_regex_is_not_validated() {
    let mut controller = serving();
    let subscription = resource(CLIENT_METRICS_RESOURCE, "m");
    let record = Record::Config {
        resource_type: CLIENT_METRICS_RESOURCE,
        resource_name: "m".to_owned(),
        name: "match".to_owned(),
        value: Some("client_id=(".to_owned()),
    };
    controller.take(Decision { records: vec![record], atomic: true, response: () });
    assert_eq!(controller.refused(&subscription, &[("interval.ms", Set, Some("100"))]), None);
    let again = [("match", Set, Some("client_id=(,client_id=a"))];
    assert!(controller.refused(&subscription, &again).is_some());
}

/// Kafka 4.0 removed topic configurations, and increased the minimum of others.
#[test]
fn configurations_of_earlier_releases_do_not_prevent_changes() {
    let mut controller = serving();
    let cases = [
        (TOPIC_RESOURCE, "a.b", "message.format.version", "2.8", ("flush.ms", "9")),
        (TOPIC_RESOURCE, "a.b", "message.downconversion.enable", "false", ("flush.ms", "8")),
        (TOPIC_RESOURCE, "a.b", "segment.bytes", "100000", ("flush.ms", "7")),
        (GROUP_RESOURCE, "g", "removed.ms", "1", ("consumer.session.timeout.ms", "50000")),
        (CLIENT_METRICS_RESOURCE, "m", "removed.ms", "1", ("interval.ms", "100")),
    ];
    let old = cases.map(|(resource_type, resource_name, name, value, _)| Record::Config {
        resource_type,
        resource_name: resource_name.to_owned(),
        name: name.to_owned(),
        value: Some(value.to_owned()),
    });
    controller.take(Decision { records: old.to_vec(), atomic: true, response: () });
    for (kind, name, old, value, (key, new)) in cases {
        let resource = resource(kind, name);
        assert_eq!(controller.refused(&resource, &[(key, Set, Some(new))]), None, "{name}, {old}");
        assert_eq!(controller.image().config(&resource, old), Some(value));
        assert!(controller.refused(&resource, &[(old, Set, Some(value))]).is_some(), "{old}");
        assert_eq!(controller.refused(&resource, &[(old, Delete, None)]), None);
        assert_eq!(controller.image().config(&resource, old), None);
    }
    // The legacy request contains all configurations that the topic will have.
    let records = old.into_iter().take(2).collect();
    controller.take(Decision { records, atomic: true, response: () });
    let topic = resource(TOPIC_RESOURCE, "a.b");
    let all = ConfigChanges::All(vec![("flush.ms".to_owned(), Some("6".to_owned()))]);
    assert_eq!(controller.alter(&[(&topic, all)])[0].1, None);
    assert_eq!(controller.configs(&topic), pairs(&[("flush.ms", "6")]));
}

#[test]
fn all_configurations_are_replaced() {
    let mut controller = serving();
    let topic = resource(TOPIC_RESOURCE, "a.b");
    let sets = [("retention.ms", Set, Some("7")), ("flush.ms", Set, Some("9"))];
    assert_eq!(controller.refused(&topic, &sets), None);
    let all = ConfigChanges::All(vec![("retention.ms".to_owned(), Some("8".to_owned()))]);
    assert_eq!(controller.alter(&[(&topic, all)]), [(topic.clone(), None)]);
    assert_eq!(controller.configs(&topic), pairs(&[("retention.ms", "8")]));
    assert_eq!(controller.alter(&[(&topic, ConfigChanges::All(Vec::new()))])[0].1, None);
    assert_eq!(controller.configs(&topic), []);
}

#[test]
#[expect(clippy::too_many_lines, reason = "a table of cases")]
fn invalid_changes_have_kafkas_messages() {
    use ErrorCode::{
        BrokerIdNotRegistered, InvalidConfig, InvalidRequest, InvalidTopicException,
        UnknownTopicOrPartition, UnsupportedVersion,
    };
    let mut controller = serving();
    let before = controller.records.len();
    let long = "x".repeat(32_768);
    let set = |name, value| (name, Set, Some(value));
    for (kind, name, change, code, message) in [
        (
            TOPIC_RESOURCE,
            "a.b",
            set("retention.ms", "pear"),
            InvalidConfig,
            "Invalid value pear for configuration retention.ms: Not a number of type LONG",
        ),
        (TOPIC_RESOURCE, "a.b", set("pear", "1"), InvalidConfig, "Unknown topic config name: pear"),
        (
            TOPIC_RESOURCE,
            "a.b",
            set("pear", &long),
            InvalidConfig,
            "The configuration value cannot be added because it exceeds the maximum value size of 32767 bytes.",
        ),
        (
            TOPIC_RESOURCE,
            "a.b",
            ("flush.ms", Unknown(7), Some("1")),
            InvalidRequest,
            "Unknown operations type 7",
        ),
        (
            TOPIC_RESOURCE,
            "nope",
            set("flush.ms", "1"),
            UnknownTopicOrPartition,
            "The topic 'nope' does not exist.",
        ),
        (
            TOPIC_RESOURCE,
            "",
            set("flush.ms", "1"),
            InvalidRequest,
            "Default topic resources are not allowed.",
        ),
        (
            TOPIC_RESOURCE,
            "..",
            set("flush.ms", "1"),
            InvalidTopicException,
            "Topic name is invalid: '..' is not allowed",
        ),
        (
            BROKER_RESOURCE,
            "7",
            set("log.retention.ms", "1"),
            BrokerIdNotRegistered,
            "No node with id 7 found.",
        ),
        (
            BROKER_RESOURCE,
            "-7",
            set("log.retention.ms", "1"),
            InvalidRequest,
            "Invalid negative broker ID.",
        ),
        (
            BROKER_RESOURCE,
            "one",
            set("log.retention.ms", "1"),
            InvalidRequest,
            "Unable to parse broker name as a base 10 number.",
        ),
        (
            GROUP_RESOURCE,
            "",
            set("consumer.session.timeout.ms", "45000"),
            InvalidRequest,
            "Default group resources are not allowed.",
        ),
        (
            GROUP_RESOURCE,
            "g",
            set("session.timeout.ms", "45000"),
            InvalidConfig,
            "Unknown group config name: session.timeout.ms",
        ),
        (
            GROUP_RESOURCE,
            "g",
            set("consumer.session.timeout.ms", "44999"),
            InvalidConfig,
            "consumer.session.timeout.ms must be in the range 45000 to 60000 inclusive.",
        ),
        (
            GROUP_RESOURCE,
            "g",
            set("consumer.heartbeat.interval.ms", "15001"),
            InvalidConfig,
            "consumer.heartbeat.interval.ms must be in the range 5000 to 15000 inclusive.",
        ),
        (
            GROUP_RESOURCE,
            "g",
            set("streams.num.standby.replicas", "3"),
            InvalidConfig,
            "streams.num.standby.replicas must be less than or equal to 2",
        ),
        (
            CLIENT_METRICS_RESOURCE,
            "",
            set("interval.ms", "100"),
            InvalidRequest,
            "Subscription name can't be empty",
        ),
        (
            CLIENT_METRICS_RESOURCE,
            "m",
            set("interval", "100"),
            InvalidRequest,
            "Unknown client metrics configuration: interval",
        ),
        (
            CLIENT_METRICS_RESOURCE,
            "m",
            set("interval.ms", "99"),
            InvalidRequest,
            "Invalid value 99 for interval.ms, interval must be between 100 and 3600000 (1 hour)",
        ),
        (
            CLIENT_METRICS_RESOURCE,
            "m",
            set("match", "client_id=a,pear=1"),
            InvalidConfig,
            "Illegal client matching pattern: pear=1",
        ),
        (
            CLIENT_METRICS_RESOURCE,
            "m",
            set("match", "client_id=("),
            InvalidConfig,
            "Illegal client matching pattern: client_id=(",
        ),
        (
            BROKER_LOGGER_RESOURCE,
            "1",
            set("root", "INFO"),
            InvalidRequest,
            "Unexpected resource type BROKER_LOGGER.",
        ),
        (3, "a", set("root", "INFO"), UnsupportedVersion, "Unknown resource type 3."),
    ] {
        let refused = controller.refused(&resource(kind, name), &[change]);
        assert_eq!(refused, Some((code, message.to_owned())), "{kind} {name}");
    }
    assert_eq!(controller.records.len(), before);
}

#[test]
fn each_resource_has_its_own_outcome() {
    let mut controller = serving();
    let (topic, other) = (resource(TOPIC_RESOURCE, "a.b"), resource(TOPIC_RESOURCE, "c"));
    let change = each(&[("retention.ms", Set, Some("7"))]);
    let twice = (&other, change.clone());
    let outcomes = controller.alter(&[twice.clone(), (&topic, change.clone()), twice]);
    let error = ApiError::new(ErrorCode::InvalidRequest, "Duplicate resource.");
    assert_eq!(outcomes, [(other, Some(error)), (topic.clone(), None)]);
    assert_eq!(controller.configs(&topic), pairs(&[("retention.ms", "7")]));
    let altered = AlteredResource { resource: topic, changes: ConfigChanges::All(Vec::new()) };
    let request = AlterConfigs { resources: vec![altered], validate_only: true };
    let decision = alter_configs(controller.image(), &request, &controller.settings, &|_| true);
    assert_eq!((decision.records, decision.response[0].1.clone()), (Vec::new(), None));
}

#[test]
fn invalid_broker_defaults_do_not_affect_topics() {
    let mut controller = serving();
    let all = ConfigResource::all_brokers();
    for (key, value, retention) in [
        ("log.retention.ms", "pear", "604800000"),
        ("log.retention.ms", "0", "604800000"),
        ("log.retention.hours", "1", "604800000"),
        ("log.retention.ms", "-7", "-7"),
        ("log.retention.ms", "7", "7"),
    ] {
        assert_eq!(controller.refused(&all, &[(key, Set, Some(value))]), None);
        let (image, settings) = (controller.image(), &controller.settings);
        let effective = topic_config::effective(image, settings, "a.b", "retention.ms");
        assert_eq!(effective.as_deref(), Some(retention), "{key}={value}");
    }
}

#[test]
fn a_negative_retention_of_a_broker_stays_a_number_with_trailing_spaces() {
    let mut controller = serving();
    controller.settings.static_config.insert("log.retention.ms".to_owned(), "-2 ".to_owned());
    let (image, settings) = (controller.image(), &controller.settings);
    let effective = topic_config::effective(image, settings, "a.b", "retention.ms").unwrap();
    assert!(effective.parse::<i64>().unwrap() < 0);
}

#[test]
fn min_isr_is_cluster_wide_with_elrs() {
    let mut controller = serving();
    assert!(controller.image().elr_enabled());
    let (name, all) = ("min.insync.replicas", ConfigResource::all_brokers());
    let refused = controller.refused(&resource(BROKER_RESOURCE, "1"), &[(name, Set, Some("1"))]);
    let message = "Broker-level min.insync.replicas cannot be altered while ELR is enabled.";
    assert_eq!(refused, Some((ErrorCode::InvalidConfig, message.to_owned())));
    let message = "Cluster-level min.insync.replicas cannot be removed while ELR is enabled.";
    let refused = controller.refused(&all, &[(name, Delete, None)]);
    assert_eq!(refused, Some((ErrorCode::InvalidConfig, message.to_owned())));
    assert_eq!(controller.refused(&all, &[(name, Set, Some("1"))]), None);
    let cleared = Record::ClearElr { topic_name: String::new() };
    assert_eq!(controller.records.last(), Some(&cleared));
    let topic = resource(TOPIC_RESOURCE, "a.b");
    assert_eq!(controller.refused(&topic, &[(name, Set, Some("1"))]), None);
    let cleared = Record::ClearElr { topic_name: "a.b".to_owned() };
    assert_eq!(controller.records.last(), Some(&cleared));
}

#[test]
fn groups_and_subscriptions_are_described() {
    let mut controller = serving();
    let key = "group.consumer.heartbeat.interval.ms".to_owned();
    controller.settings.static_config.insert(key, "6000".to_owned());
    let group = resource(GROUP_RESOURCE, "g");
    let set = [("consumer.session.timeout.ms", Set, Some(" 50000 "))];
    assert_eq!(controller.refused(&group, &set), None);
    let entries = group_config::describe(controller.image(), &controller.settings, "g");
    let shown = |name| {
        let entry = entries.iter().find(|entry| entry.name == name).unwrap();
        (entry.value.as_deref().unwrap(), entry.source, entry.synonyms.len())
    };
    assert_eq!(shown("consumer.session.timeout.ms"), ("50000", ConfigSource::Group, 2));
    assert_eq!(shown("consumer.heartbeat.interval.ms"), ("6000", ConfigSource::StaticBroker, 2));
    assert_eq!(shown("share.auto.offset.reset"), ("latest", ConfigSource::Default, 1));

    let subscription = resource(CLIENT_METRICS_RESOURCE, "m");
    let set = [("match", Set, Some("client_id=a.*, client_source_port=1"))];
    assert_eq!(controller.refused(&subscription, &set), None);
    let entries = client_metrics::describe(controller.image(), "m");
    let shown: Vec<_> = entries
        .iter()
        .map(|entry| (entry.value.as_deref().unwrap(), entry.source, entry.synonyms.len()))
        .collect();
    let matched = "client_id=a.*,client_source_port=1";
    assert_eq!(
        shown,
        [
            ("", ConfigSource::Default, 0),
            ("300000", ConfigSource::Default, 0),
            (matched, ConfigSource::ClientMetrics, 1)
        ]
    );

    let listed = |types: &[i8]| list_config_resources(controller.image(), types, "PLAINTEXT");
    let topic = resource(TOPIC_RESOURCE, "a.b");
    let broker = |kind| resource(kind, "1");
    let (loggers, broker) = (broker(BROKER_LOGGER_RESOURCE), broker(BROKER_RESOURCE));
    assert_eq!(listed(&[]), Ok(vec![group, subscription.clone(), loggers, broker, topic]));
    assert_eq!(listed(&[CLIENT_METRICS_RESOURCE]), Ok(vec![subscription]));
    assert_eq!(listed(&[3]), Err(ErrorCode::UnsupportedVersion));
    assert_eq!(list_config_resources(controller.image(), &[4], "OTHER"), Ok(Vec::new()));
}

#[test]
fn rules_of_groups() {
    let mut controller = serving();
    let key = "group.streams.max.warmup.replicas".to_owned();
    controller.settings.static_config.insert(key, "30".to_owned());
    let key = "group.streams.assignors".to_owned();
    controller.settings.static_config.insert(key, "a.B,sticky".to_owned());
    let group = resource(GROUP_RESOURCE, "g");
    for (name, valid, invalid, rule) in [
        ("consumer.assignment.interval.ms", "0", "15001", "range 0 to 15000"),
        ("share.delivery.count.limit", "10", "11", "range 2 to 10"),
        ("share.partition.max.record.locks", "4000", "4001", "range 100 to 4000"),
        ("streams.task.offset.interval.ms", "15000", "14999", "or equal to 15000"),
        ("streams.num.warmup.replicas", "30", "31", "or equal to 30"),
        ("streams.rack.aware.assignment.tags", "a,b", "a, a", "duplicate tag keys"),
        ("streams.assignor.name", "sticky", "a.B", "are: [sticky]."),
        ("errors.deadletterqueue.topic.name", "dlq.a", "__a", "must not start with"),
    ] {
        assert_eq!(controller.refused(&group, &[(name, Set, Some(valid))]), None, "{name}");
        let (_, message) = controller.refused(&group, &[(name, Set, Some(invalid))]).unwrap();
        assert!(message.contains(rule), "{message}");
    }
}

#[test]
fn groups_inherit_dynamic_defaults() {
    let mut controller = serving();
    let key = "group.consumer.assignment.interval.ms";
    assert_eq!(controller.refused(&ConfigResource::all_brokers(), &[(key, Set, Some("7"))]), None);
    let entries = group_config::describe(controller.image(), &controller.settings, "g");
    assert_eq!(entries.len(), 21, "without internal ones");
    let entry = entries.iter().find(|entry| key.ends_with(entry.name)).unwrap();
    let synonyms: Vec<_> = entry.synonyms.iter().map(|one| (one.name, &*one.value)).collect();
    assert_eq!(synonyms, [(key, "7"), (key, "0")]);
    assert_eq!(entry.source, ConfigSource::DynamicDefaultBroker);
}

#[test]
fn cordoning_needs_its_level_and_a_broker() {
    let mut controller = serving();
    let (key, broker) = ("cordoned.log.dirs", resource(BROKER_RESOURCE, "1"));
    let set_level = |controller: &mut Controller, feature_level| {
        let name = "metadata.version".to_owned();
        let records = vec![Record::FeatureLevel { name, feature_level }];
        controller.take(Decision { records, atomic: true, response: () });
    };
    set_level(&mut controller, 29);
    let (_, message) = controller.refused(&broker, &[(key, Set, Some("/a"))]).unwrap();
    assert!(message.contains(">= 4.3-IV0. Raise metadata.version to 30"), "{message}");
    assert_eq!(controller.refused(&broker, &[(key, Delete, None)]), None);
    set_level(&mut controller, 30);
    assert_eq!(controller.refused(&broker, &[(key, Append, Some("/a,/b"))]), None);
    for (operation, value, is_accepted) in [
        (Set, Some(" /b"), true),
        (Set, Some(""), true),
        (Subtract, Some("/a"), true),
        (Delete, None, true),
        (Set, Some("*"), false),
        (Append, Some("/c"), false),
    ] {
        let changes = each(&[(key, operation, value)]);
        let altered = AlteredResource { resource: broker.clone(), changes };
        assert_eq!(altered.check_unforwarded(controller.image()).is_ok(), is_accepted, "{value:?}");
    }
}
