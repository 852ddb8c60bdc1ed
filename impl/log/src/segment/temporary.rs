//! A new file for a segment, or for a copy of its bytes.

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::read::{ReadSlice, StoredBatches};
use crate::disk::page_cache::WriteBack;
use crate::disk::{self, DiskError, File};
use crate::files::names::{log_path, marked};

/// Size of a read or a write in bytes.
const CHUNK: u32 = 1 << 20;
/// Disk space in bytes to leave free for appends, or the size of the file if that is smaller.
const MIN_FREE_BYTES: u64 = 64 << 20;

/// A file that is written from its beginning to its end, and removed when this is dropped. It is
/// named like a deleted segment, so that a start removes it after a crash, and Kafka does too.
#[derive(Debug)]
pub(crate) struct Temporary {
    path: PathBuf,
    /// `None` before the first write, and after the file was renamed.
    file: Option<Arc<File>>,
    buffer: Vec<u8>,
    written: u64,
}

impl Temporary {
    /// Does not access the disk. `number` is unique among the temporary files of the directory.
    pub(crate) fn new(directory: &Path, number: u32) -> Self {
        let path = marked(&log_path(directory, i64::MAX - i64::from(number)), ".deleted");
        Self { path, file: None, buffer: Vec::new(), written: 0 }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn size(&self) -> u64 {
        self.written + self.buffer.len() as u64
    }

    pub(crate) fn push(&mut self, bytes: &[u8]) -> Result<(), DiskError> {
        self.buffer.extend_from_slice(bytes);
        if self.buffer.len() >= CHUNK as usize {
            self.write()?;
        }
        Ok(())
    }

    /// Adds a range of `source`. `pace` receives the size of each read.
    pub(crate) fn copy(
        &mut self,
        source: &File,
        bytes: Range<u64>,
        pace: &mut dyn FnMut(usize),
    ) -> Result<(), DiskError> {
        for chunk in chunks(bytes, CHUNK.into()) {
            let size = (chunk.end - chunk.start) as usize;
            self.push(&source.read_vec_at(size, chunk.start)?)?;
            pace(size);
        }
        Ok(())
    }

    /// Returns the content, which must consist of batches.
    pub(crate) fn batches(&mut self) -> Result<StoredBatches, DiskError> {
        let file = self.write()?;
        Ok(StoredBatches::new(ReadSlice::new(file, 0, self.written as usize)))
    }

    /// Makes the content durable.
    pub(crate) fn sync(&mut self) -> Result<(), DiskError> {
        let file = self.write()?;
        self.buffer = Vec::new();
        file.sync()
    }

    /// Gives a [flushed](Self::sync) file its final name. Does not flush the directory.
    pub(crate) fn rename(mut self, path: &Path) -> Result<(), DiskError> {
        disk::rename(&self.path, path)?;
        self.file = None;
        Ok(())
    }

    /// Like [`rename`](Self::rename), but the file at `path` gets the name `aside`.
    pub(crate) fn displace(self, path: &Path, aside: &Path) -> Result<(), DiskError> {
        // A start would remove the former file if it had the name of this one.
        disk::rename(&self.path, aside)?;
        disk::sync_parent(aside)?;
        if disk::exchange(aside, path).is_err() {
            disk::rename(aside, &self.path)?;
            disk::rename(path, aside)?;
            self.rename(path).inspect_err(|_| drop(disk::rename(aside, path)))?;
        }
        warn_of_aside(aside);
        Ok(())
    }

    /// Writes the buffer, and returns the file.
    fn write(&mut self) -> Result<Arc<File>, DiskError> {
        if self.file.is_none() {
            self.file = Some(Arc::new(disk::create(&self.path)?));
        }
        let (file, size) = (self.file.clone().expect("it was created"), self.size());
        if size > self.written {
            self.check_disk_space()?;
            file.write_at(&self.buffer, self.written)?;
            // A flush of many dirty pages would delay the appends of other logs. A large file
            // would also displace their records from the cache.
            let [mut from, to] = [self.written, size].map(|it| it.try_into().unwrap_or(u32::MAX));
            from -= from % CHUNK;
            if let Some(part) = WriteBack::take(&file, &mut from, to, CHUNK) {
                part.followed_by(size).start();
            }
            self.buffer.clear();
            self.written = size;
        }
        Ok(file)
    }

    fn check_disk_space(&self) -> Result<(), DiskError> {
        let free = disk::room(&self.path)?;
        if free >= self.buffer.len() as u64 + self.size().min(MIN_FREE_BYTES) {
            return Ok(());
        }
        let problem = format!("only {free} bytes are free");
        let source = io::Error::new(io::ErrorKind::StorageFull, problem);
        Err(DiskError { action: "write", path: self.path.clone(), source })
    }
}

impl Drop for Temporary {
    fn drop(&mut self) {
        if self.file.is_some() {
            // After an error, the next start removes it.
            let _ = disk::remove(&self.path);
        }
    }
}

pub(crate) fn warn_of_aside(aside: &Path) {
    tracing::warn!(
        "Kept a segment as {}, because it may have records that the log lacks. Delete that file \
         when you do not need it",
        aside.display()
    );
}

/// Splits a range into parts of at most `size`.
pub(crate) fn chunks(bytes: Range<u64>, size: u64) -> impl Iterator<Item = Range<u64>> {
    let end = bytes.end;
    bytes.step_by(size as usize).map(move |start| start..end.min(start + size))
}
