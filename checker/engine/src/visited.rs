//! The visited states, with the parent on the path with the fewest faults.

use std::hint::black_box;

use super::pages::Pages;
use super::places::Places;

/// A 128-bit hash that identifies a state.
pub type Fingerprint = u128;

/// Returns the fingerprint of an encoded state. It does not depend on the machine or the build.
pub fn fingerprint(bytes: &[u8]) -> Fingerprint {
    xxhash_rust::xxh3::xxh3_128(bytes)
}

/// Returns the probability that two of `states` different states have the same fingerprint, if
/// fingerprints are uniformly distributed.
#[expect(clippy::cast_precision_loss, reason = "the result is printed with one digit")]
pub(super) fn odds_of_collision(unique: u64) -> f64 {
    let unique = unique as f64;
    unique * unique / 2.0 / 2f64.powi(128)
}

pub(super) const SHARD_BITS: u32 = 4;
/// The number of shards over which the states are distributed by fingerprint. It is constant,
/// because it determines the order in which states are found, and therefore the results of a
/// search.
pub(super) const SHARDS: usize = 1 << SHARD_BITS;
/// Maximum number of states per shard.
const MAX_SIZE: usize = (1 << (32 - SHARD_BITS)) - 1;

/// The id of a visited state: its position in its shard, and the shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Id(pub(super) u32);

impl Id {
    fn new(shard: usize, place: usize) -> Self {
        Self((place as u32) << SHARD_BITS | shard as u32)
    }

    pub(super) fn shard(self) -> usize {
        self.0 as usize % SHARDS
    }

    pub(super) fn place(self) -> usize {
        self.0 as usize >> SHARD_BITS
    }
}

/// Returns the shard of a fingerprint. The table of the shard uses other bits.
pub(super) fn shard_of(fingerprint: Fingerprint) -> usize {
    (fingerprint >> 64) as usize % SHARDS
}

/// A shard of the visited states.
#[derive(Debug)]
pub(super) struct Shard {
    number: usize,
    /// The positions by fingerprint.
    places: Places,
    fingerprints: Pages<Fingerprint>,
    /// The parent of each state. Initial states are their own parents.
    parents: Pages<u32>,
    /// The minimum number of faults on a shortest path to each state, at most 255.
    faults: Pages<u8>,
    /// The position at which the level begins that is being found. The parents of its states may
    /// change.
    level: usize,
}

impl Shard {
    fn new(number: usize) -> Self {
        let places = Places::default();
        Self {
            number,
            places,
            fingerprints: Pages::new(),
            parents: Pages::new(),
            faults: Pages::new(),
            level: 0,
        }
    }

    fn contains(&self, fingerprint: Fingerprint) -> bool {
        self.places.find(fingerprint, &self.fingerprints).is_ok()
    }

    /// Returns whether another path with this number of faults can be ignored: the state was
    /// visited, and the known path has no more faults.
    fn is_settled(&self, fingerprint: Fingerprint, faults: u8) -> bool {
        let place = self.places.find(fingerprint, &self.fingerprints);
        place.is_ok_and(|place| self.is_settled_at(place, faults))
    }

    fn is_settled_at(&self, place: usize, faults: u8) -> bool {
        place < self.level || self.faults.get(place) <= faults
    }

    /// Prefetches the slots that [`Self::insert`] will read; see [`Visited::each_unsettled`].
    pub(super) fn prefetch(&self, prints: impl Iterator<Item = Fingerprint>) {
        black_box(prints.fold(0, |all, print| all ^ self.places.slot(print)));
    }

