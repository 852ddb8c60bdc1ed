//! Turns the traces of running nodes into diagrams, for `replay --html`.
//!
//! Each module describes the lines of one subject as the steps of single nodes, and [`merge`] puts
//! these into one order. Nothing is checked here: that is the job of the replay.

mod lifecycle;
mod lines;
pub mod merge;
mod partition;
mod quorum;
mod steps;

use std::collections::VecDeque;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};

use kraftig_replay::{RULES, Traces, broker_trace};
use kraftig_spec::quorum::properties::Property;
use kraftig_spec::trace::Line;
use kraftig_spec::types::{Epoch, Offset};

use crate::counterexample::Counterexample;
use merge::Recording;
pub(crate) use steps::StepDiagram;

/// The number of lines that are shown up to a refused one.
const LAST_LINES: usize = 16;
/// Maximum number of characters of such a line.
const MAX_LINE: usize = 600;
/// Maximum number of epochs that are shown of a log.
const LAST_EPOCHS: usize = 4;

/// A line that the replay has refused.
#[derive(Debug)]
pub(crate) struct Refusal {
    pub(crate) file: PathBuf,
    /// The number of the line, counted from 1.
    pub(crate) line: u64,
    pub(crate) why: String,
}

impl Refusal {
    /// Creates the refusal of a line that breaks a rule or a property of the quorum.
    pub(crate) fn of_rule(file: &Path, line: u64, rule: &str) -> Self {
        let mut rules = RULES.iter().flat_map(|(_, rules)| rules.iter());
        let of_rule = rules.find(|(name, _)| *name == rule).map(|(_, sentence)| sentence.trim());
        let property = Property::ALL.into_iter().find(|property| property.name() == rule);
        let meaning = of_rule.or(property.map(Property::meaning)).unwrap_or_default();
        Self { file: file.to_owned(), line, why: format!("{rule} is broken. {meaning}") }
    }

    /// Returns the last lines up to the refused one, with their numbers. Long ones are shortened.
    pub(crate) fn last_lines(&self) -> Result<Vec<(u64, String)>, String> {
        let mut lines = VecDeque::new();
        each_line(&self.file, |number, text| {
            if number <= self.line {
                if lines.len() == LAST_LINES {
                    lines.pop_front();
                }
                let text = String::from_utf8_lossy(text);
                let more = if text.chars().count() > MAX_LINE { "…" } else { "" };
                lines.push_back((number, text.chars().take(MAX_LINE).collect::<String>() + more));
            }
        })?;
        Ok(lines.into())
    }
}

/// Returns the elections and the lifecycle of the brokers, as far as there are traces of them.
pub(crate) fn whole_run(traces: &Traces) -> Result<Vec<Counterexample>, String> {
    let runs = [
        quorum::end_traces(record(&traces.quorum, None, quorum::reader())?)
            .draw("Elections of the metadata quorum", ""),
        record(&traces.brokers, None, lifecycle::reader())?.draw("Lifecycle of the brokers", ""),
    ];
    Ok(runs.into_iter().flatten().collect())
}

/// Returns the steps before a refused line, with the nodes that its subject involves. `last_lines`
/// are those of [`Refusal::last_lines`].
pub(crate) fn before(
    traces: &Traces,
    refusal: &Refusal,
    last_lines: &[(u64, String)],
) -> Result<Option<Counterexample>, String> {
    let Refusal { file, why, .. } = refusal;
    let draw = |recording: Recording, subject: &str| {
        recording.draw(&format!("The steps before the violation: {subject}"), why)
    };
    let is_lifecycle = last_lines.last().is_some_and(|(_, it)| it.starts_with("{\"lifecycle\""));
    let drawn = if traces.quorum.contains(file) {
        draw(record(&traces.quorum, Some(refusal), quorum::reader())?, "metadata quorum")
    } else if is_lifecycle {
        draw(record(&traces.brokers, Some(refusal), lifecycle::reader())?, "broker lifecycle")
    } else if let Some(opened) = partition::at(refusal)? {
        let recording = record(&traces.brokers, Some(refusal), partition::reader(&opened))?;
        draw(recording, &format!("partition {}-{}", opened.topic, opened.partition))
    } else {
        None
    };
    Ok(drawn.or_else(|| lines::draw(last_lines, why)))
}

/// Passes each line of the traces to `read`. The steps of a node end at its refused line.
fn record(
    files: &[PathBuf],
    refusal: Option<&Refusal>,
    mut read: impl FnMut(&[u8], &mut Recording),
) -> Result<Recording, String> {
    let mut recording = Recording::default();
    for file in files {
        let last = refusal.filter(|it| it.file == *file).map_or(u64::MAX, |it| it.line);
        each_line(file, |number, text| {
            read(text, &mut recording);
            if number == last {
                recording.end();
            }
        })?;
    }
    Ok(recording)
}

fn each_line(file: &Path, mut visit: impl FnMut(u64, &[u8])) -> Result<(), String> {
    let failed = |error: std::io::Error| format!("{}: {error}", file.display());
    for (number, line) in (1..).zip(BufReader::new(File::open(file).map_err(failed)?).split(b'\n'))
    {
        visit(number, &line.map_err(failed)?);
    }
    Ok(())
}

/// Parses a line of a broker's trace. A crash may leave an incomplete one.
fn broker_line(text: &[u8]) -> Option<Line> {
    broker_trace::parse_line(text).ok()
}

/// Formats a log with an entry for each of its last epochs: `[1:0–4 3:5]`.
pub fn log_text(epochs: &[(Epoch, Offset)], end: Offset) -> String {
    let ends = epochs.iter().skip(1).map(|(_, start)| *start).chain([end]);
    let ranges = epochs.iter().zip(ends).filter(|((_, start), end)| start < end);
    let entry = |((epoch, start), end): (&(Epoch, Offset), Offset)| match end.0 - 1 {
        last if last == start.0 => format!("{epoch}:{start}"),
        last => format!("{epoch}:{start}–{last}"),
    };
    let entries: Vec<_> = ranges.map(entry).collect();
    format!("[{}]", entries[entries.len().saturating_sub(LAST_EPOCHS)..].join(" "))
}

/// Splits a name such as `ControlledShutdown` into lowercase words.
fn words(name: &str) -> String {
    let mut text = String::new();
    for letter in name.chars() {
        if letter.is_uppercase() && !text.is_empty() {
            text.push(' ');
        }
        text.extend(letter.to_lowercase());
    }
    text
}

/// Returns the name of a variant without fields as words.
fn variant(value: impl std::fmt::Debug) -> String {
    words(&format!("{value:?}"))
}
