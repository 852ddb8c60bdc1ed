//! Reads a record from each line of JSON that `consume`, kcat or rpk has printed.

use std::borrow::Cow;
use std::cell::Cell;

use kraftig_client::{Properties, Uncommitted};
use kraftig_tools_common::logging;
use serde_json::{Deserializer, Value};

use super::reader::Line;
use crate::format_properties::{flag, warn_of_ignored};
use crate::json_bytes;

const FIELDS: &str = "key, value, headers, timestamp and partition";
const OMIT_FLAG: &str = "To write each line as the value of a record, omit --json";

/// The optional fields that are used.
pub(super) struct Format {
    parses_partition: bool,
    parses_timestamp: bool,
    /// Whether the next partition that is ignored causes a warning.
    warns_of_partition: Cell<bool>,
}

impl Format {
    pub(super) fn new(parses_partition: bool, parses_timestamp: bool) -> Self {
        Self { parses_partition, parses_timestamp, warns_of_partition: Cell::new(false) }
    }

    pub(super) fn from_properties(properties: &Properties) -> Self {
        warn_of_ignored(properties, "the reader of JSON", &["parse.partition", "parse.timestamp"]);
        Self {
            parses_partition: flag(properties, "parse.partition", false),
            parses_timestamp: flag(properties, "parse.timestamp", true),
            warns_of_partition: Cell::new(!properties.contains_key("parse.partition")),
        }
    }

