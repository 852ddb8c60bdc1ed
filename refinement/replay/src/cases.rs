//! How many cases each rule has checked, and how many it has excused.
//!
//! A rule that holds shows little if it has judged nothing. So a rule counts each case that it
//! applies to: as *checked* if it could have failed, and as *excused*, with a reason, if it cannot
//! judge the case or lets it pass.
//!
//! ```text
//! let (replayed, cases) = Cases::of(|| traces.replay());
//! ```

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

thread_local! {
    /// The cases of the innermost [`Cases::of`] on this thread.
    static CURRENT: RefCell<Option<Cases>> = const { RefCell::new(None) };
}

/// The cases of each rule that has any, by its name. Displays as a table.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Cases(BTreeMap<String, RuleCases>);

/// The cases of one rule.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuleCases {
    /// The number of cases that the rule has judged.
    pub checked: u64,
    /// The number of cases that it has excused, by reason.
    pub excused: BTreeMap<String, u64>,
}

impl Cases {
    /// Runs `work`, and returns the cases that it passes to [`Cases::count`] on this thread. The
    /// rules of trace replay do so.
    pub fn of<T>(work: impl FnOnce() -> T) -> (T, Self) {
        let outer = CURRENT.replace(Some(Self::default()));
        let result = work();
        let cases = CURRENT.replace(outer).unwrap_or_default();
        Self::count(|outer| outer.merge(&cases));
        (result, cases)
    }

    /// Updates the cases of the enclosing [`Cases::of`]. Does nothing without one.
    pub fn count(update: impl FnOnce(&mut Self)) {
        CURRENT.with_borrow_mut(|current| {
            if let Some(cases) = current {
                update(cases);
            }
        });
    }

    /// Adds cases that a rule has judged.
    pub fn add_checked(&mut self, rule: &str, count: u64) {
        match self.0.get_mut(rule) {
            Some(cases) => cases.checked += count,
            None => self.0.entry(rule.to_owned()).or_default().checked = count,
        }
    }

    /// Adds cases that a rule has excused. The reason is a short phrase without variable parts.
    pub fn add_excused(&mut self, rule: &str, reason: &str, count: u64) {
        if count > 0 {
            let cases = self.0.entry(rule.to_owned()).or_default();
            *cases.excused.entry(reason.to_owned()).or_default() += count;
        }
    }

    /// Adds the cases of other traces or seeds.
    pub fn merge(&mut self, other: &Self) {
        for (rule, cases) in other.rules() {
            self.add_checked(rule, cases.checked);
            for (reason, count) in &cases.excused {
                self.add_excused(rule, reason, *count);
            }
        }
    }

    /// Returns the cases of a rule.
    pub fn get(&self, rule: &str) -> RuleCases {
        self.0.get(rule).cloned().unwrap_or_default()
    }

    /// Returns each rule with its cases, ordered by name.
    pub fn rules(&self) -> impl Iterator<Item = (&str, &RuleCases)> {
        self.0.iter().map(|(rule, cases)| (rule.as_str(), cases))
    }
}

impl RuleCases {
    /// Returns the number of excused cases, for all reasons.
    pub fn excused_count(&self) -> u64 {
        self.excused.values().sum()
    }

    /// Returns the excused share of all cases in tenths of a percent, rounded up.
    pub fn excused_per_mille(&self) -> u64 {
        let excused = self.excused_count();
        (1000 * excused).div_ceil((self.checked + excused).max(1))
    }
}

impl fmt::Display for Cases {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let width = self.0.keys().map(String::len).max().unwrap_or(0).max("rule".len());
        writeln!(f, "{:width$} {:>10} {:>10}", "rule", "checked", "excused")?;
        for (rule, cases) in self.rules() {
            write!(f, "{rule:width$} {:>10} {:>10}", cases.checked, cases.excused_count())?;
            if !cases.excused.is_empty() {
                let share = cases.excused_per_mille();
                let reasons = cases.excused.iter().map(|(why, count)| format!("{why} ({count})"));
                let reasons = reasons.collect::<Vec<_>>().join("; ");
                write!(f, "  {}.{} %: {reasons}", share / 10, share % 10)?;
            }
            writeln!(f)?;
        }
        Ok(())
    }
}
