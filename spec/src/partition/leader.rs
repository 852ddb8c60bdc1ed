//! A replica that leads: it serves fetches, maintains the ISR, and advances the high watermark.
//!
//! Functions are named after those of `Partition` in Apache Kafka.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use kraftig_mutable::mutable;

use super::event::{
    AlterFailure, Altered, Answer, Effect, EpochEnd, Fetch, FetchError, IsrMember, Request,
};
use super::state::{Asked, Leader, Log, Peer, Replica, Role};
use crate::types::{NodeId, Offset};

/// The broker epoch of a fetch that has none.
const UNKNOWN: i64 = -1;

#[mutable]
impl Replica {
    pub(super) fn handle_fetch_request(
        &mut self,
        fetch: &Fetch,
        log: &impl Log,
        effects: &mut Vec<Effect>,
    ) {
        let answer = self.serve_follower(fetch, log).unwrap_or_else(Answer::Error);
        effects.push(Effect::Answer(answer));
    }

    fn serve_follower(&mut self, fetch: &Fetch, log: &impl Log) -> Result<Answer, FetchError> {
        self.check_leader_epoch(fetch)?;
        self.check_follower(fetch)?;
        if let Some(diverging) = self.find_divergence(fetch, log)? {
            // The follower's log end offset does not count, because its last records are not those
            // of this leader.
            return Ok(Answer::Diverging(diverging));
        }
        if !(log.start()..=log.end()).contains(&fetch.offset) {
            return Err(FetchError::OutOfRange);
        }
        if fetch.offset < log.local_start() {
            return Err(FetchError::MovedToTieredStorage);
        }
        self.update_follower_state(fetch, fetch.offset);
        Ok(Answer::Records)
    }

    fn check_leader_epoch(&self, fetch: &Fetch) -> Result<(), FetchError> {
        match fetch.leader_epoch.map(|epoch| epoch.cmp(&self.known.leader_epoch)) {
            Some(Ordering::Less) => Err(FetchError::FencedLeaderEpoch),
            Some(Ordering::Greater) => Err(FetchError::UnknownLeaderEpoch),
            Some(Ordering::Equal) | None => Ok(()),
        }
    }

    fn check_follower(&self, fetch: &Fetch) -> Result<(), FetchError> {
        let Role::Leader(leader) = &self.role else {
            return Err(FetchError::NotLeaderOrFollower);
        };
        let is_follower = fetch.from != self.id && self.known.replicas.contains(&fetch.from);
        // A late fetch of a former process is about a log that may not exist any more (KIP-903).
        let latest = leader.peers.get(&fetch.from).map_or(UNKNOWN, |peer| peer.broker_epoch);
        let is_former_process = fetch.broker_epoch != UNKNOWN && fetch.broker_epoch < latest;
        if is_follower && !is_former_process {
            Ok(())
        } else {
            Err(FetchError::NotLeaderOrFollower)
        }
    }

    /// Compares the last epoch of the follower with this log (KIP-101, KIP-279).
    fn find_divergence(
        &self,
        fetch: &Fetch,
        log: &impl Log,
    ) -> Result<Option<EpochEnd>, FetchError> {
        // Records of the current epoch are always from this leader.
        let Some(last) = fetch.last_epoch.filter(|last| *last != self.known.leader_epoch) else {
            return Ok(None);
        };
        let common = log.end_of_epoch(last).ok_or(FetchError::OutOfRange)?;
        let has_diverged = common.epoch != last || common.end < fetch.offset;
        Ok(has_diverged.then_some(common))
    }

