//! Reads the steps of a voter from its traces. The core computes the state after each event, and
//! must return the traced effects.

use std::collections::VecDeque;

use kraftig_replay::quorum::sender;
use kraftig_spec::model::quorum::{ActionKind, Projection, UnboundedModel};
use kraftig_spec::quorum::trace::TraceRecord;
use kraftig_spec::quorum::{
    Answer, Batch, Config, Effect, ElectionState, Event, Fetch, FetchAnswer, ReadFrom, Request,
    Response, Restored, State, requests, start, step,
};
use kraftig_spec::types::{NodeId, Offset};

use crate::runs::quorum_trace::{ACCIDENT, NodeTrace, unmapped};
use crate::runs::{NotFollowed, Place};

/// Maximum number of batches that a voter appends. Each action of the model copies whole logs, so
/// the time for a run grows with the square of this number.
const MAX_BATCHES: usize = 2000;

const SNAPSHOT: &str = "a snapshot";

/// A start or an event of a voter. Ids of nodes outside of traced messages are those of the model.
pub(super) struct Step {
    pub(super) place: Place,
    pub(super) node: NodeId,
    pub(super) input: Input,
    /// The state after the step, in the terms of the model.
    pub(super) state: State,
    /// The requests that the voter may send after the step.
    pub(super) requests: Vec<Outgoing>,
}

/// The cause of a step. Requests and responses are the traced ones.
pub(super) enum Input {
    /// The first start.
    Start,
    /// An event that is one action of this kind, unless it changes nothing.
    Local(ActionKind),
    /// This number of new batches.
    Append(usize),
    /// An event for which the model has no action, because it must change nothing.
    Ignored(&'static str),
    /// A request of another voter. A fetch that is parked has no reply.
    Request { from: NodeId, request: Request, reply: Option<Reply> },
    /// The response of another voter.
    Response { from: NodeId, request: Request, response: Response<Vec<Batch<u32>>> },
}

/// A request that a voter may send.
pub(super) struct Outgoing {
    pub(super) to: NodeId,
    pub(super) traced: Request,
    pub(super) projected: Request,
}

/// A response that a voter sends.
pub(super) struct Reply {
    pub(super) traced: Response<ReadFrom>,
    pub(super) projected: Response<()>,
}

/// Reads the traces of one of the voters.
pub(super) fn read(voters: &[NodeId], trace: &NodeTrace) -> Result<Vec<Step>, NotFollowed> {
    let mut reader = Reader {
        voters,
        place: trace.beginning(),
        state: None,
        batch_ends: Vec::new(),
        appended: 0,
        expected: VecDeque::new(),
        ends_before_write: None,
        steps: Vec::new(),
    };
    trace.read(|place, record| {
        reader.place = place;
        match record {
            TraceRecord::Start { config, restored } => reader.start(config, restored),
            record => reader.record(record),
        }
    })?;
    Ok(reader.steps)
}

/// Returns a request in the form that its sender and its receiver have in common.
fn without_parking(request: Request) -> Request {
    match request {
        Request::Fetch(fetch) => Request::Fetch(Fetch { may_park: false, ..fetch }),
        request => request,
    }
}

/// Whether an effect is durable once it has run.
fn is_write(effect: &Effect<u32>) -> bool {
    matches!(effect, Effect::WriteElectionState { .. } | Effect::Truncate { .. })
}

struct Reader<'a> {
    voters: &'a [NodeId],
    /// The current line.
    place: Place,
    state: Option<State>,
    /// The end offset of each batch in the log, after all effects of the last step.
    batch_ends: Vec<Offset>,
    /// The number of batches that were ever appended.
    appended: usize,
    /// The effects of the last step that are not in the trace yet.
    expected: VecDeque<Effect<u32>>,
    /// The batches before the last step, until a later line shows that its write has run.
    ends_before_write: Option<Vec<Offset>>,
    steps: Vec<Step>,
}

