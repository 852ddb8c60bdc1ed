//! Random walks, for bounds that are too large for a complete search. A violation that they find is
//! real, but they may miss others.

use fastrand::Rng;
use kraftig_spec::model::{Explorable, StepProperty};

use super::{Always, SearchError, Violation, always, fingerprint, in_parallel};

/// The result of random walks.
#[derive(Debug, Default)]
pub struct Walked {
    /// The number of walks.
    pub walks: u64,
    /// The total number of steps.
    pub steps: u64,
    /// The number of steps of the longest walk.
    pub longest: usize,
    /// How often each witness of the model was reached, in its order.
    pub covered: Vec<u64>,
    /// The shortest walk that violates each property, or the one with the lowest seed, and its
    /// seed. Sorted by length.
    pub violations: Vec<(u64, Violation)>,
}

/// Runs a walk for each seed. A walk ends after `depth` steps, or when no action is enabled or a
/// property is violated. It depends only on its seed.
pub fn swarm<M: Explorable>(
    model: &M,
    threads: usize,
    depth: usize,
    seeds: impl Iterator<Item = u64>,
    mut progress: impl FnMut(&Walked),
) -> Result<Walked, SearchError> {
    let (states, steps) = (always(model)?, model.step_properties());
    let mut all = Walked { covered: vec![0; model.witnesses().len()], ..Walked::default() };
    let mut seeds = seeds.peekable();
    while seeds.peek().is_some() {
        let some: Vec<u64> = seeds.by_ref().take(16 * threads).collect();
        for walk in in_parallel(threads, &some, &|seed| walk(model, &states, &steps, depth, *seed))
        {
            all.add(walk);
        }
        progress(&all);
    }
    all.violations.sort_by_key(|(seed, violation)| (violation.steps(), *seed));
    Ok(all)
}

impl Walked {
    fn add(&mut self, other: Self) {
        self.walks += other.walks;
        self.steps += other.steps;
        self.longest = self.longest.max(other.longest);
        for (all, more) in self.covered.iter_mut().zip(other.covered) {
            *all += more;
        }
        for (seed, new) in other.violations {
            match self.violations.iter_mut().find(|(_, known)| known.property == new.property) {
                Some(shortest) if new.steps() < shortest.1.steps() => *shortest = (seed, new),
                Some(_) => {}
                None => self.violations.push((seed, new)),
            }
        }
    }
}

fn walk<M: Explorable>(
    model: &M,
    states: &[Always<M>],
    steps: &[StepProperty<M>],
    depth: usize,
    seed: u64,
) -> Walked {
    let mut random = Rng::with_seed(seed);
    let mut covered = vec![0; model.witnesses().len()];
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
        let Some(Picked { witnesses, next, broken: by_step }) =
            pick(model, steps, state, &mut random)
        else {
            break;
        };
        cover(witnesses);
        broken = [by_step, broken_by(&next)].concat();
        path.push(next);
    }
    let fingerprint_of = |state| {
        let mut bytes = Vec::new();
        model.encode(state, &mut bytes);
        fingerprint(&bytes)
    };
    let violation =
        |property| Violation { property, path: path.iter().map(fingerprint_of).collect() };
    let violations = broken.into_iter().map(|property| (seed, violation(property))).collect();
    Walked { walks: 1, steps: path.len() as u64 - 1, longest: path.len() - 1, covered, violations }
}

/// A random step.
struct Picked<S> {
    witnesses: u64,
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
        let witnesses = model.covered(Some(&action), &next);
        let broken = steps.iter().filter(|step| !(step.holds)(model, state, &action, &next));
        let broken = broken.map(|step| step.name).collect();
        return Some(Picked { witnesses, next, broken });
    }
    let (mut bytes, mut all, mut found) = (Vec::new(), Vec::new(), Vec::new());
    model.encode(state, &mut bytes);
    model.each_successor(&bytes, |witnesses, next| {
        let from = all.len();
        all.extend_from_slice(next);
        found.push((witnesses, from..all.len()));
    });
    if found.is_empty() {
        return None;
    }
    let (witnesses, place) = found.swap_remove(random.usize(..found.len()));
    Some(Picked { witnesses, next: model.decode(&all[place]), broken: Vec::new() })
}
