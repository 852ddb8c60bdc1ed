//! `crosscheck quorum`: compares the reduced model of the quorum with models that contain
//! individual messages and stored snapshots.
//!
//! `papers/quorum.md` argues that atomic RPCs reach all states of the nodes. This command tests the
//! argument: it removes the messages from every state of a model with individual messages, makes
//! the result canonical, and requires that the resulting set equals that of the RPC model. In the
//! same way it compares stored snapshots with implicit ones. This is a test, not a proof.

use std::fmt::Write as _;

use hashbrown::HashSet;
use kraftig_engine::{Limits, path, search};
use kraftig_spec::model::quorum::{
    Bounds, Changes, Network, Packed, QuorumModel, Snapshots, Transition,
};
use kraftig_spec::model::{Explorable, Path};
use serde_json::json;
use stateright::Model;

use super::bounds::cell;
use crate::catalog;
use crate::commands::crosscheck::{Comparison, CrosscheckArgs, Reached, Rows, reach};
use crate::commands::print;
use crate::counterexample::Counterexample;
use crate::report::{grouped, milliseconds};

#[derive(Clone, Copy)]
struct Row {
    bounds: Bounds,
    /// The models with individual messages, and whether each is quick.
    networks: &'static [(Network, bool)],
}

use Network::{Bag, LateSlots, Set, Slots, WholeSet};

const fn row(
    bounds: (u8, u8, u8),
    crashes: Option<u8>,
    networks: &'static [(Network, bool)],
) -> Row {
    // Without resignation, which does not involve messages: a leader that crashes becomes Resigned,
    // too.
    let bounds = Bounds { resign: false, ..Bounds::of(bounds, crashes) };
    Row { bounds, networks }
}

/// Returns the row with snapshots at any point.
const fn with_snapshots(row: Row) -> Row {
    Row { bounds: Bounds { snapshots: Snapshots::Stored, ..row.bounds }, ..row }
}

/// Returns the row with voters in the log: the number of initial voters, additions, removals and
/// lost disks.
const fn with_voters(row: Row, first: u8, (adds, removes, wipes): (u8, u8, u8)) -> Row {
    let voters = Some((first, Changes { adds, removes, wipes, upgrade: false, recovers: false }));
    Row { bounds: Bounds { voters, ..row.bounds }, ..row }
}

/// Returns the row with recovery of a single directory.
const fn recovering(row: Row) -> Row {
    let voters = match row.bounds.voters {
        Some((first, changes)) => Some((first, Changes { recovers: true, ..changes })),
        None => None,
    };
    Row { bounds: Bounds { voters, ..row.bounds }, ..row }
}

const ROWS: &[Row] = &[
    row((2, 2, 1), Some(1), &[(Slots, true), (LateSlots, true), (Set, true)]),
    row((2, 3, 0), None, &[(Slots, true), (LateSlots, true)]),
    row((3, 1, 0), None, &[(Slots, true), (Set, false)]),
    row((3, 1, 1), Some(0), &[(Slots, false)]),
    row((3, 2, 0), Some(0), &[(Slots, false)]),
    row((2, 1, 0), Some(0), &[(WholeSet, false), (Bag, true)]),
    row((2, 1, 1), Some(1), &[(Bag, false)]),
    with_snapshots(row((2, 1, 1), Some(1), &[(Slots, true), (LateSlots, true), (Set, false)])),
    with_snapshots(row((3, 1, 0), Some(0), &[(Slots, false), (Set, false)])),
    with_voters(row((2, 1, 0), None, &[(Slots, true), (LateSlots, true)]), 1, (1, 1, 0)),
    with_voters(row((2, 1, 1), Some(0), &[(Slots, true), (LateSlots, true)]), 2, (1, 1, 0)),
    with_voters(row((2, 2, 0), None, &[(Slots, true), (LateSlots, true)]), 2, (0, 1, 0)),
    recovering(with_voters(
        row((2, 2, 0), None, &[(Slots, true), (LateSlots, true)]),
        2,
        (0, 0, 0),
    )),
];

