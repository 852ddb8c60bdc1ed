//! `check`: runs a search and reports the verdict.

use std::fmt::Write as _;
use std::io::{IsTerminal, Write as _};
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use kraftig_checker::engine::{CheckpointAt, Limits};

use super::{Status, print_report};
use crate::arguments::{Selection, cores, default_memory, size, threads};
use crate::erased::AnyModel;
use crate::html;
use crate::models::Instance;
use crate::report::{
    Cost, PropertyResult, Report, Sample, Subject, Verdict, grouped, per_second, title,
};

/// The search engine.
#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Engine {
    /// kraftig's own engine.
    Kraftig,
    /// Stateright's breadth-first search, for a comparison: 64-bit fingerprints, no checkpoint, no
    /// coverage.
    Stateright,
}

/// The options of a search, and its outputs.
#[derive(clap::Args)]
pub(crate) struct CheckArgs {
    /// Number of threads. The result does not depend on it.
    #[arg(long, value_name = "N", value_parser = threads, default_value_t = cores())]
    threads: usize,
    /// Maximum number of steps from the initial state. The verdict is then partial, unless all
    /// states were reached.
    #[arg(long, value_name = "N")]
    pub(crate) max_depth: Option<usize>,
    /// Memory limit for visited and waiting states, such as 8GiB; three quarters of the free memory
    /// by default. Beyond it, waiting states are written to a file in TMPDIR. If the visited states
    /// alone need more, the verdict is partial. Free memory may be used to cache steps, which is
    /// faster.
    #[arg(long, value_name = "SIZE", value_parser = size)]
    memory: Option<usize>,
    /// Write checkpoints to this directory, and continue from an existing one. A search can thus be
    /// killed and resumed.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["swarm", "engine"])]
    checkpoint: Option<PathBuf>,
    /// Minimum time between two checkpoints, in seconds.
    #[arg(long, value_name = "SECONDS", default_value_t = 30.0, requires = "checkpoint")]
    checkpoint_every: f64,
    /// Run a random walk for each seed FIRST..END instead of a complete search, for bounds that are
    /// too large for one.
    #[arg(long, value_name = "FIRST..END", value_parser = seeds, conflicts_with_all = ["max_depth", "engine"])]
    swarm: Option<Range<u64>>,
    /// Maximum number of steps in a walk.
    #[arg(long, value_name = "N", default_value_t = 200, requires = "swarm")]
    depth: usize,
    /// Process only the I-th of N shares of the seeds, to distribute them over N machines.
    #[arg(long, value_name = "I/N", value_parser = shard, requires = "swarm")]
    shard: Option<Shard>,
    /// Search engine.
    #[arg(long, value_enum, default_value = "kraftig")]
    engine: Engine,
    /// Print the verdict as one line of JSON at the end.
    #[arg(long)]
    json: bool,
    /// Write the report as an HTML page to this file.
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
}

/// A share of the seeds.
#[derive(Clone, Copy)]
struct Shard {
    /// The number of the share, counted from 1.
    number: u64,
    of: u64,
}

fn shard(text: &str) -> Result<Shard, String> {
    let parts = text.split_once('/').and_then(|(i, n)| Some((i.parse().ok()?, n.parse().ok()?)));
    match parts {
        Some((number, of)) if (1..=of).contains(&number) => Ok(Shard { number, of }),
        _ => Err(format!("'{text}' is not a share such as 2/8")),
    }
}

fn seeds(text: &str) -> Result<Range<u64>, String> {
    let parts = text.split_once("..");
    match parts.and_then(|(first, end)| Some((first.parse().ok()?, end.parse().ok()?))) {
        Some((first, end)) if first < end => Ok(first..end),
        _ => Err(format!("'{text}' is not a range of seeds such as 0..1000")),
    }
}

/// Runs the search and reports the result.
pub(super) fn run(selection: &Selection<CheckArgs>) -> Status {
    let args = &selection.args;
    if args.checkpoint.is_some() && !selection.model.has_stable_encoding {
        return Err("--checkpoint: a search of this model cannot be resumed".to_owned());
    }
    let Instance { subject, model } = selection.instantiate()?;
    let page = args.html.as_deref().map(html::Page::create).transpose()?;
    let properties = model.properties();
    let correct = selection.correct_model()?;
    let mut report = match (&args.swarm, args.engine) {
        (Some(seeds), _) => sample(&*model, correct.as_ref(), args, seeds.clone())?,
        (None, Engine::Kraftig) => search(&subject, &*model, correct.as_ref(), args)?,
        (None, Engine::Stateright) => search_with_stateright(&subject, model, args)?,
    };
    for (name, meaning) in properties {
        let status = match report.complete {
            _ if subject.left_out.contains(&name) => "left out",
            _ if report.violated.contains(&name) => "violated",
            true => "holds",
            false => "holds so far",
        };
        report.properties.push(PropertyResult { name, status, meaning });
    }
    report.subject = subject;
    print_report(&report.text(), &report.json(), args.json)?;
    if let Some(page) = page {
        page.write(&html::of_check(&report))?;
    }
    Ok(report.verdict.status)
}

