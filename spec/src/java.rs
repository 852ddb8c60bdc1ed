//! The hashes on which Kafka's choice of coordinators and partitions, and the order of some of its
//! records and lists depend.

/// Returns `String.hashCode()`.
pub fn hash_code(text: &str) -> i32 {
    text.encode_utf16().fold(0, |hash: i32, unit| hash.wrapping_mul(31).wrapping_add(unit.into()))
}

/// Returns the bucket of a key in a `HashMap` to which `entries` keys were added one by one. The
/// map iterates in the order of its buckets.
pub fn hash_map_bucket(key: &str, entries: usize) -> usize {
    // A map begins with 16 buckets, and doubles them when it is more than three quarters full.
    let buckets = (entries * 4).div_ceil(3).next_power_of_two().max(16);
    let hash = hash_code(key).cast_unsigned();
    (hash ^ (hash >> 16)) as usize & (buckets - 1)
}

/// Returns `MurmurHash2` with Kafka's seed, which selects partitions.
#[inline]
pub fn murmur2(data: &[u8]) -> u32 {
    const MULTIPLIER: u32 = 0x5bd1_e995;
    let mut hash = 0x9747_b28c ^ data.len() as u32;
    let (words, rest) = data.as_chunks::<4>();
    for word in words {
        let word = u32::from_le_bytes(*word).wrapping_mul(MULTIPLIER);
        let word = (word ^ (word >> 24)).wrapping_mul(MULTIPLIER);
        hash = hash.wrapping_mul(MULTIPLIER) ^ word;
    }
    if !rest.is_empty() {
        let byte = |word: u32, byte: &u8| word << 8 | u32::from(*byte);
        hash = (hash ^ rest.iter().rev().fold(0, byte)).wrapping_mul(MULTIPLIER);
    }
    hash = (hash ^ (hash >> 13)).wrapping_mul(MULTIPLIER);
    hash ^ (hash >> 15)
}

#[cfg(all(test, not(feature = "model")))]
mod tests {
    use super::*;

    #[test]
    fn the_hash_wraps_and_counts_utf_16_units() {
        assert_eq!(hash_code(""), 0);
        assert_eq!(hash_code("polygenelubricants"), i32::MIN);
        assert_eq!(hash_code("\u{1f600}"), 0xd83d * 31 + 0xde00);
    }

    #[test]
    fn a_map_grows_with_its_thirteenth_entry() {
        // The hash of "q" is 0x71.
        assert_eq!(hash_map_bucket("q", 12), 0x01);
        assert_eq!(hash_map_bucket("q", 13), 0x11);
    }
}
