//! Reads segments: slices that need no lock on the log, and the batches in them.

use std::io;
use std::ops::Range;
use std::os::fd::AsFd;
use std::path::Path;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use kraftig_host::os::{self, SendFileError};
use kraftig_host::sync::lock;
use kraftig_wire::batch::{Batch, HEADER_SIZE, StoredHeader};
use rustix::io::retry_on_intr;

use crate::disk::page_cache::Caching;
use crate::disk::{DiskError, File};
use crate::error::LogError;

/// Size in bytes of the reads for consecutive batches.
const CHUNK: u64 = 64 * 1024;
/// Size in bytes of the reads for consecutive headers.
pub(crate) const HEADERS_CHUNK: u32 = 4096;

/// A range of a segment's file. It can be read without access to the log: the operating system
/// retains the file of a deleted segment until the last slice is dropped. (A truncation does affect
/// it, but a replica that truncates its log serves no fetches.) The bytes of a remote segment are
/// [in memory](Self::from_bytes) instead.
#[derive(Clone, Debug)]
pub struct ReadSlice {
    source: Source,
    position: u64,
    len: usize,
    pub(crate) caching: Caching,
}

/// Where the bytes of a slice are.
#[derive(Clone, Debug)]
enum Source {
    File(Arc<File>),
    /// Shared by a slice, its clones and its parts.
    Memory(Arc<Mutex<Memory>>),
}

#[derive(Debug)]
struct Memory {
    bytes: Bytes,
    /// Whether `bytes` is a [copy](ReadSlice::detach) of the original buffer.
    is_detached: bool,
}

impl Source {
    /// Returns the `len` bytes at `position`, which must be in the slice.
    fn read(&self, len: usize, position: u64) -> Result<Bytes, DiskError> {
        match self {
            Self::File(file) => file.read_vec_at(len, position).map(Bytes::from),
            Self::Memory(memory) => {
                Ok(lock(memory).bytes.slice(position as usize..position as usize + len))
            }
        }
    }
}

impl ReadSlice {
    pub(crate) fn new(file: Arc<File>, position: u64, len: usize) -> Self {
        Self { source: Source::File(file), position, len, caching: Caching::default() }
    }

    /// Returns a slice of batches in memory, or `None` if `bytes` is empty.
    pub fn from_bytes(bytes: Bytes) -> Option<Self> {
        let len = bytes.len();
        let source = Source::Memory(Arc::new(Mutex::new(Memory { bytes, is_detached: false })));
        (len > 0).then(|| Self { source, position: 0, len, caching: Caching::default() })
    }

    /// Returns whether the bytes are [in memory](Self::from_bytes).
    pub fn is_in_memory(&self) -> bool {
        matches!(self.source, Source::Memory(_))
    }

    /// Returns whether the records are so far from the end of their log that they are not kept in
    /// the page cache.
    pub fn is_old(&self) -> bool {
        self.caching.is_old()
    }

    /// Replaces the buffer of [`from_bytes`](Self::from_bytes) by a copy, also in all clones and
    /// parts of this slice. Returns the number of copied bytes, which is 0 if it is a copy already.
    pub fn detach(&self) -> usize {
        let Source::Memory(memory) = &self.source else { return 0 };
        let mut memory = lock(memory);
        if memory.is_detached {
            return 0;
        }
        *memory = Memory { bytes: Bytes::copy_from_slice(&memory.bytes), is_detached: true };
        memory.bytes.len()
    }

