//! Replication of the log: appends, fetches, truncation and the high watermark.

use std::cmp::{Ordering, Reverse};
use std::collections::BTreeMap;

use kraftig_mutable::mutable;

use super::event::{
    Batch, Diverging, Effect, Error, Fetch, FetchAnswer, NewBatch, Payload, ReadFrom, Refusal,
    Timer,
};
use super::log_summary::LogSummary;
use super::lost_majority::is_near;
use super::state::{Config, Contact, Progress, Role, State};
use super::step::Step;
use super::voters::{VoterSet, VotersAt};
use crate::types::{Epoch, NodeId, Offset, ReplicaKey};

/// The position of a follower, as its leader knows it (`ReplicaState` in Apache Kafka).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fetched {
    /// The end of the follower's log. Up to there it matches the leader's log.
    pub end: Offset,
    /// The end of the leader's log at the time of the fetch.
    pub leader_end: Offset,
    /// The end of the leader's log when the follower was last caught up, or `None` if it never was
    /// in this epoch.
    pub caught_up: Option<Offset>,
}

/// Returns the new position of the follower that sent `fetch`; `before` is its position so far in
/// this epoch. Returns `None` if this node does not lead the epoch, or if the follower first has to
/// truncate its log or to load a snapshot.
pub fn fetched(state: &State, before: Option<Fetched>, fetch: &Fetch) -> Option<Fetched> {
    let (end, leader_end) = (fetch.offset, state.log.end);
    let is_leader = state.is_leader() && fetch.epoch == state.election.epoch;
    if !is_leader || state.needs_snapshot(fetch) || state.has_diverged(fetch) {
        return None;
    }
    let caught_up = match before {
        _ if end >= leader_end => Some(leader_end),
        // The follower has everything that the leader had at the time of the previous fetch.
        Some(before) if end >= before.leader_end => Some(before.leader_end),
        Some(before) => before.caught_up,
        None => None,
    };
    Some(Fetched { end, leader_end, caught_up })
}

pub(super) const NOTHING_FETCHED: FetchAnswer<ReadFrom> =
    FetchAnswer { high_watermark: None, diverging: None, snapshot: None, records: None };

#[mutable]
impl State {
    /// Whether the follower's log has records that are not in this log.
    fn has_diverged(&self, request: &Fetch) -> bool {
        let common = self.log.end_of_epoch(request.last_fetched_epoch);
        request.offset > Offset::ZERO
            && (common.epoch != request.last_fetched_epoch || common.end < request.offset)
    }
}

