//! Witnesses: situations that a search must reach for its result to be meaningful.

use super::actions::{Action, Brings};
use super::bounds::{Bounds, Faults, Switch};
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
        if has_elections(bounds) && bounds.min_isr > 1 && !bounds.has(Switch::NoElr)
        => new_leader(before, after).is_some_and(|id| before.partition.elr.contains(id)),
    /// A follower learns that its log diverges from the leader's.
    LogsDiffer = "logs differ" if has_elections(bounds) && bounds.length > 0
        => matches!(action, Some(Action::Fetch { brings: Some(Brings::Difference), .. })),
    /// A restart loses records.
    RecordsLost = "records lost by a restart"
        if bounds.length > 0 && bounds.faults != Faults::Kills && bounds.min_isr > 1
        => matches!(action, Some(Action::Restart { by, keeps, .. } | Action::Crash { by, keeps })
            if keeps < before.node(by).log.end),
    /// A comparison of logs elects another replica than the last known leader.
    ComparisonElectsOther = "comparison replaces the last known leader"
        if has_comparisons(bounds)
        => comparison_winner(before, action, after)
            .is_some_and(|id| before.partition.last_known != Some(id)),
    /// A comparison elects a replica that is no former candidate.
    ComparisonElectsOutsider = "winner of a comparison is no former candidate"
        if has_comparisons(bounds) && bounds.brokers > bounds.min_isr
        => comparison_winner(before, action, after)
            .is_some_and(|id| !before.partition.former.contains(id)),
    /// A comparison elects a leader without the report of a running broker.
    ComparisonWithoutReport = "comparison lacks the report of a running broker"
        if has_comparisons(bounds) && bounds.brokers > bounds.min_isr
        => action == Some(Action::Compare)
            && new_leader(before, after).is_some()
            && before.reports.current() != before.partition.replicas,
    /// A comparison elects a leader after a failover has discarded reports.
    ComparisonAfterFailover = "comparison after a failover" if has_comparisons(bounds)
        => before.reports.has_failed_over && comparison_winner(before, action, after).is_some(),
    /// A timeout elects a leader without the report of a former candidate.
    ComparisonTimesOut = "comparison times out"
        if has_comparisons(bounds) && bounds.has(Switch::ComparisonTimeout) && bounds.min_isr > 1
        => action == Some(Action::ComparisonTimeout)
            && new_leader(before, after).is_some()
            && !before.partition.former.without(before.reports.current()).is_empty(),
    /// A broker registers again while the controller stores its report.
    ReportOutdated = "report outdated by a restart" if has_comparisons(bounds)
        => matches!(action, Some(Action::Restart { by, .. } | Action::Register(by))
            if before.reports.current().contains(by)),
}

/// Whether ISR and ELR become empty, and logs are then compared.
fn has_comparisons(bounds: Bounds) -> bool {
    bounds.compares_logs()
        && has_elections(bounds)
        && bounds.faults != Faults::Unclean
        && !bounds.has(Switch::SameBoot)
        && !bounds.has(Switch::NoElr)
}

/// The replica that a step elects with the reports of all former candidates.
fn comparison_winner(before: &State, action: Option<Action>, after: &State) -> Option<u8> {
    let compares = matches!(action, Some(Action::Report(_) | Action::LateReport | Action::Compare));
    new_leader(before, after).filter(|_| compares)
}

/// Whether the leadership can move to another broker.
fn has_elections(bounds: Bounds) -> bool {
    bounds.brokers > 1 && bounds.epochs.is_none_or(|epochs| epochs > 2)
}

/// The replica that a step elects.
fn new_leader(before: &State, after: &State) -> Option<u8> {
    after.partition.leader.filter(|id| before.partition.leader != Some(*id))
}
