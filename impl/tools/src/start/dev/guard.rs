//! A process that ends what remains of the command when the supervisor ends, even by SIGKILL.

use std::io::{self, Write as _};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use kraftig_host::os;
use rustix::process::{
    Pid, Signal, kill_process, kill_process_group, test_kill_process, test_kill_process_group,
};

/// The time between SIGTERM and SIGKILL.
const GRACE: Duration = Duration::from_secs(3);
const CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// The receivers of a signal.
#[derive(Clone, Copy)]
pub(super) enum Target {
    Process(Pid),
    Group(Pid),
}

impl Target {
    /// Sends a signal, unless the receivers have ended. Stopped ones continue, to handle it.
    pub(super) fn send(self, signal: Signal) {
        for signal in [signal, Signal::CONT] {
            let _ = match self {
                Self::Process(pid) => kill_process(pid, signal),
                Self::Group(pid) => kill_process_group(pid, signal),
            };
        }
    }

    fn exists(self) -> bool {
        match self {
            Self::Process(pid) => test_kill_process(pid).is_ok(),
            Self::Group(pid) => test_kill_process_group(pid).is_ok(),
        }
    }

    fn text(self) -> String {
        match self {
            Self::Process(pid) => format!("process {pid}"),
            Self::Group(pid) => format!("group {pid}"),
        }
    }

    fn parse(text: &str) -> Option<Self> {
        let (kind, id) = text.split_once(' ')?;
        // The group 1 would stand for all processes.
        let pid = Pid::from_raw(id.parse().ok().filter(|id| *id > 1)?)?;
        Some(if kind == "group" { Self::Group(pid) } else { Self::Process(pid) })
    }
}

/// The supervisor's handle. Dropping it ends the target, and waits for that.
pub(super) struct Guard(Child);

impl Guard {
    pub(super) fn spawn() -> io::Result<Self> {
        let mut command = Command::new(os::current_program()?);
        command.args(["dev", "--guard"]).process_group(0);
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().map(Self)
    }

    pub(super) fn watch(&mut self, target: Target) {
        if let Some(input) = &mut self.0.stdin {
            // The command runs even if its guard has been killed.
            let _ = input.write_all(target.text().as_bytes());
        }
    }

    /// Ends the guard without an effect on its target.
    pub(super) fn dismiss(&mut self) {
        let _ = self.0.kill();
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        // This closes its input.
        let _ = self.0.wait();
    }
}

/// The guard's own process. Only the supervisor has the other end of its standard input.
pub(super) fn run() -> io::Result<()> {
    let Some(target) = Target::parse(&io::read_to_string(io::stdin())?) else { return Ok(()) };
    target.send(Signal::TERM);
    let start = Instant::now();
    while target.exists() {
        if start.elapsed() > GRACE {
            target.send(Signal::KILL);
            break;
        }
        sleep(CHECK_INTERVAL);
    }
    Ok(())
}
