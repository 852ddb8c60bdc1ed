//! A node: compares its trace with the model, and tracks the expected state of its disk.

use std::cell::Cell;
use std::collections::{BTreeMap, VecDeque};
use std::ops::{Range, RangeInclusive};

use kraftig_spec::quorum::properties::{self, Entry, NodeView, Property};
use kraftig_spec::quorum::trace::{Expired, Stored, TraceRecord};
use kraftig_spec::quorum::{
    Config, Effect, ElectionState, Event, Loss, Request, Restored, State, Timer, VoterSet,
    requests, start, start_after, step,
};
use kraftig_spec::types::{NodeId, Offset, SnapshotId};

use super::before::Before;
use super::disk::{Content, Disk};
use super::messages::sender;
use super::{Replayed, Shared, broken};
use crate::broker_trace::Rule::WellFormed;
use crate::lines::Lines;
use crate::{Deviation, ReplayError, Trace};

deviations! {
    /// The effects of a node of the quorum are those that the core returns, in this order.
    QuorumStep,
    /// A timer or a flush completes only if the core has requested it.
    EventHasCause,
    /// A timer of the quorum is set for a time in the range that the core has requested, and does
    /// not fire earlier.
    QuorumTimersLast,
    /// Before a message leaves a node, its files have all changes that the core has requested.
    StoredBeforeMessage,
    /// The metadata log and the election state at a start are a possible result of the previous
    /// run.
    MetadataSurvives,
    /// Each message that a node of the quorum receives was sent with this content.
    MessageWasSent,
}

pub(super) struct Node {
    lines: Lines,
    /// The next line, or an error if it is not a valid record.
    next: Option<Result<TraceRecord<u32>, String>>,
    /// The node of the last start.
    id: Option<NodeId>,
    running: Option<Running>,
    torn: Option<Deviation>,
    pub(super) done: Replayed,
}

struct Running {
    config: Config,
    state: State,
    /// What the node has found at its start, until the next line.
    restored: Option<Restored>,
    disk: Disk,
    /// A number of entries at the start of the log that equal the committed ones.
    agreed: Cell<usize>,
    /// The previous state of the disk, because a crash may prevent the last effect.
    before: Option<Before>,
    /// The effects of the step that are not in the trace yet.
    expected: VecDeque<Effect<u32>>,
    /// The timers that are set, with the range of their durations in ms.
    timers: BTreeMap<Timer, RangeInclusive<u64>>,
    /// The timer whose duration was traced last, until it fires.
    expired: Option<Timer>,
    is_flush_pending: bool,
    /// The request that this step processes.
    received: Option<Request>,
    /// The requests of the node after the last step.
    sent_requests: Vec<(NodeId, Request)>,
}

impl Node {
    pub(super) fn new(traces: Vec<Trace>) -> Result<Self, ReplayError> {
        let lines = Lines::new(traces);
        let mut node = Self {
            lines,
            next: None,
            id: None,
            running: None,
            torn: None,
            done: Replayed::default(),
        };
        node.read()?;
        Ok(node)
    }

    /// Reads the next line.
    pub(super) fn read(&mut self) -> Result<(), ReplayError> {
        let line = self.lines.read_line()?;
        self.next = line.map(|line| parse_line(&line).map_err(|error| error.to_string()));
        Ok(())
    }

    pub(super) fn refused(&self, deviation: Deviation) -> ReplayError {
        let (file, line) = self.lines.place();
        match self.id {
            Some(node) => ReplayError::Deviates { file, line, node, deviation },
            None => ReplayError::Refused { file, line, why: deviation.why },
        }
    }

    fn config(&self) -> Option<&Config> {
        match (&self.running, &self.next) {
            (Some(running), _) => Some(&running.config),
            (None, Some(Ok(TraceRecord::Start { config, .. }))) => Some(config),
            _ => None,
        }
    }

    /// Returns the node's id, once the first line was processed.
    pub(super) fn local(&self) -> Option<NodeId> {
        self.config().map(|config| config.local.id)
    }

    /// Returns the voters at its start.
    pub(super) fn voters(&self) -> Option<VoterSet> {
        match (&self.running, &self.next) {
            (Some(running), _) => Some(running.state.voters().clone()),
            (None, Some(Ok(TraceRecord::Start { config, restored }))) => {
                let named = restored.log.voters.last().map(|last| &last.voters);
                Some(named.unwrap_or(&config.voters).clone())
            }
            _ => None,
        }
    }

