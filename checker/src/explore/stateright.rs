//! Stateright's explorer for the states of a walk: nodes keep their names, and states are readable text.
//!
//! Its search visits states on demand, or all of them with "Run to completion". It ends early if the process exceeds its memory limit. Then
//! the property [`FITS`] is violated, and the others are undecided ([`verdicts`]).

mod verdicts;

use std::fmt;
use std::hash::{Hash, Hasher};
use std::io;
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use kraftig_spec::model::{Move, Walk};
use stateright::{Model, Property};

use super::{answer_all, serving, text};
use crate::counterexample::explained;
use crate::pre_votes::PreVotes;
use crate::report::{Subject, resident_bytes};
use verdicts::Upstream;

/// The property that is violated if the search exceeds its memory limit.
const FITS: &str = "the search fits into --memory";

/// Number of states between two checks of the memory.
const MEMORY_CHECK_INTERVAL: u32 = 1024;

/// Serves Stateright's explorer until the program is stopped.
pub(super) fn serve<M>(
    subject: &Subject,
    model: M,
    listener: TcpListener,
    threads: usize,
    memory: usize,
) -> io::Result<()>
where
    M: Walk<State: Hash, Event: Clone + Send + Sync> + Send + 'static,
{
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
        serving(public);
        let start = || drop(upstream.request("POST", "/.runtocompletion"));
        answer_all(&listener, |path| upstream.page(path), start);
    });
    let (lanes, properties, checked) = (model.lanes(), model.properties(), AtomicU32::new(0));
    let explored =
        Explored { walk: Arc::new(Walked { model, lanes }), properties, memory, checked, is_full };
    explored.checker().threads(threads).serve(address);
    Ok(())
}

/// Returns the start of the line in the outcome of a step that violates a property.
fn violation(property: &str) -> String {
    format!("\n{property} is broken.")
}

/// A model in the form for Stateright's explorer.
struct Explored<M: Walk> {
    walk: Arc<Walked<M>>,
    properties: Vec<Property<M>>,
    /// The memory limit of the process in bytes.
    memory: usize,
    checked: AtomicU32,
    is_full: Arc<AtomicBool>,
}

/// The data to describe a state.
struct Walked<M> {
    model: M,
    lanes: Vec<String>,
}

/// A state whose nodes keep their names.
struct Named<M: Walk> {
    walk: Arc<Walked<M>>,
    shown: M::State,
    /// The canonical state. The search treats states that differ only in names as equal.
    canonical: M::State,
}

/// A step and the resulting state.
struct Step<M: Walk> {
    before: Arc<Named<M>>,
    /// Its index among the steps of the previous state.
    index: usize,
    event: M::Event,
    after: Named<M>,
}

impl<M: Walk> Walked<M> {
    /// Returns the properties that a state violates.
    fn broken(&self, state: &M::State) -> Vec<&'static str> {
        super::broken(&self.model, state)
    }
}

impl<M: Walk> Clone for Named<M> {
    fn clone(&self) -> Self {
        let Self { walk, shown, canonical } = self;
        Self { walk: Arc::clone(walk), shown: shown.clone(), canonical: canonical.clone() }
    }
}

impl<M: Walk> PartialEq for Named<M> {
    fn eq(&self, other: &Self) -> bool {
        self.canonical == other.canonical
    }
}

impl<M: Walk<State: Hash>> Hash for Named<M> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.canonical.hash(state);
    }
}

impl<M: Walk> fmt::Debug for Named<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Walked { model, lanes } = &*self.walk;
        f.write_str(&text::of_world(lanes, &model.tell(None, &model.world(&self.shown))))
    }
}

impl<M: Walk<Event: Clone>> Clone for Step<M> {
    fn clone(&self) -> Self {
        let Self { before, index, event, after } = self;
        Self {
            before: Arc::clone(before),
            index: *index,
            event: event.clone(),
            after: after.clone(),
        }
    }
}