/// The rows for comparing stored snapshots with implicit ones, and whether each is quick.
const SNAPSHOTS: &[(Row, bool)] = &[
    (row((2, 2, 1), None, &[]), true),
    (row((3, 1, 1), None, &[]), true),
    (row((3, 2, 0), None, &[]), false),
    (with_voters(row((3, 1, 0), Some(0), &[]), 2, (1, 0, 0)), false),
];

/// Runs the rows and prints a line for each form.
pub(super) fn run(changes: &catalog::Changes, args: &CrosscheckArgs) -> Result<Comparison, String> {
    let heading = super::MODEL.bounds_heading;
    print(&format!(
        "{heading:<10} {:<11} {:>10} {:>12} {:>8}\n",
        "form", "states", "node states", "seconds"
    ))?;
    let mut run = Run { changes, threads: args.threads, comparison: Comparison::default() };
    let is_selected = |is_quick: bool| is_quick || args.rows == Rows::All;
    for (row, _) in SNAPSHOTS.iter().filter(|(_, is_quick)| is_selected(*is_quick)) {
        run.compare_snapshots(row.bounds)?;
    }
    for Row { bounds, networks } in ROWS {
        let networks = networks.iter().filter(|(_, is_quick)| is_selected(*is_quick));
        let networks: Vec<Network> = networks.map(|(network, _)| *network).collect();
        if !networks.is_empty() {
            run.compare_networks(*bounds, &networks)?;
        }
    }
    Ok(run.comparison)
}

/// A form of the model that was explored.
struct Form {
    name: &'static str,
    model: QuorumModel,
    /// Removes the details in which the forms differ.
    strip: fn(&Packed) -> Packed,
    reached: Reached<Packed>,
}

impl Form {
    /// Returns the number of node states that `other` does not reach.
    fn beyond(&self, other: &Self) -> usize {
        self.reached.nodes.difference(&other.reached.nodes).count()
    }

    fn print(&self, bounds: Bounds, outcome: &str) -> Result<(), String> {
        let Reached { states, nodes, seconds } = &self.reached;
        let (bounds, states, nodes) = (cell(bounds), grouped(*states), grouped(nodes.len() as u64));
        let line = format!(
            "{bounds:<10} {:<11} {states:>10} {nodes:>12} {seconds:>8.1}  {outcome}",
            self.name
        );
        print(&format!("{}\n", line.trim_end()))
    }
}

struct Run<'a> {
    changes: &'a catalog::Changes,
    threads: usize,
    comparison: Comparison,
}

