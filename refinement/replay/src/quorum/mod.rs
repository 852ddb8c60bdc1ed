//! Replays nodes' traces with the functions of the model.
//!
//! [`replay`] processes the traces of one node. The messages from other nodes are not checked, and
//! the properties are checked as far as possible for one node. [`replay_together`] processes the
//! traces of all voters: every received message must have been sent by another node, and the
//! properties are checked across all nodes.
//!
//! Traces contain no common clock, and none is needed: the next line of a node is processed as soon
//! as the messages in it have been sent. Every such order is a possible order of the cluster's
//! events, so the properties must hold in each.

#[doc(hidden)]
pub mod before;
#[doc(hidden)]
pub mod excerpt;
mod messages;
mod node;

pub mod directory;
pub mod disk;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use kraftig_spec::quorum::properties::{self, Entry, NodeView, Property, Violations};
use kraftig_spec::quorum::{VoterSet, VotersAt};
use kraftig_spec::types::{NodeId, Offset};

pub use messages::sender;
pub use node::parse_line;

use crate::{Deviation, ReplayError, Trace};
use disk::{Content, Disk};
use excerpt::Excerpt;
use messages::Messages;
use node::Node;
pub(crate) use node::RULES;

/// The result of the replay of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Replayed {
    /// How often the node started.
    pub starts: u64,
    /// The number of events.
    pub events: u64,
    /// The number of effects.
    pub effects: u64,
    /// The number of lines that are incomplete because of a crash.
    pub torn: u64,
    /// How often the node became leader.
    pub elections: u64,
    /// How often the node truncated records that its leader did not have.
    pub truncations: u64,
    /// How often the beginning of its log was deleted.
    pub cleaned: u64,
    /// How often the node loaded a snapshot from its leader.
    pub loaded: u64,
    /// The possible states of the disk after the last line: with and without its effect, because it
    /// is unknown whether that was executed.
    pub disks: Vec<Disk>,
    /// The highest high watermark: all lower offsets are committed.
    pub high_watermark: Option<Offset>,
}

/// The result of the replay of a quorum.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Together {
    /// The result for each voter.
    pub nodes: Vec<(NodeId, Replayed)>,
    /// The end of the committed records.
    pub committed: Offset,
    /// The number of received messages. Each was sent by another node.
    pub messages: u64,
}

impl Together {
    /// Returns the number of events of all nodes.
    pub fn events(&self) -> u64 {
        self.nodes.iter().map(|(_, node)| node.events).sum()
    }
}

/// Replays the traces of one node. They must be in order, the oldest first.
pub fn replay(files: &[PathBuf]) -> Result<Replayed, ReplayError> {
    let mut node = Node::new(Trace::files(files)?)?;
    let mut shared = Shared::default();
    while let Some(result) = node.step(&mut shared) {
        let changed = result.map_err(|why| node.refused(why))?;
        if changed {
            check_invariants(&[&node], &shared, false).map_err(|why| node.refused(why))?;
        }
        node.read()?;
    }
    if node.done.starts == 0 {
        return Err(ReplayError::Empty(files.to_vec()));
    }
    Ok(node.finish())
}

/// Groups the files by node, in the given order. A file that does not begin with a start continues
/// the previous one.
pub fn group(files: &[PathBuf]) -> Result<Vec<Vec<PathBuf>>, ReplayError> {
    let mut nodes = BTreeMap::<Option<NodeId>, Vec<PathBuf>>::new();
    let mut last = None;
    for file in files {
        let begins = Node::new(Trace::files(std::slice::from_ref(file))?)?.local();
        last = begins.or(last);
        nodes.entry(last).or_default().push(file.clone());
    }
    Ok(nodes.into_values().collect())
}

/// Replays the traces of all voters together, and those of the observers that fetched from them.
/// The traces of each node must be in order, the oldest first, from its first start on.
pub fn replay_together(traces: Vec<Vec<Trace>>) -> Result<Together, ReplayError> {
    let mut nodes = traces.into_iter().map(Node::new).collect::<Result<Vec<_>, _>>()?;
    let voters = first_known(nodes.iter().filter_map(Node::voters)).unwrap_or_default();
    let mut found: Vec<i32> = nodes.iter().filter_map(Node::local).map(|id| id.0).collect();
    found.sort_unstable();
    let voters: Vec<i32> = voters.ids().map(|id| id.0).collect();
    if voters.is_empty() || !voters.iter().all(|voter| found.contains(voter)) {
        return Err(ReplayError::Voters { found, voters });
    }
    let mut shared = Shared { messages: Some(Messages::default()), ..Shared::default() };
    loop {
        let mut advanced = false;
        for index in 0..nodes.len() {
            while nodes[index].missing(&shared).is_none() {
                let node = &mut nodes[index];
                let Some(result) = node.step(&mut shared) else { break };
                let changed = result.map_err(|why| node.refused(why))?;
                if changed {
                    let all: Vec<&Node> = nodes.iter().collect();
                    check_invariants(&all, &shared, true)
                        .map_err(|why| nodes[index].refused(why))?;
                }
                nodes[index].read()?;
                advanced = true;
            }
        }
        if !advanced {
            break;
        }
    }
    // If several nodes are blocked, one of them is the cause, and the others wait for its later
    // messages.
    let waiting: Vec<ReplayError> =
        nodes.iter().filter_map(|node| Some(node.refused(node.missing(&shared)?))).collect();
    let senders =
        nodes.iter().filter(|node| node.missing(&shared).is_some()).filter_map(Node::next_sender);
    let absent: BTreeSet<i32> =
        senders.map(|id| id.0).filter(|id| *id >= 0 && !found.contains(id)).collect();
    if !absent.is_empty() {
        return Err(ReplayError::Missing(absent.into_iter().collect()));
    }
    if !waiting.is_empty() {
        return Err(ReplayError::Waiting(waiting));
    }
    Ok(Together {
        committed: shared.committed.last().map_or(Offset::ZERO, |entry| entry.end),
        messages: shared.messages.map_or(0, |messages| messages.received),
        nodes: nodes
            .into_iter()
            .filter_map(|node| node.local().map(|id| (id, node.finish())))
            .collect(),
    })
}

