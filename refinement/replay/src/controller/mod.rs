//! Replays the traces of controllers ([`kraftig_spec::controller::trace`]).
//!
//! Each decision must result in the same records as the model for the same request and metadata. If
//! there are traces of several controllers, each must start with the metadata that the previous
//! ones have committed. That is all that formats 1 and 2 allow.
//!
//! Format 3 also has what enters and leaves the controller. The notifications of the quorum justify
//! the events of [`kraftig_spec::coordinator`], and its effects justify the responses.
//!
//! | file | checks |
//! |---|---|
//! | `term.rs` | the records of each decision |
//! | `process.rs` | the steps of the core against the quorum |
//! | `log.rs` | loaded and published metadata against the committed log |
//! | `copies.rs` | the committed records of each controller against the decisions of the others |
//! | `sessions.rs` | the sessions of brokers, and their expiry |
//! | `responses.rs`, `wire.rs` | each response against its decision and its commit |
//!
//! [`history()`] returns the decisions themselves.

mod copies;
mod history;
mod log;
mod process;
#[doc(hidden)]
pub mod responses;
#[doc(hidden)]
pub mod sessions;
mod term;
#[doc(hidden)]
pub mod wire;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use kraftig_formats::metadata::encode_snapshot;
use kraftig_spec::controller::trace::{Active, FORMAT, Notification, Taken, TraceRecord};
use kraftig_spec::types::{Epoch, NodeId, Offset};

use crate::lines::Lines;
use crate::{Deviation, ReplayError, Trace};
use copies::Copies;
pub use history::{TracedDecision, history};
use log::Snapshots;
use process::Process;
use term::Term;

deviations! {
    /// The lines of a controller's trace are complete, and in a possible order.
    ControllerTraceIsWellFormed,
    /// A controller is active only while the quorum reports that it leads, and only after it has
    /// replayed the record that opens its epoch. At most one is active in an epoch.
    ActiveWhileLeading,
    /// The controller takes exactly those records as committed that the quorum has reported, and
    /// the quorum reports none beyond its high watermark.
    CommitIsReported,
    /// Each decision has the records or the error that the model returns for its event.
    DecidesLikeModel,
    /// The committed records of an epoch are those that its controller has decided. An atomic
    /// decision is one batch.
    LogHasDecidedRecords,
    /// The metadata of a new active controller, of a published image and of a snapshot equals a
    /// rebuild from the committed log.
    ImageIsCommittedLog,
    /// Except for a rejection, a response leaves only when its own and all earlier decisions are
    /// committed.
    RespondsAfterCommit,
    /// A response that is pending when the leadership ends is not sent.
    FailsAtResignation,
    /// A response has the content that the model returns for a decision made after its request
    /// arrived.
    ResponseIsDecided,
    /// The event of that decision has the content of the request.
    EventIsRequested,
    /// A new controller gives each unfenced broker a full session. Afterwards only decisions,
    /// heartbeats, probes and closed connections change the sessions.
    SessionsFollowEvents,
    /// Without a refused probe, a session expires no earlier than its timeout after the last
    /// accepted heartbeat and after the election.
    ExpiresAfterTimeout,
    /// A session that has timed out ends before the controller has written three `NoOpRecord`s.
    ExpiredSessionsEnd,
}

/// The beginning of a controller's trace.
const START: &str = r#"{"controller":"#;

/// The result of a replay.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Replayed {
    /// How often a controller became active.
    pub terms: u64,
    /// How often a controller started with the committed metadata of the previous one, if both are
    /// in the traces.
    pub handovers: u64,
    /// The number of replayed decisions.
    pub decisions: u64,
    /// The number of decisions whose requests are not in the trace, so that their records cannot be
    /// checked. The first decision of a cluster is one, and there are more in traces of format 1.
    pub believed: u64,
    /// The number of records.
    pub records: u64,
    /// The number of checked responses. One counts twice if its message is traced, too.
    pub responses: u64,
    /// The number of loaded and published images that were compared with the committed log.
    pub images: u64,
    /// The last line of each controller that reports a commit.
    pub commits: Vec<Commit>,
}

