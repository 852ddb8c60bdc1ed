//! The replicas as a component of the cluster model. [`crate::model::broker`] models the lifecycle of their brokers.

use super::action::Action;
use super::canonical::{ranked, signature};
use super::checked::{Replicas, about};
use super::controller::{Answer, Decided, Outcome};
use super::finder::{Successors, Transition};
use super::judge;
use super::node::Role;
use super::witness::Witness;
use super::world::World;
use crate::model::metadata::Leadership;
use crate::model::set::Set;
use crate::partition::properties::Violations;

impl Replicas {
    fn finder<'a>(&'a self, world: &'a World, enabled: Violations) -> Successors<'a> {
        Successors::new(self.bounds, &self.controller, enabled, world)
    }

    /// The actions that replicas take by themselves: fetches, appends, and `AlterPartition` requests.
    pub(in crate::model) fn replication(
        &self,
        world: &World,
        enabled: Violations,
    ) -> Vec<Transition> {
        self.finder(world, enabled).replication()
    }

    /// The world after a broker has replayed all metadata.
    pub(in crate::model) fn learned(&self, world: &World, id: u8) -> World {
        self.finder(world, Violations::MAX).with_newest_metadata(id)
    }

    /// The possible worlds after a broker has restarted and registered, before the controller's decision is applied.
    pub(in crate::model) fn restarted(
        &self,
        world: &World,
        by: u8,
        cleanly: bool,
    ) -> Vec<(Action, World)> {
        let finder = self.finder(world, Violations::MAX);
        let end = world.node(by).log.end;
        let kept: Vec<u8> = if cleanly { vec![end] } else { finder.kept(by).collect() };
        let mut found = Vec::new();
        for keeps in kept {
            for mut next in finder.ended(by, keeps, cleanly) {
                next.processes[usize::from(by)] += 1;
                found.push((Action::Restart { by, keeps, cleanly }, next));
            }
        }
        found
    }

    /// Applies a decision of the controller that starts `leader_epochs` leader epochs.
    pub(in crate::model) fn decided(&self, world: &mut World, to: Leadership, leader_epochs: u8) {
        let Leadership { leader, isr, elr, last_known } = to;
        let before = *world;
        let epoch = before.partition.epoch + leader_epochs as i8;
        let next = Decided { leader, epoch, isr, elr, last_known, ..before.partition };
        let outcome = Outcome { next, is_recorded: true, answer: Answer::Done };
        self.finder(&before, Violations::MAX).decide(world, &outcome);
    }

    /// Checks the properties of `after`, and returns the witnesses of the step that led to it.
    pub(in crate::model) fn judge(
        &self,
        before: &World,
        action: Option<Action>,
        after: &mut World,
        enabled: Violations,
    ) -> u64 {
        let rules = self.controller.rules();
        after.violations = (after.violations | judge::broken(after, rules)) & enabled;
        Witness::of(before, action, after, rules)
    }

    /// Returns the canonical state except for the names of brokers.
    pub(in crate::model) fn ranked(&self, world: &World) -> World {
        ranked(world, self.bounds)
    }
}

impl World {
    pub(in crate::model) fn leadership(&self) -> Leadership {
        let Decided { leader, isr, elr, last_known, .. } = self.partition;
        Leadership { leader, isr, elr, last_known }
    }

    pub(in crate::model) fn leader_epoch(&self) -> i8 {
        self.partition.epoch
    }

    /// Sets the brokers that are online.
    pub(in crate::model) fn set_online(&mut self, online: Set) {
        self.long.fenced = self.partition.replicas.without(online);
    }

    /// The same world, with no faults from now on.
    pub(in crate::model) fn calmed(&self) -> Self {
        Self { faults_stopped: true, ..*self }
    }

    /// Whether the replica on broker `id` follows `leader`.
    pub(in crate::model) fn follows(&self, id: u8, leader: u8) -> bool {
        self.node(id).role == Role::Follower(leader)
    }

    /// A hash of a broker's state that does not depend on names.
    pub(in crate::model) fn signature(&self, id: u8) -> u64 {
        signature(self, id)
    }

    /// Describes a replica.
    pub(in crate::model) fn about(&self, id: u8) -> Vec<(&'static str, String)> {
        about(self, id)
    }

    /// Describes the committed records.
    pub(in crate::model) fn committed(&self) -> String {
        self.committed.text()
    }
}
