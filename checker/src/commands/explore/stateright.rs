//! Stateright's explorer for the states of a walk: nodes keep their names, states are readable
//! text, and the path is a sequence diagram.
//!
//! Its search starts with "Run to completion". It ends early if the process exceeds its memory
//! limit. Then the property [`FITS`] is violated, and the others are undecided ([`verdicts`]).

mod graph;
mod shortest;
mod verdicts;

use std::io;
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicUsize, Ordering};
use std::time::Duration;

use kraftig_engine::os::resident_bytes;
use kraftig_http::Hosts;
use kraftig_spec::model::{Diagram, FAULTS, Witness};
use stateright::{Model, Path, Property};

use super::http::{self, Site};
use super::{Explorer, announce};
use crate::counterexample::Counterexample;
use crate::erased::second_opinion::conditions;
use crate::html::diagram::picture;
use graph::{Graph, State, Step};
use shortest::Shortest;
use verdicts::Upstream;

/// The property that is violated if the search exceeds its memory limit.
const FITS: &str = "the search fits into --memory";

/// Number of states between two checks of the memory.
const MEMORY_CHECK_INTERVAL: u32 = 1024;

/// Serves Stateright's explorer until the program is stopped.
pub(super) fn serve(explorer: &Explorer, listener: TcpListener, hosts: Hosts) -> io::Result<()> {
    let Explorer { subject, model, limits, .. } = explorer;
    let public = listener.local_addr()?;
    // Stateright binds its address itself.
    let address = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()?;
    let graph = Arc::new(Graph::new(explorer.start(), model.lanes()));
    let is_full = Arc::new(AtomicBool::new(false));
    let upstream = Upstream {
        address,
        subject: subject.clone(),
        witnesses: model.witnesses(),
        graph: Arc::clone(&graph),
        is_full: Arc::clone(&is_full),
        shortest: explorer.run.is_none().then(|| Shortest::new(Arc::clone(model), limits.clone())),
    };
    std::thread::spawn(move || {
        while TcpStream::connect(address).is_err() {
            std::thread::sleep(Duration::from_millis(20));
        }
        announce(public);
        let site: Arc<dyn Site> = Arc::new(upstream);
        if let Err(error) = http::serve(listener, &hosts, &site) {
            eprintln!("cannot serve {public}: {error}");
            std::process::exit(2);
        }
    });
    let properties = model.properties().into_iter();
    let witnesses = model.witnesses().into_iter();
    let adapter = Adapter {
        graph,
        properties: properties.map(|(name, _)| Goal::new(name)).collect(),
        witnesses: witnesses.map(|Witness { name, .. }| Goal::new(name)).collect(),
        memory: limits.memory,
        checked: AtomicU32::new(0),
        is_full,
    };
    adapter.checker().threads(limits.threads).serve(address);
    Ok(())
}

/// A model in the form for Stateright's explorer.
struct Adapter {
    graph: Arc<Graph>,
    properties: Vec<Goal>,
    witnesses: Vec<Goal>,
    /// The memory limit of the process in bytes.
    memory: usize,
    checked: AtomicU32,
    is_full: Arc<AtomicBool>,
}

/// A violation or a witness that the search looks for.
struct Goal {
    name: &'static str,
    /// The length of the shortest known path to it.
    depth: AtomicUsize,
}

impl Goal {
    fn new(name: &'static str) -> Self {
        Self { name, depth: AtomicUsize::new(usize::MAX) }
    }

    /// Records a state that reaches the goal, and returns whether its path is the shortest so far.
    /// Stateright replaces a discovery by each later one, so longer ones must not be reported.
    fn is_closer(&self, state: &State) -> bool {
        self.depth.fetch_min(state.depth, Ordering::Relaxed) > state.depth
    }
}

type Condition = fn(&Adapter, &State) -> bool;

const HOLDS: [Condition; FAULTS as usize] = conditions!(holds);
const LEADS_TO_WITNESS: [Condition; FAULTS as usize] = conditions!(leads_to_witness);

fn holds<const PROPERTY: usize>(adapter: &Adapter, state: &State) -> bool {
    let property = &adapter.properties[PROPERTY];
    !(state.violated.contains(&property.name) && property.is_closer(state))
}

/// Witnesses belong to steps, and Stateright's properties to states. So it finds the state before
/// the step, and [`verdicts`] adds the step to that path.
fn leads_to_witness<const WITNESS: usize>(adapter: &Adapter, state: &State) -> bool {
    let witness = &adapter.witnesses[WITNESS];
    state.depth < witness.depth.load(Ordering::Relaxed)
        && adapter.graph.successors(state).witnesses >> WITNESS & 1 == 1
        && witness.is_closer(state)
}

impl Model for Adapter {
    type State = State;
    type Action = Step;

    fn init_states(&self) -> Vec<State> {
        vec![self.graph.start.clone()]
    }

    fn actions(&self, before: &State, steps: &mut Vec<Step>) {
        let successors = self.graph.successors(before);
        let step = |index| Step { successors: Arc::clone(&successors), index };
        steps.extend((0..successors.states.len()).map(step));
    }

    fn next_state(&self, _: &State, step: Step) -> Option<State> {
        step.successors.states.get(step.index).cloned()
    }

    fn format_step(&self, _: &State, step: Step) -> Option<String> {
        Some(step.description().outcome.clone())
    }

    fn as_svg(&self, path: Path<State, Step>) -> Option<String> {
        let steps = path.into_actions();
        let why = steps.last().map_or_default(|step| step.description().why.clone());
        let start = (self.graph.start.restore)().draw();
        let steps = steps.iter().map(|step| step.description().drawn.clone());
        let path = Diagram::new(self.graph.lanes(), [start].into_iter().chain(steps).collect());
        Some(picture(&Counterexample::new("The path to this state".to_owned(), why, path)))
    }

    fn properties(&self) -> Vec<Property<Self>> {
        assert!(self.properties.len() <= HOLDS.len(), "each property has its function");
        let always = self.properties.iter().zip(HOLDS);
        let always = always.map(|(goal, holds)| Property::always(goal.name, holds));
        let fits =
            Property::always(FITS, |adapter: &Self, _| !adapter.is_full.load(Ordering::Relaxed));
        let sometimes = self.witnesses.iter().zip(LEADS_TO_WITNESS);
        let sometimes = sometimes.map(|(goal, leads)| Property::sometimes(goal.name, leads));
        always.chain([fits]).chain(sometimes).collect()
    }

    /// No states are added once the memory limit is reached. After a violation, the search only
    /// looks for counterexamples that are not longer.
    fn within_boundary(&self, state: &State) -> bool {
        if self.checked.fetch_add(1, Ordering::Relaxed) % MEMORY_CHECK_INTERVAL
            == MEMORY_CHECK_INTERVAL - 1
            && resident_bytes() > self.memory as u64
        {
            self.is_full.store(true, Ordering::Relaxed);
        }
        !self.is_full.load(Ordering::Relaxed)
            && self.properties.iter().all(|it| state.depth <= it.depth.load(Ordering::Relaxed))
    }
}
