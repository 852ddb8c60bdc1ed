//! States, actions and violations as text.

use super::actions::Action;
use super::bounds::Bounds;
use super::invariants::Property;
use super::model::Cluster;
use super::state::State;
use crate::model::broker::Action as Life;
use crate::model::set::Set;
use crate::model::system::Fields;
use crate::model::text::{id_text, name_brokers};

display_as_debug!(State);

/// The names of the lanes.
pub(super) fn lanes(bounds: Bounds) -> Vec<String> {
    let brokers = (1..=bounds.brokers).map(|id| format!("broker {id}"));
    brokers.chain(["controller", "committed"].map(str::to_owned)).collect()
}

/// The fields of each lane.
pub(super) fn state_fields(bounds: Bounds, state: &State) -> Vec<Fields> {
    let brokers = bounds.brokers;
    let broker = |id| {
        let replica = state.replicas.replica_fields(id);
        replica.into_iter().chain(state.lifecycle.broker_fields(id, brokers)).collect()
    };
    let mut lanes: Vec<_> = (0..brokers).map(broker).collect();
    let leadership = state.replicas.leadership();
    lanes.push(vec![
        ("leader", id_text(leadership.leader)),
        ("epoch", state.replicas.leader_epoch().to_string()),
        ("isr", leadership.isr.text()),
        ("elr", leadership.elr.text()),
        ("last leader", id_text(leadership.last_known)),
    ]);
    lanes.push(vec![("", state.replicas.committed_text())]);
    lanes
}

/// Names the brokers that violate a property after a step, and describes the violation.
pub(super) fn violation(
    cluster: &Cluster,
    property: Property,
    before: &State,
    action: Action,
    after: &State,
) -> String {
    let (life, replica) = match action {
        Action::Life(action) => (Some(action), None),
        Action::Replica(action) => (None, Some(action)),
    };
    match property {
        Property::Life(property) => {
            cluster.lifecycle.violation(property, &before.lifecycle, life, &after.lifecycle)
        }
        Property::Replica(property) => {
            cluster.replicas.violation(property, &before.replicas, replica, &after.replicas)
        }
        Property::OnlineReplicaActs => {
            let early = after.lifecycle.online().without(after.acting);
            name_brokers(early, "online before the replica applied the registration")
        }
        Property::StoppedHasNoFollowers => {
            let Some(Life::Ask { by, .. }) = life else { return name_brokers(Set::NONE, "") };
            name_brokers(after.online_followers(by), &format!("which follow(s) broker {}", by + 1))
        }
    }
}
