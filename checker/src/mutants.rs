//! `mutants`: shows that the checker detects known bugs, and that each property is necessary.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::process::ExitCode;
use std::time::Instant;

use kraftig_spec::model::Explorable;
use serde_json::{Value, json};

use crate::report::grouped;
use kraftig_checker::engine::{End, Found, Limits, Violation, search};

/// Implements the common items of [`Protocol`] for a model that is a [`kraftig_spec::model::System`].
macro_rules! of_system {
    ($system:ty) => {
        of_system!($system, without liveness properties);

        fn live_commands() -> Result<Vec<(Self::Mutant, String)>, String> {
            crate::protocol::live_commands::<Self>()
        }
    };
    ($system:ty, without liveness properties) => {
        type Bounds = <$system as kraftig_spec::model::System>::Bounds;
        type Mutant = <$system as kraftig_spec::model::System>::Mutant;
        type Property = <$system as kraftig_spec::model::System>::Property;
        type Model = kraftig_spec::model::Checked<$system>;

        const MUTANTS: &'static [Self::Mutant] = <$system as kraftig_spec::model::System>::MUTANTS;
        const PROPERTIES: &'static [Self::Property] =
            <$system as kraftig_spec::model::System>::PROPERTIES;

        fn about(mutant: Self::Mutant) -> (&'static str, &'static str) {
            <$system as kraftig_spec::model::System>::about(mutant)
        }

        fn expected(mutant: Self::Mutant) -> &'static [&'static str] {
            <$system as kraftig_spec::model::System>::expected(mutant)
        }

        fn name(property: Self::Property) -> &'static str {
            <$system as kraftig_spec::model::System>::name(property)
        }

        fn model(bounds: Self::Bounds, mutants: &[Self::Mutant]) -> Result<Self::Model, String> {
            let model = Self::Model::new(bounds).map_err(|error| error.to_string())?;
            let mutants = <$system as kraftig_spec::model::System>::together(mutants);
            Ok(model.with_mutants(mutants))
        }

        fn without(model: Self::Model, property: Self::Property) -> Self::Model {
            model.without(property)
        }
    };
}

mod authorizer;
mod broker;
mod cluster;
#[cfg(test)]
mod docs;
mod group;
mod partition;
mod quorum;
mod quota;
mod rows;
mod sasl;
mod sender;
mod transaction;

pub(crate) use authorizer::Authorizer;
pub(crate) use broker::Broker;
pub(crate) use cluster::Cluster;
pub(crate) use group::Group;
pub(crate) use partition::Partition;
pub(crate) use quorum::Quorum;
pub(crate) use quota::Quota;
pub(crate) use rows::{LiveRow, Search, live_rows};
pub(crate) use sasl::Sasl;
pub(crate) use sender::Sender;
pub(crate) use transaction::Transaction;

use crate::Command;
use rows::{Expected, Row};

