//! The snapshots in the directory of the metadata log: the one that is being received, those for
//! other nodes, and their deletion.

use std::path::{Path, PathBuf};
use std::time::Duration;

use kraftig_log::disk;
use kraftig_log::snapshot::{
    self, SealedSnapshot, SnapshotError, SnapshotFile, SnapshotHeader, SnapshotReceiver,
};
use kraftig_spec::types::SnapshotId;

use super::QuorumError;
use super::repair::snapshot_damage;

/// The retention of the log and its snapshots (KIP-630). Beyond a limit the oldest snapshot is
/// deleted, with the records before the next one. The latest snapshot always remains.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Retention {
    /// `metadata.max.retention.bytes`: the maximum size of the log and all snapshots. `None` means
    /// no limit.
    pub bytes: Option<u64>,
    /// `metadata.max.retention.ms`: the maximum age of a snapshot's last record. `None` means no
    /// limit.
    pub ms: Option<u64>,
}

impl Retention {
    /// Returns the interval at which the limits are checked: a minute as in Kafka, unless the
    /// maximum age is shorter.
    pub(super) fn check_interval(self) -> Duration {
        Duration::from_millis(self.ms.unwrap_or(u64::MAX).clamp(1000, 60_000))
    }
}

/// A snapshot on disk.
pub(super) struct StoredSnapshot {
    pub(super) id: SnapshotId,
    pub(super) size: u64,
    /// The timestamp of the last record in it, in milliseconds since 1970.
    pub(super) timestamp_ms: i64,
}

pub(super) struct Snapshots {
    directory: PathBuf,
    incoming: Option<Incoming>,
    /// The number of received snapshots that were damaged.
    damaged: u64,
    /// The snapshot that other nodes read.
    served: Option<(SnapshotId, SnapshotFile)>,
}

enum Incoming {
    Part(SnapshotReceiver),
    Whole(SealedSnapshot),
}

impl Snapshots {
    pub(super) fn new(directory: &Path) -> Self {
        Self { directory: directory.to_owned(), incoming: None, damaged: 0, served: None }
    }

    /// Opens a snapshot. It must exist.
    pub(super) fn open(&self, id: SnapshotId) -> Result<SnapshotFile, QuorumError> {
        Ok(SnapshotFile::open_at(&snapshot::path(&self.directory, id))?)
    }

    /// Opens a snapshot for other nodes. Returns `None` if it does not exist.
    pub(super) fn serve(&mut self, id: SnapshotId) -> Result<Option<&SnapshotFile>, QuorumError> {
        if self.served.as_ref().is_none_or(|(known, _)| *known != id) {
            let file = SnapshotFile::open(&self.directory, id)?;
            self.served = file.map(|file| (id, file));
        }
        Ok(self.served.as_ref().map(|(_, file)| file))
    }

    /// Reads a whole snapshot, and returns whether it exists and is damaged.
    pub(super) fn is_damaged(&self, id: SnapshotId) -> Result<bool, QuorumError> {
        let exists = disk::exists(&snapshot::path(&self.directory, id))?;
        Ok(exists && snapshot_damage(&self.directory, id, true)?.is_some())
    }

    /// Appends bytes to the snapshot that is being received. Position 0 starts a new one. Bytes at
    /// a wrong position discard it, and [`complete`](Self::complete) reports that.
    pub(super) fn keep(
        &mut self,
        id: SnapshotId,
        position: u64,
        bytes: &[u8],
    ) -> Result<(), QuorumError> {
        if let Some(Incoming::Whole(whole)) = &self.incoming
            && whole.id() == id
        {
            // The snapshot is complete already.
            return Ok(());
        }
        if position == 0 {
            self.incoming = None;
            self.incoming = Some(Incoming::Part(SnapshotReceiver::create(&self.directory, id)?));
        }
        match &mut self.incoming {
            Some(Incoming::Part(receiver))
                if receiver.id() == id && receiver.position() == position =>
            {
                receiver.append(position, bytes)?;
            }
            _ => self.incoming = None,
        }
        Ok(())
    }

    fn misplaced(&self, id: SnapshotId, position: u64) -> SnapshotError {
        let path = snapshot::path(&self.directory, id);
        SnapshotError::OutOfPlace { path, position, have: 0 }
    }

    /// Appends the last bytes and returns the header. A damaged snapshot is discarded, and the
    /// result is `None`.
    pub(super) fn complete(
        &mut self,
        id: SnapshotId,
        position: u64,
        bytes: &[u8],
    ) -> Result<Option<SnapshotHeader>, QuorumError> {
        self.keep(id, position, bytes)?;
        let whole = match self.incoming.take() {
            Some(Incoming::Whole(whole)) => Ok(whole),
            Some(Incoming::Part(receiver)) => receiver.seal(),
            None => Err(self.misplaced(id, position)),
        };
        match whole {
            Ok(whole) => {
                let header = whole.header()?;
                self.incoming = Some(Incoming::Whole(whole));
                Ok(Some(header))
            }
            Err(error @ (SnapshotError::Content { .. } | SnapshotError::OutOfPlace { .. })) => {
                self.damaged += 1;
                if self.damaged.is_power_of_two() {
                    let count = self.damaged;
                    tracing::warn!(
                        "Received a damaged metadata snapshot, fetching it again: {error} ({count} so far)"
                    );
                }
                Ok(None)
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Publishes the received snapshot under its final name.
    pub(super) fn install(&mut self, id: SnapshotId) -> Result<(), QuorumError> {
        match self.incoming.take() {
            Some(Incoming::Whole(whole)) if whole.id() == id => Ok(whole.publish()?),
            _ => Err(self.misplaced(id, 0).into()),
        }
    }

    /// Discards a partially received snapshot other than `wanted`.
    pub(super) fn only(&mut self, wanted: Option<SnapshotId>) {
        let id = self.incoming.as_ref().map(|incoming| match incoming {
            Incoming::Part(receiver) => receiver.id(),
            Incoming::Whole(whole) => whole.id(),
        });
        if id.is_some() && id != wanted {
            self.incoming = None;
        }
    }

    /// Deletes the snapshots before `first`.
    pub(super) fn remove_before(&mut self, first: SnapshotId) -> Result<(), QuorumError> {
        for old in snapshot::list(&self.directory)?.into_iter().filter(|id| *id < first) {
            snapshot::retire(&self.directory, old)?;
            snapshot::remove_retired(&self.directory, old)?;
        }
        self.served.take_if(|(id, _)| *id < first);
        Ok(())
    }

    /// Returns all snapshots, the oldest first.
    pub(super) fn all(&self) -> Result<Vec<StoredSnapshot>, QuorumError> {
        let describe = |id| {
            let file = self.open(id)?;
            let timestamp_ms = file.contents()?.0.last_contained_log_timestamp;
            Ok(StoredSnapshot { id, size: file.len(), timestamp_ms })
        };
        snapshot::list(&self.directory)?.into_iter().map(describe).collect()
    }
}