    /// Returns the length in bytes, which is never 0.
    #[expect(
        clippy::len_without_is_empty,
        reason = "a slice is never empty: reads that find nothing give none"
    )]
    pub fn len(&self) -> usize {
        self.len
    }

    /// Returns the path of the file, or `remote` if the bytes are in memory.
    pub fn path(&self) -> &Path {
        match &self.source {
            Source::File(file) => file.path(),
            Source::Memory(_) => Path::new("remote"),
        }
    }

    /// Sends the bytes from `from` on to `socket`, on Linux without copying them to user space.
    /// Sends as many as the socket accepts and returns their number. Fails if the file was
    /// truncated.
    pub fn send(&self, socket: impl AsFd, from: usize) -> io::Result<usize> {
        self.send_with_disk_errors(socket, from)
            .map_err(|error| error.downcast().map_or_else(|other| other, |it: DiskError| it.source))
    }

    /// Like [`Self::send`]. If the file was truncated or cannot be read, the error
    /// contains a [`DiskError`], which `downcast` returns. Any other error is one of the socket.
    pub fn send_with_disk_errors(&self, socket: impl AsFd, from: usize) -> io::Result<usize> {
        let (position, len) = (self.position + from as u64, self.len - from);
        let file = match &self.source {
            Source::File(file) => file,
            Source::Memory(memory) => {
                // Rust programs ignore SIGPIPE, which `sendfile` relies on too.
                let bytes = lock(memory).bytes.clone();
                let rest = &bytes[position as usize..][..len];
                return Ok(retry_on_intr(|| rustix::io::write(socket.as_fd(), rest))?);
            }
        };
        let send = || os::send_file(socket.as_fd(), file.as_std(), position, len);
        match self.caching.read(file, position..self.end(), send) {
            Ok(bytes) => Ok(bytes),
            Err(SendFileError::Socket(error)) => Err(error),
            Err(SendFileError::File(source)) => {
                // The caller would wait for the socket after a `WouldBlock` of the file.
                let is_blocked = source.kind() == io::ErrorKind::WouldBlock;
                let kind = if is_blocked { io::ErrorKind::Other } else { source.kind() };
                let path = self.path().to_path_buf();
                Err(io::Error::new(kind, DiskError { action: "read", path, source }))
            }
        }
    }

    /// Returns the bytes from `position` of the file on, or `None` if that is outside of the slice.
    pub(crate) fn rest(&self, position: u32) -> Option<Self> {
        let position = u64::from(position);
        let is_inside = (self.position..self.end()).contains(&position);
        is_inside.then(|| self.part(position, (self.end() - position) as usize))
    }

    /// Returns the `len` bytes at `position` of the file.
    pub(crate) fn part(&self, position: u64, len: usize) -> Self {
        let caching = Caching::new(self.caching.is_old());
        Self { source: self.source.clone(), position, len, caching }
    }

    /// Returns a part of the bytes, or `None` if `range` has none of them.
    pub fn range(&self, range: Range<usize>) -> Option<Self> {
        let len = range.end.min(self.len).saturating_sub(range.start);
        (len > 0).then(|| self.part(self.position + range.start as u64, len))
    }

    /// Reads the headers of the batches, with their positions in the slice. A last batch that is
    /// incomplete is an error, and an error repeats without end.
    pub fn headers(&self) -> impl Iterator<Item = Result<(usize, StoredHeader), LogError>> {
        let start = self.position;
        let in_slice = move |(position, header): (u64, _)| ((position - start) as usize, header);
        Headers::new(self.clone()).map(move |found| found.map(in_slice))
    }

    /// Reads the bytes.
    pub fn read(&self) -> Result<Bytes, DiskError> {
        if self.is_in_memory() {
            return self.source.read(self.len, self.position);
        }
        let mut bytes = Vec::with_capacity(self.len);
        self.append_to(&mut bytes, 0..self.len)?;
        Ok(bytes.into())
    }

    /// Reads the last byte, which fails if the file was shortened or has become unreadable.
    pub fn check_end(&self) -> Result<(), DiskError> {
        match &self.source {
            Source::File(file) => file.read_vec_at(1, self.end() - 1).map(drop),
            Source::Memory(_) => Ok(()),
        }
    }

    /// Appends a part of the bytes to `buffer`. `range` must end within the slice.
    pub fn append_to(&self, buffer: &mut Vec<u8>, range: Range<usize>) -> Result<(), DiskError> {
        match &self.source {
            // This notices uncached bytes without a system call of its own.
            Source::File(file) if !self.caching.is_old() => {
                file.append_at(buffer, range.len(), self.position + range.start as u64)
            }
            _ => {
                let start = buffer.len();
                buffer.resize(start + range.len(), 0);
                self.read_into(range.start, &mut buffer[start..])
            }
        }
    }

    /// Reads the bytes from `from` on into `buffer`, which must end within the slice.
    pub fn read_into(&self, from: usize, buffer: &mut [u8]) -> Result<(), DiskError> {
        let (position, len) = (self.position + from as u64, buffer.len());
        match &self.source {
            Source::File(file) => {
                let read = || file.read_exact_at(buffer, position).map(|()| len);
                self.caching.read(file, position..self.end(), read).map(drop)
            }
            Source::Memory(memory) => {
                buffer.copy_from_slice(&lock(memory).bytes[position as usize..][..len]);
                Ok(())
            }
        }
    }

    /// Returns the position of the slice in the file.
    pub(crate) fn position(&self) -> u64 {
        self.position
    }

    /// Returns the position in the file after the slice.
    pub(crate) fn end(&self) -> u64 {
        self.position + self.len as u64
    }

    pub(crate) fn damaged(&self, position: u64, problem: &dyn ToString) -> LogError {
        LogError::Damaged {
            path: self.path().to_path_buf(),
            position,
            problem: problem.to_string(),
        }
    }

    /// Parses the header at `position`. Its batch must end within the slice.
    fn parse(&self, bytes: &[u8], position: u64) -> Result<StoredHeader, LogError> {
        let header = StoredHeader::parse(bytes).map_err(|e| self.damaged(position, &e))?;
        if header.size() as u64 > self.end() - position {
            return Err(self.damaged(position, &"the batch is longer than the file"));
        }
        Ok(header)
    }
}

