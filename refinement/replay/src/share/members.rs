//! What the steps of a node have decided for each member, and the responses to members.

use std::collections::HashMap;
use std::collections::hash_map::Entry;

use kraftig_spec::partition::trace::StoredBatch;
use kraftig_spec::share::MemberId;
use kraftig_spec::share::partition::{Acknowledge, Acquired, Batch, Caller, Effect, Event};
use kraftig_spec::share::session::{self, Partition};
use kraftig_spec::share::state::Key;
use kraftig_wire::messages::share_fetch_response::AcquiredRecords;

use super::messages::Served;
use super::{Rule, name, require_effects};
use crate::Deviation;

#[derive(Default)]
pub struct Members {
    sessions: session::State,
    /// The positions at which a session has served requests with an epoch, until their responses. A
    /// member that opens its session again repeats the epochs, while an old request may be pending.
    pub served: HashMap<(session::Key, i32), Vec<u64>>,
    /// The request that each session has served last, until its response.
    pub unresponded: HashMap<session::Key, Unresponded>,
    /// The acknowledgements that a state has not answered, with their positions.
    unanswered: HashMap<(u64, Caller), (Acknowledge, u64)>,
    decisions: HashMap<(Key, MemberId), Decisions>,
}

pub struct Unresponded {
    pub position: u64,
    /// Whether the previous request had its response, so that all acquisitions are for this one.
    pub is_alone: bool,
    /// The share partition of each step that has acquired records since.
    pub acquired: Vec<Key>,
}

/// The results of steps that no response has had, with the positions of these steps.
#[derive(Default)]
struct Decisions {
    acknowledged: Vec<(Acknowledge, u64)>,
    acquired: Vec<(Delivery, u64)>,
}

struct Delivery {
    ranges: Vec<AcquiredRecords>,
    /// The batches of the read that have acquired records.
    batches: Vec<Batch>,
}

impl Members {
    pub(super) fn step_sessions(
        &mut self,
        config: &session::Config,
        event: &session::Event,
        traced: &[session::Effect],
        position: u64,
    ) -> Result<(), Deviation> {
        require_effects(event, &session::step(&mut self.sessions, config, event.clone()), traced)?;
        if let session::Event::Fetch(session::Fetch { key, epoch, .. })
        | session::Event::Acknowledge(key, epoch) = event
            && traced.iter().any(|effect| matches!(effect, session::Effect::Serve(_)))
        {
            self.served.entry((key.clone(), *epoch)).or_default().push(position);
            let is_alone = !self.unresponded.contains_key(key);
            let request = Unresponded { position, is_alone, acquired: Vec::new() };
            self.unresponded.insert(key.clone(), request);
        }
        Ok(())
    }

    /// Returns the position at which the session of an event's member has served its oldest request
    /// without a response.
    pub(super) fn oldest_pending(&self, key: &Key, event: &Event) -> Option<u64> {
        let member = match event {
            Event::Fetch(fetch) => &fetch.member,
            Event::Acknowledge(_, acknowledge) => &acknowledge.member,
            _ => return None,
        };
        let of_member =
            self.served.iter().filter(|((it, _), _)| it.group == key.group && it.member == *member);
        of_member.flat_map(|(_, positions)| positions).copied().min()
    }

    /// Adds a step of the state with this number.
    pub(super) fn add_step(
        &mut self,
        number: u64,
        key: &Key,
        event: &Event,
        effects: &[Effect],
        position: u64,
    ) {
        if let Event::Acknowledge(caller, acknowledge) = event {
            self.unanswered.insert((number, *caller), (acknowledge.clone(), position));
        }
        for effect in effects {
            match (effect, event) {
                (Effect::Answer(caller, result), _) => {
                    let answered = self.unanswered.remove(&(number, *caller));
                    if let Some(answered) = answered.filter(|_| result.is_ok()) {
                        self.decisions(key, &answered.0.member).acknowledged.push(answered);
                    }
                }
                (Effect::Acquired(ranges), Event::Fetch(fetch)) if !ranges.is_empty() => {
                    let delivery = Delivery::new(ranges, &fetch.batches);
                    self.decisions(key, &fetch.member).acquired.push((delivery, position));
                    let session = session::Key::new(key.group.clone(), fetch.member.clone());
                    self.unresponded.entry(session).and_modify(|it| it.acquired.push(key.clone()));
                }
                _ => {}
            }
        }
    }

