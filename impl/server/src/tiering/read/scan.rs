//! Finds and verifies the batches in the bytes of a remote segment.
//!
//! No checksum covers the base offset of a batch. So a batch is accepted only if its offsets lie
//! between those of the batches before and after it.

use std::ops::Range;

use bytes::Bytes;
use kraftig_spec::tiering::RemoteSegment;
use kraftig_wire::batch::{BatchHeader, HEADER_SIZE, StoredHeader};

/// Size of the base offset at the start of a batch in bytes.
const OFFSET_BYTES: usize = 8;

/// A pass over some offsets of a segment.
pub(super) struct Scanner<'a> {
    segment: &'a RemoteSegment,
    /// The offsets whose batches have not been returned yet.
    pub(super) offsets: Range<i64>,
    /// The position of the next batch.
    pub(super) position: u64,
    /// The minimum base offset of that batch.
    next_offset: i64,
    /// Whether the position is from an index, and no batch has confirmed it yet. The batch there
    /// must end before `offsets`, because the one before it is unknown.
    pub(super) is_unconfirmed: bool,
    /// The number of bytes that the next batch needs, as far as it is known.
    pub(super) needed_bytes: usize,
}

/// Consecutive batches.
#[derive(Debug, Default)]
pub(super) struct Batches {
    pub(super) bytes: Bytes,
    /// The offset and the position in `bytes` after each batch.
    pub(super) ends: Vec<(i64, usize)>,
    pub(super) has_transactions: bool,
    /// The largest timestamp of the batches that begin within the requested offsets.
    pub(super) newest_ms: Option<i64>,
}

impl<'a> Scanner<'a> {
    /// Begins at the start of the segment.
    pub(super) fn new(segment: &'a RemoteSegment, offsets: Range<i64>) -> Self {
        let next_offset = segment.offsets.start.0;
        Self { segment, offsets, position: 0, next_offset, is_unconfirmed: false, needed_bytes: 0 }
    }

    /// Begins at the position at which the batches before the offsets end.
    pub(super) fn continuing(self, position: u64) -> Self {
        Self { position, next_offset: self.offsets.start, ..self }
    }

    /// Begins at the position that an index has for an earlier offset.
    pub(super) fn indexed(self, position: u64) -> Self {
        let is_inside = (1..self.segment.size).contains(&position);
        if is_inside { Self { position, is_unconfirmed: true, ..self } } else { self }
    }

    /// Returns the number of bytes from the position to the end of the segment.
    pub(super) fn remaining_bytes(&self) -> usize {
        usize::try_from(self.segment.size.saturating_sub(self.position)).unwrap_or(usize::MAX)
    }

    /// Advances over `bytes`, which begin at the position, and returns the requested batches among
    /// them. It stops before damage, and fails if it has found no batch until then.
    pub(super) fn scan(&mut self, bytes: &Bytes) -> Result<Batches, String> {
        let (mut found, mut from, mut to) = (Batches::default(), 0, 0);
        while !self.offsets.is_empty() {
            if self.remaining_bytes() == 0 {
                self.offsets.start = self.offsets.end;
                break;
            }
            let header = match self.verify(&bytes[to..]) {
                Ok(Some(header)) => header,
                Err(problem) if found.ends.is_empty() => {
                    return Err(format!("at position {}, {problem}", self.position));
                }
                Ok(None) | Err(_) => break,
            };
            if first_offset(&header) >= self.offsets.end {
                self.offsets.start = self.offsets.end;
                break;
            }
            to += header.size();
            self.position += header.size() as u64;
            (self.next_offset, self.is_unconfirmed) = (header.next_offset(), false);
            self.needed_bytes = 0;
            if self.next_offset <= self.offsets.start {
                from = to;
                continue;
            }
            if first_offset(&header) >= self.offsets.start {
                found.newest_ms = found.newest_ms.max(Some(header.max_timestamp()));
            }
            found.has_transactions |= header.batch().is_some_and(BatchHeader::is_transactional);
            found.ends.push((self.next_offset, to - from));
            self.offsets.start = self.next_offset;
        }
        found.bytes = bytes.slice(from..to);
        Ok(found)
    }

