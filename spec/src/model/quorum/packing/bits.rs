//! Bit fields in an array of words.

/// A sequence of bit fields that is written or read in order.
pub(super) struct Bits<const N: usize> {
    words: [u64; N],
    at: u32,
}

impl<const N: usize> Default for Bits<N> {
    fn default() -> Self {
        Self::of([0; N])
    }
}

impl<const N: usize> Bits<N> {
    /// Creates a reader at the first field.
    pub(super) fn of(words: [u64; N]) -> Self {
        Self { words, at: 0 }
    }

    pub(super) fn words(self) -> [u64; N] {
        self.words
    }

    /// Writes a field. Whether it crosses the end of a word is unpredictable, so the next word is
    /// always written too.
    #[inline]
    pub(super) fn put(&mut self, value: u64, width: u32) {
        debug_assert!(width == 64 || value < 1 << width, "{value} does not fit in {width} bits");
        let word = (self.at / 64) as usize;
        let shifted = u128::from(value) << (self.at % 64);
        let (low, high) = (shifted as u64, (shifted >> 64) as u64);
        self.words[word] |= low;
        match self.words.get_mut(word + 1) {
            Some(next) => *next |= high,
            None => assert!(high == 0, "the fields exceed the last word"),
        }
        self.at += width;
    }

    /// Reads a field of less than 64 bits.
    #[inline]
    pub(super) fn get(&mut self, width: u32) -> u64 {
        let first = (self.at / 64) as usize;
        let word = |index: usize| u128::from(self.words.get(index).copied().unwrap_or(0));
        let value = ((word(first) | word(first + 1) << 64) >> (self.at % 64)) as u64;
        self.at += width;
        value & ((1 << width) - 1)
    }
}
