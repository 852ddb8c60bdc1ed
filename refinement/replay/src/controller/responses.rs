//! Matches each response with its decision.
//!
//! The line of a response does not name its decision. Any decision counts that was made after the
//! request arrived, has the same content, and has explained no other response.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Unbounded};

use kraftig_spec::controller::Event;
use kraftig_spec::controller::trace::Outcome;
use kraftig_spec::types::{Epoch, Offset};

use super::Rule;
use super::wire::{Exchange, parts};
use crate::Deviation;

/// The decisions of a process whose responses have not been seen.
#[derive(Default)]
pub struct Responses {
    /// The number of the last decision.
    decisions: u64,
    expected: BTreeMap<u64, Expected>,
}

/// The end of some records of an epoch.
#[derive(Clone, Copy, Debug)]
pub struct Position {
    pub(super) epoch: Epoch,
    pub(super) end: Offset,
}

impl Position {
    /// Whether a high watermark shows that the records are uncommitted. One of another epoch shows
    /// nothing, because a new leader may start with a lower one.
    pub(super) fn exceeds(self, high_watermark: Option<(Epoch, Offset)>) -> bool {
        high_watermark.is_some_and(|(epoch, end)| epoch == self.epoch && end < self.end)
    }
}

struct Expected {
    /// The [`parts`] of the event. `None` if no message of its API is traced, or after the message.
    request: Option<BTreeSet<String>>,
    outcomes: Vec<Outcome>,
    /// The records that the response depends on. A rejection has none.
    depends_on: Option<Position>,
    progress: Progress,
    /// Whether its handler has received it.
    is_replied: bool,
}

/// In the order in which they explain a response best.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Progress {
    Released,
    Failed,
    Held,
}

impl Responses {
    pub(super) fn decided_without_response(&mut self) {
        self.decisions += 1;
    }

    pub fn decided(&mut self, event: &Event, outcomes: Vec<Outcome>, depends_on: Option<Position>) {
        self.decisions += 1;
        let is_own = matches!(
            event,
            Event::Activate
                | Event::ExpireSession
                | Event::BalanceLeaders
                | Event::ElectUncleanLeaders
                | Event::CompareLogs
                | Event::NoOp
                | Event::RemoveExpiredTokens { .. }
        );
        if !is_own {
            let (request, progress) = (parts(event), Progress::Held);
            let expected = Expected { request, outcomes, depends_on, progress, is_replied: false };
            self.expected.insert(self.decisions, expected);
        }
    }

    pub(super) fn rejected(&mut self, event: &Event, error: i16) {
        self.decided(event, vec![Outcome::new("", error)], None);
    }

    /// The core releases a response. It does so too early if its driver has omitted an event.
    pub fn release(&mut self, decision: u64, committed: Offset) -> Result<(), Deviation> {
        let Some(expected) = self.expected.get_mut(&decision) else { return Ok(()) };
        expected.progress = Progress::Released;
        let end = expected.depends_on.map_or(Offset::ZERO, |position| position.end);
        Rule::RespondsAfterCommit.require(end <= committed, || {
            format!("responds to decision {decision} at offset {committed}, before {end}")
        })
    }

    pub(super) fn fail(&mut self, decision: u64) {
        if let Some(expected) = self.expected.get_mut(&decision) {
            expected.progress = Progress::Failed;
        }
    }

    /// Checks a response that a handler has received.
    pub(super) fn replied(
        &mut self,
        after: u64,
        outcomes: &[Outcome],
        high_watermark: Option<(Epoch, Offset)>,
    ) -> Result<(), Deviation> {
        Rule::ResponseIsDecided.checked();
        let found = self.find(after, |it| !it.is_replied && it.outcomes == outcomes);
        let decision = found.ok_or_else(|| undecided(outcomes))?;
        self.consume(decision, |expected| {
            expected.is_replied = true;
            let is_early = expected.depends_on.is_some_and(|it| it.exceeds(high_watermark));
            Rule::RespondsAfterCommit.require(!is_early, || {
                format!("responds to decision {decision} at the high watermark {high_watermark:?}")
            })
        })
    }

    /// Checks a response that leaves the controller.
    pub fn sent(&mut self, after: u64, exchange: &Exchange) -> Result<(), Deviation> {
        Rule::ResponseIsDecided.checked();
        Rule::EventIsRequested.checked();
        let requested = parts(&exchange.event).unwrap_or_default();
        // The authorizer and the quotas remove parts of a request.
        let has_request = |it: &Expected| {
            it.request
                .as_ref()
                .is_some_and(|parts| !parts.is_empty() && parts.is_subset(&requested))
        };
        let has_response = |it: &Expected| it.request.is_some() && exchange.agrees(&it.outcomes);
        // A decision on a part of this request may be needed for another, smaller request.
        let is_exact = |it: &Expected| {
            it.progress == Progress::Released && it.request.as_ref() == Some(&requested)
        };
        let exact = self.find(after, |it| is_exact(it) && has_response(it));
        let found = exact.or_else(|| self.find(after, |it| has_request(it) && has_response(it)));
        if let Some(decision) = found {
            return self.consume(decision, |expected| {
                expected.request = None;
                Ok(())
            });
        }
        if self.find(after, has_request).is_none() && self.find(after, has_response).is_some() {
            let why = format!("no decision has the event {:?}", exchange.event);
            return Err(Rule::EventIsRequested.broken(why));
        }
        Err(undecided(&exchange.outcomes))
    }

    /// Returns the first matching decision that is released, or else the best other one.
    fn find(&self, after: u64, matches: impl Fn(&Expected) -> bool) -> Option<u64> {
        let later = || self.expected.range((Excluded(after), Unbounded)).filter(|it| matches(it.1));
        let released = later().find(|(_, it)| it.progress == Progress::Released);
        released.or_else(|| later().min_by_key(|(_, it)| it.progress)).map(|(number, _)| *number)
    }

    /// Requires that the core has released the response to a decision, and marks it as seen.
    fn consume(
        &mut self,
        decision: u64,
        mark: impl FnOnce(&mut Expected) -> Result<(), Deviation>,
    ) -> Result<(), Deviation> {
        let Some(expected) = self.expected.get_mut(&decision) else { return Ok(()) };
        Rule::FailsAtResignation.require(expected.progress != Progress::Failed, || {
            format!("responds to decision {decision}, which was pending at the resignation")
        })?;
        Rule::RespondsAfterCommit.require(expected.progress == Progress::Released, || {
            format!("responds to decision {decision} before the core releases it")
        })?;
        mark(expected)?;
        if expected.is_replied && expected.request.is_none() {
            self.expected.remove(&decision);
        }
        Ok(())
    }
}

fn undecided(outcomes: &[Outcome]) -> Deviation {
    Rule::ResponseIsDecided.broken(format!("the model does not respond {outcomes:?}"))
}
