//! The state of the replicas that fetch from a leader. It is only for `DescribeQuorum`.

use std::collections::BTreeMap;

use kraftig_spec::quorum::{Fetched, VoterSet};
use kraftig_spec::types::{Epoch, NodeId, Offset, ReplicaKey};

/// An observer that has not fetched for this time is removed, as in Kafka.
const OBSERVER_SILENCE_MS: i64 = 300_000;
/// Maximum number of replicas. Further observers are ignored.
const MAX_REPLICAS: usize = 1024;

/// The state of all replicas of the metadata log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumDescription {
    /// The leader: this node.
    pub leader: NodeId,
    /// The epoch that it leads.
    pub epoch: Epoch,
    /// The high watermark.
    pub high_watermark: Option<Offset>,
    /// Whether the voters are dynamic (`kraft.version` 1).
    pub names_voters: bool,
    /// All voters, including the leader.
    pub voters: Vec<ReplicaDescription>,
    /// The other replicas.
    pub observers: Vec<ReplicaDescription>,
}

/// A replica of the metadata log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaDescription {
    /// The replica. Static voters have no directory.
    pub replica: ReplicaKey,
    /// The log end offset, if known.
    pub end: Option<Offset>,
    /// The time of the last fetch in milliseconds since 1970.
    pub last_fetch_ms: Option<i64>,
    /// The time when it was last caught up with the leader, in milliseconds since 1970.
    pub last_caught_up_ms: Option<i64>,
}

/// The replicas that fetched in the epoch that this node leads.
#[derive(Default)]
pub(super) struct Replicas {
    known: BTreeMap<ReplicaKey, Known>,
}

#[derive(Clone, Copy)]
struct Known {
    at_ms: i64,
    progress: Fetched,
    caught_up_ms: Option<i64>,
}

impl Replicas {
    /// Removes all replicas, at the beginning of an epoch.
    pub(super) fn clear(&mut self) {
        self.known.clear();
    }

    /// Returns the position of a replica.
    pub(super) fn get(&self, replica: ReplicaKey) -> Option<Fetched> {
        self.known.get(&replica).map(|known| known.progress)
    }

    /// Updates the position of a replica after a fetch.
    pub(super) fn fetched(&mut self, replica: ReplicaKey, progress: Fetched, now_ms: i64) {
        let before = self.known.get(&replica).copied();
        if before.is_none() && self.known.len() >= MAX_REPLICAS {
            return;
        }
        let caught_up_ms = match before {
            _ if progress.caught_up == Some(progress.leader_end) => Some(now_ms),
            // It now has everything that the leader had at the previous fetch.
            Some(before) if progress.caught_up != before.progress.caught_up => Some(before.at_ms),
            Some(before) => before.caught_up_ms,
            None => None,
        };
        self.known.insert(replica, Known { at_ms: now_ms, progress, caught_up_ms });
    }

    /// Returns the voters and the active observers. `leader` describes this node.
    pub(super) fn describe(
        &mut self,
        leader: &ReplicaDescription,
        voters: &VoterSet,
        now_ms: i64,
    ) -> (Vec<ReplicaDescription>, Vec<ReplicaDescription>) {
        let describe = |replica, known: Option<&Known>| ReplicaDescription {
            replica,
            end: known.map(|known| known.progress.end),
            last_fetch_ms: known.map(|known| known.at_ms),
            last_caught_up_ms: known.and_then(|known| known.caught_up_ms),
        };
        let local = leader.replica;
        let voter = |key: ReplicaKey| {
            if voters.contains(local) && key.id == local.id {
                return ReplicaDescription { replica: key, ..leader.clone() };
            }
            let is_its = |replica: &ReplicaKey| replica.id == key.id && voters.contains(*replica);
            let its = self.known.iter().filter(|(replica, _)| is_its(replica));
            let latest = its.map(|(_, known)| known).max_by_key(|known| known.at_ms);
            describe(key, latest)
        };
        let described = voters.keys().map(voter).collect();
        self.known.retain(|replica, known| {
            voters.contains(*replica) || now_ms - known.at_ms < OBSERVER_SILENCE_MS
        });
        let observers = self.known.iter();
        let observers =
            observers.filter(|(replica, _)| !voters.contains(**replica) && **replica != local);
        let observers = observers.map(|(replica, known)| describe(*replica, Some(known))).collect();
        (described, observers)
    }
}

#[cfg(test)]
mod tests {
    use kraftig_spec::types::DirectoryId;

    use super::*;

    fn replica(id: i32) -> ReplicaKey {
        ReplicaKey { id: NodeId(id), directory: DirectoryId::ABSENT }
    }

    #[test]
    fn replicas_are_caught_up_or_lag_or_are_removed() {
        let mut replicas = Replicas::default();
        let progress = |replicas: &mut Replicas, now_ms| {
            let leader = ReplicaDescription {
                replica: replica(1),
                end: None,
                last_fetch_ms: None,
                last_caught_up_ms: None,
            };
            let voters = [1, 2, 3].map(NodeId).into();
            let (voters, observers) = replicas.describe(&leader, &voters, now_ms);
            voters
                .into_iter()
                .filter(|voter| voter.replica != replica(1))
                .chain(observers)
                .map(|it| (it.replica.id.0, it.end, it.last_fetch_ms, it.last_caught_up_ms))
                .collect::<Vec<_>>()
        };
        let fetched = |end, leader_end, caught_up: Option<i64>| Fetched {
            end: Offset(end),
            leader_end: Offset(leader_end),
            caught_up: caught_up.map(Offset),
        };
        replicas.fetched(replica(2), fetched(10, 10, Some(10)), 1000);
        replicas.fetched(replica(7), fetched(0, 10, None), 1000);
        let two = (2, Some(Offset(10)), Some(1000), Some(1000));
        let three = (3, None, None, None);
        assert_eq!(
            progress(&mut replicas, 1001),
            [two, three, (7, Some(Offset(0)), Some(1000), None)]
        );
        // The observer catches up with the previous fetch, then falls behind.
        replicas.fetched(replica(7), fetched(10, 12, Some(10)), 1100);
        let seven = (7, Some(Offset(10)), Some(1100), Some(1000));
        assert_eq!(progress(&mut replicas, 1101), [two, three, seven]);
        replicas.fetched(replica(7), fetched(11, 13, Some(10)), 1200);
        let seven = (7, Some(Offset(11)), Some(1200), Some(1000));
        assert_eq!(progress(&mut replicas, 1200 + OBSERVER_SILENCE_MS - 1), [two, three, seven]);
        assert_eq!(progress(&mut replicas, 1200 + OBSERVER_SILENCE_MS), [two, three]);
    }

    #[test]
    fn the_number_of_replicas_is_limited() {
        let mut replicas = Replicas::default();
        for id in 0..2 * MAX_REPLICAS as i32 {
            let progress = Fetched { end: Offset(0), leader_end: Offset(1), caught_up: None };
            replicas.fetched(replica(id), progress, 0);
        }
        assert_eq!(replicas.known.len(), MAX_REPLICAS);
    }
}