/// Iterates over the headers of a slice's batches and their positions.
pub(crate) struct Headers {
    slice: ReadSlice,
    next: u64,
    buffer: Bytes,
    /// The position of `buffer` in the file.
    buffered_from: u64,
}

impl Headers {
    pub(crate) fn new(slice: ReadSlice) -> Self {
        let next = slice.position;
        Self { slice, next, buffer: Bytes::new(), buffered_from: next }
    }
}

impl Iterator for Headers {
    type Item = Result<(u64, StoredHeader), LogError>;

    fn next(&mut self) -> Option<Self::Item> {
        let position = self.next;
        let wanted = (HEADER_SIZE as u64).min(self.slice.end() - position);
        if wanted == 0 {
            return None;
        }
        if position + wanted > self.buffered_from + self.buffer.len() as u64 {
            let len = (self.slice.end() - position).min(HEADERS_CHUNK.into()) as usize;
            match self.slice.source.read(len, position) {
                Ok(bytes) => (self.buffer, self.buffered_from) = (bytes, position),
                Err(e) => return Some(Err(e.into())),
            }
        }
        let from = (position - self.buffered_from) as usize;
        let header = self.slice.parse(&self.buffer[from..], position);
        Some(header.map(|header| {
            self.next += header.size() as u64;
            (position, header)
        }))
    }
}

/// Iterates over the batches of a slice in their stored form, with their positions.
pub(crate) struct StoredBatches {
    slice: ReadSlice,
    next: u64,
    chunk: Bytes,
    /// The size of a read in bytes.
    chunk_size: u64,
}

impl StoredBatches {
    pub(crate) fn new(slice: ReadSlice) -> Self {
        Self::in_chunks(slice, CHUNK as usize)
    }

    pub(crate) fn in_chunks(slice: ReadSlice, size: usize) -> Self {
        let next = slice.position;
        Self { slice, next, chunk: Bytes::new(), chunk_size: size as u64 }
    }

    /// Fills `chunk` with at least `wanted` bytes from `next` on. The slice must have as many.
    fn fill(&mut self, wanted: u64) -> Result<(), LogError> {
        if (self.chunk.len() as u64) < wanted {
            let len = wanted.max(self.chunk_size.min(self.slice.end() - self.next)) as usize;
            self.chunk = self.slice.source.read(len, self.next)?;
        }
        Ok(())
    }

    fn header(&mut self) -> Result<StoredHeader, LogError> {
        self.fill((HEADER_SIZE as u64).min(self.slice.end() - self.next))?;
        self.slice.parse(&self.chunk, self.next)
    }

    /// Returns the position and the header of the next batch, if there is one.
    pub(crate) fn peek(&mut self) -> Result<Option<(u64, StoredHeader)>, LogError> {
        (self.next < self.slice.end()).then(|| Ok((self.next, self.header()?))).transpose()
    }

    fn read(&mut self) -> Result<StoredBatch, LogError> {
        let (position, header) = (self.next, self.header()?);
        self.fill(header.size() as u64)?;
        let bytes = self.chunk.split_to(header.size());
        self.next += header.size() as u64;
        Ok(StoredBatch { position, header, bytes })
    }
}

/// A batch of any magic.
pub(crate) struct StoredBatch {
    pub(crate) position: u64,
    pub(crate) header: StoredHeader,
    pub(crate) bytes: Bytes,
}

impl Iterator for StoredBatches {
    type Item = Result<StoredBatch, LogError>;

    fn next(&mut self) -> Option<Self::Item> {
        (self.next < self.slice.end()).then(|| self.read())
    }
}

/// Iterates over the batches of several slices. Does not check their CRCs. Message sets of magic 0
/// and 1 are converted to batches with the same records.
pub struct Batches {
    /// The remaining slices.
    slices: std::vec::IntoIter<ReadSlice>,
    stored: Option<StoredBatches>,
}

impl Batches {
    pub(crate) fn new(slices: impl IntoIterator<Item = ReadSlice>) -> Self {
        let mut slices = slices.into_iter().collect::<Vec<_>>().into_iter();
        let stored = slices.next().map(StoredBatches::new);
        Self { slices, stored }
    }
}

impl Iterator for Batches {
    type Item = Result<Batch, LogError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let stored = self.stored.as_mut()?;
            if let Some(batch) = stored.next() {
                return Some(batch.and_then(|StoredBatch { position, header, bytes }| {
                    let batch = header.to_batch(&bytes, DECOMPRESSED_LIMIT);
                    batch.map_err(|e| stored.slice.damaged(position, &e))
                }));
            }
            self.stored = self.slices.next().map(StoredBatches::new);
        }
    }
}

/// Maximum size of a batch's decompressed records in bytes, when they are searched for a timestamp.
pub(crate) const DECOMPRESSED_LIMIT: usize = 128 << 20;

/// Called with the number of bytes read or written. It may block to limit the rate. Returning
/// `false` stops the work.
pub type Pace<'a> = &'a mut dyn FnMut(usize) -> bool;
