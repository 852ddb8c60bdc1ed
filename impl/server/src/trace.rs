//! The trace files of a running node, with a JSON object on each line.

use std::fs::{File, OpenOptions};
use std::io::{Error, ErrorKind, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use bytes::{Bytes, BytesMut};
use kraftig_host::process;
use kraftig_host::sync::lock;
use kraftig_log::disk::DiskError;
use kraftig_spec::partition::client_trace;
use kraftig_spec::partition::trace::TraceRecord;
use kraftig_spec::trace::{FORMAT, Line, settings};
use kraftig_spec::types::NodeId;
use kraftig_wire::Message;
use serde::Serialize;

const OF_BROKER: FirstLine = FirstLine {
    whole: "{\"record\":\"partitions\",\"format\":4,\"whole\":true }\n",
    not_whole: "{\"record\":\"partitions\",\"format\":4,\"whole\":false}\n",
    former: Some(&OF_BROKER_IN_FORMAT_3),
};

const OF_BROKER_IN_FORMAT_3: FirstLine = FirstLine {
    whole: "{\"record\":\"partitions\",\"format\":3,\"whole\":true }\n",
    not_whole: "{\"record\":\"partitions\",\"format\":3,\"whole\":false}\n",
    former: Some(&FirstLine {
        whole: "{\"record\":\"partitions\",\"format\":2,\"whole\":true }\n",
        not_whole: "{\"record\":\"partitions\",\"format\":2,\"whole\":false}\n",
        former: Some(&FirstLine {
            whole: "{\"record\":\"partitions\",\"format\":1,\"whole\":true }\n",
            not_whole: "{\"record\":\"partitions\",\"format\":1,\"whole\":false}\n",
            former: None,
        }),
    }),
};

/// The trace of a broker ([`kraftig_spec::trace`]), if enabled.
#[derive(Clone, Debug, Default)]
pub(crate) struct BrokerTrace(Option<Arc<TraceFile>>);

impl BrokerTrace {
    /// Opens the trace at `path` or creates it, and records the start of the node.
    pub(crate) fn open(path: &Path, node: NodeId) -> Result<Self, DiskError> {
        let (file, is_whole) = TraceFile::open(path, OF_BROKER)?;
        let gap = (!is_whole).then_some(TraceRecord::Gap);
        let start = gap.into_iter().chain([TraceRecord::Start { node }]).map(Line::Partition);
        file.write(start.chain([Line::Format(FORMAT)]));
        Ok(Self(Some(Arc::new(file))))
    }

    pub(crate) fn is_enabled(&self) -> bool {
        self.0.is_some()
    }

    /// Writes a line. Without a trace, `line` is not called.
    pub(crate) fn write(&self, line: impl FnOnce() -> Line) {
        self.write_all(|| [line()]);
    }

    /// Writes a line of the lifecycle. Without a trace, `line` is not called.
    pub(crate) fn lifecycle(&self, line: impl FnOnce() -> kraftig_spec::broker::trace::Line) {
        self.write(|| Line::Lifecycle(line()));
    }

    /// Writes a line about a message for the replicas. Without a trace, `line` is not called.
    pub(crate) fn write_client(&self, line: impl FnOnce() -> client_trace::Line) {
        self.write(|| Line::Client(line()));
    }

    /// Writes a line about transactions. Without a trace, `line` is not called.
    pub(crate) fn write_transaction(
        &self,
        line: impl FnOnce() -> kraftig_spec::transaction::trace::Line,
    ) {
        self.write(|| Line::Transaction(line()));
    }

    /// Writes a line about settings. Without a trace, `line` is not called.
    pub(crate) fn write_settings(&self, line: impl FnOnce() -> settings::Line) {
        self.write(|| Line::Settings(line()));
    }

    /// Writes lines without others in between. Without a trace, `lines` is not called.
    pub(crate) fn write_all<L: IntoIterator<Item = Line>>(&self, lines: impl FnOnce() -> L) {
        if let Some(file) = &self.0 {
            file.write(lines());
        }
    }
}

/// Returns the body of a message for a line.
pub(crate) fn encoded(message: &impl Message, version: i16) -> Option<Bytes> {
    let mut body = BytesMut::new();
    message.encode(&mut body, version).ok()?;
    Some(body.freeze())
}

/// The first line of a trace, in two variants of the same length.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FirstLine {
    /// While the trace is complete.
    pub(crate) whole: &'static str,
    /// After a failed write. It replaces the other variant in place, which needs no disk space.
    pub(crate) not_whole: &'static str,
    /// The first line of an older format whose lines are valid in this format, too. Such a trace is
    /// continued. It has the same length.
    pub(crate) former: Option<&'static Self>,
}

/// A trace.
#[derive(Debug)]
pub(crate) struct TraceFile {
    path: PathBuf,
    first: FirstLine,
    /// `None` after a failed write.
    sink: Mutex<Option<Sink>>,
}

#[derive(Debug)]
struct Sink {
    file: File,
    /// The end of the last complete line.
    end: u64,
    /// The buffer for lines.
    lines: Vec<u8>,
}

impl TraceFile {
    /// Opens the trace at `path`, or creates it. Also returns whether it is complete.
    pub(crate) fn open(path: &Path, first: FirstLine) -> Result<(Self, bool), DiskError> {
        let (sink, is_whole) = Sink::open(path, first).map_err(|source| DiskError {
            action: "write the trace",
            path: path.to_owned(),
            source,
        })?;
        Ok((Self { path: path.to_owned(), first, sink: Mutex::new(Some(sink)) }, is_whole))
    }

