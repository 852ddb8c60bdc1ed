//! Witnesses: situations that a search must reach for its result to be meaningful.

use super::actions::{Action, Brings};
use super::bounds::{Bounds, Faults};
use super::controller::Rules;
use super::state::State;

witnesses! {
    |bounds: Bounds|
    fn of(before: &State, action: Option<Action>, after: &State, rules: Rules);

    /// A high watermark advances.
    Committed = "records committed" if bounds.length > 0
        => after.committed.end > before.committed.end,
    /// Another replica becomes the leader.
    LeaderReplaced = "leader replaced" if has_elections(bounds)
        => new_leader(before, after).is_some(),
    /// A replica joins the ISR.
    JoinsIsr = "replica joins the ISR" if has_elections(bounds)
        => new_leader(before, after).is_none()
            && !after.partition.isr.without(before.partition.isr).is_empty(),
    /// The ISR is smaller than `min.insync.replicas`.
    BelowMinIsr = "ISR below min.insync.replicas" if has_elections(bounds) && bounds.min_isr > 1
        => after.is_below_min_isr(rules),
    /// An eligible leader replica outside the ISR is elected.
    ElectedFromElr = "leader elected from the ELR"
        if has_elections(bounds) && bounds.min_isr > 1 && !bounds.has(super::Switch::NoElr)
        => new_leader(before, after).is_some_and(|id| before.partition.elr.contains(id)),
    /// A follower learns that its log diverges from the leader's.
    LogsDiffer = "logs differ" if has_elections(bounds) && bounds.length > 0
        => matches!(action, Some(Action::Fetch { brings: Some(Brings::Difference), .. })),
    /// A restart loses records.
    RecordsLost = "records lost by a restart"
        if bounds.length > 0 && bounds.faults != Faults::Kills && bounds.min_isr > 1
        => matches!(action, Some(Action::Restart { by, keeps, .. } | Action::Crash { by, keeps })
            if keeps < before.node(by).log.end),
}

/// Whether the leadership can move to another broker.
fn has_elections(bounds: Bounds) -> bool {
    bounds.brokers > 1 && bounds.epochs.is_none_or(|epochs| epochs > 2)
}

/// The replica that a step elects.
fn new_leader(before: &State, after: &State) -> Option<u8> {
    after.partition.leader.filter(|id| before.partition.leader != Some(*id))
}
