//! A cache of the groups that a search reaches. States refer to a group by a 128-bit hash, and each step of a group is computed once.
//!
//! Most differences between worlds are in the members and in delayed requests, so that many worlds share few groups.

use std::collections::HashMap;
use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, Mutex, PoisonError};

use super::request::{
    Cluster, IDS, Id, MEMBERS, Protocol, Request, TOPIC, free_late_caller, timer_at, timer_bit,
};
use crate::group::properties::{callers_mut, generation, log_is_group};
use crate::group::{
    Answer, Caller, Config, Context, Effect, Event, Group, Kind, Record, replay, start, step,
};

/// The hash that identifies a group.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Print(pub(super) u128);

impl fmt::Debug for Print {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:08x}", self.0 >> 96)
    }
}

/// An input of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Input {
    /// The coordinator has replayed the group from the log.
    Start,
    /// A timer fires. Timers are numbered by their bit.
    Fire(u8),
    /// A request arrives. The number identifies the caller that waits for the response.
    Request(Request, u8),
    /// Offsets whose retention time has passed expire.
    Expire,
    /// A member stops waiting. The group is not notified: only the caller in its pending request is replaced.
    Forget(u8),
}

/// The result of a step.
#[derive(Debug)]
pub(super) struct Outcome {
    /// The group after the step.
    pub(super) next: Print,
    pub(super) records: Vec<Record>,
    /// The responses, each with its caller.
    pub(super) answers: Vec<(u8, Answer)>,
    /// Timers that the step sets.
    pub(super) set: u64,
    /// Timers that the step cancels.
    pub(super) cancelled: u64,
}

/// A group with cached results.
#[derive(Debug)]
pub(super) struct Held {
    pub(super) print: Print,
    pub(super) group: Group,
    /// The member ids that occur in the group, a bit for each.
    pub(super) ids: u16,
    /// The callers with a pending request, a bit for each.
    pub(super) callers: u64,
    /// The ids of the group's members, a bit for each.
    pub(super) members: u16,
    /// The generation, or group epoch.
    pub(super) generation: i32,
    /// The committed offset of each partition; 0: none.
    pub(super) offsets: [i8; 8],
    steps: Mutex<HashMap<Input, Arc<Outcome>>>,
    /// For a group that is replayed from the log: the group after the records of a step are replayed too.
    replays: Mutex<HashMap<(Print, Input), Print>>,
    /// For a group that is replayed from the log: whether it equals the coordinator's group.
    agrees: Mutex<HashMap<Print, bool>>,
}

/// The cache of all groups of a model.
#[derive(Default)]
pub(super) struct Table {
    groups: [Mutex<HashMap<Print, Arc<Held>>>; 16],
}

impl fmt::Debug for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Table")
    }
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Settings that apply to all groups of a model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Setting {
    pub(super) partitions: u8,
    pub(super) speaks: Protocol,
    pub(super) is_static: bool,
}

impl Table {
    pub(super) fn get(&self, print: Print) -> Arc<Held> {
        let shard = lock(self.shard(print));
        Arc::clone(shard.get(&print).expect("a state names groups of its own search"))
    }

    fn shard(&self, print: Print) -> &Mutex<HashMap<Print, Arc<Held>>> {
        &self.groups[print.0 as usize % self.groups.len()]
    }

    /// Stores a group, and returns its hash.
    pub(super) fn hold(&self, group: Group) -> Print {
        let text = format!("{group:?}");
        let half = |first: u8| {
            let mut hasher = DefaultHasher::new();
            (first, &text).hash(&mut hasher);
            u128::from(hasher.finish())
        };
        let print = Print(half(0) << 64 | half(1));
        let mut shard = lock(self.shard(print));
        let held = shard.entry(print).or_insert_with(|| Arc::new(Held::new(print, group, &text)));
        held.print
    }

    /// Runs one step of the group.
    pub(super) fn step(&self, held: &Held, input: Input, setting: Setting) -> Arc<Outcome> {
        if let Some(outcome) = lock(&held.steps).get(&input) {
            return Arc::clone(outcome);
        }
        let config = Config::default();
        let cluster = Cluster { partitions: setting.partitions };
        let now = if input == Input::Expire { config.offsets_retention_ms } else { 0 };
        let context =
            Context { config: &config, topics: &cluster, embedded: &cluster, now, fits: &|_| true };
        let mut group = held.group.clone();
        let effects = match input {
            Input::Start => start(&mut group, context),
            Input::Expire => step(&mut group, context, Event::Expire),
            Input::Fire(at) => step(&mut group, context, Event::TimerFired(timer_at(at))),
            Input::Request(request, caller) => {
                let event = request.event(caller, setting.speaks, setting.is_static);
                step(&mut group, context, event)
            }
            Input::Forget(caller) => {
                let vacant = Caller(free_late_caller(held.callers).into());
                let mut callers = callers_mut(&mut group);
                if let Some(it) = callers.find(|it| it.0 == u64::from(caller)) {
                    *it = vacant;
                }
                drop(callers);
                Vec::new()
            }
        };
        let outcome = Arc::new(self.outcome(group, effects));
        lock(&held.steps).insert(input, Arc::clone(&outcome));
        outcome
    }

