//! Witnesses: situations that a search must reach for its result to be meaningful.

use super::action::{Action, Brings};
use super::bounds::{Bounds, Faults};
use super::controller::Rules;
use super::world::World;

witnesses! {
    |bounds: Bounds|
    /// A high watermark advances.
    Committed = "records committed" if bounds.length > 0,
    /// Another replica becomes the leader.
    LeaderReplaced = "leader replaced" if has_elections(bounds),
    /// A replica joins the ISR.
    JoinsIsr = "replica joins the ISR" if has_elections(bounds),
    /// The ISR is smaller than `min.insync.replicas`.
    BelowMinIsr = "ISR below min.insync.replicas" if has_elections(bounds) && bounds.min_isr > 1,
    /// An eligible leader replica outside the ISR is elected.
    ElectedFromElr = "leader elected from the ELR"
        if has_elections(bounds) && bounds.min_isr > 1 && !bounds.has(super::Switch::NoElr),
    /// A follower learns that its log diverges from the leader's.
    LogsDiffer = "logs differ" if has_elections(bounds) && bounds.length > 0,
    /// A restart loses records.
    RecordsLost = "records lost by a restart"
        if bounds.length > 0 && bounds.faults != Faults::Kills && bounds.min_isr > 1,
}

/// Whether the leadership can move to another broker.
fn has_elections(bounds: Bounds) -> bool {
    bounds.brokers > 1 && bounds.epochs.is_none_or(|epochs| epochs > 2)
}

impl Witness {
    /// The witnesses of a step, a bit for each.
    pub(super) fn of(before: &World, action: Option<Action>, after: &World, rules: Rules) -> u64 {
        let (was, is) = (&before.partition, &after.partition);
        let is_replaced = is.leader.is_some() && is.leader != was.leader;
        let lost = |by: u8, keeps: u8| keeps < before.node(by).log.end;
        let shown = [
            (Self::Committed, after.committed.end > before.committed.end),
            (Self::LeaderReplaced, is_replaced),
            (Self::JoinsIsr, !is_replaced && !is.isr.without(was.isr).is_empty()),
            (Self::BelowMinIsr, is.isr.len() < rules.min_isr.min(is.replicas.len())),
            (Self::ElectedFromElr, is_replaced && is.leader.is_some_and(|it| was.elr.contains(it))),
            (
                Self::LogsDiffer,
                matches!(action, Some(Action::Fetch { brings: Some(Brings::Difference), .. })),
            ),
            (
                Self::RecordsLost,
                match action {
                    Some(Action::Restart { by, keeps, .. } | Action::Crash { by, keeps }) => {
                        lost(by, keeps)
                    }
                    _ => false,
                },
            ),
        ];
        shown.iter().filter(|(_, is_so)| *is_so).fold(0, |all, (witness, _)| all | witness.bit())
    }
}
