//! Traces what is really stored: record batches, what a compaction removes, checkpoints, the
//! replicas that an image requires, the records of catalogs, and the files of a clean shutdown.

mod batches;
mod catalogs;
mod checkpoints;
mod compaction;
mod metadata;
mod settings;
mod shutdown_files;

pub(crate) use batches::describe_batches;
pub(super) use batches::read_back;
pub(super) use checkpoints::trace_checkpoint;
pub(super) use compaction::Replaced;
pub(super) use settings::{UsedSettings, used_settings};
pub(crate) use shutdown_files::trace_shutdown_files;
