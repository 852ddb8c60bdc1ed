//! Finds the brokers that violate a property.

use super::checked::Cluster;
use super::finder::Action;
use super::properties::Property;
use super::world::World;
use crate::model::broker::Action as Life;
use crate::model::set::Set;
use crate::model::walk::name_violators;

impl Cluster {
    /// Names the brokers that violate a property after a step, and describes the violation.
    pub(super) fn accuse(
        &self,
        property: Property,
        before: &World,
        action: Action,
        after: &World,
    ) -> String {
        let (life, replica) = match action {
            Action::Life(action) => (Some(action), None),
            Action::Replica(action) => (None, Some(action)),
        };
        let brokers =
            |found: Set, how: &str| name_violators("broker", found.iter().map(|id| id + 1), how);
        match property {
            Property::Life(property) => {
                self.lives.accuse(property, &before.lives, life, &after.lives)
            }
            Property::Replica(property) => {
                self.replicas.accuse(property, &before.replicas, replica, &after.replicas)
            }
            Property::OnlineReplicaActs => {
                let early = after.lives.online().without(after.acting);
                brokers(early, "online before the replica applied the registration")
            }
            Property::StoppedHasNoFollowers => {
                let Some(Life::Ask { by, .. }) = life else { return brokers(Set::NONE, "") };
                let follows = |id: &u8| after.is_online(*id) && after.replicas.follows(*id, by);
                let found = Set::first(self.bounds.brokers).iter().filter(follows);
                let found = found.fold(Set::NONE, |all, id| all.with(Set::of(id)));
                brokers(found, &format!("which follow(s) broker {}", by + 1))
            }
        }
    }
}