    fn outcome(&self, group: Group, effects: Vec<Effect>) -> Outcome {
        let mut outcome = Outcome {
            next: self.hold(group),
            records: Vec::new(),
            answers: Vec::new(),
            set: 0,
            cancelled: 0,
        };
        for effect in effects {
            match effect {
                Effect::Append(record) => outcome.records.push(record),
                Effect::Answer(caller, answer) => {
                    outcome.answers.push((caller.0 as u8, answer));
                }
                Effect::SetTimer { timer, .. } => {
                    outcome.set |= timer_bit(&timer);
                    outcome.cancelled &= !timer_bit(&timer);
                }
                Effect::CancelTimer(timer) => {
                    outcome.cancelled |= timer_bit(&timer);
                    outcome.set &= !timer_bit(&timer);
                }
                Effect::ResolveRegexes(_) | Effect::Note(_) => {}
            }
        }
        outcome
    }

    /// Returns the group replayed from `log` after the records of a step of `group` are replayed too.
    pub(super) fn written(
        &self,
        log: Print,
        group: Print,
        input: Input,
        records: &[Record],
    ) -> Print {
        if records.is_empty() {
            return log;
        }
        let log = self.get(log);
        if let Some(next) = lock(&log.replays).get(&(group, input)) {
            return *next;
        }
        let mut next = log.group.clone();
        for record in records {
            replay(&mut next, record);
        }
        let next = self.hold(next);
        lock(&log.replays).insert((group, input), next);
        next
    }
}

impl Held {
    /// For a group that is replayed from the log: whether it equals the coordinator's `group`.
    pub(super) fn matches(&self, group: &Self) -> bool {
        let mut agrees = lock(&self.agrees);
        *agrees.entry(group.print).or_insert_with(|| log_is_group(&group.group, &self.group))
    }

    /// The current and the previous epoch of a member; for a classic member, the generation twice. `None`: it is not a member.
    pub(super) fn epochs(&self, id: Id) -> Option<(i8, i8)> {
        if self.members & id.bit() == 0 {
            return None;
        }
        match &self.group.kind {
            Kind::Consumer(consumer) => {
                let current = &consumer.members.get(&id.text())?.current;
                Some((current.epoch as i8, current.previous_epoch as i8))
            }
            _ => Some((self.generation as i8, self.generation as i8)),
        }
    }

    fn new(print: Print, group: Group, text: &str) -> Self {
        let known = |id: &Id| text.contains(&format!("\"{}\"", id.text()));
        let mut callers = 0;
        for (at, found) in text.match_indices("Caller(") {
            let number = text[at + found.len()..].split(')').next().unwrap_or_default();
            callers |= 1 << number.parse::<u32>().expect("a caller is a number");
        }
        let members = match &group.kind {
            Kind::Classic(_) => {
                let members = group.describe_classic().map(|known| known.members);
                let ids = members.into_iter().flatten().map(|member| Id::named(&member.id));
                ids.fold(0, |ids, id| ids | id.bit())
            }
            Kind::Consumer(consumer) => {
                let ids = consumer.members.keys().map(|id| Id::named(id));
                ids.fold(0, |ids, id| ids | id.bit())
            }
            Kind::None | Kind::Other(_) => 0,
        };
        let offset = |number| {
            let committed = group.offsets.get(TOPIC, number);
            committed.map_or(0, |committed| committed.offset as i8)
        };
        let offsets = std::array::from_fn(|number| offset(number as i32));
        Self {
            print,
            ids: Id::all().filter(known).fold(0, |ids, id| ids | id.bit()),
            callers,
            members,
            generation: generation(&group),
            offsets,
            group,
            steps: Mutex::default(),
            replays: Mutex::default(),
            agrees: Mutex::default(),
        }
    }
}

// Ids have to fit into sets of 16 bits.
const _: () = assert!(MEMBERS * (IDS as usize) < 16);
