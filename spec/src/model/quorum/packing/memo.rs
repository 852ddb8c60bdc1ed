//! A cache of steps, by the nodes that they involve.
//!
//! With static voters and whole RPCs, an action involves one or two nodes and the committed
//! entries. A search meets few different nodes, and few pairs of them, in a large number of worlds.
//! Each step is computed once, by the same functions as without the cache, and looked up from then
//! on. Steps do not depend on names: the nodes involved are renamed to be the first of the world.
//!
//! The cache makes no decisions; `tests` compare its results with those of stepping every world.

use std::rc::Rc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};

use hashbrown::HashMap;

use super::pieces::{Names, Pieces, Places, SAME_NAMES};
use super::{Bits, CRASHES, ID, NETWORK, OFFSET, Packed, SNAPSHOTS, UNLIMITED, WORDS, encode_bits};
use crate::model::quorum::actions::Successors;
use crate::model::quorum::symmetry::smallest;
use crate::model::quorum::{Bounds, Network, QuorumModel, Successor, Value, World, witnesses};
use crate::quorum::properties::{self, NodeView, Violations};
use crate::quorum::{VoterSet, mutant};
use crate::types::NodeId;

/// The step involves only one node.
const ALONE: u32 = u32::MAX;

/// The input of a step: pieces, with the names of a [`Frame`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Key {
    node: u32,
    other: u32,
    committed: u32,
    /// The next value that a client can propose; 0: none.
    value: u8,
    /// The remaining number of crashes, capped at 2.
    crashes: u8,
}

/// The result of a step: the resulting pieces, with the names of a [`Frame`].
#[derive(Clone, Copy, Debug)]
struct Outcome {
    node: u32,
    other: u32,
    committed: u32,
    violations: Violations,
    /// The witnesses of the step, except for those of nodes' roles.
    witnesses: u64,
    proposed: u8,
    crashed: u8,
}

/// A renaming in which the nodes involved in a step come first.
#[derive(Debug)]
struct Frame {
    /// The new position of the node at each position.
    places: Places,
    node: usize,
    other: Option<usize>,
}

/// A piece, and whether it uses the names of a [`Frame`].
#[derive(Clone, Copy, Default)]
struct Framed {
    id: u32,
    is_framed: bool,
}

/// The pieces of a state.
#[derive(Clone, Copy)]
struct Parts {
    crashes: u64,
    used: u64,
    committed: Framed,
    nodes: [Framed; 7],
}

/// The caches of all threads of a search.
#[derive(Debug)]
pub(crate) struct Memos {
    /// The caches that no thread is using.
    idle: Mutex<Vec<Memo>>,
    /// Maximum size of each cache in bytes. A larger one is discarded.
    max_bytes: AtomicUsize,
}

/// Minimum size limit of each thread's cache in bytes.
const MIN_BYTES: usize = 64 << 20;
/// The factor by which a hash table's memory exceeds its previous size while it grows.
const GROWTH_FACTOR: usize = 3;

impl Default for Memos {
    fn default() -> Self {
        Self { idle: Mutex::default(), max_bytes: MIN_BYTES.into() }
    }
}

impl Memos {
    /// Runs `work` with a cache that no other thread uses meanwhile.
    pub(crate) fn with<T>(&self, model: &QuorumModel, work: impl FnOnce(&mut Memo) -> T) -> T {
        let idle = || self.idle.lock().unwrap_or_else(PoisonError::into_inner);
        let max_bytes = self.max_bytes.load(Ordering::Relaxed);
        let taken = idle().pop().filter(|memo| memo.bytes() <= max_bytes);
        let mut memo = taken.unwrap_or_else(|| Memo::of(model));
        let done = work(&mut memo);
        idle().push(memo);
        done
    }

    /// Sets the size limit of all caches together in bytes.
    pub(crate) fn set_limit(&self, bytes: usize) {
        let threads = self.idle.lock().unwrap_or_else(PoisonError::into_inner).len();
        let each = bytes / threads.max(1) / GROWTH_FACTOR;
        self.max_bytes.store(each.max(MIN_BYTES), Ordering::Relaxed);
    }
}

/// The cache of one thread.
#[derive(Debug)]
pub(crate) struct Memo {
    bounds: Bounds,
    pieces: Pieces,
    /// The set of all nodes.
    voters: VoterSet,
    /// The range in `outcomes` of the results of each step.
    steps: HashMap<Key, (u32, u32)>,
    outcomes: Vec<Outcome>,
    scratch: Scratch,
}

