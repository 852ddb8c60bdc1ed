//! The shape of a cluster, and the configuration of its nodes.

use std::str::FromStr;

use kraftig_client::HostPort;
use kraftig_tools_common::output::{Failure, fail};

use super::ports::HOST;
use crate::start::secured::Secured;

/// Above the ids of all brokers.
const FIRST_CONTROLLER: i32 = 101;
/// Maximum number of replicas that a topic has by default.
const MAX_DEFAULT_REPLICAS: i32 = 3;
/// The keys that differ between nodes, or by which the supervisor reaches them.
const RESERVED_KEYS: [&str; 11] = [
    "advertised.listeners",
    "broker.id",
    "controller.listener.names",
    "controller.quorum.bootstrap.servers",
    "controller.quorum.voters",
    "listeners",
    "log.dir",
    "log.dirs",
    "metadata.log.dir",
    "node.id",
    "process.roles",
];

/// A topic that is created at the start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Topic {
    pub(super) name: String,
    /// `None` stands for `num.partitions`.
    pub(super) partitions: Option<i32>,
    /// `None` stands for `default.replication.factor`.
    pub(super) replicas: Option<i16>,
}

impl Topic {
    /// The controller checks the name.
    fn parse(text: &str) -> Option<Self> {
        let mut parts = text.splitn(3, ':');
        let name = parts.next().filter(|name| !name.is_empty())?.to_owned();
        let partitions = match parts.next() {
            Some(count) => Some(count.parse::<i32>().ok().filter(|count| *count > 0)?),
            None => None,
        };
        let replicas = match parts.next() {
            Some(count) => Some(count.parse::<i16>().ok().filter(|count| *count > 0)?),
            None => None,
        };
        Some(Self { name, partitions, replicas })
    }
}

impl FromStr for Topic {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Self::parse(text).ok_or(
            "write a name, and positive numbers if you need them: orders, orders:6 or orders:6:2",
        )
    }
}

/// A setting of one topic.
#[derive(Clone, Debug)]
pub(super) struct TopicSetting {
    pub(super) topic: String,
    pub(super) key: String,
    pub(super) value: String,
}

impl FromStr for TopicSetting {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parts = text.split_once('=').and_then(|(name, it)| Some((name.split_once(':')?, it)));
        let ((topic, key), value) = parts.ok_or("write it like users:cleanup.policy=compact")?;
        Ok(Self { topic: topic.to_owned(), key: key.trim().to_owned(), value: value.to_owned() })
    }
}

/// The ports of a node. They differ for a broker whose clients need TLS or SASL.
#[derive(Clone, Copy)]
pub(super) struct NodePorts {
    pub(super) of_clients: u16,
    /// For the other nodes and the supervisor.
    pub(super) plaintext: u16,
}

/// Returns whether the node with this id is a controller. The others are brokers.
pub(super) fn is_controller(id: i32) -> bool {
    id >= FIRST_CONTROLLER
}

pub(super) fn is_broker(id: i32) -> bool {
    !is_controller(id)
}

/// Returns `process.roles` of a node.
pub(super) fn role(id: i32) -> &'static str {
    if is_controller(id) { "controller" } else { "broker" }
}

/// The cluster that the command line describes.
pub(super) struct Settings<'a> {
    pub(super) brokers: i32,
    pub(super) controllers: i32,
    /// The port of broker 1, which those of the other brokers follow. `None` stands for free ports.
    pub(super) first_port: Option<u16>,
    pub(super) console: Option<&'a HostPort>,
    pub(super) topics: &'a [Topic],
    pub(super) topic_configs: &'a [TopicSetting],
    pub(super) overrides: &'a [(&'a str, &'a str)],
    pub(super) secured: Secured,
}

