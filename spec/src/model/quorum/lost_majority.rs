//! Recovery from a lost majority: an operator makes one directory the only voter.

use std::rc::Rc;

use super::actions::{Action, Successors};
use super::bounds::Changes;
use super::directory::{FIRST, configuration, generation};
use super::effects::{Draft, election_writes};
use super::invariants::check;
use super::state::{Node, World};
use super::value::{Value, common_prefix};
use crate::quorum::properties::Property;
use crate::quorum::recover;
use crate::types::Epoch;

impl World {
    /// Whether an operator has declared a node lost. The node may still run with other lost nodes,
    /// and its messages reach the recovered one. Entries that it commits are no longer checked.
    pub(super) fn is_lost(&self, node: usize) -> bool {
        let key = self.nodes[node].state.config.local;
        self.nodes.iter().any(|other| other.state.config.outside.contains(&key))
    }

    /// Whether two nodes cannot exchange messages: lost voters should not start again, and if one
    /// does, new directories do not know it. Only the recovered node has to tolerate its messages.
    pub(super) fn are_disconnected(&self, one: usize, other: usize) -> bool {
        let recovered = |node: usize| self.nodes[node].is_recovered();
        self.is_lost(one) != self.is_lost(other) && !recovered(one) && !recovered(other)
    }
}

impl Successors<'_> {
    /// An operator declares the other voters lost, and makes this node's directory the only voter.
    pub(super) fn recover(&mut self, node: usize) {
        let Some(Changes { recovers: true, .. }) = self.world.changes else { return };
        let nodes = &self.world.nodes;
        let Node { state, log, .. } = &*nodes[node];
        // Otherwise a directory that was lost earlier could not be distinguished from the present
        // one.
        if nodes.iter().any(|other| generation(other.state.config.local) != FIRST) {
            return;
        }
        let mut draft = Draft::new(self.world);
        let disk = draft.disk(node, state.election, log.len());
        let Ok(recovery) = recover::<Value>(state.config.clone(), disk.clone(), Epoch(0)) else {
            return;
        };
        let election = election_writes(&recovery.effects).last().unwrap_or(disk.election);
        let mut after = Node::clone(&nodes[node]);
        after.apply(&recovery.effects);
        let id = state.config.local.id;
        let config = configuration(nodes.len() as u8, node as u8, FIRST, false, true);
        let kept = common_prefix(&self.world.committed, log);
        let holds = self.world.recovery_keeps_committed(node, kept);
        draft.violations |= check(Property::RecoveryKeepsCommitted, holds);
        draft.world.nodes[node] = Rc::new(after);
        draft.world.committed.truncate(kept);
        let keeps = draft.world.nodes[node].log.len();
        let restored = draft.disk(node, election, keeps);
        let log = draft.world.nodes[node].log.clone();
        let restarted = Node::restart(config, restored, &log, &draft.world.committed);
        // The operator also guarantees that observers of the old quorum no longer run, so that they
        // are outside too.
        let outside = &restarted.state.config.outside;
        assert!(
            recovery.outside.iter().all(|key| outside.contains(key)),
            "a lost voter is not outside"
        );
        draft.world.nodes[node] = Rc::new(restarted);
        // No connection of the former process is left to bring a response of a lost voter.
        draft.world.messages.retain(|message| message.from != id);
        if let Some(changes) = &mut draft.world.changes {
            changes.recovers = false;
        }
        self.push(draft, Action::Recover(id));
    }
}
