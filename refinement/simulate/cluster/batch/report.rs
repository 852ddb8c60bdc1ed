//! The report of a batch, as text and as JSON.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Write as _};
use std::path::PathBuf;
use std::time::Duration;

use clap::ValueEnum;
use serde_json::{Value, json};
use tracing::Level;

use super::failure::Failure;
use super::flags::{Options, names};
use super::job::Run;
use super::rules::Rules;
use super::seeds::Batch;
use super::{files, logs};
use crate::cluster::nemesis::file_case::FileCase;
use crate::cluster::nemesis::{FILE_ERROR_VARIANTS, MISHAP_VARIANTS};
use crate::cluster::plan::Plan;
use crate::cluster::settings::{Mode, NodeSettings, Settings};
use crate::cluster::workloads::{
    CHECKED_LOGS, INCOMPLETE_LOGS, LOST_BY_MISHAPS, REPAIRS, Workload,
};
use crate::output::Verdict;

/// The count of the records that were acknowledged to producers.
const ACKNOWLEDGED: &str = "acknowledged_records";
/// From this number of incomplete metadata logs on, a batch without a complete one is vacuous. Only
/// the settings of one seed in six delete records of that log.
const MANY_INCOMPLETE_LOGS: u64 = 8;
/// From this number of seeds on, a batch with mishaps needs each of their variants.
const MANY_MISHAPS: u64 = 100;
/// The number of lines of any level that a report shows from the end of a log.
const LAST_LINES: usize = 12;
/// The number of lines before those, from the level `INFO` on. They reach back much further.
const EARLIER_LINES: usize = 24;
/// The maximum length of a quoted line, in characters.
const MAX_LINE: usize = 400;
/// The configuration that most failures depend on. The plan has the rest.
const MAIN_KEYS: [&str; 5] = [
    "default.replication.factor",
    "min.insync.replicas",
    "unclean.leader.election.enable",
    "broker.session.timeout.ms",
    "replica.lag.time.max.ms",
];

/// The first failed seed of a batch, after it was shrunk and run with logs.
pub(super) struct Study {
    pub(super) failure: Failure,
    pub(super) plan: Plan,
    pub(super) run: Run,
    /// The file with `plan`, if it is not that of the seed.
    pub(super) plan_file: Option<PathBuf>,
    pub(super) shrunk_from: Option<Plan>,
}

impl Study {
    /// Returns whether this time is not after the failure.
    fn is_before_failure(&self, time: Duration) -> bool {
        self.failure.at.is_none_or(|at| time <= at)
    }

    /// Returns the faults that have struck until the failure, if they are known.
    fn faults(&self) -> Option<Vec<&(Duration, String)>> {
        let faults = self.run.faults.as_ref()?.iter();
        Some(faults.filter(|(time, _)| self.is_before_failure(*time)).collect())
    }
}

pub(super) struct Report<'a> {
    options: &'a Options,
    batch: &'a Batch,
    study: Option<&'a Study>,
    elapsed: Duration,
    /// The necessary events that have not occurred.
    never: Vec<&'static str>,
    /// The cases of all rules, also of those that have none.
    rules: Rules,
    /// The rules that have excused more cases than the user allows.
    lenient: Vec<String>,
    pub(super) verdict: Verdict,
}

impl<'a> Report<'a> {
    pub(super) fn new(
        options: &'a Options,
        batch: &'a Batch,
        study: Option<&'a Study>,
        elapsed: Duration,
    ) -> Self {
        let never = never(options, batch);
        let mut rules = Rules::all(options.replays);
        rules.merge(&batch.rules);
        let limit = options.max_excused_percent;
        let lenient = limit.map_or_default(|percent| rules.excusing_more_than(percent));
        let verdict = match Verdict::new(study.is_some(), &never) {
            Verdict::Clean if !lenient.is_empty() => Verdict::Vacuous,
            verdict => verdict,
        };
        Self { options, batch, study, elapsed, never, rules, lenient, verdict }
    }

    /// Returns all that is printed.
    pub(super) fn text(&self) -> String {
        let mut text = String::new();
        self.write(&mut text).expect("a string accepts all text");
        text
    }

