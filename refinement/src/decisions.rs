//! Replays the decisions of controllers ([`kraftig_spec::controller::trace`]).
//!
//! Each decision must result in the same records as the model for the same request and metadata. If
//! there are traces of several controllers, each must start with the metadata that the previous
//! ones have committed.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use kraftig_server::controller::{alter_configs::is_regex, records, stored};
use kraftig_spec::controller::trace::{Active, FORMAT, Stored, Taken, TraceRecord};
use kraftig_spec::controller::{Image, Metadata, MetadataVersion, Record, Settings};
use kraftig_spec::types::{Epoch, NodeId, Offset};

use crate::replay::{Lines, ReplayError, Trace};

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
}

/// The time in which a controller is active.
struct Term {
    file: PathBuf,
    line: u64,
    node: NodeId,
    settings: Settings,
    /// The offset at which its epoch begins.
    begins: Offset,
    image: Vec<Stored>,
    /// The metadata after each decision, by end offset.
    after: BTreeMap<Offset, Metadata>,
}

/// Returns whether the file is a trace of a controller.
pub fn is_trace(path: &Path) -> Result<bool, ReplayError> {
    crate::replay::begins_with(path, START)
}

/// Replays traces of controllers.
pub fn replay(files: &[PathBuf]) -> Result<Replayed, ReplayError> {
    let mut done = Replayed::default();
    let mut terms = BTreeMap::<Epoch, Term>::new();
    for file in files {
        let mut lines = Lines::new(Trace::files(std::slice::from_ref(file))?);
        let mut current = None;
        let mut torn = None;
        while let Some(text) = lines.next()? {
            let (file, line) = lines.place();
            let refused = |why| ReplayError::Refused { file: file.clone(), line, why };
            let record = match serde_json::from_str(&text) {
                Ok(record) => record,
                // An incomplete line is valid if a crash follows.
                Err(error) if torn.is_none() => {
                    torn = Some(format!("the line before is no trace record ({error})"));
                    continue;
                }
                Err(error) => return Err(refused(error.to_string())),
            };
            match record {
                TraceRecord::Controller { format, .. } if format > FORMAT => {
                    return Err(refused(format!(
                        "format {format} is of a later release; this one reads {FORMAT}"
                    )));
                }
                TraceRecord::Controller { .. } => {}
                TraceRecord::Gap => current = None,
                TraceRecord::Active(active) => {
                    torn = None;
                    let epoch = active.epoch;
                    let term = begin(*active, file.clone(), line).map_err(refused)?;
                    if let Some(other) = terms.get(&epoch) {
                        return Err(refused(format!(
                            "node {} is active in epoch {epoch}, too",
                            other.node
                        )));
                    }
                    terms.insert(epoch, term);
                    current = Some(epoch);
                }
                TraceRecord::Decision(taken) => {
                    if let Some(torn) = torn.take() {
                        return Err(refused(torn));
                    }
                    let term = current.and_then(|epoch| Some((epoch, terms.get_mut(&epoch)?)));
                    // After a gap, the metadata for the next decisions is unknown.
                    let Some((epoch, term)) = term else { continue };
                    done.records += taken.records.len() as u64;
                    let is_decision = taken.asked.is_some();
                    let count = if is_decision { &mut done.decisions } else { &mut done.believed };
                    *count += 1;
                    term.decide(epoch, &taken).map_err(refused)?;
                }
            }
        }
    }
    done.terms = terms.len() as u64;
    done.handovers = handovers(&terms)?;
    Ok(done)
}

