//! The file with the [manifest](kraftig_spec::repair::manifest) of a partition.

mod format;
mod store;

pub(crate) use kraftig_spec::repair::manifest::{Checksum, Entry, Manifest};

pub(crate) use format::{read, text};
pub(crate) use store::Current;
pub use store::ManifestWrite;

/// The name of the manifest in the directory of a partition. Kafka and earlier releases delete a
/// file with this name when they open the log, so they never leave an outdated one.
pub const MANIFEST: &str = "09223372036854775807.index.deleted";