#[mutable]
impl<P> Step<'_, P> {
    /// Appends records of the state machine, if this node leads the epoch in which they were
    /// created.
    pub(super) fn append(&mut self, epoch: Epoch, batches: Vec<NewBatch<P>>) {
        let leads = self.state.is_leader() && self.state.election.epoch == epoch;
        if !leads || batches.iter().any(|batch| batch.records == 0) {
            let refusal = Refusal::AppendWithoutLeadership;
            return self.effects.push(Effect::Refuse { refusal });
        }
        for batch in batches {
            self.append_records(epoch, batch.records, Payload::Records(batch.payload));
        }
        self.effects.push(Effect::Flush);
        self.effects.push(Effect::WakeParked);
    }

    pub(super) fn append_records(&mut self, epoch: Epoch, records: u32, payload: Payload<P>) {
        let base_offset = self.state.log.end;
        self.append_batch(Batch { base_offset, records, epoch, payload, voters: None });
    }

    /// Appends a batch of control records. If there are `voters`, its last two records are the
    /// version of the protocol and the voters.
    pub(super) fn append_control_records(
        &mut self,
        epoch: Epoch,
        voters: Option<VoterSet>,
        payload: Payload<P>,
    ) {
        let base_offset = self.state.log.end;
        let records = match (&payload, &voters) {
            (Payload::LeaderChange { .. }, Some(_)) => 3,
            (Payload::Upgrade, _) => 2,
            _ => 1,
        };
        self.append_batch(Batch { base_offset, records, epoch, payload, voters });
    }

    fn append_batch(&mut self, batch: Batch<Payload<P>>) {
        let log = &mut self.state.log;
        log.append(batch.epoch, batch.end());
        if let Some(voters) = &batch.voters {
            log.voters.push(VotersAt { end: batch.end(), voters: voters.clone() });
            if let Role::Leader { progress, .. } = &mut self.state.role {
                progress.retain(|id, known| {
                    voters.contains(ReplicaKey { id: *id, directory: known.directory })
                });
            }
        }
        match self.effects.last_mut() {
            Some(Effect::Append { batches }) => batches.push(batch),
            _ => self.effects.push(Effect::Append { batches: vec![batch] }),
        }
    }

    /// Handles the end of a flush: all records before `end` are on stable storage.
    pub(super) fn handle_flush(&mut self, end: Offset) {
        let log = &mut self.state.log;
        log.flushed = log.flushed.max(end.min(log.end));
        self.advance_high_watermark();
    }

    pub(super) fn handle_fetch_request(&mut self, request: &Fetch) {
        let is_malformed = request.offset.0 < 0
            || request.last_fetched_epoch.0 < 0
            || request.last_fetched_epoch > request.epoch;
        if is_malformed {
            self.effects.push(Effect::Refuse { refusal: Refusal::MalformedRequest });
            return self.respond_to_fetch(Error::InvalidRequest, NOTHING_FETCHED);
        }
        self.follow_to_later_epoch(request.epoch);
        if let Err(error) = self.check_leadership(request.epoch) {
            return self.respond_to_fetch(error, NOTHING_FETCHED);
        }
        self.note_contact(request.replica);
        let State { log, high_watermark, .. } = &*self.state;
        if self.state.needs_snapshot(request) {
            let (high_watermark, snapshot) = (*high_watermark, Some(log.latest));
            let answer = FetchAnswer { high_watermark, snapshot, ..NOTHING_FETCHED };
            return self.respond_to_fetch(Error::None, answer);
        }
        if self.state.has_diverged(request) {
            let diverging = Some(log.end_of_epoch(request.last_fetched_epoch));
            let high_watermark = *high_watermark;
            let answer = FetchAnswer { high_watermark, diverging, ..NOTHING_FETCHED };
            return self.respond_to_fetch(Error::None, answer);
        }
        self.update_progress(request);
        self.advance_high_watermark();
        // That may have committed the removal of this leader.
        if let Err(error) = self.check_leadership(request.epoch) {
            return self.respond_to_fetch(error, NOTHING_FETCHED);
        }
        let State { log, high_watermark, .. } = &*self.state;
        let (offset, end, high_watermark) = (request.offset, log.end, *high_watermark);
        let records = (offset < end).then_some(ReadFrom { offset, end });
        let has_news =
            records.is_some() || high_watermark.is_some_and(|known| known > request.high_watermark);
        if request.may_park && !has_news {
            return self.effects.push(Effect::Park);
        }
        let answer = FetchAnswer { high_watermark, records, ..NOTHING_FETCHED };
        self.respond_to_fetch(Error::None, answer);
    }

    /// Gives up leadership if a follower is in a later epoch. It ignores leaders of earlier epochs,
    /// so only an election can make this node its leader again. With static voters, only a voter
    /// can depose the leader.
    fn follow_to_later_epoch(&mut self, epoch: Epoch) {
        let own = self.state.election.epoch;
        let is_later = epoch > own && is_near(epoch, own) && epoch.next().is_some();
        if is_later && self.state.is_leader() && !self.state.voters().is_fixed() {
            self.transition_to_unattached(epoch);
        }
    }

    /// Checks that this node leads `epoch`, the epoch of a follower's request.
    pub(super) fn check_leadership(&self, epoch: Epoch) -> Result<(), Error> {
        match epoch.cmp(&self.state.election.epoch) {
            Ordering::Less => Err(Error::FencedLeaderEpoch),
            Ordering::Greater => Err(Error::UnknownLeaderEpoch),
            Ordering::Equal if self.state.is_leader() => Ok(()),
            Ordering::Equal => Err(Error::NotLeaderOrFollower),
        }
    }

    /// Notes that a voter is alive and knows its leader. Requests from a majority restart the
    /// check-quorum timer, and a leader whose timer fires resigns (KAFKA-15489).
    pub(super) fn note_contact(&mut self, replica: ReplicaKey) {
        let State { config, log, role: Role::Leader { heard, acknowledged, .. }, .. } =
            &mut *self.state
        else {
            return;
        };
        let voters = log.voters.last().map_or(&config.voters, |last| &last.voters);
        if replica.id == config.local.id || !voters.contains(replica) {
            return;
        }
        acknowledged.insert(replica.id);
        heard.insert(replica.id);
        let others = voters.ids().filter(|id| heard.contains(id)).count();
        let itself = usize::from(voters.contains(config.local));
        if voters.is_majority(others + itself) {
            heard.clear();
            self.set_timer(Timer::CheckQuorum);
        }
    }

    /// Updates the position of a voter: it has flushed all records before the offset from which it
    /// fetches.
    fn update_progress(&mut self, request: &Fetch) {
        let State { config, log, role: Role::Leader { progress, .. }, .. } = &mut *self.state
        else {
            return;
        };
        let voters = log.voters.last().map_or(&config.voters, |last| &last.voters);
        let Fetch { replica, offset, .. } = *request;
        if replica.id == config.local.id || !voters.contains(replica) {
            return;
        }
        let initial = Progress { directory: replica.directory, end: Offset::ZERO };
        let known = progress.entry(replica.id).or_insert(initial);
        if known.directory != replica.directory {
            *known = initial;
        }
        // Requests can arrive late, so the position never decreases.
        known.end = known.end.max(offset);
    }

    /// Commits what a majority has flushed.
    pub(super) fn advance_high_watermark(&mut self) {
        let State {
            config,
            role: Role::Leader { epoch_start, progress, .. },
            log,
            high_watermark,
            ..
        } = &mut *self.state
        else {
            return;
        };
        let voters = log.voters.last().map_or(&config.voters, |last| &last.voters);
        let ends = flushed_ends(voters, config, log, progress);
        let majority_end = ends[ends.len() / 2];
        // Records of earlier epochs are committed only together with one of this epoch (Raft,
        // figure 8).
        if majority_end > *epoch_start && majority_end > high_watermark.unwrap_or(Offset::ZERO) {
            *high_watermark = Some(majority_end);
            self.effects.push(Effect::AdvanceHighWatermark { to: majority_end });
            self.effects.push(Effect::WakeParked);
            self.resign_if_removed();
        }
    }

    pub(super) fn handle_fetch_response(
        &mut self,
        from: NodeId,
        response: FetchAnswer<Vec<Batch<P>>>,
    ) {
        let Role::Follower { contact, .. } = &mut self.state.role else { return };
        // Observers that look for the leader send requests to all voters.
        if self.state.election.leader != Some(from) {
            return;
        }
        *contact = Contact::Fetched;
        self.set_timer(Timer::Fetch);
        if let Some(diverging) = response.diverging {
            return self.handle_divergence(diverging);
        }
        if let Some(snapshot) = response.snapshot {
            return self.begin_download(snapshot);
        }
        if let Some(batches) = response.records {
            if !self.continues_log(&batches) {
                return self.effects.push(Effect::Refuse { refusal: Refusal::UnfitBatch });
            }
            for Batch { base_offset, records, epoch, payload, voters } in batches {
                let payload = Payload::Records(payload);
                self.append_batch(Batch { base_offset, records, epoch, payload, voters });
            }
            self.effects.push(Effect::Flush);
        }
        self.learn_high_watermark(response.high_watermark);
    }

    /// Adopts the leader's high watermark as far as this log reaches. Responses can arrive late, so
    /// it never decreases.
    fn learn_high_watermark(&mut self, leaders: Option<Offset>) {
        let State { log, high_watermark, .. } = &mut *self.state;
        let to = leaders.unwrap_or(Offset::ZERO).min(log.end);
        if to > high_watermark.unwrap_or(Offset::ZERO) {
            *high_watermark = Some(to);
            self.effects.push(Effect::AdvanceHighWatermark { to });
        }
    }

    fn continues_log(&self, batches: &[Batch<P>]) -> bool {
        let State { election, log, .. } = &*self.state;
        let (mut end, mut epoch) = (log.end, log.last_epoch().max(Epoch(1)));
        for batch in batches {
            let is_next = batch.base_offset == end
                && batch.records > 0
                && (epoch..=election.epoch).contains(&batch.epoch);
            if !is_next {
                return false;
            }
            (end, epoch) = (batch.end(), batch.epoch);
        }
        !batches.is_empty()
    }

    /// Truncates the log to the largest offset up to which it can match the leader's.
    fn handle_divergence(&mut self, diverging: Diverging) {
        let State { log, high_watermark, .. } = &mut *self.state;
        let to = log.agrees_until(diverging);
        let committed = high_watermark.unwrap_or(Offset::ZERO).max(log.latest.end);
        // Committed records are never removed, whatever the leader says (KAFKA-12460).
        if to < committed {
            let refusal = Refusal::TruncationBelowHighWatermark;
            return self.effects.push(Effect::Refuse { refusal });
        }
        if !(log.start.end..log.end).contains(&to) {
            return self.effects.push(Effect::Refuse { refusal: Refusal::UnfitTruncation });
        }
        self.truncate(to);
    }

    pub(super) fn truncate(&mut self, to: Offset) {
        self.state.log.truncate(to);
        self.effects.push(Effect::Truncate { to });
    }
}

/// The ends of the voters' flushed logs, the longest first. A leader that is no longer a voter does
/// not count (KAFKA-16530).
#[mutable]
fn flushed_ends(
    voters: &VoterSet,
    config: &Config,
    log: &LogSummary,
    progress: &BTreeMap<NodeId, Progress>,
) -> Vec<Offset> {
    let mut ends: Vec<Offset> = voters
        .keys()
        .map(|voter| match progress.get(&voter.id) {
            _ if config.is_local(voter) => log.flushed,
            Some(known) => known.end,
            None => Offset::ZERO,
        })
        .collect();
    ends.sort_unstable_by_key(|end| Reverse(*end));
    ends
}