    pub(super) fn parse(&self, text: &[u8]) -> Result<Line<'static>, String> {
        let object = match serde_json::from_slice(text) {
            Ok(Value::Object(object)) => object,
            Ok(_) => return Err(format!("write an object with the fields {FIELDS}. {OMIT_FLAG}")),
            Err(error) => {
                let advice = match str::from_utf8(text) {
                    Err(_) => r#". It is not UTF-8: write binary data as {"base64":"..."}"#,
                    Ok(_) if error.is_eof() => ". Write each object on one line, as jq -c does",
                    Ok(_) => ". Each line must have one object, and nothing else",
                };
                return Err(format!("invalid JSON at column {}{advice}", error.column()));
            }
        };
        // A null value deletes its key from a compacted topic, so it must be explicit.
        match ["value", "payload"].map(|name| object.contains_key(name)) {
            [false, false] => return Err(format!(r#"it has no field "value". {OMIT_FLAG}"#)),
            [true, true] => {
                return Err(format!(r#"it has both "value" and "payload". {OMIT_FLAG}"#));
            }
            _ => {}
        }
        let mut line = Line::default();
        for (name, value) in object {
            self.set(&mut line, &name, value, text).map_err(|rule| format!("{name:?}: {rule}"))?;
        }
        Ok(line)
    }

    fn set(
        &self,
        line: &mut Line<'_>,
        name: &str,
        value: Value,
        text: &[u8],
    ) -> Result<(), String> {
        match (name, value) {
            ("key", value) => line.key = content(value, text, name)?,
            ("value" | "payload", value) => line.value = content(value, text, name)?,
            ("headers", Value::Array(headers)) => {
                for header in pairs(headers) {
                    let (key, value) = json_bytes::decode_header(header)?;
                    line.headers.push((key.into(), value.map(Cow::from)));
                }
            }
            // The latter describe where the record was read, and no producer can set them.
            ("headers" | "timestamp" | "partition", Value::Null)
            | ("topic" | "offset" | "timestampType" | "tstype" | "broker" | "deliveryCount", _) => {
            }
            ("headers", _) => return Err(r#"write a list, such as [{"KEY":"VALUE"}]"#.to_owned()),
            ("timestamp" | "ts", value) => {
                // Records of the oldest format have the timestamp -1.
                let ms = value.as_i64().filter(|ms| *ms >= -1);
                let ms = ms.ok_or("write the milliseconds since 1970")?;
                line.timestamp = (self.parses_timestamp && ms >= 0).then_some(ms);
            }
            ("partition", value) => {
                let index = value.as_u64().and_then(|index| i32::try_from(index).ok());
                let index = index.ok_or("write the index of a partition")?;
                line.partition = self.parses_partition.then_some(index);
                if self.warns_of_partition.take() {
                    logging::warn(
                        "Ignoring the field \"partition\". Set the reader's property \
                         parse.partition to true or false.",
                    );
                }
            }
            ("transaction", value) => {
                line.transaction = Some(match value.as_str() {
                    Some("aborted") => Uncommitted::Aborted,
                    Some("unknown") => Uncommitted::Unknown,
                    _ => return Err(r#"write "aborted" or "unknown", or omit it"#.to_owned()),
                });
            }
            _ => return Err(format!("the field is unknown. A record has {FIELDS}. {OMIT_FLAG}")),
        }
        Ok(())
    }
}

/// Returns the bytes of a key or value, which is the field `name` of the line `text`. An object or
/// an array stands for its own text.
fn content(value: Value, text: &[u8], name: &str) -> Result<Option<Cow<'static, [u8]>>, String> {
    let is_document = match &value {
        Value::Object(fields) => !fields.keys().eq(["base64"]),
        other => other.is_array(),
    };
    // A `Value` has lost the order of its fields, and the digits of long numbers.
    let document = is_document.then(|| text_of_field(text, name)).flatten();
    document
        .map_or_else(|| json_bytes::decode(value), |it| Ok(Some(it.to_vec())))
        .map(|it| it.map(Cow::from))
}

/// Returns the text of the last field with this name in a valid object.
fn text_of_field<'a>(object: &'a [u8], name: &str) -> Option<&'a [u8]> {
    let mut rest = object;
    // Each name and value follows one of the characters `{`, `:` and `,`.
    let mut next = || {
        let start = rest.trim_ascii_start().get(1..)?.trim_ascii_start();
        let mut values = Deserializer::from_slice(start).into_iter::<Value>();
        let value = values.next()?.ok()?;
        let text;
        (text, rest) = start.split_at(values.byte_offset());
        Some((value, text))
    };
    let fields = std::iter::from_fn(|| Some((next()?.0, next()?.1)));
    fields.filter(|(found, _)| found == name).last().map(|(_, text)| text)
}

/// Converts the headers of kcat, `["KEY","VALUE",...]`, and of rpk, `{"key":...,"value":...}`.
fn pairs(headers: Vec<Value>) -> Vec<Value> {
    if headers.first().is_some_and(Value::is_string) {
        return headers.chunks(2).map(Value::from).collect();
    }
    let pair = |header: Value| match header.as_object() {
        Some(it) if it.len() == 2 && it.contains_key("key") && it.contains_key("value") => {
            Value::Array(vec![it["key"].clone(), it["value"].clone()])
        }
        _ => header,
    };
    headers.into_iter().map(pair).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_printed_record_is_read() {
        let text = br#"{"headers":[{"h":null},{"h":""}],"key":{"base64":"AIA="},"offset":5,"partition":2,"timestamp":7,"timestampType":"CreateTime","topic":"t","value":null}"#;
        let mut expected = Line {
            partition: None,
            timestamp: Some(7),
            key: Some(vec![0, 0x80].into()),
            value: None,
            headers: vec![(vec![b'h'].into(), None), (vec![b'h'].into(), Some(vec![].into()))],
            transaction: None,
        };
        assert_eq!(Format::from_properties(&Properties::new()).parse(text).unwrap(), expected);
        (expected.partition, expected.timestamp) = (Some(2), None);
        let format = Format::new(true, false);
        assert_eq!(format.parse(text).unwrap(), expected);
    }

    #[test]
    fn the_records_of_kcat_and_rpk_are_read() {
        let parse = |text: &str| Format::new(true, true).parse(text.as_bytes()).unwrap();
        let own = r#"{"partition":1,"timestamp":7,"headers":[{"a":"b"},{"c":null}],"value":"v"}"#;
        for text in [
            r#"{"topic":"t","partition":1,"offset":0,"tstype":"create","ts":7,"broker":1,"headers":["a","b","c",null],"key":null,"payload":"v"}"#,
            r#"{"topic":"t","value":"v","headers":[{"key":"a","value":"b"},{"key":"c","value":null}],"timestamp":7,"partition":1,"offset":0}"#,
        ] {
            assert_eq!(parse(text), parse(own));
        }
    }

    #[test]
    fn a_document_keeps_its_text() {
        let (key, value) = ("[1, 2]", r#"{"z":0.10000000000000000001, "value":{"a":"}"}}"#);
        let text = format!(r#" {{"partition": 0 ,"key":{key},"ts":5, "val\u0075e" : {value} }} "#);
        let line = Format::new(true, true).parse(text.as_bytes()).unwrap();
        assert_eq!([line.key.unwrap(), line.value.unwrap()], [key, value].map(str::as_bytes));
    }

    #[test]
    fn other_lines_are_refused() {
        for (text, why) in [
            ("hello", "invalid JSON at column 1"),
            ("{", "on one line"),
            ("[]", "write an object"),
            (r#"{"key":"k"}"#, r#"no field "value""#),
            (r#"{"value":"v","kye":"k"}"#, r#""kye": the field is unknown"#),
            (r#"{"value":1}"#, r#""value": write a string"#),
            (r#"{"value":"","payload":""}"#, "both"),
            (r#"{"value":"","transaction":"open"}"#, "aborted"),
            (r#"{"value":"","headers":["a"]}"#, "each header"),
            (r#"{"value":{"base64":"!"}}"#, "not Base64"),
            (r#"{"value":"","headers":{"a":"b"}}"#, "write a list"),
            (r#"{"value":"","headers":[[null,"b"]]}"#, "cannot be null"),
            (r#"{"value":"","timestamp":-2}"#, "milliseconds"),
            (r#"{"value":"","partition":-1}"#, "index"),
        ] {
            let format = Format::from_properties(&Properties::new());
            let error = format.parse(text.as_bytes()).unwrap_err();
            assert!(error.contains(why), "{text}: {error}");
        }
    }
}
