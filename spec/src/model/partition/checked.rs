//! Implements [`System`] for the replicas of a partition.

use std::fmt;
use std::sync::Arc;

use super::action::Action;
use super::bounds::{Bounds, BoundsError, Switch};
use super::canonical::canonical;
use super::controller::{Controller, Decided, Rules};
use super::finder::{Successors, Transition};
use super::node::{Node, Role};
use super::proved;
use super::records::Records;
use super::witness::Witness;
use super::world::World;
use crate::model::proof::Explanation;
use crate::model::set::{BROKERS, Set};
use crate::model::{Checked, System};
use crate::partition::mutant;
use crate::partition::properties::{Property, Violations};

/// The model of a partition within bounds.
pub type PartitionModel = Checked<Replicas>;

/// The replicas of a partition, and the controller that manages it.
#[derive(Clone, Debug)]
pub struct Replicas {
    pub(super) bounds: Bounds,
    pub(super) controller: Arc<Controller>,
}

impl System for Replicas {
    type World = World;
    type Action = Action;
    type Bounds = Bounds;
    type Error = BoundsError;
    type Property = Property;
    type Witness = Witness;
    type Mutant = mutant::Mutant;
    type Mutants = mutant::Mutants;

    const UNPROVED: u64 = proved::UNPROVED as u64;

    fn new(bounds: Bounds) -> Result<Self, BoundsError> {
        bounds.check()?;
        Ok(Self { bounds, controller: Arc::new(Controller::new(rules(bounds))) })
    }

    fn bounds(&self) -> Bounds {
        self.bounds
    }

    /// All replicas are in sync, the first one leads, and all brokers have replayed this.
    fn initial(&self) -> World {
        let all = Set::first(self.bounds.brokers);
        let partition = Decided { leader: Some(0), replicas: all, isr: all, ..Decided::default() };
        let mut world = World { partition, processes: [1; BROKERS], ..World::default() };
        world.nodes.fill(Node { epoch: -1, ..Node::default() });
        for id in all.iter() {
            let finder = Successors::new(self.bounds, &self.controller, Violations::MAX, &world);
            world = finder.with_newest_metadata(id);
        }
        world
    }

    fn successors(&self, world: &World, enabled: u64) -> Vec<Transition> {
        Successors::successors(self.bounds, &self.controller, enabled as Violations, world)
    }

    fn violations(world: &World) -> u64 {
        world.violations.into()
    }

    fn canonical(&self, world: World) -> World {
        canonical(&world, self.bounds)
    }

    fn faults(action: Action) -> u8 {
        action.faults()
    }

    fn describe_violation(
        &self,
        property: Property,
        before: &World,
        action: Action,
        after: &World,
    ) -> String {
        self.accuse(property, before, Some(action), after)
    }

    fn has_proof(&self) -> bool {
        proved::is_covered(self.bounds)
    }

    fn explain(&self, before: &World, action: Action, after: &World) -> Option<Explanation> {
        Some(proved::explain(self.bounds, before, action, after))
    }

    fn describe_action(&self, action: Action) -> String {
        action.to_string()
    }

    fn lanes(&self) -> Vec<String> {
        let brokers = (1..=self.bounds.brokers).map(|id| format!("broker {id}"));
        brokers.chain(["controller", "committed", "under way"].map(str::to_owned)).collect()
    }

    fn describe_state(&self, world: &World) -> Vec<Vec<(&'static str, String)>> {
        let number = |id: Option<u8>| id.map_or_else(String::new, |id| (id + 1).to_string());
        let brokers = 0..self.bounds.brokers;
        let mut lanes: Vec<_> = brokers.map(|id| about(world, id)).collect();
        let partition = &world.partition;
        lanes.push(vec![
            ("leader", number(partition.leader)),
            ("epoch", partition.epoch.to_string()),
            ("isr", partition.isr.text()),
            ("elr", partition.elr.text()),
            ("last leader", number(partition.last_known)),
            ("adding", partition.adding.text()),
            ("removing", partition.removing.text()),
            ("fenced", world.long.fenced.text()),
        ]);
        lanes.push(vec![("", world.committed.text())]);
        let fetch =
            world.late_fetch.map(|late| format!("fetch of {} at {}", late.by + 1, late.offset));
        let alter = world
            .late_alter
            .map(|late| format!("AlterPartition of {}: {}", late.leader + 1, late.isr.text()));
        let late = fetch.into_iter().chain(alter).collect::<Vec<_>>().join("; ");
        lanes.push(vec![("", late)]);
        lanes
    }
}

fn rules(bounds: Bounds) -> Rules {
    Rules {
        brokers: bounds.brokers,
        min_isr: bounds.min_isr,
        has_elr: !bounds.has(Switch::NoElr),
        elects_last_known: !bounds.has(Switch::NoLastKnown),
    }
}

pub(super) fn about(world: &World, id: u8) -> Vec<(&'static str, String)> {
    let node = world.node(id);
    let (mut role, mut leader, mut isr, mut requested, mut peers) =
        ("Idle", String::new(), String::new(), String::new(), String::new());
    match &node.role {
        _ if world.long.down.contains(id) => role = "down",
        Role::Idle => {}
        Role::Follower(of) => (role, leader) = ("Follower", (of + 1).to_string()),
        Role::Leader(leading) => {
            (role, isr) = ("Leader", leading.isr.text());
            requested = leading.pending_isr.map_or_else(String::new, |pending| pending.isr.text());
            let known = leading.peers.iter().enumerate();
            let known =
                known.filter_map(|(id, peer)| Some(format!("{}@{}", id + 1, peer.as_ref()?.end)));
            peers = known.collect::<Vec<_>>().join(" ");
        }
    }
    let epoch = if node.epoch < 0 { String::new() } else { node.epoch.to_string() };
    vec![
        ("role", role.to_owned()),
        ("epoch", epoch),
        ("leader", leader),
        ("log", node.log.text()),
        ("high watermark", node.high_watermark.to_string()),
        ("isr", isr),
        ("asks for", requested),
        ("", peers),
    ]
}

impl fmt::Display for World {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

impl World {
    /// Removes the parts of the state that only long forms have: every form has to reach the same results. `None`: a broker is about to
    /// start, which is not a state of the short form.
    #[must_use]
    pub fn node_state(&self, bounds: Bounds) -> Option<Self> {
        let short = Self { long: super::world::Long::default(), ..*self };
        let with = super::Switches::NONE;
        let is_settled = self.long.down.with(self.long.starting).is_empty();
        is_settled.then(|| canonical(&short, Bounds { with, ..bounds }))
    }

    /// Whether there is a leader, all replicas are in sync, and all records in the logs are committed.
    pub(in crate::model) fn is_fully_replicated(&self, brokers: u8) -> bool {
        let Some(leader) = self.partition.leader else { return false };
        let log: Records = self.node(leader).log;
        self.partition.isr == self.partition.replicas
            && Set::first(brokers).and(self.partition.replicas).iter().all(|id| {
                let node = self.node(id);
                node.log == log && node.high_watermark == log.end && node.role != Role::Idle
            })
    }
}
