//! The commands of `kraftig-check`.

pub mod check;
mod choice;
mod crosscheck;
pub mod expected;
pub mod explore;
mod link;
mod list;
mod live;
mod merge;
mod mutants;
#[cfg(feature = "replay")]
pub mod replay;
#[cfg(feature = "replay")]
pub mod verify;

use clap::Parser;

use crate::arguments::Selection;
use crate::output::{print, print_report};

/// The exit status of a command, or the message for a usage error.
pub(crate) type Status = Result<u8, String>;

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
    pub(crate) command: Command,
}

const EXAMPLES: &str = "Examples:
  kraftig-check verify
  kraftig-check list
  kraftig-check check quorum --nodes 5
  kraftig-check check quorum --nodes 3 --epochs 2 --values 1
  kraftig-check check quorum --epochs 1 --in-flight 1
  kraftig-check check quorum --nodes 3 --voters 2 --adds 1 --removes 1 --epochs 1 --values 1
  kraftig-check check quorum --mutant commits-old-epochs --html report.html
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

#[derive(clap::Subcommand)]
pub(crate) enum Command {
    /// Check the models of the quorum and of the broker lifecycle, and that a real cluster follows
    /// them.
    ///
    /// Checks safety and liveness within small bounds, and that known bugs are found. Then starts
    /// real nodes, stops and kills some under load, and requires that their traces are a path of
    /// both models. The remaining time is used for larger bounds.
    #[cfg(feature = "replay")]
    Verify(verify::VerifyArgs),
    /// List the models with their properties and witnesses.
    List,
    /// Explore all possible behaviours within the bounds, and check the properties.
    Check(Selection<check::CheckArgs>),
    /// Merge the reports of all shares of a sample (`check ... --swarm SEEDS --shard I/N --json`).
    /// The result equals that of a single run with all seeds.
    Merge(merge::MergeArgs),
    /// Inject known bugs, one at a time, and show that a property detects each. Then omit each
    /// property, and show that a bug remains undetected without it.
    Mutants(mutants::MutantsArgs),
    /// Check liveness properties: what must eventually happen after the last fault, in all fair
    /// behaviours.
    Live(live::LiveCommand),
    /// Explore the full forms of a model, such as networks with individual messages, and compare
    /// the node states with those of the form that `check` uses. Both sets must be equal in every
    /// row, except for the gaps that a row of `quorum` names.
    Crosscheck(crosscheck::CrosscheckArgs),
    /// Follow each path of a model with the formulas of its proof: quorum, partition or
    /// transaction.
    ///
    /// The proof's own updates compute its complete state along the path. Each rule of each step
    /// must hold, and the result must agree with the model's state. The model partition has four
    /// proofs; `--proof` selects one.
    #[command(mut_subcommands = link::adapt)]
    Link(Selection<link::LinkArgs>),
    /// Explore the states in a browser.
    Explore(Selection<explore::ExploreArgs>),
    /// Replay traces (`kraftig server start --trace-dir DIR`) with the functions of the model.
    ///
    /// The traces are those of one node or of all voters. With all voters, every received message
    /// must have been sent, and the properties are checked across all nodes. Traces of partitions
    /// can be from any nodes. The report also says whether the run is a path of the models `quorum`
    /// and `lifecycle`.
    ///
    /// Runs of other implementations are compared with the proof of the quorum: files of steps, or
    /// with `--kafka` the logs of Apache Kafka.
    #[cfg(feature = "replay")]
    Replay(replay::ReplayArgs),
}

impl Command {
    pub(crate) fn run(self) -> Status {
        match self {
            #[cfg(feature = "replay")]
            Self::Verify(args) => verify::run(&args),
            Self::List => list::run(),
            Self::Check(selection) => check::run(selection),
            Self::Merge(args) => merge::run(&args),
            Self::Mutants(args) => mutants::run(&args),
            Self::Live(selection) => live::run(selection),
            Self::Crosscheck(args) => crosscheck::run(&args),
            Self::Link(selection) => link::run(&selection),
            Self::Explore(selection) => explore::run(&selection),
            #[cfg(feature = "replay")]
            Self::Replay(args) => replay::run(&args),
        }
    }
}
