//! Writes records as text: Kafka's `DefaultMessageFormatter`.

use std::io::{self, Write};

use kraftig_client::{Fetched, Properties, Uncommitted};
use kraftig_tools_common::output::{Failure, fail};
use kraftig_wire::batch::{Record, TimestampType};
use serde_json::{Value, json};

use crate::format_properties::flag;
use crate::json_bytes;

pub(super) const PROPERTIES: &[&str] = &[
    "key.deserializer",
    "value.deserializer",
    "headers.deserializer",
    "print.timestamp",
    "print.partition",
    "print.offset",
    "print.delivery",
    "print.epoch",
    "print.headers",
    "print.key",
    "print.value",
    "key.separator",
    "line.separator",
    "headers.separator",
    "null.literal",
];
/// The deserializers.
pub(super) const JSON_PROPERTIES: &[&str] = PROPERTIES.split_at(3).0;

/// The columns of a line.
pub(super) struct Format {
    timestamp: bool,
    partition: bool,
    offset: bool,
    delivery: bool,
    epoch: bool,
    headers: bool,
    key: bool,
    value: bool,
    key_separator: String,
    line_separator: String,
    headers_separator: String,
    null_literal: String,
    key_type: Type,
    value_type: Type,
    header_type: Type,
}

/// The type of a field, for which Kafka has a deserializer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Type {
    /// Text or bytes, which are written as they are.
    Bytes,
    Short,
    Integer,
    Long,
    Float,
    Double,
    Boolean,
}

impl Type {
    fn of(properties: &Properties, key: &str) -> Result<Self, Failure> {
        let Some(class) = properties.get(key) else { return Ok(Self::Bytes) };
        let name = class.strip_prefix("org.apache.kafka.common.serialization.").unwrap_or(class);
        Ok(match name.strip_suffix("Deserializer").unwrap_or_default() {
            "String" | "UUID" | "ByteArray" | "Bytes" | "ByteBuffer" => Self::Bytes,
            "Short" => Self::Short,
            "Integer" => Self::Integer,
            "Long" => Self::Long,
            "Float" => Self::Float,
            "Double" => Self::Double,
            "Boolean" => Self::Boolean,
            _ => {
                return fail(format!(
                    "{key}={class}: Java classes cannot be loaded. Use one of Kafka's, such as org.apache.kafka.common.serialization.LongDeserializer."
                ));
            }
        })
    }

    /// Returns the text for a field, or `None` if the field is not of this type.
    fn text(self, field: &[u8]) -> Option<String> {
        Some(match self {
            Self::Bytes => str::from_utf8(field).ok()?.to_owned(),
            Self::Short => i16::from_be_bytes(field.try_into().ok()?).to_string(),
            Self::Integer => i32::from_be_bytes(field.try_into().ok()?).to_string(),
            Self::Long => i64::from_be_bytes(field.try_into().ok()?).to_string(),
            Self::Float => {
                let number = f32::from_be_bytes(field.try_into().ok()?);
                java_number(number.abs().into(), format!("{number:?}"), format!("{number:E}"))
            }
            Self::Double => {
                let number = f64::from_be_bytes(field.try_into().ok()?);
                java_number(number.abs(), format!("{number:?}"), format!("{number:E}"))
            }
            Self::Boolean => match field {
                [byte @ 0..=1] => (*byte == 1).to_string(),
                _ => return None,
            },
        })
    }
}

/// Returns a number in the notation of Java, which has an exponent below 0.001 and from 10 million
/// on.
fn java_number(size: f64, plain: String, scientific: String) -> String {
    if !size.is_finite() {
        return plain.replace("inf", "Infinity");
    }
    if size == 0.0 || (1e-3..1e7).contains(&size) {
        return plain;
    }
    if scientific.contains('.') { scientific } else { scientific.replacen('E', ".0E", 1) }
}

impl Format {
    pub(super) fn from_properties(properties: &Properties) -> Result<Self, Failure> {
        let flag = |key: &str, default: bool| flag(properties, key, default);
        let text = |key: &str, default: &str| {
            properties.get(key).cloned().unwrap_or_else(|| default.to_owned())
        };
        Ok(Self {
            timestamp: flag("print.timestamp", false),
            partition: flag("print.partition", false),
            offset: flag("print.offset", false),
            delivery: flag("print.delivery", false),
            epoch: flag("print.epoch", false),
            headers: flag("print.headers", false),
            key: flag("print.key", false),
            value: flag("print.value", true),
            key_separator: text("key.separator", "\t"),
            line_separator: text("line.separator", "\n"),
            headers_separator: text("headers.separator", ","),
            null_literal: text("null.literal", "null"),
            key_type: Type::of(properties, "key.deserializer")?,
            value_type: Type::of(properties, "value.deserializer")?,
            header_type: Type::of(properties, "headers.deserializer")?,
        })
    }