impl Run<'_> {
    fn explore(
        &self,
        name: &'static str,
        (bounds, network): (Bounds, Network),
        strip: fn(&Packed) -> Packed,
    ) -> Result<Form, String> {
        let model = super::model(bounds, network, self.changes)?;
        let reached = reach(&model, self.threads, |state| Some(strip(state)))?;
        Ok(Form { name, model, strip, reached })
    }

    /// Checks that each of the networks reaches the same node states as atomic RPCs.
    fn compare_networks(&mut self, bounds: Bounds, networks: &[Network]) -> Result<(), String> {
        let rpc = self.explore(Network::Rpc.name(), (bounds, Network::Rpc), Packed::node_state)?;
        rpc.print(bounds, "")?;
        for network in networks {
            let full = self.explore(network.name(), (bounds, *network), Packed::node_state)?;
            let (more, less) = (full.beyond(&rpc), rpc.beyond(&full));
            let outcome = match (more, less) {
                (0, 0) => "equal".to_owned(),
                _ => format!("DIFFERS: {more} that rpc lacks, lacks {less} of rpc"),
            };
            full.print(bounds, &outcome)?;
            self.comparison.differences += usize::from(more + less > 0);
            self.comparison.rows.push(json!({
                "bounds": cell(bounds), "network": full.name, "states": full.reached.states,
                "node_states": full.reached.nodes.len(), "rpc": rpc.reached.nodes.len(),
                "only_here": more, "only_rpc": less, "seconds": milliseconds(full.reached.seconds),
            }));
            self.add_example(bounds, &full, &rpc)?;
            self.add_example(bounds, &rpc, &full)?;
        }
        Ok(())
    }

    /// Checks that every node state with stored snapshots also exists with implicit ones. The
    /// reverse need not hold: with implicit snapshots, a node may restart without a snapshot that
    /// it must have had.
    fn compare_snapshots(&mut self, bounds: Bounds) -> Result<(), String> {
        let form = |snapshots| (Bounds { snapshots, ..bounds }, Network::Rpc);
        let deferred =
            self.explore("deferred", form(Snapshots::Deferred), Packed::without_snapshots)?;
        deferred.print(bounds, "")?;
        let stored = self.explore("stored", form(Snapshots::Stored), Packed::without_snapshots)?;
        let (lacking, more) = (stored.beyond(&deferred), deferred.beyond(&stored));
        let outcome = match (lacking, more) {
            (0, 0) => "equal".to_owned(),
            (0, _) => format!("covered; deferred has {more} more"),
            _ => format!("DIFFERS: {lacking} that deferred lacks"),
        };
        stored.print(bounds, &outcome)?;
        self.comparison.differences += usize::from(lacking > 0);
        self.comparison.rows.push(json!({
            "bounds": cell(bounds), "snapshots": "stored", "states": stored.reached.states,
            "node_states": stored.reached.nodes.len(), "deferred": deferred.reached.nodes.len(),
            "only_here": lacking, "only_rpc": 0, "beyond": more, "seconds": milliseconds(stored.reached.seconds),
        }));
        self.add_example(bounds, &stored, &deferred)
    }

    /// Adds the shortest path to a node state that `one` reaches and `other` does not, if there is
    /// one.
    fn add_example(&mut self, bounds: Bounds, one: &Form, other: &Form) -> Result<(), String> {
        if one.beyond(other) == 0 {
            return Ok(());
        }
        let title = format!("{}: {} has, {} lacks", cell(bounds), one.name, other.name);
        let within = Within { model: &one.model, strip: one.strip, others: &other.reached.nodes };
        let found = search(&within, &Limits::of(self.threads), |_| {});
        for violation in found.map_err(|error| error.to_string())?.violations {
            let path = within.describe_path(&path(&within, &violation));
            let table = Counterexample::for_table(title.clone(), String::new(), path).text();
            let _ = write!(self.comparison.examples, "\n{table}");
        }
        Ok(())
    }
}

/// A model with the property that another model reaches the same node states.
struct Within<'a> {
    model: &'a QuorumModel,
    strip: fn(&Packed) -> Packed,
    others: &'a HashSet<Packed>,
}

impl Model for Within<'_> {
    type State = Packed;
    type Action = Transition;

    fn init_states(&self) -> Vec<Packed> {
        self.model.init_states()
    }

    fn actions(&self, state: &Packed, actions: &mut Vec<Transition>) {
        self.model.actions(state, actions);
    }

    fn next_state(&self, state: &Packed, action: Transition) -> Option<Packed> {
        self.model.next_state(state, action)
    }

    fn properties(&self) -> Vec<stateright::Property<Self>> {
        vec![stateright::Property::always("the other form has it too", |within: &Self, state| {
            within.others.contains(&(within.strip)(state))
        })]
    }
}

impl Explorable for Within<'_> {
    fn encode(&self, state: &Packed, to: &mut Vec<u8>) {
        self.model.encode(state, to);
    }

    fn decode(&self, bytes: &[u8]) -> Packed {
        self.model.decode(bytes)
    }

    fn describe_path(&self, path: &[Packed]) -> Path {
        self.model.describe_path(path)
    }
}
