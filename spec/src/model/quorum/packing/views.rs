//! A cache of decoded nodes and logs, with which the properties of a state are checked without
//! unpacking it. Results are not cached: each state is checked as a whole.

use hashbrown::HashMap;

use super::parts::Parts;
use super::pieces::{Log, Piece};
use crate::model::quorum::{Node, Value, World};
use crate::quorum::VoterSet;
use crate::quorum::properties::{self, Entry, NodeView, Violations};
use crate::types::NodeId;

/// The approximate size of a cached node or log in bytes.
const ITEM_BYTES: usize = 1 << 10;

pub(super) struct Views {
    /// The set of all nodes.
    voters: VoterSet,
    /// Only [`Node::log`] contains the ids and values of entries, and it is not read here. Nodes
    /// that differ in nothing else share an item, which keeps the cache small.
    nodes: HashMap<Piece, Node>,
    logs: HashMap<Log, Vec<Entry<Value>>>,
}

impl Views {
    /// Creates an empty cache for worlds with this number of nodes.
    pub(super) fn new(nodes: u8) -> Self {
        let voters = (1..=i32::from(nodes)).map(NodeId).collect();
        Self { voters, nodes: HashMap::new(), logs: HashMap::new() }
    }

    /// Returns the properties that a world violates, or `None` if a piece of it is not cached.
    pub(super) fn violations(&self, parts: &Parts) -> Option<Violations> {
        let mut views = Vec::with_capacity(parts.count());
        for piece in parts.nodes() {
            let node = self.nodes.get(&piece.without_names_in_log())?;
            views.push(NodeView { log: self.logs.get(&piece.log)?.as_slice(), ..node.view() });
        }
        let committed = self.logs.get(&parts.committed)?;
        Some(properties::violations(std::slice::from_ref(&self.voters), &views, committed))
    }

    /// Adds the pieces of a world. Returns the approximate size of the new ones in bytes.
    pub(super) fn add(&mut self, parts: &Parts, world: &World) -> usize {
        let before = self.nodes.len() + self.logs.len();
        for (piece, node) in parts.nodes().iter().zip(&world.nodes) {
            debug_assert!(node.state.log.start.is_none(), "a piece contains the whole log");
            self.nodes.entry(piece.without_names_in_log()).or_insert_with(|| Node::clone(node));
            self.logs.entry(piece.log).or_insert_with(|| node.log.clone());
        }
        self.logs.entry(parts.committed).or_insert_with(|| world.committed.clone());
        (self.nodes.len() + self.logs.len() - before) * ITEM_BYTES
    }
}