/// Buffers that are reused for each state.
#[derive(Debug, Default)]
struct Scratch {
    needed: Vec<NeededStep>,
    /// Each result with the index of its step in `needed`.
    found: Vec<(usize, Outcome)>,
    bytes: Vec<u8>,
}

/// A step whose results are needed.
#[derive(Debug)]
struct NeededStep {
    frame: Frame,
    key: Key,
    /// The range in `outcomes` of the cached results, if there are any.
    known: Option<(u32, u32)>,
}

impl Memo {
    /// Creates an empty cache.
    fn of(model: &QuorumModel) -> Self {
        let Bounds { nodes, snapshots, .. } = model.bounds();
        Self {
            bounds: model.bounds(),
            pieces: Pieces::of(nodes, model.mutants(), snapshots),
            voters: (1..=i32::from(nodes)).map(NodeId).collect(),
            steps: HashMap::new(),
            outcomes: Vec::new(),
            scratch: Scratch::default(),
        }
    }

    /// The approximate size in bytes.
    fn bytes(&self) -> usize {
        let outcomes = self.outcomes.capacity() * size_of::<Outcome>();
        outcomes + self.steps.allocation_size() + self.pieces.bytes()
    }

    /// Calls `visit` with the witnesses and the encoded state of each successor of `state`.
    pub(crate) fn successors(
        &mut self,
        model: &QuorumModel,
        state: &Packed,
        mut visit: impl FnMut(u64, &[u8]),
    ) {
        let parts = self.parts(state);
        let Scratch { mut needed, mut found, mut bytes } = std::mem::take(&mut self.scratch);
        needed.clear();
        self.list_steps(&parts, &mut needed);
        // All lookups are done before any result is used, so that the processor can overlap their
        // cache misses.
        found.clear();
        for it in &mut needed {
            it.known = self.steps.get(&it.key).copied();
        }
        for (number, NeededStep { frame, key, known }) in needed.iter().enumerate() {
            let (from, to) = known.unwrap_or_else(|| self.step(model, &parts, frame, key));
            let outcomes = &self.outcomes[from as usize..to as usize];
            found.extend(outcomes.iter().map(|outcome| (number, *outcome)));
        }
        for (number, outcome) in &found {
            let NeededStep { frame, key, .. } = &needed[*number];
            bytes.clear();
            let witnesses = self.after(&parts, frame, key, outcome, &mut bytes);
            visit(witnesses, &bytes);
        }
        self.scratch = Scratch { needed, found, bytes };
    }

    /// Lists all steps: for each node those without another node, and those with each node that it
    /// can send requests to.
    fn list_steps(&mut self, parts: &Parts, needed: &mut Vec<NeededStep>) {
        let value = self.proposable(parts);
        let crashes = if parts.crashes == UNLIMITED { 2 } else { parts.crashes.min(2) as u8 };
        for node in 0..self.count() {
            let receivers = self.pieces.info(parts.nodes[node].id).receivers;
            let others =
                (0..self.count()).filter(|other| *other != node && receivers >> other & 1 == 1);
            for other in std::iter::once(None).chain(others.map(Some)) {
                let frame = Frame::of(self.count(), node, other);
                let key = self.key(parts, &frame, (value, crashes));
                needed.push(NeededStep { frame, key, known: None });
            }
        }
    }

    /// The properties that a state violates.
    pub(crate) fn violations(&mut self, state: &Packed) -> Violations {
        let Parts { committed, nodes, .. } = self.parts(state);
        let ids = nodes[..self.count()].iter();
        let views: Vec<NodeView<'_, Value>> =
            ids.map(|node| self.pieces.as_node(node.id).view()).collect();
        let committed = self.pieces.as_committed(committed.id);
        properties::violations(std::slice::from_ref(&self.voters), &views, committed)
    }

    fn count(&self) -> usize {
        usize::from(self.bounds.nodes)
    }

    /// The pieces that a step involves, with the names of the frame.
    fn key(&mut self, parts: &Parts, frame: &Frame, (value, crashes): (u8, u8)) -> Key {
        let mut framed = |piece: Framed| self.pieces.rename(piece.id, frame.places, SAME_NAMES);
        Key {
            node: framed(parts.nodes[frame.node]),
            other: frame.other.map_or(ALONE, |other| framed(parts.nodes[other])),
            committed: framed(parts.committed),
            value: if frame.other.is_none() { value } else { 0 },
            crashes,
        }
    }

