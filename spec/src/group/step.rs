//! The entry points [`start`], [`replay`] and [`step`], which dispatch to the rules of each
//! protocol.

use super::event::{Answer, Caller, Effect, Event, JoinAnswer, Timer};
use super::offsets::Replaced;
use super::options::Options;
use super::record::Record;
use super::state::{Config, Context, Group, Kind};
use super::{compat, share, streams};

/// Sets the timers of a replayed group when its coordinator starts to serve it.
pub fn start(group: &mut Group, context: Context<'_>) -> Vec<Effect> {
    start_with_options(group, context, Options::default())
}

pub(super) fn start_with_options(
    group: &mut Group,
    context: Context<'_>,
    options: Options,
) -> Vec<Effect> {
    let mut step = Step { options, ..Step::new(group, context) };
    match step.group.kind {
        Kind::Classic(_) => step.start_classic(),
        Kind::Consumer(_) => step.start_consumer(),
        Kind::Share(_) => step.start_share(),
        Kind::Streams(_) => step.start_streams(),
        Kind::None | Kind::Other(_) => {}
    }
    step.start_offsets();
    step.effects
}

/// Applies a record from the log.
pub fn replay(group: &mut Group, record: &Record) {
    match record {
        Record::Offset(partition, committed) => {
            super::offsets::replay(group, partition, committed.as_ref());
        }
        Record::Classic(record) => super::classic::replay(group, record.as_ref()),
        Record::Other(taken, is_there) => compat::replay(group, *taken, None, *is_there),
        Record::OfOther(taken, key, is_there) => {
            compat::replay(group, *taken, Some(key), *is_there);
        }
        Record::Share(record) => share::replay(group, record),
        Record::Streams(record) => streams::replay(group, record),
        record => super::consumer::replay(group, record),
    }
}

/// Validates a request without the group. A refused request need not reach the coordinator.
pub fn refuse(event: &Event, config: &Config) -> Option<Answer> {
    match event {
        Event::Join(_, join) => {
            let error = join.check(config).err()?;
            Some(Answer::Join(JoinAnswer::refused(join.member.clone(), error)))
        }
        Event::ConsumerHeartbeat(_, heartbeat) => {
            Some(Answer::ConsumerHeartbeat(Err(heartbeat.check(config).err()?)))
        }
        Event::Share(share::Event::Heartbeat(_, heartbeat)) => {
            Some(Answer::Share(share::Answer::Heartbeat(Err(heartbeat.check().err()?))))
        }
        Event::StreamsHeartbeat(_, heartbeat) => {
            Some(Answer::StreamsHeartbeat(Err(heartbeat.check().err()?)))
        }
        _ => None,
    }
}

/// Handles an event. The caller must carry out the effects in order, and commit the records before
/// it sends any response.
pub fn step(group: &mut Group, context: Context<'_>, event: Event) -> Vec<Effect> {
    step_with_options(group, context, Options::default(), event)
}

/// [`step`] with options.
pub fn step_with_options(
    group: &mut Group,
    context: Context<'_>,
    options: Options,
    event: Event,
) -> Vec<Effect> {
    let mut step = Step { options, ..Step::new(group, context) };
    step.handle(event);
    step.effects
}

/// A step in progress: the group, and the effects so far.
pub(super) struct Step<'a> {
    pub(super) group: &'a mut Group,
    pub(super) context: Context<'a>,
    pub(super) options: Options,
    pub(super) effects: Vec<Effect>,
    /// Whether records can be written. If not, a step that appends one has no effect on the group
    /// and is discarded.
    pub(super) can_append: bool,
    /// The previous values of the offsets that its records replace, if the caller needs them.
    pub(super) replaced: Option<Vec<Replaced>>,
}

impl<'a> Step<'a> {
    pub(super) fn new(group: &'a mut Group, context: Context<'a>) -> Self {
        let options = Options::default();
        Self { group, context, options, effects: Vec::new(), can_append: true, replaced: None }
    }
}

impl Step<'_> {
    pub(super) fn handle(&mut self, event: Event) {
        let is_share = matches!(self.group.kind, Kind::Share(_));
        match event {
            Event::Share(event) => self.share_event(event),
            Event::Delete(caller) if is_share => self.delete_share(caller),
            Event::TimerFired(timer) if is_share => self.share_timer(timer),
            Event::TopicDeleted { id, .. } if is_share => self.remove_share_topics(|it| it == id),
            Event::StreamsHeartbeat(caller, it) => self.streams_heartbeat(caller, &it),
            Event::TimerFired(timer) if self.group.streams().is_ok() => self.streams_timer(&timer),
            Event::Join(caller, join) => self.join(caller, join),
            Event::Sync(caller, sync) => self.sync(caller, sync),
            Event::Heartbeat(caller, heartbeat) => self.heartbeat(caller, &heartbeat),
            Event::Leave(caller, leave) => self.leave(caller, leave),
            Event::ConsumerHeartbeat(caller, heartbeat) => {
                self.consumer_heartbeat(caller, &heartbeat);
            }
            Event::Commit(caller, commit) => self.commit(caller, commit),
            Event::DeleteOffsets(caller, partitions) => self.delete_offsets(caller, partitions),
            Event::SettleOffsets(caller) => self.settle_offsets(caller),
            Event::Delete(caller) => self.delete(caller),
            Event::TimerFired(timer @ (Timer::Join | Timer::Sync | Timer::Pending(_))) => {
                self.classic_timer(timer);
            }
            Event::TimerFired(timer) if matches!(self.group.kind, Kind::Classic(_)) => {
                self.classic_timer(timer);
            }
            Event::TimerFired(timer) => self.consumer_timer(timer),
            Event::RegexesResolved { topics, version } => self.regexes_resolved(topics, version),
            Event::TopicDeleted { name, id } => self.topic_deleted(&name, id),
            Event::Expire => self.expire(),
        }
    }

    /// Applies a record to the group and appends it. Decisions and replay share one function.
    pub(super) fn append(&mut self, record: Record) {
        if let (Some(replaced), Record::Offset(at, new)) = (&mut self.replaced, &record) {
            replaced.push(Replaced::of(&self.group.offsets, at, new.is_none()));
        }
        if self.can_append {
            replay(self.group, &record);
        }
        self.effects.push(Effect::Append(record));
    }

    pub(super) fn answer(&mut self, caller: Caller, answer: Answer) {
        self.effects.push(Effect::Answer(caller, answer));
    }

    pub(super) fn set_timer(&mut self, timer: Timer, ms: impl Into<i64>) {
        self.effects.push(Effect::SetTimer { timer, ms: ms.into() });
    }

    pub(super) fn cancel_timer(&mut self, timer: Timer) {
        self.effects.push(Effect::CancelTimer(timer));
    }
}
