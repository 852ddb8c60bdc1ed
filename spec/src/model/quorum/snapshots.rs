//! Snapshots of committed entries. They are either part of the state, or chosen only when a step
//! depends on them.

use std::ops::RangeInclusive;
use std::rc::Rc;

use super::actions::{Action, Successors, entry_count};
use super::effects::Draft;
use super::state::{Node, World, index, summary};
use super::value::Value;
use crate::quorum::properties::{self, Property};
use crate::quorum::{
    Answer, ElectionState, Event, FetchAnswer, LogSummary, Request, Role, State, requests,
    snapshot_id, step,
};
use crate::types::{Offset, SnapshotId};

/// Whether nodes take snapshots of committed entries at any point, and delete these entries from
/// their logs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Snapshots {
    /// There are no snapshots.
    None,
    /// States contain neither snapshots nor the start of logs. A step that depends on them has an
    /// outcome for each possibility.
    Deferred,
    /// States contain the latest snapshot and the log start offset of each node.
    Stored,
}

impl Snapshots {
    /// All variants, in the order of their encoding.
    pub const ALL: [Self; 3] = [Self::None, Self::Deferred, Self::Stored];
}

impl Node {
    /// The largest offset at which the node may have taken a snapshot.
    fn max_snapshot_end(&self) -> Offset {
        let committed = self.state.high_watermark.unwrap_or_default();
        committed.max(self.known).min(Offset(self.log.len() as i64))
    }

    /// Stores the offset up to which the node may have a snapshot, before its state becomes `after`
    /// with a lower high watermark.
    pub(super) fn update_snapshot_limit(&mut self, after: &State) {
        let max = self.known.max(self.state.high_watermark.unwrap_or_default());
        let high_watermark = after.high_watermark.unwrap_or_default();
        self.known = if max > high_watermark { max } else { Offset::ZERO };
    }

    /// Removes the latest snapshot and the log start offset from the state.
    fn clear_snapshots(&mut self) {
        let flushed = self.state.log.flushed;
        self.state.log = summary(&self.log, SnapshotId::NONE, SnapshotId::NONE, flushed);
    }
}

impl World {
    /// The same nodes without the state that depends on the snapshot model, to compare both models.
    /// For nodes other than leaders, only whether the whole log is flushed remains.
    #[must_use]
    pub fn without_snapshots(mut self) -> Self {
        for node in &mut self.nodes {
            let node = Rc::make_mut(node);
            node.clear_snapshots();
            node.known = Offset::ZERO;
            if let Role::Follower { download, .. } = &mut node.state.role {
                *download = None;
            }
            let log = &mut node.state.log;
            if log.flushed < log.end && !matches!(node.state.role, Role::Leader { .. }) {
                log.flushed = Offset::ZERO;
            }
        }
        Self { snapshots: Snapshots::Deferred, ..self }
    }
}

impl Draft {
    fn node(&mut self, node: usize) -> &mut Node {
        Rc::make_mut(&mut self.world.nodes[node])
    }

    /// Takes a snapshot that ends at `end`. It may have been taken earlier, when the node still
    /// knew that these entries are committed.
    fn take_snapshot(&mut self, node: usize, end: Offset) {
        let Node { state, log, .. } = self.node(node);
        if let Some(snapshot) = snapshot_id(state, end) {
            step::<Value>(state, Event::SnapshotTaken { snapshot });
        } else {
            let epoch = log[end.0 as usize - 1].epoch;
            state.log.latest = SnapshotId { end, epoch };
        }
    }

    /// The outcome without a crash.
    fn step_without_crash(self, node: usize, event: &Event<Value>) -> Self {
        self.outcomes(node, event).pop().map_or(self, |(complete, _)| complete)
    }

