//! The supervisor's handle of one node, across all of its processes.

use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::{env, io};

use kraftig_client::HostPort;
use kraftig_host::os;
use kraftig_tools_common::output::{Failure, fail};
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};
use serde::Serialize;
use serde_json::{Value, json};

use super::ports::HOST;
use super::settings::{NodePorts, role};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum State {
    Running,
    Paused,
    Ended,
}

/// A node. Dropping it kills its process.
pub(super) struct Process {
    pub(super) id: i32,
    pub(super) ports: NodePorts,
    log_dir: PathBuf,
    properties: Vec<(String, String)>,
    /// `None` once the process has been waited for, after which its id may be reused.
    child: Option<Child>,
}

impl Process {
    /// Returns a node that does not run yet.
    pub(super) fn new(
        id: i32,
        ports: NodePorts,
        log_dir: PathBuf,
        properties: Vec<(String, String)>,
    ) -> Self {
        Self { id, ports, log_dir, properties, child: None }
    }

    /// Returns the address for clients.
    pub(super) fn address(&self) -> HostPort {
        HostPort { host: HOST.to_string(), port: self.ports.of_clients }
    }

    pub(super) fn plaintext_address(&self) -> HostPort {
        HostPort { host: HOST.to_string(), port: self.ports.plaintext }
    }

    /// Starts a new process, after killing the previous one. The supervisor's main thread must call
    /// this, because the end of the calling thread resumes a paused node.
    pub(super) fn spawn(&mut self) -> io::Result<()> {
        self.kill();
        let mut command = Command::new(os::current_program()?);
        command.args(["dev", "--member"]).arg(&self.log_dir);
        command
            .args(self.properties.iter().map(|(key, value)| format!("--override={key}={value}")));
        // The user's overrides and log flags. The last value of a key applies.
        command.args(env::args_os().skip(2).take_while(|arg| arg != "--"));
        // A signal for the test's process group must not end the node before its data is deleted.
        command.process_group(0);
        self.child = Some(command.stdin(Stdio::piped()).stdout(Stdio::null()).spawn()?);
        Ok(())
    }

    /// Queries the system, because a node may fail, and a test may send signals itself.
    pub(super) fn state(&mut self) -> State {
        self.child.take_if(|child| matches!(child.try_wait(), Ok(Some(_))));
        let Some(child) = &self.child else { return State::Ended };
        let options = WaitIdOptions::STOPPED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        match waitid(WaitId::Pid(Pid::from_child(child)), options) {
            Ok(Some(_)) => State::Paused,
            Ok(None) | Err(_) => State::Running,
        }
    }

    /// Fails if the node has ended.
    pub(super) fn check_not_ended(&mut self) -> Result<(), Failure> {
        if self.state() == State::Ended {
            return fail(format!(
                "Node {} has ended. If it has failed, the reason is on standard error.",
                self.id
            ));
        }
        Ok(())
    }

    /// Sends a signal, unless the node has ended.
    pub(super) fn signal(&self, signal: Signal) {
        if let Some(child) = &self.child {
            // A child that has not been waited for accepts signals.
            let _ = kill_process(Pid::from_child(child), signal);
        }
    }

    /// Stops all threads of the process, and waits for that.
    pub(super) fn pause(&mut self) -> Result<(), Failure> {
        self.signal(Signal::STOP);
        if let Some(child) = &self.child {
            let options = WaitIdOptions::STOPPED | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
            waitid(WaitId::Pid(Pid::from_child(child)), options)?;
        }
        self.check_not_ended()
    }

    /// Kills the process, and waits for its end.
    pub(super) fn kill(&mut self) {
        self.signal(Signal::KILL);
        if let Some(mut child) = self.child.take() {
            let _ = child.wait();
        }
    }

    /// Returns the node's element of `nodes` in a response.
    pub(super) fn describe(&mut self) -> Value {
        let state = self.state();
        json!({
            "id": self.id,
            "role": role(self.id),
            "address": self.address().to_string(),
            "directory": self.log_dir,
            "state": state,
            "pid": self.child.as_ref().map(Child::id),
        })
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}
