//! Documents errors in Stateright 0.31.0 with small models for which this engine returns the
//! correct result. Each test checks both results. It therefore fails once Stateright is fixed, so
//! that the reason for not relying on it can be reconsidered.
//!
//! `eventually` is not included, because liveness has its own tests. The symmetry of the explorer
//! is not included either, because it provides no count to compare.

use std::fmt::Debug;
use std::hash::Hash;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use crate::{End, Found, Limits, search};
use kraftig_spec::model::{Explorable, Path};
use stateright::util::{HashableHashMap, HashableHashSet};
use stateright::{Checker, Model, Property};

fn ours(model: &impl Explorable, max_depth: Option<usize>) -> Found {
    search(model, &Limits { max_depth, ..Limits::of(1) }, |_| {}).unwrap()
}

/// Returns the violated properties and the number of steps.
fn broken(found: &Found) -> Vec<(&'static str, usize)> {
    found.violations.iter().map(|it| (it.property, it.steps())).collect()
}

/// A graph of numbers. 0 is the initial state.
struct Graph {
    arrows: fn(u32) -> Vec<u32>,
    properties: fn() -> Vec<Property<Graph>>,
}

impl Model for Graph {
    type State = u32;
    type Action = u32;

    fn init_states(&self) -> Vec<u32> {
        vec![0]
    }

    fn actions(&self, state: &u32, actions: &mut Vec<u32>) {
        actions.extend((self.arrows)(*state));
    }

    fn next_state(&self, _: &u32, next: u32) -> Option<u32> {
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        (self.properties)()
    }
}

impl Explorable for Graph {
    fn encode(&self, state: &u32, to: &mut Vec<u8>) {
        to.extend_from_slice(&state.to_le_bytes());
    }

    fn decode(&self, bytes: &[u8]) -> u32 {
        u32::from_le_bytes(bytes.try_into().unwrap())
    }

    fn describe_path(&self, _: &[u32]) -> Path {
        Path { lanes: Vec::new(), steps: Vec::new() }
    }
}

/// Two boxes, and an item that is put into one of them.
struct Boxes<B> {
    empty: B,
    full: B,
}

impl<B: Clone + Eq + Hash + Debug> Model for Boxes<B> {
    type State = (B, B);
    type Action = bool;

    fn init_states(&self) -> Vec<(B, B)> {
        vec![(self.empty.clone(), self.empty.clone())]
    }

    fn actions(&self, state: &(B, B), actions: &mut Vec<bool>) {
        if state.0 == self.empty && state.1 == self.empty {
            actions.extend([false, true]);
        }
    }

    fn next_state(&self, _: &(B, B), second: bool) -> Option<(B, B)> {
        let (empty, full) = (self.empty.clone(), self.full.clone());
        Some(if second { (empty, full) } else { (full, empty) })
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![Property::always("the second stays empty", |it: &Self, (_, b)| *b == it.empty)]
    }
}

impl<B: Clone + Eq + Hash + Debug + Send + Sync> Explorable for Boxes<B> {
    fn encode(&self, (first, second): &(B, B), to: &mut Vec<u8>) {
        to.extend([first, second].map(|it| u8::from(*it == self.full)));
    }

    fn decode(&self, bytes: &[u8]) -> (B, B) {
        let one = |byte| if byte == 1 { self.full.clone() } else { self.empty.clone() };
        (one(bytes[0]), one(bytes[1]))
    }

    fn describe_path(&self, _: &[(B, B)]) -> Path {
        Path { lanes: Vec::new(), steps: Vec::new() }
    }
}

fn missed_by_theirs<B>(empty: B, full: B)
where
    B: Clone + Eq + Hash + Debug + Send + Sync + 'static,
{
    let found = ours(&Boxes { empty: empty.clone(), full: full.clone() }, None);
    assert_eq!(found.unique, 3);
    assert_eq!(broken(&found), [("the second stays empty", 1)]);
    let theirs = Boxes { empty, full }.checker().spawn_bfs().join();
    assert_eq!(theirs.unique_state_count(), 2);
    assert!(theirs.discoveries().is_empty());
}

/// `HashableHashSet` and `HashableHashMap` hash their items without their number. `({1}, {})` and
/// `({}, {1})` therefore have the same fingerprint, and only the first of them is explored.
#[test]
fn sets_and_maps_collide() {
    missed_by_theirs(HashableHashSet::<u8>::new(), HashableHashSet::from_iter([1]));
    missed_by_theirs(HashableHashMap::<u8, u8>::new(), HashableHashMap::from_iter([(1, 1)]));
}

/// A later violation replaces the first one, as long as another property is still to be checked.
#[test]
fn counterexamples_are_not_the_shortest() {
    let line = || Graph {
        arrows: |state| if state < 10 { vec![state + 1] } else { Vec::new() },
        properties: || {
            vec![
                Property::always("below 3", |_: &Graph, state| *state < 3),
                Property::always("below 11", |_: &Graph, state| *state < 11),
            ]
        },
    };
    assert_eq!(broken(&ours(&line(), None)), [("below 3", 3)]);
    let theirs = line().checker().spawn_bfs().join();
    assert_eq!(theirs.discovery("below 3").unwrap().into_actions().len(), 10);
}

