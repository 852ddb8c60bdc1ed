//! Sets of offsets whose size does not depend on the length of a log.

use std::ops::Not;

/// A union of ranges of offsets, the last of which may have no end.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Offsets {
    has_zero: bool,
    /// The further offsets at which a range or a gap begins, in ascending order.
    borders: Vec<usize>,
}

impl Offsets {
    /// All offsets, or none.
    pub(super) fn all_if(holds: bool) -> Self {
        Self { has_zero: holds, borders: Vec::new() }
    }

    pub(super) fn below(end: usize) -> Self {
        if end == 0 { Self::all_if(false) } else { Self { has_zero: true, borders: vec![end] } }
    }

    pub(super) fn only(offset: usize) -> Self {
        Self::below(offset + 1).and(!Self::below(offset))
    }

    pub(super) fn contains(&self, offset: usize) -> bool {
        let crossed = self.borders.partition_point(|border| *border <= offset);
        self.has_zero == crossed.is_multiple_of(2)
    }

    pub(super) fn is_all(&self) -> bool {
        self.has_zero && self.borders.is_empty()
    }

    pub(super) fn is_empty(&self) -> bool {
        !self.has_zero && self.borders.is_empty()
    }

    /// The intersection.
    pub(super) fn and(self, other: Self) -> Self {
        if self.is_all() || other.is_empty() {
            return other;
        }
        if other.is_all() {
            return self;
        }
        let contains = |offset: usize| self.contains(offset) && other.contains(offset);
        let mut borders = [&self.borders[..], &other.borders].concat();
        borders.sort_unstable();
        borders.dedup();
        borders.retain(|border| contains(*border) != contains(border - 1));
        Self { has_zero: contains(0), borders }
    }

    /// The union.
    pub(super) fn or(self, other: Self) -> Self {
        !(!self).and(!other)
    }
}

impl Not for Offsets {
    type Output = Self;

    fn not(self) -> Self {
        Self { has_zero: !self.has_zero, ..self }
    }
}
