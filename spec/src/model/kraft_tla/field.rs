//! Bit fields of a word.

/// A bit field: its lowest bit and its width.
#[derive(Clone, Copy)]
pub(super) struct Field {
    at: u32,
    width: u32,
}

impl Field {
    pub(super) const fn new(at: u32, width: u32) -> Self {
        Self { at, width }
    }

    pub(super) const fn get(self, word: u64) -> u64 {
        (word >> self.at) & ((1 << self.width) - 1)
    }

    /// Returns `word` with the field set to `value`.
    pub(super) const fn set(self, word: u64, value: u64) -> u64 {
        debug_assert!(value < 1 << self.width);
        (word & !self.mask()) | (value << self.at)
    }

    pub(super) const fn width(self) -> u32 {
        self.width
    }

    /// The mask of all bits of the field.
    pub(super) const fn mask(self) -> u64 {
        ((1 << self.width) - 1) << self.at
    }

    /// The mask of the bits that numbers up to `max` need.
    pub(super) const fn used(self, max: u64) -> u64 {
        ((1 << bits(max)) - 1) << self.at
    }
}

/// The number of bits that numbers up to `max` need.
pub(super) const fn bits(max: u64) -> u32 {
    64 - max.leading_zeros()
}