/// Prints the progress to standard error once a second.
struct ProgressReporter {
    started: Instant,
    last_report: Instant,
    terminal: bool,
}

impl ProgressReporter {
    fn new() -> Self {
        let started = Instant::now();
        Self { started, last_report: started, terminal: std::io::stderr().is_terminal() }
    }

    fn report(&mut self, line: impl FnOnce(f64) -> String) {
        if self.last_report.elapsed() < Duration::from_secs(1) {
            return;
        }
        self.last_report = Instant::now();
        let line = line(self.started.elapsed().as_secs_f64());
        let mut stderr = std::io::stderr();
        let _ = if self.terminal {
            write!(stderr, "\r\x1b[2K{line}").and_then(|()| stderr.flush())
        } else {
            writeln!(stderr, "{line}")
        };
    }

    /// Returns the elapsed time in seconds.
    fn done(self) -> f64 {
        if self.terminal {
            let _ = write!(std::io::stderr(), "\r\x1b[2K");
        }
        self.started.elapsed().as_secs_f64()
    }
}

fn search(
    subject: &Subject,
    model: &dyn AnyModel,
    correct: Option<&Arc<dyn AnyModel>>,
    args: &CheckArgs,
) -> Result<Report, String> {
    let memory = args.memory.unwrap_or_else(default_memory);
    let checkpoint = args.checkpoint.as_ref().map(|directory| CheckpointAt {
        directory: directory.clone(),
        subject: identity(subject),
        every: Duration::from_secs_f64(args.checkpoint_every.max(0.0)),
    });
    let limits = Limits { threads: args.threads, max_depth: args.max_depth, memory, checkpoint };
    let mut reporter = ProgressReporter::new();
    let found = model.search(&limits, &mut |progress| {
        reporter.report(|seconds| {
            let (unique, waiting) = (progress.unique as u64, grouped(progress.waiting as u64));
            let (states, rate) = (grouped(unique), grouped(per_second(unique, seconds)));
            format!(
                "depth {}: {states} states, {waiting} left in this level, {rate}/s",
                progress.level
            )
        });
    })?;
    let seconds = found.before.as_secs_f64() + reporter.done();
    let violations = found.violations.iter();
    Ok(Report {
        engine: "kraftig",
        verdict: Verdict::of(model, &found, memory).without(&subject.left_out),
        complete: found.complete(),
        unique: found.unique,
        compared: format!(
            "compared by 128-bit hashes: the odds that two were taken for one are 1 in {:.0e}",
            1.0 / found.odds_of_collision()
        ),
        generated: found.generated,
        depth: found.depth(),
        levels: found.levels.clone(),
        seen_bytes: found.seen_bytes as u64,
        spilled: found.spilled,
        resumed: found.resumed,
        violated: violations.clone().map(|it| it.property).collect(),
        counterexamples: violations
            .map(|it| model.counterexample(title(it), it, correct))
            .collect(),
        witnesses: model.witnesses().into_iter().zip(found.covered).collect(),
        cost: Cost::of(seconds, args.threads),
        ..Report::default()
    })
}

/// Describes a search uniquely, to identify its checkpoints.
fn identity(Subject { name, network, bounds, mutants, left_out, .. }: &Subject) -> String {
    let mut text = format!("{name} ({network}; {bounds})");
    for (what, names) in [("with", mutants), ("without", left_out)] {
        if !names.is_empty() {
            let _ = write!(text, ", {what} {}", names.join(", "));
        }
    }
    text
}