    /// The outcomes of a power loss at `node`: the number of entries that the log keeps and, with
    /// deferred snapshots, the end of the latest snapshot.
    pub(super) fn crashes(
        &self,
        node: usize,
        election: ElectionState,
        keeps: RangeInclusive<usize>,
    ) -> Vec<(Self, u8, Offset)> {
        let actor = &self.world.nodes[node];
        let deferred = self.world.snapshots == Snapshots::Deferred;
        let is_undecided = deferred && actor.state.log.latest.is_none();
        let max = if is_undecided { actor.max_snapshot_end() } else { Offset::ZERO };
        let mut outcomes: Vec<(Self, u8, Offset)> = Vec::new();
        for end in (0..=max.0).map(Offset) {
            let mut with_snapshot = self.clone();
            if end > Offset::ZERO {
                with_snapshot.take_snapshot(node, end);
            }
            for keeps in keeps.clone() {
                let mut restarted = with_snapshot.clone();
                restarted.crash(node, election, keeps);
                if deferred {
                    restarted.node(node).clear_snapshots();
                    // The entries in the snapshot are restored, whether or not the log kept them.
                    let after = &restarted.world.nodes[node];
                    if outcomes.iter().any(|(it, ..)| it.world.nodes[node] == *after) {
                        continue;
                    }
                }
                outcomes.push((restarted, entry_count(keeps), end));
            }
        }
        outcomes
    }
}

