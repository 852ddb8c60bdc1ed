//! Offsets that are not final: their records are uncommitted, or part of a producer's open
//! transaction.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use kraftig_spec::group::{
    self, Answer, Commit, Committed, Event, Group, Record, Text, TopicPartition,
};
use kraftig_spec::producer::Guard;
use kraftig_wire::ErrorCode;
use kraftig_wire::batch::BatchBuilder;

use super::records::{self, Encoder};
use super::state::Groups;
use crate::coordinator::runtime::{EndedTransaction, Output, Reply};

/// The offsets of all groups of a partition that are not final.
#[derive(Debug, Default)]
pub(super) struct PendingOffsets {
    /// The previous values of offsets whose new values are uncommitted. `OffsetFetch` returns
    /// these, because a consumer must not start from an offset that may get lost.
    replaced: HashMap<Text, Vec<(TopicPartition, Option<Committed>)>>,
    /// Open transactions with group offsets, by producer id.
    open: BTreeMap<i64, OpenTransaction>,
}

/// An open transaction that commits group offsets.
#[derive(Debug)]
struct OpenTransaction {
    /// The offset of its first batch.
    first: i64,
    groups: BTreeSet<Text>,
}

/// The producer of a transaction that commits offsets.
#[derive(Clone, Copy, Debug)]
pub(super) struct Writer {
    pub(super) id: i64,
    pub(super) epoch: i16,
    /// The guard that the log checks before it opens the transaction.
    pub(super) guard: Option<Guard>,
}

impl PendingOffsets {
    /// Stores the current values of the offsets that an event may replace.
    pub(super) fn retain_replaced(&mut self, id: &Text, group: &Group, event: &Event) {
        let current =
            |at: &TopicPartition| (at.clone(), group.offsets.get(&at.topic, at.partition).cloned());
        match event {
            Event::Commit(_, commit) if !commit.offsets.is_empty() => {
                let current = commit.offsets.iter().map(|offset| current(&offset.partition));
                self.replaced.entry(id.clone()).or_default().extend(current);
            }
            Event::DeleteOffsets(_, partitions) if !partitions.is_empty() => {
                let current = partitions.iter().map(current);
                self.replaced.entry(id.clone()).or_default().extend(current);
            }
            _ => {}
        }
    }

    /// Called when all records are committed.
    pub(super) fn committed(&mut self) {
        self.replaced.clear();
    }
}

impl Groups {
    /// Reads a group with its committed offsets, or `None` if it does not exist.
    pub(super) fn read<T>(&self, id: &str, read: impl FnOnce(Option<&Group>) -> T) -> T {
        let group = self.by_id.get(id);
        let Some(replaced) = self.pending_offsets.replaced.get(id) else { return read(group) };
        let mut committed = group.cloned().unwrap_or_default();
        for (at, previous) in replaced.iter().rev() {
            committed.offsets.restore(at, previous.as_ref());
        }
        read(Some(&committed).filter(|group| !group.is_gone()))
    }

    /// Commits offsets in a producer's transaction, as a batch of that producer.
    pub(super) fn commit_in_transaction(
        &mut self,
        id: Text,
        commit: Commit,
        producer: Writer,
        reply: Reply<Answer>,
        output: &mut Output<Self>,
    ) {
        if output.lacks_replicas() {
            return;
        }
        let max_step_bytes = output.journal.max_step_bytes();
        let fits = |records: &[Record]| records::size_of_all(&id, records) <= max_step_bytes;
        let image = self.shared.image.load();
        let context = image.context(&id, output.now_ms, &fits);
        let absent = Group::default();
        let group = self.by_id.get(&id).unwrap_or(&absent);
        let (answer, records) = group::commit_in_transaction(group, context, commit);
        let answer = Answer::Commit(answer);
        if records.is_empty() {
            return output.respond(reply, answer);
        }
        output.after_append(move |state, output| {
            let Writer { id: producer_id, epoch, guard } = producer;
            let mut batch =
                BatchBuilder::new_transactional(0, -1, output.now_ms, producer_id, epoch);
            let mut encoder = Encoder::new();
            for record in &records {
                encoder.push(&mut batch, &id, record);
            }
            match output.journal.append(batch, guard) {
                Ok(offset) => {
                    if let Ok(groups) = &mut *state.lock() {
                        groups.replay_in_transaction(producer_id, offset, &id, &records);
                    }
                    output.respond(reply, answer);
                    Ok(())
                }
                // The producer was fenced, or its transaction has ended in the meantime. Other
                // requests are not affected.
                Err(error @ (ErrorCode::INVALID_PRODUCER_EPOCH | ErrorCode::INVALID_TXN_STATE)) => {
                    // The caller may have disconnected.
                    let _ = reply.send(Err(error));
                    Ok(())
                }
                Err(error) => Err(error),
            }
        });
    }

