//! Traces how the checkpoint files change.

use std::collections::BTreeMap;
use std::path::Path;

use kraftig_log::checkpoint::{LOG_START, RECOVERY_POINT, REPLICATION};
use kraftig_spec::partition::trace::{Checkpoint, CheckpointEntry, CheckpointKind, TraceRecord};
use kraftig_spec::trace::Line;
use kraftig_spec::types::{DirectoryId, Offset};

use super::checkpoints::Entries;
use crate::trace::BrokerTrace;

/// Traces a write of `entries` to the file at `path`. `before` has its previous entries, unless
/// they are unknown or the write has failed.
pub(super) fn trace_checkpoint(
    trace: &BrokerTrace,
    directory: DirectoryId,
    path: &Path,
    before: Option<&Entries>,
    entries: &Entries,
) {
    let kind = match path.file_name().and_then(|name| name.to_str()) {
        Some(RECOVERY_POINT) => CheckpointKind::RecoveryPoint,
        Some(LOG_START) => CheckpointKind::LogStart,
        Some(REPLICATION) => CheckpointKind::HighWatermark,
        _ => return,
    };
    trace.write(|| {
        let has_failed = before.is_none();
        let entries = before.map_or_default(|before| changes(before, entries));
        let checkpoint = Checkpoint { directory, kind, entries, has_failed };
        Line::Partition(TraceRecord::Checkpoint(checkpoint))
    });
}

fn changes(before: &Entries, after: &Entries) -> Vec<CheckpointEntry> {
    let mut offsets = BTreeMap::<(&str, i32), [Offset; 2]>::new();
    for (index, entries) in [before, after].into_iter().enumerate() {
        for (topic, partition, offset) in entries {
            offsets.entry((&**topic, *partition)).or_default()[index] = Offset(*offset);
        }
    }
    let changed = offsets.into_iter().filter(|(_, [before, offset])| before != offset);
    changed
        .map(|((topic, partition), [before, offset])| CheckpointEntry {
            topic: topic.to_owned(),
            partition,
            before,
            offset,
        })
        .collect()
}
