//! The expected results in the tables of known bugs, `spec/src/*/known_bugs.txt`. `spec/mutable`
//! describes their notation.

use clap::Parser as _;
use kraftig_spec::model::KnownBug;

use crate::Cli;
use crate::catalog::{Changes, Flags, LiveFlags, Model};
use crate::commands::Command;

/// An entry of a table of known bugs.
pub struct Bug {
    pub name: &'static str,
    pub(crate) description: &'static str,
    /// The expected results, a line for each.
    pub expected: &'static [&'static str],
}

impl Bug {
    pub(crate) fn all<M: KnownBug>() -> Vec<Self> {
        let bug = |it: &M| Self { name: it.name(), description: it.bug(), expected: it.expected() };
        M::ALL.iter().map(bug).collect()
    }

    /// Returns the bugs that have an expected result in `model`, if other models search for the
    /// rest.
    pub(crate) fn searched_in<M: KnownBug>(model: &str) -> Vec<Self> {
        let is_of_model = |line: &&'static str| {
            Sentence::parse(line)
                .is_some_and(|(_, command)| command.split(' ').nth(1) == Some(model))
        };
        Self::all::<M>().into_iter().filter(|bug| bug.expected.iter().any(is_of_model)).collect()
    }
}

/// The expected results for a model, in the order of the tables.
#[derive(Default)]
pub struct Rows {
    pub check: Vec<Row>,
    pub live: Vec<LiveRow>,
}

/// A search with one or two known bugs, and its expected result.
pub struct Row {
    pub flags: Box<dyn Flags>,
    pub changes: Changes,
    pub(crate) max_depth: Option<usize>,
    pub expected: Expected,
}

#[derive(Clone, Copy)]
pub enum Expected {
    /// The first violated property, and the number of steps.
    Found(&'static str, usize),
    /// The same as [`Self::Found`], but no other property is ever violated.
    FoundOnlyBy(&'static str, usize),
    /// The property is violated if it is the only one that is checked, but not with the first of
    /// the mutants alone.
    FoundWithAnother(&'static str, usize),
    /// No property is violated, for this reason.
    Survives(&'static str),
}

/// A bug, the bounds in which to search for it, and all liveness properties that it violates.
pub struct LiveRow {
    pub mutant: &'static str,
    pub(crate) flags: Box<dyn LiveFlags>,
    pub(crate) violates: Vec<&'static str>,
}

/// An expected result with the names in the table.
pub enum Sentence {
    Found { is_only: bool, property: &'static str, steps: usize },
    Survives { reason: &'static str },
    Violates { properties: Vec<&'static str> },
}

impl Sentence {
    /// Splits a line such as `found by ElectionSafety in 8 steps with check quorum --epochs
    /// 1` into the result and the command.
    pub fn parse(line: &'static str) -> Option<(Self, &'static str)> {
        if let Some(survives) = line.strip_prefix("survives ") {
            let (command, reason) = survives.split_once(" because ")?;
            return Some((Self::Survives { reason }, command));
        }
        let (result, command) = line.split_once(" with ")?;
        if let Some(properties) = result.strip_prefix("violates ") {
            return Some((
                Self::Violates { properties: properties.split(", ").collect() },
                command,
            ));
        }
        let found = result.strip_prefix("found ")?;
        let only = found.strip_prefix("only ");
        let (property, steps) = only.unwrap_or(found).strip_prefix("by ")?.split_once(" in ")?;
        let steps = steps.strip_suffix(" steps").or(steps.strip_suffix(" step"))?.parse().ok()?;
        Some((Self::Found { is_only: only.is_some(), property, steps }, command))
    }
}

impl Rows {
    pub fn of(model: &Model) -> Result<Self, String> {
        let mut rows = Self::default();
        for Bug { name, expected, .. } in (model.known_bugs)() {
            for line in expected {
                rows.add(model, name, line).map_err(|why| format!("{name}: '{line}': {why}"))?;
            }
        }
        Ok(rows)
    }

    /// Adds the row for a line, unless its command is one of another model.
    fn add(
        &mut self,
        model: &Model,
        mutant: &'static str,
        line: &'static str,
    ) -> Result<(), String> {
        let (sentence, command) = Sentence::parse(line).ok_or("this is not an expected result")?;
        let words = ["kraftig-check"].into_iter().chain(command.split(' '));
        let command = Cli::try_parse_from(words).map_err(|error| error.to_string())?.command;
        let (check, mut expected) = match (command, sentence) {
            (Command::Live(args), Sentence::Violates { properties }) => {
                if args.model.name == model.name {
                    self.live.push(LiveRow { mutant, flags: args.flags, violates: properties });
                }
                return Ok(());
            }
            (Command::Check(check), Sentence::Survives { reason }) => {
                (check, Expected::Survives(reason))
            }
            (Command::Check(check), Sentence::Found { is_only, property, steps }) => {
                let found = if is_only { Expected::FoundOnlyBy } else { Expected::Found };
                let property = check.model.property(property)?;
                (check, found(property, steps))
            }
            _ => return Err("`violates` needs `live`, and other results need `check`".to_owned()),
        };
        let mut changes = check.changes;
        match expected {
            Expected::Found(property, steps) if !changes.mutants.is_empty() => {
                expected = Expected::FoundWithAnother(property, steps);
                // The first one is also searched alone.
                changes.mutants.push(mutant);
            }
            _ => changes.mutants.insert(0, mutant),
        }
        if check.model.name == model.name {
            let max_depth = check.args.max_depth;
            self.check.push(Row { flags: check.flags, changes, max_depth, expected });
        }
        Ok(())
    }
}
