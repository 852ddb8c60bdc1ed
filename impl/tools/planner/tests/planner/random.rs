//! Random numbers from a seed. The benchmark uses them too.

/// The generator `SplitMix64`.
pub(crate) struct Random(pub(crate) u64);

impl Random {
    pub(crate) fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((mixed ^ (mixed >> 31)) % end as u64) as usize
    }

    /// Returns `count` different ids below `end`.
    pub(crate) fn ids(&mut self, count: usize, end: usize) -> Vec<i32> {
        let mut ids = Vec::new();
        while ids.len() < count {
            let id = self.below(end) as i32;
            if !ids.contains(&id) {
                ids.push(id);
            }
        }
        ids
    }
}
