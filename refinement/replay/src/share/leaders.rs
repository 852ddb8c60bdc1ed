//! The share partitions on a node, and the causes of their events.

use std::collections::HashMap;

use kraftig_spec::partition::trace::StoredBatch;
use kraftig_spec::producer::{AbortedTransaction, Entry, aborted_in};
use kraftig_spec::share::partition::{Batch, Config, Effect, Event, Fetch, State, step};
use kraftig_spec::share::state::{Key, Request, Response};
use kraftig_spec::share::{MemberId, session};

use super::answers::{Answers, Success};
use super::{Rule, invalid, name, require_effects};
use crate::Deviation;
use crate::broker_trace::At;
use crate::coordinator::{Coordinators, LATER_EPOCH};
use crate::partition::Running;
use crate::repair::DAMAGED;

/// The states of a process.
#[derive(Default)]
pub struct Leaders {
    pub by_number: HashMap<u64, Leader>,
    /// The number of the last state of each share partition.
    newest: HashMap<Key, u64>,
    /// The states that the last step of the sessions has named, each with a member.
    released: Vec<(u64, MemberId)>,
}

pub struct Leader {
    pub(super) key: Key,
    /// The position of its creation.
    pub(super) created_at: u64,
    epoch: i32,
    is_persistent: bool,
    state: State,
    /// The last request to the share coordinator, with its position.
    requested: Option<(Request, u64)>,
    /// A member whose session has ended without a step of this state.
    unreleased: Option<MemberId>,
    /// The time for which the core has set the timer, until it fires.
    pub timer_ms: Option<i64>,
}

impl Leaders {
    pub fn create(
        &mut self,
        number: u64,
        key: &Key,
        epoch: i32,
        is_persistent: bool,
        created_at: u64,
    ) {
        let (key, state) = (key.clone(), State::new(epoch));
        self.newest.insert(key.clone(), number);
        let leader = Leader {
            key,
            created_at,
            epoch,
            is_persistent,
            state,
            requested: None,
            unreleased: None,
            timer_ms: None,
        };
        self.by_number.insert(number, leader);
    }

    /// Adds a step of the sessions. The releases of the previous one must have ended.
    pub(super) fn follow_sessions(&mut self, effects: &[session::Effect]) {
        for (number, member) in self.released.drain(..) {
            self.by_number.entry(number).and_modify(|leader| leader.unreleased = Some(member));
        }
        for effect in effects {
            let session::Effect::Release(session, partitions) = effect else { continue };
            for &(topic, index) in partitions {
                let number = self.newest.get(&Key::new(session.group.clone(), topic, index));
                self.released.extend(number.map(|number| (*number, session.member.clone())));
            }
        }
    }

    /// Requires that a state wakes up for its timer.
    pub fn waits(&self, number: u64, until_ms: Option<i64>) -> Result<(), Deviation> {
        let leader = self.by_number.get(&number).ok_or_else(|| invalid("wait"))?;
        let Some(at_ms) = leader.timer_ms else { return Ok(()) };
        let why = || format!("a lock expires at {at_ms} ms, and it sleeps until {until_ms:?}");
        let checked = Rule::LocksExpire.require(until_ms.is_some_and(|ms| ms <= at_ms), why);
        checked.map_err(|deviation| deviation.of(name(&leader.key)))
    }

    /// Returns the state that is about to receive an event.
    pub(super) fn receiver(
        &mut self,
        number: u64,
        event: &Event,
    ) -> Result<&mut Leader, Deviation> {
        if let Event::SessionEnded(member) = event {
            self.released.retain(|it| (it.0, &it.1) != (number, member));
        }
        self.by_number.get_mut(&number).ok_or_else(|| invalid("step"))
    }
}

impl Leader {
    /// Requires that an event follows from the replica, or from the answer of a coordinator.
    pub(super) fn check_cause(
        &self,
        at: &At<'_>,
        config: &Config,
        event: &Event,
        answers: &Answers,
        coordinators: &Coordinators,
    ) -> Result<(), Deviation> {
        // A state that is unloaded receives neither fetches nor releases.
        if matches!(event, Event::Fetch(_)) {
            Rule::SessionEndReleases.checked();
            if let Some(member) = &self.unreleased {
                let why =
                    format!("it serves a fetch, and has missed the end of the session of {member}");
                return Err(Rule::SessionEndReleases.broken(why));
            }
        }
        // In a later epoch, the log may have been truncated since the read.
        let replica = at.replicas.by_key((self.key.topic, self.key.partition));
        let replica = replica.filter(|running| running.epoch().0 == self.epoch);
        let response = match (event, replica) {
            (Event::Fetch(fetch), Some(running)) => return check_fetch(fetch, config, running),
            (Event::Fetch(_), None) => {
                Rule::ShareFetchSeesLog.excused(LATER_EPOCH);
                return Ok(());
            }
            (Event::LogStart(offset), Some(Running { log: Some(log), .. })) => {
                return Rule::ShareFetchSeesLog.require(*offset <= log.start, || {
                    format!("it skips to {offset}, and the log starts at {}", log.start)
                });
            }
            _ if !self.is_persistent => return Ok(()),
            (Event::Loaded(Ok(stored)), _) => Response::Stored(stored.clone()),
            (Event::Written(Ok(())), _) => Response::Done,
            _ => return Ok(()),
        };
        let Some((request, since)) = self.requested.clone() else {
            return Err(Rule::ShareStateWasDecided.broken(format!("{event:?} has no request")));
        };
        let success = Success { key: self.key.clone(), request, deletion_epoch: None, response };
        answers.require(&success, since, coordinators)
    }