    /// Returns whether the node is a voter or may become one.
    pub(super) fn may_vote(&self) -> bool {
        let votes =
            |config: &Config| config.voters.is_empty() || config.voters.contains(config.local);
        self.config().is_some_and(votes)
    }

    /// Returns the first set of voters in its log after `end`.
    pub(super) fn voters_after(&self, end: Offset) -> Option<&VoterSet> {
        let named = &self.running.as_ref()?.disk.voters;
        named.iter().find(|named| named.end > end).map(|named| &named.voters)
    }

    /// Returns the indices of its entries after the common prefix with the committed ones.
    pub(super) fn tail(&self, committed: &[Entry<Content>]) -> Range<usize> {
        self.running.as_ref().map_or(0..0, |it| it.common_prefix(committed)..it.disk.log.len())
    }

    pub(super) fn view(&self) -> Option<NodeView<'_, Content>> {
        let Running { config, state, disk, expected, .. } = self.running.as_ref()?;
        Some(NodeView {
            id: config.local.id,
            directory: config.local.directory,
            may_campaign: state.may_campaign(),
            role: Some(state.role()),
            epoch: state.election().epoch,
            leader: state.election().leader,
            log: &disk.log,
            flushed: disk.flushed,
            log_start: disk.start.end,
            latest_snapshot: disk.latest.end,
            // During a step the state is ahead of the disk.
            high_watermark: state.high_watermark().filter(|_| expected.is_empty()),
        })
    }

    /// Returns the message in the next line that no node has sent yet.
    pub(super) fn missing(&self, shared: &Shared) -> Option<Deviation> {
        let messages = shared.messages.as_ref()?;
        let local = self.running.as_ref()?.config.local.id;
        let why = match self.next.as_ref()?.as_ref().ok()? {
            TraceRecord::Event(Event::Requested { request } | Event::Rejected { request }) => {
                messages.was_sent(request).err()
            }
            TraceRecord::Event(Event::Answered { from, request, response }) => {
                messages.was_given(local, *from, request, response).err()
            }
            _ => None,
        };
        why.map(|why| Rule::MessageWasSent.broken(why))
    }

    /// Returns the sender of the message in the next line.
    pub(super) fn next_sender(&self) -> Option<NodeId> {
        match self.next.as_ref()?.as_ref().ok()? {
            TraceRecord::Event(Event::Requested { request } | Event::Rejected { request }) => {
                Some(sender(request))
            }
            TraceRecord::Event(Event::Answered { from, .. }) => Some(*from),
            _ => None,
        }
    }

    /// Processes the next line. Returns whether a property could have changed, or `None` after the
    /// last line.
    pub(super) fn step(&mut self, shared: &mut Shared) -> Option<Result<bool, Deviation>> {
        let result = match self.next.take()? {
            Ok(record) => self.record(record, shared),
            // This is only valid if a start follows.
            Err(error) => self.torn_line(&error).map(|()| false),
        };
        if result.is_ok()
            && let Some(running) = &mut self.running
        {
            running.record_request(shared);
        }
        Some(result)
    }

    fn torn_line(&mut self, error: &str) -> Result<(), Deviation> {
        if let Some(torn) = &self.torn {
            return Err(torn.clone());
        }
        self.torn = Some(WellFormed.broken(format!(
            "the line before is no trace record ({error}), and no crash follows that could have \
             torn it"
        )));
        self.done.torn += 1;
        Ok(())
    }

    fn record(&mut self, record: TraceRecord<u32>, shared: &mut Shared) -> Result<bool, Deviation> {
        if let TraceRecord::Start { config, restored } = record {
            self.torn = None;
            return self.start(config, restored, shared);
        }
        if let Some(torn) = self.torn.take() {
            return Err(torn);
        }
        let running = self
            .running
            .as_mut()
            .ok_or_else(|| WellFormed.broken("the trace does not begin with a start"))?;
        let restored = running.restored.take();
        match record {
            TraceRecord::Loss(loss) => running.start_after(restored, loss).map(|()| true),
            TraceRecord::Event(event) => {
                self.done.events += 1;
                running.event(&event, shared)?;
                Ok(true)
            }
            TraceRecord::Effect(effect) => {
                self.done.effects += 1;
                self.done.elections += u64::from(matches!(effect, Effect::BecameLeader { .. }));
                self.done.cleaned += u64::from(matches!(effect, Effect::CleanLog { .. }));
                self.done.loaded += u64::from(matches!(effect, Effect::InstallSnapshot { .. }));
                self.done.truncations += u64::from(matches!(effect, Effect::Truncate { .. }));
                if let Effect::AdvanceHighWatermark { to } = effect {
                    self.done.high_watermark = self.done.high_watermark.max(Some(to));
                }
                running.effect(&effect, shared)
            }
            TraceRecord::Stored(stored) => running.stored(stored).map(|()| false),
            TraceRecord::Expired(expired) => running.expire(expired).map(|()| false),
            TraceRecord::Start { .. } => unreachable!("handled above"),
        }
    }

    fn start(
        &mut self,
        config: Config,
        restored: Restored,
        shared: &Shared,
    ) -> Result<bool, Deviation> {
        self.done.starts += 1;
        self.id = Some(config.local.id);
        if restored.log.flushed != restored.log.end {
            return Err(Rule::MetadataSurvives
                .broken("what is read at a start must be flushed before anything else"));
        }
        if self.running.is_some() {
            Rule::MetadataSurvives.checked();
        }
        let disk = match self.running.take() {
            None if shared.messages.is_some() && restored.log.end > Offset::ZERO => {
                let why = "the log has entries from before this trace: what others fetch of them cannot be checked";
                return Err(
                    WellFormed.broken(format!("{why}; give the traces from the first start on"))
                );
            }
            None => {
                if restored.log.end > Offset::ZERO {
                    Rule::MetadataSurvives.excused("the trace lacks the previous run");
                }
                Disk::found(&restored)
            }
            Some(last) if last.is_replaced_by(&config) => {
                if restored.log.end > Offset::ZERO || restored.election.voted.is_some() {
                    return Err(
                        Rule::MetadataSurvives.broken("a new directory begins with something")
                    );
                }
                Disk::found(&restored)
            }
            Some(last) => last
                .restart(&config, &restored)
                .map_err(|why| Rule::MetadataSurvives.broken(why))?,
        };
        let (state, effects) = start(config.clone(), restored.clone())
            .map_err(|error| Rule::QuorumStep.broken(format!("cannot start: {error}")))?;
        self.running = Some(Running {
            config,
            state,
            restored: Some(restored),
            disk,
            agreed: Cell::new(0),
            before: None,
            expected: effects.into(),
            timers: BTreeMap::new(),
            expired: None,
            is_flush_pending: false,
            received: None,
            sent_requests: Vec::new(),
        });
        Ok(true)
    }

    pub(super) fn finish(self) -> Replayed {
        let mut done = self.done;
        if let Some(running) = self.running {
            // A node that resigns or restarts has no high watermark, but its committed records
            // remain committed.
            done.high_watermark = done.high_watermark.max(running.state.high_watermark());
            done.disks = running.disks();
        }
        done
    }
}