    fn write(&self, text: &mut String) -> fmt::Result {
        self.write_summary(text)?;
        if self.shows_figures() {
            self.rules.write(text)?;
        }
        if let Some(study) = self.study {
            if self.options.keeps_going {
                write_failed_seeds(text, &self.batch.failed)?;
            }
            text.push_str(&of_failure(self.options, study));
        }
        if self.options.prints_json {
            writeln!(text, "\n{}", self.json())?;
        }
        Ok(())
    }

    /// The figures of the other seeds would only hide a failure.
    fn shows_figures(&self) -> bool {
        self.study.is_none() || (self.options.keeps_going && self.batch.clean_seeds > 0)
    }

    fn write_summary(&self, text: &mut String) -> fmt::Result {
        let Self { options, batch, .. } = self;
        let mut simulation = match (&options.plan_file, options.seeds) {
            (Some((path, _)), _) => format!("cluster, the plan in {}", path.display()),
            (None, 1) => format!("cluster, seed {}", options.first_seed),
            (None, _) => {
                format!("cluster, seeds {} to {}", options.first_seed, options.last_seed())
            }
        };
        if options.choices.mode == Mode::Beyond {
            simulation += ", beyond the guarantees";
        }
        if options.choices.has_damage {
            simulation += ", with damage";
        }
        if options.choices.has_tiering {
            simulation += ", with tiered storage";
        }
        if options.choices.has_mishaps {
            simulation += ", with mishaps";
        }
        if options.choices.has_file_errors {
            simulation += ", with errors of files";
        }
        row(text, "simulation", &simulation)?;
        if let Some(bug) = &options.bug {
            row(text, "fault", &format!("{}, on purpose", bug.name()))?;
        }
        let meaning = match self.verdict {
            Verdict::Clean if options.replays => {
                "no anomaly, no panic, progress after the faults, every trace is the model's".into()
            }
            Verdict::Clean => "no anomaly, no panic, progress after the faults; no replay".into(),
            Verdict::Vacuous if self.never.is_empty() => "rules excuse too many cases".into(),
            Verdict::Vacuous => {
                format!("this never happened: {}", self.never.join(", ").replace('_', " "))
            }
            Verdict::Violated => "see below".into(),
        };
        row(text, "verdict", &format!("{}: {meaning}", self.verdict.name()))?;
        let seconds = self.elapsed.as_secs_f64();
        row(
            text,
            "time",
            &format!("{seconds:.1} s on {} threads", options.threads.min(options.seeds)),
        )?;
        row(text, "clean seeds", &batch.clean_seeds.to_string())?;
        if self.shows_figures() {
            row(text, "simulated", &format!("{:.0} s", batch.simulated.as_secs_f64()))?;
            list(text, "faults", figures(&batch.faults))?;
            list(text, "events", figures(&batch.counts))?;
            list(text, "replayed", figures(&batch.checked))?;
            list(text, "too lenient", self.lenient.clone())?;
        }
        if let Some(directory) = &options.traces {
            let files = if options.seeds == 1 || self.study.is_some() {
                let (plan, log) = (files::PLAN, files::LOG);
                let traces = if options.replays { ", and the traces" } else { "" };
                format!("{} has {plan} and {log}{traces}", directory.display())
            } else {
                "none, because no seed has failed".to_owned()
            };
            row(text, "files", &files)?;
        }
        Ok(())
    }

    fn json(&self) -> Value {
        let Self { options, batch, study, .. } = self;
        let failure = study.map(|study| &study.failure);
        let failed = batch.failed.iter().map(|(seed, Failure { found_by, rule, why, .. })| {
            json!({ "seed": seed, "found_by": found_by.name(), "rule": rule, "why": why })
        });
        let struck = study.and_then(Study::faults).map(|faults| {
            let fault = |(time, fault): &(Duration, String)| {
                json!({ "at": seconds(*time), "fault": fault })
            };
            faults.into_iter().map(fault).collect::<Vec<_>>()
        });
        let shrunk = study.and_then(|study| {
            Some(json!({
                "faults_before": study.shrunk_from.as_ref()?.faults.len(),
                "faults": study.plan.faults.len(),
                "workloads": study.plan.settings.workloads,
                "plan": study.plan_file.as_ref()?.to_string_lossy(),
            }))
        });
        json!({
            "verdict": self.verdict.name(),
            "nodes": options.choices.nodes,
            "first_seed": options.first_seed,
            "seeds": batch.clean_seeds,
            "fault": options.bug,
            "beyond_guarantees": options.choices.mode == Mode::Beyond,
            "damage": options.choices.has_damage,
            "tiering": options.choices.has_tiering,
            "mishaps": options.choices.has_mishaps,
            "fileErrors": options.choices.has_file_errors,
            "replay": options.replays,
            "failed_seed": study.map(|study| study.plan.seed),
            "found_by": failure.map(|failure| failure.found_by.name()),
            "rule": failure.map(|failure| &failure.rule),
            "why": failure.map(|failure| &failure.why),
            "at": failure.and_then(|failure| failure.at).map(seconds),
            "struck": struck,
            "shrunk": shrunk,
            "failed": failed.collect::<Vec<_>>(),
            "never": self.never,
            "simulated_seconds": seconds(batch.simulated),
            "acknowledged_records": batch.count(ACKNOWLEDGED),
            "faults": batch.faults,
            "counts": batch.counts,
            "checked": batch.checked,
            "rules": self.rules,
            "too_lenient": self.lenient,
            "seconds": seconds(self.elapsed),
        })
    }
}

