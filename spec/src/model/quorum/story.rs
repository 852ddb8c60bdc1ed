//! Descriptions of worlds, and step-by-step execution.

use std::fmt;

use super::action::{Action, Leg, Rpc};
use super::blame::describe_violation;
use super::checked::QuorumModel;
use super::directory::{FIRST, generation};
use super::network::{Network, leg};
use super::node::Node;
use super::pack::{Packed, pack_as};
use super::pieces::SAME;
use super::proved;
use super::value::{Value, named_by};
use super::world::{Successor, World, index};
use crate::model::explorable::{PathStep, brief};
use crate::model::proof::Explanation;
use crate::model::walk::{Move, Walk, distinct};
use crate::quorum::properties::{Entry, Property};
use crate::quorum::{Role, State};
use crate::types::{NodeId, Offset};

impl Walk for QuorumModel {
    type World = World;
    type Event = Action;

    fn lanes(&self) -> Vec<String> {
        let world = self.initial_world();
        let nodes = world.nodes.iter().map(|node| format!("node {}", node.id()));
        let under_way = (world.network != Network::Rpc).then(|| "under way".to_owned());
        nodes.chain(["committed".to_owned()]).chain(under_way).collect()
    }

    fn start_world(&self) -> World {
        self.initial_world()
    }

    fn moves(&self, world: &World) -> Vec<Move<Self>> {
        let step = |Successor { action, world, violations, .. }| Move {
            event: action,
            faults: action.faults(),
            state: Packed::canonical(&world, violations),
            world,
        };
        distinct(self, self.following(world).into_iter().map(step))
    }

    fn describe_step(&self, event: Option<&Action>, world: &World) -> PathStep {
        let action = event.map_or_else(|| "start".to_owned(), Action::to_string);
        let message = event.and_then(|event| message(*event));
        let message = message.map(|(from, to)| (index(from), index(to)));
        PathStep { action, message, lanes: lanes(world) }
    }

    fn named(&self, world: &World, state: &Packed) -> Packed {
        let order: Vec<u8> = (0..world.nodes.len() as u8).collect();
        pack_as(world, &order, SAME, state.violations)
    }

    fn world(&self, state: &Packed) -> World {
        state.world()
    }

    fn describe_violating_step(
        &self,
        property: &str,
        before: &World,
        event: &Action,
        after: &World,
    ) -> Option<String> {
        match Property::named(property) {
            Some(property) => Some(describe_violation(property, before, *event, after)),
            None => Some(self.explain(before, event, after)?.broken?.to_string()),
        }
    }

    fn explain(&self, before: &World, event: &Action, after: &World) -> Option<Explanation> {
        proved::covers(before).then(|| proved::explain(before, *event, after))
    }
}

/// The fields of each node, and those of the remaining state.
pub(super) fn lanes(world: &World) -> Vec<Vec<(&'static str, String)>> {
    let mut lanes: Vec<_> = world.nodes.iter().map(|node| node.fields()).collect();
    let crashes_left = world.crashes_left.map(|left| left.to_string()).unwrap_or_default();
    lanes.push(vec![("", world.committed_text()), ("crashes left", crashes_left)]);
    if world.network != Network::Rpc {
        let legs: Vec<_> = world.messages.iter().map(|message| leg(message).to_string()).collect();
        lanes.push(vec![("", legs.join("; "))]);
    }
    lanes
}

/// The sender and the receiver of a message.
fn message(action: Action) -> Option<(NodeId, NodeId)> {
    let way = |Leg { from, to, answer, .. }| if answer { (to, from) } else { (from, to) };
    match action {
        Action::Rpc(Rpc { from, to, .. }) => Some((from, to)),
        Action::Load(node, leader, ..) => Some((leader, node)),
        Action::Send(leg)
        | Action::Receive(leg, ..)
        | Action::Arrive(leg, ..)
        | Action::Lose(leg) => Some(way(leg)),
        Action::Timeout(..)
        | Action::Propose(..)
        | Action::Flush(..)
        | Action::Snapshot(..)
        | Action::Clean(..)
        | Action::ChangeVoters(..)
        | Action::UpgradeVoters(..)
        | Action::Wipe(_)
        | Action::Recover(_)
        | Action::Crash(..)
        | Action::Resign(_) => None,
    }
}

