//! The command line: Kafka's commands and flags in one program.

mod arguments;
mod completions;
mod connection;
mod foreign_flags;
mod help;
mod successors;
mod wrong_call;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::error::ErrorKind;
use clap::{CommandFactory, FromArgMatches as _, Parser, Subcommand};
use kraftig_record_tools::{console_consumer, console_producer, dump_log};
use kraftig_tools_common::environment::{BOOTSTRAP_SERVER, DEFAULT_ADDRESS, is_script};
use kraftig_tools_common::logging;
use kraftig_tools_common::output::{Failure, Output};
use tracing::Level;

use crate::kafka::{self, features, install_tools, metadata_quorum, names, server, storage};
use crate::operate::{console, migration, quorum, status, troubleshoot};
use crate::start::{container, dev, playground, quickstart};
use arguments::{Translated, environment};
use connection::Call;

/// An Apache Kafka 4.4 node: broker, controller, or both.
#[derive(Parser)]
#[command(name = "kraftig", version = crate::RELEASE, after_help = EXAMPLES)]
pub(crate) struct Cli {
    #[command(subcommand)]
    command: Command,
}

const EXAMPLES: &str = "\
From nothing to a node:
  kraftig quickstart

Records, in another terminal:
  seq 10 | kraftig produce numbers
  kraftig consume numbers --last 3

A node with a configuration of your own, as with Kafka's scripts:
  kraftig storage format --cluster-id $(kraftig storage random-uuid) --config config/combined.properties
  kraftig server start config/combined.properties

A topic, with the flags of kafka-topics.sh:
  kraftig topics --create --topic greetings --partitions 3

Tools contact the cluster of -b (--bootstrap-server), or else bootstrap.servers in the file of -c
(--command-config), or else localhost:9092, except to delete something. Two variables replace the flags:
  export KRAFTIG_BOOTSTRAP_SERVER=localhost:9092 KRAFTIG_COMMAND_CONFIG=client.properties";

