//! Notices that the metadata log of a voter was deleted, while its partitions remain.

use std::path::Path;

use kraftig_log::disk::{self, DiskError};
use kraftig_log::meta_properties::METADATA_DIR_NAME;
use kraftig_log::partition_dir::{self, PartitionDir};

use crate::config::Config;
use crate::quorum::{QuorumOptions, mark_blank};

/// Makes a voter that has partitions but no metadata log begin with a survey. A majority of such
/// voters would otherwise begin a second history. A dynamic voter needs none: without its log, it
/// is an observer.
pub(super) fn mark(config: &Config, options: &QuorumOptions) -> Result<(), DiskError> {
    let log = &options.directory;
    if !config.is_one_of_many_voters() || disk::exists(log)? && !disk::list(log)?.is_empty() {
        return Ok(());
    }
    let Some(directory) = config.log_dirs.iter().find(|it| has_partitions(it)) else {
        return Ok(());
    };
    tracing::warn!(
        "{} has partitions, but there is no metadata log in {}. If its disk is not mounted, stop this node",
        directory.display(),
        log.display()
    );
    mark_blank(log, options.config.local)
}

/// An unreadable directory is reported when the logs are opened.
fn has_partitions(directory: &Path) -> bool {
    let is_partition = |name: &String| {
        name != METADATA_DIR_NAME
            && matches!(PartitionDir::parse(name), Some(PartitionDir::Replica { .. }))
            && partition_dir::topic_id(&directory.join(name)).is_some()
    };
    disk::list(directory).unwrap_or_default().iter().any(is_partition)
}
