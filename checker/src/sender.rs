//! `sender`: the command line of the model of a producer's retries.

use std::process::ExitCode;

use clap::Args;
use kraftig_spec::model::sender::Bounds;
use serde_json::json;

use crate::check::RunArgs;
use crate::explore::{ExploreArgs, guide};
use crate::mutants::{Search, Sender};
use crate::protocol::{self, BrokenArgs, Described, described_as_system};
use crate::report::Subject;

/// The bounds of a check, and known bugs to inject.
#[derive(Args)]
#[group(skip)]
pub(crate) struct SenderArgs {
    /// Number of records, in batches of one or two.
    #[arg(long, value_name = "N", default_value_t = 4)]
    records: u8,
    /// Number of faults: failed, lost and late requests, expired batches, changes of the leader's log or limit.
    #[arg(long, value_name = "N", default_value_t = 3)]
    faults: u8,
    /// The producer's `retries`.
    #[arg(long, value_name = "N", default_value_t = 1)]
    retries: u8,
    /// The records belong to one transaction, so the producer cannot start a new epoch.
    #[arg(long)]
    transactional: bool,
    #[command(flatten)]
    broken: BrokenArgs<Sender>,
}

impl SenderArgs {
    fn bounds(&self) -> Bounds {
        let Self { records, faults, retries, transactional, .. } = *self;
        Bounds { records, faults, retries, is_transactional: transactional }
    }

    /// Returns the arguments of `check`.
    pub(crate) fn search(self, run: &RunArgs) -> Search<Sender> {
        let bounds = self.bounds();
        self.broken.search(bounds, run)
    }
}

/// Runs the search and reports the result.
pub(crate) fn check(args: &SenderArgs, run: &RunArgs) -> Result<ExitCode, String> {
    protocol::check(args.bounds(), &args.broken, run)
}

/// Serves the model for a browser.
pub(crate) fn explore(args: &SenderArgs, run: &ExploreArgs) -> Result<ExitCode, String> {
    protocol::explore(args.bounds(), &args.broken, run)
}

impl Described for Sender {
    described_as_system!();

    const GUIDE: &'static guide::Guide = &guide::SENDER;

    fn subject(bounds: Bounds) -> Subject {
        let Bounds { records, faults, retries, is_transactional } = bounds;
        let kind = if is_transactional { "a transactional" } else { "an idempotent" };
        Subject {
            name: "sender",
            model: "sender (KIP-98, KIP-360)".to_owned(),
            network: "requests and responses in any order; failed, lost and late ones are faults"
                .to_owned(),
            bounds: format!(
                "{kind} producer, one partition, {records} records, {faults} faults, retries={retries}"
            ),
            bounds_machine: json!({
                "records": records, "faults": faults, "retries": retries, "transactional": is_transactional,
            }),
            mutants: Vec::new(),
            left_out: Vec::new(),
        }
    }
}
