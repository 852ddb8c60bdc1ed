//! Code that several commands share. What the tools of `kraftig-record-tools` need as well, such as
//! the output and the flags of a client, is in the crate `kraftig-tools-common`.

pub(crate) mod cluster_groups;
pub(crate) mod columns;
pub(crate) mod exceptions;
#[allow(clippy::doc_markdown, reason = "many comments are help texts, which are not Markdown")]
pub(crate) mod group_admin;
pub(crate) mod offset_range;
pub(crate) mod partition_file;
pub(crate) mod scram;
pub(crate) mod secrets;
pub(crate) mod text_file;
pub(crate) mod throttles;
pub(crate) mod words;
