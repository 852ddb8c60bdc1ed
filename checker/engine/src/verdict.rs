//! The limits and results of a search.

use std::path::PathBuf;
use std::time::Duration;

use crate::os::free_memory;

use super::checkpoint::CheckpointError;
use super::stop::Stop;
use super::visited::{Fingerprint, odds_of_collision};

/// The limits of a search, and its resources.
#[derive(Clone, Debug)]
pub struct Limits {
    /// The number of threads, at least 1. The result does not depend on it.
    pub threads: usize,
    /// The maximum number of steps from the initial state.
    pub max_depth: Option<usize>,
    /// The memory limit for visited and waiting states in bytes. Beyond it, waiting states are
    /// written to a disk. A search ends if its visited states alone need more.
    pub memory: usize,
    /// The checkpoint to write and to continue from.
    pub checkpoint: Option<CheckpointAt>,
    /// When to end early. A checkpoint is then written and kept, as at the memory limit.
    pub stop: Stop,
}

/// The options of a checkpoint.
#[derive(Clone, Debug)]
pub struct CheckpointAt {
    /// The directory, which is created if necessary.
    pub directory: PathBuf,
    /// A description of the search. Only the same search can continue from the checkpoint.
    pub subject: String,
    /// The minimum time between two checkpoints.
    pub every: Duration,
}

impl Limits {
    /// Returns limits for a complete search with this number of threads and three quarters of the
    /// free memory.
    pub fn of(threads: usize) -> Self {
        let memory = free_memory() / 4 * 3;
        Self { threads, max_depth: None, memory, checkpoint: None, stop: Stop::default() }
    }
}

/// Why a search ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// All states were visited.
    Complete,
    /// A property is violated. The level of the violation was completed, unless the search was
    /// stopped.
    Violated,
    /// There are states beyond the maximum depth.
    MaxDepth,
    /// The visited states exceed the memory limit, or the process that of [`Limits::stop`].
    Memory,
    /// The deadline of [`Limits::stop`] has passed.
    Time,
    /// [`Limits::stop`] was interrupted, usually by Ctrl-C.
    Interrupted,
}

/// A violated property, and the path to the violation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The property's name.
    pub property: &'static str,
    /// The fingerprints of the path, starting with the initial state.
    pub(super) path: Vec<Fingerprint>,
}

impl Violation {
    /// Returns the number of steps from the initial state.
    pub fn steps(&self) -> usize {
        self.path.len() - 1
    }
}

/// The result of a search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// The number of different states.
    pub unique: u64,
    /// The number of computed transitions, plus the initial states.
    pub generated: u64,
    /// The number of states that are first reached after each number of steps.
    pub levels: Vec<u64>,
    /// Why the search ended.
    pub end: End,
    /// The first violation of each violated property.
    pub violations: Vec<Violation>,
    /// How often each witness of the model was reached, in its order.
    pub covered: Vec<u64>,
    /// The maximum size of the visited states in bytes.
    pub seen_bytes: usize,
    /// The number of bytes written to a disk because of the memory limit.
    pub spilled: u64,
    /// How often the search was resumed from a checkpoint. Runs that were killed before their first
    /// checkpoint do not count.
    pub resumed: u64,
    /// The duration of the search up to the last checkpoint from which it was resumed. Later work
    /// was repeated.
    pub before: Duration,
}

impl Found {
    /// Returns the maximum number of steps from the initial state.
    pub fn depth(&self) -> usize {
        self.levels.len().saturating_sub(1)
    }

    /// Returns the probability that two different states of this search have the same fingerprint,
    /// if fingerprints are uniformly distributed.
    pub fn odds_of_collision(&self) -> f64 {
        odds_of_collision(self.unique)
    }

    /// Returns whether all states were visited.
    pub fn complete(&self) -> bool {
        self.end == End::Complete
    }
}

/// The progress of a search, reported once per block.
#[derive(Clone, Copy, Debug)]
pub struct Progress<'a> {
    /// The number of steps from the initial state.
    pub level: usize,
    /// The number of visited states.
    pub unique: usize,
    /// The number of states in this level that are not explored yet.
    pub waiting: usize,
    /// The number of states in each level so far, including this one.
    pub levels: &'a [u64],
    /// The size of the data that must stay in memory, in bytes.
    pub bytes: usize,
}

/// Why a search failed.
#[derive(Debug, thiserror::Error)]
pub enum SearchError {
    /// The disk for waiting states failed.
    #[error(
        "cannot write waiting states to the disk: {0}; raise --memory, or free disk space in TMPDIR"
    )]
    Spill(#[from] std::io::Error),
    /// The checkpoint failed.
    #[error(transparent)]
    Checkpoint(#[from] CheckpointError),
    /// A property that a search of states cannot check.
    #[error("{0} is a property of whole behaviours, but this search checks only states and steps")]
    Property(&'static str),
}
