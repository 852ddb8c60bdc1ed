//! The cases that each rule has checked and excused, in a seed or in a batch.

use std::fmt::{self, Write as _};

use kraftig_replay::Cases;
use serde::{Deserialize, Serialize};

use super::report::list;
use crate::cluster::cases;

/// The cases by the names of the rules. Both kinds of rules may use the same name.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Rules {
    /// The rules of histories, panics and progress.
    pub simulation: Cases,
    pub replay: Cases,
}

impl Rules {
    /// Returns all rules without a case. Those of trace replay are included if it `replays`.
    pub(super) fn all(replays: bool) -> Self {
        let mut all = Self::default();
        for name in cases::names() {
            all.simulation.add_checked(&name, 0);
        }
        if replays {
            for (name, _) in kraftig_replay::RULES.into_iter().flat_map(|(_, rules)| rules) {
                all.replay.add_checked(name, 0);
            }
        }
        all
    }

    pub(super) fn merge(&mut self, other: &Self) {
        self.simulation.merge(&other.simulation);
        self.replay.merge(&other.replay);
    }

    /// Returns the rules that have excused more than this share of their cases.
    pub fn excusing_more_than(&self, percent: u64) -> Vec<String> {
        let mut names = Vec::new();
        for (cases, suffix) in [(&self.simulation, ""), (&self.replay, " (replay)")] {
            let rules = cases.rules().filter(|(_, it)| it.excused_per_mille() > 10 * percent);
            names.extend(rules.map(|(name, _)| format!("{name}{suffix}")));
        }
        names
    }

    /// Writes a row for each rule that has excused a case, and lists the others.
    pub fn write(&self, text: &mut String) -> fmt::Result {
        write_cases(text, "the simulation", &self.simulation)?;
        write_cases(text, "trace replay", &self.replay)
    }
}

fn write_cases(text: &mut String, title: &str, all: &Cases) -> fmt::Result {
    if all.rules().next().is_none() {
        return Ok(());
    }
    let (mut excusing, mut strict, mut unused) = (Cases::default(), Vec::new(), Vec::new());
    for (name, cases) in all.rules() {
        if !cases.excused.is_empty() {
            excusing.add_checked(name, cases.checked);
            for (reason, count) in &cases.excused {
                excusing.add_excused(name, reason, *count);
            }
        } else if cases.checked > 0 {
            strict.push(format!("{name} {}", cases.checked));
        } else {
            unused.push(name.to_owned());
        }
    }
    writeln!(text, "\nThe cases of the rules of {title}:")?;
    list(text, "all checked", strict)?;
    list(text, "no case", unused)?;
    if excusing == Cases::default() { Ok(()) } else { write!(text, "{excusing}") }
}
