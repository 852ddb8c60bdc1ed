//! Traces what a log really stores: its batches, its settings, and what a compaction removes.

mod batches;
mod compaction;
mod settings;

pub(crate) use batches::describe_batches;
pub(super) use batches::read_back;
pub(super) use compaction::Replaced;
pub(super) use settings::{UsedSettings, used_settings};
