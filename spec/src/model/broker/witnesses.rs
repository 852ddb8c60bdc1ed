//! Witnesses: situations that a search must reach for its result to be meaningful.

use super::actions::{Action, Finding, Request};
use super::bounds::Bounds;
use super::state::{Registered, State};

witnesses! {
    |bounds: Bounds|
    fn of(before: &State, action: Action, after: &State);

    /// A broker is unfenced.
    Unfenced = "broker unfenced"
        => any_broker(before, after, |was, is| was.is_fenced && !is.is_fenced),
    /// A broker is fenced because its session has expired.
    Silent = "silent broker fenced"
        => matches!(action, Action::Expire(_)),
    /// A broker is fenced because it refuses connections.
    Refusing = "refusing broker fenced"
        => matches!(action, Action::Probe { finding: Finding::Refused, .. }),
    /// A broker that wants to stop hands over its leadership.
    HandsOver = "leadership handed over before a stop" if bounds.brokers > 1
        => any_broker(before, after, |was, is| !was.stops && is.stops)
            && after.leadership().leader.is_some(),
    /// A process receives permission to stop.
    Stopped = "broker stopped in order"
        => matches!(action, Action::Ask { what: Request::Leave, is_answered: true, .. })
            && any_broker(before, after, |was, is| !was.is_fenced && is.is_fenced),
    /// A process replaces one that has crashed.
    Replaced = "crashed process replaced"
        => matches!(action, Action::Restart { cleanly: false, .. })
            || matches!(action, Action::Ask { what: Request::Registration, .. })
                && any_broker(before, after, |was, is| was.process != is.process),
    /// A broker that stopped cleanly registers again, and remains an eligible leader.
    StaysEligible = "eligible leader after a clean restart" if bounds.brokers > 1
        => match action {
            Action::Restart { cleanly: true, .. } => !after.leadership().elr.is_empty(),
            Action::Ask { what: Request::Registration, .. } => {
                let process = |state: &State, id| state.registered(id).map(|it| it.process);
                after.leadership().elr.iter().any(|id| process(before, id) != process(after, id))
            }
            _ => false,
        },
    /// The last known leader is elected because no other replica is eligible.
    LastKnownElected = "last known leader elected"
        => after.leadership().leader.is_some_and(|id| {
            let was = before.leadership();
            was.leader != Some(id) && !was.isr.with(was.elr).contains(id)
        }),
}

/// Whether a broker's registrations before and after a step satisfy `predicate`.
fn any_broker(
    before: &State,
    after: &State,
    predicate: fn(Registered, Registered) -> bool,
) -> bool {
    let mut brokers = before.known.brokers.iter().zip(after.known.brokers);
    brokers.any(|(was, is)| was.zip(is).is_some_and(|(was, is)| predicate(was, is)))
}
