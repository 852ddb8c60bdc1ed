//! Selects the format of the input.

use std::borrow::Cow;

use kraftig_client::{NewRecord, Properties, Uncommitted};
use kraftig_tools_common::output::Failure;

use super::{json, lines};

/// Converts lines to records.
pub(super) enum Reader {
    Text(lines::Format),
    /// The same, but a blank line without the separator is no record.
    Keyed(lines::Format),
    Json(json::Format),
}

type Field<'a> = Cow<'a, [u8]>;

/// The content of a line.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Line<'a> {
    pub(super) partition: Option<i32>,
    pub(super) timestamp: Option<i64>,
    pub(super) key: Option<Field<'a>>,
    pub(super) value: Option<Field<'a>>,
    pub(super) headers: Vec<(Field<'a>, Option<Field<'a>>)>,
    pub(super) transaction: Option<Uncommitted>,
}

/// The fields that flags set in every record.
#[derive(Default)]
pub(super) struct Overrides {
    pub(super) partition: Option<i32>,
    pub(super) key: Option<String>,
    /// They follow the headers of the line.
    pub(super) headers: Vec<(String, String)>,
    pub(super) is_empty_value_null: bool,
}

impl Overrides {
    pub(super) fn apply<'a>(&'a self, mut line: Line<'a>) -> Line<'a> {
        let field = |text: &'a String| Cow::from(text.as_bytes());
        line.partition = self.partition.or(line.partition);
        line.key = self.key.as_ref().map(field).or(line.key);
        line.headers.extend(self.headers.iter().map(|(name, it)| (field(name), Some(field(it)))));
        line.value.take_if(|value| self.is_empty_value_null && value.is_empty());
        line
    }
}

impl Reader {
    pub(super) fn new(properties: &Properties, is_json: bool) -> Result<Self, Failure> {
        if is_json {
            Ok(Self::Json(json::Format::from_properties(properties)))
        } else {
            lines::Format::from_properties(properties).map(Self::Text)
        }
    }

    /// Parses a line without its end. Returns `None` for a blank line that is no record.
    pub(super) fn parse<'a>(
        &self,
        text: &'a [u8],
        number: usize,
    ) -> Result<Option<Line<'a>>, Failure> {
        let is_blank = text.trim_ascii().is_empty();
        match self {
            Self::Text(format) | Self::Keyed(format) => {
                let mut headers = Vec::new();
                let (key, value) = match format.parse(text, number, &mut headers) {
                    Err(_) if is_blank && matches!(self, Self::Keyed(_)) => return Ok(None),
                    parsed => parsed?,
                };
                let headers = headers.into_iter();
                Ok(Some(Line {
                    key: key.map(Cow::from),
                    value: value.map(Cow::from),
                    headers: headers.map(|(key, it)| (key.into(), it.map(Cow::from))).collect(),
                    ..Line::default()
                }))
            }
            Self::Json(_) if is_blank => Ok(None),
            Self::Json(format) => match format.parse(text) {
                Ok(line) => Ok(Some(line)),
                Err(why) => Err(Failure(format!("Line number {number} is not a record: {why}."))),
            },
        }
    }
}

impl Line<'_> {
    /// Returns the argument of [`Line::record`].
    pub(super) fn headers(&self) -> Vec<lines::Header<'_>> {
        self.headers.iter().map(|(key, value)| (&**key, value.as_deref())).collect()
    }

    pub(super) fn record<'a>(&'a self, headers: &'a [lines::Header<'a>]) -> NewRecord<'a> {
        NewRecord {
            partition: self.partition,
            timestamp: self.timestamp,
            key: self.key.as_deref(),
            value: self.value.as_deref(),
            headers,
        }
    }
}
