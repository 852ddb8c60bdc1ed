//! Runs many seeds, each in a process of its own, and reports the result.
//!
//! The parent turns [flags] into a [job] for each of the [seeds]. A [child] runs the job, with
//! fixed [entropy] and its [logs], and returns each [failure] and the cases of its [rules]. The
//! parent then can [shrink] the first failed plan, repeats it with logs for the [report], and keeps
//! its [files].
//! [`known_bugs`] runs a batch for each [bug] of the drivers.

pub mod bug;
mod child;
mod entropy;
mod failure;
mod files;
mod flags;
mod job;
mod known_bugs;
mod limits;
mod logs;
pub mod parallel;
mod report;
pub mod rules;
mod seeds;
pub mod shrink;
mod traces;

use std::io::{self, Write as _};
use std::process::ExitCode;
use std::time::Instant;

use super::plan::Plan;
use crate::Cli;
use crate::lasting::{Condition, Failed, Pause, Scenario};
use crate::output::{self, Progress};
pub(crate) use bug::Bug;
use failure::Failure;
pub use failure::RULES;
pub(crate) use flags::Flags;
use flags::Options;
use job::{Job, Run};
use report::{Report, Study};
use seeds::Batch;

/// Does what the command line requests of the simulation of clusters.
pub(crate) fn simulate(cli: &Cli) -> Result<ExitCode, String> {
    if cli.of_cluster.child {
        return child::run_job();
    }
    if cli.of_cluster.list_known_bugs {
        return known_bugs::list();
    }
    let options = Options::new(cli)?;
    if let Some(patterns) = &cli.of_cluster.known_bugs {
        return known_bugs::search_all(&options, patterns);
    }
    let started = Instant::now();
    let progress = Progress::new(options.seeds, "seeds");
    let (batch, study) = run(&options, |done| progress.show(done))?;
    drop(progress);
    let report = Report::new(&options, &batch, study.as_ref(), started.elapsed());
    output::print(&report.text(), report.verdict)
}

/// Runs the seeds of a command line with a fault that lasts, until one fails.
pub(crate) fn pauses(
    cli: &Cli,
    scenario: Scenario,
    progress: &(dyn Fn(u64) + Sync),
) -> Result<Result<Vec<Pause>, Failed>, String> {
    let mut options = Options::new(cli)?;
    options.choices.scenario = Some(scenario);
    let (batch, study) = run(&options, progress)?;
    if let Some(study) = study {
        return Ok(Err(Failed {
            seed: study.plan.seed,
            report: report::of_failure(&options, &study),
        }));
    }
    if batch.pauses.len() as u64 != options.seeds {
        return Err(format!("a seed of {scenario} has ended before its fault"));
    }
    let pause =
        |(seed, length)| Pause { length, bound: Condition::new(scenario, seed).bound(true) };
    Ok(Ok(batch.pauses.into_iter().map(pause).collect()))
}

/// Runs the seeds, and studies the first that fails.
fn run(options: &Options, progress: impl Fn(u64)) -> Result<(Batch, Option<Study>), String> {
    if let Some(directory) = &options.traces {
        files::check(directory)?;
    }
    let (batch, logged) = if options.seeds == 1 {
        let run = run_with_logs(options, &options.plan(options.first_seed))?;
        let mut batch = Batch::default();
        batch.add(options.first_seed, &run);
        (batch, Some(run))
    } else {
        (seeds::run(options, progress)?, None)
    };
    let study = batch.failed.first().map(|(seed, failure)| study(options, *seed, failure, logged));
    let study = study.transpose()?;
    Ok((batch, study))
}

/// Runs a plan with logs, and writes its files if the user wants them.
fn run_with_logs(options: &Options, plan: &Plan) -> Result<Run, String> {
    let job = Job { log_level: Some(options.log_level), ..options.job(plan.clone()) };
    match &options.traces {
        Some(directory) => files::run_into(directory, job),
        None => job.run(),
    }
}

/// Prepares a failed seed for the report. `logged` is its run with logs, if there has been one.
fn study(
    options: &Options,
    seed: u64,
    failure: &Failure,
    mut logged: Option<Run>,
) -> Result<Study, String> {
    let original = options.plan(seed);
    let mut plan = original.clone();
    if options.shrinks {
        let _ = writeln!(io::stderr(), "Shrinking seed {seed}, which breaks {}", failure.kind());
        plan = shrink::shrink(plan, options.threads, |plan| {
            Ok(options.job(plan.clone()).run()?.failure_like(failure).is_some())
        })?;
        logged = None;
    }
    let run = logged.map_or_else(|| run_with_logs(options, &plan), Ok)?;
    let plan_file = match &options.traces {
        _ if !options.shrinks => options.plan_file.as_ref().map(|(path, _)| path.clone()),
        Some(directory) => Some(directory.join(files::PLAN)),
        None => Some(files::keep_plan(&plan)?),
    };
    let failure = run.failure_like(failure).unwrap_or(failure).clone();
    Ok(Study { failure, plan, run, plan_file, shrunk_from: options.shrinks.then_some(original) })
}
