//! `partition`: the command line of the model of replication.

use std::fmt::Write as _;
use std::process::ExitCode;

use clap::Args;
use kraftig_spec::model::partition::{Bounds, Faults, Replicas, Switch, Switches, World};
use kraftig_spec::partition::mutant::Mutant;
use kraftig_spec::partition::properties::Property;
use serde_json::json;

use crate::LiveModelName;
use crate::check::RunArgs;
use crate::crosscheck::forms::Forms;
use crate::explore::{ExploreArgs, guide};
use crate::mutants::{Partition, Protocol, Search};
use crate::protocol::{
    self, BrokenArgs, Described, LiveRunArgs, Promising, described_as_system, promises_of_system,
};
use crate::report::Subject;

/// The common arguments of `check` and `live`.
#[derive(Args, Clone)]
#[group(skip)]
struct BoundsArgs {
    /// Number of brokers. Each has a replica.
    #[arg(long, value_name = "N", default_value_t = 3)]
    brokers: u8,
    /// Maximum number of records in a log.
    #[arg(long, value_name = "N", default_value_t = 1)]
    length: u8,
    /// `min.insync.replicas`.
    #[arg(long, value_name = "N", default_value_t = 2)]
    min_insync: u8,
    /// The data that restarts may lose: nothing (kills); records, while fewer than min.insync.replicas brokers were killed or lost power
    /// (unclean); records of fewer brokers than that, with any number of kills (lossy); or any records (any).
    #[arg(long, value_name = "FAULTS", default_value = "unclean", value_parser = faults)]
    faults: Faults,
    /// Additional events and variations; `kraftig-check list` shows all.
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = switch)]
    with: Vec<Switch>,
    /// Number of leader epochs; unlimited by default.
    #[arg(long, value_name = "N")]
    epochs: Option<u8>,
}

pub(crate) fn faults(name: &str) -> Result<Faults, String> {
    Faults::ALL
        .into_iter()
        .find(|faults| faults.name() == name)
        .ok_or_else(|| format!("'{name}' is none of {}", Faults::ALL.map(Faults::name).join(", ")))
}

fn switch(name: &str) -> Result<Switch, String> {
    Switch::ALL
        .into_iter()
        .find(|switch| switch.name() == name)
        .ok_or_else(|| format!("'{name}' is none of {}", Switch::ALL.map(Switch::name).join(", ")))
}

impl BoundsArgs {
    fn bounds(&self) -> Bounds {
        let Self { brokers, length, min_insync, faults, epochs, .. } = *self;
        let with = Switches::of(&self.with);
        Bounds { brokers, length, min_isr: min_insync, faults, with, epochs }
    }
}

/// The bounds of a check, and known bugs to inject.
#[derive(Args)]
#[group(skip)]
pub(crate) struct PartitionArgs {
    #[command(flatten)]
    bounds: BoundsArgs,
    #[command(flatten)]
    broken: BrokenArgs<Partition>,
}

impl PartitionArgs {
    /// Returns the arguments of `check`.
    pub(crate) fn search(self, run: &RunArgs) -> Search<Partition> {
        self.broken.search(self.bounds.bounds(), run)
    }
}

/// Runs the search and reports the result.
pub(crate) fn check(args: &PartitionArgs, run: &RunArgs) -> Result<ExitCode, String> {
    protocol::check(args.bounds.bounds(), &args.broken, run)
}

/// Serves the model for a browser.
pub(crate) fn explore(args: &PartitionArgs, run: &ExploreArgs) -> Result<ExitCode, String> {
    protocol::explore(args.bounds.bounds(), &args.broken, run)
}

/// Describes the data that restarts may lose.
pub(crate) fn lost(faults: Faults) -> &'static str {
    match faults {
        Faults::Kills => "restarts lose nothing",
        Faults::Unclean => "fewer unclean restarts at a time than min.insync.replicas",
        Faults::Lossy => "fewer brokers that lost records at a time than min.insync.replicas",
        Faults::Any => "any restart may lose records",
    }
}