/// Returns the part of a report that describes a failed seed.
pub(super) fn of_failure(options: &Options, study: &Study) -> String {
    let mut text = String::new();
    write_failure(&mut text, study)
        .and_then(|()| write_history(&mut text, study))
        .expect("a string accepts all text");
    let command = options.command(study.plan.seed, study.plan_file.as_deref());
    format!("{text}\nThe same run again, with its files:\n  {command} --traces DIR\n")
}

/// Returns the events that a batch must have, and has not had. A single seed, or seeds without some
/// workloads, need not have all of them.
fn never(options: &Options, batch: &Batch) -> Vec<&'static str> {
    let all = Workload::value_variants();
    let is_restricted = options.choices.workloads.as_ref().is_some_and(|chosen| chosen != all);
    if options.seeds == 1 || !batch.failed.is_empty() {
        return Vec::new();
    }
    let mut necessary = Vec::new();
    if options.choices.has_mishaps {
        necessary.push(ACKNOWLEDGED);
        if options.seeds >= MANY_MISHAPS {
            necessary.extend(MISHAP_VARIANTS.into_iter().chain([LOST_BY_MISHAPS]));
        }
    } else if options.choices.has_file_errors {
        necessary.push(ACKNOWLEDGED);
        if options.seeds >= FileCase::COUNT {
            necessary.extend(FILE_ERROR_VARIANTS);
        }
    } else if !is_restricted {
        necessary.extend(logs::COUNTED.into_iter().map(|(_, count)| count).chain([ACKNOWLEDGED]));
        necessary.extend(options.choices.has_damage.then_some(REPAIRS));
    }
    if batch.count(INCOMPLETE_LOGS) >= MANY_INCOMPLETE_LOGS {
        necessary.push(CHECKED_LOGS);
    }
    necessary.retain(|name| batch.count(name) == 0);
    necessary
}

/// Returns a duration in seconds, rounded to milliseconds.
pub(super) fn seconds(duration: Duration) -> f64 {
    (duration.as_secs_f64() * 1000.0).round() / 1000.0
}

fn row(text: &mut String, name: &str, value: &str) -> fmt::Result {
    writeln!(text, "{name:<13} {value}")
}

/// Writes a row with several items, on as many lines as they need.
pub(super) fn list(
    text: &mut String,
    mut name: &str,
    items: impl IntoIterator<Item = String>,
) -> fmt::Result {
    const WIDTH: usize = 85;
    let mut line = String::new();
    for item in items {
        if !line.is_empty() && line.len() + 2 + item.len() > WIDTH {
            row(text, std::mem::take(&mut name), &(std::mem::take(&mut line) + ","))?;
        }
        line += if line.is_empty() { "" } else { ", " };
        line += &item;
    }
    if line.is_empty() { Ok(()) } else { row(text, name, &line) }
}

fn figures(counts: &BTreeMap<String, u64>) -> impl Iterator<Item = String> {
    counts.iter().map(|(name, count)| format!("{} {count}", name.replace('_', " ")))
}

/// Returns the beginning of a text as one line.
fn shortened(text: &str) -> String {
    let line = text.replace('\n', " ");
    match line.char_indices().nth(MAX_LINE) {
        Some((end, _)) => format!("{} ...", &line[..end]),
        None => line,
    }
}

