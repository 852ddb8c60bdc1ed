//! Computes the successors of the states in a chunk.

use std::io;
use std::ops::Range;

use kraftig_spec::model::FAULTS;

use super::encoded::{EncodedModel, Step, indexes};
use super::frontier::Chunk;
use super::visited::{Fingerprint, Id, SHARDS, Visited, fingerprint, shard_of};

/// Minimum number of states to look up together.
const MIN_LOOKUP_BATCH: usize = 128;

/// A state that was not visited before the block, or only on paths with more faults.
#[derive(Clone, Copy)]
pub(super) struct Fresh {
    pub(super) fingerprint: Fingerprint,
    pub(super) parent: Option<Id>,
    /// The number of faults on the path.
    pub(super) faults: u8,
    /// The number of states that were found before it in the part.
    pub(super) place: u32,
    /// The position and the length of its encoding in the part's buffer.
    from: u32,
    len: u32,
}

/// The successors of a chunk.
pub(super) struct Part {
    /// The new states in the order in which they were found, or by shard after [`Self::sort`].
    fresh: Vec<Fresh>,
    /// The encodings of all these states.
    bytes: Vec<u8>,
    /// The position in `fresh` at which each shard begins, and the end of the last one.
    starts: [usize; SHARDS + 1],
    pub(super) generated: u64,
    pub(super) covered: Vec<u64>,
    /// Violated properties of steps: the index of the property, the state before and after the
    /// step, and the number of faults on the path.
    pub(super) broken_steps: Vec<(usize, Id, Fingerprint, u8)>,
}

/// Successors that have yet to be looked up.
#[derive(Default)]
struct Waiting {
    /// The fingerprint of each, and the number of faults on its path.
    paths: Vec<(Fingerprint, u8)>,
    /// The parent of each, and the position of its encoding in `bytes`.
    origins: Vec<(Id, Range<usize>)>,
    bytes: Vec<u8>,
}

/// Counts witnesses by the values of their bytes, which is faster than counting each bit.
struct Tally(Vec<[u64; 256]>);

impl Tally {
    fn new(witnesses: usize) -> Self {
        Self(vec![[0; 256]; witnesses.div_ceil(8)])
    }

    fn add(&mut self, covered: u64) {
        for (counts, byte) in self.0.iter_mut().zip(covered.to_le_bytes()) {
            counts[usize::from(byte)] += 1;
        }
    }

    fn add_to(&self, part: &mut Part) {
        for (at, counts) in self.0.iter().enumerate() {
            for (byte, count) in counts.iter().enumerate().filter(|(_, count)| **count > 0) {
                part.count((byte as u64) << (8 * at), *count);
            }
        }
    }
}

impl Part {
    pub(super) fn new(witnesses: usize) -> Self {
        Self {
            fresh: Vec::new(),
            bytes: Vec::new(),
            starts: [0; SHARDS + 1],
            generated: 0,
            covered: vec![0; witnesses],
            broken_steps: Vec::new(),
        }
    }

    pub(super) fn add(
        &mut self,
        fingerprint: Fingerprint,
        parent: Option<Id>,
        faults: u8,
        bytes: &[u8],
    ) {
        let (place, from) = (self.fresh.len() as u32, self.bytes.len() as u32);
        self.bytes.extend_from_slice(bytes);
        let len = bytes.len() as u32;
        self.fresh.push(Fresh { fingerprint, parent, faults, place, from, len });
    }

    /// Counts the witnesses of a step, and returns its faults.
    pub(super) fn cover(&mut self, covered: u64) -> u8 {
        self.count(covered, 1);
        faults_of(covered)
    }

