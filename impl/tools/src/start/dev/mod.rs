//! `kraftig dev`: runs a temporary node or cluster for test suites in any language.
//!
//! A single node runs in this process. For a cluster, this process is the supervisor: it starts a
//! process for each node, and executes the test's commands, or runs the test itself.

mod cluster;
mod command;
mod console;
mod control;
mod family;
mod guard;
mod member;
mod ports;
mod process;
mod readiness;
mod settings;

use std::ffi::OsString;
use std::io::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, value_parser};
use kraftig_client::HostPort;
use kraftig_server::dev::DevDirectory;
use kraftig_server::{Node, ServerOptions};
use kraftig_spec::sasl::Mechanism;
use kraftig_tools_common::client::address;
use kraftig_tools_common::logging::{self, Logging};
use kraftig_tools_common::output::{Failure, Output, fail};
use kraftig_tools_common::running::{block_on, interrupted};
use rustix::process::{Pid, Signal, getpid, getppid, kill_process};
use serde_json::json;

use super::secured::Secured;
use crate::kafka::server;
use console::Console;
use ports::{HOST, Ports};
use settings::{Settings, Topic, TopicSetting};

#[derive(Args)]
pub(crate) struct Dev {
    /// Run a cluster with this number of brokers. Their ids begin at 1
    #[arg(long, value_name = "N", value_parser = value_parser!(i32).range(1..=100))]
    brokers: Option<i32>,
    /// Run a cluster with this number of controllers. Their ids begin at 101 [default: 1]
    #[arg(long, value_name = "N", value_parser = value_parser!(i32).range(1..=9))]
    controllers: Option<i32>,
    /// Run a cluster with this topic. By default, it has one partition (num.partitions), and a
    /// replica for each broker, but at most 3. Can be repeated
    #[arg(long = "topic", value_name = "NAME[:PARTITIONS[:REPLICAS]]")]
    topics: Vec<Topic>,
    /// A setting of a topic of --topic. Can be repeated
    #[arg(long = "topic-config", value_name = "NAME:KEY=VALUE")]
    topic_configs: Vec<TopicSetting>,
    /// Run a cluster whose clients need TLS, with a certificate of a new CA
    #[arg(long)]
    tls: bool,
    /// Run a cluster whose clients log in as the user kraftig. Without a value, with SCRAM-SHA-512
    #[arg(long, value_name = "MECHANISM", value_parser = mechanism(), ignore_case = true, num_args = 0..=1, default_missing_value = "SCRAM-SHA-512")]
    sasl: Option<Mechanism>,
    /// The port for clients. Further brokers have the ports that follow it [default: free ports]
    #[arg(long, value_parser = value_parser!(u16).range(1..))]
    port: Option<u16>,
    /// Also serve the web page of `kraftig console`, on a free port or at the given address
    #[arg(long, value_name = "HOST:PORT", value_parser = address, num_args = 0..=1, default_missing_value = console::DEFAULT_ADDRESS)]
    console: Option<HostPort>,
    /// A setting of server.properties, for every node. Can be repeated
    #[arg(long = "override", value_name = "KEY=VALUE", value_parser = server::parse_override)]
    overrides: Vec<(String, String)>,
    /// Run the node with this log directory for a supervisor
    #[arg(long, value_name = "DIR", hide = true)]
    member: Option<PathBuf>,
    /// End the command of a supervisor that ends
    #[arg(long, hide = true)]
    guard: bool,
    #[command(flatten)]
    logging: Logging,
    /// A program and its arguments, which run with a cluster
    #[arg(last = true)]
    command: Vec<OsString>,
}