/// A protocol with its model and its known bugs.
pub(crate) trait Protocol: Copy + 'static {
    type Bounds: Copy + Sync;
    type Mutant: Copy + PartialEq + Send + Sync + 'static;
    type Property: Copy + PartialEq + Send + Sync + 'static;
    type Model: Explorable;

    /// The name on the command line.
    const NAME: &'static str;
    /// The column header for [`Self::text`].
    const BOUNDS: &'static str;
    const MUTANTS: &'static [Self::Mutant];
    const PROPERTIES: &'static [Self::Property];
    /// Properties that only detect bugs earlier: without them, other properties detect each bug a few steps later.
    const EARLY: &'static [Self::Property] = &[];

    /// Returns a mutant's name and a description of the bug.
    fn about(mutant: Self::Mutant) -> (&'static str, &'static str);
    /// Returns the expected results in the table of known bugs.
    fn expected(mutant: Self::Mutant) -> &'static [&'static str];
    fn name(property: Self::Property) -> &'static str;
    fn model(bounds: Self::Bounds, mutants: &[Self::Mutant]) -> Result<Self::Model, String>;
    /// Returns the model without a property.
    fn without(model: Self::Model, property: Self::Property) -> Self::Model;
    /// Formats bounds for tables.
    fn text(bounds: Self::Bounds) -> String {
        Self::flags(bounds)
    }
    /// Returns the bounds as flags of `check`.
    fn flags(bounds: Self::Bounds) -> String;
    /// Returns the arguments of a command if it is a `check` of this model.
    fn search(command: Command) -> Option<Search<Self>>;
    /// Returns the commands that show violated liveness properties, with their mutants.
    fn live_commands() -> Result<Vec<(Self::Mutant, String)>, String> {
        Ok(Vec::new())
    }

    fn mutant(name: &str) -> Result<Self::Mutant, String> {
        let mut all = Self::MUTANTS.iter().copied();
        all.find(|mutant| Self::about(*mutant).0 == name).ok_or_else(|| {
            let protocol = Self::NAME;
            format!(
                "there is no mutant '{name}'; `kraftig-check mutants {protocol} --list` names them"
            )
        })
    }

    fn property(name: &str) -> Result<Self::Property, String> {
        let mut all = Self::PROPERTIES.iter().copied();
        all.find(|property| Self::name(*property) == name).ok_or_else(|| {
            format!("there is no property '{name}'; `kraftig-check list` names them")
        })
    }
}

/// The result of a search: the first violated property and the number of steps, or nothing.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Violated(&'static str, usize),
    Survived,
}

impl Outcome {
    /// If several properties are violated at the same depth, `expected` is selected if it is one of them.
    fn of(found: &Found, expected: Option<&str>) -> Self {
        let killed = |broken: &Violation| (broken.property, broken.steps());
        let killed: Vec<_> = found.violations.iter().map(killed).collect();
        let wanted = killed.iter().find(|(property, _)| Some(*property) == expected);
        match wanted.or(killed.first()) {
            Some((property, steps)) => Self::Violated(property, *steps),
            None => Self::Survived,
        }
    }

    fn text(self) -> String {
        match self {
            Self::Violated(property, steps) => format!("{property} in {steps} steps"),
            Self::Survived => "survives".to_owned(),
        }
    }
}

impl<P: Protocol> Row<P> {
    fn names(&self) -> Vec<&'static str> {
        self.search.mutants.iter().map(|mutant| P::about(*mutant).0).collect()
    }

    fn expectation(&self) -> Outcome {
        match self.expected {
            Expected::Found(property, steps)
            | Expected::FoundOnlyBy(property, steps)
            | Expected::FoundWithAnother(property, steps) => {
                Outcome::Violated(P::name(property), steps)
            }
            Expected::Survives(_) => Outcome::Survived,
        }
    }
}

/// Lists all bugs with descriptions and commands.
pub(crate) fn list<P: Protocol>() -> Result<ExitCode, String> {
    let (rows, live_commands) = (rows::rows::<P>()?, P::live_commands()?);
    let mut text = String::new();
    for mutant in P::MUTANTS {
        let (name, bug) = P::about(*mutant);
        let _ = writeln!(text, "{name}\n    {bug}");
        for row in rows.iter().filter(|row| row.search.mutants.contains(mutant)) {
            let _ = writeln!(
                text,
                "    kraftig-check check {} {} --mutant {}",
                P::NAME,
                P::flags(row.search.bounds),
                row.names().join(" --mutant ")
            );
        }
        for (_, command) in live_commands.iter().filter(|(broken, _)| broken == mutant) {
            let _ = writeln!(text, "    {command}");
        }
    }
    crate::print(&text)?;
    Ok(ExitCode::SUCCESS)
}

struct Run<P: Protocol> {
    without: Option<P::Property>,
    threads: usize,
    right: usize,
    wrong: usize,
    rows: Vec<Value>,
}

