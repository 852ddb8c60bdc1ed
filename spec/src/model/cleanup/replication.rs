//! Fetches, and the steps of a replica with their effects.

use super::actions::{Pace, Step};
use super::log::{Batch, narrow, wide};
use super::state::{Reported, Standing};
use crate::cleanup::{PurgeState, has_deleted};
use crate::model::kit::set::{node, number};
use crate::partition::{
    Answer, Effect, Event, Fetch, FetchAnswer, Fetched, Known, Leader, Log as _, Peer, Replica,
    Role, step,
};
use crate::types::Epoch;

/// The model has no processes whose late fetches could arrive.
const BROKER_EPOCH: i64 = -1;

impl Step<'_> {
    /// Returns the metadata of the partition.
    pub(super) fn known(&self) -> Known {
        let state = &self.after;
        Known {
            leader: state.leader().map(node),
            leader_epoch: Epoch(state.epoch.into()),
            partition_epoch: 0,
            replicas: state.all().ids(),
            isr: state.isr().ids(),
            min_isr: self.bounds.min_isr.into(),
        }
    }

    /// Returns the state of a broker's core.
    pub(super) fn replica(&self, id: u8) -> Replica {
        let (state, own) = (&self.after, self.after.node(id));
        let peer = |id: u8| {
            let end = wide(state.node(id).reported?.end);
            Some((node(id), Peer { broker_epoch: BROKER_EPOCH, end }))
        };
        let (role, count) = if own.standing == Standing::Leader {
            let peers = state.all().iter().filter_map(peer).collect();
            let leader = Leader { start: wide(state.epoch_start), peers, pending_isr: None };
            (Role::Leader(leader), state.purges.into())
        } else {
            // The count of a follower is never read.
            (Role::Follower, 0)
        };
        let (has_restarted, copies) = (own.has_restarted, own.copies.map(i32::from));
        Replica {
            id: node(id),
            high_watermark: wide(own.high_watermark),
            known: self.known(),
            role,
            purges: PurgeState { count, has_restarted, copies },
            is_withheld: false,
        }
    }

    /// Runs a step of a broker's core. `batch` is the content of a response.
    pub(super) fn run(&mut self, id: u8, event: Event, batch: Option<Batch>) {
        self.run_on(&mut self.replica(id), event, batch);
    }

    /// Runs a step of `replica` with its effects, and stores the result. Returns its response.
    pub(super) fn run_on(
        &mut self,
        replica: &mut Replica,
        event: Event,
        batch: Option<Batch>,
    ) -> Option<Answer> {
        let (id, epoch, mut answer) = (number(replica.id), self.after.epoch, None);
        let own = self.after.node_mut(id);
        for effect in step(replica, &own.log.view(epoch), &|_| false, event) {
            match effect {
                Effect::Append => own.log.append(batch.expect("the response has a batch")),
                Effect::Truncate(end) => {
                    own.log.truncate(narrow(end));
                    self.has_truncated = true;
                }
                Effect::Restart(start) => own.log.restart(narrow(start)),
                Effect::DeleteBefore(start) => own.log.delete_before(narrow(start)),
                Effect::StorePurged(purged) => own.log.store_purged(purged),
                Effect::Answer(it) => answer = Some(it),
                Effect::Bootstrap { .. } => unreachable!("no log of this model is tiered"),
                Effect::HighWatermark(_) | Effect::Leads | Effect::LeadsNoMore => {}
            }
        }
        own.high_watermark = narrow(replica.high_watermark);
        own.has_restarted = replica.purges.has_restarted;
        own.copies = replica.purges.copies.map(|count| count as u8);
        if let Role::Leader(leader) = &replica.role {
            self.after.epoch_start = narrow(leader.start);
            self.after.purges = replica.purges.count as u8;
            self.record_commits(id);
        }
        answer
    }

    fn record_commits(&mut self, leader: u8) {
        let (leader, history) = (&self.after.nodes[usize::from(leader)], &mut self.after.history);
        let batches = leader.log.since(history.committed).iter();
        history.batches.extend(batches.take_while(|it| it.offset < leader.high_watermark));
        history.committed = history.committed.max(leader.high_watermark);
    }

    /// Lets the followers in the ISR fetch until nothing changes, unless that is delayed.
    pub(super) fn replicate(&mut self, pace: Pace) {
        if pace == Pace::Delayed {
            return;
        }
        let leader = self.leader();
        self.run(leader, Event::Grown, None);
        // With a known bug, a follower may restart for ever.
        for _ in 0..self.after.node(leader).log.end + self.after.epoch + 4 {
            let followers = self.after.those(|it| it.standing == Standing::InSync);
            let behind = followers.filter(|id| !self.is_up_to_date(id, leader));
            if behind.is_empty() {
                break;
            }
            behind.iter().for_each(|id| self.fetch(id));
        }
    }

    /// Whether a follower has all that the leader has, and the leader knows it.
    fn is_up_to_date(&self, id: u8, leader: u8) -> bool {
        let (own, leader) = (self.after.node(id), self.after.node(leader));
        own.reported == Some(Reported { start: own.log.start, end: own.log.end })
            && own.log.end == leader.log.end
            && own.log.start >= leader.log.start
            && own.high_watermark >= leader.high_watermark
    }

    pub(super) fn fetch(&mut self, id: u8) {
        let (outcome, batch) = self.serve_fetch(id);
        let (leader_epoch, offset) =
            (Epoch(self.after.epoch.into()), wide(self.after.node(id).log.end));
        self.run(id, Event::Fetched(FetchAnswer { leader_epoch, offset, outcome }), batch);
    }

    /// The leader receives the fetch of a follower. Returns the response.
    pub(super) fn serve_fetch(&mut self, id: u8) -> (Fetched, Option<Batch>) {
        let (leader, epoch) = (self.leader(), self.after.epoch);
        self.after.node_mut(id).is_absent = false;
        let log = &self.after.node(id).log;
        let reported = Reported { start: log.start, end: log.end };
        let fetch = Fetch {
            from: node(id),
            broker_epoch: BROKER_EPOCH,
            leader_epoch: Some(Epoch(epoch.into())),
            offset: wide(log.end),
            last_epoch: log.view(epoch).last_epoch(),
        };
        let mut replica = self.replica(leader);
        let answer = self.run_on(&mut replica, Event::Fetch(fetch), None);
        if answer == Some(Answer::Records) {
            self.after.node_mut(id).reported = Some(reported);
            self.maybe_add(&mut replica, &fetch, reported.start);
        }
        let leader = self.after.node(leader);
        let (log_start, high_watermark) = (wide(leader.log.start), wide(leader.high_watermark));
        let batch = leader.log.since(reported.end).first().copied();
        let end = wide(batch.map_or(reported.end, |batch| batch.offset + 1));
        match (answer, replica.purges_after(fetch.offset, &leader.log.view(epoch))) {
            (Some(Answer::Records), None) => {
                (Fetched::Records { end, high_watermark, log_start }, batch)
            }
            (Some(Answer::Records), Some(purges)) => {
                (Fetched::PurgedRecords { end, high_watermark, log_start, purges }, batch)
            }
            (Some(Answer::Diverging(at)), _) => (Fetched::Diverging(at), None),
            // No other error is possible, because all brokers have the same metadata.
            _ => (Fetched::OutOfRange { start: log_start, end: wide(leader.log.end) }, None),
        }
    }

    /// Adds the sender of an accepted fetch to the ISR, if the leader requests that.
    fn maybe_add(&mut self, leader: &mut Replica, fetch: &Fetch, followers_start: u8) {
        let (id, start) = (number(fetch.from), wide(followers_start));
        let log = self.after.node(number(leader.id)).log.view(self.after.epoch);
        let is_candidate = !self.after.node(id).is_in_isr();
        if is_candidate && leader.verifies_log(fetch, start, &log) && has_deleted(start, &log) {
            self.run_on(leader, Event::Add(fetch.from), None);
            if leader.isr_request(BROKER_EPOCH).is_some() {
                self.expand_isr(id);
            }
        }
    }
}
