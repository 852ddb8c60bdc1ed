//! The position in a partition, with the leader epochs that reveal a truncated log (KIP-320).

/// An unknown leader epoch.
pub(super) const NO_EPOCH: i32 = -1;

/// An offset and a leader epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct EpochOffset {
    pub(super) offset: i64,
    pub(super) epoch: i32,
}

/// How far a partition has been read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Position {
    /// Where the consumer has started.
    start: EpochOffset,
    /// Each epoch of the fetched records, and its first offset.
    epochs: Vec<EpochOffset>,
    /// The offset after the last batch that the application has received.
    pub(super) returned: i64,
    fetched: i64,
}

impl Position {
    pub(super) fn new(start: EpochOffset) -> Self {
        Self { start, epochs: Vec::new(), returned: start.offset, fetched: start.offset }
    }

    /// Returns a position that cannot be validated before its first record.
    pub(super) fn without_epoch(offset: i64) -> Self {
        Self::new(EpochOffset { offset, epoch: NO_EPOCH })
    }

    /// Returns the offset to commit, with the epoch of the record before it.
    pub(super) fn next_to_return(&self) -> EpochOffset {
        self.with_epoch(self.returned)
    }

    /// Returns the offset to fetch, with the epoch of the record before it.
    pub(super) fn next_to_fetch(&self) -> EpochOffset {
        self.with_epoch(self.fetched)
    }

    fn with_epoch(&self, offset: i64) -> EpochOffset {
        let last = self.epochs.iter().rfind(|first| first.offset < offset);
        EpochOffset { offset, epoch: last.unwrap_or(&self.start).epoch }
    }

    /// Adds a fetched batch.
    pub(super) fn advance(&mut self, epoch: i32, next_offset: i64) {
        if next_offset <= self.fetched {
            return;
        }
        if self.epochs.last().is_none_or(|last| last.epoch != epoch) {
            self.epochs.push(EpochOffset { offset: self.fetched, epoch });
        }
        self.fetched = next_offset;
    }

    pub(super) fn seek(&mut self, offset: i64) {
        if (self.start.offset..=self.fetched).contains(&offset) {
            self.epochs.retain(|first| first.offset < offset);
            (self.returned, self.fetched) = (offset, offset);
        } else {
            *self = Self::without_epoch(offset);
        }
    }

    /// Goes back to the last offset up to which the leader's log can match the fetched records.
    /// `end` is the leader's last epoch that is not after that of the position, and its end offset.
    /// Returns whether the position has changed. If so, it must be validated again.
    pub(super) fn truncate(&mut self, end: EpochOffset) -> bool {
        // A log without epochs cannot be compared.
        if end.offset < 0 || end.epoch < 0 {
            return false;
        }
        // The leader has no record of the later epochs, even if its own epoch ends after them.
        let later = self.epochs.iter().find(|first| first.epoch > end.epoch);
        let common = later.map_or(end.offset, |first| first.offset.min(end.offset));
        if common >= self.fetched {
            return false;
        }
        if common < self.start.offset {
            *self = Self::new(end);
        } else {
            self.seek(common);
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(offset: i64, epoch: i32) -> EpochOffset {
        EpochOffset { offset, epoch }
    }

    /// Has read offsets 2 to 4 in epoch 1, and 5 to 9 in epoch 3.
    fn position() -> Position {
        let mut position = Position::new(at(2, 1));
        position.advance(1, 5);
        position.advance(3, 7);
        position.advance(3, 10);
        position
    }

    #[test]
    fn an_offset_has_the_epoch_of_the_record_before_it() {
        let mut position = position();
        assert_eq!((position.next_to_return(), position.next_to_fetch()), (at(2, 1), at(10, 3)));
        for (offset, epoch) in [(6, 3), (5, 1), (2, 1), (1, NO_EPOCH), (20, NO_EPOCH)] {
            position.seek(offset);
            assert_eq!(position.next_to_return(), at(offset, epoch));
            assert_eq!(position.next_to_fetch(), at(offset, epoch));
        }
    }

    #[test]
    fn the_position_goes_back_to_where_the_logs_diverge() {
        for (leader, expected) in [
            (at(10, 3), at(10, 3)),
            (at(15, 3), at(10, 3)),
            (at(-1, -1), at(10, 3)),
            (at(8, 3), at(8, 3)),
            (at(4, 1), at(4, 1)),
            // The leader has other records at the offsets of epoch 3.
            (at(8, 1), at(5, 1)),
            (at(15, 2), at(5, 1)),
            (at(1, 0), at(1, 0)),
        ] {
            let mut position = position();
            assert_eq!(position.truncate(leader), expected.offset < 10, "{leader:?}");
            assert_eq!(position.next_to_fetch(), expected, "{leader:?}");
        }
    }
}