impl Settings<'_> {
    /// Fails if an override has a reserved key, or a setting has no topic.
    pub(super) fn check(&self) -> Result<(), Failure> {
        let lacks_topic =
            |it: &&TopicSetting| self.topics.iter().all(|topic| topic.name != it.topic);
        if let Some(TopicSetting { topic, key, .. }) = self.topic_configs.iter().find(lacks_topic) {
            return fail(format!(
                "--topic-config {topic}:{key}: the cluster has no such topic. Add --topic {topic}."
            ));
        }
        match self.overrides.iter().find(|(key, _)| RESERVED_KEYS.contains(key)) {
            Some((key, _)) => fail(format!(
                "--override {key}: kraftig dev sets it for each node of a cluster. Remove the flag."
            )),
            None => Ok(()),
        }
    }

    /// Returns the ids of all nodes in ascending order, each with its port, or with 0 for any.
    pub(super) fn requested_ports(&self) -> Result<Vec<(i32, u16)>, Failure> {
        let port = |id: i32| match self.first_port {
            Some(first) if is_broker(id) => first.checked_add(id as u16 - 1).ok_or_else(|| {
                Failure(format!(
                    "--port {first}: broker {id} would have a port above 65535. Choose a lower one."
                ))
            }),
            _ => Ok(0),
        };
        let ids = (1..=self.brokers).chain(FIRST_CONTROLLER..FIRST_CONTROLLER + self.controllers);
        ids.map(|id| Ok((id, port(id)?))).collect()
    }

    /// Returns whether a node has a second listener, which is that of its clients.
    pub(super) fn is_secured(&self, id: i32) -> bool {
        is_broker(id) && self.secured.protocol() != "PLAINTEXT"
    }

    /// Returns the keys of a node, without the overrides. `ports` has the port of each id.
    pub(super) fn properties(
        &self,
        id: i32,
        own: NodePorts,
        ports: &[(i32, u16)],
    ) -> Vec<(String, String)> {
        let listener = if is_controller(id) { "CONTROLLER" } else { "PLAINTEXT" };
        let mut listeners = vec![format!("{listener}://{HOST}:{}", own.plaintext)];
        let mut of_security = Vec::new();
        if self.is_secured(id) {
            let protocol = self.secured.protocol();
            listeners.push(format!("{protocol}://{HOST}:{}", own.of_clients));
            of_security = self.secured.properties();
            of_security.push((
                "listener.security.protocol.map".to_owned(),
                format!("CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,{protocol}:{protocol}"),
            ));
        }
        let voters = ports.iter().filter(|(voter, _)| is_controller(*voter));
        let voters: Vec<_> = voters.map(|(voter, port)| format!("{voter}@{HOST}:{port}")).collect();
        let replicas = self.brokers.min(MAX_DEFAULT_REPLICAS);
        // With several brokers, writes continue while one of them is down.
        let min_in_sync = (replicas - 1).max(1);
        let mut properties = vec![
            ("node.id", id.to_string()),
            ("process.roles", role(id).to_owned()),
            ("listeners", listeners.join(",")),
            ("controller.quorum.voters", voters.join(",")),
            ("default.replication.factor", replicas.to_string()),
            ("min.insync.replicas", min_in_sync.to_string()),
            ("offsets.topic.replication.factor", replicas.to_string()),
            ("transaction.state.log.replication.factor", replicas.to_string()),
            ("transaction.state.log.min.isr", min_in_sync.to_string()),
            ("share.coordinator.state.topic.replication.factor", replicas.to_string()),
            ("share.coordinator.state.topic.min.isr", min_in_sync.to_string()),
        ];
        if id == FIRST_CONTROLLER && self.controllers > 1 {
            // By default, the first election begins after more than a second.
            properties.push(("controller.quorum.election.timeout.ms", "200".to_owned()));
        }
        properties.into_iter().map(|(key, it)| (key.to_owned(), it)).chain(of_security).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_has_a_name_and_positive_numbers() {
        let topic =
            |partitions, replicas| Some(Topic { name: "a.b".to_owned(), partitions, replicas });
        assert_eq!(Topic::parse("a.b"), topic(None, None));
        assert_eq!(Topic::parse("a.b:6"), topic(Some(6), None));
        assert_eq!(Topic::parse("a.b:6:2"), topic(Some(6), Some(2)));
        for text in ["", "a:", ":6", "a:0", "a:-1", "a:6:", "a:6:0", "a:6:2:1", "a:6:40000"] {
            assert_eq!(Topic::parse(text), None, "{text}");
        }
    }

    #[test]
    fn writes_survive_the_loss_of_one_of_several_brokers() {
        for (brokers, expected) in [(1, ["1", "1"]), (2, ["2", "1"]), (5, ["3", "2"])] {
            let settings = Settings {
                brokers,
                controllers: 1,
                first_port: None,
                console: None,
                topics: &[],
                topic_configs: &[],
                overrides: &[],
                secured: Secured::default(),
            };
            let own = NodePorts { of_clients: 9092, plaintext: 9092 };
            let properties = settings.properties(1, own, &[(1, 9092), (101, 9093)]);
            for keys in [
                ["default.replication.factor", "min.insync.replicas"],
                ["offsets.topic.replication.factor", "min.insync.replicas"],
                ["transaction.state.log.replication.factor", "transaction.state.log.min.isr"],
                [
                    "share.coordinator.state.topic.replication.factor",
                    "share.coordinator.state.topic.min.isr",
                ],
            ] {
                let found = keys.map(|name| {
                    properties.iter().find(|(key, _)| *key == name).unwrap().1.as_str()
                });
                assert_eq!(found, expected, "{keys:?}");
            }
        }
    }
}
