//! When a partition of a session is idle, and what that means for the lag of a follower.

use kraftig_mutable::mutable;

use crate::partition::lag::Seen;
use crate::types::Offset;

/// A successful read of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Visit {
    /// The offset that the client requests.
    pub offset: Offset,
    /// The high watermark at the read.
    pub high_watermark: Offset,
    /// Whether the response would contain the partition.
    pub is_returned: bool,
    /// Whether the next read may differ without a change of the partition: its records are pending,
    /// or the consumer may be redirected to its rack.
    pub is_provisional: bool,
}

#[mutable]
impl Visit {
    /// Returns whether the partition has nothing for the client until it changes.
    ///
    /// Below the high watermark, records may have been left out of a full response. Above it, a
    /// follower waits for a commit, of which it [may not be notified](super::Subscriber).
    #[inline]
    pub fn is_idle(self) -> bool {
        !self.is_returned && !self.is_provisional && self.offset == self.high_watermark
    }
}

/// Returns whether a leader can do without the fetches of a follower. One that is not in the ISR
/// joins it only by a fetch.
#[mutable]
pub fn follower_may_idle(seen: Seen, is_in_sync: bool, leader_end: Offset) -> bool {
    is_in_sync && seen.end == leader_end
}

/// Returns whether the fetches of its session still show that an idle follower is caught up. If
/// not, the leader stores [`seen_while_idle`], and only fetches that it sees count from then on.
#[inline]
#[mutable]
pub fn stays_idle(seen: Seen, leader_end: Offset) -> bool {
    seen.end == leader_end
}

/// Returns what the leader would know of an idle follower if it had seen each fetch. The last one
/// of the session was at `fetched_at_ms`.
#[mutable]
pub fn seen_while_idle(seen: Seen, fetched_at_ms: i64) -> Seen {
    seen.fetched(seen.end, seen.end, seen.at_ms.max(fetched_at_ms))
}

/// Returns whether time alone can change the ISR or the high watermark of a leader. Otherwise its
/// periodic checks pause until its next step. `in_sync` has the followers in the ISR.
#[mutable]
pub fn needs_lag_check(
    mut in_sync: impl Iterator<Item = Seen>,
    high_watermark: Offset,
    leader_end: Offset,
) -> bool {
    high_watermark < leader_end || in_sync.any(|seen| seen.end < leader_end)
}
