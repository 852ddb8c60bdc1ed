//! The lines of a node's traces.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

use crate::ReplayError;
use crate::repair::tampered::read_notes;

/// A trace: its text, and its name for reports.
pub struct Trace {
    name: PathBuf,
    text: Box<dyn BufRead>,
    /// The number of bytes that were read.
    position: u64,
    /// The files that a test has damaged, each with the length of the trace at that time.
    tampered: VecDeque<(u64, PathBuf)>,
}

impl Trace {
    /// Creates a trace that is not in a file.
    pub fn new(name: impl Into<PathBuf>, text: impl BufRead + 'static) -> Self {
        Self { name: name.into(), text: Box::new(text), position: 0, tampered: VecDeque::new() }
    }

    /// Opens traces in files.
    pub fn files(files: &[PathBuf]) -> Result<Vec<Self>, ReplayError> {
        let open = |path: &PathBuf| {
            let file = File::open(path).map_err(|error| ReplayError::Read(path.clone(), error))?;
            Ok(Self {
                tampered: read_notes(path)?,
                ..Self::new(path.clone(), BufReader::new(file))
            })
        };
        files.iter().map(open).collect()
    }
}

/// Reads the lines of several traces in order.
pub struct Lines {
    traces: VecDeque<Trace>,
    /// The number of lines read from the first trace.
    read: u64,
    /// The files that were damaged before the last line. The reader removes them.
    pub tampered: Vec<PathBuf>,
}

impl Lines {
    pub fn new(traces: Vec<Trace>) -> Self {
        Self { traces: traces.into(), read: 0, tampered: Vec::new() }
    }

    /// Returns the trace and the number of the last line, counted from 1.
    pub(crate) fn place(&self) -> (PathBuf, u64) {
        (self.traces.front().map_or_default(|trace| trace.name.clone()), self.read)
    }

    pub fn read_line(&mut self) -> Result<Option<Vec<u8>>, ReplayError> {
        while let Some(trace) = self.traces.front_mut() {
            let position = trace.position;
            while let Some((_, file)) = trace.tampered.pop_front_if(|(at, _)| *at <= position) {
                self.tampered.push(file);
            }
            let mut line = Vec::new();
            let read = trace.text.read_until(b'\n', &mut line);
            if read.map_err(|error| ReplayError::Read(trace.name.clone(), error))? > 0 {
                self.read += 1;
                trace.position += line.len() as u64;
                return Ok(Some(line));
            }
            if self.traces.len() == 1 {
                break;
            }
            self.traces.pop_front();
            self.read = 0;
        }
        Ok(None)
    }
}

/// Returns whether a file begins with `start`.
pub(crate) fn begins_with(path: &Path, start: &str) -> Result<bool, ReplayError> {
    let failed = |error| ReplayError::Read(path.to_owned(), error);
    let mut first = Vec::new();
    let file = File::open(path).map_err(failed)?;
    file.take(start.len() as u64).read_to_end(&mut first).map_err(failed)?;
    Ok(first == start.as_bytes())
}