impl Successors<'_> {
    /// Adds the snapshots of any committed part of the log, and the deletion of entries that a
    /// snapshot contains.
    pub(super) fn snapshots(&mut self, node: usize) {
        match self.world.snapshots {
            Snapshots::None => {}
            Snapshots::Stored => self.stored_snapshots(node),
            Snapshots::Deferred => {
                self.check_snapshots(node);
                self.clean(node);
            }
        }
    }

    /// Adds the actions of a node whose snapshots are part of the state.
    fn stored_snapshots(&mut self, node: usize) {
        let Node { state, log, .. } = &*self.world.nodes[node];
        let id = state.config.local.id;
        for end in 1..=log.len() {
            let Some(snapshot) = snapshot_id(state, Offset(end as i64)) else { continue };
            let event = Event::SnapshotTaken { snapshot };
            let first = self.found.len();
            self.push_event(node, &event, |_| Action::Snapshot(id, snapshot.end));
            let committed = &self.world.committed;
            if !properties::snapshot_equals_prefix(snapshot, &log[..end], committed) {
                for successor in &mut self.found[first..] {
                    successor.violations |= Property::SnapshotEqualsPrefix.bit();
                }
            }
        }
        // A snapshot may be completed only after a later one was loaded or taken.
        for end in 1..state.log.latest.end.0 {
            let snapshot = SnapshotId { end: Offset(end), epoch: log[end as usize - 1].epoch };
            let event = Event::SnapshotTaken { snapshot };
            self.push_event(node, &event, |_| Action::Snapshot(id, snapshot.end));
        }
        // The core does not know which snapshots exist before the latest one.
        for end in state.log.latest.end.0.max(1)..=log.len() as i64 {
            let to = SnapshotId { end: Offset(end), epoch: log[end as usize - 1].epoch };
            let event = Event::Clean { to };
            self.push_event(node, &event, |crash| Action::Clean(id, to.end, crash));
        }
    }

    /// Checks every snapshot that the node may take now. With deferred snapshots, taking one does
    /// not change the state.
    fn check_snapshots(&mut self, node: usize) {
        let Node { state, log, .. } = &*self.world.nodes[node];
        let id = state.config.local.id;
        for end in 1..=log.len() {
            let Some(snapshot) = snapshot_id(state, Offset(end as i64)) else { continue };
            if !properties::snapshot_equals_prefix(snapshot, &log[..end], &self.world.committed) {
                self.push_violation(
                    Property::SnapshotEqualsPrefix,
                    Action::Snapshot(id, snapshot.end),
                );
            }
        }
    }

    /// Adds the deletion of entries. Its only lasting effect is that the entries of the snapshot
    /// count as flushed. This matters only for leaders: for other nodes, only a crash depends on a
    /// partial flush, and the whole log may have been flushed as well.
    fn clean(&mut self, node: usize) {
        let Node { state, log, .. } = &*self.world.nodes[node];
        let id = state.config.local.id;
        let mut without_snapshot = state.clone();
        for end in (1..=log.len() as i64).map(Offset) {
            let to = SnapshotId { end, epoch: log[end.0 as usize - 1].epoch };
            let event = Event::Clean { to };
            step::<Value>(&mut without_snapshot, event.clone());
            let LogSummary { start, latest, .. } = without_snapshot.log;
            if start.end > latest.end {
                self.push_violation(Property::SnapshotCoversLogStart, Action::Clean(id, end, None));
            }
            let flushes = state.is_leader() && state.log.flushed < end;
            if flushes && end <= self.world.nodes[node].max_snapshot_end() {
                let mut with_snapshot = Draft::new(self.world);
                with_snapshot.take_snapshot(node, end);
                let mut cleaned = with_snapshot.step_without_crash(node, &event);
                cleaned.node(node).clear_snapshots();
                self.push(cleaned, Action::Clean(id, end, None));
            }
        }
    }

    /// A follower is referred to a snapshot and loads it, in one action. This loses no behaviour:
    /// the follower can take its other steps before it starts to load, and the leader can offer the
    /// snapshot later too.
    pub(super) fn load(&mut self, from: usize, leader: usize) {
        let State { role, election, .. } = &self.world.nodes[from].state;
        let (Role::Follower { .. }, Some(to)) = (role, election.leader) else { return };
        if self.world.snapshots != Snapshots::Deferred || index(to) != leader {
            return;
        }
        let leader = &self.world.nodes[index(to)];
        if !leader.state.is_leader() || leader.state.election.epoch != election.epoch {
            return;
        }
        let fetch = requests(&self.world.nodes[from].state).into_iter().find(|(id, _)| *id == to);
        let Some((_, fetch)) = fetch else { return };
        for end in 1..=leader.max_snapshot_end().0 {
            // A follower that needs a snapshot with an early log start also needs it with a later
            // one. As entries before the log start count as flushed, the latest start that does not
            // change the flushed offset represents the earlier ones.
            let flushed = leader.state.log.flushed.0.min(end);
            let offer = (flushed..=end).find_map(|start| self.offer(index(to), &fetch, start, end));
            if let Some(draft) = offer {
                self.load_offered(draft, from, fetch.clone(), Offset(end));
            }
        }
    }

    /// The leader's response if its log starts at `start` and its latest snapshot ends at `end`,
    /// provided that it refers to this snapshot.
    fn offer(&self, leader: usize, fetch: &Request, start: i64, end: i64) -> Option<Draft> {
        let mut draft = Draft::new(self.world);
        if start > 0 {
            draft.take_snapshot(leader, Offset(start));
            let to = draft.world.nodes[leader].state.log.latest;
            draft = draft.step_without_crash(leader, &Event::Clean { to });
        }
        if end > start {
            draft.take_snapshot(leader, Offset(end));
        }
        let draft = draft.step_without_crash(leader, &Event::Requested { request: fetch.clone() });
        let answer = draft.response.as_ref().map(|response| &response.answer);
        matches!(answer, Some(Answer::Fetch(FetchAnswer { snapshot: Some(_), .. })))
            .then_some(draft)
    }

    /// Delivers the responses, chunk by chunk, until the snapshot is complete or the follower sends
    /// another request.
    fn load_offered(&mut self, mut draft: Draft, from: usize, mut request: Request, end: Offset) {
        let id = self.world.nodes[from].id();
        let Some(to) = self.world.nodes[from].state.election.leader else { return };
        loop {
            let Some((_, _, response)) =
                self.responses(&mut draft, index(to), None).into_iter().next()
            else {
                return;
            };
            let event = Event::Answered { from: to, request, response };
            let mut outcomes = draft.outcomes(from, &event);
            let first_request = |(complete, _): &(Draft, _)| {
                let pending = requests(&complete.world.nodes[from].state);
                pending.into_iter().map(|(_, request)| request).next()
            };
            if let Some(chunk @ Request::FetchSnapshot(_)) = outcomes.last().and_then(first_request)
            {
                let Some((complete, _)) = outcomes.pop() else { return };
                draft = complete
                    .step_without_crash(index(to), &Event::Requested { request: chunk.clone() });
                request = chunk;
                continue;
            }
            for (mut draft, crash) in outcomes.into_iter().filter(|(it, _)| it.installed) {
                draft.node(from).clear_snapshots();
                draft.node(index(to)).clear_snapshots();
                self.push(draft, Action::Load(id, to, end, crash));
            }
            return;
        }
    }
}
