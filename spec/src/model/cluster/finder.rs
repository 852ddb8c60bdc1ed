//! Finds the successors of a world.

use kraftig_mutable::mutable;

use super::checked::Cluster;
use super::properties::{LIVES, Property, WHOLE};
use super::world::World;
use crate::model::broker::{self, Action as Life, Change, Request};
use crate::model::partition::{self, Action as Replica};
use crate::model::set::Set;

/// An action of the cluster model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// An action of a broker's lifecycle.
    Life(Life),
    /// An action of a replica.
    Replica(Replica),
}

/// An action and the resulting world.
pub type Transition = crate::model::system::Transition<Action, World>;

pub(super) struct Successors<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) world: &'a World,
    /// The properties to check, a bit for each.
    pub(super) enabled: u64,
}

#[mutable]
impl Successors<'_> {
    pub(super) fn successors(&self) -> Vec<Transition> {
        let mut found = Vec::new();
        for (step, change) in
            self.cluster.lives.steps(&self.world.lives, (self.enabled >> LIVES) as u8)
        {
            self.lives(&step, change, &mut found);
        }
        let enabled = self.enabled as u16;
        for step in self.cluster.replicas.replication(&self.world.replicas, enabled) {
            let next = World { replicas: step.next, ..*self.world };
            self.push(Action::Replica(step.action), next.joined(), step.seen, &mut found);
        }
        found
    }

    /// Applies a step of a broker's lifecycle to the replicas.
    fn lives(&self, step: &broker::Transition, change: Change, found: &mut Vec<Transition>) {
        let seen = step.seen << partition::Witness::ALL.len();
        let world = World { lives: step.next, ..*self.world };
        let replicas = &self.cluster.replicas;
        match step.action {
            Life::Restart { by, cleanly } => {
                for (action, next) in replicas.restarted(&world.replicas, by, cleanly) {
                    let acting = world.acting.without(Set::of(by));
                    let next = World { replicas: next, acting, ..world };
                    self.decided(Action::Replica(action), next, change, seen, found);
                }
            }
            Life::Replay(id) => {
                let acts = World {
                    replicas: replicas.learned(&world.replicas, id),
                    acting: world.acting.with(Set::of(id)),
                    ..world
                };
                self.push(Action::Life(step.action), acts, seen, found);
            }
            Life::Calm => {
                if !world.lives.wants_to_stop() {
                    let next = World { replicas: world.replicas.calmed(), ..world };
                    self.push(Action::Life(Life::Calm), next, seen, found);
                }
            }
            action => self.decided(Action::Life(action), world, change, seen, found),
        }
    }

    /// Applies the controller's changes of the partition, if any.
    fn decided(
        &self,
        action: Action,
        mut next: World,
        change: Change,
        seen: u64,
        found: &mut Vec<Transition>,
    ) {
        let leadership = next.lives.leadership();
        if change.is_recorded {
            let Change { leader_epochs, .. } = change;
            self.cluster.replicas.decided(&mut next.replicas, leadership, leader_epochs);
        }
        self.push(action, next.joined(), seen, found);
    }

    /// Adds a successor, unless it equals the present world or exceeds the bounds.
    fn push(&self, action: Action, mut next: World, seen: u64, found: &mut Vec<Transition>) {
        let epochs = self.cluster.bounds.epochs.map(|epochs| epochs as i8);
        if next == *self.world || epochs.is_some_and(|most| next.replicas.leader_epoch() >= most) {
            return;
        }
        let of_replica = match action {
            Action::Replica(action) => Some(action),
            Action::Life(_) => None,
        };
        let before = &self.world.replicas;
        let Cluster { lives, replicas, .. } = self.cluster;
        let shown = replicas.judge(before, of_replica, &mut next.replicas, self.enabled as u16);
        lives.judge(&mut next.lives, (self.enabled >> LIVES) as u8);
        next.violations |= self.broken(action, &next) & (self.enabled >> WHOLE) as u8;
        let is_fault = !next.lives.faults_stopped;
        found.push(Transition { action, next, seen: seen | shown, is_fault });
    }

    /// The violated properties of the whole cluster.
    fn broken(&self, action: Action, next: &World) -> u8 {
        let mut broken = 0;
        if !next.lives.online().without(next.acting).is_empty() {
            broken |= Property::OnlineReplicaActs.of_whole();
        }
        if let Action::Life(Life::Ask { by, what: Request::Leave, .. }) = action {
            let before = &self.world.lives;
            let is_newly_fenced = !before.is_fenced(by) && next.lives.is_fenced(by);
            let follows = |id: u8| next.is_online(id) && next.replicas.follows(id, by);
            let mut others = Set::first(self.cluster.bounds.brokers).without(Set::of(by)).iter();
            if is_newly_fenced && before.waits_for(by) && others.any(follows) {
                broken |= Property::StoppedHasNoFollowers.of_whole();
            }
        }
        broken
    }
}
