//! Kafka's default partitioner: records with the same key belong to the same partition, and others
//! are distributed evenly.

use std::hash::{BuildHasher, Hasher};

use kraftig_host::hash::RandomState;
use kraftig_spec::java::murmur2;

/// Returns the partition of a key.
pub(super) fn partition_of(key: &[u8], partitions: usize) -> usize {
    (murmur2(key) & 0x7fff_ffff) as usize % partitions
}

/// The partition for records without a key. It changes after `batch.size` bytes, so that batches
/// become full (KIP-794).
#[derive(Debug, Default)]
pub(super) struct Sticky {
    partition: Option<usize>,
    /// The bytes that the partition has received since it was selected.
    bytes: usize,
}

impl Sticky {
    /// Returns the partition for a record, and the previous partition if it has changed.
    pub(super) fn next(
        &mut self,
        size: usize,
        batch_size: usize,
        available: &[usize],
    ) -> (usize, Option<usize>) {
        let current = self.partition.filter(|_| self.bytes + size <= batch_size);
        if let Some(partition) = current {
            self.bytes += size;
            return (partition, None);
        }
        let random = RandomState::default().build_hasher().finish() as usize;
        let partition = available.get(random % available.len().max(1)).copied().unwrap_or_default();
        let previous = self.partition.replace(partition);
        self.bytes = size;
        (partition, previous.filter(|previous| *previous != partition))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The values are those of the tests of Kafka's `Utils.murmur2`.
    #[test]
    fn hashes_are_those_of_kafka() {
        for (text, hash) in [
            ("21", -973_932_308),
            ("foobar", -790_332_482),
            ("a-little-bit-long-string", -985_981_536),
            ("a-little-bit-longer-string", -1_486_304_829),
            ("lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8", -58_897_971),
            ("abc", 479_470_107),
        ] {
            assert_eq!(murmur2(text.as_bytes()) as i32, hash, "{text}");
        }
    }

    #[test]
    fn a_partition_receives_a_batch_before_the_next_one() {
        let mut sticky = Sticky::default();
        let (first, previous) = sticky.next(60, 100, &[2]);
        assert_eq!((first, previous), (2, None));
        assert_eq!(sticky.next(40, 100, &[5]), (2, None));
        assert_eq!(sticky.next(40, 100, &[5]), (5, Some(2)));
    }
}
