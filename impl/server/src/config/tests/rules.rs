//! Tests of each rule, including the suggested fix.

use super::super::*;
use super::COMBINED;

/// Parses the combined node with these lines, after the edits in `advice`: a key and its value, or
/// `-KEY` to remove a key.
pub(super) fn edited(lines: &str, advice: &str) -> Result<Config, ConfigError> {
    let mut properties = parse_properties(format!("{COMBINED}{lines}").as_bytes()).unwrap();
    for edit in advice.lines() {
        match edit.split_once('=') {
            Some((key, value)) => properties.insert(key.to_owned(), value.to_owned()),
            None => properties.remove(&edit[1..]),
        };
    }
    Config::from_properties(properties)
}

/// An invalid line, the key in the error, Kafka's message, and the edits that the advice suggests.
#[rustfmt::skip]
const CASES: [(&str, &str, &str, &str); 49] = [
    (
        "process.roles=foo",
        "process.roles",
        "Invalid value foo for configuration process.roles: String must be one of: broker, controller",
        "process.roles=broker,controller",
    ),
    (
        "process.roles=",
        "process.roles",
        "Configuration 'process.roles' must not be empty. Valid values include: [broker, controller]",
        "process.roles=broker,controller",
    ),
    (
        "process.roles=broker",
        "node.id",
        "If process.roles contains just the 'broker' role, the node id 1 must not be included in the set of voters controller.quorum.voters=Set(1)",
        "process.roles=broker,controller",
    ),
    (
        "process.roles=broker\nnode.id=2",
        "controller.listener.names",
        "controller.listener.names must not contain a value appearing in the 'listeners' configuration when running KRaft with just the broker role",
        "listeners=PLAINTEXT://localhost:9092",
    ),
    (
        "process.roles=broker\nnode.id=2\nlisteners=PLAINTEXT://:1\nlistener.security.protocol.map=PLAINTEXT:PLAINTEXT",
        "controller.listener.names",
        "Controller listener with name CONTROLLER defined in controller.listener.names not found in listener.security.protocol.map",
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
    ),
    (
        "process.roles=broker\nnode.id=2\nlisteners=PLAINTEXT://:1\ncontroller.quorum.auto.join.enable=true",
        "controller.quorum.auto.join.enable",
        "controller.quorum.auto.join.enable is only supported when process.roles contains the 'controller' role.",
        "-controller.quorum.auto.join.enable",
    ),
    (
        "process.roles=controller",
        "listeners",
        "The listeners config must only contain KRaft controller listeners from controller.listener.names when process.roles=controller",
        "listeners=CONTROLLER://:9093",
    ),
    (
        "node.id=-1",
        "node.id",
        "Invalid value -1 for configuration node.id: Value must be at least 0",
        "node.id=1",
    ),
    (
        "node.id=9",
        "controller.quorum.voters",
        "If process.roles contains the 'controller' role, the node id 9 must be included in the set of voters controller.quorum.voters=Set(1)",
        "controller.quorum.voters=1@localhost:9093,9@localhost:9094",
    ),
    (
        "broker.id=2",
        "broker.id",
        "You must set `node.id` to the same value as `broker.id`.",
        "-broker.id",
    ),
    (
        "controller.quorum.voters=",
        "controller.quorum.voters",
        "If using process.roles, either controller.quorum.bootstrap.servers must contain the set of bootstrap controllers or",
        "controller.quorum.voters=1@localhost:9093",
    ),
    (
        "controller.quorum.voters=1",
        "controller.quorum.voters",
        "Invalid configuration value for controller.quorum.voters. Each entry should be in the form `{id}@{host}:{port}`.",
        "controller.quorum.voters=1@localhost:9093",
    ),
    (
        "controller.quorum.voters=x@h:1",
        "controller.quorum.voters",
        "Failed to parse voter ID as an integer from x",
        "controller.quorum.voters=1@localhost:9093",
    ),
    (
        "controller.quorum.voters=1@localhost",
        "controller.quorum.voters",
        "Failed to parse host name from entry 1@localhost for the configuration controller.quorum.voters.",
        "controller.quorum.voters=1@localhost:9093",
    ),
    (
        "controller.quorum.bootstrap.servers=localhost",
        "controller.quorum.bootstrap.servers",
        "Failed to parse host name from localhost for the configuration controller.quorum.bootstrap.servers.",
        "controller.quorum.bootstrap.servers=localhost:9093",
    ),
    (
        "controller.listener.names=PLAINTEXT,CONTROLLER",
        "listeners",
        "There must be at least one broker advertised listener. Perhaps all listeners appear in controller.listener.names?",
        "listeners=PLAINTEXT://:9092,CONTROLLER://:9093\ncontroller.listener.names=CONTROLLER",
    ),
    (
        "controller.listener.names=CONTROLLER,FOO",
        "controller.listener.names",
        "controller.listener.names must only contain values appearing in the 'listeners' configuration",
        "controller.listener.names=CONTROLLER",
    ),
    (
        "listeners=PLAINTEXT://:1",
        "controller.listener.names",
        "controller.listener.names must contain at least one value appearing in the 'listeners' configuration",
        "listeners=PLAINTEXT://:1,CONTROLLER://:9093",
    ),
    (
        "controller.listener.names=CONTROLER",
        "controller.listener.names",
        "controller.listener.names must contain at least one value appearing in the 'listeners' configuration",
        "controller.listener.names=CONTROLLER",
    ),
    (
        "controller.listener.names=controller\nlistener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
        "controller.listener.names",
        "controller.listener.names must contain at least one value appearing in the 'listeners' configuration",
        "controller.listener.names=CONTROLLER",
    ),
    (
        "process.roles=controller\nlisteners=CONTROLLER://:9093\ncontroller.listener.names=CONTROLER",
        "controller.listener.names",
        "controller.listener.names must contain at least one value appearing in the 'listeners' configuration",
        "controller.listener.names=CONTROLLER",
    ),
    (
        "listeners=PLAINTEXT://:1\ncontroller.listener.names=kraft",
        "controller.listener.names",
        "controller.listener.names must contain at least one value appearing in the 'listeners' configuration",
        "listeners=PLAINTEXT://:1,KRAFT://:9093\ncontroller.listener.names=KRAFT",
    ),
    (
        "process.roles=broker\nnode.id=2\nlisteners=PLAINTEXT://:1\ncontroller.listener.names=CONTROLER\nlistener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
        "controller.listener.names",
        "Controller listener with name CONTROLER defined in controller.listener.names not found in listener.security.protocol.map",
        "controller.listener.names=CONTROLLER",
    ),
    (
        "listeners=PLAINTEXT://:1,CONTROLER://:2\nlistener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
        "listeners",
        "Error creating broker listeners from '[PLAINTEXT://:1, CONTROLER://:2]': No security protocol defined for listener CONTROLER",
        "listeners=PLAINTEXT://:1,CONTROLLER://:2",
    ),
    (
        "listeners=PLAINTEXT://:70000,CONTROLLER://:9093",
        "listeners",
        "Error creating broker listeners from '[PLAINTEXT://:70000, CONTROLLER://:9093]': port out of range:70000",
        "listeners=PLAINTEXT://:65535,CONTROLLER://:9093",
    ),
    (
        "controller.quorum.voters=1@localhost:70000",
        "controller.quorum.voters",
        "port out of range:70000",
        "controller.quorum.voters=1@localhost:9093",
    ),
    (
        "listeners=localhost:9092",
        "listeners",
        "Error creating broker listeners from '[localhost:9092]': Unable to parse localhost:9092 to a broker endpoint",
        "listeners=PLAINTEXT://localhost:9092,CONTROLLER://:9093",
    ),
    (
        "listeners=PLAINTEXT://:1,FOO://:2,CONTROLLER://:3",
        "listeners",
        "Error creating broker listeners from '[PLAINTEXT://:1, FOO://:2, CONTROLLER://:3]': No security protocol defined for listener FOO",
        "listener.security.protocol.map=CONTROLLER:PLAINTEXT,FOO:PLAINTEXT,PLAINTEXT:PLAINTEXT",
    ),
    (
        "listeners=PLAINTEXT://:1,PLAINTEXT://:2,CONTROLLER://:3",
        "listeners",
        "Each listener must have a different name, listeners: [",
        "listeners=PLAINTEXT://:1,OTHER://:2,CONTROLLER://:3\nlistener.security.protocol.map=PLAINTEXT:PLAINTEXT,OTHER:PLAINTEXT,CONTROLLER:PLAINTEXT",
    ),
    (
        "listeners=PLAINTEXT://:1,CONTROLLER://:1",
        "listeners",
        "Each listener must have a different port, listeners: [",
        "listeners=PLAINTEXT://:1,CONTROLLER://:2",
    ),
    (
        "listeners=PLAINTEXT://127.0.0.1:1,CONTROLLER://127.0.0.2:1",
        "listeners",
        "If you have two listeners on the same port then one needs to be IPv4 and the other IPv6",
        "listeners=PLAINTEXT://127.0.0.1:1,CONTROLLER://127.0.0.2:2",
    ),
    (
        "advertised.listeners=PLAINTEXT://:1,SSL://:2",
        "advertised.listeners",
        "advertised.listeners listener names must be equal to or a subset of the ones defined in listeners. Found PLAINTEXT,SSL.",
        "advertised.listeners=PLAINTEXT://:1",
    ),
    (
        "listeners=PLAINTEXT://0.0.0.0:1,CONTROLLER://:2",
        "listeners",
        "advertised.listeners cannot use the nonroutable meta-address 0.0.0.0.",
        "advertised.listeners=PLAINTEXT://localhost:1",
    ),
    (
        "inter.broker.listener.name=SSL",
        "inter.broker.listener.name",
        "inter.broker.listener.name must be a listener name defined in advertised.listeners. The valid options based on currently configured listeners are PLAINTEXT",
        "inter.broker.listener.name=PLAINTEXT",
    ),
    (
        "inter.broker.listener.name=FOO",
        "inter.broker.listener.name",
        "Listener with name FOO defined in inter.broker.listener.name not found in listener.security.protocol.map.",
        "inter.broker.listener.name=PLAINTEXT",
    ),
    (
        "inter.broker.listener.name=PLAINTEXT\nsecurity.inter.broker.protocol=PLAINTEXT",
        "inter.broker.listener.name",
        "Only one of inter.broker.listener.name and security.inter.broker.protocol should be set.",
        "-security.inter.broker.protocol",
    ),
    (
        "listener.security.protocol.map=PLAINTEXT:FOO",
        "listener.security.protocol.map",
        "Invalid security protocol `FOO` defined in listener.security.protocol.map",
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
    ),
    (
        "early.start.listeners=FOO",
        "early.start.listeners",
        "early.start.listeners contains listener FOO, but this is not contained in listeners or controller.listener.names",
        "-early.start.listeners",
    ),
    (
        "log.dirs=",
        "log.dirs",
        "Configuration 'log.dirs' must not be empty. Valid values include: any non-empty value",
        "log.dirs=/a",
    ),
    (
        "log.dirs=/a,,/b",
        "log.dirs",
        "Configuration 'log.dirs' values must not be empty.",
        "log.dirs=/a,/b",
    ),
    (
        "log.retention.ms=0",
        "log.retention.ms",
        "log.retention.ms must be unlimited (-1) or, greater than or equal to 1",
        "log.retention.ms=-1",
    ),
    (
        "replica.socket.timeout.ms=1",
        "replica.socket.timeout.ms",
        "replica.socket.timeout.ms should always be at least replica.fetch.wait.max.ms to prevent unnecessary socket timeouts",
        "replica.socket.timeout.ms=500",
    ),
    (
        "replica.lag.time.max.ms=1",
        "replica.fetch.wait.max.ms",
        "replica.fetch.wait.max.ms should always be less than or equal to replica.lag.time.max.ms to prevent frequent changes in ISR",
        "replica.fetch.wait.max.ms=1",
    ),
    (
        "group.coordinator.rebalance.protocols=consumer",
        "group.coordinator.rebalance.protocols",
        "Disabling the 'classic' protocol is not supported.",
        "group.coordinator.rebalance.protocols=consumer,classic",
    ),
    (
        "group.share.heartbeat.interval.ms=1",
        "group.share.heartbeat.interval.ms",
        "group.share.heartbeat.interval.ms must be greater than or equal to group.share.min.heartbeat.interval.ms",
        "group.share.heartbeat.interval.ms=5000",
    ),
    (
        "group.streams.rack.aware.assignment.tags=zone,rack, zone",
        "group.streams.rack.aware.assignment.tags",
        "group.streams.rack.aware.assignment.tags must not contain duplicate tag keys.",
        "group.streams.rack.aware.assignment.tags=zone,rack",
    ),
    (
        "offsets.topic.replication.factor=40000",
        "offsets.topic.replication.factor",
        "Invalid value 40000 for configuration offsets.topic.replication.factor: Not a number of type SHORT",
        "offsets.topic.replication.factor=32767",
    ),
    (
        "delete.topic.enable=yes",
        "delete.topic.enable",
        "Invalid value yes for configuration delete.topic.enable: Expected value to be either true or false",
        "delete.topic.enable=true",
    ),
    (
        "log.cleaner.min.cleanable.ratio=2",
        "log.cleaner.min.cleanable.ratio",
        "Invalid value 2.0 for configuration log.cleaner.min.cleanable.ratio: Value must be no more than 1",
        "log.cleaner.min.cleanable.ratio=0.5",
    ),
];