    fn decisions(&mut self, key: &Key, member: &MemberId) -> &mut Decisions {
        self.decisions.entry((key.clone(), member.clone())).or_default()
    }

    /// Checks the response to a request that has arrived at the position `since`.
    pub fn responded(
        &mut self,
        served: &Served,
        batches: &[(Partition, Vec<StoredBatch>)],
        since: u64,
    ) -> Result<(), Deviation> {
        let Served { session, epoch, acknowledged, acquired, .. } = served;
        let positions = self.served.entry((session.clone(), *epoch)).or_default();
        let served_at = positions.extract_if(.., |position| *position > since).next();
        if positions.is_empty() {
            self.served.remove(&(session.clone(), *epoch));
        }
        Rule::ShareSessionServes.require(served_at.is_some(), || {
            format!("no step has served the request of {session:?} with the epoch {epoch}")
        })?;
        for (key, acknowledge) in acknowledged {
            Rule::AcknowledgementWasAnswered.checked();
            let answered = &mut self.decisions(key, &session.member).acknowledged;
            if take(answered, since, |it| it == acknowledge).is_none() {
                let why = format!("{acknowledge:?} succeeds without such an answer of the core");
                return Err(Rule::AcknowledgementWasAnswered.broken(why).of(name(key)));
            }
        }
        for (key, ranges) in acquired {
            Rule::AcquiredWasDecided.checked();
            let own = batches.iter().filter(|(it, _)| *it == (key.topic, key.partition));
            let sent: Vec<_> = own.flat_map(|(_, batches)| batches).collect();
            let deliveries = &mut self.decisions(key, &session.member).acquired;
            let Some(delivery) = take(deliveries, since, |it| it.ranges == *ranges) else {
                let why = format!("no step has acquired {ranges:?} for {}", session.member);
                return Err(Rule::AcquiredWasDecided.broken(why).of(name(key)));
            };
            let is_sent = |batch: &&Batch| {
                sent.iter().any(|it| (it.offset, it.end) == (batch.first, batch.last.plus(1)))
            };
            if let Some(batch) = delivery.batches.iter().find(|batch| !is_sent(batch)) {
                let why = format!("the response with {ranges:?} lacks {batch:?}");
                return Err(Rule::AcquiredWasDecided.broken(why).of(name(key)));
            }
        }
        match self.unresponded.entry(session.clone()) {
            Entry::Occupied(last) if Some(last.get().position) == served_at => {
                last.remove().check_delivered(served)
            }
            _ => Ok(()),
        }
    }
}

impl Unresponded {
    fn check_delivered(&self, served: &Served) -> Result<(), Deviation> {
        let is_lost = |key: &&Key| {
            let steps = self.acquired.iter().filter(|it| it == key).count();
            let sent = served.acquired.iter().filter(|(it, _)| it == *key).count();
            sent < steps && !served.failed.contains(key)
        };
        if self.acquired.is_empty() {
            return Ok(());
        }
        let lost = self.acquired.iter().find(is_lost);
        if lost.is_some() && !self.is_alone {
            Rule::AcquiredIsDelivered.excused("an earlier request may have the records");
            return Ok(());
        }
        Rule::AcquiredIsDelivered.checked();
        lost.map_or(Ok(()), |key| {
            let why = format!("the response to {} lacks acquired records", served.session.member);
            Err(Rule::AcquiredIsDelivered.broken(why).of(name(key)))
        })
    }
}

impl Delivery {
    fn new(ranges: &[Acquired], read: &[Batch]) -> Self {
        let range = |it: &Acquired| AcquiredRecords {
            first_offset: it.first.0,
            last_offset: it.last.0,
            delivery_count: it.count,
        };
        let overlaps = |batch: &&Batch| {
            ranges.iter().any(|it| it.first <= batch.last && batch.first <= it.last)
        };
        Self {
            ranges: ranges.iter().map(range).collect(),
            batches: read.iter().filter(overlaps).copied().collect(),
        }
    }
}

/// Removes the first matching decision after the position `since`.
fn take<T>(decisions: &mut Vec<(T, u64)>, since: u64, matches: impl Fn(&T) -> bool) -> Option<T> {
    let index = decisions.iter().position(|(it, position)| *position > since && matches(it))?;
    Some(decisions.remove(index).0)
}
