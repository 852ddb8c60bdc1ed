//! A process that ends what remains of the command when the supervisor ends, even by SIGKILL.

use std::io::{self, Write as _};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use kraftig_host::os;
use rustix::process::Signal;

use super::family::Family;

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

    pub(super) fn watch(&mut self, family: &Family) {
        if let Some(input) = &mut self.0.stdin {
            // The command runs even if its guard has been killed.
            let _ = input.write_all(family.text().as_bytes());
        }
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