impl<P: Protocol> Run<P> {
    /// Runs a search with the properties for which `judges` is true.
    fn search(
        &self,
        bounds: P::Bounds,
        mutants: &[P::Mutant],
        judges: impl Fn(P::Property) -> bool,
        max_depth: Option<usize>,
    ) -> Result<Found, String> {
        let left_out = P::PROPERTIES.iter().copied();
        let left_out = left_out.filter(|it| !judges(*it) || self.without == Some(*it));
        let model = left_out.fold(P::model(bounds, mutants)?, P::without);
        let limits = Limits { max_depth, ..Limits::of(self.threads) };
        let found = search(&model, &limits, |_| {}).map_err(|error| error.to_string())?;
        if found.end == End::Memory {
            return Err(format!("no verdict: {} needs more memory than is free", P::flags(bounds)));
        }
        Ok(found)
    }

    /// Prints each line immediately, because all rows together take a while.
    fn line(
        &mut self,
        what: &str,
        bounds: P::Bounds,
        states: u64,
        outcome: &str,
        right: bool,
    ) -> Result<(), String> {
        *(if right { &mut self.right } else { &mut self.wrong }) += 1;
        let mark = if right { "" } else { "  WRONG" };
        crate::print(&format!(
            "{what:<42} {}  {:>9}  {outcome}{mark}\n",
            P::text(bounds),
            grouped(states)
        ))
    }

    fn mutant(&mut self, row: &Row<P>) -> Result<(), String> {
        let Search { bounds, ref mutants, ref without, max_depth } = row.search;
        let expected = row.expectation();
        let property = match expected {
            Outcome::Violated(property, _) => Some(property),
            Outcome::Survived => None,
        };
        let found = match row.expected {
            Expected::FoundWithAnother(only, _) => {
                self.search(bounds, mutants, |it| it == only, max_depth)?
            }
            _ => self.search(bounds, mutants, |it| !without.contains(&it), max_depth)?,
        };
        let outcome = Outcome::of(&found, property);
        let mut right = outcome == expected;
        let mut text = outcome.text();
        if found.end == End::MaxDepth {
            let _ = write!(text, " the first {} steps", found.depth());
        }
        let mut states = found.unique;
        match row.expected {
            Expected::FoundOnlyBy(property, _) => {
                let without = self.search(bounds, mutants, |it| it != property, None)?;
                let survives = without.violations.is_empty() && without.complete();
                right &= survives;
                states = without.unique;
                text.push_str(if survives { ", by nothing else" } else { ", and by another" });
            }
            Expected::FoundWithAnother(property, _) => {
                let alone = self.search(bounds, &mutants[..1], |it| it == property, None)?;
                let survives = alone.violations.is_empty() && alone.complete();
                right &= survives;
                states = alone.unique;
                text.push_str(if survives {
                    "; the first alone does not break it"
                } else {
                    "; so does the first alone"
                });
            }
            Expected::Survives(reason) => {
                right &= found.complete();
                let _ = write!(text, ": {reason}");
            }
            Expected::Found(..) if !without.is_empty() => {
                let without: Vec<_> = without.iter().copied().map(P::name).collect();
                let _ = write!(text, ", judged without {}", without.join(", "));
            }
            Expected::Found(..) => {}
        }
        let names = row.names();
        self.rows.push(json!({
            "mutants": names,
            "bounds": P::text(bounds),
            "states": states,
            "outcome": outcome.text(),
            "as_expected": right,
        }));
        self.line(&names.join(" + "), bounds, states, &text, right)
    }

    fn unmutated(&mut self, bounds: P::Bounds, max_depth: Option<usize>) -> Result<(), String> {
        let found = self.search(bounds, &[], |_| true, max_depth)?;
        let clean = (found.complete() || max_depth.is_some()) && found.violations.is_empty();
        let text = match max_depth {
            _ if !clean => "NOT CLEAN".to_owned(),
            None if self.without.is_some() => {
                "complete, and clean in the other properties".to_owned()
            }
            None => "complete and clean".to_owned(),
            Some(steps) => format!("clean in the first {steps} steps"),
        };
        self.line("no mutant", bounds, found.unique, &text, clean)
    }
}

