//! `kraftig-simulate --paths`, and its reports.

use std::fmt::Write as _;
use std::process::ExitCode;
use std::time::Instant;

use kraftig_log::disk::simulated;
use kraftig_spec::quorum::mutant::Mutant;
use serde_json::{Map, Value, json};

use super::super::{Fault, fault};
use super::actions::numbered;
use super::cover;
use super::coverage::Coverage;
use super::known_bugs::Expected;
use super::search::MAX_STATES;
use crate::Cli;
use crate::output::{self, Verdict};

struct Report {
    /// The text before the verdict.
    details: String,
    verdict: Verdict,
    meaning: String,
    /// An object with the details.
    json: Value,
}

pub(crate) fn simulate(cli: &Cli) -> Result<ExitCode, String> {
    let started = Instant::now();
    let report = match cli.fault.as_deref().map(|name| (name, fault(name))) {
        None => paths(cli, None),
        Some((_, Some(Fault::FlushDoesNothing))) => {
            paths(cli, Some(simulated::Fault::FlushDoesNothing))
        }
        Some((_, Some(Fault::DirectorySyncLeftOut))) => {
            paths(cli, Some(simulated::Fault::DirectorySyncLeftOut))
        }
        Some((_, Some(Fault::Mutant(mutant)))) => counterexample(mutant)?,
        Some((name, Some(Fault::ForgedMessages))) => {
            return Err(format!("--fault {name} cannot be used with --paths"));
        }
        Some((name, None)) => {
            crate::known_bugs::enable(name);
            paths(cli, None)
        }
    };
    let Report { details: mut text, verdict, meaning, mut json } = report;
    let seconds = started.elapsed().as_secs_f64();
    if let Some(name) = &cli.fault {
        let _ = writeln!(text, "fault         {name}, on purpose");
    }
    let _ = writeln!(text, "time          {seconds:.1} s");
    let _ = writeln!(text, "verdict       {}: {meaning}", verdict.name());
    if cli.json {
        json["verdict"] = json!(verdict.name());
        json["fault"] = json!(cli.fault);
        json["seconds"] = json!((seconds * 1000.0).round() / 1000.0);
        let _ = writeln!(text, "\n{json}");
    }
    output::print(&text, verdict)
}

/// Runs the routes, their branches and the walks.
fn paths(cli: &Cli, fault: Option<simulated::Fault>) -> Report {
    let mut coverage = Coverage::default();
    let seeds = cli.first_seed..cli.first_seed.saturating_add(cli.seeds);
    let deviation = cover(seeds, fault, &mut coverage).err();
    let missing = coverage.missing();
    let names = missing.iter().map(|(name, _)| *name);
    let never: Vec<&str> = names.chain(coverage.missed_goals.iter().map(String::as_str)).collect();
    let misses_fault = cli.fault.is_some() && deviation.is_none();
    let verdict =
        if misses_fault { Verdict::Vacuous } else { Verdict::new(deviation.is_some(), &never) };
    let mut details = deviation.as_ref().map_or_else(|| tables(&coverage), ToString::to_string);
    let Coverage { paths, steps, .. } = coverage;
    let _ = writeln!(details, "\npaths         {paths} of the model quorum, with {steps} steps");
    let meaning = match verdict {
        Verdict::Clean => {
            "the drivers agree with the model after each step; every kind of action and every \
             witness is covered"
        }
        Verdict::Vacuous if misses_fault => {
            "the fault is not found; these paths may never execute it, because they run only the \
             quorum's driver"
        }
        Verdict::Vacuous => "the drivers agree with the model, but not everything is covered",
        Verdict::Violated => "the drivers deviate from the model in the last step above",
    };
    let excluded = coverage.excluded.iter().map(|(it, count)| (it.reason(), *count));
    let json = json!({
        "paths": paths,
        "steps": steps,
        "kinds": object(coverage.kinds.iter().copied()),
        "witnesses": object(coverage.witnesses.iter().copied()),
        "not_covered": object(missing.iter().copied()),
        "missed_goals": coverage.missed_goals,
        "left_out": object(excluded),
        "failed_path": deviation.as_ref().map(|it| &it.name),
        "why": deviation.as_ref().map(|it| &it.why),
    });
    Report { details, verdict, meaning: meaning.to_owned(), json }
}

fn object<T: Into<Value>>(pairs: impl Iterator<Item = (&'static str, T)>) -> Map<String, Value> {
    pairs.map(|(name, value)| (name.to_owned(), value.into())).collect()
}

fn tables(coverage: &Coverage) -> String {
    let mut text = String::new();
    let excluded: Vec<_> = coverage.excluded.iter().map(|(it, n)| (it.reason(), *n)).collect();
    for (title, rows) in [
        ("kind of action", &coverage.kinds),
        ("witness", &coverage.witnesses),
        ("left out, because", &excluded),
    ] {
        let _ = writeln!(text, "\n   steps  {title}");
        for (name, count) in rows {
            let _ = writeln!(text, "{count:>8}  {name}");
        }
    }
    let missing = coverage.missing().into_iter().map(|(name, why)| format!("{name}: {why}"));
    for line in missing.chain(coverage.missed_goals.iter().cloned()) {
        let _ = writeln!(text, "not covered   {line}");
    }
    text.trim_start_matches('\n').to_owned()
}

/// Runs the counterexample of a known bug.
fn counterexample(mutant: Mutant) -> Result<Report, String> {
    let expected = Expected::of(mutant).ok_or_else(|| {
        format!(
            "--paths needs a known bug that `kraftig-check check quorum` finds by a property of \
             states, such as grants-twice. {} is not one",
            mutant.name()
        )
    })?;
    let property = expected.property.name();
    Ok(match expected.run() {
        Ok(Some(actions)) => Report {
            details: numbered(&actions) + "\n",
            verdict: Verdict::Violated,
            meaning: format!("the drivers follow this counterexample, and break {property}"),
            json: json!({ "broken": property, "steps": actions.len() }),
        },
        Ok(None) => Report {
            details: String::new(),
            verdict: Verdict::Vacuous,
            meaning: format!(
                "a search of at most {MAX_STATES} states finds no counterexample to {property} \
                 whose steps a driver can take"
            ),
            json: json!({}),
        },
        Err(deviation) => Report {
            details: format!("{deviation}\n"),
            verdict: Verdict::Violated,
            meaning: "the drivers deviate from the model in the last step above".to_owned(),
            json: json!({ "failed_path": deviation.name, "why": deviation.why }),
        },
    })
}
