//! A node: the lines of its traces, and its replicas.

use std::collections::{BTreeSet, HashMap};

use kraftig_spec::partition::trace::{FORMAT, Opened, Step, TraceRecord};
use kraftig_spec::types::{NodeId, TopicId};

use super::common::Common;
use super::replica::{Disk, Running};
use crate::replay::{Lines, ReplayError, Trace};

/// A partition: the topic id and the partition index.
pub(super) type Key = (TopicId, i32);
pub(super) type Partitions = HashMap<Key, Common>;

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

pub(super) struct Node {
    pub(super) id: NodeId,
    lines: Lines,
    /// The next line, or an error if it is not a valid record.
    next: Option<Result<TraceRecord, String>>,
    torn: Option<String>,
    /// The replicas since the last start, by number.
    replicas: HashMap<u64, (Key, Running)>,
    /// The number of the replica that owns the partition's log.
    log_owners: HashMap<Key, u64>,
    /// The state of the logs at the end of the previous run.
    disks: HashMap<Key, Disk>,
    pub(super) seen: BTreeSet<Key>,
    pub(super) done: NodeReplayed,
}

impl Node {
    pub(super) fn new(id: NodeId, traces: Vec<Trace>) -> Result<Self, ReplayError> {
        let mut node = Self {
            id,
            lines: Lines::new(traces),
            next: None,
            torn: None,
            replicas: HashMap::new(),
            log_owners: HashMap::new(),
            disks: HashMap::new(),
            seen: BTreeSet::new(),
            done: NodeReplayed::default(),
        };
        node.read()?;
        Ok(node)
    }

    /// Reads the next line.
    pub(super) fn read(&mut self) -> Result<(), ReplayError> {
        let line = self.lines.next()?;
        self.next = line.map(|line| serde_json::from_str(&line).map_err(|error| error.to_string()));
        Ok(())
    }

    pub(super) fn refused(&self, why: String) -> ReplayError {
        let (file, line) = self.lines.place();
        ReplayError::Refused { file, line, why }
    }

    /// Returns the message in the next line that no node has sent yet.
    pub(super) fn missing(
        &self,
        partitions: &Partitions,
        is_traced: impl Fn(NodeId) -> bool,
    ) -> Option<String> {
        let Some(Ok(TraceRecord::Step(step))) = &self.next else { return None };
        let (key, running) = self.replicas.get(&step.replica)?;
        if self.torn.is_some() || running.check_ready(&step.event).is_err() {
            // `take` returns the error.
            return None;
        }
        let why = partitions.get(key)?.missing(self.id, running, step, is_traced)?;
        Some(format!("{}: {why}", running.name))
    }

    /// Processes the next line. Returns `None` after the last one.
    pub(super) fn take(&mut self, partitions: &mut Partitions) -> Option<Result<(), String>> {
        Some(match self.next.take()? {
            Ok(record) => self.record(record, partitions),
            Err(error) => {
                // The next line shows whether this is valid.
                let torn = format!(
                    "the line before is no trace record ({error}), and no crash follows that could have torn it"
                );
                self.done.torn += 1;
                self.torn.replace(torn).map_or(Ok(()), Err)
            }
        })
    }

    fn record(&mut self, record: TraceRecord, partitions: &mut Partitions) -> Result<(), String> {
        let torn = self.torn.take();
        match record {
            TraceRecord::Partitions { format, .. } if format > FORMAT => {
                return Err(format!(
                    "format {format} is of a later release; this one reads {FORMAT}"
                ));
            }
            TraceRecord::Partitions { .. } => {}
            TraceRecord::Gap => {
                self.done.gaps += 1;
                self.replicas.clear();
                self.disks.clear();
            }
            TraceRecord::Start { node } if node != self.id => {
                return Err(format!(
                    "node {node} starts, and the trace is that of node {}",
                    self.id
                ));
            }
            TraceRecord::Start { .. } => {
                self.done.starts += 1;
                for (key, replica) in self.log_owners.drain() {
                    let left = self.replicas.get(&replica).and_then(|(_, one)| one.leaves());
                    self.disks.extend(left.map(|left| (key, left)));
                }
                self.replicas.clear();
            }
            record => {
                if let Some(torn) = torn {
                    return Err(torn);
                }
                return self.of_replica(record, partitions);
            }
        }
        Ok(())
    }

    fn of_replica(
        &mut self,
        record: TraceRecord,
        partitions: &mut Partitions,
    ) -> Result<(), String> {
        let (number, step) = match record {
            TraceRecord::Opened(opened) => {
                let number = opened.replica;
                self.open(opened)?;
                (number, None)
            }
            TraceRecord::Log { replica, log } => {
                self.running(replica)?.named(|running| running.look_at(log))?;
                (replica, None)
            }
            TraceRecord::Step(step) => {
                self.done.events += 1;
                self.done.effects += step.effects.len() as u64;
                self.running(step.replica)?.named(|running| running.step(&step))?;
                (step.replica, Some(step))
            }
            TraceRecord::Closed { replica } => {
                self.running(replica)?.close();
                return Ok(());
            }
            TraceRecord::Deleted { replica } => {
                // From now on the log may exist or not.
                let (key, _) = self.replicas.get(&replica).ok_or_else(unknown)?;
                self.disks.remove(key);
                self.log_owners.remove(key);
                return Ok(());
            }
            _ => return Ok(()),
        };
        self.check(number, step.as_ref(), partitions)
    }

    fn running(&mut self, replica: u64) -> Result<&mut Running, String> {
        self.replicas.get_mut(&replica).map(|(_, running)| running).ok_or_else(unknown)
    }

    fn open(&mut self, opened: Opened) -> Result<(), String> {
        let (number, key) = (opened.replica, (opened.topic_id, opened.partition));
        if self.replicas.contains_key(&number) {
            return Err(format!("there is a replica {number} already: a start is missing"));
        }
        // Two replicas may be created at the same time. The second one is then closed before it has
        // any records.
        let is_first = !self.log_owners.contains_key(&key);
        let left = self.disks.get(&key).filter(|_| is_first);
        self.done.found += u64::from(left.is_some());
        let name = format!("{}-{}", opened.topic, opened.partition);
        let running =
            Running::open(self.id, opened, left).map_err(|why| format!("{name}: {why}"))?;
        if is_first {
            self.log_owners.insert(key, number);
        }
        self.seen.insert(key);
        self.replicas.insert(number, (key, running));
        Ok(())
    }

    fn check(
        &mut self,
        number: u64,
        step: Option<&Step>,
        partitions: &mut Partitions,
    ) -> Result<(), String> {
        let Some((key, running)) = self.replicas.get(&number) else { return Ok(()) };
        if self.log_owners.get(key) != Some(&number) {
            return Ok(());
        }
        let common = partitions.entry(*key).or_default();
        common.check(self.id, running, step).map_err(|why| format!("{}: {why}", running.name))
    }
}

impl Running {
    /// Calls `work` and adds the partition's name to its error.
    fn named(&mut self, work: impl FnOnce(&mut Self) -> Result<(), String>) -> Result<(), String> {
        work(self).map_err(|why| format!("{}: {why}", self.name))
    }
}

fn unknown() -> String {
    "no replica of this number was opened since the node's start".to_owned()
}
