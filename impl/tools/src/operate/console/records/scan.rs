//! Decides which offsets of a partition are fetched, to read it forward or backward.
//!
//! Kafka only reads forward. A backward scan therefore reads windows of offsets, the newest first.
//! The first window has one offset, because records may be large. Each further one is twice as
//! wide, which also crosses the gaps of a compacted log in a few steps. A search reads
//! many records for each that it adds, and so has [other windows](Scan::fit_window).

use std::collections::VecDeque;
use std::ops::Range;

/// The factor by which the windows of a search grow.
const SEARCH_GROWTH: i64 = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Direction {
    Forward,
    Backward,
}

/// A record with the fields that determine its place in the list.
pub(super) struct Row<T> {
    pub(super) offset: i64,
    pub(super) timestamp: i64,
    pub(super) record: T,
}

/// The progress of reading a range of offsets.
pub(super) struct Scan<T> {
    direction: Direction,
    /// The offsets of the current window that have not been fetched.
    window: Range<i64>,
    /// The offsets before the current window. Empty in a forward scan.
    earlier: Range<i64>,
    /// The width of the next window.
    width: i64,
    /// Whether the current window has had a record.
    has_records: bool,
    /// Whether [`Self::fit_window`] has set the width.
    is_search: bool,
    /// The fetched records that have not been taken, by offset.
    rows: VecDeque<Row<T>>,
}

impl<T> Scan<T> {
    pub(super) fn new(offsets: Range<i64>, direction: Direction) -> Self {
        let (window, earlier) = match direction {
            Direction::Forward => (offsets, 0..0),
            Direction::Backward => (0..0, offsets),
        };
        Self {
            direction,
            window,
            earlier,
            width: 1,
            has_records: false,
            is_search: false,
            rows: VecDeque::new(),
        }
    }

    /// Returns the offset to fetch, if the next record is unknown. `needed` is the maximum number
    /// of records that are still taken.
    pub(super) fn next_fetch(&mut self, needed: usize) -> Option<i64> {
        if self.peek().is_some() {
            return None;
        }
        if self.window.is_empty() && !self.earlier.is_empty() {
            let is_dense = self.has_records && !self.is_search;
            let width = if is_dense { self.width.min(needed as i64) } else { self.width };
            let start = self.earlier.end.saturating_sub(width).max(self.earlier.start);
            self.window = start..self.earlier.end;
            self.earlier.end = start;
            self.width = width.saturating_mul(2);
            self.has_records = false;
        }
        (!self.window.is_empty()).then_some(self.window.start)
    }

    /// Adapts the windows of a backward search to a Fetch response that starts at `base_offset`.
    ///
    /// A window is extended to the start of its first batch, so that no batch is read twice.
    /// Windows grow only until one needs several fetches, because the next request of the page
    /// repeats an unfinished window.
    pub(super) fn fit_window(&mut self, base_offset: i64) {
        if self.earlier.is_empty() {
            return;
        }
        let is_first_fetch = self.window.start == self.earlier.end;
        if is_first_fetch {
            self.window.start = base_offset.clamp(self.earlier.start, self.earlier.end);
            self.earlier.end = self.window.start;
        }
        let growth = if is_first_fetch { SEARCH_GROWTH } else { 1 };
        self.width = (self.window.end - self.earlier.end).saturating_mul(growth);
        self.is_search = true;
    }

    /// Returns the offsets whose records may be added. It is empty if no more are needed.
    pub(super) fn wanted(&self, needed: usize) -> Range<i64> {
        let is_full = self.direction == Direction::Forward && self.rows.len() >= needed;
        if is_full { 0..0 } else { self.window.clone() }
    }

    /// Adds a record at one of the wanted offsets.
    pub(super) fn add(&mut self, row: Row<T>, needed: usize) {
        self.window.start = row.offset + 1;
        self.has_records = true;
        self.rows.push_back(row);
        if self.rows.len() > needed
            && let Some(oldest) = self.rows.pop_front()
        {
            self.earlier.end = oldest.offset + 1;
        }
    }

    /// Skips the offsets of the window before `offset`, which have no further records.
    pub(super) fn skip_to(&mut self, offset: i64) {
        self.window.start = offset.max(self.window.start).min(self.window.end);
    }

    /// Returns the rank of the next record among those of other partitions. The lowest is first.
    pub(super) fn rank(&self) -> Option<i64> {
        self.peek().map(|row| match self.direction {
            Direction::Forward => row.timestamp,
            Direction::Backward => row.timestamp.saturating_neg(),
        })
    }

    fn peek(&self) -> Option<&Row<T>> {
        match self.direction {
            Direction::Forward => self.rows.front(),
            Direction::Backward => self.rows.back().filter(|_| self.window.is_empty()),
        }
    }

