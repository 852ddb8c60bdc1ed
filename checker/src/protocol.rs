//! The commands for the models of all protocols except the quorum's.

use std::fmt::{Debug, Write as _};
use std::hash::Hash;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Instant;

use clap::Args;
use kraftig_checker::engine::free_memory;
use kraftig_checker::engine::liveness::{Judged, judge};
use kraftig_spec::model::{Live, Story, Walk};
use serde_json::{Value, json};
use stateright::Model;

use crate::LiveModelName;
use crate::check::{self, RunArgs};
use crate::explore::{self, ExploreArgs, guide::Guide};
use crate::html;
use crate::live::print_report;
use crate::live::report::LiveReport;
use crate::mutants::{self, Protocol, Search};
use crate::report::{Cost, Subject, grouped};

/// The initial state, and each step with the resulting state.
pub(crate) type Path<M> = [(Option<<M as Model>::Action>, <M as Model>::State)];

/// A protocol whose model `check` and `explore` describe.
pub(crate) trait Described: Protocol {
    /// The description on the first page of `explore`.
    const GUIDE: &'static Guide;

    fn bounds(model: &Self::Model) -> Self::Bounds;
    fn judges(model: &Self::Model, property: Self::Property) -> bool;
    /// Describes a search. Its omitted properties are those that the bounds switch off.
    fn subject(bounds: Self::Bounds) -> Subject;
}

/// Implements the common items of [`Described`] for a model that is a [`kraftig_spec::model::System`].
macro_rules! described_as_system {
    () => {
        fn bounds(model: &Self::Model) -> Self::Bounds {
            model.bounds()
        }

        fn judges(model: &Self::Model, property: Self::Property) -> bool {
            model.judges(property)
        }
    };
}

/// A protocol with liveness properties.
pub(crate) trait Promising: Described {
    /// The model for checking liveness properties.
    type Live: Live;
    type Promise: Copy + 'static;

    const PROMISES: &'static [Self::Promise];

    fn promise(promise: Self::Promise) -> &'static str;
    fn live_model(bounds: Self::Bounds, mutants: &[Self::Mutant]) -> Result<Self::Live, String>;
    fn tell(model: &Self::Live, path: &Path<Self::Live>) -> Story;
    /// Returns the bounds of a `live` command if it is one of this model.
    fn live_bounds(model: LiveModelName) -> Option<Self::Bounds>;
    /// Returns the bounds as flags of `live`.
    fn live_flags(bounds: Self::Bounds) -> String;
    /// Returns the name and value of the column that distinguishes the bounds in [`live_rows`], if they differ.
    fn live_column(_: Self::Bounds) -> Option<(&'static str, String)> {
        None
    }
}

/// Implements the common items of [`Promising`] for a model that is a [`kraftig_spec::model::System`].
macro_rules! promises_of_system {
    ($system:ty) => {
        type Live = kraftig_spec::model::Healed<$system>;
        type Promise = <$system as kraftig_spec::model::Healing>::Promise;

        const PROMISES: &'static [Self::Promise] =
            <$system as kraftig_spec::model::Healing>::PROMISES;

        fn promise(promise: Self::Promise) -> &'static str {
            <$system as kraftig_spec::model::Healing>::promised(promise)
        }

        fn live_model(
            bounds: Self::Bounds,
            mutants: &[Self::Mutant],
        ) -> Result<Self::Live, String> {
            let model = Self::Live::new(bounds).map_err(|error| error.to_string())?;
            let mutants = <$system as kraftig_spec::model::System>::together(mutants);
            Ok(model.with_mutants(mutants))
        }

        fn tell(
            model: &Self::Live,
            path: &crate::protocol::Path<Self::Live>,
        ) -> kraftig_spec::model::Story {
            model.tell(path)
        }
    };
}

pub(crate) use described_as_system;
pub(crate) use promises_of_system;

pub(crate) type LiveRow<P> = mutants::LiveRow<<P as Protocol>::Mutant, <P as Protocol>::Bounds>;