/// Returns the voters of the first node that knows them. A node that only knows bootstrap addresses
/// does not know them yet.
fn first_known(mut voters: impl Iterator<Item = VoterSet>) -> Option<VoterSet> {
    voters.find(|voters| !voters.is_empty())
}

/// The shared state of the nodes in a replay.
#[derive(Default)]
struct Shared {
    /// All entries that were ever committed. They must survive every crash.
    committed: Vec<Entry<Content>>,
    /// The indices of those that name a leader.
    epoch_starts: Vec<usize>,
    /// The committed sets of voters.
    voters: Vec<VotersAt>,
    /// The messages, or `None` if there are only traces of one node and messages are not checked.
    messages: Option<Messages>,
}

impl Shared {
    /// Adds the entries of a log that are committed up to `to`. Returns whether they equal those
    /// that other nodes have committed. The first `agreed` entries are known to.
    fn commit(&mut self, log: &[Entry<Content>], agreed: usize, to: Offset) -> bool {
        let before = self.committed.len();
        if log.get(agreed).is_none_or(|next| next.end > to) {
            return true;
        }
        let mut later = self.committed.split_off(agreed);
        let is_same = properties::commit(&mut later, &log[agreed..], to);
        self.committed.append(&mut later);
        let new = before..self.committed.len();
        self.epoch_starts.extend(new.filter(|index| self.committed[*index].leader.is_some()));
        is_same
    }

    /// Adds the sets of voters that are committed up to `to`. Returns whether they equal those that
    /// other nodes committed at the same offsets, and each differs from the previous one by at most
    /// one voter.
    fn commit_voters(&mut self, log: &[VotersAt], to: Offset) -> bool {
        for named in log.iter().filter(|named| named.end <= to) {
            let last = self.voters.last();
            if last.is_some_and(|last| named.end <= last.end) {
                let known = self.voters_at(named.end);
                if known.is_some_and(|known| *known != named.voters) {
                    return false;
                }
                continue;
            }
            if last.is_some_and(|last| !properties::changes_by_one(&last.voters, &named.voters)) {
                return false;
            }
            self.voters.push(named.clone());
        }
        true
    }

    /// Returns the committed voters at an offset.
    fn voters_at(&self, end: Offset) -> Option<&VoterSet> {
        self.voters.iter().rev().find(|named| named.end <= end).map(|named| &named.voters)
    }

    /// Returns the sets of voters that may have committed the last entry.
    fn committing(&self, nodes: &[&Node]) -> Vec<VoterSet> {
        let Some(last) = self.voters.last() else {
            return first_known(nodes.iter().filter_map(|node| node.voters()))
                .into_iter()
                .collect();
        };
        let following = nodes.iter().filter_map(|node| node.voters_after(last.end));
        std::iter::once(&last.voters).chain(following).cloned().collect()
    }
}

/// Checks the properties in the current state. With the traces of only one of several nodes,
/// durability on a majority cannot be checked.
fn check_invariants(nodes: &[&Node], shared: &Shared, all: bool) -> Result<(), Deviation> {
    // Observers do not count for a majority. Their responses show that their logs match the
    // leader's.
    let voting = nodes.iter().filter(|node| node.may_vote());
    let tails = voting.clone().map(|node| node.tail(&shared.committed));
    let excerpt = Excerpt::new(shared.committed.len(), &shared.epoch_starts, tails);
    let whole: Vec<_> = voting.filter_map(|node| node.view()).collect();
    let logs: Vec<_> = whole.iter().map(|view| excerpt.of(view.log)).collect();
    let views: Vec<_> =
        whole.into_iter().zip(&logs).map(|(view, log)| NodeView { log, ..view }).collect();
    let voters = shared.committing(nodes);
    let found = properties::violations(&voters, &views, &excerpt.of(&shared.committed));
    let alone = voters.iter().all(|voters| voters.len() == 1);
    let violations = if all || alone { found } else { found & !Property::Durability.bit() };
    broken(violations)
}

fn broken(violations: Violations) -> Result<(), Deviation> {
    match Property::ALL.into_iter().find(|property| violations & property.bit() != 0) {
        Some(property) => Err(Deviation {
            rule: property.name(),
            why: "this property does not hold here".to_owned(),
        }),
        None => Ok(()),
    }
}
