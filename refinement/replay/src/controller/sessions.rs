//! Follows the sessions of brokers from one decision to the next.

use std::collections::BTreeMap;

use kraftig_spec::controller::trace::Question;
use kraftig_spec::controller::{Event, Image, Response, Sessions};
use kraftig_spec::types::NodeId;

use super::Rule;
use super::term::Decided;
use crate::Deviation;

/// The time after the end of a session in which a controller ends no other one.
const EXPIRY_PAUSE_MS: i64 = 10;

/// The sessions of a process. Times are those of the trace's own clock.
pub struct BrokerSessions {
    timeout_ms: i64,
    /// The sessions after the last decision.
    pub current: Sessions,
    pub(super) clock_ms: i64,
    elected_ms: i64,
    /// The arrival of the last accepted heartbeat, by broker and broker epoch.
    heartbeats: BTreeMap<(NodeId, i64), i64>,
    overdue: Option<Overdue>,
}

/// A session that had timed out at a `NoOpRecord`, if no session has ended since.
struct Overdue {
    deadline_ms: i64,
    /// The time of the first such record.
    seen_ms: i64,
    /// Whether a later record has shown that the pause is over.
    is_due: bool,
}

impl BrokerSessions {
    pub fn new(timeout_ms: i64) -> Self {
        let current = Sessions::new(&Image::default(), timeout_ms, 0);
        Self {
            timeout_ms,
            current,
            clock_ms: 0,
            elected_ms: 0,
            heartbeats: BTreeMap::new(),
            overdue: None,
        }
    }

    pub(super) fn elected(&mut self) {
        *self = Self { elected_ms: self.clock_ms, ..Self::new(self.timeout_ms) };
    }

    pub(super) fn accepted_heartbeat(&mut self, broker: NodeId, epoch: i64, received_ms: i64) {
        let last = self.heartbeats.entry((broker, epoch)).or_insert(received_ms);
        *last = received_ms.max(*last);
    }

    /// Checks the sessions that a decision has used. `committed` is the metadata at the activation.
    pub(super) fn decide(
        &mut self,
        question: &Question,
        decided: &Decided,
        committed: &Image,
    ) -> Result<(), Deviation> {
        if matches!(question.request, Event::Activate) {
            self.current = Sessions::new(committed, self.timeout_ms, question.now_ms);
        } else {
            // Heartbeats extend sessions while they wait in the queue.
            for (broker, epoch, contact_ms) in question.sessions.contacts() {
                self.current.contact(broker, epoch, contact_ms.min(question.now_ms));
            }
        }
        Rule::SessionsFollowEvents.require(self.current == question.sessions, || {
            format!("decides with {:?}, and the model has {:?}", question.sessions, self.current)
        })?;
        if let Ok(decision) = &decided.result
            && let Response::ExpireSession(Some(broker)) = decision.response
        {
            self.expire(broker)?;
        }
        match question.request {
            Event::NoOp => self.require_expiry(question.now_ms)?,
            Event::ExpireSession => self.overdue = None,
            _ => {}
        }
        self.current = decided.sessions.clone();
        Ok(())
    }

    /// The controller looks for an expired session right before each `NoOpRecord`. It may be paused
    /// in between, so only the number of these records shows that it is late.
    pub fn require_expiry(&mut self, now_ms: i64) -> Result<(), Deviation> {
        let previous = self.overdue.take();
        let Some(deadline_ms) = self.current.next_deadline_ms() else { return Ok(()) };
        let previous = previous.filter(|it| it.deadline_ms == deadline_ms);
        Rule::ExpiredSessionsEnd.require(previous.as_ref().is_none_or(|it| !it.is_due), || {
            format!("a session has not ended {} ms after its time", now_ms.abs_diff(deadline_ms))
        })?;
        let seen_ms = previous.map_or(now_ms, |it| it.seen_ms);
        let is_due = now_ms.saturating_sub(seen_ms) > EXPIRY_PAUSE_MS;
        self.overdue = (deadline_ms <= now_ms).then_some(Overdue { deadline_ms, seen_ms, is_due });
        Ok(())
    }

    fn expire(&self, broker: NodeId) -> Result<(), Deviation> {
        let session = self.current.contacts().find(|(id, ..)| *id == broker);
        let Some((_, epoch, _)) = session.filter(|(.., contact_ms)| *contact_ms != i64::MIN) else {
            return Ok(());
        };
        let heartbeat_ms = self.heartbeats.get(&(broker, epoch)).copied().unwrap_or_default();
        let silent_ms = self.clock_ms.saturating_sub(heartbeat_ms.max(self.elected_ms));
        Rule::ExpiresAfterTimeout.require(silent_ms >= self.timeout_ms, || {
            format!("fences broker {broker} after {silent_ms} of {} ms", self.timeout_ms)
        })
    }
}
