//! The liveness properties of the quorum.

use super::model::LiveModel;
use super::state::{LiveWorld, Member, NodeSet, ValueStatus};
use crate::model::quorum::state::index;
use crate::quorum::{Contact, Role};

liveness_properties! {
    for LiveModel;
    /// While any majority is connected, there is infinitely often a leader that a majority follows
    /// over links that are up.
    EventuallyLeader: AlwaysEventually(|_, world| is_led(world)),
    /// Eventually there is such a leader forever, or no majority is connected.
    LeaderStays: EventuallyAlways(|_, world| is_led(world)),
    /// A leader that is disconnected from every majority resigns.
    NoZombieLeader: LeadsTo(|_, world| has_zombie(world), |_, world| !has_zombie(world)),
    /// A proposed value is eventually committed or lost, if a leader with a majority of followers
    /// has it or is linked to a node that has it.
    ValueDecided: LeadsTo(|_, world| can_decide(world), |_, world| !can_decide(world)),
    /// A node that is linked to a leader with a majority of followers eventually follows it, and
    /// has flushed the leader's whole log.
    FollowersConverge: AlwaysEventually(|_, world| have_converged(world)),
    /// Eventually the voters are the desired ones, if a leader with a majority of followers is
    /// linked to the nodes to add.
    VotersChange: LeadsTo(|_, world| can_change(world), |_, world| !can_change(world)),
}

fn is_led(world: &LiveWorld) -> bool {
    !world.is_majority_connected() || world.leader().is_some()
}

fn has_zombie(world: &LiveWorld) -> bool {
    let leads = |node: usize| world.members[node].state.is_leader();
    world.indices().any(|node| leads(node) && !world.reaches_majority(node))
}

/// Whether a value is undecided, and a leader can decide it.
fn can_decide(world: &LiveWorld) -> bool {
    let holds = |node: usize| world.members[node].log.iter().any(|entry| entry.value);
    world.status == ValueStatus::Pending
        && world.leader().is_some_and(|leader| {
            holds(leader) || world.linked_to(leader).any(|(other, _)| holds(other))
        })
}

/// Whether the voters are not the desired ones, and a leader can change them.
fn can_change(world: &LiveWorld) -> bool {
    let linked = |leader: usize, other: usize| leader == other || world.linked(leader, other);
    let new = NodeSet(world.desired.0 & !world.committed.0);
    world.desired != NodeSet::NONE
        && world.desired != world.committed
        && world.leader().is_some_and(|leader| new.iter().all(|node| linked(leader, node)))
}

fn have_converged(world: &LiveWorld) -> bool {
    let Some(leader) = world.leader() else { return true };
    let Member { state, log } = &world.members[leader];
    let end = state.log.end;
    let converged = |member: &Member| {
        let fetches = Role::Follower { contact: Contact::Fetched, download: None };
        member.state.role == fetches && member.log == *log && member.state.log.flushed == end
    };
    state.log.flushed == end && world.linked_to(leader).all(|(_, member)| converged(member))
}

impl LiveWorld {
    fn linked_to(&self, node: usize) -> impl Iterator<Item = (usize, &Member)> {
        let others = self.members.iter().enumerate();
        others.filter(move |(other, _)| *other != node && self.linked(node, *other))
    }

    /// The voters that a node currently uses.
    fn voters_of(&self, node: usize) -> NodeSet {
        NodeSet::of(self.members[node].state.voters())
    }

    /// Whether a node and the nodes that it is linked to include a majority of its voters.
    fn reaches_majority(&self, node: usize) -> bool {
        let linked = self.linked_to(node).map(|(other, _)| other);
        self.voters_of(node).has_majority_in(NodeSet::of_indices(linked.chain([node])))
    }

    /// Whether some fully connected nodes include a majority of the committed voters, and of each
    /// set of voters that may follow them.
    fn is_majority_connected(&self) -> bool {
        let records = self.members.iter().flat_map(|member| &member.log).map(|entry| entry.voters);
        let distance = self.committed.distance(self.desired);
        let later = records
            .filter(|voters| *voters != NodeSet::NONE && voters.distance(self.desired) < distance);
        let sets: Vec<NodeSet> = later.chain([self.committed]).collect();
        let connected = |subset: &NodeSet| {
            subset
                .iter()
                .all(|one| subset.iter().all(|other| one == other || self.linked(one, other)))
        };
        let mut all = (0..1 << self.members.len()).map(NodeSet);
        all.any(|subset| connected(&subset) && sets.iter().all(|set| set.has_majority_in(subset)))
    }

    /// The leader that a majority follows over links that are up.
    fn leader(&self) -> Option<usize> {
        self.indices().find(|node| {
            let leader = &self.members[*node].state;
            let follows = |follower: &Member| {
                matches!(follower.state.role, Role::Follower { .. })
                    && follower.state.election.leader.map(index) == Some(*node)
                    && follower.state.election.epoch == leader.election.epoch
            };
            let followers = self.linked_to(*node).filter(|(_, other)| follows(other));
            let led = followers.map(|(other, _)| other).chain([*node]);
            leader.is_leader() && self.voters_of(*node).has_majority_in(NodeSet::of_indices(led))
        })
    }
}
