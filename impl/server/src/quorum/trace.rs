//! Writes the trace of the quorum (see [`kraftig_spec::quorum::trace`]).

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::io::{BufRead, BufReader, Error, ErrorKind, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use kraftig_host::process;
use kraftig_log::disk::DiskError;
use kraftig_spec::quorum::trace::{Expired, TraceRecord};
use kraftig_spec::quorum::{Config, Effect, Event, Loss, Restored, Timer};
use kraftig_wire::batch::BatchHeader;

use super::QuorumError;
use super::storage::Storage;

/// The beginning of every trace.
const START: &str = r#"{"record":"start","#;
/// Maximum number of bytes that are read to identify a trace.
const MAX_START_BYTES: u64 = 64;

/// A trace.
pub struct Tracer {
    name: PathBuf,
    sink: Box<dyn Write + Send>,
    lines: Vec<u8>,
    is_enabled: bool,
    /// Whether the trace is a file, which ends after a failed write. For other sinks, a failed
    /// write is an error.
    is_file: bool,
    /// Whether the disk should have changed since the last line that shows it.
    has_changes: bool,
    /// The time at which each timer was set last.
    timers: BTreeMap<Timer, Duration>,
}

impl Tracer {
    /// Opens the trace at `path` for appending. An incomplete last line is terminated.
    pub fn open(path: &Path) -> Result<Self, QuorumError> {
        let open = || {
            let mut file =
                OpenOptions::new().mode(0o600).read(true).append(true).create(true).open(path)?;
            let mut first = String::new();
            BufReader::new(&file).take(MAX_START_BYTES).read_line(&mut first)?;
            if !first.is_empty() && !first.starts_with(START) {
                let why = "is not a trace, and nothing is appended to other files; name a new file";
                return Err(Error::new(ErrorKind::InvalidInput, why));
            }
            let mut last = *b"\n";
            if file.seek(SeekFrom::End(0))? > 0 {
                file.seek(SeekFrom::End(-1))?;
                file.read_exact(&mut last)?;
            }
            if last != *b"\n" {
                file.write_all(b"\n")?;
            }
            Ok(file)
        };
        let file = open().map_err(|error| failed(path, error))?;
        Ok(Self { is_file: true, ..Self::new(path.to_owned(), Box::new(file)) })
    }

    /// Writes to `sink`, which must be empty or end with a complete line. `name` appears in errors.
    pub fn new(name: PathBuf, sink: Box<dyn Write + Send>) -> Self {
        Self {
            name,
            sink,
            lines: Vec::new(),
            is_enabled: true,
            is_file: false,
            has_changes: false,
            timers: BTreeMap::new(),
        }
    }

    /// Returns the tracer of a node without a trace.
    pub(super) fn disabled() -> Self {
        Self { is_enabled: false, ..Self::new(PathBuf::new(), Box::new(std::io::sink())) }
    }

    pub(super) fn start(&mut self, config: &Config, restored: &Restored, loss: Option<Loss>) {
        if !self.is_enabled {
            return;
        }
        let (config, restored) = (config.clone(), restored.clone());
        self.line(&TraceRecord::Start { config, restored });
        if let Some(loss) = loss {
            self.line(&TraceRecord::Loss(loss));
        }
    }

    pub(super) fn event(&mut self, event: &Event<Bytes>) {
        if !self.is_enabled {
            return;
        }
        self.has_changes |= matches!(event, Event::Flushed { .. });
        self.line(&TraceRecord::Event(event.map(digest)));
    }

    /// Writes an effect before it is executed.
    pub(super) fn effect(&mut self, effect: &Effect<Bytes>) -> Result<(), QuorumError> {
        if !self.is_enabled {
            return Ok(());
        }
        self.has_changes |= matches!(
            effect,
            Effect::WriteElectionState { .. }
                | Effect::Append { .. }
                | Effect::Truncate { .. }
                | Effect::ReplaceLog { .. }
        );
        self.line(&TraceRecord::Effect(effect.map(digest)));
        self.write()
    }

    pub(super) fn timer_set(&mut self, timer: Timer, now: Duration) {
        if self.is_enabled {
            self.timers.insert(timer, now);
        }
    }

    /// Adds how long a timer has lasted that was due `at` a time.
    pub(super) fn timer_expired(&mut self, timer: Timer, at: Duration, now: Duration) {
        let Some(set) = self.timers.remove(&timer) else { return };
        let ms = |time: Duration| time.saturating_sub(set).as_millis() as u64;
        self.line(&TraceRecord::Expired(Expired { timer, due_ms: ms(at), elapsed_ms: ms(now) }));
    }

    /// Completes the trace before a message leaves the node: with the events that have caused it,
    /// and with what is stored.
    pub(super) fn before_message(&mut self, storage: &Storage) -> Result<(), QuorumError> {
        if self.has_changes
            && let Some(stored) = storage.stored()
        {
            self.has_changes = false;
            self.line(&TraceRecord::Stored(stored));
        }
        self.write()
    }

    fn line(&mut self, record: &TraceRecord<u32>) {
        serde_json::to_writer(&mut self.lines, record).expect("a trace record is plain data");
        self.lines.push(b'\n');
    }

    /// Writes the pending lines. Must be called before their effects are visible to others.
    pub(super) fn write(&mut self) -> Result<(), QuorumError> {
        if !self.lines.is_empty() && !process::is_killed() {
            match self.sink.write_all(&self.lines) {
                Err(error) if self.is_file => self.end(&error),
                written => written.map_err(|error| failed(&self.name, error))?,
            }
            self.lines.clear();
        }
        Ok(())
    }

    /// Ends the trace and renames its file, because the next start must not continue an incomplete
    /// one.
    fn end(&mut self, error: &Error) {
        self.sink = Box::new(std::io::sink());
        let name = |number: u32| {
            let mut name = self.name.clone().into_os_string();
            name.push(format!(".{number}"));
            PathBuf::from(name)
        };
        let free = (1..1000).map(name).find(|name| !name.exists()).unwrap_or_default();
        let kept = std::fs::rename(&self.name, &free).map_or(&self.name, |()| &free);
        tracing::error!(
            "Cannot write the trace {}: {error}. It ends here and is now {}; the node continues",
            self.name.display(),
            kept.display()
        );
    }
}

fn failed(trace: &Path, source: Error) -> QuorumError {
    QuorumError::Trace(DiskError { action: "write the trace", path: trace.to_owned(), source })
}

/// Returns the CRC-32C of a batch, which represents its content.
fn digest(batch: &Bytes) -> u32 {
    BatchHeader::parse(batch).map_or(0, |header| header.crc)
}

#[cfg(test)]
mod tests {
    use kraftig_log::{LogConfig, quorum_state};
    use kraftig_spec::types::{DirectoryId, NodeId, Offset, ReplicaKey};

    use super::*;
    use crate::quorum::Voters;

    #[test]
    fn an_unreadable_election_state_is_traced_later() {
        let directory = tempfile::tempdir().unwrap();
        let (log, path) = (directory.path().join("log"), directory.path().join("quorum.jsonl"));
        let local = ReplicaKey { id: NodeId(1), directory: DirectoryId::ABSENT };
        let voters = (local, Voters::fixed(&[local.id].into()));
        let config = LogConfig::metadata(1 << 30, i64::MAX);
        let (storage, _) = Storage::open(&log, config, voters, 0).unwrap();
        let mut tracer = Tracer::open(&path).unwrap();
        tracer.event(&Event::Flushed { end: Offset::ZERO });
        let mut is_traced = || {
            tracer.before_message(&storage).unwrap();
            std::fs::read_to_string(&path).unwrap().contains(r#""record":"stored""#)
        };
        let unreadable = log.join(quorum_state::FILE_NAME);
        std::fs::create_dir(&unreadable).unwrap();
        assert!(!is_traced());
        std::fs::remove_dir(&unreadable).unwrap();
        assert!(is_traced());
    }

    #[test]
    fn failed_write_ends_the_trace() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("quorum.jsonl");
        let mut tracer = Tracer::open(&path).unwrap();
        // A file that is open only for reading cannot be written.
        tracer.sink = Box::new(std::fs::File::open(&path).unwrap());
        for _ in 0..2 {
            tracer.event(&Event::Resign);
            tracer.write().unwrap();
        }
        assert!(!path.exists());
        assert!(directory.path().join("quorum.jsonl.1").exists());
    }
}