/// The name of a role in Kafka.
pub(super) fn role_name(role: &Role) -> &'static str {
    match role {
        Role::Unattached => "Unattached",
        Role::Follower { .. } => "Follower",
        Role::Prospective { .. } => "Prospective",
        Role::Candidate { .. } => "Candidate",
        Role::Leader { .. } => "Leader",
        Role::Resigned { .. } => "Resigned",
    }
}

impl Node {
    /// The fields of a node in display order. Fields without a value are empty.
    fn fields(&self) -> Vec<(&'static str, String)> {
        let State { config, election, role, log, high_watermark, .. } = &self.state;
        let name = role_name(role);
        let follows = matches!(role, Role::Follower { .. } | Role::Prospective { .. });
        let leader = election.leader.filter(|_| follows);
        let (safe, rest) = self.log.split_at((log.flushed.0 as usize).min(self.log.len()));
        let (safe, rest) = (Log(safe).to_string(), Log(rest).to_string());
        let entries = format!("{}|{}", safe.trim_end_matches(']'), rest.trim_start_matches('['));
        let snapshot = (!log.latest.is_none()).then_some((log.start.end, log.latest.end));
        let download = match role {
            Role::Follower { download: Some(download), .. } => {
                Some(format!("{}@{}", download.snapshot.end, download.position))
            }
            _ => None,
        };
        let votes = match role {
            // It makes no difference which nodes granted the other pre-votes.
            Role::Prospective { .. } if self.promised => Some("enough".to_owned()),
            Role::Prospective { granted, .. } | Role::Candidate { granted, .. } => {
                Some(granted.len().to_string())
            }
            _ => None,
        };
        let ends = match role {
            Role::Leader { progress, .. } => {
                progress.iter().map(|(id, known)| format!("{id}@{}", known.end)).collect()
            }
            _ => Vec::new(),
        };
        let directory = generation(config.local);
        let given_up: Vec<_> = config.outside.iter().map(|key| key.id.to_string()).collect();
        vec![
            ("role", name.to_owned()),
            ("epoch", election.epoch.to_string()),
            ("leader", text(leader)),
            ("voted", text(election.voted.map(|key| key.id))),
            ("log", entries),
            ("flushed", log.flushed.to_string()),
            ("high watermark", text(*high_watermark)),
            ("from", text(snapshot.map(|(start, _)| start))),
            ("snapshot", text(snapshot.map(|(_, latest)| latest))),
            ("may know", text((self.known > Offset::ZERO).then_some(self.known))),
            ("loads", text(download)),
            ("votes", text(votes)),
            ("ends", ends.join(" ")),
            ("directory", text((directory > FIRST).then_some(directory))),
            ("given up", given_up.join("+")),
        ]
    }
}

fn text(value: Option<impl ToString>) -> String {
    value.map(|value| value.to_string()).unwrap_or_default()
}

impl fmt::Display for Node {
    /// `Leader e2 log [1:L1 2:L2|2:v1] hw 1`: entries as epoch and content, with a bar at the end of the flushed part.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&brief(&self.fields()))
    }
}

impl fmt::Display for World {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for node in &self.nodes {
            writeln!(f, "{}: {node}", node.state.config.local.id)?;
        }
        write!(f, "committed: {}", self.committed_text())
    }
}

impl World {
    /// The committed entries as epoch and content.
    pub fn committed_text(&self) -> String {
        Log(&self.committed).to_string()
    }
}

struct Log<'a>(&'a [Entry<Value>]);

impl fmt::Display for Log<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[")?;
        for (index, entry) in self.0.iter().enumerate() {
            if index > 0 {
                f.write_str(" ")?;
            }
            match entry.leader {
                Some(leader) => write!(f, "{}:L{leader}", entry.epoch)?,
                None => match named_by(entry.value) {
                    Some(voters) => {
                        let ids: Vec<_> = voters.ids().map(|id| id.to_string()).collect();
                        write!(f, "{}:V{}", entry.epoch, ids.join("+"))?;
                    }
                    None => write!(f, "{}:v{}", entry.epoch, entry.value)?,
                },
            }
        }
        f.write_str("]")
    }
}
