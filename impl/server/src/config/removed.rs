//! Keys of earlier releases that Kafka 4.2 no longer has, and their replacements.

use super::values::entries;
use super::{ConfigError, Properties, config_error};

/// The removed keys and their replacements.
const REPLACED: [(&str, &str); 10] = [
    ("advertised.host.name", "advertised.listeners=PLAINTEXT://HOST:PORT"),
    ("advertised.port", "advertised.listeners=PLAINTEXT://HOST:PORT"),
    ("broker.id.generation.enable", "node.id"),
    ("delegation.token.master.key", "delegation.token.secret.key"),
    ("host.name", "listeners=PLAINTEXT://HOST:PORT"),
    (
        "inter.broker.protocol.version",
        "the feature metadata.version (kraftig features --bootstrap-server HOST:PORT describe)",
    ),
    (
        "log.message.timestamp.difference.max.ms",
        "log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms",
    ),
    ("port", "listeners=PLAINTEXT://HOST:PORT"),
    ("reserved.broker.max.id", "node.id"),
    ("zookeeper.connect", "controller.quorum.voters or controller.quorum.bootstrap.servers"),
];

/// Returns the replacement of a key that Kafka 4.2 no longer has.
pub(super) fn replacement(key: &str) -> Option<&'static str> {
    REPLACED.iter().find(|(removed, _)| *removed == key).map(|(_, instead)| *instead)
}

/// Returns an error if the configuration is for a broker with `ZooKeeper`. It contains all lines
/// that are necessary for a new cluster of one node.
pub(super) fn check_zookeeper(properties: &Properties) -> Result<(), ConfigError> {
    let has = |prefix: &str| properties.keys().any(|key| key.starts_with(prefix));
    let is_of_broker = properties.contains_key("broker.id") && !has("controller.");
    if properties.contains_key("process.roles") || !(has("zookeeper.") || is_of_broker) {
        return Ok(());
    }
    let lines: Vec<String> =
        without_zookeeper(properties).iter().map(|(key, value)| format!("{key}={value}")).collect();
    let rule = "Missing required configuration \"process.roles\" which has no default value.";
    let way_out = format!(
        "This is a configuration for ZooKeeper, which Kafka 4.0 removed. For a cluster of this node alone, write:\n        {}\n        \
         For one of several nodes, list all controllers in controller.quorum.voters, with addresses that the others reach. \
         Topics of the old cluster can only be kept by a migration with Kafka 3.9.",
        lines.join("\n        ")
    );
    Err(config_error("process.roles", None, rule, way_out))
}

/// Returns the keys that must be changed in the configuration of a broker with `ZooKeeper`.
fn without_zookeeper(properties: &Properties) -> Vec<(&'static str, String)> {
    let set = |key: &str| properties.get(key).map(|value| value.trim()).filter(|it| !it.is_empty());
    let mut lines = vec![("process.roles", "broker,controller".to_owned())];
    let id_key = if properties.contains_key("broker.id") { "broker.id" } else { "node.id" };
    let id = set(id_key).and_then(|id| id.parse::<i32>().ok()).filter(|id| *id >= 0);
    if id.is_none() {
        lines.push((id_key, "1".to_owned()));
    }
    let id = id.unwrap_or(1);
    let address = |host: Option<&str>, port: Option<&str>| {
        format!("PLAINTEXT://{}:{}", host.unwrap_or_default(), port.unwrap_or("9092"))
    };
    let listeners = match set("listeners") {
        Some(listeners) => listeners.to_owned(),
        None => address(set("host.name"), set("port")),
    };
    let all = entries(&listeners);
    let is_taken =
        |name: &str| all.iter().any(|one| one.to_uppercase().starts_with(&format!("{name}://")));
    let name = if is_taken("CONTROLLER") { "QUORUM" } else { "CONTROLLER" };
    let is_used = |port: &u16| all.iter().any(|one| one.ends_with(&format!(":{port}")));
    let port = (9093..=u16::MAX).find(|port| !is_used(port)).unwrap_or(9093);
    lines.push(("controller.listener.names", name.to_owned()));
    lines.push(("controller.quorum.voters", format!("{id}@localhost:{port}")));
    lines.push(("listeners", format!("{listeners},{name}://localhost:{port}")));
    let (host, own_port) = (set("advertised.host.name"), set("advertised.port"));
    if set("advertised.listeners").is_none() && (host.is_some() || own_port.is_some()) {
        lines.push(("advertised.listeners", address(host, own_port.or(set("port")))));
    }
    if let Some(map) = set("listener.security.protocol.map") {
        lines.push(("listener.security.protocol.map", format!("{map},{name}:PLAINTEXT")));
    }
    let of_one_copy = [
        "offsets.topic.replication.factor",
        "transaction.state.log.replication.factor",
        "transaction.state.log.min.isr",
    ];
    let missing = of_one_copy.into_iter().filter(|key| set(key).is_none());
    lines.extend(missing.map(|key| (key, "1".to_owned())));
    lines
}

