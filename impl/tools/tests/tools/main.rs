//! Calls the commands of `kraftig` as a user does, most of them with a running node.

mod acls;
mod brokers;
mod client_metrics;
mod configs;
mod console;
mod console_consumer;
mod consumer_groups;
mod delays;
mod dev;
mod dump_log;
mod json;
mod metadata_shell;
mod performance;
mod quickstart;
mod reassign_partitions;
mod records;
mod recover;
mod reset;
mod running;
mod samples;
mod share_groups;
mod storage;
mod streams_groups;
mod topics;
mod transactions;

use std::process::{Command, Output};

use kraftig_server::dev::DevNode;

/// A running node.
struct Node(DevNode);

impl Node {
    fn start() -> Self {
        Self(DevNode::start(&[]).unwrap())
    }

    /// Calls a tool for this node: its name, then its flags. Returns the standard output and the
    /// exit status.
    fn run(&self, call: &str) -> (String, i32) {
        let address = self.0.bootstrap_servers();
        let (name, flags) = call.split_once(' ').unwrap_or((call, ""));
        let flags = flags.split(' ').filter(|flag| !flag.is_empty());
        let output = kraftig(&[name, "--bootstrap-server", &address], flags);
        (String::from_utf8(output.stdout).unwrap(), output.status.code().unwrap())
    }
}

fn kraftig<'a>(command: &[&str], flags: impl IntoIterator<Item = &'a str>) -> Output {
    let mut program = Command::new(env!("CARGO_BIN_EXE_kraftig"));
    program.args(command).args(flags).output().unwrap()
}
