//! What a node says about its history in every message, and when two histories differ.
//!
//! Raft relies on two facts: an epoch has one leader, and a leader has all committed records. A
//! disk that is formatted again, restored or cloned can break both. A claim has enough to notice
//! that, without a look at the records.

use kraftig_mutable::mutable;

use super::log_summary::{EpochStart, Position};
use super::lost_majority::is_near;
use crate::types::{Epoch, NodeId, Offset, ReplicaKey};

/// The checksum of the batch with which a leader has begun its epoch. The batch has a timestamp, so
/// two leaders of one epoch have different stamps.
pub type Stamp = u32;

/// The history of a node, as it tells others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claim {
    /// The node.
    pub replica: ReplicaKey,
    /// Its epoch.
    pub epoch: Epoch,
    /// Whether it leads this epoch.
    pub leads: bool,
    /// Its voters.
    pub voters: Vec<NodeId>,
    /// Whether they are from its configuration.
    pub has_static_voters: bool,
    /// The stamp of the first committed batch, if known.
    pub origin: Option<Stamp>,
    /// The end of the records that it knows to be committed.
    pub committed: Position,
    /// The end of its log.
    pub log: Position,
    /// The last epochs of its log, in ascending order. The first may begin earlier than it says.
    pub epochs: Vec<EpochStart>,
    /// The stamps of some epochs.
    pub stamps: Vec<(Epoch, Stamp)>,
    /// For some voters, an offset up to which they have flushed the committed records.
    pub held: Vec<(NodeId, Offset)>,
}

/// Why two nodes must not listen to each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Conflict {
    /// Their first committed records differ.
    Origin,
    /// Their logs have records of two different leaders of this epoch.
    TwoLeaders(Epoch),
    /// One has committed the record before this position. The other has committed another one, or
    /// leads without it.
    Committed(Position),
    /// They are configured with static voters whose majorities need not overlap.
    Voters,
}

impl Conflict {
    /// Whether there are two histories already. Otherwise there could be.
    pub fn is_of_records(self) -> bool {
        self != Self::Voters
    }
}

/// Returns why two nodes must not listen to each other. There is no conflict as long as all disks
/// keep what they have flushed, and all nodes have the same static voters. Either claim may be
/// outdated.
#[mutable]
pub fn conflict(one: &Claim, other: &Claim) -> Option<Conflict> {
    let of_origin = one.origin.zip(other.origin).is_some_and(|(one, other)| one != other);
    let has_other_stamp = |(epoch, stamp): &&(Epoch, Stamp)| {
        other.stamps.iter().any(|theirs| theirs.0 == *epoch && theirs.1 != *stamp)
    };
    if of_origin {
        Some(Conflict::Origin)
    } else if let Some((epoch, _)) = one.stamps.iter().find(has_other_stamp) {
        Some(Conflict::TwoLeaders(*epoch))
    } else if other.contradicts(one) {
        Some(Conflict::Committed(one.committed))
    } else if one.contradicts(other) {
        Some(Conflict::Committed(other.committed))
    } else {
        one.can_decide_without(other).then_some(Conflict::Voters)
    }
}

#[mutable]
impl Claim {
    /// Whether this node cannot have the last record that `other` knows to be committed, although
    /// it would have to.
    fn contradicts(&self, other: &Self) -> bool {
        let record = other.committed;
        if record.end == Offset::ZERO {
            return false;
        }
        // The recovery from a lost majority skips many epochs, and may give up committed records.
        let has_committed_other = is_near(record.epoch, self.committed.epoch)
            && record.end <= self.committed.end
            && (record.epoch > self.committed.epoch || self.has_other_than(record));
        // A leader of an earlier epoch, or of the record's own, may be older than the commit.
        let must_have_it = self.leads
            && self.epoch >= other.epoch
            && self.epoch > record.epoch
            && is_near(record.epoch, self.epoch);
        has_committed_other
            || must_have_it && (self.log.end < record.end || self.has_other_than(record))
    }

    /// Whether the log is known to have a record of another epoch in this place.
    fn has_other_than(&self, record: Position) -> bool {
        match self.epochs.iter().rfind(|known| known.start < record.end) {
            Some(known) => record.end <= self.log.end && known.epoch != record.epoch,
            None => self.epochs.first().is_some_and(|first| first.epoch < record.epoch),
        }
    }

    /// Whether both are static voters, and a majority of the one's voters can be disjoint from a
    /// majority of the other's.
    fn can_decide_without(&self, other: &Self) -> bool {
        let votes = |it: &Self| it.has_static_voters && it.voters.contains(&it.replica.id);
        let common = self.voters.iter().filter(|id| other.voters.contains(id)).count();
        let needed = |it: &Self| {
            let only_its_own = it.voters.len().saturating_sub(common);
            (it.voters.len() / 2 + 1).saturating_sub(only_its_own)
        };
        votes(self) && votes(other) && needed(self) + needed(other) <= common
    }

    /// Returns the offset up to which a voter is known to have flushed the committed records.
    pub(super) fn held_by(&self, voter: NodeId) -> Offset {
        self.held.iter().find(|(id, _)| *id == voter).map_or(Offset::ZERO, |(_, end)| *end)
    }
}
