//! Witnesses: situations that a search must reach for its result to be meaningful.

use super::action::{Action, Finding, Request};
use super::bounds::Bounds;
use super::world::World;

witnesses! {
    |bounds: Bounds|
    /// A broker is unfenced.
    Unfenced = "broker unfenced",
    /// A broker is fenced because its session has expired.
    Silent = "silent broker fenced",
    /// A broker is fenced because it refuses connections.
    Refusing = "refusing broker fenced",
    /// A broker that wants to stop hands over its leadership.
    HandsOver = "leadership handed over before a stop" if bounds.brokers > 1,
    /// A process receives permission to stop.
    Stopped = "broker stopped in order",
    /// A process replaces one that has crashed.
    Replaced = "crashed process replaced",
    /// A broker that stopped cleanly registers again, and remains an eligible leader.
    StaysEligible = "eligible leader after a clean restart",
    /// The last known leader is elected because no other replica is eligible.
    LastKnownElected = "last known leader elected",
}

impl Witness {
    /// The witnesses of a step, a bit for each.
    pub(super) fn of(before: &World, action: Action, after: &World) -> u64 {
        let (was, is) = (before.known, after.known);
        let brokers =
            || was.brokers.iter().zip(&is.brokers).filter_map(|(was, is)| Some(((*was)?, (*is)?)));
        let restarts =
            |is_clean| matches!(action, Action::Restart { cleanly, .. } if cleanly == is_clean);
        let registers = matches!(action, Action::Ask { what: Request::Registration, .. });
        let ends = matches!(action, Action::Ask { what: Request::Leave, is_answered: true, .. });
        let eligible = was.partition.isr.with(was.partition.elr);
        let is_elected = is.partition.leader != was.partition.leader;
        let shown = [
            (Self::Unfenced, brokers().any(|(was, is)| was.is_fenced && !is.is_fenced)),
            (Self::Silent, matches!(action, Action::Expire(_))),
            (Self::Refusing, matches!(action, Action::Probe { finding: Finding::Refused, .. })),
            (
                Self::HandsOver,
                brokers().any(|(was, is)| !was.stops && is.stops) && is.partition.leader.is_some(),
            ),
            (Self::Stopped, ends && brokers().any(|(was, is)| !was.is_fenced && is.is_fenced)),
            (
                Self::Replaced,
                restarts(false)
                    || registers && brokers().any(|(was, is)| was.process != is.process),
            ),
            (
                Self::StaysEligible,
                restarts(true) && !is.partition.elr.is_empty()
                    || registers
                        && (0..).zip(was.brokers).zip(is.brokers).any(|((id, was), is)| {
                            let process =
                                |broker: Option<super::world::Registered>| Some(broker?.process);
                            process(was) != process(is) && after.known.partition.elr.contains(id)
                        }),
            ),
            (
                Self::LastKnownElected,
                is_elected && is.partition.leader.is_some_and(|id| !eligible.contains(id)),
            ),
        ];
        shown.iter().filter(|(_, is_so)| *is_so).fold(0, |all, (witness, _)| all | witness.bit())
    }
}
