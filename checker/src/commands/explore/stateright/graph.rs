//! The states and steps that Stateright's explorer sees, with a cache of successors.
//!
//! Stateright stores paths as indices of actions, and repeats them from the start: for each state
//! that its search visits, and each discovery again for each step that its page offers. With the
//! cache, that computes no states.

use std::collections::HashMap;
use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use kraftig_spec::model::{Drawing, Lane, PathStep};

use crate::commands::explore::text;
use crate::position::{Position, SavedPosition};
use crate::pre_votes::PreVotes;

/// Maximum number of states whose successors are in each generation of the cache.
const GENERATION: usize = 2048;

/// A state whose nodes keep their names. The search treats states that differ only in names as
/// equal.
#[derive(Clone)]
pub(super) struct State {
    fingerprint: u64,
    /// The hash of the path to the state, which also determines the names.
    path_hash: u64,
    /// The number of steps of that path.
    pub(super) depth: usize,
    pub(super) violated: Vec<&'static str>,
    pub(super) restore: SavedPosition,
    lanes: Arc<[Lane]>,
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

/// All steps from a state.
pub(super) struct Successors {
    before: State,
    pub(super) states: Vec<State>,
    /// The number of faults in each step.
    pub(super) faults: Vec<u8>,
    /// The witnesses that any of the steps reaches, a bit for each.
    pub(super) witnesses: u64,
    /// Only steps that are shown need their descriptions.
    descriptions: OnceLock<Vec<Description>>,
}

/// A step in the forms for the page.
pub(super) struct Description {
    pub(super) drawn: (PathStep, Drawing),
    action: String,
    /// The changes, and the properties that the step violates.
    pub(super) outcome: String,
    /// The explanation of the first of these properties, or empty.
    pub(super) why: String,
}

/// Returns the start of the line in the outcome of a step that violates a property.
pub(super) fn violation(property: &str) -> String {
    format!("\n{property} is broken.")
}

impl Successors {
    fn of(before: &State) -> Self {
        let position = (before.restore)();
        let state = |(index, next): (usize, Position)| {
            let mut hasher = DefaultHasher::new();
            (before.path_hash, index).hash(&mut hasher);
            State {
                fingerprint: next.fingerprint,
                path_hash: hasher.finish(),
                depth: before.depth + 1,
                restore: next.save(),
                violated: next.violated,
                lanes: Arc::clone(&before.lanes),
            }
        };
        let next = position.next();
        Self {
            before: before.clone(),
            faults: next.iter().map(|it| it.faults).collect(),
            states: next.into_iter().enumerate().map(state).collect(),
            witnesses: position.next_witnesses(),
            descriptions: OnceLock::new(),
        }
    }

    fn describe(&self) -> Vec<Description> {
        let position = (self.before.restore)();
        let before = position.describe();
        let (lanes, next) = (&self.before.lanes, position.next());
        let mut alone: Vec<_> = next.iter().map(Position::draw).collect();
        for step in &mut alone {
            PreVotes::alone(&before, step);
        }
        let describe = |(index, action): (usize, String)| {
            let (drawn, violations) = (next[index].draw(), next[index].violations());
            let mut outcome =
                text::of_step(lanes, &before, &alone[index].0) + &text::of_reasons(&drawn.1);
            for (property, why) in &violations {
                outcome = format!("{outcome}{} {why}\n", violation(property));
            }
            let why = violations.into_iter().next().map_or_default(|(_, why)| why);
            Description { drawn, action, outcome, why }
        };
        text::names(lanes, &before, &alone).into_iter().enumerate().map(describe).collect()
    }
}

/// A step from a state.
#[derive(Clone)]
pub(super) struct Step {
    pub(super) successors: Arc<Successors>,
    pub(super) index: usize,
}

impl Step {
    pub(super) fn description(&self) -> &Description {
        &self.successors.descriptions.get_or_init(|| self.successors.describe())[self.index]
    }
}

impl PartialEq for Step {
    fn eq(&self, other: &Self) -> bool {
        self.index == other.index && self.successors.before == other.successors.before
    }
}

impl fmt::Debug for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.description().action)
    }
}

/// The successors of states, by the hash of their path.
type Generation = HashMap<u64, Arc<Successors>>;

/// The initial state, and the successors of the states that were used recently.
pub(super) struct Graph {
    pub(super) start: State,
    /// The current generation and the previous one.
    cache: Mutex<(Generation, Generation)>,
}

impl Graph {
    pub(super) fn new(start: Position, lanes: Vec<Lane>) -> Self {
        let start = State {
            fingerprint: start.fingerprint,
            path_hash: 0,
            depth: 0,
            restore: start.save(),
            violated: start.violated,
            lanes: lanes.into(),
        };
        Self { start, cache: Mutex::default() }
    }

    pub(super) fn lanes(&self) -> Vec<Lane> {
        self.start.lanes.to_vec()
    }

    pub(super) fn successors(&self, state: &State) -> Arc<Successors> {
        let lock = || self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        let previous = {
            let mut cache = lock();
            if let Some(successors) = cache.0.get(&state.path_hash) {
                return Arc::clone(successors);
            }
            cache.1.remove(&state.path_hash)
        };
        let successors = previous.unwrap_or_else(|| Arc::new(Successors::of(state)));
        let (current, previous) = &mut *lock();
        if current.len() >= GENERATION {
            *previous = std::mem::take(current);
        }
        current.insert(state.path_hash, Arc::clone(&successors));
        successors
    }

    /// Returns the state at the end of one of Stateright's paths, such as `0/3/1`.
    pub(super) fn follow(&self, path: &str) -> Option<State> {
        path.split('/').skip(1).try_fold(self.start.clone(), |state, index| {
            self.successors(&state).states.get(index.parse::<usize>().ok()?).cloned()
        })
    }
}
