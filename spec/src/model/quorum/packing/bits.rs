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

    /// The current position in bits.
    pub(super) fn at(&self) -> u32 {
        self.at
    }

    pub(super) fn skip(&mut self, width: u32) {
        self.at += width;
    }

    /// The bits from `start` to the current position, at most three words.
    pub(super) fn between(&self, start: u32) -> [u64; 3] {
        let (first, shift) = ((start / 64) as usize, start % 64);
        let word = |index: usize| self.words.get(index).copied().unwrap_or(0);
        std::array::from_fn(|index| {
            let from = index as u32 * 64;
            let left = (self.at - start).saturating_sub(from).min(64);
            let low = word(first + index) >> shift;
            let high = if shift == 0 { 0 } else { word(first + index + 1) << (64 - shift) };
            let all = low | high;
            if left == 64 { all } else { all & ((1 << left) - 1) }
        })
    }

    pub(super) fn put(&mut self, value: u64, width: u32) {
        debug_assert!(width == 64 || value < 1 << width, "{value} does not fit in {width} bits");
        let (word, shift) = ((self.at / 64) as usize, self.at % 64);
        self.words[word] |= value << shift;
        if shift + width > 64 {
            self.words[word + 1] |= value >> (64 - shift);
        }
        self.at += width;
    }

    pub(super) fn get(&mut self, width: u32) -> u64 {
        let (word, shift) = ((self.at / 64) as usize, self.at % 64);
        let mut value = self.words[word] >> shift;
        if shift + width > 64 {
            value |= self.words[word + 1] << (64 - shift);
        }
        self.at += width;
        value & ((1 << width) - 1)
    }
}