fn mechanism() -> impl TypedValueParser<Value = Mechanism> {
    let names = PossibleValuesParser::new(["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]);
    names.map(|name| Mechanism::find(&name.to_uppercase()).expect("each is a mechanism"))
}

/// Interval of checks whether the parent process has ended.
const PARENT_CHECK_INTERVAL: Duration = Duration::from_millis(100);

impl Dev {
    pub(crate) fn run(self, out: &mut Output) -> Result<ExitCode, Failure> {
        self.logging.prepare();
        let parent = getppid();
        let set: Vec<_> = self.overrides.iter().map(|(key, value)| (&**key, &**value)).collect();
        if let Some(log_dir) = &self.member {
            return member::run(log_dir, &set, &self.logging);
        }
        if self.guard {
            guard::run()?;
            return Ok(ExitCode::SUCCESS);
        }
        if self.command.is_empty() && std::env::args_os().last().is_some_and(|it| it == "--") {
            out.warn("No command follows --, so the cluster runs until it is stopped.");
        }
        let has_nodes = self.brokers.is_some() || self.controllers.is_some();
        let has_topics = !self.topics.is_empty() || !self.topic_configs.is_empty();
        if has_nodes || has_topics || self.tls || self.sasl.is_some() || !self.command.is_empty() {
            let settings = Settings {
                brokers: self.brokers.unwrap_or(1),
                controllers: self.controllers.unwrap_or(1),
                first_port: self.port,
                console: self.console.as_ref(),
                topics: &self.topics,
                topic_configs: &self.topic_configs,
                overrides: &set,
                secured: Secured::create(self.tls.then_some("localhost"), self.sasl)?,
            };
            return match self.command.split_first() {
                Some(command) => block_on(command::run(&settings, command, out)),
                None => supervise(&settings, parent, out),
            };
        }
        self.run_node(&set, parent, out)
    }

    /// Runs a single node in this process.
    fn run_node(
        &self,
        overrides: &[(&str, &str)],
        parent: Option<Pid>,
        out: &Output,
    ) -> Result<ExitCode, Failure> {
        if self.port.is_some() && overrides.iter().any(|(key, _)| *key == "listeners") {
            return fail("--port and --override listeners both set the port. Remove one of them.");
        }
        let _reserved = self.port.map(|port| Ports::reserve(&[(1, port)])).transpose()?;
        let listeners =
            self.port.map(|port| format!("PLAINTEXT://{HOST}:{port},CONTROLLER://{HOST}:0"));
        let mut set = overrides.to_vec();
        set.extend(listeners.as_deref().map(|it| ("listeners", it)));
        let console = self.console.as_ref().map(|at| Console::bind(at, out)).transpose()?;
        let (directory, config) = DevDirectory::create(&set)?;
        self.logging.start("warn", config.node_id);
        end_with(parent);
        server::run(config, ServerOptions::default(), |node| announce(node, &directory, console))
    }
}

/// Runs a cluster until a signal arrives or the parent process ends.
fn supervise(
    settings: &Settings<'_>,
    parent: Option<Pid>,
    out: &Output,
) -> Result<ExitCode, Failure> {
    let parent_ended = async {
        while getppid() == parent {
            tokio::time::sleep(PARENT_CHECK_INTERVAL).await;
        }
        report_end_of_parent();
    };
    block_on(async {
        // Dropping the last future kills the nodes and deletes their directory.
        tokio::select! {
            biased;
            status = interrupted() => Ok(ExitCode::from(status)),
            () = parent_ended => Ok(ExitCode::SUCCESS),
            result = Box::pin(control::serve(settings, out)) => result.map(|()| ExitCode::SUCCESS),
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
                report_end_of_parent();
                return terminate();
            }
        }
    });
}

/// In a step of CI, `kraftig dev &` would otherwise vanish without a trace.
fn report_end_of_parent() {
    logging::warn(
        "kraftig dev ends, because the process that started it has ended. To run a test suite: \
         kraftig dev -- COMMAND. For a node that stays: kraftig quickstart",
    );
}

fn terminate() {
    // A process may always send signals to itself.
    let _ = kill_process(getpid(), Signal::TERM);
}

fn announce(node: &Node, directory: &DevDirectory, console: Option<Console>) {
    let at = |listener: &str| node.address(listener).map(|address| address.to_string());
    let addresses = |listener| at(listener).iter().filter_map(|it| address(it).ok()).collect();
    let line = json!({
        "bootstrap_servers": at("PLAINTEXT"),
        "bootstrap_controllers": at("CONTROLLER"),
        "console": console.map(|it| it.spawn(addresses("PLAINTEXT"), addresses("CONTROLLER"))),
        "cluster_id": directory.cluster_id,
        "directory": directory.path(),
        "pid": std::process::id(),
    });
    if writeln!(std::io::stdout(), "{line}").is_err() {
        // The parent process has ended.
        terminate();
    }
}