    /// Writes lines and waits until they are in the file, so that effects become visible only after
    /// their trace. If a write fails, only the trace ends.
    pub(crate) fn write<T: Serialize>(&self, records: impl IntoIterator<Item = T>) {
        if process::is_killed() {
            return;
        }
        let mut guard = lock(&self.sink);
        let Some(sink) = &mut *guard else { return };
        if let Err(error) = sink.write(records, self.first.not_whole) {
            tracing::error!(
                "Cannot write the trace {}: {error}. The trace ends here; the node continues",
                self.path.display()
            );
            *guard = None;
        }
    }
}

impl Sink {
    fn open(path: &Path, first: FirstLine) -> Result<(Self, bool), Error> {
        let FirstLine { whole, not_whole, former } = first;
        let mut options = OpenOptions::new();
        let mut file =
            options.mode(0o600).read(true).write(true).create(true).truncate(false).open(path)?;
        let mut found = Vec::new();
        (&file).take(whole.len() as u64).read_to_end(&mut found)?;
        let formats = || std::iter::successors(former, |format| format.former);
        for former in formats() {
            for (before, now) in [(former.whole, whole), (former.not_whole, not_whole)] {
                if found == before.as_bytes() {
                    file.write_all_at(now.as_bytes(), 0)?;
                    found = now.into();
                }
            }
        }
        let is_torn = |line: &str| found.len() < line.len() && line.as_bytes().starts_with(&found);
        if is_torn(whole) || formats().any(|former| is_torn(former.whole)) {
            file.set_len(0)?;
            file.write_all_at(whole.as_bytes(), 0)?;
            found = whole.into();
        }
        let is_whole = found == whole.as_bytes();
        if !is_whole && found != not_whole.as_bytes() {
            let why = "is another file, and nothing is appended to it; name a new directory";
            return Err(Error::new(ErrorKind::InvalidInput, why));
        }
        let mut end = file.seek(SeekFrom::End(0))?;
        let mut last = [0];
        file.read_exact_at(&mut last, end - 1)?;
        if last != *b"\n" {
            // The last line is incomplete after a crash. Terminate it.
            file.write_all(b"\n")?;
            end += 1;
        }
        Ok((Self { file, end, lines: Vec::new() }, is_whole))
    }

    fn write<T: Serialize>(
        &mut self,
        records: impl IntoIterator<Item = T>,
        not_whole: &str,
    ) -> Result<(), Error> {
        self.lines.clear();
        for record in records {
            serde_json::to_writer(&mut self.lines, &record)?;
            self.lines.push(b'\n');
        }
        let written = self.file.write_all(&self.lines);
        if written.is_err() {
            // Remove the incomplete line, if the disk allows it.
            let _ = self.file.set_len(self.end);
            let _ = self.file.write_all_at(not_whole.as_bytes(), 0);
        }
        self.end += self.lines.len() as u64;
        written
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST: FirstLine = FirstLine {
        whole: "{\"whole\":true }\n",
        not_whole: "{\"whole\":false}\n",
        former: Some(&FirstLine {
            whole: "{\"WHOLE\":true }\n",
            not_whole: "{\"WHOLE\":false}\n",
            former: None,
        }),
    };

    #[test]
    fn failed_write_ends_the_trace() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("trace");
        let (trace, is_whole) = TraceFile::open(&path, FIRST).unwrap();
        assert!(is_whole);
        trace.write([1, 2]);
        // A file that is open only for reading cannot be written either.
        let read_only = File::open(&path).unwrap();
        let writable = trace
            .sink
            .lock()
            .unwrap()
            .as_mut()
            .map(|it| std::mem::replace(&mut it.file, read_only));
        trace.write([3]);
        assert!(trace.sink.lock().unwrap().is_none());
        trace.write([4]);
        // The same happens if the file is writable but the disk is full.
        writable.unwrap().write_all_at(FIRST.not_whole.as_bytes(), 0).unwrap();

        let (trace, is_whole) = TraceFile::open(&path, FIRST).unwrap();
        assert!(!is_whole);
        trace.write([5]);
        let text = std::fs::read_to_string(&path).unwrap();
        assert_eq!(text, "{\"whole\":false}\n1\n2\n5\n");
    }

    #[test]
    fn a_trace_of_a_former_format_is_continued() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("trace");
        for (before, after, is_whole) in [
            ("{\"WHOLE\":true }\n1\n", "{\"whole\":true }\n1\n2\n", true),
            ("{\"WHOLE\":false}\n1\n", "{\"whole\":false}\n1\n2\n", false),
            ("{\"WHO", "{\"whole\":true }\n2\n", true),
        ] {
            std::fs::write(&path, before).unwrap();
            let (trace, was_whole) = TraceFile::open(&path, FIRST).unwrap();
            assert_eq!(was_whole, is_whole, "{before}");
            trace.write([2]);
            assert_eq!(std::fs::read_to_string(&path).unwrap(), after);
        }
    }

    #[test]
    fn nothing_is_appended_to_other_files() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("file");
        std::fs::write(&path, "something").unwrap();
        let error = TraceFile::open(&path, FIRST).unwrap_err();
        assert!(error.to_string().contains("is another file"), "{error}");
        assert_eq!(std::fs::read(&path).unwrap(), b"something");
    }
}
