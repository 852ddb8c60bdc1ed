//! Witnesses: situations that a search must reach for its result to be meaningful.

use super::actions::{Action, Step, Verdict};
use super::bounds::{Bounds, Switch};
use crate::share::partition::Effect;

witnesses! {
    |bounds: Bounds|
    fn of(step: &Step);
    /// The start offset reaches the end of the log.
    Drained = "all records finished"
        => step.after.leader.start.0 == i64::from(step.bounds.offsets),
    /// A record is delivered for the last time.
    LastDelivery = "delivery at the limit" if bounds.delivers()
        => step.acquired().any(|(_, count)| count == step.bounds.limit),
    /// A member acknowledges a record that the other one holds.
    Foreign = "acknowledgement of another member's record"
        if bounds.delivers() && bounds.members > 1
        => matches!(step.action, Action::Acknowledge { member, offset, .. }
            if step.before.loaded.is_held_by(1 - member, offset)),
    /// The window holds back a visible record.
    WindowFull = "window full"
        if bounds.window <= 2 && bounds.offsets > 2 && !bounds.has(Switch::Transaction)
        => step.after.leader.is_loaded()
            && step.after.leader.next_read(&step.bounds.config()).is_none()
            && step.after.leader.end_offset().0 < step.after.log.visible_end().into(),
    /// A change waits for the write in flight.
    Queued = "change behind a write in flight" if bounds.delivers()
        => step.after.leader.unwritten.is_due,
    /// A load finds offsets without a state before stored ones.
    Gap = "load with a gap"
        if bounds.offsets > 1 && bounds.faults > 0 && !bounds.has(Switch::Transaction)
        => !step.before.leader.is_loaded()
            && step.after.leader.is_loaded()
            && step.after.stored.batches.first().is_some_and(|it| {
                it.first > step.after.stored.start
            }),
    /// A write takes effect after its timeout.
    LateWrite = "late write applied" if bounds.delivers() && bounds.faults > 0
        => matches!(step.action, Action::Arrive(_))
            && step.before.stored.batches != step.after.stored.batches,
    /// The coordinator refuses a late request.
    LateFenced = "late request fenced" if bounds.faults > 0
        => matches!(step.action, Action::Arrive(_)) && matches!(step.exchange, Some((_, Err(_)))),
    /// A leader learns from a write that the group was reset.
    Outdated = "leader unloads after a reset" if bounds.faults > 0 && bounds.has(Switch::Resets)
        => matches!(step.exchange, Some((_, Err(_)))) && step.effects.contains(&Effect::Unloaded),
    /// One fetch finishes aborted or removed records and acquires later ones.
    Skipped = "fetch passes aborted or removed records"
        if bounds.offsets > 2
            && (bounds.has(Switch::Transaction)
                || bounds.has(Switch::Cleaning) && bounds.faults > 0)
        => step.acquired().next().is_some() && step.before.leader.start < step.after.leader.start,
    /// A leader resumes a report to the dead-letter topic.
    Resumed = "report resumed after a load"
        if bounds.delivers() && bounds.has(Switch::DeadLetters) && bounds.faults > 0
        => !step.before.leader.is_loaded() && !step.after.reports.is_empty(),
    /// A renewal extends a lock.
    Renewed = "lock renewed" if bounds.delivers() && bounds.has(Switch::Renewals)
        => matches!(step.action, Action::Acknowledge { verdict: Verdict::Renew, .. })
            && step.before.leader != step.after.leader,
    /// The loss of a connection releases records.
    Disconnected = "records released with a connection"
        if bounds.delivers() && bounds.has_sessions()
        => matches!(step.action, Action::Disconnect { .. })
            && step.before.loaded.holds != step.after.loaded.holds,
    /// A fetch that has waited acquires a record that was released.
    Woken = "woken fetch gets a released record" if bounds.delivers() && bounds.has(Switch::Waiting)
        => matches!(step.action, Action::Fetch { member, .. }
            if step.before.fetches[usize::from(member)].is_some())
            && step.acquired().any(|(_, count)| count > 1),
    /// A fetch is woken for a record that its member no longer expects.
    Outlived = "fetch outlives its session" if bounds.delivers() && bounds.has(Switch::Waiting)
        => step.is_outdated_fetch() && step.before.can_progress(step.bounds),
    /// A leader that has resigned sends the write that has waited for an earlier one.
    WritesOn = "write after a resignation"
        if bounds.delivers() && bounds.faults > 0 && bounds.offsets > 1
            && bounds.has(Switch::Resignations) && !bounds.has(Switch::Transaction)
        => step.before.has_resigned && step.effects.iter().any(|it| matches!(it, Effect::Write(_))),
    /// The coordinator deletes records.
    Shortened = "log pruned" if bounds.has(Switch::Pruning)
        => step.after.entries.len() < step.before.entries.len(),
}

impl Bounds {
    /// Whether the log has a record that is not aborted.
    fn delivers(self) -> bool {
        !self.is_transactional(self.offsets - 1)
    }
}
