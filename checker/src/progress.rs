//! Prints the progress of a search to standard error.

use std::io::{IsTerminal, Write as _};
use std::time::{Duration, Instant};

use kraftig_engine::Progress;

use crate::capacity::Capacity;
use crate::report::{grouped, per_second};

/// Clears the current line of a terminal.
const CLEAR_LINE: &str = "\r\x1b[2K";

/// Prints the progress once a second.
pub(crate) struct ProgressReporter {
    started: Instant,
    last_report: Instant,
    is_terminal: bool,
    has_warned: bool,
}

impl ProgressReporter {
    pub(crate) fn new() -> Self {
        let (started, is_terminal) = (Instant::now(), std::io::stderr().is_terminal());
        Self { started, last_report: started, is_terminal, has_warned: false }
    }

    /// Prints a line if one is due. `line` receives the elapsed time in seconds.
    pub(crate) fn report(&mut self, line: impl FnOnce(f64) -> String) {
        if self.last_report.elapsed() < Duration::from_secs(1) {
            return;
        }
        self.last_report = Instant::now();
        let line = line(self.started.elapsed().as_secs_f64());
        let mut stderr = std::io::stderr();
        let _ = if self.is_terminal {
            write!(stderr, "{CLEAR_LINE}{line}").and_then(|()| stderr.flush())
        } else {
            writeln!(stderr, "{line}")
        };
    }

    /// Reports the progress of a search, and warns once if it will not fit into the memory.
    pub(crate) fn report_search(&mut self, progress: &Progress, capacity: &Capacity) {
        if !self.has_warned
            && let Some(warning) = capacity.warning(progress)
        {
            self.has_warned = true;
            self.clear_line();
            let _ = writeln!(std::io::stderr(), "warning: {warning}");
        }
        self.report(|seconds| {
            let (unique, waiting) = (progress.unique as u64, grouped(progress.waiting as u64));
            let (states, rate) = (grouped(unique), grouped(per_second(unique, seconds)));
            let level = progress.level;
            format!("depth {level}: {states} states, {waiting} left in this level, {rate}/s")
        });
    }

    /// Returns the elapsed time in seconds.
    pub(crate) fn done(self) -> f64 {
        self.clear_line();
        self.started.elapsed().as_secs_f64()
    }

    fn clear_line(&self) {
        if self.is_terminal {
            let _ = write!(std::io::stderr(), "{CLEAR_LINE}");
        }
    }
}