#[derive(Subcommand)]
enum Command {
    Produce(console_producer::Produce),
    Consume(console_consumer::Consume),
    /// Format and inspect the directories of a node (kafka-storage.sh)
    #[command(subcommand)]
    Storage(storage::Storage),
    /// Start and stop nodes (kafka-server-start.sh, kafka-server-stop.sh)
    #[command(subcommand)]
    Server(server::Server),
    /// Show whether a cluster is healthy, and the next command for each problem
    ///
    /// Checks the quorum, every broker, partitions, reassignments, disks, the lag of groups and
    /// hanging transactions, as far as the user may see them. It also works with Kafka's brokers,
    /// and ends within 3 s. The exit status is 0 if there is no problem, else 1.
    #[command(after_help = "\
Examples:
  kraftig status
  kraftig status -b broker1:9092,broker2:9092 --command-config client.properties --watch")]
    Status(status::Status),
    /// Print the remedy for a problem, from the manual
    ///
    /// `kraftig status` names the section for each problem. Without one, lists the sections.
    #[command(after_help = "\
Example:
  kraftig troubleshoot a-disk-is-full")]
    Troubleshoot(troubleshoot::Troubleshoot),
    /// Print the contents of log files (kafka-dump-log.sh)
    ///
    /// The output is that of Kafka's tool. Inconsistencies between a file and its log are reported
    /// on standard error, and do not change the exit status.
    #[command(after_help = "\
Examples:
  kraftig dump-log --files /data/orders-0/00000000000000000000.log --print-data-log
  kraftig dump-log --files /data/__cluster_metadata-0/00000000000000000000.log --cluster-metadata-decoder")]
    DumpLog(dump_log::DumpLog),
    /// Describe and change the metadata quorum (kafka-metadata-quorum.sh)
    ///
    /// The output is that of Kafka's tool.
    MetadataQuorum(metadata_quorum::MetadataQuorum),
    /// Describe and change the levels of the cluster's features (kafka-features.sh)
    ///
    /// The output is that of Kafka's tool.
    Features(features::Features),
    #[command(flatten)]
    Tool(Box<kafka::Tool>),
    /// Create links with the names of Kafka's scripts to this program, such as kafka-topics.sh
    ///
    /// The program then behaves like the script. Files that are not links to kraftig are never
    /// replaced.
    #[command(after_help = "\
Examples:
  kraftig install-tools /usr/local/bin
  kraftig install-tools kafka --with-config")]
    InstallTools(install_tools::InstallTools),
    /// Print a script that completes the commands and flags of kraftig in a shell
    #[command(after_help = "\
Example:
  kraftig completions bash")]
    Completions(completions::Completions),
    /// Explain why the metadata quorum has no leader, recover it, or reset a node's metadata log
    #[command(subcommand)]
    Quorum(quorum::Quorum),
    /// Move a running cluster from Apache Kafka to kraftig and back: check it, and wait for nodes
    #[command(subcommand)]
    Migration(migration::Migration),
    /// Format a new directory and run a node in it, for a first look
    ///
    /// The node is broker and controller of its own cluster. A directory that quickstart has
    /// created is started again. Any other directory must be empty.
    ///
    /// The port and the address are stored in a new directory. Later, the flags change them for one
    /// run.
    #[command(after_help = "\
Examples:
  kraftig quickstart --console
  kraftig quickstart --dir data --port 9292")]
    Quickstart(quickstart::Quickstart),
    /// Serve a read-only web page for a cluster: health, topics, records, groups, metadata log
    ///
    /// The console is a client. It also works with Kafka's brokers, and shows what the user of
    /// --command-config may see. The page has no login, so it listens on loopback by default.
    #[command(after_help = "\
Examples:
  kraftig console
  kraftig console -b broker:9092 --command-config client.properties --address 127.0.0.1:8080")]
    Console(console::Console),
    /// Learn how the metadata log works, step by step, on a temporary cluster
    ///
    /// Starts three controllers and three brokers on free ports. The steps show how a snapshot of
    /// the metadata is written, how two snapshots differ, the records of a broker's failure and of
    /// the elections that follow, and how old files are deleted. Each step prints its commands,
    /// which you can repeat in a second terminal. The last step waits up to a minute. At the end,
    /// or after Ctrl-C, the nodes stop and their directory is deleted.
    #[command(after_help = "\
Example:
  kraftig playground")]
    Playground(playground::Playground),
    /// Run a temporary node or cluster for a test, on free ports
    ///
    /// Prints a line of JSON when it is ready: `bootstrap_servers` is the address for clients. It
    /// ends with its parent process, and its data is deleted.
    ///
    /// With a command after --, the cluster runs until that command ends, and the exit status is
    /// the command's. It gets the address in the variable `KAFKA_BOOTSTRAP_SERVERS`.
    ///
    /// With --brokers, --controllers, --topic, --tls or --sasl, each node is a process. Without a
    /// command, the cluster then reads lines from the standard input, unless that is a terminal,
    /// and responds to each with a line of JSON: `kill ID`, `stop ID`, `pause ID`, `resume ID`,
    /// `restart ID`, `wait` and `status`.
    #[command(after_help = "\
Examples:
  kraftig dev --override num.partitions=3
  kraftig dev --brokers 3 --topic orders:6 -- make test
  kraftig dev --topic users --topic-config users:cleanup.policy=compact
  kraftig dev --tls --sasl SCRAM-SHA-512 -- kcat -L")]
    Dev(dev::Dev),
    /// Run a node with the environment variables of the image apache/kafka
    ///
    /// The variable `KAFKA_LOG_DIRS` sets log.dirs, for example. Two `_` in a variable
    /// stand for `_`, and three for `-`. The first start formats the log directories for the
    /// cluster id in the variable `CLUSTER_ID`.
    #[command(after_help = "\
Example:
  KAFKA_LOG_DIRS=/data KAFKA_NUM_PARTITIONS=3 kraftig container")]
    Container(container::Container),
}

/// Exits after an error in the command line.
fn refuse(why: &str) -> ! {
    logging::write(Level::ERROR, &format!("error: {why}"));
    std::process::exit(1)
}

/// Adds the address in the client's settings to a call that has no other. Returns whether it has.
/// `of_variable` has the addresses that the call has got from their variable.
fn find_cluster(
    call: &Call<'_>,
    of_variable: Option<&str>,
    args: &mut Vec<OsString>,
    warnings: &mut Vec<String>,
) -> Result<bool, String> {
    if let Some(used) = of_variable
        && let Some(servers) = call.setting("bootstrap.servers")
        && connection::are_disjoint(used, &servers)
    {
        warnings.push(format!(
            "Ignoring bootstrap.servers={servers}, because {BOOTSTRAP_SERVER} is {used}. To \
             contact the former, add -b {servers}."
        ));
    }
    if !call.has_default_address() {
        return Ok(false);
    }
    if let Some(servers) = call.setting("bootstrap.servers") {
        return environment::add_configured(args, &servers).map(|()| true);
    }
    if let Some(controllers) = call.setting("bootstrap.controllers") {
        warnings.push(format!(
            "Ignoring bootstrap.controllers={controllers}, and contacting {DEFAULT_ADDRESS}. Name \
             controllers with --bootstrap-controller."
        ));
    }
    call.check_default_address().map(|()| false)
}