    /// Applies records of a producer's transaction that are in the log at `offset`.
    pub(super) fn replay_in_transaction(
        &mut self,
        producer_id: i64,
        offset: i64,
        id: &Text,
        records: &[Record],
    ) {
        let group = self.by_id.entry(id.clone()).or_default();
        for record in records {
            group::replay_pending(group, producer_id, record);
        }
        let new = || OpenTransaction { first: offset, groups: BTreeSet::new() };
        let open = self.pending_offsets.open.entry(producer_id).or_insert_with(new);
        open.groups.insert(id.clone());
    }

    /// Applies the marker that ends a producer's transaction. A late notification about an earlier
    /// transaction has no effect.
    pub(super) fn end_transaction(&mut self, ended: EndedTransaction) {
        let EndedTransaction { producer_id, is_committed, offset } = ended;
        let open = &mut self.pending_offsets.open;
        if open.get(&producer_id).is_none_or(|open| offset < open.first) {
            return;
        }
        for id in open.remove(&producer_id).into_iter().flat_map(|open| open.groups) {
            if let Some(group) = self.by_id.get_mut(&id) {
                group::end_transaction(group, producer_id, is_committed);
                if group.is_gone() {
                    self.by_id.remove(&id);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use kraftig_spec::group::replay;
    use kraftig_spec::types::TopicId;

    use super::*;
    use crate::coordinator::groups::Shared;
    use crate::coordinator::groups::tests::config;
    use crate::coordinator::runtime::StateMachine as _;

    fn groups() -> Groups {
        Groups::new(&Arc::new(Shared::new(config().groups)), 0)
    }

    fn at() -> TopicPartition {
        TopicPartition { topic: "t".into(), partition: 0 }
    }

    fn committed(offset: i64) -> Committed {
        Committed {
            offset,
            leader_epoch: -1,
            metadata: Text::default(),
            since: 0,
            expires: None,
            topic_id: TopicId::default(),
        }
    }

    #[test]
    fn offsets_are_read_when_they_are_committed() {
        let mut groups = groups();
        let read =
            |groups: &Groups| groups.read("g", |group| Some(group?.offsets.get("t", 0)?.offset));
        for offset in [1, 2] {
            let group = groups.by_id.entry("g".into()).or_default();
            replay(group, &Record::Offset(at(), Some(committed(offset))));
        }
        assert_eq!(read(&groups), Some(2));
        // Two commits are uncommitted.
        let before = |offset| (at(), Some(committed(offset)));
        groups.pending_offsets.replaced.insert("g".into(), vec![before(0), before(1)]);
        assert_eq!(read(&groups), Some(0));
        // The first commit of the partition.
        groups.pending_offsets.replaced.insert("g".into(), vec![(at(), None), before(1)]);
        assert_eq!(read(&groups), None);
        assert!(groups.read("g", |group| group.is_none()), "there is no such group yet");
        groups.committed();
        assert_eq!(read(&groups), Some(2));
    }

    #[test]
    fn an_open_transaction_is_visible_while_the_first_offset_is_uncommitted() {
        let mut groups = groups();
        let record = |offset| Record::Offset(at(), Some(committed(offset)));
        groups.replay_in_transaction(9, 0, &"g".into(), &[record(1)]);
        replay(groups.by_id.get_mut("g").unwrap(), &record(2));
        groups.pending_offsets.replaced.insert("g".into(), vec![(at(), None)]);
        let is_unstable = |group: Option<&Group>| {
            group.unwrap().offsets.fetch("t", TopicId::default(), 0, true).is_err()
        };
        assert!(groups.read("g", is_unstable));
    }
}
