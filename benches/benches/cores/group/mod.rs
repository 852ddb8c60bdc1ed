//! Groups of each kind, with 20 members that read a topic of 100 partitions.

use std::sync::LazyLock;

use bytes::Bytes;
use kraftig_spec::group::{
    self, Answer, Caller, Client, Commit, Committing, Config, Context, Effect, EmbeddedAssignment,
    EmbeddedProtocol, Event, Group, MemberId, PartitionsByName, Subscription, Text, Topic,
    TopicPartition, Topics,
};
use kraftig_spec::types::{TopicId, Uuid};

pub(crate) mod classic;
pub(crate) mod consumer;
pub(crate) mod share;
pub(crate) mod streams;

const MEMBERS: usize = 20;
const PARTITIONS: usize = 100;
const PARTITIONS_PER_MEMBER: usize = PARTITIONS / MEMBERS;
const TOPIC: &str = "orders";
const TOPIC_ID: TopicId = TopicId(Uuid([1; 16]));
/// The topic with the state of the streams group.
const CHANGELOG: &str = "orders-changelog";
const TOPIC_IDS: [(&str, TopicId); 2] = [(TOPIC, TOPIC_ID), (CHANGELOG, TopicId(Uuid([2; 16])))];
const REBALANCE_MS: i32 = 300_000;
const CALLER: Caller = Caller(1);

/// The two topics, on brokers without racks.
struct TwoTopics;

impl Topics for TwoTopics {
    fn version(&self) -> i64 {
        1
    }

    fn by_name(&self, name: &str) -> Option<Topic> {
        let (_, id) = TOPIC_IDS.into_iter().find(|(known, _)| *known == name)?;
        Some(Topic { id, racks: vec![Vec::new(); PARTITIONS] })
    }

    fn name(&self, id: TopicId) -> Option<Text> {
        TOPIC_IDS.into_iter().find(|(_, known)| *known == id).map(|(name, _)| name.into())
    }

    fn regex_error(&self, _: &str) -> Option<String> {
        unreachable!("the members subscribe by name")
    }
}

/// The subscriptions and assignments of classic members, which the measured steps only pass on.
struct Opaque;

impl EmbeddedProtocol for Opaque {
    fn subscription(&self, _: &[u8]) -> Option<Subscription> {
        unreachable!("no measured step decodes a subscription")
    }

    fn assignment(&self, _: &[u8]) -> Option<EmbeddedAssignment> {
        unreachable!("no measured step decodes an assignment")
    }

    fn write_assignment(&self, _: i16, _: &PartitionsByName) -> Bytes {
        unreachable!("no measured step encodes an assignment")
    }
}

/// Runs a step with the default configuration.
fn step(state: &mut Group, event: Event) -> Vec<Effect> {
    static CONFIG: LazyLock<Config> = LazyLock::new(Config::default);
    let context = Context {
        config: &CONFIG,
        topics: &TwoTopics,
        embedded: &Opaque,
        now: 1_700_000_000_000,
        fits: &|_| true,
    };
    group::step(state, context, event)
}

/// Returns an id of the usual length.
fn member(index: usize) -> MemberId {
    Uuid([index as u8; 16]).to_string().into()
}

fn client() -> Client {
    Client { id: "orders-service".into(), host: "/10.0.0.1".into() }
}

fn answers(effects: &[Effect]) -> impl Iterator<Item = &Answer> {
    effects.iter().filter_map(|effect| match effect {
        Effect::Answer(_, answer) => Some(answer),
        _ => None,
    })
}

fn records(effects: &[Effect]) -> impl Iterator<Item = &group::Record> {
    effects.iter().filter_map(|effect| match effect {
        Effect::Append(record) => Some(record),
        _ => None,
    })
}

/// Returns a commit of the first member.
fn commit(epoch: i32, partitions: impl Iterator<Item = i32>) -> Event {
    let offsets = partitions.map(|partition| Committing {
        partition: TopicPartition { topic: TOPIC.into(), partition },
        topic_id: TOPIC_ID,
        offset: 1000,
        leader_epoch: 0,
        metadata: "".into(),
    });
    let commit = Commit {
        member: member(0),
        instance: None,
        epoch,
        knows_epochs: true,
        retention_ms: None,
        offsets: offsets.collect(),
    };
    Event::Commit(CALLER, commit)
}

/// Whether a step writes the offsets of all partitions of a member.
fn commits(effects: &[Effect]) -> bool {
    let offsets = records(effects).filter(|record| matches!(record, group::Record::Offset(..)));
    offsets.count() == PARTITIONS_PER_MEMBER
}
