//! The directories, the configuration and the start of a node.

use std::path::{Path, PathBuf};

use kraftig_log::disk;
use kraftig_server::{Node, NodeError};

use crate::common;

/// Creates and formats a directory.
pub(crate) fn format(dir: &Path) {
    disk::create_dir_durably(dir).unwrap();
    common::format(dir);
}

/// Starts a node on formatted directories. The first one contains the metadata log.
pub(crate) async fn start(dirs: &[PathBuf]) -> Result<Node, NodeError> {
    let names: Vec<&str> = dirs.iter().map(|dir| dir.to_str().unwrap()).collect();
    let properties = [
        ("log.dirs", &*names.join(",")),
        // Periodic writes happen often, or never.
        ("log.flush.offset.checkpoint.interval.ms", "5"),
        ("replica.high.watermark.checkpoint.interval.ms", "5"),
        ("metadata.max.idle.interval.ms", "0"),
        // The timestamps of the batches are old.
        ("log.retention.ms", "-1"),
        ("internal.metadata.log.segment.bytes", "6000"),
        ("metadata.log.max.record.bytes.between.snapshots", "2500"),
        // After a kill, the node can register again when its previous session has expired.
        ("broker.session.timeout.ms", "50"),
        ("broker.heartbeat.interval.ms", "10"),
    ];
    common::try_start(&dirs[0], &properties).await
}
