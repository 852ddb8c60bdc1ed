//! `kraftig dev`: runs a temporary node or cluster for test suites in any language.
//!
//! A single node runs in this process. For a cluster, this process is the supervisor: it starts a
//! process for each node, and executes the test's commands.

mod cluster;
mod control;
mod member;
mod ports;
mod process;
mod readiness;
mod settings;

use std::io::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, value_parser};
use kraftig_server::dev::DevDirectory;
use kraftig_server::{Node, ServerOptions};
use kraftig_tools_common::logging::Logging;
use kraftig_tools_common::output::{Failure, Output};
use kraftig_tools_common::running::{block_on, interrupted};
use rustix::process::{Pid, Signal, getpid, getppid, kill_process};
use serde_json::json;

use crate::kafka::server;
use settings::{Settings, Topic};

#[derive(Args)]
pub(crate) struct Dev {
    /// Run a cluster with this number of brokers. Their ids begin at 1
    #[arg(long, value_name = "N", value_parser = value_parser!(i32).range(1..=100))]
    brokers: Option<i32>,
    /// Run a cluster with this number of controllers. Their ids begin at 101 [default: 1]
    #[arg(long, value_name = "N", value_parser = value_parser!(i32).range(1..=9))]
    controllers: Option<i32>,
    /// Run a cluster with this topic. Without REPLICAS, it has a replica for each broker, but at
    /// most 3. Can be repeated
    #[arg(long = "topic", value_name = "NAME:PARTITIONS[:REPLICAS]")]
    topics: Vec<Topic>,
    /// Set a key of server.properties, on every node. Can be repeated
    #[arg(long = "override", value_name = "KEY=VALUE", value_parser = server::parse_override)]
    overrides: Vec<(String, String)>,
    /// Run the node with this log directory for a supervisor
    #[arg(long, value_name = "DIR", hide = true)]
    member: Option<PathBuf>,
    #[command(flatten)]
    logging: Logging,
}

/// Interval of checks whether the parent process has ended.
const PARENT_CHECK_INTERVAL: Duration = Duration::from_millis(100);

impl Dev {
    pub(crate) fn run(self, _out: &mut Output) -> Result<ExitCode, Failure> {
        self.logging.prepare();
        let parent = getppid();
        let set: Vec<_> = self.overrides.iter().map(|(key, value)| (&**key, &**value)).collect();
        if let Some(log_dir) = &self.member {
            return member::run(log_dir, &set, &self.logging);
        }
        if self.brokers.is_some() || self.controllers.is_some() || !self.topics.is_empty() {
            let settings = Settings {
                brokers: self.brokers.unwrap_or(1),
                controllers: self.controllers.unwrap_or(1),
                topics: &self.topics,
                overrides: &set,
            };
            return supervise(&settings, parent);
        }
        let (directory, config) = DevDirectory::create(&set)?;
        self.logging.start("warn", config.node_id);
        end_with(parent);
        server::run(config, ServerOptions::default(), |node| announce(node, &directory))
    }
}

/// Runs a cluster until a signal arrives or the parent process ends.
fn supervise(settings: &Settings<'_>, parent: Option<Pid>) -> Result<ExitCode, Failure> {
    let parent_ended = async {
        while getppid() == parent {
            tokio::time::sleep(PARENT_CHECK_INTERVAL).await;
        }
    };
    block_on(async {
        // Dropping the last future kills the nodes and deletes their directory.
        tokio::select! {
            biased;
            status = interrupted() => Ok(ExitCode::from(status)),
            () = parent_ended => Ok(ExitCode::SUCCESS),
            result = Box::pin(control::serve(settings)) => result.map(|()| ExitCode::SUCCESS),
        }
    })
}

/// Stops this process like SIGTERM does when its parent has ended. The signal that Linux offers for
/// this (`PR_SET_PDEATHSIG`) is sent when the parent's thread ends, and test runners have many
/// threads.
fn end_with(parent: Option<Pid>) {
    std::thread::spawn(move || {
        // The first check is delayed as well: before the signal handler is installed, the signal
        // would leave the data behind.
        loop {
            std::thread::sleep(PARENT_CHECK_INTERVAL);
            if getppid() != parent {
                return terminate();
            }
        }
    });
}

fn terminate() {
    // A process may always send signals to itself.
    let _ = kill_process(getpid(), Signal::TERM);
}

fn announce(node: &Node, directory: &DevDirectory) {
    let at = |listener: &str| node.address(listener).map(|address| address.to_string());
    let line = json!({
        "bootstrap_servers": at("PLAINTEXT"),
        "bootstrap_controllers": at("CONTROLLER"),
        "cluster_id": directory.cluster_id,
        "directory": directory.path(),
        "pid": std::process::id(),
    });
    if writeln!(std::io::stdout(), "{line}").is_err() {
        // The parent process has ended.
        terminate();
    }
}
