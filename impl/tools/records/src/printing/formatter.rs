//! Selects the text for each record: Kafka's formatter classes, or JSON.

use std::io::{self, Write};
use std::path::PathBuf;
use std::str::FromStr;

use clap::Args;
use kraftig_client::{Fetched, Properties};
use kraftig_server::config;
use kraftig_tools_common::logging;
use kraftig_tools_common::output::{Failure, Output};
use kraftig_wire::batch::Record;
use tracing::Level;

use super::format::{self, Format};
use crate::format_properties::warn_of_ignored;
use crate::internal_records::{
    CLASSIC_GROUP_TYPES, InternalTopic, OFFSET_TYPES, SHARE_GROUP_TYPES, prefix,
};
use crate::records::property;

const PACKAGE: &str = "org.apache.kafka.tools.consumer";

const CLASSES: [(&str, Class); 8] = [
    ("DefaultMessageFormatter", Class::Default),
    ("LoggingMessageFormatter", Class::Logging),
    ("NoOpMessageFormatter", Class::Nothing),
    ("OffsetsMessageFormatter", Class::Internal(InternalTopic::Groups, OFFSET_TYPES)),
    ("GroupMetadataMessageFormatter", Class::Internal(InternalTopic::Groups, CLASSIC_GROUP_TYPES)),
    ("ShareGroupMessageFormatter", Class::Internal(InternalTopic::Groups, SHARE_GROUP_TYPES)),
    ("ShareGroupStateMessageFormatter", Class::Internal(InternalTopic::ShareState, &[0, 1])),
    ("TransactionLogMessageFormatter", Class::Internal(InternalTopic::Transactions, &[0])),
];

/// The flags that select the text for a record.
#[derive(Args)]
#[group(skip)]
pub(super) struct FormatFlags {
    /// A property of the format, such as print.key=true. Can be repeated
    #[arg(long, value_name = "KEY=VALUE", value_parser = property)]
    formatter_property: Vec<(String, String)>,
    /// The former name of --formatter-property
    #[arg(long, value_name = "KEY=VALUE", value_parser = property, hide = true, conflicts_with = "formatter_property")]
    property: Vec<(String, String)>,
    /// A file with such properties
    #[arg(long, value_name = "FILE")]
    formatter_config: Option<PathBuf>,
    /// The class that prints records: `DefaultMessageFormatter`, `LoggingMessageFormatter`,
    /// `NoOpMessageFormatter`, or for the internal topics `OffsetsMessageFormatter`,
    /// `GroupMetadataMessageFormatter`, `ShareGroupMessageFormatter`,
    /// `ShareGroupStateMessageFormatter` and `TransactionLogMessageFormatter`
    #[arg(long, value_name = "CLASS")]
    formatter: Option<Class>,
    /// The same as --formatter-property key.deserializer=CLASS
    #[arg(long, value_name = "CLASS")]
    key_deserializer: Option<String>,
    /// The same as --formatter-property value.deserializer=CLASS
    #[arg(long, value_name = "CLASS")]
    value_deserializer: Option<String>,
}

impl FormatFlags {
    pub(super) fn formatter(&self, is_json: bool) -> Result<Formatter, Failure> {
        Formatter::new(self.formatter.unwrap_or(Class::Default), is_json, &self.properties()?)
    }

    /// Returns whether the flag with a new name is used, and both names.
    pub(super) fn old_flag(&self) -> (bool, &'static str, &'static str) {
        (!self.property.is_empty(), "--property", "--formatter-property")
    }

    fn properties(&self) -> Result<Properties, Failure> {
        let file = self.formatter_config.as_ref();
        let file = file.map(|file| config::read(file, &[], &mut Vec::new())).transpose()?;
        let mut properties = file.unwrap_or_default();
        for (key, class) in [
            ("key.deserializer", &self.key_deserializer),
            ("value.deserializer", &self.value_deserializer),
        ] {
            properties.extend(class.iter().map(|class| (key.to_owned(), class.clone())));
        }
        properties.extend(self.formatter_property.iter().chain(&self.property).cloned());
        Ok(properties)
    }
}

