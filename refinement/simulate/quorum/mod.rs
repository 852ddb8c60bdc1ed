//! Runs a quorum of the server's drivers in one process. The network, the disks, the clocks and all
//! faults are simulated from a seed.
//!
//! In each run, clients append while messages are lost, duplicated, damaged and reordered, the
//! network is partitioned, leaders resign, nodes are killed, stopped, and lose power in the middle
//! of a system call. Then all faults end, and the quorum must recover: it must elect a leader and
//! commit a value on all nodes. Everything that a node has reported as committed to its controller
//! or a client must be the same on all nodes and must remain. At the end the files must match the
//! traces, and the traces of all nodes, replayed together, must match the model
//! ([`traces`]). No node may report trouble with its history, unless the run has [`accidents`].
//!
//! There is a single thread and only a simulated clock, so the same seed results in exactly the
//! same run.
//!
//! In a run of [`lasting`], one fault stays, and the quorum must commit in time nevertheless.
//! [`paths`] runs the same drivers along paths of the model instead.

mod accidents;
mod checks;
mod cluster;
mod command;
mod disks;
mod invariants;
mod lasting;
mod network;
mod node;
pub mod paths;
pub(crate) mod random;
mod random_faults;
pub mod seeds;
mod snapshots;
pub mod traces;

use std::io;
use std::time::Duration;

use kraftig_log::disk::DiskError;
use kraftig_replay::ReplayError;
use kraftig_replay::quorum::directory::DirectoryError;
use kraftig_server::quorum::{CommittedBatch, QuorumError, Trouble};
use kraftig_spec::quorum::Position;
use kraftig_spec::quorum::mutant::{Mutant, Mutants, within};
use kraftig_spec::types::{NodeId, Offset, SnapshotId};

use cluster::Cluster;
pub(crate) use command::{fault, simulate};
pub(crate) use lasting::pauses;
use seeds::{Outcome, seeds};

use crate::lasting::{Condition, Pause, Scenario, WORST_CASE};

/// An intentional fault that a run must detect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Flushing a file has no effect.
    FlushDoesNothing,
    /// Flushing a directory has no effect.
    DirectorySyncLeftOut,
    /// The network changes some requests in a harmless way.
    ForgedMessages,
    /// The protocol has a known bug.
    Mutant(Mutant),
}

/// The options of a run.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The number of voters, unless there is a scenario.
    pub nodes: usize,
    /// The intentional fault.
    pub fault: Option<Fault>,
    /// Whether there are [`accidents`].
    pub has_accidents: bool,
    /// A fault that lasts, instead of the random ones.
    pub scenario: Option<Scenario>,
}