    /// Returns the new state's id, or `None` if it was visited before. An initial state has no
    /// parent. A state of the same level is moved to this parent if that path has fewer faults.
    pub(super) fn insert(
        &mut self,
        fingerprint: Fingerprint,
        parent: Option<Id>,
        faults: u8,
    ) -> Option<Id> {
        self.places.reserve(&self.fingerprints);
        let free = match self.places.find(fingerprint, &self.fingerprints) {
            Err(free) => free,
            Ok(place) => {
                if let Some(parent) = parent
                    && place >= self.level
                    && faults < self.faults.get(place)
                {
                    self.parents.set(place, parent.0);
                    self.faults.set(place, faults);
                }
                return None;
            }
        };
        let place = self.fingerprints.len();
        assert!(place < MAX_SIZE, "more than four billion states: no memory holds them");
        self.places.put(free, fingerprint, place);
        let id = Id::new(self.number, place);
        self.fingerprints.push(fingerprint);
        self.parents.push(parent.unwrap_or(id).0);
        self.faults.push(faults);
        Some(id)
    }

    pub(super) fn len(&self) -> usize {
        self.fingerprints.len()
    }

    /// Returns the position at which the level begins that is being found.
    pub(super) fn level(&self) -> usize {
        self.level
    }

    /// Returns the fingerprint and the parent of the state at `place`, and the number of faults on
    /// the path.
    pub(super) fn get(&self, place: usize) -> (Fingerprint, Id, u8) {
        (self.fingerprints.get(place), Id(self.parents.get(place)), self.faults.get(place))
    }

    /// Returns the size in memory.
    pub(super) fn bytes(&self) -> usize {
        let Self { places, fingerprints, parents, faults, .. } = self;
        places.bytes() + fingerprints.bytes() + parents.bytes() + faults.bytes()
    }
}

/// All visited states.
#[derive(Debug)]
pub struct Visited {
    pub(super) shards: Vec<Shard>,
}

impl Default for Visited {
    fn default() -> Self {
        Self { shards: (0..SHARDS).map(Shard::new).collect() }
    }
}

impl Visited {
    /// Returns whether a state with this fingerprint was visited.
    pub fn contains(&self, fingerprint: Fingerprint) -> bool {
        self.shards[shard_of(fingerprint)].contains(fingerprint)
    }

    /// Returns the minimum number of faults on a shortest path to a state.
    pub(super) fn faults(&self, id: Id) -> u8 {
        self.shards[id.shard()].faults.get(id.place())
    }

    /// Starts the next level, to which all states belong that are found from now on.
    pub(super) fn next_level(&mut self) {
        for shard in &mut self.shards {
            shard.level = shard.len();
        }
    }

    /// Calls `visit` with the index of each path that cannot be ignored: its state was not visited,
    /// or only with more faults. A path is given by its last state and its number of faults.
    ///
    /// A processor executes independent reads in parallel, but only if few instructions lie between
    /// them. Therefore each kind of read has its own loop.
    pub(super) fn each_unsettled(&self, paths: &[(Fingerprint, u8)], mut visit: impl FnMut(usize)) {
        let shard = |print: Fingerprint| &self.shards[shard_of(print)];
        black_box(paths.iter().fold(0, |all, (print, _)| all ^ shard(*print).places.slot(*print)));
        let mut likely: Vec<(usize, usize, &Fingerprint)> = Vec::with_capacity(paths.len());
        for (index, &(print, _)) in paths.iter().enumerate() {
            if let Some(place) = shard(print).places.likely(print) {
                likely.push((index, place, shard(print).fingerprints.item(place)));
            }
        }
        black_box(likely.iter().fold(0, |all, (_, _, known)| all ^ **known));
        let mut settled = vec![false; paths.len()];
        for (index, place, known) in likely {
            let (print, faults) = paths[index];
            settled[index] = if *known == print {
                shard(print).is_settled_at(place, faults)
            } else {
                shard(print).is_settled(print, faults)
            };
        }
        for (index, _) in settled.iter().enumerate().filter(|(_, is_settled)| !**is_settled) {
            visit(index);
        }
    }

