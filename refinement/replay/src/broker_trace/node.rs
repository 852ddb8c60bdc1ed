//! The lines of a broker's traces.

use kraftig_spec::partition::trace::TraceRecord;
use kraftig_spec::trace::{FORMAT, Line};
use kraftig_spec::types::NodeId;

use super::Rule;
use crate::lines::Lines;
use crate::partition::{Durability, Partitions, Replicas};
use crate::{Deviation, ReplayError, Trace};

/// The first format with compactions, retention, deletions and checkpoints.
const CLEANUP_FORMAT: u32 = 3;
/// The first format with damage and its repair.
const REPAIR_FORMAT: u32 = 4;

pub(super) struct Node {
    pub(super) id: NodeId,
    lines: Lines,
    /// The next line, or an error if it is not valid.
    next: Option<Result<Line, serde_json::Error>>,
    /// Why the previous line is not valid.
    torn: Option<Deviation>,
    /// The format that the current process writes.
    pub(super) format: u32,
    pub(super) replicas: Replicas,
}

/// Parses a line of a broker's trace.
pub fn parse_line(text: &[u8]) -> Result<Line, serde_json::Error> {
    let of_replica = || serde_json::from_slice(text).map(Line::Partition);
    if text.starts_with(br#"{"record":"#) {
        return of_replica();
    }
    // A program that rewrites a trace may reorder the keys.
    serde_json::from_slice(text).or_else(|error| of_replica().map_err(|_| error))
}

impl Node {
    pub(super) fn new(
        id: NodeId,
        traces: Vec<Trace>,
        durability: Durability,
    ) -> Result<Self, ReplayError> {
        let (lines, replicas) = (Lines::new(traces), Replicas::new(id, durability));
        let mut node = Self { id, lines, next: None, torn: None, format: 1, replicas };
        node.read()?;
        Ok(node)
    }

    /// Reads the next line.
    pub(super) fn read(&mut self) -> Result<(), ReplayError> {
        self.next = self.lines.read_line()?.map(|line| parse_line(&line));
        Ok(())
    }

    pub(super) fn has_ended(&self) -> bool {
        self.next.is_none()
    }

    pub(super) fn refused(&self, deviation: Deviation) -> ReplayError {
        let (file, line) = self.lines.place();
        ReplayError::Deviates { file, line, node: self.id, deviation }
    }

    /// Returns the message in the next line that no node has sent yet.
    pub(super) fn missing(
        &self,
        partitions: &Partitions,
        is_traced: impl Fn(NodeId) -> bool,
    ) -> Option<Deviation> {
        match &self.next {
            Some(Ok(Line::Partition(TraceRecord::Step(step)))) if self.torn.is_none() => {
                self.replicas.missing(step, partitions, is_traced)
            }
            _ => None,
        }
    }

    /// Removes the next line and applies it to the replicas. Returns `None` if it is incomplete.
    pub(super) fn step(&mut self, partitions: &mut Partitions) -> Result<Option<Line>, Deviation> {
        for file in self.lines.tampered.drain(..) {
            self.replicas.tamper(&file);
        }
        let line = match self.next.take() {
            None => return Ok(None),
            Some(Ok(line)) => line,
            Some(Err(error)) => {
                // The next line shows whether this is valid.
                let torn = Rule::WellFormed.broken(format!(
                    "the line before is no trace record ({error}), and no crash follows that could have torn it"
                ));
                self.replicas.done.torn += 1;
                return self.torn.replace(torn).map_or(Ok(None), Err);
            }
        };
        Rule::WellFormed.checked();
        let torn = self.torn.take();
        match line {
            Line::Format(format) | Line::Partition(TraceRecord::Partitions { format, .. })
                if format > FORMAT =>
            {
                let why = format!("format {format} is of a later release; this one reads {FORMAT}");
                return Err(Rule::WellFormed.broken(why));
            }
            Line::Partition(TraceRecord::Partitions { .. } | TraceRecord::Gap) => {}
            Line::Partition(TraceRecord::Start { node }) => {
                Rule::WellFormed.require(node == self.id, || {
                    format!("node {node} starts, and the trace is that of node {}", self.id)
                })?;
                self.format = 1;
            }
            _ => torn.map_or(Ok(()), Err)?,
        }
        match &line {
            Line::Format(format) => self.format = *format,
            Line::Partition(record) => self.replicas.record(record, partitions)?,
            _ => {}
        }
        self.replicas.traces_cleanup = self.format >= CLEANUP_FORMAT;
        self.replicas.traces_repair = self.format >= REPAIR_FORMAT;
        Ok(Some(line))
    }
}