macro_rules! counts {
    (
        always { $($(#[doc = $doc:literal])* $name:ident,)* }
        with_accidents { $($(#[doc = $rare_doc:literal])* $rare:ident,)* }
    ) => {
        /// The number of events in one or several runs.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
        pub struct Counts {
            $($(#[doc = $doc])* pub $name: u64,)*
            $($(#[doc = $rare_doc])* pub $rare: u64,)*
        }

        impl Counts {
            /// Adds the counts of another run.
            fn add(&mut self, other: &Self) {
                $(self.$name += other.$name;)*
                $(self.$rare += other.$rare;)*
            }

            /// Returns the counts that apply to a run, with their names.
            pub fn all(&self, has_accidents: bool) -> Vec<(&'static str, u64)> {
                let mut all = vec![$((stringify!($name), self.$name),)*];
                if has_accidents {
                    all.extend([$((stringify!($rare), self.$rare),)*]);
                }
                all
            }
        }
    };
}

counts! {
    always {
        /// A node became leader.
        elections,
        /// A leader crashed or resigned.
        leaders_lost,
        /// A follower truncated records that its leader did not have.
        truncations,
        /// A controller took a snapshot.
        snapshots,
        /// A node deleted the beginning of its log, which a snapshot contains.
        cleaned,
        /// A node loaded a snapshot from its leader.
        loaded,
        /// A batch was committed.
        committed,
        /// An append was acknowledged to a client.
        acknowledged,
        /// The network was partitioned.
        cuts,
        /// All partitions ended before the end of the faults.
        heals,
        /// A node lost its power.
        power_losses,
        /// A node was killed. Its page cache remained.
        kills,
        /// A node was stopped cleanly.
        stops,
        /// A node received a notification that another node is unreachable, which may be wrong.
        hints,
        /// Records were damaged in transit.
        damaged,
        /// A node processed a request or a response that another node had sent. A queued request
        /// counts again when it is processed, unless the run had an accident.
        messages,
        /// A line of a trace.
        lines,
    }
    with_accidents {
        /// A bit of a segment flipped.
        flipped_bits,
        /// A sector of a segment was overwritten with zeros.
        zero_sectors,
        /// The end of a segment was cut off.
        cut_segments,
        /// A segment was removed.
        lost_segments,
        /// A snapshot was damaged.
        bad_snapshots,
        /// One of the above happened to a running node.
        while_running,
        /// A `quorum-state` was emptied.
        empty_states,
        /// A `quorum-state` was removed.
        lost_states,
        /// A voter started with a blank disk.
        blank_disks,
        /// A voter started with an older copy of its disk.
        old_copies,
        /// A voter was configured as the only one.
        lone_voters,
        /// A node reported that it has lost records or votes.
        repairs,
        /// A node reported that the others have another history.
        contradicted,
        /// The victim of an accident caught up, and no node had trouble.
        resolved,
    }
}

/// Why a run failed.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// A node stopped although its disk had power.
    #[error("node {0} stopped unexpectedly: {1}")]
    Ended(NodeId, QuorumError),
    /// Two nodes, or the same node at different times, committed different batches at the same
    /// offset.
    #[error("node {node} committed {batch:?}, where {known:?} had been committed")]
    OtherCommitted {
        /// The node that committed the later one.
        node: NodeId,
        /// The batch that was committed first.
        known: Box<CommittedBatch>,
        /// The batch that was committed later.
        batch: Box<CommittedBatch>,
    },
    /// A controller must load a snapshot that differs from the committed records.
    #[error(
        "node {node} starts with the snapshot {snapshot}, which differs from the committed records before its end"
    )]
    OtherSnapshot {
        /// The node.
        node: NodeId,
        /// The snapshot.
        snapshot: SnapshotId,
    },
    /// Committed batches are not consecutive.
    #[error("node {node} committed a batch at offset {base} after one that ends at {end}")]
    Gap {
        /// The node.
        node: NodeId,
        /// The end of the previous batch.
        end: Offset,
        /// The base offset of this batch.
        base: Offset,
    },
    /// Records were acknowledged that are not in the committed log.
    #[error(
        "records at offset {base} were acknowledged to their client, but others are committed there"
    )]
    NotAcknowledged {
        /// The offset of the first record.
        base: Offset,
    },
    /// The quorum did not recover.
    #[error("{} s after the last fault, no leader has committed a value that all nodes know", .0.as_secs())]
    NoProgress(Duration),
    /// Nothing was committed for far longer than a lasting fault allows.
    #[error("no commit within {} times the bound of {:.1} s, and {epochs} new epochs", WORST_CASE, .bound.as_secs_f64())]
    Stalled {
        /// The bound of the scenario.
        bound: Duration,
        /// The number of epochs that have begun since the fault.
        epochs: i32,
    },
    /// A leader lost its epoch although a majority could follow it.
    #[error("a new epoch began, although a majority was able to follow the leader")]
    NeedlessElection,
    /// The victim of an accident did not recover.
    #[error("node {0} has not recovered from its accident, or another node still reports trouble")]
    Unresolved(NodeId),
    /// A node reported trouble that no accident explains.
    #[error("node {node} raised the false alarm {trouble:?}: {description}")]
    FalseAlarm {
        /// The node.
        node: NodeId,
        /// The trouble.
        trouble: Trouble,
        /// The node's description of it.
        description: String,
    },
    /// The victim of an accident voted as if it had never had its records.
    #[error(
        "node {node} had committed records up to {held:?}, but voted for node {candidate}, whose log ends at {log:?}"
    )]
    ForgetfulVote {
        /// The victim.
        node: NodeId,
        /// The node that received the vote or the pre-vote.
        candidate: NodeId,
        /// The end of the candidate's log.
        log: Position,
        /// The end of the committed records that the victim had flushed.
        held: Position,
    },
    /// A response had a damaged batch before it entered the network.
    #[error("node {node} sent a damaged batch in response to a fetch at offset {offset}")]
    SentDamage {
        /// The node.
        node: NodeId,
        /// The offset of the fetch.
        offset: Offset,
    },
    /// The way out of an accident failed.
    #[error("cannot reset node {0}: {1}")]
    Reset(NodeId, QuorumError),
    /// The files of a node cannot be copied, flushed or damaged.
    #[error("cannot simulate an accident: {0}")]
    Accident(#[from] DiskError),
    /// The temporary files for a replay cannot be written.
    #[error("cannot write the traces for their replay: {0}")]
    Traces(io::Error),
    /// The traces do not match the model.
    #[error(transparent)]
    Replay(#[from] ReplayError),
    /// A disk does not match the trace of its node.
    #[error("node {0}: {1}")]
    Directory(NodeId, DirectoryError),
}

/// A run.
pub struct Run {
    /// The number of events.
    pub counts: Counts,
    /// The trace of each node. After an accident, its victim begins another one.
    pub traces: Vec<(NodeId, Vec<u8>)>,
    /// The accidents and the actions of the operator, or the lasting fault, one line for each.
    pub timeline: Vec<String>,
    /// The time without a commit that a lasting fault has caused.
    pub pause: Option<Pause>,
    /// The failure, if any.
    pub failure: Option<Failure>,
}

/// Runs a seed and checks the result.
pub fn run(seed: u64, options: Options) -> Run {
    let mutants = match options.fault {
        Some(Fault::Mutant(mutant)) => Mutants::of(&[mutant]),
        _ => Mutants::NONE,
    };
    within(mutants, || {
        let condition = options.scenario.map(|scenario| Condition::new(scenario, seed));
        let nodes = condition.map_or(options.nodes, |condition| condition.voters);
        let mut cluster = Cluster::new(seed, Options { nodes, ..options });
        let ran = match condition {
            Some(condition) => lasting::run(&mut cluster, condition).map(Some),
            None => cluster.run().map(|()| None),
        };
        let pause = ran.as_ref().ok().copied().flatten();
        let mut counts = cluster.counts();
        let traces = cluster.traces();
        let checked = ran.and_then(|_| traces::check(&cluster, &traces, &mut counts));
        let mut timeline = std::mem::take(&mut cluster.accidents.timeline);
        timeline.extend(condition.map(|condition| condition.to_string()));
        Run { counts, traces, timeline, pause, failure: checked.err() }
    })
}
