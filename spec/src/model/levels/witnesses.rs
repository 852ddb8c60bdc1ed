//! Witnesses: situations that a search must reach for its result to be meaningful.

use super::actions::{Action, Step};
use super::bounds::Bounds;
use super::state::Release;

witnesses! {
    |bounds: Bounds|
    fn of(step: &Step);
    /// A topic is created without the cordoned broker.
    Avoided = "topic placed beside a cordoned broker"
        => matches!(step.action, Action::Create(_))
            && step.was_cordoned()
            && step.active.error.is_none(),
    /// A broker gets a replica while some of its directories are cordoned.
    PartlyCordoned = "replica on a partly cordoned broker" if bounds.directories > 1
        => step.before.stored.cordoned.is_some_and(|set| set != 0)
            && step.active.has_placed_replica(),
    /// A fenced broker whose configuration cordons all directories gets a replica, because its new
    /// registration has no cordoned directories. Kafka does the same.
    PlacedBeforeReport = "replica on a cordoned broker after its restart"
        => step.before.stored.level >= 30
            && !step.before.is_caught_up
            && step.before.configured == step.bounds.all_directories()
            && step.active.has_placed_replica(),
    /// A late heartbeat of the same registration undoes a cordon, until the next heartbeat.
    CordonUndone = "cordon undone by a late heartbeat"
        => step.action == Action::Deliver
            && step.was_cordoned()
            && step.before.stored.cordoned != step.after.stored.cordoned,
    /// A heartbeat of an earlier registration arrives with cordoned directories.
    FormerReport = "report of an earlier registration"
        => step.before.stored.level >= 30
            && step.report().is_some_and(|it| !it.is_current && it.cordoned.is_some()),
    /// The registration of a stopped controller prevents an upgrade.
    UpgradeRefused = "upgrade refused for a stopped controller" if bounds.has_standby()
        => matches!(step.action, Action::Raise(_))
            && step.before.standby.is_none()
            && step.before.announced == Some(Release::Old)
            && step.active.error.is_some(),
    /// A controller of the old release is unregistered.
    OldUnregistered = "old controller unregistered" if bounds.has_standby()
        => step.before.announced == Some(Release::Old) && step.after.announced.is_none(),
    /// A controller registers after its unregistration.
    RegisteredAgain = "unregistered controller registers again" if bounds.has_standby()
        => step.before.stored.standby.is_none() && step.after.stored.standby.is_some(),
}