/// Returns the known bugs that violate liveness properties.
pub(crate) fn live_rows<P: Promising>() -> Result<Vec<LiveRow<P>>, String> {
    mutants::live_rows::<P, _>(P::live_bounds)
}

/// Known bugs to inject, and properties to omit.
#[derive(Args)]
#[group(skip)]
pub(crate) struct BrokenArgs<P: Protocol> {
    /// Inject this bug into the server's functions (see `kraftig-check mutants MODEL --list`). May be repeated.
    #[arg(long, value_name = "NAME", value_parser = P::mutant)]
    pub(crate) mutant: Vec<P::Mutant>,
    /// Treat this property as always true. May be repeated.
    #[arg(long, value_name = "PROPERTY", value_parser = P::property)]
    without: Vec<P::Property>,
}

impl<P: Protocol> BrokenArgs<P> {
    pub(crate) fn model(&self, bounds: P::Bounds) -> Result<P::Model, String> {
        let model = P::model(bounds, &self.mutant)?;
        Ok(self.without.iter().copied().fold(model, P::without))
    }

    /// Returns the arguments of `check`.
    pub(crate) fn search(self, bounds: P::Bounds, run: &RunArgs) -> Search<P> {
        Search::of(bounds, self.mutant, self.without, run)
    }
}

fn named<P: Described>(subject: Subject, mutants: &[P::Mutant]) -> Subject {
    let mutants = mutants.iter().map(|mutant| P::about(*mutant).0.to_owned()).collect();
    Subject { mutants, ..subject }
}

/// Describes a search with mutants and omitted properties.
fn searched<P: Described>(model: &P::Model, mutants: &[P::Mutant]) -> Subject {
    let subject = named::<P>(P::subject(P::bounds(model)), mutants);
    let is_left_out =
        |it: &P::Property| !P::judges(model, *it) || subject.left_out.contains(&P::name(*it));
    let left_out = P::PROPERTIES.iter().copied().filter(is_left_out).map(P::name).collect();
    Subject { left_out, ..subject }
}

/// Runs the search and reports the result.
pub(crate) fn check<P: Described>(
    bounds: P::Bounds,
    broken: &BrokenArgs<P>,
    run: &RunArgs,
) -> Result<ExitCode, String>
where
    P::Model: Model<State: Hash + Debug, Action: PartialEq + Debug> + Send,
{
    let model = broken.model(bounds)?;
    check::run(searched::<P>(&model, &broken.mutant), model, run)
}

/// Serves the model for a browser.
pub(crate) fn explore<P: Described>(
    bounds: P::Bounds,
    broken: &BrokenArgs<P>,
    run: &ExploreArgs,
) -> Result<ExitCode, String>
where
    P::Model: Walk<State: Hash, Event: Clone + Send + Sync> + Send + 'static,
{
    let model = broken.model(bounds)?;
    let subject = searched::<P>(&model, &broken.mutant);
    explore::run(&subject, P::GUIDE, model, run)
}

/// The limits of a check of liveness properties, and its outputs.
#[derive(Args)]
#[group(skip)]
pub(crate) struct LiveRunArgs {
    /// Memory limit for the state graph, such as 8GiB; three quarters of the free memory by default. If the graph is larger, nothing is
    /// checked.
    #[arg(long, value_name = "SIZE", value_parser = crate::check::size)]
    memory: Option<usize>,
    /// Number of threads. The result does not depend on it.
    #[arg(long, value_name = "N", value_parser = crate::threads,
          default_value_t = std::thread::available_parallelism().map_or(1, usize::from))]
    threads: usize,
    /// Print the verdict as one line of JSON at the end.
    #[arg(long)]
    json: bool,
    /// Write the report as an HTML page to this file.
    #[arg(long, value_name = "FILE", conflicts_with = "mutants")]
    html: Option<PathBuf>,
}

impl LiveRunArgs {
    fn memory(&self) -> usize {
        self.memory.unwrap_or_else(|| free_memory() / 4 * 3)
    }
}

