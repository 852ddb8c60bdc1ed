//! The limits that end a run which would never end by itself. None of them depends on the load of
//! the machine.

use std::fs;
use std::path::PathBuf;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Far more than a run needs without optimization.
const CPU_SECONDS: u64 = 120;
/// Far more than one step needs, in the kernel's ticks of 10 ms.
const STEP_CPU_TICKS: u64 = 300;
const MEMORY_BYTES: u64 = 4 << 30;
const TRACE_BYTES: u64 = 256 << 20;
/// The number of consecutive samples in which a thread must sleep to count as blocked.
const BLOCKED_SAMPLES: u32 = 10;

/// Limits this process. Lower limits remain.
pub(super) fn apply() {
    let limits = [
        (Resource::Cpu, CPU_SECONDS),
        (Resource::Data, MEMORY_BYTES),
        (Resource::Fsize, TRACE_BYTES),
        (Resource::Core, 0),
    ];
    for (resource, limit) in limits {
        let old = getrlimit(resource);
        let current = Some(old.current.map_or(limit, |current| current.min(limit)));
        let _ = setrlimit(resource, Rlimit { current, ..old });
    }
}

/// Returns the limit whose excess the kernel reports with this signal.
pub(super) fn exceeded(signal: i32) -> Option<String> {
    match signal {
        libc::SIGXCPU => Some(format!("the run has not ended after {CPU_SECONDS} s of CPU time")),
        libc::SIGXFSZ => Some(format!("a trace has grown to {} MiB", TRACE_BYTES >> 20)),
        _ => None,
    }
}

/// Returns the number of threads of this process.
pub(super) fn threads() -> usize {
    fs::read_dir("/proc/self/task").map_or(0, Iterator::count)
}

/// Detects that the thread of a run spins within one step, or waits for a lock. No other thread
/// would ever release that, and the wait uses no CPU time.
pub(super) struct Watchdog {
    status_file: Option<PathBuf>,
    last_status: String,
    equal_samples: u32,
    /// The last number of steps, and the CPU time of the first sample that had it.
    last_step: Option<(u64, u64)>,
}

impl Watchdog {
    /// Returns one for the calling thread.
    pub(super) fn of_this_thread() -> Self {
        let status_file = fs::canonicalize("/proc/thread-self/status").ok();
        Self { status_file, last_status: String::new(), equal_samples: 0, last_step: None }
    }

    /// Takes a sample. Returns whether the thread has used too much CPU time since the number of
    /// its `steps` has changed.
    pub(super) fn is_spinning(&mut self, steps: u64) -> bool {
        let Some(ticks) = self.cpu_ticks() else { return false };
        self.last_step.take_if(|(last, _)| *last != steps);
        ticks - self.last_step.get_or_insert((steps, ticks)).1 >= STEP_CPU_TICKS
    }

    /// Returns the sum of `utime` and `stime`, the fields 14 and 15 in `proc_pid_stat(5)`.
    fn cpu_ticks(&self) -> Option<u64> {
        let stat = fs::read_to_string(self.status_file.as_ref()?.with_file_name("stat")).ok()?;
        // The second field is the name in parentheses, which may contain spaces.
        let times = stat.rsplit_once(')')?.1.split_whitespace().skip(11).take(2);
        times.map(|ticks| ticks.parse::<u64>().ok()).sum()
    }

    /// Takes a sample. Returns whether the thread has slept without interruption during the last
    /// ones. A thread that waits for a processor or for a disk does not sleep in this sense.
    pub(super) fn is_blocked(&mut self) -> bool {
        let status = self.status_file.as_ref().and_then(|file| fs::read_to_string(file).ok());
        let lines = status.as_deref().unwrap_or_default().lines();
        let status: String = lines
            .filter(|line| line.starts_with("State:") || line.contains("ctxt_switches"))
            .collect();
        let has_slept = status.contains("(sleeping)") && status == self.last_status;
        self.equal_samples = if has_slept { self.equal_samples + 1 } else { 0 };
        self.last_status = status;
        self.equal_samples >= BLOCKED_SAMPLES
    }
}