    pub(super) fn step(
        &mut self,
        config: &Config,
        now_ms: i64,
        event: &Event,
        traced: &[Effect],
        position: u64,
    ) -> Result<(), Deviation> {
        let effects = step(&mut self.state, config, now_ms, event.clone());
        require_effects(event, &effects, traced)?;
        if matches!(event, Event::TimerFired) {
            self.timer_ms = None;
        }
        for effect in effects {
            match effect {
                Effect::Read { leader_epoch } => {
                    self.requested = Some((Request::Read { leader_epoch }, position));
                }
                Effect::Write(write) => self.requested = Some((Request::Write(write), position)),
                Effect::SetTimer(at_ms) => self.timer_ms = Some(at_ms),
                _ => {}
            }
        }
        Ok(())
    }
}

/// The read precedes its step, and the offsets of a leader only rise.
fn check_fetch(fetch: &Fetch, config: &Config, running: &Running) -> Result<(), Deviation> {
    let Fetch { from, until, high_watermark, last_stable, .. } = *fetch;
    let (committed, history) = (running.replica.high_watermark(), &running.batches);
    Rule::ShareFetchSeesLog.require(high_watermark <= committed, || {
        format!("a fetch has the high watermark {high_watermark}, and the replica {committed}")
    })?;
    let stable = history.last_stable_offset().filter(|_| config.is_read_committed);
    Rule::ShareFetchSeesLog.require(stable.is_none_or(|it| last_stable <= it.at_most), || {
        format!("a fetch has the last stable offset {last_stable}, and the replica {stable:?}")
    })?;
    if from >= until {
        return Ok(());
    }
    if from < history.known_from() || history.is_rewritten() {
        Rule::ShareFetchSeesLog.excused("the batches of the log are unknown");
        return Ok(());
    }
    let stored = history.between(from, until);
    let are_equal = stored.len() == fetch.batches.len()
        && stored.iter().zip(&fetch.batches).all(|(stored, batch)| is_header_of(stored, batch));
    if !are_equal && running.repair.may_serve_damage(from) {
        Rule::ShareFetchSeesLog.excused(DAMAGED);
        return Ok(());
    }
    Rule::ShareFetchSeesLog.require(are_equal, || {
        format!("a read from {from} to {until} has {:?}, and the log {stored:?}", fetch.batches)
    })?;
    if stable.is_some() && !history.knows_aborted(from) {
        Rule::ShareFetchSeesLog.excused("the transactions of the log are unknown");
        return Ok(());
    }
    if stable.is_some() { check_aborted(fetch, running) } else { Ok(()) }
}

fn is_header_of(stored: &StoredBatch, batch: &Batch) -> bool {
    let producer = match stored.entry {
        Some(Entry::Batch(it)) => it.is_transactional.then_some(it.producer_id),
        Some(Entry::Marker(marker)) => Some(marker.producer_id),
        None => None,
    };
    (stored.offset, stored.end, producer) == (batch.first, batch.last.plus(1), batch.producer)
}

/// Requires that a fetch has the aborted transactions among its stable records, and only aborted
/// ones.
fn check_aborted(fetch: &Fetch, running: &Running) -> Result<(), Deviation> {
    let (history, is_remote) = (&running.batches, running.is_remote(fetch.from));
    let first = |first: i64| history.compared_first(first, fetch.from);
    let listed = fetch.aborted.iter().map(|it| (it.producer, first(it.first.0), it.last.0));
    let listed: Vec<_> = listed.collect();
    let compared =
        |it: &AbortedTransaction| (it.producer_id, first(it.first_offset), it.last_offset);
    let up_to = |end: i64| -> Vec<_> {
        aborted_in(history.aborted(), &(fetch.from.0..end)).iter().map(compared).collect()
    };
    let (required, mut allowed) = (up_to(fetch.until.min(fetch.last_stable).0), up_to(i64::MAX));
    allowed.extend(running.revived(fetch.from).iter().map(compared));
    let is_complete = required.iter().all(|it| listed.contains(it));
    let holds = (is_complete || is_remote && history.has_nothing_to_skip(fetch.from, fetch.until))
        && listed.iter().all(|it| allowed.contains(it));
    let is_skipped = |producer, offset| {
        fetch
            .aborted
            .iter()
            .any(|it| it.producer == producer && (it.first..it.last).contains(&offset))
    };
    let stable = fetch.from..fetch.until.min(fetch.last_stable);
    let holds = holds || history.tolerates_damaged_list(stable, &is_skipped);
    Rule::ShareFetchSeesLog.require(holds, || {
        format!("a fetch has the aborted transactions {listed:?}, and the log {required:?}")
    })
}
