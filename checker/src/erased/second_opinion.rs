//! Stateright's own search, as a second opinion.
//!
//! It is compiled once, for a model that hides the types of any other. That model uses only
//! `stateright::Model` and the hashes of the states, and so nothing that our engine relies on.

use std::any::Any;
use std::hash::{Hash, Hasher};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};

use kraftig_engine::{End, Limits, Stop};
use kraftig_spec::model::FAULTS;
use stateright::{Checker, Expectation, Model, Property};

use crate::report::Report;

/// Returns `function::<0>`, `function::<1>` and so on, for the maximum number of witnesses:
/// Stateright takes functions without state, so each property needs its own.
macro_rules! conditions {
    ($function:ident) => {
        conditions!($function: 0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25
            26 27 28 29 30 31 32 33 34 35 36 37 38 39 40 41 42 43 44 45 46 47 48 49 50 51 52 53 54
            55 56 57 58 59 60 61)
    };
    ($function:ident: $($index:literal)+) => { [$($function::<$index>),+] };
}
pub(crate) use conditions;

/// Number of states between two checks of the limits.
const LIMIT_CHECK_INTERVAL: u32 = 256;

/// Searches a model. Returns a report with the counts and the violated properties, and the reason
/// if the search was stopped.
pub(super) fn search<M>(model: M, limits: &Limits) -> (Report, Option<End>)
where
    M: Model<State: Hash + PartialEq + Send + Sync> + Send + Sync + 'static,
{
    let properties = model.properties();
    search_erased(Box::new(Typed { model, properties }), limits)
}

fn search_erased(model: Box<dyn AnyModel>, limits: &Limits) -> (Report, Option<End>) {
    let stop = limits.stop.within_memory(limits.memory as u64);
    let (explored, is_searching) = (AtomicU32::new(0), AtomicBool::new(true));
    let model = Erased { model, stop, explored, is_searching, end: OnceLock::new() };
    // Stateright's limit counts states, not steps, and 0 is no limit.
    let limit = limits.max_depth.map_or(0, |depth| depth + 1);
    let checker =
        model.checker().threads(limits.threads).target_max_depth(limit).spawn_bfs().join();
    checker.model().is_searching.store(false, Ordering::Relaxed);
    let mut violated: Vec<_> = checker.discoveries().into_keys().collect();
    violated.sort_unstable();
    let report = Report {
        unique: checker.unique_state_count() as u64,
        generated: checker.state_count() as u64,
        depth: checker.max_depth().saturating_sub(1),
        violated,
        ..Report::default()
    };
    (report, checker.model().end.get().copied())
}

/// The state of any model.
#[derive(Clone)]
struct State(Arc<dyn AnyState>);

trait AnyState: Any + Send + Sync {
    fn hash_with(&self, hasher: &mut dyn Hasher);
    fn equals(&self, other: &State) -> bool;
}

impl<S: Hash + PartialEq + Send + Sync + 'static> AnyState for S {
    fn hash_with(&self, mut hasher: &mut dyn Hasher) {
        self.hash(&mut hasher);
    }

    fn equals(&self, other: &State) -> bool {
        self == other.typed::<S>()
    }
}

impl State {
    fn typed<S: 'static>(&self) -> &S {
        (&*self.0 as &dyn Any).downcast_ref().expect("a model gets only its own states")
    }
}

impl Hash for State {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (*self.0).hash_with(hasher);
    }
}

impl PartialEq for State {
    fn eq(&self, other: &Self) -> bool {
        (*self.0).equals(other)
    }
}

/// The functions of a `stateright::Model`, without its types.
trait AnyModel: Send + Sync {
    fn init_states(&self) -> Vec<State>;
    fn next_states(&self, state: &State, found: &mut Vec<State>);
    /// Returns the name and the kind of the property with this index, if there is one.
    fn property(&self, index: usize) -> Option<(&'static str, Expectation)>;
    fn holds(&self, property: usize, state: &State) -> bool;
}

struct Typed<M: Model> {
    model: M,
    properties: Vec<Property<M>>,
}

impl<M> AnyModel for Typed<M>
where
    M: Model<State: Hash + PartialEq + Send + Sync + 'static> + Send + Sync,
{
    fn init_states(&self) -> Vec<State> {
        self.model.init_states().into_iter().map(|state| State(Arc::new(state))).collect()
    }

    fn next_states(&self, state: &State, found: &mut Vec<State>) {
        let (state, mut actions) = (state.typed(), Vec::new());
        self.model.actions(state, &mut actions);
        for action in actions {
            if let Some(next) = self.model.next_state(state, action) {
                found.push(State(Arc::new(next)));
            }
        }
    }

    fn property(&self, index: usize) -> Option<(&'static str, Expectation)> {
        self.properties.get(index).map(|property| (property.name, property.expectation.clone()))
    }

    fn holds(&self, property: usize, state: &State) -> bool {
        (self.properties[property].condition)(&self.model, state.typed())
    }
}

/// Any model. An action is the state that it leads to.
struct Erased {
    model: Box<dyn AnyModel>,
    stop: Stop,
    explored: AtomicU32,
    /// After its search, Stateright repeats the steps of each counterexample.
    is_searching: AtomicBool,
    /// Why the search was stopped. From then on, it receives no successors.
    end: OnceLock<End>,
}

impl Erased {
    /// Counts an explored state, and returns whether the search has reached a limit.
    fn is_stopped(&self) -> bool {
        if self.explored.fetch_add(1, Ordering::Relaxed).is_multiple_of(LIMIT_CHECK_INTERVAL)
            && let Some(end) = self.stop.reason()
        {
            let _ = self.end.set(end);
        }
        self.end.get().is_some()
    }
}

const HOLDS: [fn(&Erased, &State) -> bool; FAULTS as usize] = conditions!(holds);

fn holds<const PROPERTY: usize>(erased: &Erased, state: &State) -> bool {
    erased.model.holds(PROPERTY, state)
}

impl Model for Erased {
    type State = State;
    type Action = State;

    fn init_states(&self) -> Vec<State> {
        self.model.init_states()
    }

    fn actions(&self, state: &State, actions: &mut Vec<State>) {
        if !(self.is_searching.load(Ordering::Relaxed) && self.is_stopped()) {
            self.model.next_states(state, actions);
        }
    }

    fn next_state(&self, _: &State, next: State) -> Option<State> {
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let property = |index| {
            let (name, expectation) = self.model.property(index)?;
            Some(Property { expectation, name, condition: HOLDS[index] })
        };
        (0..).map_while(property).collect()
    }
}