/// Runs the rows with one of the mutants `only`, or all rows if it is empty.
pub(crate) fn run<P: Protocol>(
    only: &[String],
    without: Option<&str>,
    threads: usize,
    as_json: bool,
) -> Result<ExitCode, String> {
    let started = Instant::now();
    let only = only.iter().map(|name| P::mutant(name)).collect::<Result<Vec<_>, _>>()?;
    let without = without.map(P::property).transpose()?;
    let mut run: Run<P> = Run { without, threads, right: 0, wrong: 0, rows: Vec::new() };
    let mut rows = rows::rows::<P>()?;
    if !only.is_empty() {
        rows.retain(|row| row.search.mutants.iter().any(|mutant| only.contains(mutant)));
    }
    if rows.is_empty() {
        return Err("no row runs this mutant; see --list".to_owned());
    }
    if let Some(property) = without {
        crate::print(&format!("judged without {}\n\n", P::name(property)))?;
    }
    let heading = P::BOUNDS;
    crate::print(&format!("{:<42} {heading}  {:>9}  what comes of it\n", "mutant", "states"))?;
    for row in &rows {
        run.mutant(row)?;
    }
    crate::print("\n")?;
    let searches = rows.iter().map(|row| &row.search);
    let baselines: BTreeMap<String, (P::Bounds, Option<usize>)> = searches
        .map(|search| (P::text(search.bounds), (search.bounds, search.max_depth)))
        .collect();
    for (bounds, max_depth) in baselines.into_values() {
        run.unmutated(bounds, max_depth)?;
    }
    let exempt = rows.iter().filter(|row| matches!(row.expected, Expected::Survives(_))).count();
    let needed: BTreeSet<&str> = rows
        .iter()
        .filter_map(|row| match row.expected {
            Expected::FoundOnlyBy(property, _) => Some(P::name(property)),
            _ => None,
        })
        .collect();
    let Run { right, wrong, rows: json_rows, .. } = run;
    let mut report = format!(
        "
verdict      {}: {right} rows as they must be, {wrong} otherwise
rows         {} bugs to be found, {exempt} exempt, {} of {} properties are needed to find them, {:.0} s
",
        if wrong == 0 { "as expected" } else { "NOT as expected" },
        rows.len() - exempt,
        needed.len(),
        P::PROPERTIES.len() - P::EARLY.len(),
        started.elapsed().as_secs_f64()
    );
    if as_json {
        let line = json!({
            "verdict": if wrong == 0 { "as expected" } else { "not as expected" },
            "right": right, "wrong": wrong, "exempt": exempt, "rows": json_rows,
        });
        let _ = writeln!(report, "\n{line}");
    }
    crate::print(&report)?;
    Ok(ExitCode::from(u8::from(wrong > 0)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn has_all_rows<P: Protocol>() {
        let rows = rows::rows::<P>().unwrap();
        let live_commands = P::live_commands().unwrap();
        for mutant in P::MUTANTS {
            let is_checked = rows.iter().any(|row| row.search.mutants.contains(mutant));
            let is_live = live_commands.iter().any(|(live, _)| live == mutant);
            assert!(is_checked || is_live, "{}", P::about(*mutant).0);
        }
        for property in P::PROPERTIES.iter().filter(|it| !P::EARLY.contains(it)) {
            let needs = |row: &Row<P>| matches!(row.expected, Expected::FoundOnlyBy(by, _) if by == *property);
            assert!(rows.iter().any(needs), "{}", P::name(*property));
        }
    }

    #[test]
    fn every_mutant_and_every_property_has_its_row() {
        has_all_rows::<Quorum>();
        has_all_rows::<Group>();
        has_all_rows::<Partition>();
        has_all_rows::<Broker>();
        has_all_rows::<Cluster>();
        has_all_rows::<Transaction>();
        has_all_rows::<Authorizer>();
        has_all_rows::<Sasl>();
        has_all_rows::<Quota>();
        has_all_rows::<Sender>();
    }
}
