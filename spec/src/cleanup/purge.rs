//! Purges: the removal of tombstones and transaction markers, and the followers that miss them.
//!
//! A tombstone cancels the earlier records of its key, and a marker ends the transaction of the
//! records before it. A compaction removes them last, when those records are gone from its own log.
//! A follower that ends below them may still have the records. If it continued, a deleted key would
//! return, or another marker would decide the transaction.

use kraftig_mutable::mutable;
use serde::{Deserialize, Serialize};

use crate::partition::{Effect, Log, Replica, Role};
use crate::types::{Epoch, NodeId, Offset};

/// How far a log may lack tombstones and markers, because it has purged them, or the log that it
/// has copied. This is stored before the log lacks them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Purged {
    /// The offset after the last of them. During a copy it is beyond the log end offset.
    pub end: Offset,
    /// The leader epoch of the log's last record at the purge, or that of the leader that was
    /// copied. After an unclean election, records of later epochs can have offsets below `end`. It
    /// does not apply to them.
    pub leader_epoch: Epoch,
}

impl Purged {
    /// The value of a log that lacks nothing.
    pub const NOTHING: Self = Self { end: Offset::ZERO, leader_epoch: Epoch(-1) };

    /// Returns the offset below which `log` may lack tombstones and markers.
    pub fn end_in(log: &impl Log) -> Offset {
        let Self { end, leader_epoch } = log.purged();
        if end == Offset::ZERO {
            return end;
        }
        end.min(log.end_of_epoch(leader_epoch).map_or(log.end(), |epoch| epoch.end))
    }
}

/// What a leader tells a follower that ends below its purges. It must be read at the same moment as
/// the records of the response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Purges {
    /// The offset below which the leader's log may lack tombstones and markers.
    pub end: Offset,
    /// The number of purges in this leader epoch. `end` alone would not reveal each of them: a
    /// marker stays as long as a record of its transaction, so it can go after later ones.
    pub count: i32,
}

/// What a replica knows about purges, for its current leader epoch only.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct PurgeState {
    /// The number of purges of its own log.
    pub(crate) count: i32,
    /// Whether it has deleted its log to copy the leader's, and has not appended since.
    pub(crate) has_restarted: bool,
    /// The leader's [`Purges::count`] when it began that copy.
    pub(crate) copies: Option<i32>,
}

#[mutable]
impl Replica {
    /// Returns the offset below which a compaction that begins now may purge.
    ///
    /// Safety does not depend on it. A leader holds purges back so that followers need no new copy,
    /// and so that a copy can finish. It does so only for followers that still fetch, and a broker
    /// that is down therefore delays nothing.
    pub fn purge_limit(&self, log: &impl Log, still_fetches: &dyn Fn(NodeId) -> bool) -> Offset {
        let Role::Leader(leader) = &self.role else { return self.high_watermark };
        let fetching = leader.peers.iter().filter(|(id, _)| still_fetches(**id));
        let slowest = fetching.map(|(_, peer)| peer.end).fold(self.high_watermark, Offset::min);
        let is_copied = slowest < Purged::end_in(log);
        if is_copied { Offset::ZERO } else { slowest }
    }

    /// Returns what has to be stored before the log loses tombstones or markers below `end`. The
    /// caller then replaces the segments and, at the same moment, submits
    /// [`Event::Purged`](crate::partition::Event::Purged).
    pub fn to_store_for_purge(&self, end: Offset, log: &impl Log) -> Option<Purged> {
        // The log may not have been compared with the leader of the known epoch yet. That leader's
        // records could then replace some below `end`, and must not count as purged.
        let leader_epoch = log.last_epoch().unwrap_or(self.known.leader_epoch);
        (Purged::end_in(log) < end).then_some(Purged { end, leader_epoch })
    }

    pub(crate) fn count_purge(&mut self) {
        self.purges.count = self.purges.count.wrapping_add(1);
    }

    /// Returns what the response to a follower's fetch at `offset` has to announce.
    pub fn purges_after(&self, offset: Offset, log: &impl Log) -> Option<Purges> {
        let end = Purged::end_in(log);
        (offset < end).then_some(Purges { end, count: self.purges.count })
    }

    /// Returns whether a follower that ends below the leader's `purges` may append its records.
    /// That is so if it has copied all of its own from this leader since the last purge: it then
    /// has none that a purged tombstone or marker has cancelled. Otherwise it has to restart.
    ///
    /// Such a follower lacks committed records, so it is not in the ISR and cannot be elected.
    pub(crate) fn continues_copy(&mut self, purges: Purges, log: &impl Log) -> bool {
        let state = &mut self.purges;
        // A log whose records were only deleted still knows their open transactions.
        let is_empty = log.local_start() == log.end();
        let is_new = log.end() == Offset::ZERO || state.has_restarted && is_empty;
        let continues = is_new || state.copies == Some(purges.count);
        state.copies = continues.then_some(purges.count);
        state.has_restarted = !continues;
        continues
    }

    /// The copy lacks what the leader's log lacks, and this replica may be the next leader.
    pub(crate) fn inherit_purges(&self, purges: Purges, log: &impl Log, effects: &mut Vec<Effect>) {
        let inherited = Purged { end: purges.end, leader_epoch: self.known.leader_epoch };
        if log.purged() != inherited {
            effects.push(Effect::StorePurged(inherited));
        }
    }
}
