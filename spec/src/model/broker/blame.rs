//! Finds the brokers that violate a property.

use super::action::Action;
use super::checked::BrokerLifecycle;
use super::judge;
use super::world::{Late, World, broker_on};
use crate::broker::properties::Property;
use crate::model::set::Set;
use crate::model::walk::name_violators;

impl BrokerLifecycle {
    /// Names the brokers that violate a property after a step, and describes the violation.
    pub(in crate::model) fn accuse(
        &self,
        property: Property,
        before: &World,
        action: Option<Action>,
        after: &World,
    ) -> String {
        let how = match property {
            Property::InSyncIsOnline => "in sync although not online",
            Property::ServingKeepsItsPlace => "whose serving process was replaced or fenced",
            Property::FormerChangesNothing => "changed by a former registration",
            Property::UnfencedHasReplayed => "unfenced before it replayed its registration",
            Property::EligibleLacksNothing => "which lack(s) records",
            Property::StopsWithoutLeading => "which may stop and still lead(s)",
            Property::StopIsSeen => "which may stop before the others have replayed that",
            Property::StoppedStaysFenced => "unfenced after it was allowed to stop",
        };
        let mut found = judge::culprits(after, self.bounds, property);
        if found.is_empty() {
            let actor = action.and_then(|action| self.actor(before, action));
            found = actor.map_or(Set::NONE, Set::of);
        }
        name_violators("broker", found.iter().map(|id| id + 1), how)
    }

    /// The broker that an action concerns.
    fn actor(&self, before: &World, action: Action) -> Option<u8> {
        let of = |machine: u8| Some(broker_on(machine, self.bounds.brokers));
        match action {
            Action::Start(by)
            | Action::Restart { by, .. }
            | Action::Ask { by, .. }
            | Action::Delay { by, .. }
            | Action::Replay(by)
            | Action::Stop(by)
            | Action::GiveUp(by)
            | Action::Crash(by) => of(by),
            Action::Expire(id)
            | Action::Probe { id, .. }
            | Action::Unregister(id)
            | Action::Join(id)
            | Action::Elect(id) => Some(id),
            Action::Late(_) => match before.late? {
                Late::Registration { process, .. } => of(process.machine),
                Late::Heartbeat { broker, .. } => Some(broker),
            },
            Action::Failover | Action::Calm => None,
        }
    }
}
