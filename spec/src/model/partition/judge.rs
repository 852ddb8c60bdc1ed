//! Checks the properties of worlds and steps.

use super::action::Action;
use super::controller::Rules;
use super::node::{Node, Role};
use super::set::{Set, waits_for_leader};
use super::world::World;
use crate::partition::Unreadable;
use crate::partition::properties::{Property, Violations};
use crate::types::Offset;

/// The properties that a state violates.
pub(super) fn broken(world: &World, rules: Rules) -> Violations {
    let mut found = 0;
    judge(world, rules, |property, _| found |= property.bit());
    found
}

/// The brokers that violate a property of a state.
pub(super) fn culprits(world: &World, rules: Rules, property: Property) -> Set {
    let mut found = Set::NONE;
    judge(world, rules, |it, by| found = if it == property { found.with(by) } else { found });
    found
}

/// Reports each property that a state violates, and the brokers that violate it.
fn judge(world: &World, rules: Rules, mut report: impl FnMut(Property, Set)) {
    let World { partition, committed, long, .. } = world;
    let mut judge = |property: Property, by: Set, holds: bool| {
        if !holds {
            report(property, by);
        }
    };
    let has_all = |id: u8| world.node(id).log.holds(*committed);
    let candidates = partition.isr.with(partition.elr);
    for id in candidates.without(long.down).iter() {
        judge(Property::CandidatesHoldAllCommitted, Set::of(id), has_all(id));
    }

    let all = Set::first(rules.brokers);
    for (id, node) in all.iter().map(|id| (id, world.node(id))) {
        let own = Set::of(id);
        let shown = node.log.before(node.high_watermark);
        let is_committed = node.high_watermark <= node.log.end && committed.holds(shown);
        judge(Property::HighWatermarkShowsCommittedOnly, own, is_committed);
        let keeps_place = node.epoch != partition.epoch || reads_to(node, id, world, rules);
        judge(Property::ReadersKeepTheirPlace, own, keeps_place);
        let Some(leading) = node.leading() else { continue };
        let mut others = all.without(own).iter().map(|other| world.node(other));
        let has_rival = |other: &Node| other.epoch == node.epoch && other.leading().is_some();
        let is_present = node.epoch == partition.epoch;
        let is_named = !is_present || partition.leader == Some(id);
        judge(Property::OneLeaderPerEpoch, own, is_named && !others.any(has_rival));
        if !is_present {
            continue;
        }
        judge(Property::LeaderHasAllCommitted, own, has_all(id));
        let replica = node.replica(id, rules.min_isr);
        let covers_committed =
            replica.latest().is_none_or(|latest| latest.0 >= committed.end.into());
        judge(Property::LatestOffsetNeverGoesBack, own, covers_committed);
        let pending =
            leading.pending_isr.map_or(Set::NONE, |pending| pending.isr.with(pending.maybe_added));
        let counted = leading.isr.with(pending);
        let covers = candidates.without(counted).is_empty();
        judge(Property::QuorumCoversCandidates, own, covers || replica.known().is_under_min_isr());
    }
    if rules.has_elr && !waits_for_leader(partition.leader, partition.replicas) {
        let fenced = long.fenced.and(partition.isr);
        judge(Property::FencedNotInIsr, fenced, fenced.is_empty());
    }
    let min_isr = rules.min_isr.min(partition.replicas.len());
    let is_below = partition.elr.is_empty() || partition.isr.len() < min_isr;
    judge(Property::ElrOnlyBelowMinIsr, partition.elr, is_below);
}

/// Whether a consumer that has read all committed records can continue at this replica without an out-of-range error.
fn reads_to(node: &Node, id: u8, world: &World, rules: Rules) -> bool {
    if node.log.end >= world.committed.end || node.role == Role::Idle {
        return true;
    }
    let mut replica = node.replica(id, rules.min_isr);
    if node.leading().is_none() {
        // The model does not store the ISR that a follower knows.
        replica.known.isr = world.partition.isr.ids();
    }
    let refusal = replica.refuses(Offset(world.committed.end.into()), &node.seen(false));
    refusal != Some(Unreadable::OutOfRange)
}

/// The properties that a step violates. Fencing must remove a broker from the ISR: a partition waits for its leader only after a
/// clean stop.
pub(super) fn broken_by(action: Action, next: &World, rules: Rules) -> Violations {
    match action {
        Action::Fence(id) if rules.has_elr && next.partition.isr.contains(id) => {
            Property::FencedNotInIsr.bit()
        }
        _ => 0,
    }
}