fn subject(bounds: Bounds) -> Subject {
    let Bounds { brokers, length, min_isr, faults, with, epochs } = bounds;
    let lost = lost(faults);
    let epochs_text = epochs.map_or_else(String::new, |epochs| format!(", {epochs} leader epochs"));
    let with_text = if with == Switches::NONE { String::new() } else { format!(", with {with}") };
    Subject {
        name: "partition",
        model:
            "partition (replication: KIP-101, KIP-279, KIP-320, KIP-497, KIP-841, KIP-903, KIP-966)"
                .to_owned(),
        network: "direct".to_owned(),
        bounds: format!(
            "{brokers} brokers, logs of {length}, min.insync.replicas {min_isr}, {lost}{epochs_text}{with_text}"
        ),
        bounds_machine: json!({
            "brokers": brokers, "length": length, "min_insync": min_isr, "faults": faults.name(), "epochs": epochs,
            "with": with.iter().map(Switch::name).collect::<Vec<_>>(),
        }),
        mutants: Vec::new(),
        left_out: if with.has(Switch::NoElr) {
            vec![Property::FencedNotInIsr.name()]
        } else {
            Vec::new()
        },
    }
}

/// Returns the bounds as flags of `check` and `live`.
pub(crate) fn flags(bounds: Bounds) -> String {
    let Bounds { brokers, length, min_isr, faults, with, epochs } = bounds;
    let mut flags = format!("--faults {}", faults.name());
    for (flag, value, default) in
        [("brokers", brokers, 3), ("length", length, 1), ("min-insync", min_isr, 2)]
    {
        if value != default {
            let _ = write!(flags, " --{flag} {value}");
        }
    }
    if let Some(epochs) = epochs {
        let _ = write!(flags, " --epochs {epochs}");
    }
    if with != Switches::NONE {
        let _ = write!(flags, " --with {with}");
    }
    flags
}

/// The number of faults, and the liveness properties to check.
#[derive(Args)]
pub(crate) struct LivePartitionArgs {
    #[command(flatten)]
    bounds: BoundsArgs,
    /// Inject this bug into the replicas and the controller (see `kraftig-check mutants partition --list`). May be repeated.
    #[arg(long, value_name = "NAME", value_parser = Partition::mutant)]
    mutant: Vec<Mutant>,
    /// Inject known bugs, one at a time, and show that each violates a liveness property that holds without it.
    #[arg(long, conflicts_with_all = ["brokers", "length", "min_insync", "faults", "with", "epochs", "mutant"])]
    mutants: bool,
    #[command(flatten)]
    run: LiveRunArgs,
}

/// Checks the liveness properties.
pub(crate) fn live(args: &LivePartitionArgs) -> Result<ExitCode, String> {
    if args.mutants {
        return protocol::live_mutants::<Partition>(&args.run);
    }
    protocol::live::<Partition>(args.bounds.bounds(), &args.mutant, &args.run)
}

impl Described for Partition {
    described_as_system!();

    const GUIDE: &'static guide::Guide = &guide::PARTITION;

    fn subject(bounds: Bounds) -> Subject {
        subject(bounds)
    }
}

impl Promising for Partition {
    promises_of_system!(Replicas);

    fn live_bounds(model: LiveModelName) -> Option<Bounds> {
        match model {
            LiveModelName::Partition(args) => Some(args.bounds.bounds()),
            _ => None,
        }
    }

    fn live_flags(_: Bounds) -> String {
        String::new()
    }
}

/// Returns the same small bounds with other switches.
const fn form(with: &[Switch], long: &[Switch]) -> Bounds {
    Bounds {
        brokers: 3,
        length: 1,
        min_isr: 2,
        faults: Faults::Unclean,
        with: Switches::of(with).and(Switches::of(long)),
        epochs: Some(2),
    }
}

impl Forms for Partition {
    const FORMS: &'static [(Bounds, &'static [Bounds])] = &[
        (
            form(&[], &[]),
            &[
                form(&[], &[Switch::Restarts]),
                form(&[], &[Switch::Fencing]),
                form(&[], &[Switch::Replays]),
                form(&[], &[Switch::Formers]),
            ],
        ),
        (
            form(&[Switch::Elections], &[]),
            &[
                form(&[Switch::Elections], &[Switch::Replays]),
                form(&[Switch::Elections], &[Switch::Formers]),
            ],
        ),
    ];

    fn form(bounds: Bounds) -> String {
        match bounds.with {
            Switches::NONE => "short".to_owned(),
            with => with.to_string(),
        }
    }

    fn common(state: &World, bounds: Bounds) -> Option<World> {
        state.node_state(bounds)
    }
}
