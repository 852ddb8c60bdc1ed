//! The groups of one partition of `__consumer_offsets`, and what clients may see of them.

#[cfg(all(test, not(feature = "model")))]
mod tests;

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::event::{Answer, Commit, CommitAnswer, ConsumerAnswer, Effect, Event};
use super::offsets::{self, Replaced};
use super::options::Options;
use super::record::Record;
use super::share;
use super::state::{Context, Group, Text};
use super::step::{self, Step};
use super::without_records::try_step;
use crate::coordinator::Kind;

/// The groups of a partition. Steps see all earlier records. [Reads](Self::read) see only
/// committed offsets, but also uncommitted changes of members.
#[derive(Debug, Default)]
pub struct Store {
    groups: HashMap<Text, Group>,
    /// The previous values of offsets whose new values are uncommitted, oldest first.
    replaced: HashMap<Text, Vec<Replaced>>,
    /// Open transactions with offsets, by producer id.
    open: BTreeMap<i64, OpenTransaction>,
    options: Options,
    deleted_share_epoch: i32,
}

#[derive(Debug)]
struct OpenTransaction {
    /// The offset of its first batch.
    first: i64,
    groups: BTreeSet<Text>,
}

/// The result of a step.
#[derive(Debug, PartialEq, Eq)]
pub struct Decision {
    /// The effects, in order.
    pub effects: Vec<Effect>,
    /// When its responses may be sent.
    pub kind: Kind,
}

impl Store {
    /// Returns the groups by id, including their uncommitted changes.
    pub fn groups(&self) -> &HashMap<Text, Group> {
        &self.groups
    }

    /// Sets the options of the following steps.
    pub fn set_options(&mut self, options: Options) {
        self.options = options;
    }

    /// Returns the highest epoch of the share groups that were deleted, as far as the log had their
    /// records at the load. It is the value for [`share::Settings::deleted_epoch`].
    pub fn deleted_share_epoch(&self) -> i32 {
        self.deleted_share_epoch
    }

    /// Applies a record from the log.
    pub fn replay(&mut self, id: Text, record: &Record) {
        let group = self.groups.entry(id).or_default();
        note_deletion(&mut self.deleted_share_epoch, group, |group| step::replay(group, record));
    }

    /// Applies a record of a producer's transaction. `offset` is that of its batch in the log.
    pub fn replay_pending(&mut self, producer_id: i64, offset: i64, id: &Text, record: &Record) {
        offsets::replay_pending(self.groups.entry(id.clone()).or_default(), producer_id, record);
        let new = || OpenTransaction { first: offset, groups: BTreeSet::new() };
        self.open.entry(producer_id).or_insert_with(new).groups.insert(id.clone());
    }

    /// Whether a marker at `offset` ends an open transaction. A coordinator may be notified of a
    /// marker that it has loaded already, and must not end the producer's next transaction.
    pub fn is_ended_by(&self, producer_id: i64, offset: i64) -> bool {
        self.open.get(&producer_id).is_some_and(|open| open.first <= offset)
    }

    /// Applies the marker at `offset`.
    pub fn end_transaction(&mut self, producer_id: i64, offset: i64, is_committed: bool) {
        if !self.is_ended_by(producer_id, offset) {
            return;
        }
        for id in self.open.remove(&producer_id).into_iter().flat_map(|open| open.groups) {
            if let Some(group) = self.groups.get_mut(&id) {
                for replaced in self.replaced.get_mut(&id).into_iter().flatten() {
                    replaced.note_transactions(&group.offsets);
                }
                offsets::end_transaction(group, producer_id, is_committed);
                if group.is_gone() {
                    self.groups.remove(&id);
                }
            }
        }
    }

    /// Removes the groups that the replayed records have deleted.
    pub fn remove_deleted(&mut self) {
        self.groups.retain(|_, group| !group.is_gone());
    }

    /// Starts to serve a group: see [`start`](super::start).
    pub fn start(&mut self, id: &str, context: Context<'_>) -> Vec<Effect> {
        let start = |group| step::start_with_options(group, context, self.options);
        self.groups.get_mut(id).map_or_default(start)
    }

