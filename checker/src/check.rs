//! `check`: runs a search and reports the verdict.

use std::fmt::{Debug, Write as _};
use std::hash::Hash;
use std::io::{IsTerminal, Write as _};
use std::ops::Range;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use kraftig_checker::engine::{
    CheckpointAt, End, Found, Limits, Violation, free_memory, path, search, swarm,
};
use kraftig_spec::model::Explorable;
use stateright::Checker;

use crate::counterexample::Counterexample;
use crate::html;
use crate::report::{Cost, Judged, Report, Sample, Subject, grouped, per_second};

/// The search engine.
#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Engine {
    /// kraftig's own engine.
    Kraftig,
    /// Stateright's breadth-first search, for a comparison: 64-bit fingerprints, no checkpoint, no coverage.
    Stateright,
}

/// The options of a search, and its outputs.
#[derive(clap::Args)]
pub(crate) struct RunArgs {
    /// Number of threads. The result does not depend on it.
    #[arg(long, value_name = "N", value_parser = crate::threads,
          default_value_t = std::thread::available_parallelism().map_or(1, usize::from))]
    threads: usize,
    /// Maximum number of steps from the initial state. The verdict is then partial, unless all states were reached.
    #[arg(long, value_name = "N")]
    pub(crate) max_depth: Option<usize>,
    /// Memory limit for visited and waiting states, such as 8GiB; three quarters of the free memory by default. Beyond it, waiting states
    /// are written to a file in TMPDIR. If the visited states alone need more, the verdict is partial. Free memory may be used to cache
    /// steps, which is faster.
    #[arg(long, value_name = "SIZE", value_parser = size)]
    memory: Option<usize>,
    /// Write checkpoints to this directory, and continue from an existing one. A search can thus be killed and resumed.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["swarm", "engine"])]
    checkpoint: Option<PathBuf>,
    /// Minimum time between two checkpoints, in seconds.
    #[arg(long, value_name = "SECONDS", default_value_t = 30.0, requires = "checkpoint")]
    checkpoint_every: f64,
    /// Run a random walk for each seed FIRST..END instead of a complete search, for bounds that are too large for one.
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