    /// Adds a state with its parent, or without one for an initial state. Returns its id, or `None`
    /// if it was visited before.
    pub fn insert(&mut self, fingerprint: Fingerprint, parent: Option<Id>) -> Option<Id> {
        self.shards[shard_of(fingerprint)].insert(fingerprint, parent, 0)
    }

    pub(super) fn len(&self) -> usize {
        self.shards.iter().map(Shard::len).sum()
    }

    /// Returns the size in memory.
    pub fn bytes(&self) -> usize {
        self.shards.iter().map(Shard::bytes).sum()
    }

    /// Returns the fingerprints from an initial state to `id`.
    pub(super) fn path(&self, mut id: Id) -> Vec<Fingerprint> {
        let mut path = Vec::new();
        loop {
            let (fingerprint, parent, _) = self.shards[id.shard()].get(id.place());
            path.push(fingerprint);
            if parent == id {
                break;
            }
            id = parent;
        }
        path.reverse();
        path
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_settled(visited: &Visited, print: Fingerprint, faults: u8) -> bool {
        let mut is_settled = true;
        visited.each_unsettled(&[(print, faults)], |_| is_settled = false);
        is_settled
    }

    #[test]
    fn what_was_seen_is_found_again() {
        let mut visited = Visited::default();
        let mut ids = Vec::new();
        let print = |number: u32| fingerprint(&number.to_le_bytes());
        for number in 0..100_000u32 {
            let print = print(number);
            assert!(!visited.contains(print));
            let parent = ids.last().copied();
            let id = visited.insert(print, parent).unwrap();
            assert!(visited.insert(print, parent).is_none());
            ids.push(id);
        }
        assert_eq!(visited.len(), 100_000);
        assert!((0..100_000).all(|number| visited.contains(print(number))));
        assert!(!visited.contains(print(100_000)));
        let paths: Vec<_> = (0..101_000).map(|number| (print(number), 0)).collect();
        let mut unsettled = Vec::new();
        visited.each_unsettled(&paths, |index| unsettled.push(index));
        assert_eq!(unsettled, (100_000..101_000).collect::<Vec<_>>());
        let path = visited.path(ids[500]);
        assert_eq!(path, (0..=500).map(print).collect::<Vec<_>>());
    }

    #[test]
    fn a_path_has_the_fewest_faults() {
        let mut visited = Visited::default();
        let prints: Vec<_> = (0..4u32).map(|number| fingerprint(&number.to_le_bytes())).collect();
        let add = |visited: &mut Visited, state: usize, parent: Option<Id>, faults| {
            visited.shards[shard_of(prints[state])].insert(prints[state], parent, faults)
        };
        let start = add(&mut visited, 0, None, 0).unwrap();
        visited.next_level();
        let crashed = add(&mut visited, 1, Some(start), 1).unwrap();
        let healthy = add(&mut visited, 2, Some(start), 0).unwrap();
        visited.next_level();
        let last = add(&mut visited, 3, Some(crashed), 1).unwrap();
        assert!(is_settled(&visited, prints[3], 1) && !is_settled(&visited, prints[3], 0));
        assert_eq!(add(&mut visited, 3, Some(healthy), 0), None);
        assert_eq!(visited.path(last), [prints[0], prints[2], prints[3]]);
        // A longer path is ignored.
        visited.next_level();
        assert!(is_settled(&visited, prints[1], 0));
        assert_eq!(add(&mut visited, 1, Some(last), 0), None);
        assert_eq!(visited.path(crashed), [prints[0], prints[1]]);
    }

    #[test]
    fn a_state_takes_no_more_than_31_bytes() {
        let mut visited = Visited::default();
        for number in 0..3_000_000u32 {
            visited.insert(fingerprint(&number.to_le_bytes()), None);
            if number >= 100_000 && number % 1000 == 0 {
                let (bytes, states) = (visited.bytes(), number as usize);
                assert!(bytes <= 31 * states, "{bytes} bytes for {states}");
            }
        }
    }
}