    /// Applies an event to a group.
    pub fn step(&mut self, id: &Text, context: Context<'_>, event: Event) -> Decision {
        let options = self.options;
        let (effects, replaced) = self.change(id, |group| {
            let mut step =
                Step { options, replaced: Some(Vec::new()), ..Step::new(group, context) };
            step.handle(event);
            (step.effects, step.replaced)
        });
        if let Some(replaced) = replaced.filter(|replaced| !replaced.is_empty()) {
            match self.replaced.get_mut(id) {
                Some(earlier) => earlier.extend(replaced),
                None => _ = self.replaced.insert(id.clone(), replaced),
            }
        }
        Decision { effects, kind: Kind::Response }
    }

    /// Applies an event while the log lacks replicas. Returns `None` and changes nothing if that
    /// needs a record: members continue to consume, but can neither join nor commit.
    pub fn step_read_only(
        &mut self,
        id: &Text,
        context: Context<'_>,
        event: &Event,
    ) -> Option<Decision> {
        let options = self.options;
        let effects = self.change(id, |group| try_step(group, context, options, event.clone()))?;
        let keeps_alive = effects.iter().all(|effect| match effect {
            Effect::Answer(_, answer) => grants_nothing(event, answer),
            _ => true,
        });
        Some(Decision { effects, kind: if keeps_alive { Kind::KeepAlive } else { Kind::Response } })
    }

    /// Validates offsets of a transaction: see
    /// [`commit_in_transaction`](super::commit_in_transaction).
    pub fn commit_in_transaction(
        &self,
        id: &str,
        context: Context<'_>,
        commit: Commit,
    ) -> (CommitAnswer, Vec<Record>) {
        let absent = Group::default();
        let group = self.groups.get(id).unwrap_or(&absent);
        offsets::validate_in_transaction(group, context, self.options, commit)
    }

    /// Makes the offsets of all steps visible, because their records are committed.
    pub fn all_committed(&mut self) {
        self.replaced.clear();
    }

    /// Reads a group, or `None` if it does not exist. It has only offsets whose records are
    /// committed, because a consumer must not start from an offset that may get lost.
    pub fn read<T>(&self, id: &str, read: impl FnOnce(Option<&Group>) -> T) -> T {
        let group = self.groups.get(id);
        let Some(replaced) = self.replaced.get(id) else { return read(group) };
        let mut committed = group.cloned().unwrap_or_default();
        for replaced in replaced.iter().rev() {
            replaced.restore(&mut committed.offsets);
        }
        read(Some(&committed).filter(|group| !group.is_gone()))
    }

    /// Changes a group, which is stored only while it exists.
    fn change<T>(&mut self, id: &Text, change: impl FnOnce(&mut Group) -> T) -> T {
        if let Some(group) = self.groups.get_mut(id) {
            let result = note_deletion(&mut self.deleted_share_epoch, group, change);
            if group.is_gone() {
                self.groups.remove(id);
            }
            return result;
        }
        let mut group = Group::default();
        let result = change(&mut group);
        if !group.is_gone() {
            self.groups.insert(id.clone(), group);
        }
        result
    }
}

/// Changes a group. If that deletes a share group, `highest` is raised to its epoch.
fn note_deletion<T>(
    highest: &mut i32,
    group: &mut Group,
    change: impl FnOnce(&mut Group) -> T,
) -> T {
    let epoch = group.share().map_or(0, |share| share.epoch);
    let result = change(group);
    if epoch > *highest && group.share().is_err() {
        *highest = epoch;
    }
    result
}

/// Whether a response acknowledges no write, and gives its member neither an epoch nor a partition.
/// Any other may depend on an uncommitted record even if its step has none: a repeated request
/// finds the result of the first one.
fn grants_nothing(event: &Event, answer: &Answer) -> bool {
    match (event, answer) {
        (Event::Heartbeat(..) | Event::SettleOffsets(_), _) => true,
        (Event::ConsumerHeartbeat(_, request), Answer::ConsumerHeartbeat(Ok(response))) => {
            let ConsumerAnswer { epoch, assignment, .. } = response;
            let has_same_partitions = assignment.is_none() || *assignment == request.owned;
            request.epoch > 0 && *epoch == request.epoch && has_same_partitions
        }
        (
            Event::Share(share::Event::Heartbeat(_, request)),
            Answer::Share(share::Answer::Heartbeat(Ok(response))),
        ) => request.epoch > 0 && response.epoch == request.epoch && response.assignment.is_none(),
        (Event::StreamsHeartbeat(_, request), Answer::StreamsHeartbeat(Ok(response))) => {
            request.epoch > 0 && response.epoch == request.epoch && response.tasks.is_none()
        }
        (Event::DeleteOffsets(_, partitions), _) => partitions.is_empty(),
        _ => false,
    }
}