impl Running {
    /// Returns the number of entries with which both the log and the committed ones begin.
    fn common_prefix(&self, committed: &[Entry<Content>]) -> usize {
        let known = self.agreed.get();
        let later = self.disk.log[known..].iter().zip(&committed[known..]);
        self.agreed.set(known + later.take_while(|(own, other)| own == other).count());
        self.agreed.get()
    }

    /// Repeats the start, of which the trace now says that the disk has lost something.
    fn start_after(&mut self, restored: Option<Restored>, loss: Loss) -> Result<(), Deviation> {
        let restored = restored.ok_or_else(|| WellFormed.broken("a loss follows no start"))?;
        let (state, effects) = start_after(self.config.clone().into(), restored, Some(loss))
            .map_err(|error| Rule::QuorumStep.broken(format!("cannot start: {error}")))?;
        (self.state, self.expected) = (state, effects.into());
        Ok(())
    }

    /// Returns the disk after the last effect, and those that a crash during it may leave.
    fn disks(self) -> Vec<Disk> {
        let incomplete = self.before.map(|before| before.incomplete(&self.disk));
        [self.disk].into_iter().chain(incomplete.into_iter().flatten()).collect()
    }

    /// Returns whether the next start uses a new directory, because the disk was lost. Voters
    /// without a directory id must not do that.
    fn is_replaced_by(&self, config: &Config) -> bool {
        self.config.local.id == config.local.id
            && self.config.local.directory != config.local.directory
            && self.config.voters == config.voters
            && !config.voters.contains(config.local)
    }