/// The end of the records that a controller has received as committed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Commit {
    end: Offset,
    place: Place,
}

impl Replayed {
    /// Returns the number of checked decisions, responses and images.
    pub fn checked(&self) -> u64 {
        self.decisions + self.responses + self.images
    }

    /// Checks the commits against the end of the committed records in the replay of all voters.
    pub fn confirm_commits(&self, committed: Offset) -> Result<(), ReplayError> {
        self.commits.iter().try_for_each(|Commit { end, place }| {
            let why =
                || format!("receives records up to {end}, but the quorum commits {committed}");
            Rule::CommitIsReported.require(*end <= committed, why).map_err(|it| place.error(it))
        })
    }
}

/// A line of a trace.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Place {
    file: PathBuf,
    line: u64,
    node: NodeId,
}

impl Place {
    fn error(&self, deviation: Deviation) -> ReplayError {
        let Self { file, line, node } = self.clone();
        ReplayError::Deviates { file, line, node, deviation }
    }
}

/// The state of a replay.
#[derive(Default)]
struct Controllers {
    done: Replayed,
    terms: BTreeMap<Epoch, Term>,
    snapshots: Snapshots,
    copies: Copies,
    /// The last term of the current trace. `None` after a gap or a start.
    current: Option<Epoch>,
    /// The current process, if it writes format 3.
    process: Option<Process>,
}

/// Returns whether the file is a trace of a controller.
pub fn is_trace(path: &Path) -> Result<bool, ReplayError> {
    crate::lines::begins_with(path, START)
}

/// Replays traces of controllers.
pub fn replay(files: &[PathBuf]) -> Result<Replayed, ReplayError> {
    let mut controllers = Controllers::default();
    for file in files {
        controllers.replay(file)?;
    }
    let Controllers { mut done, terms, snapshots, copies, .. } = controllers;
    copies.check()?;
    done.terms = terms.len() as u64;
    done.handovers = handovers(&terms)?;
    done.images += snapshots.check()?;
    Ok(done)
}

impl Controllers {
    fn replay(&mut self, file: &Path) -> Result<(), ReplayError> {
        let mut lines = Lines::new(Trace::files(&[file.to_owned()])?);
        let mut place = Place { file: file.to_owned(), line: 0, node: NodeId(-1) };
        let (mut torn, mut commit) = (None, None);
        (self.current, self.process) = (None, None);
        while let Some(text) = lines.read_line()? {
            place.line += 1;
            let line = place.line;
            let refused = |why| ReplayError::Refused { file: file.to_owned(), line, why };
            let record = match serde_json::from_slice(&text) {
                Ok(record) => record,
                // An incomplete line is valid if a crash follows.
                Err(error) if torn.is_none() => {
                    torn = Some(format!("the line before is no trace record ({error})"));
                    continue;
                }
                Err(error) => return Err(refused(error.to_string())),
            };
            match &record {
                TraceRecord::Controller { format, .. } if *format > FORMAT => {
                    return Err(refused(format!(
                        "format {format} is of a later release; this one reads {FORMAT}"
                    )));
                }
                TraceRecord::Controller { .. } | TraceRecord::Gap => {}
                TraceRecord::Start { node, .. } => (place.node, torn) = (*node, None),
                TraceRecord::Active(active) if self.process.is_none() => {
                    (place.node, torn) = (active.node, None);
                }
                _ => torn.take().map_or(Ok(()), |torn| Err(refused(torn)))?,
            }
            Rule::ControllerTraceIsWellFormed.checked();
            if let TraceRecord::Quorum(Notification::Committed { batches, .. }) = &record {
                commit = batches.last().map(|last| Commit { end: last.end, place: place.clone() });
                self.copies.receive(batches, &place);
            }
            self.observe(record, &place).map_err(|deviation| place.error(deviation))?;
        }
        self.done.commits.extend(commit);
        Ok(())
    }

