//! `kraftig dev -- COMMAND`: runs a cluster for as long as a command.

use std::ffi::OsString;
use std::fs::File;
use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::process::{Command, ExitCode};
use std::task::Poll;

use kraftig_host::os;
use kraftig_tools_common::environment::{BOOTSTRAP_SERVER, COMMAND_CONFIG};
use kraftig_tools_common::output::{Failure, Output};
use rustix::process::{Pid, Signal};
use tokio::signal::unix::{self, SignalKind};

use super::cluster::Cluster;
use super::family::{Family, SharedGroup};
use super::guard::Guard;
use super::settings::{Settings, is_broker};

/// As in a shell: the exit status after a signal is this plus its number.
const SIGNALED: u8 = 128;
const NOT_EXECUTABLE: u8 = 126;
const NOT_FOUND: u8 = 127;
/// The variable with the JSON that describes the cluster.
const DESCRIPTION: &str = "KRAFTIG_DEV";

/// Starts a cluster, runs a program with its arguments, and returns its exit status.
pub(super) async fn run(
    settings: &Settings<'_>,
    (program, arguments): (&OsString, &[OsString]),
    out: &Output,
) -> Result<ExitCode, Failure> {
    let mut signals = Signals::receive()?;
    let started = tokio::select! {
        biased;
        signal = signals.next() => Err(signal),
        cluster = Box::pin(Cluster::start(settings, out)) => Ok(cluster?),
    };
    let mut cluster = match started {
        Ok(cluster) => cluster,
        Err(signal) => return Ok(after(signal.as_raw())),
    };
    if let Some(url) = &cluster.console {
        out.warn(format!("The console is at {url}"));
    }
    let (servers, [client_file, kcat_file]) =
        (cluster.bootstrap(is_broker), cluster.client_files());
    let mut command = Command::new(program);
    command
        .args(arguments)
        .env("KAFKA_BOOTSTRAP_SERVERS", &servers)
        .env(BOOTSTRAP_SERVER, &servers);
    command.env(COMMAND_CONFIG, client_file).env("KCAT_CONFIG", kcat_file);
    let description = cluster.describe().to_string();
    command.env(DESCRIPTION, &description);
    // In a group of its own, it could not use a terminal.
    let has_terminal = File::open("/dev/tty").is_ok();
    if !has_terminal {
        command.process_group(0);
    }

    let group = has_terminal.then(|| SharedGroup::current(format!("{DESCRIPTION}={description}")));
    let (guard, mut ended) = (Guard::spawn()?, unix::signal(SignalKind::child())?);
    let mut child = match guard.run(command, group.as_ref()) {
        Ok(child) => child,
        Err(error) => {
            out.warn(format!("Cannot run {}: {error}", program.display()));
            let is_missing = error.kind() == ErrorKind::NotFound;
            return Ok(if is_missing { NOT_FOUND } else { NOT_EXECUTABLE }.into());
        }
    };
    let family = Family::new(Pid::from_child(&child), group);
    let status = loop {
        if let Some(status) = child.try_wait()? {
            break status;
        }
        tokio::select! {
            _ = ended.recv() => {}
            signal = signals.next() => {
                // A second Ctrl-C makes most test runners skip their clean-up.
                let is_typed = [Signal::INT, Signal::QUIT].contains(&signal) && os::is_from_terminal();
                if !(has_terminal && is_typed) {
                    family.send(signal);
                }
            }
        }
    };
    drop((guard, cluster));
    Ok(status.signal().map_or_else(|| ExitCode::from(status.code().unwrap_or(1) as u8), after))
}

/// Returns the exit status after a signal. Nothing must remain to be cleaned up.
fn after(signal: i32) -> ExitCode {
    // A shell continues its script after Ctrl-C, unless that signal has ended its child.
    if signal == Signal::INT.as_raw() {
        os::end_by_signal(signal);
    }
    ExitCode::from(SIGNALED.wrapping_add(signal as u8))
}

/// The signals that are passed on to the command.
struct Signals(Vec<(Signal, unix::Signal)>);

impl Signals {
    fn receive() -> io::Result<Self> {
        let mut streams = Vec::new();
        let optional = [Signal::HUP, Signal::QUIT, Signal::USR1, Signal::USR2];
        // The command inherits an ignored signal, for example under `nohup`.
        let optional = optional.into_iter().filter(|it| !os::is_signal_ignored(it.as_raw()));
        for signal in [Signal::INT, Signal::TERM].into_iter().chain(optional) {
            if [Signal::INT, Signal::QUIT].contains(&signal) {
                os::note_senders_of(signal.as_raw());
            }
            streams.push((signal, unix::signal(SignalKind::from_raw(signal.as_raw()))?));
        }
        os::mark_signals_handled();
        Ok(Self(streams))
    }

    async fn next(&mut self) -> Signal {
        poll_fn(|context| {
            let mut streams = self.0.iter_mut();
            let found = streams
                .find_map(|(signal, it)| it.poll_recv(context).is_ready().then_some(*signal));
            found.map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }
}