    /// Computes a step of a node, alone or with another one, unless it is cached by now. Returns
    /// the range of the results in `outcomes`.
    fn step(&mut self, model: &QuorumModel, parts: &Parts, frame: &Frame, key: &Key) -> (u32, u32) {
        if let Some(known) = self.steps.get(key) {
            return *known;
        }
        let world = self.world(parts, frame, key);
        let from = self.outcomes.len() as u32;
        let mut successors = Successors::new(&world, self.bounds);
        mutant::within(model.mutants(), || match frame.other {
            None => successors.add_node(0),
            Some(_) => successors.add_pair(0, 1),
        });
        for successor in successors.found {
            let outcome = self.outcome(model, &world, key, &successor);
            self.outcomes.push(outcome);
        }
        let range = (from, self.outcomes.len() as u32);
        self.steps.insert(*key, range);
        range
    }

    /// The world that consists of these pieces, with the names of the frame.
    fn world(&mut self, parts: &Parts, frame: &Frame, key: &Key) -> World {
        let mut nodes = vec![None; self.count()];
        for (place, node) in parts.nodes[..self.count()].iter().enumerate() {
            let id = self.pieces.rename(node.id, frame.places, SAME_NAMES);
            nodes[frame.place(place)] = Some(Rc::new(self.pieces.as_node(id).clone()));
        }
        World {
            nodes: nodes.into_iter().flatten().collect(),
            committed: self.pieces.as_committed(key.committed).to_vec(),
            used: parts.used as u8,
            crashes_left: (parts.crashes != UNLIMITED).then_some(parts.crashes as u8),
            changes: None,
            network: Network::Rpc,
            snapshots: self.bounds.snapshots,
            messages: Vec::new(),
        }
    }

    fn outcome(
        &mut self,
        model: &QuorumModel,
        world: &World,
        key: &Key,
        successor: &Successor,
    ) -> Outcome {
        let after = &successor.world;
        let mut node_after = |place: usize, before: u32| {
            let same = Rc::ptr_eq(&after.nodes[place], &world.nodes[place]);
            if same { before } else { self.pieces.node(&after.nodes[place], place) }
        };
        let node = node_after(0, key.node);
        let other = if key.other == ALONE { ALONE } else { node_after(1, key.other) };
        let committed = if after.committed == world.committed {
            key.committed
        } else {
            self.pieces.committed(&after.committed)
        };
        let left = |world: &World| world.crashes_left.unwrap_or(0);
        Outcome {
            node,
            other,
            committed,
            proposed: after.used - world.used,
            crashed: left(world) - left(after),
            violations: successor.violations & model.enabled(),
            witnesses: witnesses::of_step(successor),
        }
    }

    /// Appends the encoding of the state after a step to `to`. Returns the witnesses.
    fn after(
        &mut self,
        parts: &Parts,
        frame: &Frame,
        key: &Key,
        outcome: &Outcome,
        to: &mut Vec<u8>,
    ) -> u64 {
        let after = |new: u32, framed: u32, before: Framed| {
            if new == framed { before } else { Framed { id: new, is_framed: true } }
        };
        let mut nodes = parts.nodes;
        nodes[frame.node] = after(outcome.node, key.node, nodes[frame.node]);
        if let Some(other) = frame.other {
            nodes[other] = after(outcome.other, key.other, nodes[other]);
        }
        let parts = Parts {
            nodes,
            committed: after(outcome.committed, key.committed, parts.committed),
            used: parts.used + u64::from(outcome.proposed),
            crashes: parts.crashes - u64::from(outcome.crashed),
        };
        let roles = nodes[..self.count()].iter().map(|node| self.pieces.info(node.id).roles);
        let witnesses = roles.fold(outcome.witnesses, |all, roles| all | roles);
        let bits = self.canonical(&parts, frame);
        encode_bits(&bits, outcome.violations, to);
        witnesses
    }

    /// The smallest encoding of all equivalent states, as in [`Packed::canonical`].
    fn canonical(&mut self, parts: &Parts, frame: &Frame) -> [u64; WORDS] {
        let count = self.count();
        let mut signatures = [0; 7];
        let mut order = [0, 1, 2, 3, 4, 5, 6];
        let order = &mut order[..count];
        for (signature, node) in signatures.iter_mut().zip(&parts.nodes[..count]) {
            *signature = self.pieces.info(node.id).signature;
        }
        order.sort_unstable_by_key(|place| signatures[usize::from(*place)]);
        smallest(order, &signatures, |order| self.renamed(parts, frame, order))
    }