    fn observe(&mut self, record: TraceRecord, place: &Place) -> Result<(), Deviation> {
        match record {
            TraceRecord::Controller { .. } => {}
            TraceRecord::Gap => (self.current, self.process) = (None, None),
            TraceRecord::Start { session_timeout_ms, .. } => {
                (self.current, self.process) = (None, Some(Process::new(session_timeout_ms)));
            }
            TraceRecord::Active(active) => self.activate(*active, place)?,
            TraceRecord::Decision(taken) => self.decide(&taken)?,
            record => {
                let term = self.current.and_then(|epoch| self.terms.get(&epoch));
                let Some(process) = &mut self.process else {
                    return Err(Rule::ControllerTraceIsWellFormed.broken("no start precedes it"));
                };
                process.observe(record, term, (&mut self.snapshots, place), &mut self.done)?;
            }
        }
        Ok(())
    }

    fn activate(&mut self, active: Active, place: &Place) -> Result<(), Deviation> {
        let epoch = active.epoch;
        if let Some(other) = self.terms.get(&epoch) {
            let why = format!("node {} is active in epoch {epoch}, too", other.place.node);
            return Err(Rule::ActiveWhileLeading.broken(why));
        }
        if let Some(process) = &mut self.process {
            process.activate(&active)?;
            self.done.images += 1;
        }
        self.terms.insert(epoch, Term::begin(active, place.clone())?);
        self.current = Some(epoch);
        Ok(())
    }

    fn decide(&mut self, taken: &Taken) -> Result<(), Deviation> {
        let term = self.current.and_then(|epoch| self.terms.get_mut(&epoch));
        match (&mut self.process, term) {
            (Some(process), term) => process.decide(term, taken)?,
            (None, Some(term)) => drop(term.decide(taken)?),
            // After a gap, the metadata for the next decisions is unknown.
            (None, None) => {
                Rule::DecidesLikeModel.excused("the trace has a gap");
                return Ok(());
            }
        }
        if let Some(epoch) = self.current {
            self.copies.decide(epoch, taken);
        }
        let done = &mut self.done;
        done.records += taken.records.len() as u64;
        *(if taken.asked.is_some() { &mut done.decisions } else { &mut done.believed }) += 1;
        Ok(())
    }
}

/// Checks that each controller starts with the committed metadata of the previous one. If there are
/// more records between them than those that open the epochs, a controller in between is not in the
/// traces.
fn handovers(terms: &BTreeMap<Epoch, Term>) -> Result<u64, ReplayError> {
    let mut count = 0;
    for ((former, before), (epoch, term)) in terms.iter().zip(terms.iter().skip(1)) {
        let end_up_to = |offset| before.after.range(..=offset).next_back().map(|(end, _)| *end);
        // Each epoch in between may have a leader that never became active. Its first record can
        // have replaced a decision.
        let between = i64::from(epoch.0) - i64::from(former.0) - 1;
        let earliest = Offset(term.begins.0.saturating_sub(between));
        let Some(end) = end_up_to(term.begins).filter(|end| *end >= earliest) else {
            Rule::ImageIsCommittedLog.excused("the traces lack the previous controller");
            continue;
        };
        Rule::ImageIsCommittedLog.checked();
        let mut possible = before.after.range(end_up_to(earliest).unwrap_or(earliest)..=end);
        if !possible.any(|(_, metadata)| encode_snapshot(metadata.image()) == term.image) {
            let node = before.place.node;
            let why = format!("it begins with other metadata than node {node} had at offset {end}");
            return Err(term.place.error(Rule::ImageIsCommittedLog.broken(why)));
        }
        count += 1;
    }
    Ok(count)
}
