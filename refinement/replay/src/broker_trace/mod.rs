//! Replays the traces of brokers ([`kraftig_spec::trace`]) with the functions of the models.
//!
//! The traces of several nodes are replayed together: the next line of a node is processed as soon
//! as all fetches and their responses that it received have been sent. Every such order is a
//! possible order of the replicas' events, so the properties must hold in each. Messages of nodes
//! without a trace are not checked.

mod node;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};

use kraftig_spec::collect::CollectTree as _;
use kraftig_spec::partition::trace::TraceRecord;
use kraftig_spec::trace::Line;
use kraftig_spec::types::NodeId;

use crate::cleanup::Cleanup;
use crate::client::Clients;
use crate::clocks::Clocks;
use crate::coordinator::Coordinators;
use crate::group::Groups;
use crate::lifecycle::Lifecycles;
use crate::partition::{Durability, Partitions, Replicas};
use crate::settings::Settings;
use crate::share::Shares;
use crate::tiering::Tiering;
use crate::transaction::Transactions;
use crate::{Checked, Deviation, ReplayError, Trace};
use node::Node;
pub use node::parse_line;

deviations! {
    /// A trace consists of valid lines in a possible order. Only a crash leaves an incomplete one.
    WellFormed,
}

/// The beginning of a broker's trace.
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
    /// What was checked.
    pub checked: Checked,
}

/// The result of the replay of a node's partitions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeReplayed {
    /// How often the node started.
    pub starts: u64,
    /// The number of events.
    pub events: u64,
    /// The number of effects.
    pub effects: u64,
    /// The number of logs that were compared with their previous state after a start.
    pub found: u64,
    /// The number of lines that are incomplete because of a crash.
    pub torn: u64,
    /// The number of gaps in the traces, which are caused by a full disk.
    pub gaps: u64,
}

/// The context of a line.
pub struct At<'a> {
    /// The node that has written it.
    pub node: NodeId,
    /// Its replicas, after the line.
    pub replicas: &'a Replicas,
    /// Whether the current process writes all kinds of lines. One with format 1 does not.
    pub has_all_lines: bool,
}

/// The parts of the replay besides the replicas. Each receives every line of every node.
#[derive(Default)]
struct Parts {
    lifecycles: Lifecycles,
    clients: Clients,
    cleanup: Cleanup,
    clocks: Clocks,
    coordinators: Coordinators,
    settings: Settings,
    groups: Groups,
    transactions: Transactions,
    shares: Shares,
    tiering: Tiering,
}

impl Parts {
    fn observe(
        &mut self,
        at: &At<'_>,
        line: &Line,
        partitions: &Partitions,
    ) -> Result<(), Deviation> {
        self.lifecycles.observe(at, line)?;
        self.clients.observe(at, line)?;
        self.clocks.observe(at, line)?;
        self.coordinators.observe(at, line)?;
        self.settings.observe(at, line, self.coordinators.position())?;
        self.groups.observe(at, line, &self.coordinators, &self.settings)?;
        self.transactions.observe(at, line, &self.coordinators)?;
        self.shares.observe(at, line, &self.coordinators, &self.settings)?;
        self.tiering.observe(at, line)?;
        self.cleanup.observe(at, line, partitions, &self.coordinators)
    }

    fn checked(&self) -> Checked {
        let mut checked = Checked::default();
        self.lifecycles.count(&mut checked);
        self.clients.count(&mut checked);
        self.coordinators.count(&mut checked);
        self.groups.count(&mut checked);
        self.transactions.count(&mut checked);
        self.shares.count(&mut checked);
        checked
    }
}

/// Returns whether the file is a broker's trace.
pub fn is_trace(path: &Path) -> Result<bool, ReplayError> {
    crate::lines::begins_with(path, START)
}

/// Replays traces of brokers. The traces of a node must be in order, the oldest first.
pub fn replay(files: &[PathBuf]) -> Result<Replayed, ReplayError> {
    replay_with(files, Durability::Guaranteed)
}

/// As [`replay`], for a run that may have lost committed records.
pub fn replay_with(files: &[PathBuf], durability: Durability) -> Result<Replayed, ReplayError> {
    let mut by_node = BTreeMap::<NodeId, Vec<PathBuf>>::new();
    // Nodes with gaps in their traces, which may have sent messages in them.
    let mut gaps = BTreeSet::new();
    for file in files {
        let Some((node, is_whole)) = read_start(file)? else { continue };
        by_node.entry(node).or_default().push(file.clone());
        if !is_whole {
            gaps.insert(node);
        }
    }
    if by_node.is_empty() {
        return Err(ReplayError::Empty(files.to_vec()));
    }
    let nodes =
        by_node.into_iter().map(|(id, files)| Node::new(id, Trace::files(&files)?, durability));
    let mut nodes = nodes.collect::<Result<Vec<_>, _>>()?;
    let traced: BTreeSet<_> =
        nodes.iter().map(|node| node.id).filter(|id| !gaps.contains(id)).collect_tree();
    let is_traced = |id: NodeId| traced.contains(&id);
    let (mut partitions, mut parts) = (Partitions::new(), Parts::default());
    loop {
        let mut advanced = false;
        for node in &mut nodes {
            while !node.has_ended() && node.missing(&partitions, is_traced).is_none() {
                if let Some(line) = node.step(&mut partitions).map_err(|it| node.refused(it))? {
                    let (replicas, has_all_lines) = (&node.replicas, node.format > 1);
                    let at = At { node: node.id, replicas, has_all_lines };
                    parts.observe(&at, &line, &partitions).map_err(|it| node.refused(it))?;
                }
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
    let seen: BTreeSet<_> = nodes.iter().flat_map(|node| &node.replicas.seen).collect_tree();
    let committed = partitions.values().map(|one| one.committed.end.0 - one.committed.start.0);
    let partition = nodes.iter().map(|node| node.replicas.done.events).sum();
    Ok(Replayed {
        checked: Checked { partition, ..parts.checked() },
        partitions: seen.len() as u64,
        committed: committed.fold(0, i64::saturating_add),
        nodes: nodes.into_iter().map(|node| (node.id, node.replicas.done)).collect(),
    })
}

/// Returns the node of a trace and whether the trace is complete. Returns `None` if it is empty.
fn read_start(path: &PathBuf) -> Result<Option<(NodeId, bool)>, ReplayError> {
    let failed = |error| ReplayError::Read(path.clone(), error);
    let mut is_whole = None;
    for (line, text) in (1..).zip(BufReader::new(File::open(path).map_err(failed)?).split(b'\n')) {
        match (parse_line(&text.map_err(failed)?), is_whole) {
            (Ok(Line::Partition(TraceRecord::Partitions { whole, .. })), None) => {
                is_whole = Some(whole);
            }
            (Ok(Line::Partition(TraceRecord::Start { node })), Some(is_whole)) => {
                return Ok(Some((node, is_whole)));
            }
            // An incomplete line after a crash.
            (Ok(Line::Partition(TraceRecord::Gap)) | Err(_), Some(_)) => {}
            _ => {
                let why = "no trace of partitions begins like this".to_owned();
                return Err(ReplayError::Refused { file: path.clone(), line, why });
            }
        }
    }
    Ok(None)
}