/// Returns the metadata at the start of a controller.
fn begin(active: Active, file: PathBuf, line: u64) -> Result<Term, String> {
    let (epoch, offset) = (active.epoch, active.offset);
    let mut image = Image::default();
    let last = Offset(offset.0.saturating_sub(1));
    for bytes in &active.image {
        let replayed = image.replay(&decode(bytes)?, last, epoch);
        replayed.map_err(|error| format!("no metadata begins like this: {error}"))?;
    }
    for (id, offset) in active.registrations {
        if let Some(broker) = image.brokers.get_mut(&id) {
            Arc::make_mut(broker).registration_offset = offset;
        }
    }
    (image.features_end, image.end) = (active.features_end, offset);
    let mut metadata = Metadata::from(image);
    if let Some(begin) = active.transaction {
        let begun = metadata.replay(&Record::BeginTransaction { name: None }, begin, epoch);
        begun.map_err(|error| format!("no transaction begins like this: {error}"))?;
    }
    Ok(Term {
        file,
        line,
        node: active.node,
        settings: active.settings,
        begins: active.epoch_start,
        image: active.image,
        after: [(offset, metadata)].into(),
    })
}

impl Term {
    fn decide(&mut self, epoch: Epoch, taken: &Taken) -> Result<(), String> {
        let Some((end, metadata)) = self.after.last_key_value() else { return Ok(()) };
        // There may be changes of the voters in between.
        if taken.offset < *end {
            return Err(format!("decides on offset {}, and the log ends at {end}", taken.offset));
        }
        let mut decided = Vec::new();
        if let Some(question) = &taken.asked {
            let answer = question.decide(metadata, taken.offset, &self.settings, &is_regex);
            match (answer, taken.refused) {
                (Ok(records), None) => decided = records,
                (Err(error), Some(code)) if error.code.code() == code => return Ok(()),
                (decided, _) => {
                    return Err(format!(
                        "the model decides {decided:?} here, and not {:?} {:?}",
                        taken.records, taken.refused
                    ));
                }
            }
        }
        let mut metadata = metadata.clone();
        let mut offset = taken.offset;
        for (index, bytes) in taken.records.iter().enumerate() {
            let record = decode(bytes)?;
            if taken.asked.is_some() && !is_stored(decided.get(index), bytes, metadata.image()) {
                return Err(format!(
                    "the model writes {:?} here, and not {record:?}",
                    decided.get(index)
                ));
            }
            let replayed = metadata.replay(&record, offset, epoch);
            replayed.map_err(|error| format!("this contradicts the metadata: {error}"))?;
            offset = offset.plus(1);
        }
        if let Some(more) = decided.get(taken.records.len()) {
            return Err(format!("the model writes {more:?}, too"));
        }
        if offset > taken.offset {
            self.after.insert(offset, metadata);
        }
        Ok(())
    }
}

fn decode(bytes: &Stored) -> Result<Record, String> {
    records::decode(&bytes.0).map_err(|error| format!("{bytes} is no metadata record: {error}"))
}

/// Returns whether a record is stored in this form.
fn is_stored(record: Option<&Record>, bytes: &Stored, image: &Image) -> bool {
    let version = image.metadata_version().unwrap_or(MetadataVersion::LATEST);
    let stored = record.map(|record| records::encode(record, version));
    stored.is_some_and(|stored| stored.is_ok_and(|stored| *stored == *bytes.0))
}

/// Checks that each controller starts with the committed metadata of the previous one. If there are
/// more records between them than those that open the epochs, a controller in between is not in the
/// traces.
fn handovers(terms: &BTreeMap<Epoch, Term>) -> Result<u64, ReplayError> {
    let mut count = 0;
    for ((former, before), (epoch, term)) in terms.iter().zip(terms.iter().skip(1)) {
        let Some((end, metadata)) = before.after.range(..=term.begins).next_back() else {
            continue;
        };
        if term.begins.0.saturating_sub(end.0) >= i64::from(epoch.0) - i64::from(former.0) {
            continue;
        }
        if stored(metadata.image()) != term.image {
            return Err(ReplayError::Refused {
                file: term.file.clone(),
                line: term.line,
                why: format!(
                    "node {} begins with other metadata than node {} had at offset {end}",
                    term.node, before.node
                ),
            });
        }
        count += 1;
    }
    Ok(count)
}
