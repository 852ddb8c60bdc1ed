//! The decisions of all controllers in one order.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};

use kraftig_spec::controller::trace::{Notification, Taken, TraceRecord};
use kraftig_spec::controller::{ErrorCode, Event, Image, Response, Sessions};
use kraftig_spec::types::{Epoch, NodeId, Offset};

use super::Place;
use super::term::Term;
use crate::lines::Lines;
use crate::{Deviation, ReplayError, Trace};

/// A traced decision, and the state of its controller afterwards.
#[derive(Clone, Debug)]
pub struct TracedDecision {
    /// The controller.
    pub node: NodeId,
    /// Its trace.
    pub file: PathBuf,
    /// The line, counted from 1.
    pub line: u64,
    /// The event.
    pub event: Event,
    /// The response, or the error of a rejection.
    pub result: Result<Response, ErrorCode>,
    /// The offsets of the records.
    pub records: Range<Offset>,
    /// Whether a later leader has replaced these records, or earlier ones.
    pub is_lost: bool,
    /// The metadata.
    pub image: Image,
    /// The sessions of the brokers.
    pub sessions: Sessions,
}

/// Returns the decisions in the traces of all controllers, by epoch and then in their own order.
/// The first records of a cluster have no event, and are not included.
pub fn history(files: &[PathBuf]) -> Result<Vec<TracedDecision>, ReplayError> {
    let mut history = History::default();
    for file in files {
        history.read(file)?;
    }
    let mut all = Vec::new();
    for (epoch, decisions) in history.decisions {
        let later = history.epoch_starts.iter().filter(|(other, _)| **other > epoch);
        let end = later.map(|(_, start)| *start).min();
        all.extend(decisions.into_iter().map(|decision| TracedDecision {
            is_lost: end.is_some_and(|end| decision.records.end > end),
            ..decision
        }));
    }
    Ok(all)
}

#[derive(Default)]
struct History {
    decisions: BTreeMap<Epoch, Vec<TracedDecision>>,
    /// The first committed offset of each epoch. Its leader may never have become active.
    epoch_starts: BTreeMap<Epoch, Offset>,
}

impl History {
    fn read(&mut self, file: &Path) -> Result<(), ReplayError> {
        let mut lines = Lines::new(Trace::files(&[file.to_owned()])?);
        let mut place = Place { file: file.to_owned(), line: 0, node: NodeId(-1) };
        let mut current: Option<(Epoch, Term)> = None;
        let mut torn = None;
        while let Some(text) = lines.read_line()? {
            place.line += 1;
            let line = place.line;
            let refused = |why| ReplayError::Refused { file: file.to_owned(), line, why };
            let record = serde_json::from_slice::<TraceRecord>(&text);
            // An incomplete line is valid if a crash follows.
            if let Some(error) = torn.take()
                && !matches!(record, Ok(TraceRecord::Start { .. } | TraceRecord::Gap))
            {
                return Err(refused(format!("the line before is no trace record ({error})")));
            }
            match record {
                Err(error) => torn = Some(error),
                Ok(TraceRecord::Gap) => return Err(refused("lines are missing here".to_owned())),
                Ok(TraceRecord::Start { .. }) => current = None,
                Ok(TraceRecord::Quorum(Notification::Committed { batches, .. })) => {
                    for batch in batches {
                        self.committed(batch.epoch, batch.base);
                    }
                }
                Ok(TraceRecord::Active(active)) => {
                    let epoch = active.epoch;
                    place.node = active.node;
                    self.committed(epoch, active.epoch_start);
                    let term = Term::begin(*active, place.clone()).map_err(|it| place.error(it))?;
                    current = Some((epoch, term));
                }
                Ok(TraceRecord::Decision(taken)) => {
                    let Some((epoch, term)) = &mut current else {
                        return Err(refused("no activation precedes this decision".to_owned()));
                    };
                    let decision = decide(term, *taken, &place).map_err(|it| place.error(it))?;
                    self.decisions.entry(*epoch).or_default().extend(decision);
                }
                Ok(_) => {}
            }
        }
        Ok(())
    }

    fn committed(&mut self, epoch: Epoch, offset: Offset) {
        let start = self.epoch_starts.entry(epoch).or_insert(offset);
        *start = offset.min(*start);
    }
}

/// Repeats a decision. Returns `None` if it has no event.
fn decide(
    term: &mut Term,
    taken: Taken,
    place: &Place,
) -> Result<Option<TracedDecision>, Deviation> {
    let decided = term.decide(&taken)?;
    let records = taken.offset..taken.offset.plus(taken.records.len() as i64);
    Ok(taken.asked.zip(decided).map(|(question, decided)| TracedDecision {
        node: place.node,
        file: place.file.clone(),
        line: place.line,
        event: question.request,
        result: decided.result.map(|decision| decision.response).map_err(|error| error.code),
        records,
        is_lost: false,
        image: term.last().1.image().clone(),
        sessions: decided.sessions,
    }))
}
