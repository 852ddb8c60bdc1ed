//! Finds the first damage in the metadata log, and whether an incomplete write can explain it.
//!
//! A crash can interrupt a write. The incomplete batch was never acknowledged, so it is truncated.
//! After a power failure any sectors of unflushed batches may be missing, even in front of intact
//! ones. Missing sectors contain zeros, and only the last segment has unflushed batches.
//!
//! The bytes alone cannot show that a batch was not flushed. [`repair`](super::repair) asks the
//! marks of the log.

use std::path::{Path, PathBuf};

use bytes::Bytes;
use kraftig_log::disk::{self, DiskError, File};
use kraftig_spec::quorum::Position;
use kraftig_spec::types::{Epoch, Offset};
use kraftig_wire::batch::{BatchHeader, HEADER_SIZE, batches, verify_crc};

use super::QuorumError;

/// Maximum size of a batch in the metadata log. A larger length is damage.
pub(super) const LARGEST_BATCH: usize = 64 << 20;
/// The smallest unit that a disk writes.
const SECTOR: u64 = 512;
/// Size of the range after damage that is searched for intact batches.
const SEARCH_BYTES: usize = 64 << 20;
/// Number of bytes that are searched at once for a batch.
const WINDOW_BYTES: usize = 1 << 20;

/// Returns whether a file of the metadata log is a segment. On some file systems and in archives,
/// macOS stores the attributes of a file in another one, with the prefix `._`.
pub(crate) fn is_segment(name: &str) -> bool {
    Path::new(name).extension().is_some_and(|kind| kind == "log") && !name.starts_with("._")
}

/// Returns the segments of the log, the oldest first.
pub(super) fn segments(directory: &Path) -> Result<Vec<PathBuf>, DiskError> {
    let names = disk::list(directory)?;
    Ok(names.iter().filter(|name| is_segment(name)).map(|name| directory.join(name)).collect())
}

/// Returns the offset at which a segment begins.
pub(super) fn base_of(segment: &Path) -> Option<Offset> {
    segment.file_stem()?.to_str()?.parse().ok().map(Offset)
}

/// How far a log can be read.
#[derive(Clone, Copy)]
pub(super) struct Scan {
    /// The end of the intact batches at its beginning.
    pub(super) intact: Position,
    /// What follows them, if anything.
    pub(super) damage: Option<Damage>,
}

/// The first bytes of a log that are no intact batch.
#[derive(Clone, Copy)]
pub(super) struct Damage {
    /// The index of their segment.
    pub(super) segment: usize,
    /// Their position in it.
    pub(super) position: u64,
    /// Whether an incomplete write can have left them.
    pub(super) may_be_torn: bool,
}

/// Reads the segments of a log that begins at `start`. By its marks it was flushed up to `flushed`,
/// and its latest snapshot ends at `snapshot`.
///
/// The checksum of a batch covers neither its offset nor its epoch. They are compared with the
/// previous batch, and the epoch also with the snapshot and the marks.
pub(super) fn scan(
    segments: &[PathBuf],
    start: Offset,
    flushed: Position,
    snapshot: Position,
) -> Result<Scan, QuorumError> {
    let (mut intact, mut damage) = (Position { epoch: Epoch(0), end: start }, None);
    // The results if one of two batches turns out to have a wrong epoch: the last one so far, and
    // the first one that contradicts the snapshot.
    let (mut without_last, mut against_snapshot) = (None, None);
    let mut buffer = Vec::new();
    for (segment, path) in segments.iter().enumerate() {
        let file = disk::open(path)?;
        let (length, mut position) = (file.len()?, 0);
        while let Some(header) = intact_batch_at(&file, position, length, &mut buffer)?
            && header.base_offset == intact.end.0
        {
            let batch =
                Position { epoch: Epoch(header.leader_epoch), end: Offset(header.next_offset()) };
            let without_batch =
                Scan { intact, damage: Some(Damage { segment, position, may_be_torn: false }) };
            if batch.epoch < intact.epoch {
                // Either epoch may be the damaged one, unless the snapshot confirms the first.
                return Ok(without_last.filter(|_| intact != snapshot).unwrap_or(without_batch));
            }
            if !can_share_a_log(batch, snapshot) {
                against_snapshot.get_or_insert(without_batch);
            }
            (intact, without_last) = (batch, Some(without_batch));
            position += header.size() as u64;
        }
        if position < length {
            let end = intact.end.0;
            let may_be_torn = segment + 1 == segments.len()
                && (has_missing_sector(&file, position, end)?
                    || !is_followed_by_intact_batch(&file, position, end)?);
            damage = Some(Damage { segment, position, may_be_torn });
            break;
        }
    }
    // A leader's snapshot may contradict the log that it was about to replace. But no leader sends
    // one to a node whose log is beyond it.
    let is_beyond_snapshot = intact.end > snapshot.end && intact.epoch >= snapshot.epoch;
    // The marks show nothing if the log has passed them before its last batch. After a power loss
    // or a run of Kafka, they may name records that a later leader has replaced.
    let is_against_marks = |before: &Scan| {
        let is_marked = intact.end == flushed.end && before.intact.max(snapshot) <= flushed;
        is_marked && intact.epoch != flushed.epoch
    };
    let wrong_epoch =
        against_snapshot.filter(|_| is_beyond_snapshot).or(without_last.filter(is_against_marks));
    Ok(wrong_epoch.unwrap_or(Scan { intact, damage }))
}

