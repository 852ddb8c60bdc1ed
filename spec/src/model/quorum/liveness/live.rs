//! The liveness model, and its properties.

use super::code;
use super::story;
use super::world::{Fate, LiveAction, LiveWorld, Member, Nodes, index};
use crate::model::explorable::{Explorable, Path};
use crate::model::liveness::{Kind, Live};
use crate::quorum::mutant::{self, Mutants};
use crate::quorum::{Contact, Role};

/// Bounds of the explored state space. They limit faults, but not the steps that follow them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LiveBounds {
    /// The number of nodes, from 1 to 4.
    pub nodes: u8,
    /// The total number of faults.
    pub faults: u8,
    /// The number of values that clients propose.
    pub values: u8,
    /// The initial and the desired voters, if the log contains them. `None`: all nodes vote, and this never changes.
    pub voters: Option<LiveVoters>,
}

/// The initial and the desired voters, if the log contains them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LiveVoters {
    /// The number of initial voters.
    pub first: u8,
    /// The number of nodes to add: those after the initial voters.
    pub adds: u8,
    /// The number of voters to remove, starting with the first node.
    pub removes: u8,
}

/// The quorum with its links and timers.
#[derive(Clone, Debug)]
pub struct LiveModel {
    bounds: LiveBounds,
    mutants: Mutants,
}

/// A liveness property.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LivenessProperty {
    /// While any majority is connected, there is infinitely often a leader that a majority follows over links that are up.
    EventuallyLeader,
    /// Eventually there is such a leader forever, or no majority is connected.
    LeaderStays,
    /// A leader that is disconnected from every majority resigns.
    NoZombieLeader,
    /// A proposed value is eventually committed or lost, if a leader with a majority of followers has it or is linked to a node that has
    /// it.
    ValueDecided,
    /// A node that is linked to a leader with a majority of followers eventually follows it, and has flushed the leader's whole log.
    FollowersConverge,
    /// Eventually the voters are the desired ones, if a leader with a majority of followers is linked to the nodes to add.
    VotersChange,
}

impl LivenessProperty {
    /// All properties.
    pub const ALL: [Self; 6] = [
        Self::EventuallyLeader,
        Self::LeaderStays,
        Self::NoZombieLeader,
        Self::ValueDecided,
        Self::FollowersConverge,
        Self::VotersChange,
    ];

    /// The name in reports and commands.
    pub fn name(self) -> &'static str {
        match self {
            Self::EventuallyLeader => "EventuallyLeader",
            Self::LeaderStays => "LeaderStays",
            Self::NoZombieLeader => "NoZombieLeader",
            Self::ValueDecided => "ValueDecided",
            Self::FollowersConverge => "FollowersConverge",
            Self::VotersChange => "VotersChange",
        }
    }

    /// The property with this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|promise| promise.name() == name)
    }

    fn kind(self) -> Kind<LiveModel> {
        match self {
            Self::EventuallyLeader => Kind::AlwaysEventually(|_, world| is_led(world)),
            Self::LeaderStays => Kind::EventuallyAlways(|_, world| is_led(world)),
            Self::NoZombieLeader => {
                Kind::LeadsTo(|_, world| has_zombie(world), |_, world| !has_zombie(world))
            }
            Self::ValueDecided => {
                Kind::LeadsTo(|_, world| is_open(world), |_, world| !is_open(world))
            }
            Self::FollowersConverge => Kind::AlwaysEventually(|_, world| have_converged(world)),
            Self::VotersChange => {
                Kind::LeadsTo(|_, world| has_wish(world), |_, world| !has_wish(world))
            }
        }
    }
}

impl LiveWorld {
    fn linked_to(&self, node: usize) -> impl Iterator<Item = (usize, &Member)> {
        let others = self.members.iter().enumerate();
        others.filter(move |(other, _)| *other != node && self.linked(node, *other))
    }

    /// The voters that a node currently uses.
    fn voters_of(&self, node: usize) -> Nodes {
        Nodes::of(self.members[node].state.voters())
    }

    /// Whether a node and the nodes that it is linked to include a majority of its voters.
    fn reaches_majority(&self, node: usize) -> bool {
        let linked = self.linked_to(node).map(|(other, _)| other);
        self.voters_of(node).have_majority_in(Nodes::places(linked.chain([node])))
    }

    /// Whether some fully connected nodes include a majority of the committed voters, and of each set of voters that may follow them.
    fn is_majority_connected(&self) -> bool {
        let nodes = 0..self.members.len();
        let named = self.members.iter().flat_map(|member| &member.log).map(|item| item.voters);
        let apart = self.committed.apart(self.wanted);
        let later =
            named.filter(|voters| *voters != Nodes::NONE && voters.apart(self.wanted) < apart);
        let sets: Vec<Nodes> = later.chain([self.committed]).collect();
        let connected = |some: &Nodes| {
            let inside = || nodes.clone().filter(|node| some.has(*node));
            inside().all(|one| inside().all(|other| one == other || self.linked(one, other)))
        };
        let mut all = (0..1 << self.members.len()).map(Nodes);
        all.any(|some| connected(&some) && sets.iter().all(|set| set.have_majority_in(some)))
    }

    /// The leader that a majority follows over links that are up.
    fn leader(&self) -> Option<usize> {
        (0..self.members.len()).find(|node| {
            let leader = &self.members[*node].state;
            let follows = |follower: &Member| {
                matches!(follower.state.role, Role::Follower { .. })
                    && follower.state.election.leader.map(index) == Some(*node)
                    && follower.state.election.epoch == leader.election.epoch
            };
            let followers = self.linked_to(*node).filter(|(_, other)| follows(other));
            let led = followers.map(|(other, _)| other).chain([*node]);
            leader.is_leader() && self.voters_of(*node).have_majority_in(Nodes::places(led))
        })
    }
}