    /// The encoding with the nodes in this order, and values numbered by first occurrence.
    fn renamed(&mut self, parts: &Parts, frame: &Frame, order: &[u8]) -> [u64; WORDS] {
        // The new positions of nodes, by their names in the state and in the frame.
        let (mut places, mut framed) = (0, 0);
        let mut names = Names::default();
        names.add(self.pieces.info(parts.committed.id).values);
        for (place, node) in order.iter().enumerate() {
            let node = usize::from(*node);
            places |= (place as Places) << (4 * node);
            framed |= (place as Places) << (4 * frame.place(node));
            names.add(self.pieces.info(parts.nodes[node].id).values);
        }
        let names = names.map();
        let mut to = Bits::default();
        to.put(order.len() as u64, ID);
        to.put(Network::Rpc as u64, NETWORK);
        to.put(self.bounds.snapshots as u64, SNAPSHOTS);
        to.put(parts.crashes, CRASHES);
        to.put(parts.used, OFFSET);
        to.put(0, 1);
        let mut join = |Framed { id, is_framed }: Framed| {
            let id = self.pieces.rename(id, if is_framed { framed } else { places }, names);
            self.pieces.info(id).put(&mut to);
        };
        join(parts.committed);
        for node in order {
            join(parts.nodes[usize::from(*node)]);
        }
        to.words()
    }

    /// The smallest value that is in no log, or 0 if no more values may be proposed.
    fn proposable(&self, parts: &Parts) -> u8 {
        if parts.used >= u64::from(self.bounds.values) {
            return 0;
        }
        let mut names = Names::default();
        names.add(self.pieces.info(parts.committed.id).values);
        for node in &parts.nodes[..self.count()] {
            names.add(self.pieces.info(node.id).values);
        }
        (1..8).find(|value| names.of(*value) == 0).unwrap_or(0) as u8
    }

    /// Splits a state into its pieces.
    fn parts(&mut self, state: &Packed) -> Parts {
        let mut from = Bits::of(state.bits);
        from.skip(ID + NETWORK + SNAPSHOTS);
        let (crashes, used) = (from.get(CRASHES), from.get(OFFSET));
        from.skip(1);
        let framed = |id| Framed { id, is_framed: false };
        let committed = framed(self.pieces.read_committed(&mut from));
        let mut nodes = [Framed::default(); 7];
        for (place, node) in nodes[..self.count()].iter_mut().enumerate() {
            *node = framed(self.pieces.read_node_at(&mut from, place));
        }
        Parts { crashes, used, committed, nodes }
    }
}

impl Frame {
    fn of(count: usize, node: usize, other: Option<usize>) -> Self {
        let mut next = 1 + u32::from(other.is_some());
        let mut places = 0;
        for place in 0..count {
            let framed = if place == node {
                0
            } else if Some(place) == other {
                1
            } else {
                next += 1;
                next - 1
            };
            places |= framed << (4 * place);
        }
        Self { places, node, other }
    }

    /// The position in the frame of the node at `place`.
    fn place(&self, place: usize) -> usize {
        (self.places >> (4 * place) & 15) as usize
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn discarding_the_cache_changes_no_result() {
        let model = QuorumModel::new(Bounds::of((2, 2, 1), Some(1))).unwrap();
        let (large, none) = (Memos::default(), Memos { max_bytes: 0.into(), ..Memos::default() });
        let successors = |memos: &Memos, state: &Packed| {
            let mut found = Vec::new();
            let visit = |witnesses: u64, bytes: &[u8]| found.push((witnesses, bytes.to_vec()));
            memos.with(&model, |memo| memo.successors(&model, state, visit));
            found
        };
        let cached_steps = |memos: &Memos| memos.idle.lock().unwrap()[0].steps.len();
        let (mut seen, mut waiting) = (HashSet::new(), vec![model.initial()]);
        while let Some(state) = waiting.pop() {
            let found = successors(&large, &state);
            assert_eq!(found, successors(&none, &state));
            // One step for each node alone, and one with the other node.
            assert!(cached_steps(&none) <= 4);
            let states = found.into_iter().map(|(_, bytes)| Packed::decode(&bytes));
            waiting.extend(states.filter(|state| seen.insert(state.clone())));
        }
        assert_eq!(seen.len(), 5_043);
        assert!(cached_steps(&large) > 500);
    }
}