impl RunArgs {
    /// Rejects `--checkpoint` for models whose encoded states are only valid within one run.
    pub(crate) fn lasts_one_run(&self) -> Result<(), String> {
        match self.checkpoint {
            None => Ok(()),
            Some(_) => {
                Err("--checkpoint: a search of this model cannot go on in another run".to_owned())
            }
        }
    }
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

/// Parses a number of bytes with an optional unit.
pub(crate) fn size(text: &str) -> Result<usize, String> {
    let digits = text.trim_end_matches(|letter: char| !letter.is_ascii_digit());
    let unit = match &text[digits.len()..] {
        "KiB" => 1 << 10,
        "MiB" => 1 << 20,
        "GiB" => 1 << 30,
        _ => 0,
    };
    let bytes = digits.parse::<usize>().ok().and_then(|count| count.checked_mul(unit));
    match bytes {
        Some(bytes @ 1..) => Ok(bytes),
        _ => Err(format!("'{text}' is not a size such as 512MiB or 8GiB")),
    }
}

/// The verdict, its exit code, and its meaning.
pub(crate) struct Verdict(pub(crate) &'static str, pub(crate) String, pub(crate) u8);

impl Verdict {
    pub(crate) fn of<M: Explorable>(model: &M, found: &Found, memory: usize) -> Self {
        let landmarks = model.landmarks();
        let missed =
            landmarks.iter().zip(&found.covered).any(|(it, count)| it.required && *count == 0);
        let verdict = |name, sentence: &str, code| Self(name, sentence.to_owned(), code);
        match found.end {
            End::Violated => verdict("violated", "see the counterexample below", 1),
            End::MaxDepth => {
                verdict("partial", "--max-depth cut the search; what was seen is clean", 3)
            }
            End::Memory => Self(
                "partial",
                format!(
                    "the states seen need more than the {} MiB that --memory allows; what was seen is clean",
                    memory >> 20
                ),
                3,
            ),
            End::Complete if missed => {
                verdict("vacuous", "the search never saw what it must see to say anything", 4)
            }
            End::Complete => {
                verdict("clean", "every state was seen, and every property holds in each", 0)
            }
        }
    }

    /// Restricts the verdict to the properties that were checked.
    pub(crate) fn without(self, left_out: &[&str]) -> Self {
        let Self(name, sentence, code) = self;
        if left_out.is_empty() || name == "violated" {
            return Self(name, sentence, code);
        }
        let sentence = sentence.replace("every property", "every checked property");
        Self(name, format!("{sentence}; not checked: {}", left_out.join(", ")), code)
    }
}

/// Returns the violated property and the number of steps.
pub(crate) fn title(violation: &Violation) -> String {
    format!("{} is violated in {} steps", violation.property, violation.steps())
}

/// Runs the search and reports the result.
pub(crate) fn run<M>(subject: Subject, model: M, args: &RunArgs) -> Result<ExitCode, String>
where
    M: Explorable + Send + 'static,
    M::State: Hash + Debug,
    M::Action: PartialEq + Debug,
{
    let page = args.html.as_deref().map(html::Page::create).transpose()?;
    let (report, code) = match (&args.swarm, args.engine) {
        (Some(seeds), _) => sampled(subject, &model, args, seeds.clone())?,
        (None, Engine::Kraftig) => searched(subject, &model, args)?,
        (None, Engine::Stateright) if !model.step_properties().is_empty() => {
            return Err(
                "--engine stateright cannot check this model's properties of steps".to_owned()
            );
        }
        (None, Engine::Stateright) => by_stateright(subject, model, args),
    };
    let mut text = report.text();
    if args.json {
        let _ = writeln!(text, "\n{}", report.machine());
    }
    crate::print(&text)?;
    if let Some(page) = page {
        page.write(&html::of_check(&report))?;
    }
    Ok(ExitCode::from(code))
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

fn searched<M: Explorable>(
    subject: Subject,
    model: &M,
    args: &RunArgs,
) -> Result<(Report, u8), String> {
    let memory = args.memory.unwrap_or_else(|| free_memory() / 4 * 3);
    let checkpoint = args.checkpoint.as_ref().map(|directory| CheckpointAt {
        directory: directory.clone(),
        subject: subject.sentence(),
        every: Duration::from_secs_f64(args.checkpoint_every.max(0.0)),
    });
    let limits = Limits { threads: args.threads, max_depth: args.max_depth, memory, checkpoint };
    let mut reporter = ProgressReporter::new();
    let found = search(model, &limits, |progress| {
        reporter.report(|seconds| {
            format!(
                "depth {}: {} states, {} left in this level, {}/s",
                progress.level,
                grouped(progress.unique as u64),
                grouped(progress.waiting as u64),
                grouped(per_second(progress.unique as u64, seconds))
            )
        });
    });
    let found = found.map_err(|error| error.to_string())?;
    let seconds = found.before.as_secs_f64() + reporter.done();
    let Verdict(verdict, sentence, code) =
        Verdict::of(model, &found, memory).without(&subject.left_out);
    let counterexamples = found.violations.iter().map(|violation| {
        let path = path(model, violation);
        Counterexample::of(model, title(violation), violation.property, &path)
    });
    let standing = |name: &str| {
        let broken = found.violations.iter().any(|violation| violation.property == name);
        match (broken, found.complete()) {
            (true, _) => "violated",
            (false, true) => "holds",
            (false, false) => "holds so far",
        }
    };
    let report = Report {
        verdict: verdict.to_owned(),
        sentence,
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
        counterexamples: counterexamples.collect(),
        ..subject.report(model, args, "kraftig", seconds, standing, &found.covered)
    };
    Ok((report, code))
}

fn sampled<M: Explorable>(
    subject: Subject,
    model: &M,
    args: &RunArgs,
    seeds: Range<u64>,
) -> Result<(Report, u8), String> {
    let mut reporter = ProgressReporter::new();
    let Shard { number, of } = args.shard.unwrap_or(Shard { number: 1, of: 1 });
    let mine = |seed| seed % of == number - 1;
    let all = seeds.clone().filter(|seed| mine(*seed)).count();
    let walked = swarm(model, args.threads, args.depth, seeds.clone(), mine, |walked| {
        reporter.report(|seconds| {
            let rate = grouped(per_second(walked.steps, seconds));
            format!("{} of {all} walks, {} steps, {rate}/s", walked.walks, grouped(walked.steps))
        });
    });
    let walked = walked.map_err(|error| error.to_string())?;
    let seconds = reporter.done();
    let broken = |name: &str| walked.violations.iter().any(|(property, ..)| *property == name);
    let counterexamples = walked.violations.iter().map(|(property, seed, path)| {
        let title = format!("{property} is violated in {} steps (seed {seed})", path.len() - 1);
        Counterexample::of(model, title, property, path)
    });
    let report = Report {
        verdict: if walked.violations.is_empty() { "sampled" } else { "violated" }.to_owned(),
        sentence: format!("{} walks of at most {} steps, at random", walked.walks, args.depth),
        sample: Some(Sample {
            seeds,
            shard: (number, of),
            depth: args.depth,
            walks: walked.walks,
            found: walked.violations.iter().map(|(property, seed, _)| (*property, *seed)).collect(),
        }),
        generated: walked.steps,
        depth: walked.longest,
        counterexamples: counterexamples.collect(),
        ..subject.report(
            model,
            args,
            "swarm",
            seconds,
            |name| if broken(name) { "violated" } else { "holds so far" },
            &walked.covered,
        )
    };
    let code = if walked.violations.is_empty() { 3 } else { 1 };
    Ok((report, code))
}

/// Runs Stateright's search and reports its verdict: the number of states and the violated properties.
fn by_stateright<M>(subject: Subject, model: M, args: &RunArgs) -> (Report, u8)
where
    M: Explorable + Send + 'static,
    M::State: Hash + Debug,
    M::Action: PartialEq + Debug,
{
    let reporter = ProgressReporter::new();
    let mut builder = model.checker().threads(args.threads);
    if let Some(depth) = args.max_depth {
        // Stateright's limit counts states, not steps.
        builder = builder.target_max_depth(depth + 1);
    }
    let checker = builder.spawn_bfs().join();
    let seconds = reporter.done();
    let discoveries = checker.discoveries();
    let broken = |name: &str| discoveries.contains_key(name);
    let verdict = match (discoveries.is_empty(), args.max_depth) {
        (false, _) => Verdict("violated", "see the properties below".to_owned(), 1),
        (true, Some(_)) => {
            let sentence = "what was judged is clean; Stateright counts the states of the last level and does not judge them";
            Verdict("partial", sentence.to_owned(), 3)
        }
        (true, None) => {
            let sentence = "Stateright found nothing broken; it has no coverage, so it does not detect vacuous bounds";
            Verdict("clean", sentence.to_owned(), 0)
        }
    };
    let Verdict(verdict, sentence, code) = verdict.without(&subject.left_out);
    let report = Report {
        verdict: verdict.to_owned(),
        sentence,
        complete: code == 0,
        unique: checker.unique_state_count() as u64,
        compared: "compared by 64-bit hashes".to_owned(),
        generated: checker.state_count() as u64,
        depth: checker.max_depth().saturating_sub(1),
        landmarks: Vec::new(),
        ..subject.report(
            checker.model(),
            args,
            "stateright",
            seconds,
            |name| match (broken(name), code) {
                (true, _) => "violated",
                (false, 0) => "holds",
                _ => "holds so far",
            },
            &[],
        )
    };
    (report, code)
}

impl Subject {
    /// Describes the subject uniquely, to identify its checkpoints.
    fn sentence(&self) -> String {
        let Self { name, network, bounds, mutants, left_out, .. } = self;
        let mut text = format!("{name} ({network}; {bounds})");
        for (what, names) in [("with", mutants.join(", ")), ("without", left_out.join(", "))] {
            if !names.is_empty() {
                let _ = write!(text, ", {what} {names}");
            }
        }
        text
    }

    /// Returns a report without the results of the search.
    fn report<M: Explorable>(
        self,
        model: &M,
        args: &RunArgs,
        engine: &'static str,
        seconds: f64,
        standing: impl Fn(&str) -> &'static str,
        covered: &[u64],
    ) -> Report {
        let states = model.properties().into_iter().map(|property| property.name);
        let steps = model.step_properties().into_iter().map(|property| property.name);
        let judged = |name: &'static str| {
            let standing = if self.left_out.contains(&name) { "left out" } else { standing(name) };
            Judged { name, standing: standing.to_owned(), meaning: model.meaning(name) }
        };
        let properties = states.chain(steps).map(judged).collect();
        let landmarks = model.landmarks().into_iter().zip(covered);
        Report {
            subject: self,
            engine,
            verdict: String::new(),
            sentence: String::new(),
            complete: false,
            unique: 0,
            compared: String::new(),
            generated: 0,
            depth: 0,
            levels: Vec::new(),
            cost: Cost::of(seconds, args.threads),
            seen_bytes: 0,
            spilled: 0,
            resumed: 0,
            sample: None,
            properties,
            landmarks: landmarks
                .map(|(it, count)| (it.name.to_owned(), it.required, *count))
                .collect(),
            counterexamples: Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use kraftig_spec::model::quorum::{Bounds, QuorumModel};

    use super::*;

    #[test]
    fn what_says_nothing_is_vacuous() {
        let judge = |epochs, max_depth| {
            let model = QuorumModel::new(Bounds::of((3, epochs, 1), Some(0))).unwrap();
            let found = search(&model, &Limits { max_depth, ..Limits::of(1) }, |_| {}).unwrap();
            (Verdict::of(&model, &found, 0).0, found.unique)
        };
        assert_eq!(judge(1, None).0, "clean");
        assert_eq!(judge(1, Some(3)).0, "partial");
        // Without an epoch no leader can be elected, so the properties are vacuously true. Some require pre-votes.
        assert_eq!(judge(0, None), ("vacuous", 10));
    }

    #[test]
    fn a_verdict_names_what_was_not_checked() {
        let model = QuorumModel::new(Bounds::of((3, 1, 1), Some(0))).unwrap();
        let found = search(&model, &Limits::of(1), |_| {}).unwrap();
        assert_eq!(
            Verdict::of(&model, &found, 0).without(&["Durability"]).1,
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