    /// Verifies the batch at the position. Returns `None` if that needs more bytes.
    fn verify(&mut self, bytes: &[u8]) -> Result<Option<StoredHeader>, String> {
        let remaining = self.remaining_bytes();
        if bytes.len() < HEADER_SIZE.min(remaining) {
            return Ok(None);
        }
        let header = StoredHeader::parse(bytes).map_err(|error| error.to_string())?;
        let size = header.size();
        if size > remaining {
            return Err(format!("a batch of {size} bytes exceeds the segment"));
        }
        self.needed_bytes = remaining.min(size + OFFSET_BYTES);
        if bytes.len() < self.needed_bytes {
            return Ok(None);
        }
        header.verify_crc(bytes).map_err(|error| error.to_string())?;
        let following = bytes[size..].first_chunk().map(|offset| i64::from_be_bytes(*offset));
        let (first, next) = (first_offset(&header), header.next_offset());
        let is_requested = next > self.offsets.start && first < self.offsets.end;
        let end = if is_requested { self.offsets.end } else { self.segment.offsets.end.0 };
        if first < self.next_offset
            || next <= first
            || next > end.min(following.unwrap_or(i64::MAX))
            || self.is_unconfirmed && next > self.offsets.start
        {
            return Err(format!("a batch with the offset {first} is out of order"));
        }
        let expected = self.segment.epochs.iter().rfind(|(_, start)| *start < next);
        if is_requested
            && let Some((batch, (epoch, _))) = header.batch().zip(expected)
            && batch.leader_epoch != *epoch
        {
            return Err(format!(
                "a batch has leader epoch {} instead of {epoch}",
                batch.leader_epoch
            ));
        }
        Ok(Some(header))
    }
}

/// Messages of magic 0 and 1 have only their last offset.
fn first_offset(header: &StoredHeader) -> i64 {
    header.batch().map_or(header.last_offset(), |batch| batch.base_offset)
}

#[cfg(test)]
mod tests {
    use kraftig_spec::tiering::{SegmentId, SegmentState};
    use kraftig_spec::types::{Offset, Uuid};
    use kraftig_wire::batch::BatchBuilder;

    use super::*;

    /// Returns a segment with a batch of two records at each base offset, and the size of a batch.
    fn segment(bases: &[i64], end: i64) -> (RemoteSegment, Bytes, usize) {
        let mut bytes = Vec::new();
        for base in bases {
            let mut batch = BatchBuilder::new(*base, 3, 1000);
            for _ in 0..2 {
                batch.push(None, Some(b"value"));
            }
            bytes.extend_from_slice(&batch.build());
        }
        let segment = RemoteSegment {
            id: SegmentId(Uuid([1; 16])),
            state: SegmentState::CopyFinished,
            offsets: Offset(bases[0])..Offset(end),
            epochs: vec![(3, bases[0])],
            size: bytes.len() as u64,
            newest_ms: 1000,
            has_aborted: false,
            metadata_end: None,
            custom: None,
        };
        let size = bytes.len() / bases.len();
        (segment, bytes.into(), size)
    }

    /// Scans in reads of `chunk` bytes. Returns the batches, and whether there was no damage.
    fn scan(mut scanner: Scanner<'_>, bytes: &Bytes, chunk: usize) -> (Vec<u8>, bool) {
        let mut all = Vec::new();
        while !scanner.offsets.is_empty() {
            let from = scanner.position as usize;
            let len = chunk.max(scanner.needed_bytes).min(scanner.remaining_bytes());
            let Ok(found) = scanner.scan(&bytes.slice(from..from + len)) else {
                return (all, false);
            };
            all.extend_from_slice(&found.bytes);
        }
        (all, true)
    }

    #[test]
    fn the_batches_of_the_offsets_are_found_with_reads_of_any_size() {
        let (segment, bytes, size) = segment(&[10, 12, 20, 22], 30);
        for (offsets, first, end) in
            [(10..30, 0, 4), (13..22, 1, 3), (14..20, 0, 0), (24..30, 0, 0)]
        {
            for chunk in HEADER_SIZE..=bytes.len() {
                let found = scan(Scanner::new(&segment, offsets.clone()), &bytes, chunk);
                assert_eq!(found, (bytes[first * size..end * size].to_vec(), true), "{offsets:?}");
            }
        }
    }

    #[test]
    fn no_flipped_bit_changes_or_hides_a_record() {
        let (segment, bytes, size) = segment(&[10, 12, 14, 16, 18], 20);
        let expected = &bytes[2 * size..4 * size];
        for bit in 0..8 * bytes.len() {
            let mut damaged = bytes.to_vec();
            damaged[bit / 8] ^= 1 << (bit % 8);
            let damaged = Bytes::from(damaged);
            let new = || Scanner::new(&segment, 14..18);
            for scanner in [new(), new().indexed(size as u64), new().continuing(2 * size as u64)] {
                let (found, is_complete) = scan(scanner, &damaged, size + 20);
                assert!(expected.starts_with(&found), "bit {bit}");
                assert!(!is_complete || found == expected, "bit {bit}");
            }
        }
    }

    #[test]
    fn a_position_from_an_index_must_be_that_of_an_earlier_batch() {
        let (segment, bytes, size) = segment(&[10, 12, 14, 16], 18);
        for (position, is_valid) in
            [(size, true), (size + 1, false), (2 * size, false), (4 * size, true)]
        {
            let scanner = Scanner::new(&segment, 14..18).indexed(position as u64);
            let expected = if is_valid { bytes[2 * size..].to_vec() } else { Vec::new() };
            assert_eq!(scan(scanner, &bytes, bytes.len()), (expected, is_valid), "{position}");
        }
    }
}
