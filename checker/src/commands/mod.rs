//! The commands of `kraftig-check`.

pub mod check;
pub(crate) mod crosscheck;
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

use std::io::Write as _;

use serde_json::Value;

use crate::arguments::Selection;

/// The exit status of a command, or the message for a usage error.
pub(crate) type Status = Result<u8, String>;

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
    #[command(mut_subcommands = link::hide_unless_linked)]
    Link(Selection<link::LinkArgs>),
    /// Explore the states in a browser.
    Explore(Selection<explore::ExploreArgs>),
    /// Replay traces (`kraftig server start --trace-dir DIR`) with the functions of the model.
    ///
    /// The traces are those of one node or of all voters. With all voters, every received message
    /// must have been sent, and the properties are checked across all nodes. Traces of partitions
    /// can be from any nodes. The report also says whether the run is a path of the models `quorum`
    /// and `lifecycle`.
    #[cfg(feature = "replay")]
    Replay(replay::ReplayArgs),
}

impl Command {
    pub(crate) fn run(self) -> Status {
        match self {
            #[cfg(feature = "replay")]
            Self::Verify(args) => verify::run(&args),
            Self::List => list::run(),
            Self::Check(selection) => check::run(&selection),
            Self::Merge(args) => merge::run(&args),
            Self::Mutants(args) => mutants::run(&args),
            Self::Live(selection) => live::run(&selection),
            Self::Crosscheck(args) => crosscheck::run(&args),
            Self::Link(selection) => link::run(&selection),
            Self::Explore(selection) => explore::run(&selection),
            #[cfg(feature = "replay")]
            Self::Replay(args) => replay::run(&args),
        }
    }
}

/// Prints to standard output. A closed pipe (`| head`) is not an error, but a full disk is.
pub(crate) fn print(text: &str) -> Result<(), String> {
    match std::io::stdout().write_all(text.as_bytes()) {
        Err(error) if error.kind() != std::io::ErrorKind::BrokenPipe => {
            Err(format!("cannot write the report: {error}"))
        }
        _ => Ok(()),
    }
}

/// Prints a report, followed by its line of JSON if `--json` is given.
fn print_report(text: &str, json: &Value, with_json: bool) -> Result<(), String> {
    print(&if with_json { format!("{text}\n{json}\n") } else { text.to_owned() })
}