fn write_failed_seeds(text: &mut String, failed: &[(u64, Failure)]) -> fmt::Result {
    let mut by_kind = BTreeMap::<String, Vec<_>>::new();
    for (seed, failure) in failed {
        by_kind.entry(failure.kind()).or_default().push((seed, &failure.why));
    }
    for (kind, seeds) in by_kind {
        writeln!(text, "\n{kind}, {} of the seeds:", seeds.len())?;
        for (seed, why) in seeds {
            writeln!(text, "  seed {seed}: {}", shortened(why))?;
        }
    }
    Ok(())
}

/// Writes what has failed, and in which cluster.
fn write_failure(text: &mut String, study: &Study) -> fmt::Result {
    let Study { failure, plan, run, .. } = study;
    writeln!(text, "\nseed {}: {failure}\n", plan.seed)?;
    if run.failure_like(failure).is_none() {
        row(text, "not repeated", "the run with logs lacks this failure: it is not deterministic")?;
    }
    if let Some(sentence) = failure.sentence() {
        row(text, "the rule", sentence.trim())?;
    }
    if let Some(line) = &failure.trace_line {
        row(text, "trace line", &shortened(line))?;
    }
    for other in run.failures.iter().filter(|other| *other != failure) {
        row(text, "also", &shortened(&other.to_string()))?;
    }
    if let Some(original) = &study.shrunk_from {
        let (faults, workloads) = (plan.faults.len(), plan.settings.workloads.len());
        let (all_faults, all_workloads) =
            (original.faults.len(), original.settings.workloads.len());
        let remain = format!(
            "to {faults} of {all_faults} planned faults, {workloads} of {all_workloads} workloads"
        );
        row(text, "shrunk", &remain)?;
    }
    write_settings(text, &plan.settings)
}

fn write_settings(text: &mut String, settings: &Settings) -> fmt::Result {
    let describe = |node: &NodeSettings| {
        let controller = if node.is_voter { "voter" } else { "observing controller" };
        let roles = [(node.is_broker, "broker"), (node.is_controller, controller)];
        let roles: Vec<&str> = roles.into_iter().filter(|role| role.0).map(|role| role.1).collect();
        let disks =
            if node.disks > 1 { format!(" with {} disks", node.disks) } else { String::new() };
        format!("{} {}{disks}", node.id, roles.join(" and "))
    };
    list(text, "nodes", settings.nodes.iter().map(describe))?;
    list(text, "workloads", names(&settings.workloads))?;
    let quorum = if settings.is_dynamic_quorum { "dynamic quorum" } else { "static quorum" };
    let features = settings.features.iter().map(|(name, level)| format!("{name}={level}"));
    let keys = MAIN_KEYS.iter().filter_map(|key| settings.properties.get_key_value(*key));
    let keys = keys.map(|(key, value)| format!("{key}={value}"));
    list(text, "settings", [quorum.to_owned()].into_iter().chain(keys).chain(features))
}

/// Writes the faults and the end of the log before a failure.
fn write_history(text: &mut String, study: &Study) -> fmt::Result {
    match study.faults() {
        None => writeln!(text, "\nThe run has ended abruptly. Only its log has the faults.")?,
        Some(faults) if faults.is_empty() => writeln!(text, "\nNo fault has struck until then.")?,
        Some(faults) => {
            writeln!(text, "\nThe faults until then, by simulated seconds:")?;
            for (time, fault) in faults {
                writeln!(text, "  {} {fault}", logs::timestamp(*time))?;
            }
        }
    }
    let lines = study.run.log.lines().filter_map(|line| Some((logs::parse(line)?, line)));
    let mut lines = lines.rev().skip_while(|((time, _), _)| !study.is_before_failure(*time));
    let mut shown: Vec<_> = lines.by_ref().take(LAST_LINES).collect();
    // A loop of retries must not hide how it has begun.
    let mut seen = BTreeSet::new();
    let earlier = lines.filter(|&((_, level), line)| {
        level <= Level::INFO && seen.insert(line.trim_start().split_once(' ').map(|it| it.1))
    });
    shown.extend(earlier.take(EARLIER_LINES));
    if !shown.is_empty() {
        writeln!(
            text,
            "\nThe log until then, with debug messages and repetitions only at its end:"
        )?;
    }
    shown.iter().rev().try_for_each(|(_, line)| writeln!(text, "  {}", shortened(line)))
}
