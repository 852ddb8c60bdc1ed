//! Stateright's explorer for the states of a walk: nodes keep their names, and states are readable
//! text.
//!
//! Its search visits states on demand, or all of them with "Run to completion". It ends early if
//! the process exceeds its memory limit. Then the property [`FITS`] is violated, and the others are
//! undecided ([`verdicts`]).

mod verdicts;

use std::fmt;
use std::hash::{Hash, Hasher};
use std::io;
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use stateright::{Model, Property};

use super::{Explorer, announce, text};
use crate::erased::{Position, SavedPosition};
use crate::pre_votes::PreVotes;
use crate::report::resident_bytes;
use verdicts::Upstream;

/// The property that is violated if the search exceeds its memory limit.
const FITS: &str = "the search fits into --memory";

/// Number of states between two checks of the memory.
const MEMORY_CHECK_INTERVAL: u32 = 1024;

/// Serves Stateright's explorer until the program is stopped.
pub(super) fn serve(explorer: &Explorer, listener: TcpListener) -> io::Result<()> {
    let Explorer { subject, model, limits, .. } = explorer;
    let public = listener.local_addr()?;
    // Stateright binds its address itself.
    let address = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()?;
    let is_full = Arc::new(AtomicBool::new(false));
    let left_out = subject.left_out.clone();
    let upstream = Upstream { address, left_out, is_full: Arc::clone(&is_full) };
    std::thread::spawn(move || {
        while TcpStream::connect(address).is_err() {
            std::thread::sleep(Duration::from_millis(20));
        }
        announce(public);
        let start = || drop(upstream.request("POST", "/.runtocompletion"));
        super::serve(&listener, |path| upstream.page(path), start);
    });
    let adapter = Adapter {
        start: State::new(explorer.start(), model.lanes().into()),
        properties: model.properties().into_iter().map(|(name, _)| name).collect(),
        memory: limits.memory,
        checked: AtomicU32::new(0),
        is_full,
    };
    adapter.checker().threads(limits.threads).serve(address);
    Ok(())
}

/// Returns the start of the line in the outcome of a step that violates a property.
fn violation(property: &str) -> String {
    format!("\n{property} is broken.")
}

/// A model in the form for Stateright's explorer.
struct Adapter {
    start: State,
    properties: Vec<&'static str>,
    /// The memory limit of the process in bytes.
    memory: usize,
    checked: AtomicU32,
    is_full: Arc<AtomicBool>,
}

/// A state whose nodes keep their names. The search treats states that differ only in names as
/// equal.
#[derive(Clone)]
struct State {
    fingerprint: u64,
    violated: Vec<&'static str>,
    restore: SavedPosition,
    lanes: Arc<[String]>,
}

/// A step and the resulting state.
#[derive(Clone, PartialEq)]
struct Step {
    /// Its index among the steps of the previous state.
    index: usize,
    before: State,
    after: State,
}

impl State {
    fn new(position: Position, lanes: Arc<[String]>) -> Self {
        let restore = position.save();
        Self { fingerprint: position.fingerprint, violated: position.violated, restore, lanes }
    }
}

impl PartialEq for State {
    fn eq(&self, other: &Self) -> bool {
        self.fingerprint == other.fingerprint
    }
}

impl Hash for State {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.fingerprint.hash(hasher);
    }
}

impl fmt::Debug for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&text::of_state(&self.lanes, &(self.restore)().describe()))
    }
}

impl Step {
    /// Returns the description of the step, and its changes and the properties that it violates.
    fn text(&self) -> (String, String) {
        let position = (self.before.restore)();
        let next = position.next().swap_remove(self.index);
        let (before, mut after) = (position.describe(), next.describe());
        PreVotes::alone(&before, &mut after);
        let mut outcome = text::of_step(&self.after.lanes, &before, &after);
        for (property, why) in next.violations() {
            outcome = format!("{outcome}{} {why}\n", violation(property));
        }
        (after.action, outcome)
    }
}

impl fmt::Debug for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text().0)
    }
}

impl Model for Adapter {
    type State = State;
    type Action = Step;

    fn init_states(&self) -> Vec<State> {
        vec![self.start.clone()]
    }

    fn actions(&self, before: &State, steps: &mut Vec<Step>) {
        for (index, position) in (before.restore)().next().into_iter().enumerate() {
            let after = State::new(position, Arc::clone(&before.lanes));
            steps.push(Step { index, before: before.clone(), after });
        }
    }

    fn next_state(&self, _: &State, step: Step) -> Option<State> {
        Some(step.after)
    }

    fn format_step(&self, _: &State, step: Step) -> Option<String> {
        Some(step.text().1)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        /// Stateright identifies properties only by their functions, so each needs its own.
        macro_rules! each {
            ($($property:literal)+) => { [$(holds::<$property>),+] };
        }
        let all: [fn(&Self, &State) -> bool; 24] =
            each!(0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23);
        assert!(self.properties.len() <= all.len(), "each property has its function");
        let named = self.properties.iter().zip(all);
        let fits =
            Property::always(FITS, |adapter: &Self, _| !adapter.is_full.load(Ordering::Relaxed));
        named.map(|(name, holds)| Property::always(name, holds)).chain([fits]).collect()
    }

    /// No states are added once the memory limit is reached.
    fn within_boundary(&self, _: &State) -> bool {
        if self.checked.fetch_add(1, Ordering::Relaxed) % MEMORY_CHECK_INTERVAL
            == MEMORY_CHECK_INTERVAL - 1
            && resident_bytes() > self.memory as u64
        {
            self.is_full.store(true, Ordering::Relaxed);
        }
        !self.is_full.load(Ordering::Relaxed)
    }
}

fn holds<const PROPERTY: usize>(adapter: &Adapter, state: &State) -> bool {
    !state.violated.contains(&adapter.properties[PROPERTY])
}
