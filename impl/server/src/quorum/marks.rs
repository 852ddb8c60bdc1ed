//! The file with the [`Marks`] of the metadata log. Kafka ignores it.
//!
//! It is one sector, so a write is atomic: a record batch, for its checksum, whose only value is
//! JSON, and then zeros. It is overwritten after each flush of the log, but flushed only if the
//! protocol demands that, so a commit does not wait for it.

use std::path::{Path, PathBuf};

use kraftig_log::disk::{self, DiskError, File};
use kraftig_spec::quorum::Marks;
use kraftig_spec::types::ReplicaKey;
use kraftig_wire::batch::{BatchBuilder, batches};
use serde::{Deserialize, Serialize};

const FILE_NAME: &str = "kraftig-history";
const SIZE: usize = 512;

#[derive(Serialize, Deserialize)]
struct Content {
    /// A copy of the file has no effect in another directory.
    replica: ReplicaKey,
    marks: Marks,
}

/// The open file.
pub(super) struct MarksFile {
    file: File,
    replica: ReplicaKey,
    written: Marks,
}

impl MarksFile {
    /// Opens the file, in which [`read`] has found `stored`.
    pub(super) fn open(
        directory: &Path,
        replica: ReplicaKey,
        stored: Marks,
    ) -> Result<Self, DiskError> {
        let file = disk::open_or_create(&path(directory))?;
        Ok(Self { file, replica, written: stored })
    }

    /// Opens the file, and writes `marks` durably.
    pub(super) fn create(
        directory: &Path,
        replica: ReplicaKey,
        marks: Marks,
    ) -> Result<Self, DiskError> {
        let mut file = Self::open(directory, replica, marks)?;
        file.write_durably(&file.written.clone())?;
        Ok(file)
    }

    /// Returns the marks in the file.
    pub(super) fn written(&self) -> &Marks {
        &self.written
    }

    /// Writes and flushes the marks.
    pub(super) fn write_durably(&mut self, marks: &Marks) -> Result<(), DiskError> {
        self.file.write_at(&encode(self.replica, marks), 0)?;
        self.written.clone_from(marks);
        self.file.sync()?;
        self.file.path().parent().map_or(Ok(()), disk::sync_dir)
    }

    /// Writes the marks if they have changed. Outdated marks are no error, so a file system that
    /// needs space to overwrite a file may be full.
    pub(super) fn write(&mut self, marks: &Marks) -> Result<(), DiskError> {
        if *marks != self.written {
            match self.file.write_at(&encode(self.replica, marks), 0) {
                Err(error) if error.is_out_of_room() => {}
                Err(error) => return Err(error),
                Ok(()) => self.written.clone_from(marks),
            }
        }
        Ok(())
    }

    /// Flushes the file.
    pub(super) fn close(self) -> Result<(), DiskError> {
        self.file.sync()
    }
}

fn path(directory: &Path) -> PathBuf {
    directory.join(FILE_NAME)
}

/// Reads the marks of a replica. Returns `None` if there are none, or if they are damaged.
pub(super) fn read(directory: &Path, replica: ReplicaKey) -> Result<Option<Marks>, DiskError> {
    let mut bytes = vec![0; SIZE];
    match disk::open_to_read(&path(directory)) {
        Err(error) if error.is_not_found() => return Ok(None),
        file => file?.read_at(&mut bytes, 0)?,
    };
    Ok(decode(bytes).filter(|content| content.replica == replica).map(|content| content.marks))
}

/// Removes the file durably.
pub(super) fn remove(directory: &Path) -> Result<(), DiskError> {
    disk::remove(&path(directory))?;
    disk::sync_dir(directory)
}

fn encode(replica: ReplicaKey, marks: &Marks) -> Vec<u8> {
    let mut content = Content { replica, marks: marks.clone() };
    loop {
        let json = serde_json::to_vec(&content).expect("marks are plain data");
        let mut builder = BatchBuilder::new(0, 0, 0);
        builder.push(None, Some(&json));
        let mut bytes = builder.build().to_vec();
        // With very many voters, some are left out.
        if bytes.len() <= SIZE || content.marks.held.pop_last().is_none() {
            bytes.resize(SIZE, 0);
            return bytes;
        }
    }
}

fn decode(bytes: Vec<u8>) -> Option<Content> {
    let batch = batches(bytes.into()).next()?.ok()?;
    batch.verify_crc().ok()?;
    let records = batch.records(SIZE).ok()?;
    let record = records.iter().next()?.ok()?;
    serde_json::from_slice(record.value?).ok()
}

#[cfg(test)]
mod tests {
    use kraftig_spec::quorum::Position;
    use kraftig_spec::types::{DirectoryId, Epoch, NodeId, Offset, Uuid};

    use super::*;

    #[test]
    fn marks_are_read_only_by_their_replica_and_only_if_intact() {
        let directory = tempfile::tempdir().unwrap();
        let directory = directory.path();
        let replica = |byte| ReplicaKey { id: NodeId(1), directory: DirectoryId(Uuid([byte; 16])) };
        assert_eq!(read(directory, replica(1)).unwrap(), None);
        let mut file = MarksFile::create(directory, replica(1), Marks::default()).unwrap();
        let mut marks = Marks::default();
        marks.flushed = Position { epoch: Epoch(i32::MAX), end: Offset(i64::MAX) };
        marks.held = (0..100).map(|id| (NodeId(id), Offset(i64::MAX))).collect();
        file.write(&marks).unwrap();
        let found = read(directory, replica(1)).unwrap().unwrap();
        assert_eq!(found.flushed, marks.flushed);
        assert!((3..100).contains(&found.held.len()));
        assert_eq!(read(directory, replica(2)).unwrap(), None);

        let mut bytes = std::fs::read(path(directory)).unwrap();
        assert_eq!(bytes.len(), SIZE);
        // The value is still valid JSON.
        let digit = bytes.windows(4).position(|text| text == b"2147").unwrap();
        bytes[digit] = b'1';
        std::fs::write(path(directory), bytes).unwrap();
        assert_eq!(read(directory, replica(1)).unwrap(), None);
    }
}
