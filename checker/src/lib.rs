//! `kraftig-check`: explores the models of the server's protocols, and compares traces of a running
//! server with them.
//!
//! `catalog` has the table of models, and `commands` a module for each command. The commands do
//! not depend on the types of a model: they use the interface in `erased`. The searches are in
//! [`kraftig_engine`]. The tests of clusters use `runs`, which maps real runs to paths of models.

// The hidden modules are public only for the tests, which use the library from outside.
#[doc(hidden)]
pub mod arguments;
mod bug_effect;
#[doc(hidden)]
pub mod capacity;
#[doc(hidden)]
pub mod catalog;
#[doc(hidden)]
pub mod commands;
#[doc(hidden)]
pub mod counterexample;
#[doc(hidden)]
pub mod erased;
#[doc(hidden)]
pub mod html;
#[doc(hidden)]
pub mod known_bugs;
#[doc(hidden)]
pub mod pre_votes;
mod progress;
#[cfg(feature = "replay")]
#[doc(hidden)]
pub mod recording;
#[doc(hidden)]
pub mod report;
#[cfg(feature = "replay")]
pub mod runs;
#[doc(hidden)]
pub mod shrink;

use std::io::Write;
use std::process::ExitCode;

use clap::{CommandFactory, Parser};

use commands::Command;

/// Model checker of kraftig.
///
/// It explores the same functions that the server runs. A model embeds them in an environment in
/// which messages are lost, disks lose unflushed data and nodes crash at any time, and explores all
/// possible behaviours within bounds.
#[derive(Parser)]
#[command(version, name = "kraftig-check", after_help = EXAMPLES)]
#[doc(hidden)]
pub struct Cli {
    #[command(subcommand)]
    command: Command,
}

const EXAMPLES: &str = "Examples:
  kraftig-check verify
  kraftig-check list
  kraftig-check check quorum --nodes 3 --epochs 2 --values 1
  kraftig-check check quorum --epochs 1 --in-flight 1
  kraftig-check check quorum --nodes 3 --voters 2 --adds 1 --removes 1 --epochs 1 --values 1
  kraftig-check check quorum --mutant grants-twice --epochs 1 --values 0 --html report.html
  kraftig-check check kraft-tla --servers 3 --elections 2 --symmetry
  kraftig-check check quorum --nodes 5 --epochs 4 --values 3 --swarm 0..1000 --shard 1/4 --json >share-1.json
  kraftig-check check quorum --nodes 5 --epochs 2 --values 1 --time 30s
  kraftig-check merge share-*.json
  kraftig-check mutants quorum
  kraftig-check check group --protocol consumer --generations 3
  kraftig-check check partition
  kraftig-check check lifecycle
  kraftig-check check broker --brokers 3
  kraftig-check check cluster
  kraftig-check live quorum --mutant never-checks-quorum
  kraftig-check crosscheck quorum --rows quick
  kraftig-check explore quorum --nodes 2 --epochs 1 --values 1
  kraftig-check replay trace.jsonl --dir LOGDIR/__cluster_metadata-0
  kraftig-check replay TRACE-DIR --html run.html

Exit codes: 0 complete and clean (replay: the trace is accepted; mutants: all results are as expected; crosscheck:
equal), 1 violated (refused, differs), 2 usage, 3 partial, 4 vacuous.";

/// Runs the command in the arguments of the process.
pub fn run() -> ExitCode {
    let arguments = arguments::model_first(&Cli::command(), std::env::args_os().collect());
    let status = match &arguments[..] {
        [_, command, model, ..] if command == "check" && model == "all" => {
            Err("`check` takes one model; `kraftig-check verify --all` checks all".to_owned())
        }
        _ => Cli::parse_from(arguments).command.run(),
    };
    let status = status.unwrap_or_else(|message| {
        let _ = writeln!(std::io::stderr(), "kraftig-check: {message}");
        2
    });
    ExitCode::from(status)
}
