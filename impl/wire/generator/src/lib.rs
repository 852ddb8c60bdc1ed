//! Generates the message code of `kraftig-wire` from the schemas of Kafka's messages.
//!
//! A schema file contains messages. A message consists of a line with its kind, name and versions,
//! and one line for each field below it. Fields are indented by four spaces for each struct that
//! contains them:
//!
//! ```text
//! request FetchRequest key 1 versions 4-18 flexible 12+
//!     MaxBytes   int32         3+    default 0x7fffffff ignorable
//!     Topics     []FetchTopic  0+
//!         Topic  string        0-12  ignorable
//! ```
//!
//! A field consists of its name, its type, the versions that contain it, and then optionally:
//! `null` and the versions in which it is nullable, `default` and a value, `tag` and a number
//! (KIP-482), `ignorable` (its value is dropped in versions without the field, instead of causing
//! an error), `inflexible` (a two-byte length even in flexible versions), and `entity` with what
//! the value identifies, such as `topicName`. `struct` at the start of a line adds a struct to the
//! preceding message, for types that are used more than once. `#` starts a comment.

mod emit;
pub mod names;
pub mod schema;
mod structure;

use std::fs;
use std::path::Path;

/// Returns the Rust source of all messages whose schemas are in `folder`.
pub fn generate(folder: &Path) -> Result<String, String> {
    let io_error = |error| format!("{}: {error}", folder.display());
    let mut messages = Vec::new();
    for entry in fs::read_dir(folder).map_err(io_error)? {
        let path = entry.map_err(io_error)?.path();
        let file_error = |error: &dyn std::fmt::Display| format!("{}: {error}", path.display());
        let text = fs::read_to_string(&path).map_err(|error| file_error(&error))?;
        messages.extend(schema::parse(&text).map_err(|error| file_error(&error))?);
    }
    messages.sort_by(|a, b| a.name().cmp(b.name()));
    emit::source(&messages)
}
