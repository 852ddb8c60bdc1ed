//! Worlds split into pieces: each node, and the committed entries.
//!
//! A search meets few different pieces in a large number of worlds. Each has a number, and its
//! renamed forms are cached.

use hashbrown::HashMap;

use super::{
    Bits, ENTRY, EPOCH, ID, IDENTITY, OFFSET, ROLE, Renaming, SAME_VALUES, WORDS, put_node,
    read_log, read_node,
};
use crate::model::quorum::symmetry::signature;
use crate::model::quorum::{Node, Snapshots, Value, witnesses};
use crate::quorum::mutant::{self, Mutants};
use crate::quorum::properties::Entry;
use crate::quorum::requests;

/// The encoding of a node or of the committed entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Piece {
    /// The position of the node, or [`COMMITTED`].
    place: u8,
    len: u8,
    bits: [u64; 3],
}

const COMMITTED: u8 = u8::MAX;
/// The approximate size of a node with its log and its sets in bytes.
const NODE_BYTES: usize = 1 << 10;

/// A piece with the properties that every step needs.
#[derive(Debug)]
pub(super) struct PieceInfo {
    piece: Piece,
    /// The positions of the nodes that it can send requests to, a bit each; this may be a superset.
    pub(super) receivers: u8,
    /// The values in its log, in order of appearance: four bits each.
    pub(super) values: u32,
    /// A hash that does not depend on names; 0 for committed entries.
    pub(super) signature: u64,
    /// The witnesses of the node's role.
    pub(super) roles: u64,
}

#[derive(Debug)]
enum Decoded {
    Node(Box<Node>),
    Committed(Vec<Entry<Value>>),
}

/// A permutation of nodes: the new position of the node at each position, four bits each.
pub(super) type Places = u32;

/// The cache of all pieces.
#[derive(Debug)]
pub(super) struct Pieces {
    count: usize,
    mutants: Mutants,
    snapshots: Snapshots,
    infos: Vec<PieceInfo>,
    /// The decoded piece for each entry of `infos`.
    decoded: Vec<Decoded>,
    known: HashMap<Piece, u32>,
    /// The renamed pieces, by piece, positions of nodes, and names of values.
    renamed: HashMap<(u32, Places, u32), u32>,
}

impl Pieces {
    /// Creates an empty cache for worlds with this number of nodes and these mutants.
    pub(super) fn of(count: u8, mutants: Mutants, snapshots: Snapshots) -> Self {
        Self {
            count: count.into(),
            mutants,
            snapshots,
            infos: Vec::new(),
            decoded: Vec::new(),
            known: HashMap::new(),
            renamed: HashMap::new(),
        }
    }

    /// The approximate size in bytes.
    pub(super) fn bytes(&self) -> usize {
        let infos = self.infos.capacity() * size_of::<PieceInfo>();
        let decoded =
            self.decoded.capacity() * size_of::<Decoded>() + self.decoded.len() * NODE_BYTES;
        infos + decoded + self.known.allocation_size() + self.renamed.allocation_size()
    }

    pub(super) fn info(&self, id: u32) -> &PieceInfo {
        &self.infos[id as usize]
    }

    /// The node with this number.
    pub(super) fn as_node(&self, id: u32) -> &Node {
        match &self.decoded[id as usize] {
            Decoded::Node(node) => node,
            Decoded::Committed(_) => unreachable!("the piece is not a node"),
        }
    }

    /// The committed entries with this number.
    pub(super) fn as_committed(&self, id: u32) -> &[Entry<Value>] {
        match &self.decoded[id as usize] {
            Decoded::Committed(entries) => entries,
            Decoded::Node(_) => unreachable!("the piece is not the committed entries"),
        }
    }

    /// The number of a node at this position.
    pub(super) fn node(&mut self, node: &Node, place: usize) -> u32 {
        let mut to = Bits::default();
        let mut names = Renaming { nodes: &IDENTITY, values: SAME_VALUES, named: 0 };
        put_node(&mut to, &mut names, &IDENTITY[..self.count], node, &[], None);
        self.intern(piece(place as u8, to))
    }

    /// The number of these committed entries.
    pub(super) fn committed(&mut self, entries: &[Entry<Value>]) -> u32 {
        let mut to = Bits::default();
        let mut names = Renaming { nodes: &IDENTITY, values: SAME_VALUES, named: 0 };
        names.entries(&mut to, entries, None);
        self.intern(piece(COMMITTED, to))
    }

    /// Reads the committed entries from an encoded state.
    pub(super) fn read_committed(&mut self, from: &mut Bits<WORDS>) -> u32 {
        self.read(from, COMMITTED, |from| {
            let len = from.get(OFFSET) as u32;
            from.skip(len * ENTRY);
        })
    }

    /// Reads the node at `place` from an encoded state.
    pub(super) fn read_node_at(&mut self, from: &mut Bits<WORDS>, place: usize) -> u32 {
        let count = self.count as u32;
        self.read(from, place as u8, |from| skip_node(from, count))
    }

    /// Returns the number of the piece that `skip` passes over.
    fn read(
        &mut self,
        from: &mut Bits<WORDS>,
        place: u8,
        skip: impl FnOnce(&mut Bits<WORDS>),
    ) -> u32 {
        let start = from.at();
        skip(from);
        let bits = from.between(start);
        self.intern(Piece { place, len: (from.at() - start) as u8, bits })
    }

    fn intern(&mut self, piece: Piece) -> u32 {
        if let Some(known) = self.known.get(&piece) {
            return *known;
        }
        let decoded = Decoded::of(piece, self.count);
        let id = self.infos.len() as u32;
        self.infos.push(self.compute_info(piece, &decoded));
        self.decoded.push(decoded);
        self.known.insert(piece, id);
        id
    }

