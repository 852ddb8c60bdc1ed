//! Counts the cases that each rule of a run has checked and excused.
//!
//! A case is one thing that a rule makes a claim about, such as a record or a response. It is
//! excused if the rule would accept any result, because the guarantee has an exception that may
//! apply. That does not depend on the actual result. A thing to which a rule does not apply, such
//! as an aborted record for a rule about committed ones, is no case.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use kraftig_replay::{Cases, RuleCases};

use super::{batch, run, workloads, world};

/// The excuse of a seed beyond the guarantees.
pub(crate) const LOST_RECORDS: &str = "committed records may be lost";

/// The name and the sentence of a rule. Two subjects may use the same name.
type Key = (&'static str, &'static str);

// A run has a thread of its own.
thread_local! {
    static CASES: RefCell<BTreeMap<Key, RuleCases>> = const { RefCell::new(BTreeMap::new()) };
    /// The excuse of the enclosing [`with_excuse`].
    static EXCUSE: Cell<Option<&'static str>> = const { Cell::new(None) };
}

/// Adds a case of a rule. It is checked unless it has an excuse.
pub(crate) fn add(rule: Key, excuse: Option<&'static str>) {
    CASES.with_borrow_mut(|all| {
        let cases = all.entry(rule).or_default();
        match excuse.or(EXCUSE.get()) {
            Some(reason) => *cases.excused.entry(reason.to_owned()).or_default() += 1,
            None => cases.checked += 1,
        }
    });
}

/// Runs a check for its effects on a history. With an excuse, all its cases count as excused, and
/// it does not fail.
pub fn with_excuse<E>(
    excuse: Option<&'static str>,
    check: impl FnOnce() -> Result<(), E>,
) -> Result<(), E> {
    let outer = EXCUSE.replace(excuse.or(EXCUSE.get()));
    let result = check();
    EXCUSE.set(outer);
    if excuse.is_some() { Ok(()) } else { result }
}

/// Removes the cases so far, and returns them by the [`names`] of their rules.
pub fn take() -> Cases {
    let (mut counted, mut all) = (CASES.take(), Cases::default());
    for (rule, name) in rules() {
        let Some(cases) = counted.remove(&rule) else { continue };
        all.add_checked(&name, cases.checked);
        for (reason, count) in &cases.excused {
            all.add_excused(&name, reason, *count);
        }
    }
    all
}

/// Returns the names of all rules of the simulation. One that two subjects use is followed by its
/// subject.
pub fn names() -> Vec<String> {
    rules().into_iter().map(|(_, name)| name).collect()
}

fn rules() -> Vec<(Key, String)> {
    let of_every_run = [batch::RULES, world::RULES, run::RULES].map(|rules| ("Every run", rules));
    let mut all: Vec<(Key, &str)> = Vec::new();
    for (subject, rules) in of_every_run.into_iter().chain(workloads::RULES) {
        all.extend(rules.iter().map(|rule| (*rule, subject)));
    }
    let name = |name: &str, subject: &str| {
        let is_shared = all.iter().filter(|((other, _), _)| *other == name).count() > 1;
        if is_shared { format!("{name} ({})", subject.to_lowercase()) } else { name.to_owned() }
    };
    all.iter().map(|(rule, subject)| (*rule, name(rule.0, subject))).collect()
}
