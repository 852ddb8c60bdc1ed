//! A process that ends what remains of the command when the supervisor ends, even by SIGKILL.

use std::io::{self, PipeWriter, Write as _};
use std::os::fd::AsFd as _;
use std::os::unix::process::CommandExt as _;
use std::process::{self, Child, Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use kraftig_host::os;
use rustix::process::Signal;

use super::family::{Family, SharedGroup};

/// The time between SIGTERM and SIGKILL.
const GRACE: Duration = Duration::from_secs(3);
const CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// The supervisor's handle. Dropping it ends the family, and waits for that.
pub(super) struct Guard(Child);

impl Guard {
    pub(super) fn spawn() -> io::Result<Self> {
        let mut command = Command::new(os::current_program()?);
        command.args(["dev", "--guard"]).process_group(0);
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().map(Self)
    }

    /// Starts the command. Its new process tells the guard its id before it executes the program,
    /// because the supervisor may be killed before it learns that id.
    #[allow(unsafe_code, reason = "no safe call runs between fork and exec")]
    pub(super) fn run(
        &self,
        mut command: Command,
        group: Option<&SharedGroup>,
    ) -> io::Result<Child> {
        let input = self.0.stdin.as_ref().ok_or(io::ErrorKind::BrokenPipe)?;
        let mut input = PipeWriter::from(input.as_fd().try_clone_to_owned()?);
        let group = group.map_or_default(SharedGroup::text);
        // SAFETY: the closure neither allocates nor locks. It calls only `getpid` and `write`.
        unsafe { command.pre_exec(move || write!(input, "{} {group}", process::id())) }.spawn()
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        // This closes its input.
        let _ = self.0.wait();
    }
}

/// The guard's own process. The end of the supervisor closes its standard input.
pub(super) fn run() -> io::Result<()> {
    let Some(family) = Family::parse(&io::read_to_string(io::stdin())?) else { return Ok(()) };
    family.send(Signal::TERM);
    let start = Instant::now();
    while family.exists() {
        if start.elapsed() > GRACE {
            family.send(Signal::KILL);
            break;
        }
        sleep(CHECK_INTERVAL);
    }
    Ok(())
}