    /// Returns whether an accepted fetch shows that the follower has no diverged records. Only then
    /// may the follower [join the ISR](super::Event::Add). Its log begins at `followers_start`.
    ///
    /// Every epoch that this leader has deleted seems to end at its log start offset, so a fetch at
    /// that offset reveals no divergence. The response makes the follower delete all its records.
    /// It must not be elected before that.
    pub fn verifies_log(&self, fetch: &Fetch, followers_start: Offset, log: &impl Log) -> bool {
        let is_empty = fetch.offset <= followers_start.max(Offset::ZERO);
        let is_from_this_leader = fetch.last_epoch.is_none_or(|it| it == self.known.leader_epoch);
        fetch.offset > log.start() || is_empty || is_from_this_leader
    }

    fn update_follower_state(&mut self, fetch: &Fetch, end: Offset) {
        if let Role::Leader(leader) = &mut self.role {
            let peer = Peer { broker_epoch: fetch.broker_epoch, end };
            leader.peers.insert(fetch.from, peer);
        }
    }

    /// Advances the high watermark to the smallest log end offset of all replicas that may be in
    /// the ISR. With fewer than `min.insync.replicas` it does not move (KIP-966).
    pub(super) fn maybe_advance_high_watermark(
        &mut self,
        log: &impl Log,
        joins: &dyn Fn(NodeId) -> bool,
        effects: &mut Vec<Effect>,
    ) {
        let Role::Leader(leader) = &self.role else { return };
        if self.known.is_under_min_isr() {
            return;
        }
        let mut to = log.safe_end();
        for id in self.maximal_isr(leader) {
            let Some(peer) = leader.peers.get(&id) else { return };
            to = to.min(peer.end);
        }
        if to <= self.high_watermark {
            return;
        }
        // Wait for replicas that are about to join the ISR. They could otherwise never catch up
        // with a busy partition.
        for (id, peer) in &leader.peers {
            if peer.end < to && !self.known.isr.contains(id) && joins(*id) {
                to = peer.end;
            }
        }
        self.advance_high_watermark(to, effects);
    }

    /// Returns the other members of the ISR, and of each ISR that the controller may have accepted
    /// (KIP-497).
    pub(crate) fn maximal_isr(&self, leader: &Leader) -> impl Iterator<Item = NodeId> {
        let current = self.known.isr.iter().copied();
        let requested = leader.pending_isr.iter().flat_map(Asked::members);
        current.chain(requested).filter(move |id| *id != self.id)
    }

    /// Requests to add a replica to the ISR if it has caught up.
    pub(super) fn maybe_expand_isr(&mut self, id: NodeId) {
        let Role::Leader(leader) = &mut self.role else { return };
        let known = &self.known;
        let Some(peer) = leader.peers.get(&id) else { return };
        let is_candidate = known.replicas.contains(&id) && !known.isr.contains(&id);
        // The high watermark of a new leader may be behind the committed records, all of which are
        // from before its epoch (KAFKA-7128).
        let has_caught_up = peer.end >= self.high_watermark && peer.end >= leader.start;
        if leader.pending_isr.is_none() && is_candidate && has_caught_up {
            let isr = known.isr.iter().copied().chain([id]);
            leader.request_isr(isr, known.partition_epoch);
        }
    }

    /// Requests to remove replicas from the ISR. They count for the high watermark until the
    /// controller has removed them.
    pub(super) fn maybe_shrink_isr(&mut self, ids: &[NodeId]) {
        let Role::Leader(leader) = &mut self.role else { return };
        let known = &self.known;
        let remains = |id: &NodeId| *id == self.id || !ids.contains(id);
        if leader.pending_isr.is_none() && !known.isr.iter().all(remains) {
            let isr = known.isr.iter().copied().filter(remains);
            leader.request_isr(isr, known.partition_epoch);
        }
    }

