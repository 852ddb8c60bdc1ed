//! The groups of one partition of `__consumer_offsets`.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use imbl::ordmap::DiffItem;
use kraftig_spec::controller::{GROUPS_TOPIC, Image};
use kraftig_spec::group::{
    self, Answer, Caller, Effect, Event, Group, Record, Refusal, Text, Timer,
};
use kraftig_wire::Str;
use kraftig_wire::batch::BatchHeader;
use tracing::Level;

use super::Shared;
use super::list_groups::listed;
use super::pending_offsets::PendingOffsets;
use super::records::{self, Encoder};
use super::search::{Searcher, search};
use crate::coordinator::runtime::{
    EndedTransaction, LoadError, Output, Reply, SharedStep, StateMachine,
};

/// Minimum size of `pending_replies` at which closed callers are removed.
const MIN_PRUNE_AT: usize = 1024;
/// Maximum number of steps of a broadcast between two batches of requests.
const MAX_BROADCAST_STEPS: usize = 64;

/// Groups by id.
pub(super) type GroupMap = HashMap<Text, Group>;

/// The groups of a partition.
pub(super) struct Groups {
    pub(super) shared: Arc<Shared>,
    pub(super) by_id: GroupMap,
    pub(super) pending_offsets: PendingOffsets,
    /// The client whose request is being processed, if there is an authorizer and the request can
    /// cause a search for topics.
    pub(super) searcher: Option<Searcher>,
    encoder: Encoder,
    /// Callers whose response depends on a later event.
    pending_replies: HashMap<Caller, Reply<Answer>>,
    /// Size of `pending_replies` at which closed callers are removed.
    prune_at: usize,
    /// Events to deliver to every group.
    broadcast: Vec<Event>,
    current_broadcast: Broadcast,
}

/// A broadcast in progress.
#[derive(Default)]
struct Broadcast {
    events: Vec<Event>,
    /// Groups that have not received the events.
    groups: Vec<Text>,
}

impl StateMachine for Groups {
    const TOPIC: &'static str = GROUPS_TOPIC;
    const NAME: &'static str = "group";

    type Shared = Shared;
    type Response = Answer;
    type Timer = (Text, Timer);

    fn update(shared: &Shared, image: &Arc<Image>) -> Option<Arc<SharedStep<Self>>> {
        let before = shared.image.load_full();
        shared.image.store(Arc::new(before.after(image.clone())));
        let deleted =
            before.metadata.topics.diff(&image.topics).filter_map(|change| match change {
                DiffItem::Remove(id, topic) => {
                    Some(Event::TopicDeleted { name: topic.name.clone(), id: *id })
                }
                _ => None,
            });
        let deleted: Vec<_> = deleted.collect();
        if deleted.is_empty() {
            return None;
        }
        Some(Arc::new(move |groups: &mut Self| groups.broadcast.extend_from_slice(&deleted)))
    }

    fn new(shared: &Arc<Shared>, _leader_epoch: i32) -> Self {
        Self {
            shared: shared.clone(),
            by_id: GroupMap::new(),
            pending_offsets: PendingOffsets::default(),
            searcher: None,
            encoder: Encoder::new(),
            pending_replies: HashMap::new(),
            prune_at: MIN_PRUNE_AT,
            broadcast: Vec::new(),
            current_broadcast: Broadcast::default(),
        }
    }

    fn replay(
        &mut self,
        key: &Bytes,
        value: Option<Bytes>,
        transaction: Option<&BatchHeader>,
    ) -> Result<(), LoadError> {
        let (id, record) = records::decode(key, value)?;
        match transaction {
            None => group::replay(self.by_id.entry(id).or_default(), &record),
            Some(batch) => {
                self.replay_in_transaction(batch.producer_id, batch.base_offset, &id, &[record]);
            }
        }
        Ok(())
    }

    fn replay_marker(&mut self, ended: EndedTransaction) {
        self.end_transaction(ended);
    }

    fn start(&mut self, output: &mut Output<Self>) {
        self.by_id.retain(|_, group| !group.is_gone());
        if output.lacks_replicas() {
            // The deletion of offsets needs records. `resume` calls this function again.
            return;
        }
        let shared = self.shared.clone();
        let image = shared.image.load();
        self.broadcast = image.deleted_topics(&self.by_id);
        let max_step_bytes = output.journal.max_step_bytes();
        let mut started = Vec::new();
        for (id, group) in &mut self.by_id {
            let fits = |records: &[Record]| records::size_of_all(id, records) <= max_step_bytes;
            let effects = group::start(group, image.context(id, output.now_ms, &fits));
            if !effects.is_empty() {
                started.push((id.clone(), effects));
            }
        }
        for (id, effects) in started {
            self.carry_out(&id, effects, None, output);
        }
    }

    fn handle_timer(&mut self, (group, timer): (Text, Timer), output: &mut Output<Self>) {
        self.apply(&group, Event::TimerFired(timer), None, output);
    }

    fn start_sweep(&mut self) {
        self.broadcast.push(Event::Expire);
    }