    /// Returns the disk at the next start, if a crash at this point can result in the state that
    /// was found.
    fn restart(self, config: &Config, found: &Restored) -> Result<Disk, String> {
        if self.config.local != config.local || self.config.voters != config.voters {
            return Err(format!(
                "starts as {:?}, but ran as {:?}",
                config.local, self.config.local
            ));
        }
        let mut why = String::new();
        for mut disk in self.disks() {
            match disk.why_not_after_crash(found) {
                None => {
                    disk.restart_with(found);
                    return Ok(disk);
                }
                Some(reason) if why.is_empty() => why = reason,
                Some(_) => {}
            }
        }
        Err(why)
    }

    /// Between two steps, adds the requests that the node may send.
    fn record_request(&mut self, shared: &mut Shared) {
        let Some(messages) = &mut shared.messages else { return };
        if !self.expected.is_empty() {
            return;
        }
        let sent_requests = requests(&self.state);
        if sent_requests != self.sent_requests {
            for (_, request) in &sent_requests {
                messages.record_request(self.config.local.id, request);
            }
            self.sent_requests = sent_requests;
        }
    }

    fn event(&mut self, event: &Event<u32>, shared: &mut Shared) -> Result<(), Deviation> {
        if let Some(missing) = self.expected.front() {
            return Err(
                Rule::QuorumStep.broken(format!("before this event the model does {missing:?}"))
            );
        }
        self.before = None;
        self.received = None;
        count_cases(event, shared);
        match event {
            Event::TimerFired { timer } if self.timers.remove(timer).is_none() => {
                return Err(Rule::EventHasCause.broken(format!("timer {timer:?} was not set")));
            }
            Event::TimerFired { timer } if self.expired.take() != Some(*timer) => {
                Rule::QuorumTimersLast.excused("the trace lacks the duration");
            }
            Event::Flushed { .. } if !self.is_flush_pending => {
                return Err(Rule::EventHasCause.broken("a flush completed that nothing asked for"));
            }
            Event::Flushed { end } if *end > self.disk.end() => {
                return Err(Rule::EventHasCause.broken(format!(
                    "flushed up to {end}, but the log ends at {}",
                    self.disk.end()
                )));
            }
            Event::Flushed { end } => {
                self.is_flush_pending = false;
                self.disk.flushed = self.disk.flushed.max(*end);
            }
            Event::Requested { request } | Event::Rejected { request } => {
                if let Some(messages) = &mut shared.messages {
                    messages.received += 1;
                    self.received = Some(request.clone());
                }
            }
            Event::Answered { from, request, response } => {
                if let Some(messages) = &mut shared.messages {
                    messages.receive(self.config.local.id, *from, request, response);
                }
            }
            Event::SnapshotTaken { snapshot } => {
                let content = self.disk.log.iter().take_while(|entry| entry.end <= snapshot.end);
                let content: Vec<_> = content.cloned().collect();
                if !properties::snapshot_equals_prefix(*snapshot, &content, &shared.committed) {
                    broken(Property::SnapshotEqualsPrefix.bit())?;
                }
                self.disk.latest = *snapshot;
            }
            _ => {}
        }
        let before = self.state.clone();
        self.expected = step(&mut self.state, event.clone()).into();
        if properties::campaign_has_pre_votes(&before, event, &self.state) {
            return Ok(());
        }
        broken(Property::CampaignHasPreVotes.bit())
    }

    /// Checks the duration of a timer that is about to fire.
    fn expire(&mut self, expired: Expired) -> Result<(), Deviation> {
        let Expired { timer, due_ms, elapsed_ms } = expired;
        let Some(requested) = self.timers.get(&timer) else {
            return Err(Rule::EventHasCause.broken(format!("timer {timer:?} was not set")));
        };
        self.expired = Some(timer);
        Rule::QuorumTimersLast.require(requested.contains(&due_ms) && elapsed_ms >= due_ms, || {
            format!("timer {timer:?} fires after {elapsed_ms} of {due_ms} ms, not of {requested:?}")
        })
    }

