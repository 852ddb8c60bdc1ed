//! Finds the nodes that violate a property.

use std::collections::BTreeSet;

use super::action::{Action, Rpc};
use super::node::Node;
use super::value::Value;
use super::world::World;
use crate::model::walk::name_violators;
use crate::quorum::Role;
use crate::quorum::properties::{self, NodeView, Property};
use crate::types::{Epoch, NodeId};

/// Names the nodes that violate a property after a step, and describes the violation.
pub(super) fn describe_violation(
    property: Property,
    before: &World,
    action: Action,
    after: &World,
) -> String {
    // Selects nodes by their state before and after the step.
    let nodes = |how: &str, is_one: &dyn Fn(&Node, &Node) -> bool| {
        let nodes = before.nodes.iter().zip(&after.nodes);
        name_violators(
            "node",
            nodes.filter(|(was, is)| is_one(was, is)).map(|(_, is)| is.id()),
            how,
        )
    };
    let committed = &after.committed;
    match property {
        Property::ElectionSafety => leaders(after),
        Property::LogMatching => smallest(property, after, "whose logs differ up to such an entry"),
        Property::LeaderCompleteness => {
            smallest(property, after, "which lead(s) without all committed entries")
        }
        Property::HighWatermarkWithinLog => {
            smallest(property, after, "whose high watermark is beyond the log")
        }
        Property::NoSelfFollower => smallest(property, after, "which follow(s) no other node"),
        Property::SnapshotCoversLogStart => {
            smallest(property, after, "which deleted entries that no snapshot contains")
        }
        Property::CandidateIsVoter => smallest(property, after, "which campaign(s) without a vote"),
        Property::Durability => {
            let end = committed.last().map(|entry| entry.end);
            nodes("which lack(s) committed entries on disk", &|_, is| {
                Some(is.state.log.flushed) < end || !is.log.starts_with(committed)
            })
        }
        Property::HighWatermarkMonotonic => nodes("whose high watermark decreased", &|was, is| {
            is.state.high_watermark < was.state.high_watermark
        }),
        Property::NoTruncationBelowHighWatermark | Property::LeaderAppendOnly => {
            nodes("which truncated the log", &|was, is| !is.log.starts_with(&was.log))
        }
        Property::CommittedImmutable => nodes("which committed other entries", &|_, is| {
            let end = is.state.high_watermark;
            let known = is.log.iter().take_while(|entry| Some(entry.end) <= end);
            known.zip(committed).any(|(one, other)| one != other)
        }),
        Property::CampaignHasPreVotes => nodes("which started an epoch", &|was, is| {
            is.state.election.epoch > was.state.election.epoch
        }),
        Property::VotersChangeByOne => "two consecutive committed voter sets".to_owned(),
        Property::EpochNotInvented => {
            let sender = match action {
                Action::Rpc(Rpc { from, .. }) => Some(from),
                Action::Send(leg) | Action::Receive(leg, ..) => Some(leg.from),
                _ => None,
            };
            name_violators("node", sender, "which sent another epoch")
        }
        Property::SnapshotEqualsPrefix
        | Property::VotesAreOfVoters
        | Property::VotersAreOfLog
        | Property::RecoveryKeepsCommitted => nodes("in the last step", &|was, is| was != is),
    }
}

/// The smallest set of nodes that violates the property by itself: single nodes, or else a pair.
fn smallest(property: Property, world: &World, how: &str) -> String {
    let views: Vec<NodeView<'_, Value>> = world.nodes.iter().map(|node| node.view()).collect();
    let breaks = |group: &[NodeView<'_, Value>]| {
        properties::violations(&[], group, &world.committed) & property.bit() != 0
    };
    let mut found: Vec<_> = views.iter().filter(|view| breaks(&[**view])).collect();
    if found.is_empty() {
        let after = |at: usize| views[at + 1..].iter();
        let mut pairs =
            views.iter().enumerate().flat_map(|(at, one)| after(at).map(move |other| [one, other]));
        found =
            pairs.find(|[one, other]| breaks(&[**one, **other])).into_iter().flatten().collect();
    }
    name_violators("node", found.iter().map(|view| view.id), how)
}

/// The leaders of an epoch that has several. Logs and other nodes' leaders identify one that no longer leads.
fn leaders(world: &World) -> String {
    let (mut present, mut known) = (BTreeSet::new(), BTreeSet::new());
    for view in world.nodes.iter().map(|node| node.view()) {
        match view.role {
            Some(Role::Leader { .. }) => drop(present.insert((view.epoch, view.id))),
            Some(Role::Resigned { .. }) => drop(known.insert((view.epoch, view.id))),
            _ => {}
        }
        known.extend(view.leader.map(|leader| (view.epoch, leader)));
        known.extend(view.log.iter().filter_map(|entry| Some((entry.epoch, entry.leader?))));
    }
    known.extend(&present);
    let several = |all: &BTreeSet<(Epoch, NodeId)>| {
        let pair = all.iter().zip(all.iter().skip(1)).find(|(one, other)| one.0 == other.0);
        let epoch = pair?.0.0;
        Some((epoch, all.iter().filter(|it| it.0 == epoch).map(|it| it.1).collect::<Vec<_>>()))
    };
    let lead = several(&present).map(|found| (found, "lead"));
    let Some(((epoch, ids), verb)) =
        lead.or_else(|| several(&known).map(|found| (found, "were elected in")))
    else {
        return name_violators("node", [0; 0], "");
    };
    let both = if ids.len() == 2 { "both" } else { "all" };
    name_violators("node", ids, &format!("which {both} {verb} epoch {epoch}"))
}