    /// Delivers the broadcast to some of the groups.
    fn continue_sweep(&mut self, output: &mut Output<Self>) -> bool {
        if output.lacks_replicas() {
            // `resume` looks for deleted topics.
            self.broadcast.clear();
            self.current_broadcast = Broadcast::default();
            return false;
        }
        let Broadcast { mut events, mut groups } = std::mem::take(&mut self.current_broadcast);
        if groups.is_empty() {
            if self.broadcast.is_empty() {
                return false;
            }
            events = std::mem::take(&mut self.broadcast);
            groups = self.by_id.keys().cloned().collect();
        }
        let count = MAX_BROADCAST_STEPS.div_ceil(events.len());
        for group in groups.split_off(groups.len().saturating_sub(count)) {
            for event in &events {
                // A previous event may have removed the group.
                if self.by_id.contains_key(&group) {
                    self.apply(&group, event.clone(), None, output);
                }
            }
        }
        let is_complete = groups.is_empty();
        self.current_broadcast = Broadcast { events, groups };
        !is_complete || !self.broadcast.is_empty()
    }

    /// Extends all timeouts, because members could not join or sync.
    fn resume(&mut self, ms: i64, output: &mut Output<Self>) {
        output.timers.extend_all(ms);
        self.start(output);
    }

    fn committed(&mut self) {
        self.pending_offsets.committed();
    }
}

impl Groups {
    /// Applies an event to a group, and removes the group if it is empty afterwards.
    ///
    /// While the log lacks replicas, only events that need no record are applied: members continue
    /// to consume, but cannot join, because a rebalance could not complete. Other requests fail.
    pub(super) fn apply(
        &mut self,
        id: &Text,
        event: Event,
        request: Option<(Caller, Reply<Answer>)>,
        output: &mut Output<Self>,
    ) {
        let is_logged = tracing::enabled!(Level::DEBUG);
        let state = |groups: &GroupMap| Some(listed(id, groups.get(id)?)?.group_state);
        let state_before = if is_logged { state(&self.by_id) } else { None };
        let max_step_bytes = output.journal.max_step_bytes();
        let fits = |records: &[Record]| records::size_of_all(id, records) <= max_step_bytes;
        let image = self.shared.image.load();
        let context = image.context(id, output.now_ms, &fits);
        let mut new = Group::default();
        let known = self.by_id.get_mut(id);
        let is_known = known.is_some();
        let group = known.unwrap_or(&mut new);
        let effects = if output.lacks_replicas() {
            match group::step_without_records(group, context, event) {
                Some(effects) => effects,
                None => return,
            }
        } else {
            self.pending_offsets.retain_replaced(id, group, &event);
            group::step(group, context, event)
        };
        let is_gone = group.is_gone();
        if is_known && is_gone {
            self.by_id.remove(id);
        } else if !is_known && !is_gone {
            self.by_id.insert(id.clone(), new);
        }
        if is_logged
            && let state = state(&self.by_id)
            && state != state_before
        {
            let name = |state: Option<Str>| state.unwrap_or(Str::from_static("none"));
            tracing::debug!("Group {id}: state {} after {}", name(state), name(state_before));
        }
        self.carry_out(id, effects, request, output);
    }

    fn carry_out(
        &mut self,
        id: &Text,
        effects: Vec<Effect>,
        mut request: Option<(Caller, Reply<Answer>)>,
        output: &mut Output<Self>,
    ) {
        let mut records = Vec::with_capacity(effects.len());
        for effect in effects {
            match effect {
                Effect::Append(record) => records.push(record),
                Effect::Answer(to, answer) => {
                    let current = request.take_if(|(caller, _)| *caller == to);
                    let reply = current.map(|(_, reply)| reply);
                    if let Some(reply) = reply.or_else(|| self.pending_replies.remove(&to)) {
                        output.respond(reply, answer);
                    }
                }
                Effect::SetTimer { timer, ms } => {
                    output.set_timer((id.clone(), timer), ms);
                }
                Effect::CancelTimer(timer) => {
                    output.timers.cancel(&(id.clone(), timer));
                }
                Effect::ResolveRegexes(regexes) => {
                    let steps = output.steps.clone();
                    let searcher = self.searcher.take();
                    tokio::spawn(search(self.shared.clone(), searcher, id.clone(), regexes, steps));
                }
                Effect::Note(Refusal::Removed { member, why }) => {
                    tracing::info!("Group {id}: removed member {member}: {why}");
                }
            }
        }
        self.append(id, &records, output);
        if let Some((caller, reply)) = request {
            self.pending_replies.insert(caller, reply);
            if self.pending_replies.len() > self.prune_at {
                self.pending_replies.retain(|_, reply| !reply.is_closed());
                self.prune_at = (2 * self.pending_replies.len()).max(MIN_PRUNE_AT);
            }
        }
    }

    /// Appends the records of one step. They share a batch, unless they are larger than a segment:
    /// a coordinator that takes over before the last batch is written loads a part of such a step.
    fn append(&mut self, id: &Text, records: &[Record], output: &mut Output<Self>) {
        if records.is_empty() {
            return;
        }
        let bytes = records::size_of_all(id, records);
        if bytes <= output.journal.max_step_bytes() {
            let batch = output.journal.batch_for(bytes);
            for record in records {
                self.encoder.push(batch, id, record);
            }
        } else {
            for record in records {
                let batch = output.journal.batch_for(records::size(id, record));
                self.encoder.push(batch, id, record);
            }
        }
    }
}
