//! A file that marks the replica in a directory as a former voter. A removed voter must not add
//! itself again, even when neither its log nor a snapshot contains the former voters any more
//! (KIP-1186). Kafka ignores the file.

use std::path::Path;

use kraftig_log::disk::{self, DiskError};
use kraftig_spec::types::{DirectoryId, ReplicaKey};

/// The name of the file in the directory of the metadata log. It contains the ids of the node and
/// the directory, so a copy has no effect in another one.
const FILE_NAME: &str = "kraftig-once-voter";

/// Whether the replica is marked.
pub(super) fn is_remembered(directory: &Path, local: ReplicaKey) -> Result<bool, DiskError> {
    match disk::read(&directory.join(FILE_NAME)) {
        Err(error) if error.is_not_found() => Ok(false),
        found => Ok(found? == content(local).as_bytes()),
    }
}

/// Writes and flushes the mark.
pub(super) fn remember(directory: &Path, local: ReplicaKey) -> Result<(), DiskError> {
    disk::replace(&directory.join(FILE_NAME), content(local).as_bytes())
}

fn content(local: ReplicaKey) -> String {
    let ReplicaKey { id, directory: DirectoryId(directory) } = local;
    format!("{id} {directory}\n")
}

#[cfg(test)]
mod tests {
    use kraftig_spec::types::{NodeId, Uuid};

    use super::*;

    #[test]
    fn a_replica_is_remembered_and_no_other() {
        let directory = tempfile::tempdir().unwrap();
        let replica =
            |id, byte| ReplicaKey { id: NodeId(id), directory: DirectoryId(Uuid([byte; 16])) };
        assert!(!is_remembered(directory.path(), replica(1, 1)).unwrap());
        remember(directory.path(), replica(1, 1)).unwrap();
        assert!(is_remembered(directory.path(), replica(1, 1)).unwrap());
        assert!(!is_remembered(directory.path(), replica(1, 2)).unwrap());
        assert!(!is_remembered(directory.path(), replica(2, 1)).unwrap());
    }
}