    /// Removes the next record, if it is known.
    pub(super) fn take(&mut self) -> Option<T> {
        self.peek()?;
        let row = match self.direction {
            Direction::Forward => self.rows.pop_front(),
            Direction::Backward => self.rows.pop_back(),
        };
        row.map(|row| row.record)
    }

    /// Returns the boundary between the records that have been taken and the others.
    pub(super) fn position(&self) -> i64 {
        match (self.direction, self.peek()) {
            (Direction::Forward, Some(row)) => row.offset,
            (Direction::Forward, None) => self.window.start,
            (Direction::Backward, Some(row)) => row.offset + 1,
            (Direction::Backward, None) if self.window.is_empty() => self.earlier.end,
            (Direction::Backward, None) => self.window.end,
        }
    }

    /// Returns the number of offsets beyond the [position](Self::position).
    pub(super) fn remaining(&self) -> i64 {
        match self.direction {
            Direction::Forward => self.window.end - self.position(),
            Direction::Backward => self.position() - self.earlier.start,
        }
    }

    pub(super) fn has_more(&self) -> bool {
        !(self.rows.is_empty() && self.window.is_empty() && self.earlier.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads a log in pages of `size` records, with three records for each fetch. Returns their
    /// offsets, and the number of fetches.
    fn read(log: &[i64], end: i64, direction: Direction, size: usize) -> (Vec<i64>, usize) {
        let (mut offsets, mut taken, mut fetches) = (0..end, Vec::new(), 0);
        loop {
            let mut scan = Scan::new(offsets.clone(), direction);
            for needed in (1..=size).rev() {
                while let Some(from) = scan.next_fetch(needed) {
                    fetches += 1;
                    let batch: Vec<i64> =
                        log.iter().copied().filter(|offset| *offset >= from).take(3).collect();
                    for &offset in &batch {
                        if scan.wanted(needed).contains(&offset) {
                            scan.add(Row { offset, timestamp: 0, record: offset }, needed);
                        }
                    }
                    if !scan.wanted(needed).is_empty() {
                        scan.skip_to(batch.last().map_or(end, |last| last + 1));
                    }
                }
                taken.extend(scan.take());
            }
            match direction {
                _ if !scan.has_more() => return (taken, fetches),
                Direction::Forward => offsets.start = scan.position(),
                Direction::Backward => offsets.end = scan.position(),
            }
        }
    }

    #[test]
    fn pages_contain_each_record_once() {
        for present in 0..1 << 10 {
            let log: Vec<i64> = (0..10).filter(|offset| (present >> offset) & 1 == 1).collect();
            let reversed: Vec<i64> = log.iter().copied().rev().collect();
            for size in [1, 2, 5] {
                assert_eq!(read(&log, 10, Direction::Forward, size).0, log);
                assert_eq!(read(&log, 10, Direction::Backward, size).0, reversed);
            }
        }
    }

    /// Searches a log backward for multiples of `step`, in requests of at most `max_fetches`
    /// fetches. Each fetch returns one batch of 100 records. Returns the matches, and the number of
    /// fetches.
    fn search(end: i64, step: i64, max_fetches: usize) -> (Vec<i64>, usize) {
        let (mut offsets, mut taken, mut fetches) = (0..end, Vec::new(), 0);
        while !offsets.is_empty() {
            let mut scan = Scan::new(offsets.clone(), Direction::Backward);
            let limit = fetches + max_fetches;
            for needed in (1..=50).rev() {
                while let Some(from) = scan.next_fetch(needed).filter(|_| fetches < limit) {
                    fetches += 1;
                    let base_offset = from - from % 100;
                    scan.fit_window(base_offset);
                    for offset in base_offset..base_offset + 100 {
                        if offset % step == 0 && scan.wanted(needed).contains(&offset) {
                            scan.add(Row { offset, timestamp: 0, record: offset }, needed);
                        }
                    }
                    scan.skip_to(base_offset + 100);
                }
                taken.extend(scan.take());
            }
            assert!(scan.position() < offsets.end, "a request has made no progress");
            assert_eq!(scan.remaining(), scan.position());
            offsets.end = scan.position();
        }
        (taken, fetches)
    }

    #[test]
    fn an_interrupted_search_finds_each_match_once() {
        for step in [1, 7, 150, 5000] {
            let expected: Vec<i64> = (0..2345).rev().filter(|offset| offset % step == 0).collect();
            for max_fetches in [1, 2, 3, 7, 100] {
                assert_eq!(search(2345, step, max_fetches).0, expected, "{step} {max_fetches}");
            }
        }
    }

    #[test]
    fn a_search_fetches_each_batch_once() {
        assert_eq!(search(10_000, 333, 1000).1, 100);
    }

    #[test]
    fn a_large_gap_needs_few_fetches() {
        let (taken, fetches) = read(&[3, 4, 1 << 40], (1 << 40) + 1, Direction::Backward, 50);
        assert_eq!(taken, [1 << 40, 4, 3]);
        assert!(fetches < 50, "{fetches}");
    }
}