/// Checks the liveness properties.
pub(crate) fn live<P: Promising>(
    bounds: P::Bounds,
    mutants: &[P::Mutant],
    run: &LiveRunArgs,
) -> Result<ExitCode, String> {
    let model = P::live_model(bounds, mutants)?;
    let page = run.html.as_deref().map(html::Page::create).transpose()?;
    let started = Instant::now();
    let judged = judge(&model, run.threads, run.memory());
    let cost = Cost::of(started.elapsed().as_secs_f64(), run.threads);
    // The bounds switch off only safety properties.
    let subject = Subject { left_out: Vec::new(), ..named::<P>(P::subject(bounds), mutants) };
    let promises: Vec<_> = P::PROMISES.iter().map(|promise| P::promise(*promise)).collect();
    let report = LiveReport::of(subject, &promises, |path| P::tell(&model, path), &judged, cost);
    print_report(&report, run.json, page)
}

/// Returns the commands that show violated liveness properties, with their mutants.
pub(crate) fn live_commands<P: Promising>() -> Result<Vec<(P::Mutant, String)>, String> {
    let command = |row: LiveRow<P>| {
        let (name, flags) = (P::about(row.mutant).0, P::live_flags(row.bounds));
        let space = if flags.is_empty() { "" } else { " " };
        (row.mutant, format!("kraftig-check live {} {flags}{space}--mutant {name}", P::NAME))
    };
    Ok(live_rows::<P>()?.into_iter().map(command).collect())
}

/// Checks each of [`live_rows`], and the protocol without the bug in the same bounds.
pub(crate) fn live_mutants<P: Promising>(run: &LiveRunArgs) -> Result<ExitCode, String> {
    let rows = live_rows::<P>()?;
    let (mut right, mut wrong, mut lines) = (0, 0, Vec::<Value>::new());
    let column = |text: Option<String>| text.map_or_else(String::new, |it| format!(" {it:<19}"));
    let heading = rows.first().and_then(|row| P::live_column(row.bounds));
    let heading = column(heading.map(|(name, _)| name.to_owned()));
    crate::print(&format!("{:<33}{heading}  {:>9}  what it breaks\n", "mutant", "states"))?;
    let mut line = |row: &LiveRow<P>, mutants: &[P::Mutant], breaks: &[&str]| {
        let model = P::live_model(row.bounds, mutants)?;
        let judged: Judged<P::Live> = judge(&model, run.threads, run.memory());
        let broken = judged.promises.iter().filter(|it| it.broken.is_some());
        let broken: Vec<_> = broken.map(|it| it.name).collect();
        let as_expected = judged.complete && breaks == broken;
        *(if as_expected { &mut right } else { &mut wrong }) += 1;
        let name = mutants.first().map_or("no mutant", |mutant| P::about(*mutant).0);
        let world = P::live_column(row.bounds);
        let mut summary = json!({ "mutant": name, "states": judged.states, "breaks": broken, "as_expected": as_expected });
        if let Some((column, text)) = &world {
            summary[*column] = json!(text);
        }
        lines.push(summary);
        let summary = match (judged.complete, broken.is_empty()) {
            (false, _) => "not judged".to_owned(),
            (true, true) => "nothing".to_owned(),
            (true, false) => broken.join(", "),
        };
        let (states, mark) = (grouped(judged.states), if as_expected { "" } else { "  WRONG" });
        let world = column(world.map(|(_, text)| text));
        crate::print(&format!("{name:<33}{world}  {states:>9}  {summary}{mark}\n"))
    };
    for row in &rows {
        line(row, &[row.mutant], &row.breaks)?;
    }
    for (index, row) in rows.iter().enumerate() {
        let flags = P::live_flags(row.bounds);
        if !rows[..index].iter().any(|before| P::live_flags(before.bounds) == flags) {
            line(row, &[], &[])?;
        }
    }
    let verdict = if wrong == 0 { "as expected" } else { "NOT as expected" };
    let mut text =
        format!("\nverdict      {verdict}: {right} rows as they must be, {wrong} otherwise\n");
    if run.json {
        let _ =
            writeln!(text, "\n{}", json!({ "verdict": verdict, "wrong": wrong, "rows": lines }));
    }
    crate::print(&text)?;
    Ok(ExitCode::from(u8::from(wrong > 0)))
}
