//! The log of a run: the messages of all nodes and clients, in simulated time. It also counts the
//! events without which a batch is vacuous.

use std::fmt::{self, Write as _};
use std::io::Write as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use clap::ValueEnum;
use kraftig_host::simulated::{self, Process};
use serde::{Deserialize, Serialize};
use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Level, Metadata, Subscriber};

use super::traces::Traces;

/// The name of each counted event of the server, and that of its count.
pub(super) const COUNTED: [(&str, &str); 5] = [
    ("truncation", "truncations"),
    ("duplicate", "duplicates"),
    ("reload", "reloads"),
    ("overlap", "overlapping_requests"),
    ("grouped", "grouped_appends"),
];

/// The name in the messages of code outside any simulated process.
pub(super) const NO_PROCESS: &str = "simulator";

/// An endless loop must not fill the memory of the parent.
const MAX_BYTES: usize = 64 << 20;

/// The lowest level of the messages in a log.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, ValueEnum)]
pub(super) enum LogLevel {
    Error,
    Warn,
    Info,
    Debug,
    Trace,
}

impl From<LogLevel> for Level {
    fn from(level: LogLevel) -> Self {
        match level {
            LogLevel::Error => Self::ERROR,
            LogLevel::Warn => Self::WARN,
            LogLevel::Info => Self::INFO,
            LogLevel::Debug => Self::DEBUG,
            LogLevel::Trace => Self::TRACE,
        }
    }
}

/// Writes messages to the standard error. Equal runs have equal logs.
pub(super) struct Logger {
    level: Option<Level>,
    traces: Option<Arc<Traces>>,
    /// In the order of [`COUNTED`].
    counts: [AtomicU64; COUNTED.len()],
    written_bytes: AtomicUsize,
    is_writing: AtomicBool,
}

impl Logger {
    /// Without a level it only counts.
    pub(super) fn new(level: Option<LogLevel>, traces: Option<Arc<Traces>>) -> Self {
        Self {
            level: level.map(Level::from),
            traces,
            counts: Default::default(),
            written_bytes: AtomicUsize::new(0),
            is_writing: AtomicBool::new(false),
        }
    }

    pub(super) fn counts(&self) -> impl Iterator<Item = (String, u64)> {
        let counts = COUNTED.iter().zip(&self.counts);
        counts.map(|((_, name), count)| ((*name).to_owned(), count.load(Relaxed)))
    }

    /// Returns whether the run is writing a line. It blocks there while the parent is suspended.
    pub(super) fn is_writing(&self) -> bool {
        self.is_writing.load(Relaxed)
    }

    fn logs(&self, metadata: &Metadata<'_>) -> bool {
        self.level.is_some_and(|level| *metadata.level() <= level)
    }

    fn write(&self, event: &Event<'_>, process: &str) {
        let now = simulated::now();
        let mut message = Message::default();
        event.record(&mut message);
        let mut message = message.0;
        if let Some(traces) = &self.traces {
            traces.note_lengths(now);
            message = traces.without_directory(&message);
        }
        let line = line(now, process, *event.metadata().level(), &message);
        if self.written_bytes.fetch_add(line.len(), Relaxed) < MAX_BYTES {
            self.is_writing.store(true, Relaxed);
            let _ = std::io::stderr().write_all(line.as_bytes());
            self.is_writing.store(false, Relaxed);
        }
    }
}

/// Returns a simulated time as it begins a line of a log.
pub(super) fn timestamp(time: Duration) -> String {
    format!("{:>3}.{:03}", time.as_secs(), time.subsec_millis())
}

/// Returns a line of a log, with its line break.
pub(super) fn line(time: Duration, process: &str, level: Level, message: &str) -> String {
    let (level, message) = (level.as_str(), message.replace('\n', " "));
    format!("{} {level:<5} {process:<10} {message}\n", timestamp(time))
}

/// Returns the time and the level of a [`line()`]. A log also has what the runtime prints.
pub(super) fn parse(line: &str) -> Option<(Duration, Level)> {
    let mut words = line.split_whitespace();
    let ms = words.next()?.replace('.', "").parse().ok()?;
    Some((Duration::from_millis(ms), words.next()?.parse().ok()?))
}

fn counted(metadata: &Metadata<'_>) -> Option<usize> {
    COUNTED.iter().position(|(name, _)| *name == metadata.name())
}

impl Subscriber for Logger {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        !metadata.is_span()
            && !metadata.target().starts_with("turmoil")
            && (self.logs(metadata) || counted(metadata).is_some())
    }

    fn event(&self, event: &Event<'_>) {
        let process = Process::current();
        // Its code runs until the end of the poll, but a real process would be gone.
        if process.as_ref().is_some_and(|process| !process.is_alive()) {
            return;
        }
        if let Some(index) = counted(event.metadata()) {
            self.counts[index].fetch_add(1, Relaxed);
        }
        if self.logs(event.metadata()) {
            self.write(event, process.as_ref().map_or(NO_PROCESS, Process::name));
        }
    }

    // No span is enabled.
    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}

/// The text of an event, followed by its fields.
#[derive(Default)]
struct Message(String);

impl Visit for Message {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let _ = match field.name() {
            "message" => write!(self.0, "{value:?}"),
            name => write!(self.0, " {name}={value:?}"),
        };
    }
}
