//! Generates Rust modules from messages.

use std::fmt::Write as _;

use crate::names::snake;
use crate::schema::{Kind, Message};
use crate::structure::Emitter;

/// Returns the source of `messages`: a module for each message, the tables of APIs, and an enum for
/// each family of records.
pub(crate) fn source(messages: &[Message]) -> Result<String, String> {
    let mut out = String::new();
    for message in messages {
        let _ = writeln!(out, "pub mod {} {{\n{}}}\n", snake(message.name()), module_of(message)?);
    }
    out.push_str(&apis(messages));
    out.push_str(&all(messages));
    for (kind, name, what) in [
        (Kind::Metadata, "MetadataRecord", "Any record of the metadata log."),
        (Kind::Control, "ControlRecord", "Any record of a control batch of the metadata log."),
        (Kind::CoordinatorKey, "GroupKey", "The key of any record of `__consumer_offsets`."),
        (Kind::CoordinatorValue, "GroupValue", "The value of any record of `__consumer_offsets`."),
    ] {
        let records: Vec<&Message> =
            messages.iter().filter(|m| m.kind == kind && m.topic.is_none()).collect();
        out.push_str(&record_enum(name, what, &records)?);
    }
    let topic = "__share_group_state";
    for (kind, name, part) in [
        (Kind::CoordinatorKey, "ShareStateKey", "key"),
        (Kind::CoordinatorValue, "ShareStateValue", "value"),
    ] {
        let is_stored = |m: &&Message| m.kind == kind && m.topic.as_deref() == Some(topic);
        let records: Vec<&Message> = messages.iter().filter(is_stored).collect();
        let what = format!("The {part} of any record of `{topic}`.");
        out.push_str(&record_enum(name, &what, &records)?);
    }
    Ok(out)
}

fn key(message: &Message) -> Result<i16, String> {
    message.key.ok_or_else(|| format!("{} has no key", message.name()))
}

/// Returns the table of APIs, for headers and `ApiVersions`, and the list of request types.
fn apis(messages: &[Message]) -> String {
    let mut out = String::from(
        "/// Every API that this crate has messages for, by key.\npub const APIS: &[crate::Api] = &[\n",
    );
    let mut list = String::new();
    let mut requests: Vec<&Message> = messages.iter().filter(|m| m.kind == Kind::Request).collect();
    requests.sort_by_key(|m| m.key);
    for request in requests {
        let name = request.name();
        let _ = writeln!(list, "$crate::messages::{}::{name},", snake(name));
        let _ = writeln!(
            out,
            "crate::Api {{ key: {}, name: \"{}\", min_version: {}, max_version: {}, flexible_since: {} }},",
            request.key.unwrap_or(-1),
            name.trim_end_matches("Request"),
            request.versions.min,
            request.versions.max,
            request.flexible_since(),
        );
    }
    let _ = writeln!(
        out,
        "];\n\n\
         /// Gives the types of all requests, by key and each with a comma, to the macro that is
         /// named.\n\
         #[macro_export]\n\
         macro_rules! with_requests {{ ($name:ident) => {{ $name! {{\n{list}}} }}; }}\n"
    );
    out
}

/// Returns the list of all message types.
fn all(messages: &[Message]) -> String {
    let mut list = String::new();
    for message in messages {
        let _ = writeln!(list, "{}::{},", snake(message.name()), message.name());
    }
    format!(
        "/// Gives every message, as its module and its type and each with a comma, to the macro that is named.\n\
         #[macro_export]\n\
         macro_rules! with_messages {{ ($name:ident) => {{ $name! {{\n{list}}} }}; }}\n\n"
    )
}

