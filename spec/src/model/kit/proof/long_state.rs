//! A complete state of a proof whose logs have any length.
//!
//! A table of all tuples would grow with the logs. Here a relation maps its other elements to the
//! set of offsets for which it holds, and a formula results in such a set. That is exact as long as
//! each formula quantifies over one offset at a time.

use super::BrokenRule;
use super::formula::{Formula, Variable};
use super::offsets::Offsets;
use super::parse::{Proof, Update};

/// Returns whether a relation that no step changes contains a tuple.
type Given<'a> = &'a dyn Fn(&str, &[usize]) -> bool;

/// A state of a proof, which only its exported steps change. Elements are numbers from 0.
pub struct LongState {
    proof: &'static Proof,
    /// The number of elements of each sort. `None` for offsets, which have no limit.
    sizes: Vec<Option<usize>>,
    /// The offsets of each relation, by its other elements in lexicographic order. A relation
    /// without an offset has all or none.
    tables: Vec<Vec<Offsets>>,
}

impl LongState {
    /// Creates a state with empty relations. Sorts without a size have one element.
    pub(in crate::model) fn new(proof: &'static Proof, sizes: &[(&str, usize)]) -> Self {
        let size = |sort: &&str| {
            (*sort != "Offset").then(|| sizes.iter().find(|it| it.0 == *sort).map_or(1, |it| it.1))
        };
        let sizes: Vec<_> = proof.sorts.iter().map(size).collect();
        let rows = |sorts: &[usize]| sorts.iter().filter_map(|sort| sizes[*sort]).product();
        let tables = proof.relations.iter().map(|it| vec![Offsets::default(); rows(&it.sorts)]);
        Self { proof, tables: tables.collect(), sizes }
    }

    /// Returns the names of the proof's steps.
    pub fn steps(&self) -> impl Iterator<Item = &'static str> + use<> {
        self.proof.steps.iter().map(|step| step.name)
    }

    /// Returns whether a relation contains a tuple.
    ///
    /// # Panics
    ///
    /// If the proof lacks the relation.
    pub fn holds(&self, relation: &str, tuple: &[usize]) -> bool {
        let relation = self.proof.relation(relation).expect("the proof has the relation");
        let (offsets, column) = self.row(relation, tuple.iter().copied());
        offsets.contains(column.map_or(0, |column| tuple[column]))
    }

    /// Takes a step if all its rules hold. Otherwise nothing changes. `given` defines the relations
    /// that no step changes.
    ///
    /// # Panics
    ///
    /// If the proof lacks the step, or an argument of it is missing.
    pub fn take(
        &mut self,
        step: &str,
        arguments: &[(&str, usize)],
        given: Given<'_>,
    ) -> Result<(), BrokenRule> {
        let step = self.proof.steps.iter().find(|it| it.name == step);
        let step = step.filter(|it| it.postconditions.is_empty()).expect("the proof has the step");
        let mut values = vec![0; step.variables];
        for (value, (name, _)) in values.iter_mut().zip(&step.arguments) {
            *value = arguments.iter().find(|it| it.0 == *name).expect("each argument is given").1;
        }
        let mut evaluation = Evaluation { state: self, given, values, open: None };
        let mut rules = step.preconditions.iter();
        if let Some(rule) = rules.find(|rule| !evaluation.of(&rule.formula).is_all()) {
            return Err(BrokenRule { step: step.name, rule: rule.name });
        }
        let table = |update| evaluation.table(update, step.arguments.len());
        let tables: Vec<_> = step.updates.iter().map(table).collect();
        for (update, table) in step.updates.iter().zip(tables) {
            self.tables[update.relation] = table;
        }
        Ok(())
    }

    /// Returns the offsets for the other elements of a tuple, and the column of its offset.
    fn row(
        &self,
        relation: usize,
        tuple: impl Iterator<Item = usize>,
    ) -> (&Offsets, Option<usize>) {
        let (mut row, mut offset_column) = (0, None);
        for (column, element) in tuple.enumerate() {
            match self.sizes[self.proof.relations[relation].sorts[column]] {
                Some(size) => row = row * size + element,
                None => offset_column = Some(column),
            }
        }
        (&self.tables[relation][row], offset_column)
    }
}

/// The meaning of the relations and variables in formulas.
struct Evaluation<'a> {
    state: &'a LongState,
    given: Given<'a>,
    values: Vec<usize>,
    /// The variable that stands for any offset.
    open: Option<Variable>,
}

impl Evaluation<'_> {
    /// Returns the values of the open variable for which a formula holds.
    fn of(&mut self, formula: &Formula) -> Offsets {
        let Self { state, given, values, open } = &*self;
        let is_open = |variable: &Variable| Some(*variable) == *open;
        match formula {
            Formula::Before(relation, tuple) => {
                let (offsets, column) = state.row(*relation, tuple.iter().map(|it| values[*it]));
                match column.map(|column| tuple[column]).filter(|it| !is_open(it)) {
                    Some(variable) => Offsets::all_if(offsets.contains(values[variable])),
                    None => offsets.clone(),
                }
            }
            Formula::After(..) => unreachable!("the updates determine the next state"),
            Formula::Given(name, tuple) => {
                let tuple: Vec<_> = tuple.iter().map(|it| values[*it]).collect();
                Offsets::all_if(given(name, &tuple))
            }
            Formula::Less(a, b) => match (is_open(a), is_open(b)) {
                (true, false) => Offsets::below(values[*b]),
                (false, true) => !Offsets::below(values[*a] + 1),
                _ => Offsets::all_if(values[*a] < values[*b]),
            },
            Formula::Equal(a, b) => match (is_open(a), is_open(b)) {
                (true, false) => Offsets::only(values[*b]),
                (false, true) => Offsets::only(values[*a]),
                _ => Offsets::all_if(values[*a] == values[*b]),
            },
            Formula::Not(inner) => !self.of(inner),
            Formula::And(parts) => intersection(parts.iter().map(|part| self.of(part))),
            Formula::If(parts) => {
                let [condition, then, otherwise] = parts.each_ref().map(|part| self.of(part));
                then.and(condition.clone()).or(otherwise.and(!condition))
            }
            Formula::ForAll { variable, sort, body } => {
                let Some(size) = state.sizes[*sort] else {
                    self.leave_open(*variable);
                    let holds = self.of(body).is_all();
                    self.open = None;
                    return Offsets::all_if(holds);
                };
                intersection((0..size).map(|element| {
                    self.values[*variable] = element;
                    self.of(body)
                }))
            }
        }
    }

    /// Returns a relation after its update. The variables of its tuple begin with `first`.
    fn table(&mut self, Update { relation, value }: &Update, first: Variable) -> Vec<Offsets> {
        let state = self.state;
        let of_row = |mut row: usize| {
            for (column, sort) in state.proof.relations[*relation].sorts.iter().enumerate().rev() {
                match state.sizes[*sort] {
                    Some(size) => (row, self.values[first + column]) = (row / size, row % size),
                    None => self.leave_open(first + column),
                }
            }
            let offsets = self.of(value);
            self.open = None;
            offsets
        };
        (0..state.tables[*relation].len()).map(of_row).collect()
    }

    fn leave_open(&mut self, variable: Variable) {
        let other = self.open.replace(variable);
        assert!(other.is_none(), "a formula quantifies over two offsets");
    }
}

fn intersection(parts: impl Iterator<Item = Offsets>) -> Offsets {
    let mut result = Offsets::all_if(true);
    for part in parts {
        result = result.and(part);
        if result.is_empty() {
            break;
        }
    }
    result
}