fn is_led(world: &LiveWorld) -> bool {
    !world.is_majority_connected() || world.leader().is_some()
}

fn has_zombie(world: &LiveWorld) -> bool {
    let leads = |node: usize| world.members[node].state.is_leader();
    (0..world.members.len()).any(|node| leads(node) && !world.reaches_majority(node))
}

fn is_open(world: &LiveWorld) -> bool {
    let holds = |node: usize| world.members[node].log.iter().any(|item| item.value);
    world.fate == Fate::Open
        && world.leader().is_some_and(|leader| {
            holds(leader) || world.linked_to(leader).any(|(other, _)| holds(other))
        })
}

fn has_wish(world: &LiveWorld) -> bool {
    let linked = |leader: usize, other: usize| leader == other || world.linked(leader, other);
    let new = Nodes(world.wanted.0 & !world.committed.0);
    let mut new = (0..world.members.len()).filter(|node| new.has(*node));
    world.wanted != Nodes::NONE
        && world.wanted != world.committed
        && world.leader().is_some_and(|leader| new.all(|node| linked(leader, node)))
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

impl LiveModel {
    /// Creates the model within `bounds`.
    pub fn new(bounds: LiveBounds) -> Result<Self, String> {
        if !(1..=4).contains(&bounds.nodes) {
            return Err(format!("--nodes {}: the model holds 1 to 4 nodes", bounds.nodes));
        }
        if let Some(LiveVoters { first, adds, removes }) = bounds.voters
            && (first == 0 || first + adds > bounds.nodes || removes >= first + adds)
        {
            let nodes = bounds.nodes;
            return Err(format!(
                "--voters {first} --adds {adds} --removes {removes}: of {nodes} nodes"
            ));
        }
        Ok(Self { bounds, mutants: Mutants::NONE })
    }

    /// The same model with these mutants enabled.
    #[must_use]
    pub fn with_mutants(self, mutants: Mutants) -> Self {
        Self { mutants, ..self }
    }

    /// Describes a path with known actions: the initial world, and each action with the resulting world.
    pub fn describe(&self, path: &[(Option<LiveAction>, LiveWorld)]) -> Path {
        story::tell(path)
    }

    /// The bounds of the model.
    pub fn bounds(&self) -> LiveBounds {
        self.bounds
    }

    /// The index of a message's group among the fair groups.
    fn rpc(&self, from: usize, to: usize) -> usize {
        from * usize::from(self.bounds.nodes) + to
    }
}

impl stateright::Model for LiveModel {
    type State = LiveWorld;
    type Action = LiveAction;

    fn init_states(&self) -> Vec<LiveWorld> {
        mutant::within(self.mutants, || {
            let mut world = LiveWorld::initial(self.bounds);
            world.settle();
            vec![world]
        })
    }

    fn actions(&self, world: &LiveWorld, actions: &mut Vec<LiveAction>) {
        let found = mutant::within(self.mutants, || world.successors());
        actions.extend(found.into_iter().map(|(action, _)| action));
    }

    fn next_state(&self, world: &LiveWorld, action: LiveAction) -> Option<LiveWorld> {
        let found = mutant::within(self.mutants, || world.successors());
        found.into_iter().find(|(other, _)| *other == action).map(|(_, next)| next)
    }

    fn format_action(&self, action: &LiveAction) -> String {
        action.to_string()
    }
}

impl Explorable for LiveModel {
    fn encode(&self, world: &LiveWorld, to: &mut Vec<u8>) {
        code::encode(world, to);
    }

    fn decode(&self, bytes: &[u8]) -> LiveWorld {
        code::decode(bytes)
    }

    fn successors(&self, world: &LiveWorld, found: &mut Vec<(LiveAction, LiveWorld)>) {
        found.extend(mutant::within(self.mutants, || world.successors()));
    }

    fn describe_path(&self, path: &[LiveWorld]) -> Path {
        story::story(self, path)
    }
}

impl Live for LiveModel {
    fn fair(&self) -> Vec<String> {
        let nodes = || 1..=self.bounds.nodes;
        let messages = nodes().flat_map(|from| nodes().map(move |to| format!("{from} to {to}")));
        let flushes = nodes().map(|node| format!("flush of {node}"));
        let timers = nodes().map(|node| format!("timer of {node}"));
        let voters = nodes().map(|node| format!("voters of {node}"));
        messages.chain(flushes).chain(timers).chain(voters).collect()
    }

    fn fairness_of(&self, action: &LiveAction) -> u64 {
        let nodes = usize::from(self.bounds.nodes);
        match action {
            LiveAction::Rpc(from, to, _) => 1 << self.rpc(index(*from), index(*to)),
            LiveAction::Flush(node) => 1 << (nodes * nodes + index(*node)),
            LiveAction::Timer(node, _) => 1 << (nodes * nodes + nodes + index(*node)),
            LiveAction::Add(node, _) | LiveAction::Remove(node, _) => {
                1 << (nodes * nodes + 2 * nodes + index(*node))
            }
            LiveAction::Early(..)
            | LiveAction::Lose(..)
            | LiveAction::Crash(..)
            | LiveAction::Cut(..)
            | LiveAction::Isolate(_)
            | LiveAction::Mend(..)
            | LiveAction::Unreachable(..)
            | LiveAction::Propose(_) => 0,
        }
    }

    fn liveness_properties(&self) -> Vec<crate::model::LivenessProperty<Self>> {
        let entry = |it: LivenessProperty| crate::model::LivenessProperty {
            name: it.name(),
            kind: it.kind(),
        };
        LivenessProperty::ALL.map(entry).into()
    }
}