    pub(super) fn handle_alter_partition_response(
        &mut self,
        outcome: Result<Altered, AlterFailure>,
    ) {
        let Role::Leader(leader) = &mut self.role else { return };
        let Some(pending) = &mut leader.pending_isr else { return };
        match outcome {
            Ok(altered) => {
                // The response may be for a former leader epoch, or older than the metadata.
                if altered.leader_epoch == self.known.leader_epoch
                    && altered.partition_epoch >= self.known.partition_epoch
                {
                    self.known.partition_epoch = altered.partition_epoch;
                    self.known.isr = altered.isr;
                    leader.pending_isr = None;
                }
            }
            // The controller may have accepted the request, or may still do so.
            Err(AlterFailure::Unanswered | AlterFailure::Outdated) => pending.in_doubt = true,
            // If the controller accepted a copy of the request, it will reject the next one as
            // outdated. Only an ISR of one relies on the timeout: a larger one can make all copies
            // outdated.
            Err(AlterFailure::Expired) => pending.in_doubt &= self.known.isr.len() > 1,
            Err(AlterFailure::Ineligible) => self.handle_ineligible_replica(),
        }
    }

    /// The controller refused to add a replica. If a copy of the request may still arrive, the
    /// controller may accept it later. The replica then counts for the high watermark until the
    /// partition epoch changes, which makes all copies outdated.
    ///
    /// To change the partition epoch, the leader requests the current ISR in another order. If
    /// that is refused too, it does so again, with the latest broker epochs. An ISR of one replica
    /// has no other order. In that case the request is repeated until it is accepted, or until no
    /// copy can arrive any more.
    fn handle_ineligible_replica(&mut self) {
        let known = &self.known;
        let Role::Leader(leader) = &mut self.role else { return };
        let Some(pending) = &leader.pending_isr else { return };
        let added: Vec<NodeId> = pending.members().filter(|id| !known.isr.contains(id)).collect();
        // The refusal of a reordered ISR says nothing about the copies of the earlier request.
        let has_no_copy = !pending.in_doubt && pending.maybe_added.is_empty();
        if has_no_copy || added.is_empty() {
            leader.pending_isr = None;
        } else if known.isr.len() > 1 {
            let mut isr = known.isr.clone();
            isr.rotate_left(1);
            leader.request_isr(isr.into_iter(), known.partition_epoch);
            if let Some(pending) = &mut leader.pending_isr {
                pending.maybe_added = added;
            }
        }
    }

    /// Discards a request that the controller will reject as outdated, and the state of removed
    /// replicas.
    pub(super) fn discard_outdated_state(&mut self) {
        let known = &self.known;
        if let Role::Leader(leader) = &mut self.role {
            leader.pending_isr.take_if(|pending| pending.partition_epoch < known.partition_epoch);
            leader.peers.retain(|id, _| known.replicas.contains(id));
        }
    }
}

impl Asked {
    /// Returns all replicas that this request, or an earlier one, may have added to the ISR.
    pub(super) fn members(&self) -> impl Iterator<Item = NodeId> {
        self.isr.iter().map(|(id, _)| *id).chain(self.maybe_added.iter().copied())
    }
}

impl Leader {
    pub(super) fn new(start: Offset) -> Self {
        Self { start, peers: BTreeMap::new(), pending_isr: None }
    }

    fn request_isr(&mut self, isr: impl Iterator<Item = NodeId>, partition_epoch: i32) {
        let epoch_of = |id: NodeId| self.peers.get(&id).map_or(UNKNOWN, |peer| peer.broker_epoch);
        let isr = isr.map(|id| (id, epoch_of(id))).collect();
        let (in_doubt, maybe_added) = (false, Vec::new());
        self.pending_isr = Some(Asked { isr, partition_epoch, in_doubt, maybe_added });
    }

    pub(super) fn alter_partition_request(&self, replica: &Replica) -> Option<Request> {
        let pending = self.pending_isr.as_ref()?;
        let isr = pending
            .isr
            .iter()
            .map(|(id, broker_epoch)| IsrMember { id: *id, broker_epoch: *broker_epoch });
        Some(Request::AlterPartition {
            leader_epoch: replica.known.leader_epoch,
            partition_epoch: pending.partition_epoch,
            isr: isr.collect(),
        })
    }
}
