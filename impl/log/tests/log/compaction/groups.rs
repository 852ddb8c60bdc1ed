//! Tests which segments a compaction merges.

use std::ops::Range;

use super::*;
use crate::common::FIRST;

/// Returns the offsets of the segments that a compaction makes of four equal ones with four offsets
/// each. `limit` sets a limit from the size of their files with this extension.
fn merged(
    index_interval_bytes: u32,
    extension: &str,
    limit: impl Fn(&mut LogConfig, u32),
) -> Vec<Range<i64>> {
    let mut config = LogConfig { segment_ms: 10, index_interval_bytes, ..small() };
    let replica = Replica::new(config.clone());
    let mut log = replica.create();
    for offset in 0..=16 {
        append(&mut log, 100 + offset / 4 * 100, &[(&format!("{offset:02}"), Some("1"))]);
    }
    log.flush(0).unwrap();
    config.segment_bytes = 1 << 20;
    let size = fs::metadata(replica.file(&format!("{FIRST}.{extension}"))).unwrap().len();
    limit(&mut config, size as u32);
    log.set_config(Arc::new(config));
    let dirty = log.dirty(None, log.end_offset(), &CONFIG, 1000).unwrap();
    let mut compaction = log.compaction(&dirty, &CONFIG, RESOURCES, 1000).unwrap();
    let new = std::iter::from_fn(|| compaction.next_segment(&mut |_| true).unwrap());
    new.map(|new| new.offsets()).collect()
}

#[test]
fn segments_are_merged_while_their_batches_and_each_of_their_indexes_fit() {
    let pairs = [0..8, 8..16];
    assert_eq!(merged(1, "log", |config, size| config.segment_bytes = 2 * size), pairs);
    // The offset index is the larger one with the first interval, and empty with the second.
    for (interval, extension) in [(1, "index"), (4096, "timeindex")] {
        let found = merged(interval, extension, |config, size| config.index_bytes = 2 * size);
        assert_eq!(found, pairs, "{extension}");
    }
}