    /// Writes a record.
    pub(super) fn write(
        &self,
        fetched: &Fetched,
        record: &Record<'_>,
        out: &mut impl Write,
    ) -> io::Result<()> {
        let mut is_first = true;
        let mut column = |out: &mut dyn Write| {
            let separator = if std::mem::take(&mut is_first) { "" } else { &self.key_separator };
            out.write_all(separator.as_bytes())
        };
        if self.timestamp {
            column(out)?;
            match timestamp_type(fetched) {
                Some(name) => write!(out, "{name}:{}", record.timestamp)?,
                None => write!(out, "NO_TIMESTAMP")?,
            }
        }
        if self.partition {
            column(out)?;
            write!(out, "Partition:{}", fetched.partition.1)?;
        }
        if self.offset {
            column(out)?;
            write!(out, "Offset:{}", record.offset)?;
        }
        if self.delivery {
            column(out)?;
            match fetched.delivery_count() {
                Some(count) => write!(out, "Delivery:{count}")?,
                None => write!(out, "Delivery:NOT_PRESENT")?,
            }
        }
        if self.epoch {
            column(out)?;
            match fetched.leader_epoch {
                ..0 => write!(out, "Epoch:NOT_PRESENT")?,
                epoch => write!(out, "Epoch:{epoch}")?,
            }
        }
        if self.headers {
            column(out)?;
            if record.headers.is_empty() {
                write!(out, "NO_HEADERS")?;
            }
            for (place, header) in record.headers.iter().enumerate() {
                if place > 0 {
                    out.write_all(self.headers_separator.as_bytes())?;
                }
                out.write_all(header.key)?;
                out.write_all(b":")?;
                self.write_field(header.value, self.header_type, out)?;
            }
        }
        if self.key {
            column(out)?;
            self.write_field(record.key, self.key_type, out)?;
        }
        if self.value {
            column(out)?;
            self.write_field(record.value, self.value_type, out)?;
        }
        if is_first { Ok(()) } else { out.write_all(self.line_separator.as_bytes()) }
    }

    fn write_field(
        &self,
        field: Option<&[u8]>,
        kind: Type,
        out: &mut impl Write,
    ) -> io::Result<()> {
        match field {
            None => out.write_all(self.null_literal.as_bytes()),
            Some(field) if kind == Type::Bytes => out.write_all(field),
            Some(field) => {
                let wrong = || {
                    let text = format!("a field of {} bytes is no {kind:?}", field.len());
                    io::Error::new(io::ErrorKind::InvalidData, text)
                };
                out.write_all(kind.text(field).ok_or_else(wrong)?.as_bytes())
            }
        }
    }

    /// Returns a record as a JSON object.
    pub(super) fn json(&self, fetched: &Fetched, record: &Record<'_>) -> Value {
        let text = |field: Option<&[u8]>, kind: Type| {
            field.map(|it| kind.text(it).map_or_else(|| json_bytes::base64(it), Value::from))
        };
        let header = |header: kraftig_wire::batch::Header<'_>| {
            json_bytes::encode_header(header.key, text(header.value, self.header_type).into())
        };
        let mut object = json!({
            "topic": &*fetched.partition.0,
            "partition": fetched.partition.1,
            "offset": record.offset,
            "timestampType": timestamp_type(fetched),
            "timestamp": record.timestamp,
            "headers": record.headers.iter().map(header).collect::<Vec<_>>(),
            "key": text(record.key, self.key_type),
            "value": text(record.value, self.value_type),
        });
        if let Some(count) = fetched.delivery_count() {
            object["deliveryCount"] = count.into();
        }
        match fetched.uncommitted() {
            Some(Uncommitted::Aborted) => object["transaction"] = "aborted".into(),
            Some(Uncommitted::Unknown) => object["transaction"] = "unknown".into(),
            None => {}
        }
        object
    }
}

fn timestamp_type(fetched: &Fetched) -> Option<&'static str> {
    Some(match fetched.timestamp_type? {
        TimestampType::CreateTime => "CreateTime",
        TimestampType::LogAppendTime => "LogAppendTime",
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_have_the_text_of_java() {
        for (class, bytes, text) in [
            ("Short", &[255, 254][..], "-2"),
            ("Integer", &[0, 0, 1, 0], "256"),
            ("Long", &[0, 0, 0, 0, 0, 0, 0, 7], "7"),
            ("Double", &1.0f64.to_be_bytes(), "1.0"),
            ("Double", &1e10f64.to_be_bytes(), "1.0E10"),
            ("Float", &0.000_15f32.to_be_bytes(), "1.5E-4"),
            ("Double", &f64::NEG_INFINITY.to_be_bytes(), "-Infinity"),
            ("Boolean", &[1], "true"),
            ("String", b"x", "x"),
        ] {
            let class = format!("org.apache.kafka.common.serialization.{class}Deserializer");
            let properties = Properties::from([("value.deserializer".to_owned(), class)]);
            let format = Format::from_properties(&properties).unwrap();
            assert_eq!(format.value_type.text(bytes).unwrap(), text);
        }
        assert_eq!(Type::Long.text(b"short"), None);
    }
}