/// Whether one log can have both positions: its epochs never decrease, and a record has only one.
fn can_share_a_log(one: Position, other: Position) -> bool {
    one.cmp(&other) == one.end.cmp(&other.end)
}

/// Returns the header of the batch at `position` if its checksum is valid.
fn intact_batch_at(
    file: &File,
    position: u64,
    length: u64,
    buffer: &mut Vec<u8>,
) -> Result<Option<BatchHeader>, DiskError> {
    buffer.resize(HEADER_SIZE, 0);
    let read = file.read_at(buffer, position)?;
    let Ok(header) = BatchHeader::parse(&buffer[..read]) else { return Ok(None) };
    if header.size() > LARGEST_BATCH || header.size() as u64 > length - position {
        return Ok(None);
    }
    buffer.resize(header.size(), 0);
    file.read_exact_at(buffer, position)?;
    Ok(verify_crc(buffer).is_ok().then_some(header))
}

/// Searches a damaged segment from `from` on for the intact batch that begins at `offset`, and
/// returns its position.
pub(super) fn find_batch(file: &File, from: u64, offset: Offset) -> Result<Option<u64>, DiskError> {
    let (length, pattern) = (file.len()?, offset.0.to_be_bytes());
    let (mut window, mut buffer) = (vec![0; WINDOW_BYTES + pattern.len() - 1], Vec::new());
    for start in (from..length).step_by(WINDOW_BYTES) {
        let read = file.read_at(&mut window, start)?;
        for (bytes, position) in window[..read].windows(pattern.len()).zip(start..) {
            if bytes == pattern && intact_batch_at(file, position, length, &mut buffer)?.is_some() {
                return Ok(Some(position));
            }
        }
    }
    Ok(None)
}

/// Whether a sector of the batch at `position` is missing, so that it contains only zeros.
fn has_missing_sector(file: &File, position: u64, end: i64) -> Result<bool, QuorumError> {
    let length = file.len()?;
    let mut buffer = vec![0; HEADER_SIZE];
    let read = file.read_at(&mut buffer, position)?;
    let size = match BatchHeader::parse(&buffer[..read]) {
        Ok(header) if header.size() <= LARGEST_BATCH => header.size(),
        _ => HEADER_SIZE,
    };
    let until = (position + size as u64).min(length);
    let mut from = position;
    while from < until {
        let to = ((from / SECTOR + 1) * SECTOR).min(length);
        buffer.resize((to - from) as usize, 0);
        file.read_exact_at(&mut buffer, from)?;
        // A batch begins with its offset, whose first bytes can be zeros, and its length.
        let differs = from > position
            || buffer.len() >= 12
            || end.to_be_bytes().iter().take(buffer.len()).any(|byte| *byte != 0);
        let is_whole = to % SECTOR == 0;
        if differs && is_whole && buffer.iter().all(|byte| *byte == 0) {
            return Ok(true);
        }
        from = to;
    }
    Ok(false)
}

fn is_followed_by_intact_batch(file: &File, position: u64, end: i64) -> Result<bool, QuorumError> {
    let length = (file.len()? - position).min(SEARCH_BYTES as u64);
    let mut bytes = vec![0; length as usize];
    file.read_exact_at(&mut bytes, position)?;
    let bytes = Bytes::from(bytes);
    let is_batch_at = |from: usize| {
        let later =
            |header: &BatchHeader| header.base_offset >= end && header.size() <= LARGEST_BATCH;
        match batches(bytes.slice(from..)).next() {
            Some(Ok(batch)) => later(batch.header()) && batch.verify_crc().is_ok(),
            _ => false,
        }
    };
    Ok((1..bytes.len()).any(is_batch_at))
}
