//! Checks a leader's acknowledgements of `DeleteRecords`, its deletions of remote segments, and the
//! replicas that it adds to the ISR, against the log start offsets in their fetches.

use std::collections::HashMap;

use kraftig_spec::partition::Known;
use kraftig_spec::partition::client_trace::{Partition, Topic};
use kraftig_spec::types::{NodeId, Offset};

use super::elections::Deletion;
use super::{Rule, Watched};
use crate::partition::{Key, Running};
use crate::{Deviation, broker_trace};

/// The offset in a request that means the high watermark.
const HIGH_WATERMARK: Offset = Offset(-1);

/// What a process has received about log start offsets.
#[derive(Default)]
pub(super) struct Deletions {
    pending: HashMap<u64, Pending>,
    /// The highest log start offset in the fetches of each follower.
    reported: HashMap<(NodeId, Partition), Offset>,
}

/// A request without a response.
struct Pending {
    offsets: Vec<(Partition, Offset)>,
    /// The metadata with which its replicas have led since its arrival, with their numbers.
    states: Vec<(u64, Known)>,
}

impl Deletions {
    pub(super) fn arrived(&mut self, number: u64, offsets: &[(Partition, Offset)]) {
        self.pending.insert(number, Pending { offsets: offsets.to_vec(), states: Vec::new() });
    }

    /// Whether a request in progress deletes the records of a partition below `start`.
    pub(super) fn requests(&self, name: &Partition, start: Offset) -> bool {
        let mut offsets = self.pending.values().flat_map(|pending| &pending.offsets);
        offsets.any(|(it, offset)| it == name && (start <= *offset || *offset == HIGH_WATERMARK))
    }

    /// Adds the current metadata of a replica to the requests for it, if it leads.
    pub(super) fn add_state(&mut self, number: u64, name: &Partition, running: &Running) {
        for pending in self.pending.values_mut() {
            if running.replica.is_leader() && pending.offsets.iter().any(|(it, _)| it == name) {
                pending.states.push((number, running.replica.known().clone()));
            }
        }
    }

    pub(super) fn reported(&mut self, follower: NodeId, starts: &[(Partition, Offset)]) {
        for (partition, start) in starts {
            let highest = self.reported.entry((follower, partition.clone())).or_default();
            *highest = (*highest).max(*start);
        }
    }

    fn start_of(&self, follower: NodeId, watched: &Watched) -> Offset {
        let (topic_id, index) = watched.key;
        let partitions = [(Topic::Id(topic_id), index), watched.name.clone()].into_iter();
        let starts = partitions.filter_map(|it| self.reported.get(&(follower, it)).copied());
        starts.max().unwrap_or_default()
    }

    /// Checks a follower that a leader is about to add to the ISR.
    pub(super) fn check_join(
        &self,
        follower: NodeId,
        watched: &Watched,
        running: &Running,
    ) -> Result<(), Deviation> {
        let start = running.log.as_ref().map_or(Offset::ZERO, |log| log.start);
        if start == Offset::ZERO {
            return Ok(());
        }
        let reported = self.start_of(follower, watched);
        Rule::JoinsWithLeadersStart.require(start <= reported, || {
            format!("the log starts at {start}, and that of {follower}, which joins, at {reported}")
        })
    }

    /// Checks the offset below which a leader deletes remote segments. It is read before the lock
    /// of that decision, so it may be from the previous metadata.
    pub(super) fn check_low_watermark(
        &self,
        start: Offset,
        watched: &Watched,
        running: &Running,
    ) -> Result<(), Deviation> {
        let has_start = |id: &NodeId| {
            let is_own = *id == running.replica.id();
            start <= if is_own { watched.reached.start } else { self.start_of(*id, watched) }
        };
        let is_justified = watched.known.iter().flatten().any(|known| {
            known.leader_epoch == running.epoch() && candidates(known).iter().all(has_start)
        });
        Rule::RemoteDeletionAwaitsCandidates.require(is_justified, || {
            format!(
                "remote segments are deleted up to {start}, and a replica that can be elected has \
                 not reported that: {:?}",
                running.replica.known()
            )
        })
    }

    /// Checks a response of the node `leader`. Returns the deletions that it acknowledges.
    pub(super) fn responded(
        &mut self,
        leader: NodeId,
        number: u64,
        low_watermarks: &[(Partition, Offset)],
        replicas: &HashMap<u64, Watched>,
    ) -> Result<Vec<(Key, Deletion)>, Deviation> {
        let pending = self.pending.remove(&number).ok_or_else(|| {
            broker_trace::Rule::WellFormed.broken(format!("request {number} has not arrived"))
        })?;
        let mut acknowledged = Vec::new();
        for (name, start) in low_watermarks.iter().filter(|(_, start)| *start > Offset::ZERO) {
            let justified = pending.states.iter().rev().find_map(|(replica, known)| {
                let watched = replicas.get(replica).filter(|watched| watched.name == *name)?;
                let start_of = |id: NodeId| {
                    if id == leader { watched.reached.start } else { self.start_of(id, watched) }
                };
                let has_all = candidates(known).iter().all(|id| *start <= start_of(*id));
                has_all.then_some((watched.key, known))
            });
            Rule::DeletionAwaitsCandidates.require(justified.is_some(), || {
                format!(
                    "{name:?} is acknowledged up to {start}, and a replica that can be elected has \
                     not reported that: {:?}",
                    pending.states.last().map(|(_, known)| known)
                )
            })?;
            acknowledged.extend(justified.map(|(key, known)| {
                let deletion = Deletion {
                    partition: name.clone(),
                    start: *start,
                    leader_epoch: known.leader_epoch,
                    partition_epoch: known.partition_epoch,
                    candidates: candidates(known).to_vec(),
                };
                (key, deletion)
            }));
        }
        Ok(acknowledged)
    }
}

/// Returns the replicas that may be in the ISR, or among the eligible leader replicas.
fn candidates(known: &Known) -> &[NodeId] {
    if known.is_under_min_isr() { &known.replicas } else { &known.isr }
}
