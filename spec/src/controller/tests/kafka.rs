//! Compares the records of a scenario with those that Kafka 4.2.0 wrote, as printed by
//! `kafka-dump-log`.

use super::dump::dump;
use super::record::PartitionChange;
use super::*;

/// The records of a single node, without control records and no-ops. Ids and epochs are numbered in
/// order of appearance.
const ONE_NODE: &str = include_str!("kafka-4.2.0.txt");

/// The records of three brokers with a separate controller, starting from the first registration.
const THREE_BROKERS: &str = include_str!("kafka-4.2.0-three.txt");

/// The final snapshot of the single node.
const SNAPSHOT: &str = include_str!("kafka-4.2.0-snapshot.txt");

/// The number of leader changes of each partition in a clean restart of the node. Kafka removes the
/// leader and elects it again, while this controller keeps it.
const CHANGES_OF_RESTART: usize = 2;

#[test]
fn single_node_records() {
    let mut restart_changes = 2 * CHANGES_OF_RESTART;
    let stays = |line: &&str| {
        let is_left_out = restart_changes > 0 && line.starts_with("PARTITION_CHANGE_RECORD");
        restart_changes -= usize::from(is_left_out);
        !is_left_out
    };
    let expected: Vec<&str> = ONE_NODE.lines().filter(stays).collect();
    assert_eq!(named(&one_node().records).lines().collect::<Vec<_>>(), expected);
}

#[test]
fn single_node_snapshot() {
    let records: Vec<Record> = snapshot_records(one_node().image()).collect();
    let epochs = |changes: usize| {
        format!("\"leaderEpoch\":{},\"partitionEpoch\":{}", 4 - changes, 5 - changes)
    };
    let expected = SNAPSHOT.replace(&epochs(0), &epochs(CHANGES_OF_RESTART));
    assert_eq!(unordered(&named(&records)), unordered(&expected));
}

/// Returns the lines, and sorts those of each kind that Kafka reads from a hash table. The first
/// line is of no such kind.
fn unordered(text: &str) -> Vec<&str> {
    let mut lines: Vec<&str> = text.lines().collect();
    let kind = |line: &&str| line.split(' ').next().unwrap_or_default().to_owned();
    for run in lines[1..].chunk_by_mut(|a, b| kind(a) == kind(b)) {
        if run[0].starts_with("FEATURE_LEVEL") || run[0].starts_with("CONFIG") {
            run.sort_unstable();
        }
    }
    lines
}

fn one_node() -> Controller {
    let mut node = Controller::active();
    node.register_controller();
    let epoch = node.register(1, None);
    node.unfence(1);
    let mut topic = node.topic("a", 2, 1);
    // In the order in which the tool sent them.
    let configs = [
        "retention.ms=60000",
        "min.insync.replicas=1",
        "cleanup.policy=compact",
        "segment.bytes=2000000",
        "compression.type=lz4",
    ];
    let pair = |config: &str| {
        config.split_once('=').map(|(name, value)| (name.to_owned(), Some(value.to_owned())))
    };
    topic.configs = configs.into_iter().filter_map(pair).collect();
    node.create(vec![topic]);
    let topic = node.topic("b", 1, 1);
    node.create(vec![topic]);
    node.delete(vec![by_name("b")]);
    let block = allocate_producer_ids(node.image(), NodeId(1), epoch).unwrap();
    assert_eq!(node.take(block), 0);

    // Restart after SIGTERM.
    assert!(!node.shut_down(1).should_shut_down);
    assert!(node.shut_down(1).should_shut_down);
    node.activate();
    node.register_controller();
    node.register(1, Some(epoch));
    node.unfence(1);

    // Restart after `kill -9`: the new process has to wait until the session of the old one
    // expires.
    node.activate();
    node.register_controller();
    let request = node.registration(1, None);
    assert_eq!(
        node.try_register(&request).unwrap_err().code,
        ErrorCode::DuplicateBrokerRegistration
    );
    node.now_ms += SESSION_MS;
    assert_eq!(node.expire(), None);
    node.now_ms += 1;
    assert_eq!(node.expire(), Some(NodeId(1)));
    node.try_register(&request).unwrap();
    node.unfence(1);
    node
}

