//! Collects the results of the tasks, and derives the verdict.

use std::time::Duration;

use super::clock::INTERRUPTION;
use super::extent;
use super::plan::{Task, other_models};
use super::real_run::RealRun;
use super::report::Report;
use super::row::{Outcome, Row};
use super::search::Searched;
use crate::report::{Verdict, singular};

/// The results so far.
pub(super) struct Summary {
    nodes: u8,
    has_all_models: bool,
    /// The known bug that the user has injected.
    mutant: Option<String>,
    pub(super) searches: Vec<Searched>,
    pub(super) run: RealRun,
}

impl Summary {
    pub(super) fn new(nodes: u8, has_all_models: bool, mutant: Option<String>) -> Self {
        Self { nodes, has_all_models, mutant, searches: Vec::new(), run: RealRun::default() }
    }

    /// Returns whether another task may start: none has failed, and none was too large for the
    /// remaining time.
    pub(super) fn may_continue(&self) -> bool {
        !self.has_failed() && self.searches.last().is_none_or(|it| !it.is_last)
    }

    fn has_failed(&self) -> bool {
        let mut rows = self.searches.iter().map(|it| &it.row).chain(&self.run.rows);
        rows.any(|row| row.outcome.is_failure())
    }

    /// Returns the report. The tasks `remaining` have not started.
    pub(super) fn finish(
        mut self,
        remaining: &[Task],
        is_interrupted: bool,
        elapsed: Duration,
    ) -> Report {
        let cause = match (self.has_failed(), is_interrupted) {
            (true, _) => "the failure",
            (false, true) => INTERRUPTION,
            (false, false) => "the end of --time",
        };
        let (mut counterexamples, mut diagrams) = (Vec::new(), Vec::new());
        for searched in &mut self.searches {
            let is_violated = searched.row.outcome == Outcome::Violated;
            let paths = if is_violated { &mut counterexamples } else { &mut diagrams };
            paths.append(&mut searched.counterexamples);
        }
        diagrams.extend(self.run.diagrams);
        let mut rows = extent::rows(self.searches, self.nodes);
        rows.extend(self.run.rows);
        rows.extend(not_started(remaining, cause));
        if !self.has_all_models {
            let details = format!("{} models; --all checks them", other_models().count());
            rows.push(Row::new("others", "models", Outcome::LeftOut, details));
        }
        Report {
            verdict: verdict(&rows, self.nodes, self.mutant.as_deref(), is_interrupted),
            nodes: self.nodes,
            mutant: self.mutant,
            rows,
            counterexamples,
            diagrams,
            traces: self.run.kept,
            seconds: elapsed.as_secs_f64(),
        }
    }
}

/// Returns a row for the required tasks among these, if there are any.
fn not_started(tasks: &[Task], cause: &str) -> Option<Row> {
    let mut names: Vec<String> = Vec::new();
    for name in tasks.iter().filter_map(Task::required_name) {
        if !names.contains(&name) {
            names.push(name);
        }
    }
    let details = format!("after {cause}: {}", names.join(", "));
    let row = Row::new("others", "checks", Outcome::LeftOut, details);
    (!names.is_empty()).then(|| row.with_problem(format!("checks were left out after {cause}")))
}

pub fn verdict(rows: &[Row], nodes: u8, mutant: Option<&str>, is_interrupted: bool) -> Verdict {
    let problems = |applies: fn(Outcome) -> bool| {
        let rows = rows.iter().filter(|row| applies(row.outcome));
        let problems: Vec<_> = rows.filter_map(|row| row.problem.as_deref()).collect();
        (!problems.is_empty()).then(|| problems.join("; "))
    };
    if let Some(sentence) = problems(Outcome::is_failure) {
        return Verdict::new("violated", &sentence, 1);
    }
    if let Some(sentence) = problems(|outcome| outcome == Outcome::Vacuous) {
        return Verdict::new("vacuous", &sentence, 4);
    }
    let missed = mutant.map(|name| format!("the known bug {name} was not found"));
    let gap = if is_interrupted {
        Some(format!("interrupted by {INTERRUPTION}"))
    } else {
        problems(|_| true)
    };
    if let Some(gap) = gap {
        let missed = missed.map_or_default(|missed| format!("; {missed}"));
        return Verdict::new("partial", &format!("{gap}; what was checked is clean{missed}"), 3);
    }
    if let Some(missed) = missed {
        return Verdict::new("vacuous", &missed, 4);
    }
    let run = singular(&format!("a real run of {nodes} nodes"));
    let sentence = format!("the checked properties hold within these bounds, and in {run}");
    Verdict::new("clean", &sentence, 0)
}
