//! `live`: checks liveness properties of the quorum after the last fault, and shows that known bugs violate them.

pub(crate) mod report;

use std::fmt::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Instant;

use kraftig_checker::engine::free_memory;
use kraftig_checker::engine::liveness::judge;
use kraftig_spec::model::quorum::{LiveBounds, LiveModel, LivePromise, LiveVoters};
use kraftig_spec::quorum::mutant::{Mutant, Mutants};
use serde_json::json;

use crate::mutants::{LiveRow, Protocol, Quorum, live_rows};
use crate::report::{Cost, grouped};
use crate::{LiveModelName, html};
use report::LiveReport;

/// The number of faults, and the liveness properties to check.
#[derive(clap::Args)]
pub(crate) struct LiveArgs {
    /// Number of nodes, at most 4. All of them are voters unless --voters is given.
    #[arg(long, value_name = "N", default_value_t = 3)]
    nodes: u8,
    /// The log contains the voters. The first N nodes are the initial ones.
    #[arg(long, value_name = "N")]
    voters: Option<u8>,
    /// Number of nodes to add as voters.
    #[arg(long, value_name = "N", default_value_t = 0, requires = "voters")]
    adds: u8,
    /// Number of voters to remove, starting with the first node.
    #[arg(long, value_name = "N", default_value_t = 0, requires = "voters")]
    removes: u8,
    /// Maximum number of faults of all kinds: a disconnected link or node, a crash, a lost response, a timer that expires too early.
    #[arg(long, value_name = "N", default_value_t = 1)]
    faults: u8,
    /// Number of values that clients propose.
    #[arg(long, value_name = "N", default_value_t = 1)]
    values: u8,
    /// Check only this liveness property. May be repeated.
    #[arg(long, value_name = "NAME", value_parser = promise)]
    promise: Vec<LivePromise>,
    /// Inject this bug into the nodes (see `kraftig-check mutants quorum --list`). May be repeated.
    #[arg(long, value_name = "NAME", value_parser = Quorum::mutant)]
    mutant: Vec<Mutant>,
    /// Inject known bugs, one at a time, and show that each violates a liveness property that holds without it.
    #[arg(long, conflicts_with_all = ["nodes", "voters", "faults", "values", "promise", "mutant"])]
    mutants: bool,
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

fn promise(name: &str) -> Result<LivePromise, String> {
    LivePromise::named(name).ok_or_else(|| {
        let names = LivePromise::ALL.map(LivePromise::name).join(", ");
        format!("there is no promise '{name}'; there are {names}")
    })
}

impl LiveArgs {
    fn bounds(&self) -> LiveBounds {
        let Self { nodes, faults, values, voters, adds, removes, .. } = *self;
        let voters = voters.map(|first| LiveVoters { first, adds, removes });
        LiveBounds { nodes, faults, values, voters }
    }
}

/// Returns the flags for these bounds.
fn flags(LiveBounds { nodes, faults, values, voters }: LiveBounds) -> String {
    let mut flags = format!("--nodes {nodes} --faults {faults} --values {values}");
    if let Some(LiveVoters { first, adds, removes }) = voters {
        let _ = write!(flags, " --voters {first} --adds {adds} --removes {removes}");
    }
    flags
}

/// Returns the known bugs that violate liveness properties.
fn rows() -> Result<Vec<LiveRow<Mutant, LiveBounds>>, String> {
    live_rows::<Quorum, _>(|model| match model {
        LiveModelName::Quorum(args) => Some(args.bounds()),
        _ => None,
    })
}

/// Returns the commands that show the stem and the loop of each counterexample, with their mutants.
pub(crate) fn commands() -> Result<Vec<(Mutant, String)>, String> {
    let command = |LiveRow { mutant, bounds, .. }: LiveRow<Mutant, LiveBounds>| {
        let (flags, name) = (flags(bounds), mutant.name());
        (mutant, format!("kraftig-check live quorum {flags} --mutant {name}"))
    };
    Ok(rows()?.into_iter().map(command).collect())
}

fn model(bounds: LiveBounds, mutants: &[Mutant]) -> Result<LiveModel, String> {
    Ok(LiveModel::new(bounds)?.with_mutants(Mutants::of(mutants)))
}

pub(crate) fn run(args: &LiveArgs) -> Result<ExitCode, String> {
    let memory = args.memory.unwrap_or_else(|| free_memory() / 4 * 3);
    if args.mutants {
        return table(args.threads, memory, args.json);
    }
    let model = model(args.bounds(), &args.mutant)?;
    let page = args.html.as_deref().map(html::Page::create).transpose()?;
    let started = Instant::now();
    let judged = judge(&model, args.threads, memory);
    let cost = Cost::of(started.elapsed().as_secs_f64(), args.threads);
    let mutants = args.mutant.iter().map(|mutant| mutant.name().to_owned()).collect();
    let others = LivePromise::ALL.into_iter().filter(|it| !args.promise.contains(it));
    let left_out =
        if args.promise.is_empty() { Vec::new() } else { others.map(LivePromise::name).collect() };
    let subject = report::subject(model.bounds(), mutants, left_out);
    let promises = LivePromise::ALL.map(LivePromise::name);
    let report = LiveReport::of(subject, &promises, |path| model.tell(path), &judged, cost);
    print_report(&report, args.json, page)
}

/// Writes the report in the requested formats.
pub(crate) fn print_report(
    report: &LiveReport,
    as_json: bool,
    page: Option<html::Page>,
) -> Result<ExitCode, String> {
    let mut text = report.text();
    if as_json {
        let _ = writeln!(text, "\n{}", report.machine());
    }
    crate::print(&text)?;
    if let Some(page) = page {
        page.write(&html::of_live(report))?;
    }
    Ok(ExitCode::from(report.code()))
}

/// Checks the nodes with each bug, and without it in the same bounds.
fn table(threads: usize, memory: usize, as_json: bool) -> Result<ExitCode, String> {
    let started = Instant::now();
    let rows = rows()?;
    let mut wrong = 0;
    let mut lines = Vec::new();
    crate::print(&format!("{:<33} n f v voters  {:>9}  what it breaks\n", "mutant", "states"))?;
    let mut line = |name: &str, bounds: LiveBounds, expected: &[&str], mutants: &[Mutant]| {
        let judged = judge(&model(bounds, mutants)?, threads, memory);
        let broken = judged.promises.iter().filter_map(|it| Some((it.name, it.broken.as_ref()?)));
        let names: Vec<_> = broken.clone().map(|(name, _)| name).collect();
        let right = judged.complete && expected == names;
        let summary = broken.map(|(name, lasso)| {
            format!("{name} ({} steps, loop of {})", lasso.stem.len() - 1, lasso.around.len())
        });
        let mut text = summary.collect::<Vec<_>>().join(", ");
        if text.is_empty() {
            text.push_str(if judged.complete { "nothing" } else { "not judged" });
        }
        wrong += usize::from(!right);
        let mark = if right { "" } else { "  WRONG" };
        let LiveBounds { nodes, faults, values, voters } = bounds;
        let voters = voters.map_or_else(
            || "all".to_owned(),
            |LiveVoters { first, adds, removes }| format!("{first}+{adds}-{removes}"),
        );
        lines.push(json!({ "mutant": name, "nodes": nodes, "faults": faults, "values": values,
            "voters": voters, "states": judged.states, "breaks": names, "as_expected": right }));
        let states = grouped(judged.states);
        let bounds = format!("{nodes} {faults} {values} {voters:<6}");
        crate::print(&format!("{name:<33} {bounds}  {states:>9}  {text}{mark}\n"))
    };
    for row in &rows {
        line(row.mutant.name(), row.bounds, &row.breaks, &[row.mutant])?;
    }
    for (index, row) in rows.iter().enumerate() {
        if !rows[..index].iter().any(|before| before.bounds == row.bounds) {
            line("no mutant", row.bounds, &[], &[])?;
        }
    }
    let verdict = if wrong == 0 { "as expected" } else { "NOT as expected" };
    let seconds = started.elapsed().as_secs_f64();
    let right = lines.len() - wrong;
    let mut text = format!(
        "\nverdict      {verdict}: {right} rows as they must be, {wrong} otherwise, {seconds:.0} s\n"
    );
    if as_json {
        let _ =
            writeln!(text, "\n{}", json!({ "verdict": verdict, "wrong": wrong, "rows": lines }));
    }
    crate::print(&text)?;
    Ok(ExitCode::from(u8::from(wrong > 0)))
}