/// Runs a random walk for each seed of this share.
fn sample(
    model: &dyn AnyModel,
    correct: Option<&Arc<dyn AnyModel>>,
    args: &CheckArgs,
    seeds: Range<u64>,
) -> Result<Report, String> {
    let mut reporter = ProgressReporter::new();
    let Shard { number, of } = args.shard.unwrap_or(Shard { number: 1, of: 1 });
    let mut share = seeds.clone().filter(|seed| seed % of == number - 1);
    let all = share.clone().count();
    let walked = model.swarm(args.threads, args.depth, &mut share, &mut |walked| {
        reporter.report(|seconds| {
            let rate = grouped(per_second(walked.steps, seconds));
            format!("{} of {all} walks, {} steps, {rate}/s", walked.walks, grouped(walked.steps))
        });
    })?;
    let seconds = reporter.done();
    let sentence = format!("{} walks of at most {} steps, at random", walked.walks, args.depth);
    let (name, status) =
        if walked.violations.is_empty() { ("sampled", 3) } else { ("violated", 1) };
    let violations = walked.violations.iter();
    let found = violations.clone().map(|(seed, it)| (it.property, *seed)).collect();
    let (depth, position) = (args.depth, (number, of));
    Ok(Report {
        engine: "swarm",
        verdict: Verdict::new(name, &sentence, status),
        sample: Some(Sample { seeds, shard: position, depth, walks: walked.walks, found }),
        generated: walked.steps,
        depth: walked.longest,
        violated: violations.clone().map(|(_, it)| it.property).collect(),
        counterexamples: violations
            .map(|(seed, it)| {
                model.counterexample(format!("{} (seed {seed})", title(it)), it, correct)
            })
            .collect(),
        witnesses: model.witnesses().into_iter().zip(walked.covered).collect(),
        cost: Cost::of(seconds, args.threads),
        ..Report::default()
    })
}

/// Runs Stateright's search, which only reports the number of states and the violated properties.
fn search_with_stateright(
    subject: &Subject,
    model: Box<dyn AnyModel>,
    args: &CheckArgs,
) -> Result<Report, String> {
    let started = Instant::now();
    let report = model.search_with_stateright(args.threads, args.max_depth)?;
    let verdict = match (report.violated.is_empty(), args.max_depth) {
        (false, _) => Verdict::new("violated", "see the properties below", 1),
        (true, Some(_)) => {
            let sentence = "the checked states are clean; Stateright counts the states of the last level and does not check them";
            Verdict::new("partial", sentence, 3)
        }
        (true, None) => {
            let sentence = "Stateright found nothing broken; it has no coverage, so it does not detect vacuous bounds";
            Verdict::new("clean", sentence, 0)
        }
    };
    Ok(Report {
        engine: "stateright",
        complete: verdict.status == 0,
        verdict: verdict.without(&subject.left_out),
        compared: "compared by 64-bit hashes".to_owned(),
        cost: Cost::of(started.elapsed().as_secs_f64(), args.threads),
        ..report
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the verdict for the quorum, and the number of states.
    fn verdict(flags: &str, max_depth: Option<usize>) -> (Verdict, u64) {
        let model = crate::models::named("quorum").with_flags(flags).unwrap().model;
        let found = model.search(&Limits { max_depth, ..Limits::of(1) }, &mut |_| {}).unwrap();
        (Verdict::of(&*model, &found, 0), found.unique)
    }

    #[test]
    fn a_search_without_required_witnesses_is_vacuous() {
        assert_eq!(verdict("--epochs 1 --crashes 0", None).0.name, "clean");
        assert_eq!(verdict("--epochs 1 --crashes 0", Some(3)).0.name, "partial");
        // Without an epoch no leader can be elected, so the properties are vacuously true. Some
        // require pre-votes.
        let (verdict, states) = verdict("--epochs 0 --crashes 0", None);
        assert_eq!((verdict.name, states), ("vacuous", 10));
    }

    #[test]
    fn a_verdict_names_what_was_not_checked() {
        assert_eq!(
            verdict("--epochs 1 --crashes 0", None).0.without(&["Durability"]).sentence,
            "every state was seen, and every checked property holds in each; not checked: Durability"
        );
    }

    #[test]
    fn sizes_and_shares() {
        assert_eq!(size("8GiB"), Ok(8 << 30));
        assert!(
            ["", "8", "8 GiB", "-1MiB", "0KiB", "99999999999999999999GiB"]
                .iter()
                .all(|it| size(it).is_err())
        );
        assert_eq!(seeds("3..9"), Ok(3..9));
        assert!(["", "3", "9..3", "a..b"].iter().all(|it| seeds(it).is_err()));
        assert!(
            shard("8/8").is_ok() && ["0/8", "9/8", "1", "x/y"].iter().all(|it| shard(it).is_err())
        );
    }
}
