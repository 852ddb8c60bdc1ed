//! Shows that the replay finds each known bug of the drivers, by the rule that its entry names.

use std::collections::BTreeSet;
use std::num::NonZero;
use std::path::Path;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use kraftig_refinement::known_bugs::all;
use kraftig_replay::{Checked, ReplayError};
use kraftig_spec::cleanup::mutant::{Mutant, Mutants, within};
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::run::{HOLD, Run, describe, replay};
use crate::scenarios;

/// The minimum interval at which the traces of a running scenario are replayed.
const REPLAY_INTERVAL: Duration = Duration::from_millis(500);
/// Scenarios mostly wait, so that several can share a core.
const SCENARIOS_PER_CORE: usize = 2;
const MAX_SCENARIOS: usize = 8;

/// A result of the form `found by A or B in the scenario NAME`, or `found by A in the simulation`.
pub(crate) struct Expected<'a> {
    pub(crate) rules: Vec<&'a str>,
    /// `None` for the simulation.
    pub(crate) scenario: Option<&'a str>,
}

impl<'a> Expected<'a> {
    pub(crate) fn parse(line: &'a str) -> Self {
        let parts = line.strip_prefix("found by ").and_then(|it| it.split_once(" in the "));
        let (rules, place) = parts.expect(line);
        let scenario =
            (place != "simulation").then(|| place.strip_prefix("scenario ").expect(line));
        Self { rules: rules.split(" or ").collect(), scenario }
    }
}

#[test]
#[ignore = "long: the gate runs it"]
fn one_known_bug_of_each_scenario_is_found() {
    let mut seen = BTreeSet::new();
    let mut is_first = |scenario| seen.insert(scenario);
    let bugs = all().filter(|bug| Expected::parse(bug.2).scenario.is_some_and(&mut is_first));
    find_all(bugs.collect());
}

/// With the variable `MUTANT`, only the bugs whose name or result contains its text are tried.
#[test]
#[ignore = "long: bash .ci/run --all optimized"]
fn each_known_bug_of_a_driver_is_found() {
    let filter = std::env::var("MUTANT").unwrap_or_default();
    let bugs = all().filter(|bug| Expected::parse(bug.2).scenario.is_some());
    find_all(bugs.filter(|bug| bug.0.contains(&filter) || bug.2.contains(&filter)).collect());
}

/// Checks the expected results of these bugs, several at a time.
fn find_all(bugs: Vec<&(&str, &str, &str)>) {
    assert!(!bugs.is_empty(), "no known bug of a scenario is selected");
    let (bugs, missed) = (Mutex::new(bugs.into_iter()), Mutex::new(Vec::new()));
    let next = || bugs.lock().unwrap().next();
    let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
    std::thread::scope(|scope| {
        for _ in 0..MAX_SCENARIOS.min(SCENARIOS_PER_CORE * cores) {
            scope.spawn(|| {
                while let Some((name, _, expected)) = next() {
                    let started = Instant::now();
                    match find(name, expected) {
                        Ok(()) => println!("{name}: {expected}, after {:.1?}", started.elapsed()),
                        Err(why) => missed.lock().unwrap().push(format!("{name}: {why}")),
                    }
                }
            });
        }
    });
    let missed = missed.into_inner().unwrap();
    assert!(missed.is_empty(), "{}", missed.join("\n\n"));
}

/// Checks the expected result of a bug.
fn find(mutant: &str, expected: &str) -> Result<(), String> {
    let Expected { rules, scenario } = Expected::parse(expected);
    let scenario = scenario.ok_or("only the simulation finds it")?;
    // If the nodes have a bug of the core, so has the replay. Its steps then show nothing.
    let of_core = Mutants::of(Mutant::named(mutant).as_slice());
    let (mut why, mut missed) = (String::new(), None);
    // On a slow machine, the node may need more time to do what it must not do.
    for hold in [HOLD, 10 * HOLD] {
        // A scenario may never end with the bug.
        let interrupt = async |directory: &Path| broken(directory, &rules, of_core).await;
        let run = Run::new(scenarios::named(scenario), Some(mutant), hold, interrupt);
        let replayed = within(of_core, || replay(run.path()));
        if breaks(&replayed, &rules) {
            return Ok(());
        }
        let result = replayed.map_or_else(|errors| describe(&errors), |_| "accepted".to_owned());
        let end = if run.is_complete { "" } else { "; the scenario has not reached its end" };
        why = format!("not {expected}: {result}{end}. See {}", run.path().display());
        missed = Some(run);
    }
    missed.iter_mut().for_each(Run::keep);
    Err(why)
}

/// Returns when the traces of a running scenario seem to break one of the rules. Only the replay
/// after its end counts, because the files are not read at the same moment.
async fn broken(directory: &Path, rules: &[&str], of_core: Mutants) {
    let mut interval = REPLAY_INTERVAL;
    loop {
        sleep(interval).await;
        let (directory, started) = (directory.to_owned(), Instant::now());
        let replayed =
            spawn_blocking(move || within(of_core, || replay(&directory))).await.unwrap();
        let is_deviation = |error: &ReplayError| matches!(error, ReplayError::Deviates { .. });
        if breaks(&replayed, rules) && replayed.is_err_and(|errors| errors.iter().any(is_deviation))
        {
            return;
        }
        // The nodes need most of the time.
        interval = REPLAY_INTERVAL.max(4 * started.elapsed());
    }
}

fn breaks(replayed: &Result<Checked, Vec<ReplayError>>, rules: &[&str]) -> bool {
    let mut broken = replayed.as_ref().err().into_iter().flatten().flat_map(ReplayError::rules);
    broken.any(|rule| rules.contains(&rule))
}
