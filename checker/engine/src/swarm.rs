//! Random walks, for bounds that are too large for a complete search. A violation that they find is
//! real, but they may miss others.
//!
//! Most possible steps have a fault, and more so with more nodes. A walk that selects all steps
//! alike therefore makes little progress. The seed determines how rare faults are on its walk.

use std::ops::Range;

use fastrand::Rng;
use kraftig_spec::model::{Explorable, FAULTS};

use super::encoded::{EncodedModel, Encoder, Step, indexes};
use super::{SearchError, Violation, fingerprint, in_parallel};

/// Maximum rarity of faults. With the rarity `r`, each fault makes a step `2^r` times less likely.
const MAX_RARITY: u64 = 10;
/// Maximum number of faults in a step.
const MAX_FAULTS: u64 = u64::MAX >> FAULTS;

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
    mut seeds: impl Iterator<Item = u64>,
    mut progress: impl FnMut(&Walked),
) -> Result<Walked, SearchError> {
    Ok(walk_all(&Encoder::new(model, &|_| {})?, threads, depth, &mut seeds, &mut progress))
}

fn walk_all(
    model: &dyn EncodedModel,
    threads: usize,
    depth: usize,
    seeds: &mut dyn Iterator<Item = u64>,
    progress: &mut dyn FnMut(&Walked),
) -> Walked {
    let mut all = Walked { covered: vec![0; model.witnesses()], ..Walked::default() };
    let mut seeds = seeds.peekable();
    while seeds.peek().is_some() {
        let some: Vec<u64> = seeds.by_ref().take(16 * threads).collect();
        for walk in in_parallel(threads, &some, &|seed| walk(model, depth, *seed)) {
            all.add(walk);
        }
        progress(&all);
    }
    all.violations.sort_by_key(|(seed, violation)| (violation.steps(), *seed));
    all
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

fn walk(model: &dyn EncodedModel, depth: usize, seed: u64) -> Walked {
    let mut random = Rng::with_seed(seed);
    let rarity = random.u64(..=MAX_RARITY);
    let (mut covered, mut path) = (vec![0; model.witnesses()], Vec::new());
    let mut choices = Choices::default();
    model.each_start(&mut |start| choices.add(start));
    let mut violated = Vec::new();
    while let Some(step) = choices.pick(&mut random, rarity) {
        for (index, count) in covered.iter_mut().enumerate() {
            *count += step.covered >> index & 1;
        }
        path.push(fingerprint(step.next));
        violated.extend(indexes(step.violated).map(|index| model.step_properties()[index]));
        violated
            .extend(indexes(model.check(step.next)).map(|index| model.state_properties()[index]));
        if path.len() > depth || !violated.is_empty() {
            break;
        }
        let mut next = Choices::default();
        model.each_step(step.next, &mut |step| next.add(step));
        choices = next;
    }
    let violation = |property| (seed, Violation { property, path: path.clone() });
    let violations = violated.into_iter().map(violation).collect();
    let steps = path.len().saturating_sub(1);
    Walked { walks: 1, steps: steps as u64, longest: steps, covered, violations }
}

/// The steps that a walk can take next.
#[derive(Default)]
struct Choices {
    /// The position of each next state in `bytes`, and the other fields of its [`Step`].
    steps: Vec<(Range<usize>, u64, u64)>,
    bytes: Vec<u8>,
}

impl Choices {
    fn add(&mut self, Step { next, covered, violated }: Step) {
        let from = self.bytes.len();
        self.bytes.extend_from_slice(next);
        self.steps.push((from..self.bytes.len(), covered, violated));
    }

    /// Selects a random step, with this rarity of faults. Returns `None` if there is none.
    fn pick(&self, random: &mut Rng, rarity: u64) -> Option<Step<'_>> {
        if self.steps.is_empty() {
            return None;
        }
        let weight = |covered: u64| 1_u64 << (rarity * (MAX_FAULTS - (covered >> FAULTS)));
        let total: u64 = self.steps.iter().map(|(_, covered, _)| weight(*covered)).sum();
        let (selected, mut end) = (random.u64(..total), 0);
        let step = self.steps.iter().find(|(_, covered, _)| {
            end += weight(*covered);
            selected < end
        });
        let (next, covered, violated) = step?.clone();
        Some(Step { next: &self.bytes[next], covered, violated })
    }
}
