//! Offsets committed in open transactions.

use std::collections::BTreeMap;

use super::{Committed, Offsets, TopicPartition};
use crate::trace::{Digest, Digester, digest_fields};

/// The pending offsets of each partition, in the order of their commits.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Open(BTreeMap<TopicPartition, Vec<Pending>>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Pending {
    producer_id: i64,
    /// `None` if a later commit has taken effect, so this offset never will.
    committed: Option<Committed>,
}

digest_fields!(Pending: producer_id, committed);

impl Digest for Open {
    fn add_to(&self, digester: &mut Digester) {
        digester.add(&self.0);
    }
}

impl Open {
    pub(super) fn has(&self, topic: &str, partition: i32) -> bool {
        self.0.contains_key(&TopicPartition { topic: topic.into(), partition })
    }

    /// Returns each partition that an open transaction may change.
    pub(super) fn partitions(&self) -> impl Iterator<Item = &TopicPartition> {
        self.0.keys()
    }

    pub(super) fn add(&mut self, at: &TopicPartition, producer_id: i64, committed: Committed) {
        let pending = self.0.entry(at.clone()).or_default();
        pending.retain(|one| one.producer_id != producer_id);
        pending.push(Pending { producer_id, committed: Some(committed) });
    }

    /// Makes a partition count as open, even if it has no pending offset.
    pub(super) fn mark(&mut self, at: &TopicPartition) {
        self.0.entry(at.clone()).or_default();
    }

    /// Discards pending offsets that precede a commit without a transaction.
    pub(super) fn supersede(&mut self, at: &TopicPartition) {
        if let Some(pending) = self.0.get_mut(at) {
            for one in pending {
                one.committed = None;
            }
        }
    }

    pub(super) fn forget(&mut self, at: &TopicPartition) {
        self.0.remove(at);
    }

    /// Removes the producer's pending offsets, and returns those that take effect.
    pub(super) fn end(
        &mut self,
        producer_id: i64,
        committed: bool,
    ) -> Vec<(TopicPartition, Committed)> {
        let mut ended = Vec::new();
        self.0.retain(|at, pending| {
            if let Some(index) = pending.iter().position(|one| one.producer_id == producer_id) {
                let one = pending.remove(index);
                if let Some(offset) = one.committed.filter(|_| committed) {
                    for earlier in &mut pending[..index] {
                        earlier.committed = None;
                    }
                    ended.push((at.clone(), offset));
                }
            }
            !pending.is_empty()
        });
        ended
    }
}

impl Offsets {
    pub(super) fn change_open(&mut self, change: impl FnOnce(&mut Open)) {
        if let Some(open) = &mut self.open {
            change(open);
            if open.0.is_empty() {
                self.open = None;
            }
        }
    }

    /// Whether an open transaction may change the partition's offset.
    pub(super) fn is_open(&self, at: &TopicPartition) -> bool {
        self.open.as_ref().is_some_and(|open| open.0.contains_key(at))
    }
}