    fn compute_info(&self, piece: Piece, decoded: &Decoded) -> PieceInfo {
        let values = |log: &[Entry<Value>]| {
            let mut names = Names::default();
            for entry in log.iter().filter(|entry| entry.leader.is_none()) {
                names.add(u32::from(entry.value));
            }
            names.in_order()
        };
        match decoded {
            Decoded::Committed(entries) => {
                PieceInfo { piece, receivers: 0, values: values(entries), signature: 0, roles: 0 }
            }
            Decoded::Node(node) => PieceInfo {
                piece,
                receivers: self.receivers(node),
                values: values(&node.log),
                signature: signature(node),
                roles: witnesses::of_role(node),
            },
        }
    }

    /// The nodes that a node can send requests to, a bit each.
    fn receivers(&self, node: &Node) -> u8 {
        // With deferred snapshots, it may load a snapshot from any other node.
        if self.snapshots == Snapshots::Deferred {
            return u8::MAX;
        }
        let sent = mutant::within(self.mutants, || requests(&node.state));
        sent.iter().fold(0, |receivers, (to, _)| receivers | 1 << (to.0 - 1))
    }

    /// The number of a piece after renaming.
    pub(super) fn rename(&mut self, id: u32, places: Places, names: u32) -> u32 {
        // Most steps preserve all names.
        if places == self.identity() && names == SAME_NAMES {
            return id;
        }
        if let Some(known) = self.renamed.get(&(id, places, names)) {
            return *known;
        }
        let by_place: [u8; 7] = std::array::from_fn(|node| (places >> (4 * node) & 15) as u8);
        let values = std::array::from_fn(|value| match value {
            0..8 => (names >> (4 * value) & 15) as Value,
            _ => 0,
        });
        let mut renaming = Renaming { nodes: &by_place, values, named: 0 };
        let mut order = [0; 7];
        for node in 0..self.count {
            order[usize::from(by_place[node])] = node as u8;
        }
        let mut to = Bits::default();
        let place = match &self.decoded[id as usize] {
            Decoded::Committed(entries) => {
                renaming.entries(&mut to, entries, None);
                COMMITTED
            }
            Decoded::Node(node) => {
                put_node(&mut to, &mut renaming, &order[..self.count], node, &[], None);
                by_place[usize::from(self.infos[id as usize].piece.place)]
            }
        };
        let new = self.intern(piece(place, to));
        self.renamed.insert((id, places, names), new);
        new
    }

    /// The identity permutation of nodes.
    pub(super) fn identity(&self) -> Places {
        0x0654_3210 & ((1 << (4 * self.count)) - 1)
    }
}

impl Decoded {
    fn of(piece: Piece, count: usize) -> Self {
        let mut from = Bits::of(piece.bits);
        if piece.place == COMMITTED {
            return Self::Committed(read_log(&mut from, 0, None));
        }
        let node = read_node(&mut from, (count as u8, piece.place, true), &[], None);
        Self::Node(Box::new(node))
    }
}

fn skip_node(from: &mut Bits<WORDS>, count: u32) {
    let role = from.get(ROLE);
    from.skip(EPOCH + 2 * ID + 2 * OFFSET);
    if from.get(1) == 1 {
        from.skip(3 * OFFSET);
        if from.get(1) == 1 {
            from.skip(OFFSET + 1);
        }
    }
    let len = from.get(OFFSET) as u32;
    from.skip(len * ENTRY);
    match role {
        2 | 5 => from.skip(1 + count),
        3 => from.skip(OFFSET * (count - 1)),
        _ => {}
    }
}

fn piece(place: u8, bits: Bits<3>) -> Piece {
    Piece { place, len: bits.at() as u8, bits: bits.words() }
}

/// The identity permutation of values.
pub(super) const SAME_NAMES: u32 = 0x7654_3210;

/// Names for values in order of appearance.
#[derive(Default)]
pub(super) struct Names {
    /// The new name of each value, four bits each; 0: none yet.
    map: u32,
    named: u32,
}

impl Names {
    /// Names the values of a piece, which are in order of appearance, four bits each.
    pub(super) fn add(&mut self, mut values: u32) {
        while values != 0 {
            let value = values & 15;
            values >>= 4;
            if self.of(value) == 0 {
                self.named += 1;
                self.map |= self.named << (4 * value);
            }
        }
    }

    /// The new name of a value, or 0 if it has none.
    pub(super) fn of(&self, value: u32) -> u32 {
        self.map >> (4 * value) & 15
    }

    /// The new name of each value, four bits each; [`SAME_NAMES`] if all named values keep their
    /// names.
    pub(super) fn map(&self) -> u32 {
        let given = (self.map | self.map >> 1 | self.map >> 2) & 0x1111_1111;
        if (self.map ^ SAME_NAMES) & (given * 15) == 0 { SAME_NAMES } else { self.map }
    }

    /// The named values, ordered by their new names.
    fn in_order(&self) -> u32 {
        (1..8).fold(0, |all, value| match self.of(value) {
            0 => all,
            name => all | value << (4 * (name - 1)),
        })
    }
}

impl PieceInfo {
    /// Appends the encoding of the piece to `to`.
    pub(super) fn put(&self, to: &mut Bits<WORDS>) {
        let Piece { len, bits, .. } = self.piece;
        let mut left = u32::from(len);
        for word in bits {
            if left == 0 {
                break;
            }
            to.put(word, left.min(64));
            left -= left.min(64);
        }
    }
}