/// Returns an enum for the records of one family, with a function that decodes a record by its key.
fn record_enum(name: &str, what: &str, records: &[&Message]) -> Result<String, String> {
    let (mut variants, mut keys, mut names, mut ranges) =
        (String::new(), String::new(), String::new(), String::new());
    let (mut reads, mut writes, mut froms) = (String::new(), String::new(), String::new());
    let mut jsons = String::new();
    for record in records {
        let full = record.name();
        let variant = full.trim_end_matches("Record").trim_end_matches("Message");
        let variant = variant.trim_end_matches("Key").trim_end_matches("Value");
        let path = format!("{}::{full}", snake(full));
        let key = key(record)?;
        let _ = writeln!(variants, "/// `{full}`, key {key}.\n{variant}({path}),");
        let _ = writeln!(keys, "Self::{variant}(_) => {key},");
        let _ = writeln!(names, "Self::{variant}(_) => \"{full}\",");
        let _ = writeln!(ranges, "Self::{variant}(_) => <{path} as crate::Message>::MAX_VERSION,");
        let _ = writeln!(reads, "{key} => Self::{variant}(crate::Message::decode(r, version)?),");
        let _ = writeln!(
            writes,
            "Self::{variant}(record) => crate::Message::encode(record, buf, version),"
        );
        let _ = writeln!(jsons, "Self::{variant}(record) => record.json(out, version),");
        let _ = writeln!(
            froms,
            "impl From<{path}> for {name} {{ fn from(record: {path}) -> Self {{ Self::{variant}(record) }} }}\n"
        );
    }
    Ok(format!(
        "/// {what}\n#[derive(Clone, Debug, PartialEq)]\npub enum {name} {{\n{variants}}}\n\n\
         impl {name} {{\n\
         /// The number that identifies this kind of record.\n\
         pub fn key(&self) -> i16 {{ match self {{ {keys} }} }}\n\n\
         /// Kafka's name of this kind of record.\n\
         pub fn name(&self) -> &'static str {{ match self {{ {names} }} }}\n\n\
         /// The latest version of this kind of record.\n\
         pub fn max_version(&self) -> i16 {{ match self {{ {ranges} }} }}\n\n\
         /// Reads the record that `key` and `version` name.\n\
         pub(crate) fn read(r: &mut crate::Reader, key: i16, version: i16) -> Result<Self, crate::DecodeError> {{\n\
         Ok(match key {{ {reads} _ => return Err(r.error(crate::DecodeErrorKind::UnknownKey(key))) }}) }}\n\n\
         /// Writes the record's fields, without its key.\n\
         pub(crate) fn write(&self, buf: &mut bytes::BytesMut, version: i16) -> Result<(), crate::EncodeError> {{\n\
         match self {{ {writes} }} }}\n\
         }}\n\n\
         impl crate::json::Json for {name} {{\n\
         fn json(&self, out: &mut String, version: i16) {{ match self {{ {jsons} }} }}\n\
         }}\n\n{froms}"
    ))
}

/// Returns the access to the field `ThrottleTimeMs`, if the message has it.
fn throttle_time(message: &Message) -> &'static str {
    let top = message.structure(message.name());
    if top.is_some_and(|top| top.fields.iter().any(|field| field.name == "ThrottleTimeMs")) {
        "\nfn throttle_time_ms(&mut self) -> Option<&mut i32> {\nSome(&mut self.throttle_time_ms)\n}\n"
    } else {
        ""
    }
}

/// Returns the function `for_each_error`, if the message is a response with error codes.
fn for_each_error(message: &Message) -> String {
    let visits = Emitter { message, structure: &message.structs[0] }.error_visits("self");
    if message.kind != Kind::Response || visits.is_empty() {
        return String::new();
    }
    format!("\nfn for_each_error(&self, visit: &mut dyn FnMut(crate::ErrorCode)) {{\n{visits}}}\n")
}

fn module_of(message: &Message) -> Result<String, String> {
    let name = message.name();
    let mut out = format!(
        "//! `{name}`{}, versions {}.\n\n",
        message.key.map_or_default(|key| format!(", key {key}")),
        message.versions,
    );
    if message.structs.iter().any(|s| !s.fields.is_empty()) {
        out.push_str("use crate::error::At as _;\n\n");
    }
    for structure in &message.structs {
        let emitter = Emitter { message, structure };
        out.push_str(&emitter.definition()?);
        out.push_str(&emitter.default()?);
        out.push_str(&emitter.codec()?);
        if !matches!(message.kind, Kind::Header | Kind::Request | Kind::Response) {
            out.push_str(&emitter.json()?);
        }
    }
    let _ = writeln!(
        out,
        "impl crate::Message for {name} {{\n\
         const NAME: &'static str = \"{name}\";\n\
         const MIN_VERSION: i16 = {};\n\
         const MAX_VERSION: i16 = {};\n\
         const FLEXIBLE_SINCE: i16 = {};\n\n\
         fn decode(r: &mut crate::Reader, version: i16) -> Result<Self, crate::DecodeError> {{\n\
         crate::message::decode(r, version, Self::read)\n}}\n\n\
         fn encode(&self, buf: &mut bytes::BytesMut, version: i16) -> Result<(), crate::EncodeError> {{\n\
         crate::message::encode(self, buf, version, Self::write)\n}}\n{}{}}}",
        message.versions.min,
        message.versions.max,
        message.flexible_since(),
        throttle_time(message),
        for_each_error(message),
    );
    if message.kind == Kind::Request {
        let response = name.replace("Request", "Response");
        let _ = writeln!(
            out,
            "\nimpl crate::Request for {name} {{\nconst KEY: i16 = {};\n\
             type Response = super::{}::{response};\n}}",
            key(message)?,
            snake(&response),
        );
    }
    Ok(out)
}
