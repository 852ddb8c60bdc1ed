//! Random walks, for bounds that are too large for a complete search. A violation that they find is real, but they may miss others.

use std::ops::Range;

use fastrand::Rng;
use kraftig_spec::model::{Explorable, StepProperty};

use super::{Always, SearchError, always, in_parallel};

/// The result of random walks.
#[derive(Debug)]
pub struct Walked<S> {
    /// The number of walks.
    pub walks: u64,
    /// The total number of steps.
    pub steps: u64,
    /// The number of steps of the longest walk.
    pub longest: usize,
    /// How often each landmark of the model was reached, in its order.
    pub covered: Vec<u64>,
    /// The shortest walk that violates each property, or the one with the lowest seed: the property's name, the seed, and the states from
    /// the initial one. Sorted by length.
    pub violations: Vec<(&'static str, u64, Vec<S>)>,
}

/// Runs a walk for each seed for which `mine` is true. A walk ends after `depth` steps, or when no action is enabled or a property is
/// violated. It depends only on its seed.
pub fn swarm<M: Explorable>(
    model: &M,
    threads: usize,
    depth: usize,
    seeds: Range<u64>,
    mine: impl Fn(u64) -> bool,
    mut progress: impl FnMut(&Walked<M::State>),
) -> Result<Walked<M::State>, SearchError> {
    let (states, steps) = (always(model)?, model.step_properties());
    let mut all = Walked {
        walks: 0,
        steps: 0,
        longest: 0,
        covered: vec![0; model.landmarks().len()],
        violations: Vec::new(),
    };
    let mut seeds = seeds.filter(|seed| mine(*seed)).peekable();
    while seeds.peek().is_some() {
        let some: Vec<u64> = seeds.by_ref().take(16 * threads).collect();
        for walk in in_parallel(threads, &some, |seed| walk(model, &states, &steps, depth, *seed)) {
            all.add(walk);
        }
        progress(&all);
    }
    all.violations.sort_by_key(|(_, seed, path)| (path.len(), *seed));
    Ok(all)
}

impl<S: Clone> Walked<S> {
    fn add(&mut self, walk: Walk<S>) {
        let Walk { seed, path, covered, broken } = walk;
        let length = path.len() - 1;
        self.walks += 1;
        self.steps += length as u64;
        self.longest = self.longest.max(length);
        for (all, more) in self.covered.iter_mut().zip(covered) {
            *all += more;
        }
        for property in broken {
            let known = self.violations.iter_mut().find(|(name, ..)| *name == property);
            match known {
                Some(shortest) if path.len() < shortest.2.len() => {
                    *shortest = (property, seed, path.clone());
                }
                Some(_) => {}
                None => self.violations.push((property, seed, path.clone())),
            }
        }
    }
}

/// A walk: its states, and the properties that its last step violates.
struct Walk<S> {
    seed: u64,
    path: Vec<S>,
    covered: Vec<u64>,
    broken: Vec<&'static str>,
}

fn walk<M: Explorable>(
    model: &M,
    states: &[Always<M>],
    steps: &[StepProperty<M>],
    depth: usize,
    seed: u64,
) -> Walk<M::State> {
    let mut random = Rng::with_seed(seed);
    let mut covered = vec![0; model.landmarks().len()];
    let mut cover = |bits: u64| {
        for (index, count) in covered.iter_mut().enumerate() {
            *count += bits >> index & 1;
        }
    };
    let broken_by = |state: &M::State| {
        let broken = states.iter().filter(|property| !(property.holds)(model, state));
        broken.map(|property| property.name).collect::<Vec<_>>()
    };
    let mut starts = model.init_states();
    let start = starts.swap_remove(random.usize(..starts.len()));
    cover(model.covered(None, &start));
    let mut broken = broken_by(&start);
    let mut path = vec![start];
    while path.len() <= depth && broken.is_empty() {
        let state = &path[path.len() - 1];
        let Some(Picked { landmarks, next, broken: by_step }) =
            pick(model, steps, state, &mut random)
        else {
            break;
        };
        cover(landmarks);
        broken = [by_step, broken_by(&next)].concat();
        path.push(next);
    }
    Walk { seed, path, covered, broken }
}

/// A random step.
struct Picked<S> {
    landmarks: u64,
    next: S,
    /// The properties of steps that it violates.
    broken: Vec<&'static str>,
}

/// Selects a random step from `state`. Returns `None` if there is none.
fn pick<M: Explorable>(
    model: &M,
    steps: &[StepProperty<M>],
    state: &M::State,
    random: &mut Rng,
) -> Option<Picked<M::State>> {
    if !steps.is_empty() {
        let mut found = Vec::new();
        model.successors(state, &mut found);
        if found.is_empty() {
            return None;
        }
        let (action, next) = found.swap_remove(random.usize(..found.len()));
        let landmarks = model.covered(Some(&action), &next);
        let broken = steps.iter().filter(|step| !(step.holds)(model, state, &action, &next));
        let broken = broken.map(|step| step.name).collect();
        return Some(Picked { landmarks, next, broken });
    }
    let (mut bytes, mut all, mut found) = (Vec::new(), Vec::new(), Vec::new());
    model.encode(state, &mut bytes);
    model.each_successor(&bytes, |landmarks, next| {
        let from = all.len();
        all.extend_from_slice(next);
        found.push((landmarks, from..all.len()));
    });
    if found.is_empty() {
        return None;
    }
    let (landmarks, place) = found.swap_remove(random.usize(..found.len()));
    Some(Picked { landmarks, next: model.decode(&all[place]), broken: Vec::new() })
}
