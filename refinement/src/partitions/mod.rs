//! Replays the traces of partitions ([`kraftig_spec::partition::trace`]) with the functions of the
//! model.
//!
//! Every step of every replica must have the same effects as in the model, every log must match
//! these effects, and the state at a start must be a possible result of the previous run. The
//! traces of several nodes are replayed together: the next line of a node is processed as soon as
//! all messages that it received have been sent. Every such order is a possible order of the
//! cluster's events, so the properties must hold in each. Messages of nodes without a trace are not
//! checked.

mod common;
mod log;
mod node;
mod replica;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};

use kraftig_spec::partition::trace::TraceRecord;
use kraftig_spec::types::NodeId;

use crate::replay::{ReplayError, Trace};
pub use node::NodeReplayed;
use node::{Node, Partitions};

/// The beginning of a partition trace.
const START: &str = r#"{"record":"partitions","#;

/// The result of a replay.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Replayed {
    /// The result for each node.
    pub nodes: Vec<(NodeId, NodeReplayed)>,
    /// The number of partitions.
    pub partitions: u64,
    /// The number of committed records in all partitions, starting with the first one in the
    /// traces.
    pub committed: i64,
}

/// Returns whether the file is a trace of partitions.
pub fn is_trace(path: &Path) -> Result<bool, ReplayError> {
    crate::replay::begins_with(path, START)
}

/// Replays traces of partitions. The traces of a node must be in order, the oldest first.
pub fn replay(files: &[PathBuf]) -> Result<Replayed, ReplayError> {
    let mut by_node = BTreeMap::<NodeId, Vec<PathBuf>>::new();
    // Nodes with gaps in their traces, which may have sent messages in them.
    let mut gaps = BTreeSet::new();
    for file in files {
        let Some((node, is_whole)) = begins(file)? else { continue };
        by_node.entry(node).or_default().push(file.clone());
        if !is_whole {
            gaps.insert(node);
        }
    }
    if by_node.is_empty() {
        return Err(ReplayError::Empty(files.to_vec()));
    }
    let nodes = by_node.into_iter().map(|(id, files)| Node::new(id, Trace::files(&files)?));
    let mut nodes = nodes.collect::<Result<Vec<_>, _>>()?;
    let traced: BTreeSet<_> =
        nodes.iter().map(|node| node.id).filter(|id| !gaps.contains(id)).collect();
    let is_traced = |id: NodeId| traced.contains(&id);
    let mut partitions = Partitions::new();
    loop {
        let mut advanced = false;
        for node in &mut nodes {
            while node.missing(&partitions, is_traced).is_none() {
                let Some(taken) = node.take(&mut partitions) else { break };
                taken.map_err(|why| node.refused(why))?;
                node.read()?;
                advanced = true;
            }
        }
        if !advanced {
            break;
        }
    }
    // If several nodes are blocked, one of them is the cause, and the others wait for its later
    // messages.
    let waiting = |node: &Node| Some(node.refused(node.missing(&partitions, is_traced)?));
    let all: Vec<ReplayError> = nodes.iter().filter_map(waiting).collect();
    if !all.is_empty() {
        return Err(ReplayError::Waiting(all));
    }
    let seen: BTreeSet<_> = nodes.iter().flat_map(|node| &node.seen).collect();
    let committed = partitions.values().map(|one| one.committed.end.0 - one.committed.start.0);
    Ok(Replayed {
        partitions: seen.len() as u64,
        committed: committed.fold(0, i64::saturating_add),
        nodes: nodes.into_iter().map(|node| (node.id, node.done)).collect(),
    })
}

/// Returns the node of a trace and whether the trace is complete. Returns `None` if it is empty.
fn begins(path: &PathBuf) -> Result<Option<(NodeId, bool)>, ReplayError> {
    let failed = |error| ReplayError::Read(path.clone(), error);
    let mut is_whole = None;
    for (line, text) in (1..).zip(BufReader::new(File::open(path).map_err(failed)?).split(b'\n')) {
        match (serde_json::from_slice(&text.map_err(failed)?), is_whole) {
            (Ok(TraceRecord::Partitions { whole, .. }), None) => is_whole = Some(whole),
            (Ok(TraceRecord::Start { node }), Some(is_whole)) => return Ok(Some((node, is_whole))),
            // An incomplete line after a crash.
            (Ok(TraceRecord::Gap) | Err(_), Some(_)) => {}
            _ => {
                let why = "no trace of partitions begins like this".to_owned();
                return Err(ReplayError::Refused { file: path.clone(), line, why });
            }
        }
    }
    Ok(None)
}