#[test]
fn three_broker_records() {
    let mut cluster = Controller::active();
    cluster.records.clear();
    for broker in 1..=3 {
        cluster.register(broker, None);
        cluster.unfence(broker);
    }
    let topic = cluster.topic("t", -1, -1);
    let topic = CreatableTopic {
        assignments: vec![(0, ids(&[1, 2, 3]))],
        configs: vec![("min.insync.replicas".to_owned(), Some("2".to_owned()))],
        ..topic
    };
    cluster.create(vec![topic]);

    // The leader shuts down and restarts.
    let epoch = cluster.beat(1).broker_epoch;
    cluster.shut_down(1);
    cluster.unfence(2);
    cluster.unfence(3);
    assert!(cluster.shut_down(1).should_shut_down);
    cluster.register(1, Some(epoch));
    cluster.unfence(1);
    cluster.in_sync(&[1, 2, 3], None);
    // The leader crashes, then the next one. Both restart, one after the other.
    cluster.kill(2, &[1, 3]);
    cluster.kill(3, &[1]);
    cluster.register(2, None);
    cluster.unfence(2);
    cluster.in_sync(&[1, 2], Some(&[]));
    cluster.register(3, None);
    cluster.unfence(3);
    cluster.in_sync(&[1, 2, 3], None);
    // All brokers crash. The first one to restart was not the last leader.
    cluster.kill(2, &[3, 1]);
    cluster.kill(3, &[1]);
    cluster.kill(1, &[]);
    cluster.register(3, None);
    cluster.unfence(3);

    assert_eq!(named(&cluster.records), THREE_BROKERS);
}

impl Controller {
    /// Crashes a broker while others keep running.
    fn kill(&mut self, broker: i32, others: &[i32]) {
        self.now_ms += SESSION_MS;
        for other in others {
            self.unfence(*other);
        }
        self.now_ms += 1;
        assert_eq!(self.expire(), Some(NodeId(broker)));
    }

    /// Applies a change of the ISR by the leader of the only partition.
    fn in_sync(&mut self, isr: &[i32], elr: Option<&[i32]>) {
        let topic_id = *self.image().topics.keys().next().unwrap();
        let change = PartitionChange {
            topic_id,
            partition_id: 0,
            isr: Some(ids(isr)),
            eligible_leader_replicas: elr.map(ids),
            ..PartitionChange::default()
        };
        let records = vec![Record::PartitionChange(change)];
        self.take(Decision { records, atomic: true, response: () });
    }
}

fn named(records: &[Record]) -> String {
    let mut text: String =
        records.iter().map(|record| dump(record, MetadataVersion::DEFAULT) + "\n").collect();
    // Kafka 4.2.0 supports fewer levels.
    for (feature, min, now, then) in [("metadata", 7, 33, 29), ("share", 0, 2, 1)] {
        let range = |max: i16| {
            format!(
                "{feature}.version\",\"minSupportedVersion\":{min},\"maxSupportedVersion\":{max}"
            )
        };
        text = text.replace(&range(now), &range(then));
    }
    number_values(&mut text, "\"incarnationId\":\"", "I");
    number_values(&mut text, "\"topicId\":\"", "T");
    number_values(&mut text, "\"brokerEpoch\":", "E");
    for broker in 1..=3 {
        text = text.replace(&directory(broker).to_string(), &format!("D{broker}"));
    }
    text
}

/// Replaces each distinct value after `field` by `name` and a number, starting from 1.
fn number_values(text: &mut String, field: &str, name: &str) {
    let mut seen: Vec<String> = Vec::new();
    let mut result = String::new();
    let mut parts = text.split(field);
    result.push_str(parts.next().unwrap_or_default());
    for part in parts {
        let end = part.find(['"', ',', '}']).unwrap();
        let (value, rest) = part.split_at(end);
        let number = seen.iter().position(|old| old == value).unwrap_or_else(|| {
            seen.push(value.to_owned());
            seen.len() - 1
        });
        result.push_str(&[field, name, &(number + 1).to_string(), rest].concat());
    }
    *text = result;
}