impl Reader<'_> {
    fn projection(&self) -> Projection<'_> {
        Projection { voters: self.voters, batch_ends: &self.batch_ends }
    }

    fn unmapped(&self, what: &str) -> NotFollowed {
        unmapped(&self.place, what)
    }

    fn not_allowed(&self, why: String) -> NotFollowed {
        NotFollowed::NotAllowed { place: self.place.clone(), why }
    }

    fn start(&mut self, config: Config, restored: Restored) -> Result<(), NotFollowed> {
        let is_static = config.voters.is_fixed()
            && config.voters.ids().eq(self.voters.iter().copied())
            && config.bootstrap.is_empty()
            && config.outside.is_empty()
            && restored.log.voters.is_empty();
        if !is_static {
            return Err(self.unmapped("dynamic or different voters, or bootstrap servers"));
        }
        if self.state.as_ref().is_some_and(|state| state.config().local != config.local) {
            return Err(self.unmapped(ACCIDENT));
        }
        if !restored.log.latest.is_none() {
            return Err(self.unmapped(SNAPSHOT));
        }
        self.drop_interrupted_step(&restored)?;
        let end = restored.log.end;
        let is_blank = end == Offset::ZERO && restored.election == ElectionState::default();
        if self.steps.is_empty() && !is_blank {
            return Err(self.unmapped("a trace that does not begin with the node's first start"));
        }
        let Some(kept) = self.projection().offset(end) else {
            return Err(self.not_allowed(format!("no batch of the former log ends at {end}")));
        };
        self.batch_ends.truncate(kept.0 as usize);
        let (state, effects) = start(config, restored)
            .map_err(|error| self.not_allowed(format!("the core cannot start: {error}")))?;
        let is_first = self.steps.is_empty();
        let input = if is_first { Input::Start } else { Input::Local(ActionKind::Crash) };
        self.push(input, state, effects)
    }

    /// Removes the last step if a crash has prevented its write. No message has left the node after
    /// that step.
    fn drop_interrupted_step(&mut self, found: &Restored) -> Result<(), NotFollowed> {
        let (Some(before), Some(state)) = (self.ends_before_write.take(), &self.state) else {
            return Ok(());
        };
        let projection = self.projection();
        if projection.election(found.election) == projection.election(state.election()) {
            if found.log.end <= state.log().end {
                return Ok(());
            }
            if Some(&found.log.end) < before.last() {
                return Err(self.unmapped("a crash that leaves a part of a truncation"));
            }
        }
        self.batch_ends = before;
        self.steps.pop();
        Ok(())
    }

    /// Processes a line that is no start.
    fn record(&mut self, record: TraceRecord<u32>) -> Result<(), NotFollowed> {
        if !self.expected.iter().any(is_write) {
            self.ends_before_write = None;
        }
        match (record, self.expected.pop_front()) {
            (TraceRecord::Loss(_), _) => Err(self.unmapped(ACCIDENT)),
            (TraceRecord::Event(event), None) => self.event(event),
            (TraceRecord::Effect(effect), Some(expected)) if effect == expected => Ok(()),
            (TraceRecord::Stored(_) | TraceRecord::Expired(_), None) => Ok(()),
            (_, Some(expected)) => Err(self.not_allowed(format!("the core returns {expected:?}"))),
            (_, None) => Err(self.not_allowed("the core returns no further effect".to_owned())),
        }
    }

    fn event(&mut self, event: Event<u32>) -> Result<(), NotFollowed> {
        let Some(mut state) = self.state.take() else {
            return Err(self.unmapped("an event before the first start"));
        };
        let effects = step(&mut state, event.clone());
        let input = self.input(event, &effects)?;
        self.push(input, state, effects)
    }

    fn input(&self, event: Event<u32>, effects: &[Effect<u32>]) -> Result<Input, NotFollowed> {
        Ok(match event {
            // An only voter that may campaign again does so at once, as after a timeout.
            Event::TimerFired { .. }
            | Event::DiskFull { full: false }
            | Event::Unfit { unfit: false } => Input::Local(ActionKind::Timeout),
            Event::Flushed { .. } => Input::Local(ActionKind::Flush),
            Event::Resign => Input::Local(ActionKind::Resign),
            Event::Append { batches, .. } => Input::Append(batches.len()),
            Event::Unreachable { .. } => Input::Ignored("an unreachable node"),
            Event::Requested { request } => self.request(request, effects)?,
            Event::Answered { from, request, response } => {
                if matches!(response.answer, Answer::Fetch(FetchAnswer { snapshot: Some(_), .. })) {
                    return Err(self.unmapped(SNAPSHOT));
                }
                let from = self.projection().node(from);
                let from = from.ok_or_else(|| self.unmapped("a response of an observer"))?;
                Input::Response { from, request: without_parking(request), response }
            }
            Event::ChangeVoters { .. } | Event::UpgradeVoters { .. } => {
                Input::Ignored("a rejected change of the voters")
            }
            Event::SnapshotTaken { .. } | Event::Clean { .. } => {
                return Err(self.unmapped(SNAPSHOT));
            }
            Event::DiskFull { full: true } => return Err(self.unmapped("a full disk")),
            Event::Unfit { unfit: true } => return Err(self.unmapped("an unknown feature level")),
            Event::Rejected { .. }
            | Event::Forgot
            | Event::Surveyed { .. }
            | Event::Contradicted => return Err(self.unmapped(ACCIDENT)),
        })
    }

    fn request(&self, request: Request, effects: &[Effect<u32>]) -> Result<Input, NotFollowed> {
        let projection = self.projection();
        let from = Some(sender(&request)).filter(|from| *from != self.place.node);
        let Some(from) = from.and_then(|from| projection.node(from)) else {
            return Ok(Input::Ignored("a request that is not from another voter"));
        };
        if matches!(request, Request::FetchSnapshot(_)) {
            return Err(self.unmapped(SNAPSHOT));
        }
        let mut reply = None;
        for effect in effects {
            if let Effect::Respond { response } = effect {
                let projected =
                    projection.response(response).ok_or_else(|| self.foreign(response))?;
                reply = Some(Reply { traced: response.clone(), projected });
            }
        }
        Ok(Input::Request { from, request: without_parking(request), reply })
    }

    /// Returns the error for a state or a message that has no counterpart in the model.
    fn foreign(&self, what: &dyn std::fmt::Debug) -> NotFollowed {
        self.not_allowed(format!("{what:?} has an offset within a batch, or an unknown voter"))
    }

    /// Adds the step that has resulted in `state`.
    fn push(
        &mut self,
        input: Input,
        state: State,
        effects: Vec<Effect<u32>>,
    ) -> Result<(), NotFollowed> {
        self.ends_before_write = effects.iter().any(is_write).then(|| self.batch_ends.clone());
        for effect in &effects {
            match effect {
                Effect::Truncate { to } => self.batch_ends.retain(|end| end <= to),
                Effect::Append { batches } => {
                    self.batch_ends.extend(batches.iter().map(Batch::end));
                    self.appended += batches.len();
                }
                _ => {}
            }
        }
        if !state.log().voters.is_empty() {
            return Err(self.unmapped("dynamic voters"));
        }
        if self.appended > MAX_BATCHES {
            return Err(self.unmapped(&format!("more than {MAX_BATCHES} batches")));
        }
        if state.election().epoch.0 > i32::from(UnboundedModel::MAX_EPOCH) {
            return Err(self.unmapped(&format!("more than {} epochs", UnboundedModel::MAX_EPOCH)));
        }
        let projection = self.projection();
        let outgoing = |(to, request): (NodeId, Request)| {
            let (to, projected) = (projection.node(to)?, projection.request(&request)?);
            Some(Outgoing { to, traced: without_parking(request), projected })
        };
        let requests: Option<Vec<_>> = requests(&state).into_iter().map(outgoing).collect();
        let Some((requests, projected)) = requests.zip(projection.state(&state)) else {
            return Err(self.foreign(&state));
        };
        let (place, node) = (self.place.clone(), projected.config().local.id);
        self.steps.push(Step { place, node, input, state: projected, requests });
        (self.state, self.expected) = (Some(state), effects.into());
        Ok(())
    }
}