    /// Compares what the node has stored with the effects so far.
    fn stored(&self, found: Stored) -> Result<(), Deviation> {
        if let Some(missing) = self.expected.front() {
            let why = format!("before a message leaves, the model does {missing:?}");
            return Err(Rule::QuorumStep.broken(why));
        }
        let ElectionState { epoch, leader, voted } = self.disk.election;
        let (voted, end) = (voted.map(|voted| voted.id), self.disk.end());
        // The log also flushes by itself, when it begins a segment.
        let flushed = found.flushed.max(self.disk.flushed).min(end);
        let expected = Stored { epoch, leader, voted, end, flushed };
        Rule::StoredBeforeMessage.require(found == expected, || {
            format!("a message leaves with {found:?}, and the model has {expected:?}")
        })
    }

    /// Processes an effect. Returns whether a property could have changed.
    fn effect(&mut self, effect: &Effect<u32>, shared: &mut Shared) -> Result<bool, Deviation> {
        Rule::QuorumStep.checked();
        match self.expected.pop_front() {
            Some(expected) if expected == *effect => {}
            Some(expected) => {
                return Err(Rule::QuorumStep.broken(format!("the model does {expected:?} here")));
            }
            None => return Err(Rule::QuorumStep.broken("the model does nothing here")),
        }
        self.before = Before::of(effect, &self.disk);
        match effect {
            Effect::SetTimer { timer, min_ms, max_ms } => {
                self.timers.insert(*timer, *min_ms..=*max_ms);
            }
            Effect::CancelTimer { timer } => {
                self.timers.remove(timer);
            }
            Effect::Flush => self.is_flush_pending = true,
            Effect::AdvanceHighWatermark { to } => {
                let agrees =
                    shared.commit(&self.disk.log, self.common_prefix(&shared.committed), *to);
                if !agrees || !shared.commit_voters(&self.disk.voters, *to) {
                    broken(Property::CommittedImmutable.bit())?;
                }
            }
            Effect::Truncate { to }
            | Effect::ReplaceLog { snapshot: SnapshotId { end: to, .. } } => {
                self.agreed.set(0);
                let log = &self.disk.log;
                let keeps = properties::truncation_keeps_committed(log, *to, &shared.committed);
                if !keeps {
                    broken(Property::NoTruncationBelowHighWatermark.bit())?;
                }
            }
            Effect::Respond { response } => {
                if let (Some(messages), Some(request)) = (&mut shared.messages, &self.received) {
                    messages.record_response(
                        self.config.local.id,
                        request,
                        response,
                        &self.disk.log,
                    );
                }
            }
            _ => {}
        }
        if let Effect::ReplaceLog { snapshot } = effect {
            // The core knows the voters from the snapshot's header.
            let named = self.state.log().voters.last().cloned();
            let of_snapshot = named.filter(|named| named.end == snapshot.end);
            let committed = shared.voters_at(snapshot.end);
            if committed.is_some() && of_snapshot.as_ref().map(|named| &named.voters) != committed {
                broken(Property::SnapshotEqualsPrefix.bit())?;
            }
            self.disk.voters = of_snapshot.into_iter().collect();
        }
        self.write(effect, shared);
        let committed = matches!(effect, Effect::AdvanceHighWatermark { .. });
        Ok(self.before.is_some() || committed || self.expected.is_empty())
    }

    /// Applies an effect to the disk.
    fn write(&mut self, effect: &Effect<u32>, shared: &mut Shared) {
        let known = self.disk.log.len();
        let mut base = self.disk.end();
        self.disk.apply(effect, &shared.committed);
        if let (Some(messages), Effect::Append { .. }) = (&mut shared.messages, effect) {
            messages.record_control(effect);
            for entry in &mut self.disk.log[known..] {
                messages.add_leader(base, entry);
                base = entry.end;
            }
        }
    }
}

/// Counts an event for the rule about its cause.
fn count_cases(event: &Event<u32>, shared: &Shared) {
    match event {
        Event::TimerFired { .. } | Event::Flushed { .. } => Rule::EventHasCause.checked(),
        Event::Requested { .. } | Event::Rejected { .. } | Event::Answered { .. } => {
            if shared.messages.is_some() {
                Rule::MessageWasSent.checked();
            } else {
                Rule::MessageWasSent.excused("the traces are of one node");
            }
        }
        _ => {}
    }
}

/// Parses a line of a quorum's trace.
pub fn parse_line(text: &[u8]) -> Result<TraceRecord<u32>, serde_json::Error> {
    serde_json::from_slice(text)
}