impl Cli {
    /// Returns all commands, with the short flag and the default that they share.
    pub(crate) fn definition() -> clap::Command {
        let program = connection::with_short_config(Self::command());
        if is_script() { program } else { connection::with_default_address(program) }
    }

    /// Parses the command line of this process. Exits if it is invalid.
    pub(crate) fn read() -> Self {
        let args = names::command_line(std::env::args_os());
        let Translated { mut args, mut warnings, requests_version } =
            arguments::translate(args).unwrap_or_else(|why| refuse(&why));
        let of_variable = environment::add_flags(&mut args).unwrap_or_else(|why| refuse(&why));
        if requests_version {
            let mut out = Output::new();
            out.line(names::KAFKA_VERSION);
            std::process::exit(i32::from(out.finish(Ok(ExitCode::SUCCESS)) != ExitCode::SUCCESS));
        }
        let mut program = help::with_groups(Self::definition());
        let parsed = program.try_get_matches_from_mut(&args).and_then(|mut matches| {
            let call = Call::new(&program, &matches);
            let is_changed = find_cluster(&call, of_variable.as_deref(), &mut args, &mut warnings);
            if is_changed.unwrap_or_else(|why| refuse(&why)) {
                matches = program.try_get_matches_from_mut(&args)?;
            }
            Self::from_arg_matches_mut(&mut matches)
        });
        if !parsed.as_ref().is_err_and(|error| error.kind() == ErrorKind::UnknownArgument) {
            for warning in warnings {
                logging::warn(&warning);
            }
        }
        parsed.unwrap_or_else(|error| {
            let args = args.iter().map(|arg| arg.to_string_lossy().into_owned());
            let args: Vec<String> = args.collect();
            if let Some(why) = wrong_call::message(&args, &error) {
                logging::write(Level::ERROR, &why);
                std::process::exit(1);
            }
            let why = match error.kind() {
                ErrorKind::UnknownArgument => {
                    storage::missing_id(&args).or_else(|| foreign_flags::advice(&args, &error))
                }
                ErrorKind::InvalidSubcommand => {
                    server::missing_start(&args).or_else(|| successors::of_command(&args))
                }
                _ => None,
            };
            let error = match why {
                Some(why) => Self::command().error(ErrorKind::ValueValidation, why),
                None => error,
            };
            if error.use_stderr() && logging::wants_json(&args) {
                logging::prepare(true);
                logging::write(Level::ERROR, error.to_string().trim_end());
                std::process::exit(error.exit_code());
            }
            error.exit()
        })
    }

    /// Returns the flags of `server start` if that is the command.
    pub(crate) fn into_start(self) -> Option<server::Start> {
        match self.command {
            Command::Server(server::Server::Start(start)) => Some(start),
            _ => None,
        }
    }

    pub(crate) fn run(self, out: &mut Output) -> Result<ExitCode, Failure> {
        match self.command {
            Command::Produce(command) => command.run(),
            Command::Consume(command) => command.run(),
            Command::Storage(command) => command.run(out),
            Command::Server(command) => command.run(out),
            Command::Status(command) => command.run(out),
            Command::Troubleshoot(command) => command.run(out),
            Command::DumpLog(command) => command.run(out),
            Command::MetadataQuorum(command) => command.run(out),
            Command::Features(command) => command.run(out),
            Command::Tool(command) => command.run(out),
            Command::InstallTools(command) => command.run(out),
            Command::Completions(command) => command.run(out),
            Command::Quorum(command) => command.run(out),
            Command::Migration(command) => command.run(out),
            Command::Quickstart(command) => command.run(out),
            Command::Console(command) => command.run(out),
            Command::Playground(command) => command.run(out),
            Command::Dev(command) => command.run(out),
            Command::Container(command) => command.run(out),
        }
    }
}