/// The value of --formatter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Class {
    Default,
    /// The same, and a line in the log.
    Logging,
    Nothing,
    /// Decodes the records whose keys have these types, and omits the others.
    Internal(InternalTopic, &'static [i16]),
}

impl FromStr for Class {
    type Err = String;

    fn from_str(class: &str) -> Result<Self, String> {
        let name = class.rsplit(['.', '$']).next().unwrap_or(class);
        match CLASSES.iter().find(|(known, _)| *known == name) {
            // The inner classes of Kafka 3 had another output, which scripts may parse.
            Some(_) if class.contains('$') => {
                Err(format!("Kafka 4 has replaced it by {PACKAGE}.{name}, which prints JSON"))
            }
            Some((_, class)) => Ok(*class),
            None => Err(format!(
                "Java classes cannot be loaded. Use one of those in {PACKAGE}: {}",
                CLASSES.map(|(name, _)| name).join(", ")
            )),
        }
    }
}

pub(crate) struct Formatter {
    class: Class,
    format: Format,
    pub(crate) is_json: bool,
    /// Whether a terminal would execute the escape sequences in a record.
    is_for_terminal: bool,
    /// The text after a record of an internal topic.
    separator: String,
}

impl Formatter {
    pub(super) fn new(
        class: Class,
        is_json: bool,
        properties: &Properties,
    ) -> Result<Self, Failure> {
        let (user, known): (&str, &[&str]) = match class {
            Class::Nothing => ("this formatter", &[]),
            Class::Internal(..) => ("this formatter", &["line.separator"]),
            _ if is_json => ("the formatter of JSON", format::JSON_PROPERTIES),
            _ => ("the formatter", format::PROPERTIES),
        };
        warn_of_ignored(properties, user, known);
        let is_for_terminal = Output::is_terminal();
        // Kafka's formatters print nothing between their objects.
        let default = if is_json || is_for_terminal { "\n" } else { "" };
        let separator = properties.get("line.separator").map_or(default, |it| it).to_owned();
        Ok(Self {
            class,
            format: Format::from_properties(properties)?,
            is_json,
            is_for_terminal,
            separator,
        })
    }

    /// Appends the text for a record. Fails if the record does not have the expected format.
    pub(crate) fn write(
        &self,
        fetched: &Fetched,
        record: &Record<'_>,
        out: &mut Vec<u8>,
    ) -> io::Result<()> {
        let start = out.len();
        match self.class {
            Class::Nothing => {}
            Class::Internal(topic, types) => {
                let is_selected = |key: &&[u8]| prefix(key).is_none_or(|it| types.contains(&it));
                if let Some(key) = record.key.filter(is_selected)
                    && let Some(decoded) =
                        topic.decode(key, record.value).map_err(io::Error::other)?
                {
                    write!(out, "{}{}", decoded.formatted(), self.separator)?;
                }
            }
            _ if self.is_json => writeln!(out, "{}", self.format.json(fetched, record))?,
            _ => self.format.write(fetched, record, out)?,
        }
        if self.is_for_terminal {
            for chunk in out.split_off(start).utf8_chunks() {
                out.extend(logging::for_terminal(chunk.valid()).bytes());
                chunk.invalid().iter().try_for_each(|byte| write!(out, "\\x{byte:02x}"))?;
            }
        }
        if self.class == Class::Logging {
            logging::write(Level::INFO, &self.format.json(fetched, record).to_string());
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn classes_of_kafka_3_work_or_name_their_successor() {
        assert_eq!("kafka.tools.NoOpMessageFormatter".parse(), Ok(Class::Nothing));
        let old = "kafka.coordinator.group.GroupMetadataManager$OffsetsMessageFormatter";
        let successor = "org.apache.kafka.tools.consumer.OffsetsMessageFormatter";
        assert!(old.parse::<Class>().unwrap_err().contains(successor));
        assert_eq!(successor.parse(), Ok(Class::Internal(InternalTopic::Groups, OFFSET_TYPES)));
    }
}
