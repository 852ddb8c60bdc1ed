//! One run in a child process, as its parent sees it.
//!
//! A run needs a process of its own, because the server has statics, a known bug is enabled for a
//! whole process, and a run may abort or never end. The child reads its [`Job`] from the standard
//! input, writes its log to the standard error, and its [`Run`] to the standard output.

use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Output, Stdio};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::bug::Bug;
use super::failure::{Failure, Rule};
use super::limits;
use super::logs::LogLevel;
use super::rules::Rules;
use crate::cluster::plan::Plan;

/// A file system in memory.
const SHARED_MEMORY: &str = "/dev/shm";
/// The free space that it needs. In a container it is often too small for many runs at once.
const MIN_SHARED_MEMORY_BYTES: u64 = 1 << 30;

/// The input of a child.
#[derive(Serialize, Deserialize)]
pub(super) struct Job {
    pub(super) plan: Plan,
    pub(super) bug: Option<Bug>,
    /// Traces are always replayed. A node that writes them takes other steps, so the same plan
    /// results in another run without them.
    pub(super) traces: Option<TraceDirectory>,
    /// Without a level, no message is formatted.
    pub(super) log_level: Option<LogLevel>,
}

/// The directory below which the nodes write their traces.
#[derive(Clone, Serialize, Deserialize)]
pub(super) enum TraceDirectory {
    /// The child creates it, and removes it at its end.
    Temporary(PathBuf),
    Kept(PathBuf),
}

impl TraceDirectory {
    pub(super) fn temporary() -> Self {
        let has_space = rustix::fs::statvfs(SHARED_MEMORY)
            .is_ok_and(|it| it.f_bavail.saturating_mul(it.f_frsize) >= MIN_SHARED_MEMORY_BYTES);
        let parent = if has_space { SHARED_MEMORY.into() } else { std::env::temp_dir() };
        let name = format!("kraftig-simulate-{}-{:x}", std::process::id(), fastrand::u64(..));
        Self::Temporary(parent.join(name))
    }

    pub(super) fn path(&self) -> &Path {
        let (Self::Temporary(path) | Self::Kept(path)) = self;
        path
    }

    pub(super) fn remove_if_temporary(&self) {
        if let Self::Temporary(path) = self {
            let _ = std::fs::remove_dir_all(path);
        }
    }
}

/// The output of a child.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Run {
    pub(super) simulated: Duration,
    /// The faults that have struck, with their times. They are unknown after an abort.
    pub(super) faults: Option<Vec<(Duration, String)>>,
    pub(super) counts: BTreeMap<String, u64>,
    /// What the replay has checked, by subject.
    pub(super) checked: BTreeMap<String, u64>,
    pub(super) rules: Rules,
    /// The one that is closest to the cause comes first.
    pub(super) failures: Vec<Failure>,
    /// The messages of all nodes and clients.
    #[serde(skip)]
    pub(super) log: String,
}

impl Run {
    /// Returns a run of which only the failure is known.
    pub(super) fn failed(failure: Failure) -> Self {
        Self { failures: vec![failure], ..Self::default() }
    }

    /// Returns its failure of the same kind as `other`.
    pub(super) fn failure_like(&self, other: &Failure) -> Option<&Failure> {
        self.failures.iter().find(|failure| failure.kind() == other.kind())
    }
}

impl Job {
    /// Runs it in a child process. An error is one of the simulator, and says nothing of the seed.
    pub(super) fn run(&self) -> Result<Run, String> {
        let output = self.output();
        // A child that was killed could not.
        self.traces.iter().for_each(TraceDirectory::remove_if_temporary);
        let seed = self.plan.seed;
        let Output { status, stdout, stderr } =
            output.map_err(|error| format!("cannot start a process for seed {seed}: {error}"))?;
        let log = String::from_utf8_lossy(&stderr).into_owned();
        let run = if status.success() {
            let last_line = stdout.rsplit(|byte| *byte == b'\n').next().unwrap_or_default();
            serde_json::from_slice(last_line).unwrap_or_else(|_| Run::failed(killed(status, &log)))
        } else if status.code() == Some(2) {
            let why = log.lines().last().unwrap_or_default();
            return Err(format!("seed {seed}: {}", why.trim_start_matches("kraftig-simulate: ")));
        } else {
            Run::failed(killed(status, &log))
        };
        Ok(Run { log, ..run })
    }

    fn output(&self) -> io::Result<Output> {
        let line = serde_json::to_string(self)?;
        // This path remains valid if a build replaces the executable.
        let mut child = Command::new("/proc/self/exe")
            .arg0("kraftig-simulate")
            .arg("--child")
            // Ctrl-C ends only the parent. The child then removes its temporary files.
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?;
        // It stays open, because the child ends when it is closed.
        let mut stdin = child.stdin.take().expect("it is a pipe");
        // If the child has ended already, its status has the reason.
        let _ = stdin.write_all((line + "\n").as_bytes());
        child.wait_with_output()
    }
}

/// Explains why a child has ended without a result.
fn killed(status: ExitStatus, log: &str) -> Failure {
    if let Some(why) = status.signal().and_then(limits::exceeded) {
        return Failure::of_process(Rule::TimePasses, why);
    }
    let last = log.lines().last().map_or_default(|line| format!(", after: {line}"));
    Failure::of_process(Rule::NoAbort, format!("the process has ended with {status}{last}"))
}
