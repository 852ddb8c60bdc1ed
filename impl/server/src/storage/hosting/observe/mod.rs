//! Traces the replicas that an image requires, the records of catalogs, and the files of a clean
//! shutdown.

mod catalogs;
mod metadata;
mod shutdown_files;

pub(crate) use shutdown_files::trace_shutdown_files;
