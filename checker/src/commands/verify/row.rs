//! A row of the table of `verify`.

use serde_json::{Map, Value, json};

use crate::report::{grouped, singular};

/// The result of one check.
#[derive(Clone)]
pub struct Row {
    /// The name of a model, or `server`.
    pub subject: &'static str,
    pub check: &'static str,
    pub outcome: Outcome,
    /// How much was checked, and the unit in the plural.
    pub size: Option<(u64, &'static str)>,
    /// The bounds, or what was found or left out.
    pub details: String,
    /// Why this row prevents a clean verdict, if it does.
    pub problem: Option<String>,
    /// Further fields of the JSON.
    pub fields: Map<String, Value>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// All states were visited, or all steps of the real run were done.
    Complete,
    Sampled,
    Partial,
    Vacuous,
    Violated,
    /// The search for a known bug has found it.
    Found,
    /// The search for a known bug is complete and clean.
    Missed,
    Accepted,
    Refused,
    /// A node has ended by itself, or a record is lost.
    Failed,
    LeftOut,
    /// Kinds of actions to which no traced event is mapped.
    NotMapped,
    /// What the mapping of a run has abstracted from.
    Note,
}

impl Outcome {
    pub fn name(self) -> &'static str {
        match self {
            Self::Complete => "complete",
            Self::Sampled => "sampled",
            Self::Partial => "partial",
            Self::Vacuous => "vacuous",
            Self::Violated => "violated",
            Self::Found => "found",
            Self::Missed => "missed",
            Self::Accepted => "accepted",
            Self::Refused => "refused",
            Self::Failed => "failed",
            Self::LeftOut => "left out",
            Self::NotMapped => "not mapped",
            Self::Note => "note",
        }
    }

    pub(super) fn is_failure(self) -> bool {
        matches!(self, Self::Violated | Self::Missed | Self::Refused | Self::Failed)
    }

    pub(super) fn is_success(self) -> bool {
        matches!(self, Self::Complete | Self::Found | Self::Accepted)
    }
}

impl Row {
    pub fn new(
        subject: &'static str,
        check: &'static str,
        outcome: Outcome,
        details: String,
    ) -> Self {
        Self { subject, check, outcome, size: None, details, problem: None, fields: Map::new() }
    }

    #[must_use]
    pub fn with_size(self, count: u64, unit: &'static str) -> Self {
        Self { size: Some((count, unit)), ..self }
    }

    pub(super) fn with_problem(self, problem: String) -> Self {
        Self { problem: Some(problem), ..self }
    }

    pub(super) fn with_field(mut self, name: &str, value: Value) -> Self {
        self.fields.insert(name.to_owned(), value);
        self
    }

    pub(super) fn is_search(&self) -> bool {
        self.fields.contains_key("bounds")
    }

    pub(super) fn is_path(&self) -> bool {
        self.check.ends_with(" path")
    }

    /// Whether this is a remark on a path, which only JSON and HTML have.
    pub(super) fn is_detail(&self) -> bool {
        self.is_path() && self.size.is_none() && self.problem.is_none()
    }

    /// Formats the size with its unit.
    pub(super) fn size_text(&self) -> String {
        let text = |(count, unit): (u64, &str)| singular(&format!("{} {unit}", grouped(count)));
        self.size.map_or_default(text)
    }

    pub(super) fn json(&self) -> Value {
        let Self { subject, check, details, .. } = self;
        let result = self.outcome.name();
        let mut json =
            json!({ "subject": subject, "check": check, "result": result, "details": details });
        if let Some((count, unit)) = self.size {
            json[unit] = count.into();
        }
        for (name, value) in &self.fields {
            json[name] = value.clone();
        }
        json
    }
}