#[test]
fn each_refusal_names_the_key_and_a_way_out_that_works() {
    let mut dead_ends = Vec::new();
    for (lines, key, words, advice) in CASES {
        let error = edited(lines, "").expect_err(lines);
        assert_eq!(error.key, key, "{lines}");
        assert!(error.rule.starts_with(words), "{lines}: {}", error.rule);
        let message = error.to_string();
        assert!(message.contains(&error.way_out), "{lines}");
        let keys = advice.lines().filter_map(|edit| edit.trim_start_matches('-').split('=').next());
        let next = edited(lines, advice).err();
        if next.is_some() || !keys.clone().all(|key| message.contains(key)) {
            dead_ends.push(format!("{lines}\n{error}\n{advice}\n{next:?}"));
        }
    }
    assert!(dead_ends.is_empty(), "what is advised does not help:\n{}", dead_ends.join("\n\n"));
}

#[test]
fn a_voter_at_a_port_where_it_does_not_listen() {
    let lines = "controller.quorum.voters=1@h:19093";
    let warnings = edited(lines, "").unwrap().warnings;
    assert_eq!(warnings.len(), 1, "{warnings:?}");
    assert!(warnings[0].contains("at port 19093") && warnings[0].contains("on port 9093"));
    let advised = |start: &str| {
        let (_, rest) = warnings[0].split_once(start).expect(start);
        rest.split(' ').next().unwrap().to_owned()
    };
    for advice in [
        format!("controller.quorum.voters={}", advised("write ")),
        format!("advertised.listeners={}", advised("advertised.listeners=")),
        "listeners=PLAINTEXT://:0,CONTROLLER://:0".to_owned(),
    ] {
        assert_eq!(edited(lines, &advice).unwrap().warnings, Vec::<String>::new(), "{advice}");
    }
}

#[test]
fn a_misspelt_key_is_named_with_the_right_one() {
    let meant = |text: &str| {
        let (_, rest) = text.split_once("did you mean ").expect(text);
        rest.split('?').next().unwrap().to_owned()
    };
    for line in ["num.partition=3", "listener.name.plaintext.max.conections=3"] {
        let (key, value) = line.split_once('=').unwrap();
        let warnings = edited(line, "").unwrap().warnings;
        assert_eq!(warnings.len(), 1, "{warnings:?}");
        let advice = format!("-{key}\n{}={value}", meant(&warnings[0]));
        assert_eq!(edited(line, &advice).unwrap().warnings, Vec::<String>::new(), "{advice}");
    }
    let error = edited("proces.roles=controller", "-process.roles").unwrap_err();
    assert_eq!(
        (error.key.as_str(), meant(&error.way_out).as_str()),
        ("process.roles", "process.roles")
    );
}