    /// Counts the witnesses of this number of steps.
    fn count(&mut self, covered: u64, steps: u64) {
        for witness in indexes(covered & ((1 << FAULTS) - 1)) {
            self.covered[witness] += steps;
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.fresh.is_empty()
    }

    /// Adds those of `waiting` that were not visited, or only on paths with more faults.
    fn look_up(&mut self, visited: &Visited, waiting: &mut Waiting) {
        let Waiting { paths, origins, bytes } = waiting;
        visited.each_unsettled(paths, |index| {
            let ((fingerprint, faults), (parent, at)) = (paths[index], origins[index].clone());
            self.add(fingerprint, Some(parent), faults, &bytes[at]);
        });
        paths.clear();
        origins.clear();
        bytes.clear();
    }

    fn bytes_of(&self, fresh: &Fresh) -> &[u8] {
        &self.bytes[fresh.from as usize..][..fresh.len as usize]
    }

    /// Returns the states of a shard with their encodings.
    pub(super) fn of(&self, shard: usize) -> impl Iterator<Item = (&Fresh, &[u8])> {
        let fresh = &self.fresh[self.starts[shard]..self.starts[shard + 1]];
        fresh.iter().map(|fresh| (fresh, self.bytes_of(fresh)))
    }

    /// Groups the states and their encodings by shard, so that each shard is read sequentially.
    pub(super) fn sort(mut self) -> Self {
        for fresh in &self.fresh {
            self.starts[shard_of(fresh.fingerprint) + 1] += 1;
        }
        for shard in 0..SHARDS {
            self.starts[shard + 1] += self.starts[shard];
        }
        let mut next = self.starts;
        let mut sorted = self.fresh.clone();
        for fresh in &self.fresh {
            let at = &mut next[shard_of(fresh.fingerprint)];
            sorted[*at] = *fresh;
            *at += 1;
        }
        let mut bytes = Vec::with_capacity(self.bytes.len());
        for fresh in &mut sorted {
            let from = bytes.len() as u32;
            bytes.extend_from_slice(self.bytes_of(fresh));
            fresh.from = from;
        }
        Self { fresh: sorted, bytes, ..self }
    }
}

/// Returns the number of faults of a step, from [`Step::covered`].
fn faults_of(covered: u64) -> u8 {
    (covered >> FAULTS) as u8
}

/// A cache of recently visited or found states. Most successors of a state are also successors of
/// similar states.
struct RecentStates {
    slots: Box<[Fingerprint]>,
    /// The number of faults on the path to each state.
    faults: Box<[u8]>,
}

impl RecentStates {
    const SLOTS: usize = 1 << 12;

    fn new() -> Self {
        // The initial value of a slot must not belong to a state of that slot.
        let slots = (0..Self::SLOTS).map(|slot| !(slot as Fingerprint)).collect();
        Self { slots, faults: vec![0; Self::SLOTS].into() }
    }

    /// Returns whether the state is not in the cache with as few faults, and adds it.
    fn is_new(&mut self, print: Fingerprint, faults: u8) -> bool {
        let at = print as usize % Self::SLOTS;
        let is_known = self.slots[at] == print && self.faults[at] <= faults;
        if !is_known {
            (self.slots[at], self.faults[at]) = (print, faults);
        }
        !is_known
    }
}

/// Computes all successors of the states in a chunk, except for those that were visited.
pub(super) fn expand(
    model: &dyn EncodedModel,
    visited: &Visited,
    witnesses: usize,
    chunk: &Chunk,
) -> io::Result<Part> {
    let mut part = Part::new(witnesses);
    let (mut waiting, mut tally) = (Waiting::default(), Tally::new(witnesses));
    let mut recent_states = RecentStates::new();
    let held = chunk.read()?;
    for (id, encoded) in Chunk::each(&held) {
        let before = visited.faults(id);
        model.each_step(encoded, &mut |Step { next, covered, violated }| {
            part.generated += 1;
            tally.add(covered);
            let faults = before.saturating_add(faults_of(covered));
            let fingerprint = fingerprint(next);
            for property in indexes(violated) {
                part.broken_steps.push((property, id, fingerprint, faults));
            }
            if recent_states.is_new(fingerprint, faults) {
                let from = waiting.bytes.len();
                waiting.bytes.extend_from_slice(next);
                waiting.paths.push((fingerprint, faults));
                waiting.origins.push((id, from..waiting.bytes.len()));
            }
        });
        if waiting.paths.len() >= MIN_LOOKUP_BATCH {
            part.look_up(visited, &mut waiting);
        }
    }
    part.look_up(visited, &mut waiting);
    tally.add_to(&mut part);
    Ok(part.sort())
}