impl<M: Walk> PartialEq for Step<M> {
    fn eq(&self, other: &Self) -> bool {
        (self.index, &self.after) == (other.index, &other.after)
    }
}

impl<M: Walk> Step<M> {
    /// Returns the description of the step, and its changes and the properties that it violates.
    fn text(&self) -> (String, String) {
        let Walked { model, lanes } = &*self.after.walk;
        let (before, after) = (model.world(&self.before.shown), model.world(&self.after.shown));
        let known = model.tell(None, &before);
        let mut told = model.tell(Some(&self.event), &after);
        PreVotes::alone(&known, &mut told);
        let mut outcome = text::of_step(lanes, &known, &told);
        for property in self.after.walk.broken(&self.after.canonical) {
            let culprits = model.blame(property, &before, &self.event, &after);
            let why = explained(model.meaning(property), culprits);
            outcome = format!("{outcome}{} {why}\n", violation(property));
        }
        (told.action, outcome)
    }
}

impl<M: Walk> fmt::Debug for Step<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text().0)
    }
}

impl<M> Model for Explored<M>
where
    M: Walk<State: Hash, Event: Clone + Send + Sync> + Send + 'static,
{
    type State = Named<M>;
    type Action = Step<M>;

    fn init_states(&self) -> Vec<Named<M>> {
        let walk = &self.walk;
        let world = walk.model.start_world();
        let named = |canonical: M::State| Named {
            shown: walk.model.named(&world, &canonical),
            canonical,
            walk: Arc::clone(walk),
        };
        walk.model.init_states().into_iter().map(named).collect()
    }

    fn actions(&self, state: &Named<M>, steps: &mut Vec<Step<M>>) {
        let walk = &self.walk;
        if !walk.broken(&state.canonical).is_empty() {
            return;
        }
        let before = Arc::new(state.clone());
        let moves = walk.model.moves(&walk.model.world(&state.shown)).into_iter().enumerate();
        steps.extend(moves.map(|(index, Move { event, world, state, .. })| Step {
            before: Arc::clone(&before),
            index,
            event,
            after: Named {
                shown: walk.model.named(&world, &state),
                canonical: state,
                walk: Arc::clone(walk),
            },
        }));
    }

    fn next_state(&self, _: &Named<M>, step: Step<M>) -> Option<Named<M>> {
        Some(step.after)
    }

    fn format_action(&self, step: &Step<M>) -> String {
        step.text().0
    }

    fn format_step(&self, _: &Named<M>, step: Step<M>) -> Option<String> {
        Some(step.text().1)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        /// Stateright identifies properties only by their functions, so each needs its own.
        macro_rules! each {
            ($($property:literal)+) => { [$(holds::<M, $property>),+] };
        }
        let all: [fn(&Self, &Named<M>) -> bool; 24] =
            each!(0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23);
        assert!(self.properties.len() <= all.len(), "each property has its function");
        let named = self.properties.iter().zip(all);
        let fits =
            Property::always(FITS, |explored: &Self, _| !explored.is_full.load(Ordering::Relaxed));
        named
            .map(|(property, holds)| Property::always(property.name, holds))
            .chain([fits])
            .collect()
    }

    /// No states are added once the memory limit is reached.
    fn within_boundary(&self, _: &Named<M>) -> bool {
        if self.checked.fetch_add(1, Ordering::Relaxed) % MEMORY_CHECK_INTERVAL
            == MEMORY_CHECK_INTERVAL - 1
            && resident_bytes() > self.memory as u64
        {
            self.is_full.store(true, Ordering::Relaxed);
        }
        !self.is_full.load(Ordering::Relaxed)
    }
}

fn holds<M: Walk, const PROPERTY: usize>(explored: &Explored<M>, state: &Named<M>) -> bool {
    (explored.properties[PROPERTY].condition)(&explored.walk.model, &state.canonical)
}