#[cfg(test)]
mod tests {
    use super::super::{Config, Voter, definitions, parse_properties};
    use super::*;

    /// The `server.properties` of Kafka 3.9, one for a cluster with named listeners, and those that
    /// container images generate from environment variables.
    const FILES: [&str; 6] = [
        "broker.id=0\nnum.network.threads=3\nlog.dirs=/tmp/kafka-logs\noffsets.topic.replication.factor=1\nzookeeper.connect=localhost:2181\nzookeeper.connection.timeout.ms=18000\ngroup.initial.rebalance.delay.ms=0",
        "zookeeper.connect=a:2181\nbroker.id=-1\nlisteners=IN://:9092,CONTROLLER://:9093\nadvertised.listeners=IN://a:9092\nlistener.security.protocol.map=IN:PLAINTEXT,CONTROLLER:PLAINTEXT\ninter.broker.listener.name=IN\ncontrol.plane.listener.name=CONTROLLER",
        "zookeeper.connect=a:2181\nadvertised.host.name=10.0.0.1\nadvertised.port=19092\nport=9092",
        "broker.id=7\nhost.name=localhost\nport=9093",
        "broker.id=1\nzookeeper.connect=zookeeper:2181\nlistener.security.protocol.map=PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT\nadvertised.listeners=PLAINTEXT://broker:29092,HOST://localhost:9092\nlisteners=PLAINTEXT://0.0.0.0:29092,HOST://0.0.0.0:9092",
        "zookeeper.connect=",
    ];

    #[test]
    fn a_broker_with_zookeeper_becomes_a_cluster_by_the_lines_of_the_error() {
        for text in FILES {
            let mut properties = parse_properties(text.as_bytes()).unwrap();
            let error = Config::from_properties(properties.clone()).expect_err(text);
            assert_eq!(error.key, "process.roles", "{error}");
            let lines = error.way_out.lines().filter_map(|line| line.trim().split_once('='));
            properties.extend(lines.map(|(key, value)| (key.to_owned(), value.to_owned())));
            let config = Config::from_properties(properties)
                .unwrap_or_else(|error| panic!("{text}: {error}"));
            assert_eq!(config.check_served(), Ok(()), "{text}");
            assert!(matches!(&config.voters[..], [Voter { id, .. }] if *id == config.node_id));
        }
    }

    #[test]
    fn keys_are_removed_and_their_replacements_exist() {
        for (key, instead) in REPLACED {
            assert!(definitions::find(key).is_none(), "{key}");
            let names = instead.split([' ', '=', '(']).filter(|word| word.matches('.').count() > 0);
            for name in names.filter(|name| *name != "metadata.version") {
                assert!(definitions::find(name).is_some(), "{name}");
            }
        }
    }
}
