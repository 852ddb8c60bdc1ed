//! The committed offsets of a group, and the replay of their records.

use super::open::Open;
use crate::group::{Error, Group, Kind, Record, Text};
use crate::trace::digest_fields;
use crate::types::TopicId;

/// A partition, identified by its topic's name as in the records of committed offsets.
#[derive(
    Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize,
)]
pub struct TopicPartition {
    /// The topic's name.
    pub topic: Text,
    /// The partition's number.
    pub partition: i32,
}

/// The committed offset of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Committed {
    /// The offset of the next record to read.
    pub offset: i64,
    /// The leader epoch of the preceding record, or -1.
    pub leader_epoch: i32,
    /// Metadata of the client's own.
    pub metadata: Text,
    /// The time of the commit, in milliseconds since 1970.
    pub since: i64,
    /// The expiration time, if an old client has set one.
    pub expires: Option<i64>,
    /// The topic's id; zero if unknown.
    pub topic_id: TopicId,
}

impl Committed {
    /// Whether the offset may belong to the topic with this id. If one of the ids is unknown, the
    /// name decides.
    pub(super) fn is_of(&self, id: TopicId) -> bool {
        self.topic_id == id || self.topic_id.0.is_zero() || id.0.is_zero()
    }
}

/// An open transaction may change the offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Unstable;

/// The committed offsets of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Offsets {
    /// Sorted by name. There are thousands of groups with a few topics each, for which a sorted
    /// list takes a fraction of a tree's memory.
    pub(super) topics: Vec<Topic>,
    /// The pending offsets of open transactions.
    pub(super) open: Option<Box<Open>>,
    /// Whether the log has had offsets of a transaction.
    pub(super) is_transactional: bool,
}

/// The committed offsets of a topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Topic {
    pub(super) name: Text,
    /// Sorted by partition number.
    pub(super) partitions: Vec<(i32, Committed)>,
}

// The traces of earlier releases lack the last field.
digest_fields!(Offsets: topics, open; except is_transactional);
digest_fields!(Topic: name, partitions);

impl Offsets {
    /// Whether there are neither committed nor pending offsets.
    pub fn is_empty(&self) -> bool {
        self.topics.is_empty() && self.open.is_none()
    }

    /// Returns the committed offset of a partition.
    pub fn get(&self, topic: &str, partition: i32) -> Option<&Committed> {
        let topic = &self.topics[self.topic(topic).ok()?];
        let at = topic.partition(partition).ok()?;
        Some(&topic.partitions[at].1)
    }

    /// Returns the committed offset of a partition of the topic with this `id`, not of another
    /// topic of the same name. With `stable`, an offset that an open transaction may replace is an
    /// error.
    pub fn fetch(
        &self,
        topic: &str,
        id: TopicId,
        partition: i32,
        stable: bool,
    ) -> Result<Option<&Committed>, Unstable> {
        if stable && self.open.as_ref().is_some_and(|open| open.has(topic, partition)) {
            return Err(Unstable);
        }
        Ok(self.get(topic, partition).filter(|committed| committed.is_of(id)))
    }

    /// Returns the topics in order of their names, with their partitions in order.
    pub fn iter(&self) -> impl Iterator<Item = (&Text, &[(i32, Committed)])> {
        self.topics.iter().map(|topic| (&topic.name, &topic.partitions[..]))
    }

    pub(super) fn topic(&self, name: &str) -> Result<usize, usize> {
        self.topics.binary_search_by(|topic| (*topic.name).cmp(name))
    }

    fn set(&mut self, at: &TopicPartition, committed: Committed) {
        let topic = match self.topic(&at.topic) {
            Ok(topic) => topic,
            Err(place) => {
                let topic = Topic { name: at.topic.clone(), partitions: Vec::with_capacity(1) };
                self.topics.insert(place, topic);
                place
            }
        };
        let topic = &mut self.topics[topic];
        match topic.partition(at.partition) {
            Ok(known) => topic.partitions[known].1 = committed,
            Err(place) => topic.partitions.insert(place, (at.partition, committed)),
        }
    }

    fn remove(&mut self, at: &TopicPartition) {
        let Ok(index) = self.topic(&at.topic) else { return };
        let topic = &mut self.topics[index];
        if let Ok(known) = topic.partition(at.partition) {
            topic.partitions.remove(known);
        }
        if topic.partitions.is_empty() {
            self.topics.remove(index);
        }
    }

    /// Restores the previous committed offset of a partition, or its absence. Pending offsets of
    /// transactions do not change.
    pub fn restore(&mut self, at: &TopicPartition, committed: Option<&Committed>) {
        match committed {
            Some(committed) => self.set(at, committed.clone()),
            None => self.remove(at),
        }
    }

    fn replay(&mut self, at: &TopicPartition, committed: Option<&Committed>) {
        if let Some(committed) = committed {
            self.set(at, committed.clone());
            self.change_open(|open| open.supersede(at));
        } else {
            self.remove(at);
            self.change_open(|open| open.forget(at));
        }
    }
}

impl Topic {
    fn partition(&self, number: i32) -> Result<usize, usize> {
        // Partitions are mostly looked up in ascending order while the list is built.
        match self.partitions.last() {
            Some((last, _)) if *last < number => Err(self.partitions.len()),
            _ => self.partitions.binary_search_by_key(&number, |(partition, _)| *partition),
        }
    }
}

impl Group {
    /// Changes the offsets. If a group without members loses its last offset, it becomes an empty
    /// classic group, as in Kafka, until it expires or is deleted.
    fn change_offsets(&mut self, change: impl FnOnce(&mut Offsets)) {
        let existed = !self.is_gone();
        change(&mut self.offsets);
        if existed && self.is_gone() {
            self.kind = Kind::Classic(Box::default());
        }
    }

    /// Whether a request may fetch the group's offsets: it names a member of the consumer protocol
    /// with its current epoch, or no member.
    pub fn may_fetch(&self, member: Option<&str>, epoch: i32) -> Result<(), Error> {
        match &self.kind {
            Kind::Consumer(consumer) => consumer.may_fetch(member, epoch),
            Kind::Streams(streams) => streams.may_fetch(member, epoch),
            Kind::None | Kind::Classic(_) | Kind::Other(_) | Kind::Share(_) => Ok(()),
        }
    }
}

/// Applies a committed offset from the log, or the deletion of one.
pub(in crate::group) fn replay(
    group: &mut Group,
    at: &TopicPartition,
    committed: Option<&Committed>,
) {
    group.change_offsets(|offsets| offsets.replay(at, committed));
}

/// Applies a record that was written in a transaction. An offset takes effect only with the
/// transaction's marker.
pub fn replay_pending(group: &mut Group, producer_id: i64, record: &Record) {
    match record {
        Record::Offset(at, Some(committed)) => {
            group.offsets.is_transactional = true;
            group.offsets.open.get_or_insert_default().add(at, producer_id, committed.clone());
        }
        record => crate::group::replay(group, record),
    }
}

/// Applies the marker of a producer's transaction. It does not change groups for which the producer
/// has committed no offsets.
pub fn end_transaction(group: &mut Group, producer_id: i64, committed: bool) {
    group.change_offsets(|offsets| {
        let mut ended = Vec::new();
        offsets.change_open(|open| ended = open.end(producer_id, committed));
        for (at, committed) in ended {
            offsets.set(&at, committed);
        }
    });
}
