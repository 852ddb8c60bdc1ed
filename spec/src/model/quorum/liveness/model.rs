//! Implements [`stateright::Model`] and [`Live`] for the quorum with its links and timers.

use super::actions::LiveAction;
use super::properties::LivenessProperty;
use super::state::LiveWorld;
use super::{bytes, display};
use crate::model::quorum::state::index;
use crate::model::{self, Diagram, Explorable, FAULTS, Live, Path, TemporalProperty};
use crate::quorum::mutant::{self, Mutants};

/// Bounds of the explored state space. They limit faults, but not the steps that follow them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LiveBounds {
    /// The number of nodes, from 1 to 4.
    pub nodes: u8,
    /// The total number of faults.
    pub faults: u8,
    /// The number of values that clients propose.
    pub values: u8,
    /// The initial and the desired voters, if the log contains them. `None`: all nodes vote, and
    /// this never changes.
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

impl LiveModel {
    /// Creates the model within `bounds`.
    pub fn new(bounds: LiveBounds) -> Result<Self, String> {
        if !(1..=4).contains(&bounds.nodes) {
            return Err(format!("--nodes {}: the model supports 1 to 4 nodes", bounds.nodes));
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

    /// Describes a path with known actions: the initial world, and each action with the resulting
    /// world.
    pub fn describe(&self, path: &[(Option<LiveAction>, LiveWorld)]) -> Path {
        self.draw(path).into_path()
    }

    /// Draws a path with known actions.
    pub fn draw(&self, path: &[(Option<LiveAction>, LiveWorld)]) -> Diagram {
        display::diagram(path)
    }

    /// The bounds of the model.
    pub fn bounds(&self) -> LiveBounds {
        self.bounds
    }

    fn steps(&self, world: &LiveWorld) -> Vec<(LiveAction, LiveWorld)> {
        mutant::within(self.mutants, || world.successors())
    }
}

impl stateright::Model for LiveModel {
    type State = LiveWorld;
    type Action = LiveAction;

    fn init_states(&self) -> Vec<LiveWorld> {
        mutant::within(self.mutants, || {
            let mut world = LiveWorld::initial(self.bounds);
            world.normalize();
            vec![world]
        })
    }

    fn actions(&self, world: &LiveWorld, actions: &mut Vec<LiveAction>) {
        actions.extend(self.steps(world).into_iter().map(|(action, _)| action));
    }

    fn next_state(&self, world: &LiveWorld, action: LiveAction) -> Option<LiveWorld> {
        self.steps(world).into_iter().find(|(other, _)| *other == action).map(|(_, next)| next)
    }

    fn format_action(&self, action: &LiveAction) -> String {
        action.to_string()
    }
}

impl Explorable for LiveModel {
    fn encode(&self, world: &LiveWorld, to: &mut Vec<u8>) {
        bytes::encode(world, to);
    }

    fn decode(&self, from: &[u8]) -> LiveWorld {
        bytes::decode(from)
    }

    fn successors(&self, world: &LiveWorld, found: &mut Vec<(LiveAction, LiveWorld)>) {
        found.extend(self.steps(world));
    }

    fn covered(&self, action: Option<&LiveAction>, _: &LiveWorld) -> u64 {
        use LiveAction::{Crash, Cut, Early, Isolate, Lose};
        let is_fault =
            matches!(action, Some(Early(..) | Lose(..) | Crash(..) | Cut(..) | Isolate(_)));
        u64::from(is_fault) << FAULTS
    }

    /// If several actions lead to the next world, the path shows the first.
    fn describe_path(&self, path: &[LiveWorld]) -> Path {
        let start = path.first().map(|start| (None, start.clone()));
        let steps = path.windows(2).map(|pair| {
            let step = self.steps(&pair[0]).into_iter().find(|(_, next)| *next == pair[1]);
            let (action, next) = step.expect("a path consists of steps");
            (Some(action), next)
        });
        self.describe(&start.into_iter().chain(steps).collect::<Vec<_>>())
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
            LiveAction::Rpc(from, to, _) => 1 << (index(*from) * nodes + index(*to)),
            LiveAction::Flush(node) => 1 << (nodes * nodes + index(*node)),
            LiveAction::Timer(node, _) => 1 << (nodes * nodes + nodes + index(*node)),
            LiveAction::Add(node, _) | LiveAction::Remove(node, _) => {
                1 << (nodes * nodes + 2 * nodes + index(*node))
            }
            _ => 0,
        }
    }

    fn liveness_properties(&self) -> Vec<model::LivenessProperty<Self>> {
        LivenessProperty::all()
    }
}