/// A state that was first reached at the maximum depth is not explored again when it is reached in
/// fewer steps.
#[test]
fn a_bounded_search_in_depth_misses_what_is_near() {
    // The long path to 4 is explored first: 0, 2, 3, 4. The short one is 0, 1, 4.
    let two_ways = || Graph {
        arrows: |state| match state {
            0 => vec![1, 2],
            1 | 3 => vec![4],
            2 => vec![3],
            _ => Vec::new(),
        },
        properties: || vec![Property::always("not 4", |_: &Graph, state| *state != 4)],
    };
    // Stateright's limit counts states, and the last state is not checked.
    assert_eq!(broken(&ours(&two_ways(), Some(2))), [("not 4", 2)]);
    let theirs = two_ways().checker().target_max_depth(4).spawn_dfs().join();
    assert!(theirs.discoveries().is_empty());
    // With the same limit, Stateright's breadth-first search finds it.
    let theirs = two_ways().checker().target_max_depth(4).spawn_bfs().join();
    assert_eq!(theirs.discovery("not 4").unwrap().into_actions().len(), 2);
}

/// The states of the last level are counted, but their properties are not checked.
#[test]
fn the_last_level_of_a_bounded_search_is_not_checked() {
    let line = || Graph {
        arrows: |state| vec![state + 1],
        properties: || vec![Property::always("below 3", |_: &Graph, state| *state < 3)],
    };
    let found = ours(&line(), Some(3));
    assert_eq!((found.unique, broken(&found)), (4, vec![("below 3", 3)]));
    let theirs = line().checker().target_max_depth(4).spawn_bfs().join();
    assert_eq!(theirs.unique_state_count(), 4);
    assert!(theirs.discoveries().is_empty());
}

/// Two identical processes, each of which may become ready.
struct Twins;

impl Model for Twins {
    type State = [bool; 2];
    type Action = usize;

    fn init_states(&self) -> Vec<[bool; 2]> {
        vec![[false; 2]]
    }

    fn actions(&self, state: &[bool; 2], actions: &mut Vec<usize>) {
        actions.extend((0..2).filter(|one| !state[*one]));
    }

    fn next_state(&self, state: &[bool; 2], one: usize) -> Option<[bool; 2]> {
        let mut next = *state;
        next[one] = true;
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![Property::always("two", |_: &Self, state: &[bool; 2]| state.len() == 2)]
    }
}

fn sorted(mut state: [bool; 2]) -> [bool; 2] {
    state.sort_unstable();
    state
}

/// Symmetric states have the same encoding.
impl Explorable for Twins {
    fn encode(&self, state: &[bool; 2], to: &mut Vec<u8>) {
        to.extend(sorted(*state).map(u8::from));
    }

    fn decode(&self, bytes: &[u8]) -> [bool; 2] {
        [bytes[0] == 1, bytes[1] == 1]
    }

    fn describe_path(&self, _: &[[bool; 2]]) -> Path {
        Path { lanes: Vec::new(), steps: Vec::new() }
    }
}

/// `symmetry` defines which states are equivalent, but only the depth-first search uses it.
#[test]
fn a_search_in_breadth_ignores_symmetry() {
    assert_eq!(ours(&Twins, None).unique, 3);
    let theirs = || Twins.checker().symmetry_fn(|state| sorted(*state));
    assert_eq!(theirs().spawn_bfs().join().unique_state_count(), 4);
    assert_eq!(theirs().spawn_dfs().join().unique_state_count(), 3);
}

static TIME_IS_UP: AtomicBool = AtomicBool::new(false);

/// The timeout of a search is only checked when a thread requests work. With one thread, which is
/// the default, this only happens when there is none left. This engine has no such option: a search
/// that was killed continues from its checkpoint, and a search with a maximum depth ends exactly
/// there, with any number of threads.
#[test]
fn one_thread_takes_all_the_time_it_wants() {
    let fan = || Graph {
        arrows: |state| match state {
            0 => {
                while !TIME_IS_UP.load(Ordering::Acquire) {
                    std::thread::yield_now();
                }
                (1..=1000).collect()
            }
            1..=1000 => (1..=10).map(|next| state * 1000 + next).collect(),
            _ => Vec::new(),
        },
        properties: || vec![Property::always("a number", |_: &Graph, _| true)],
    };
    for time in (0..14).map(|power| Duration::from_millis(1 << power)) {
        TIME_IS_UP.store(false, Ordering::Release);
        let theirs = fan().checker().timeout(time).spawn_bfs();
        while !theirs.is_done() {
            std::thread::yield_now();
        }
        // Stateright reports that it is done, but is still at the initial state.
        assert_eq!(theirs.unique_state_count(), 1);
        TIME_IS_UP.store(true, Ordering::Release);
        match theirs.join().unique_state_count() {
            // The timeout expired before the thread started.
            1 => {}
            all => {
                assert_eq!(all, 11_001);
                let found = ours(&fan(), Some(1));
                assert_eq!((found.end, found.unique), (End::MaxDepth, 1001));
                return;
            }
        }
    }
    panic!("a thread that never begins, or Stateright that ends in time");
}
