//! The steps of runs: fixed ones and random ones.

#[derive(Clone, Copy, Debug)]
pub(crate) enum Step {
    /// Append this number of batches in one write.
    Append(usize),
    Flush,
    /// Start the next leader epoch.
    NextEpoch,
    /// Start with the first leader epoch again, as if the metadata log had been restored from a
    /// backup.
    FirstEpoch,
    /// Truncate this number of batches.
    Truncate(usize),
    /// Increase the log start offset by this number of batches.
    AdvanceStart(usize),
    /// Apply retention that keeps this number of batches, as far as complete segments can be
    /// deleted.
    Expire(usize),
    /// Increase the log start offset of the metadata log by this number of batches, after a
    /// snapshot.
    Clean(usize),
    /// Replace the metadata log by a snapshot whose end is this number of offsets later.
    Replace(i64),
    /// Write the recovery point and the log start offset.
    Checkpoint,
    /// Write `quorum-state`.
    WriteVote,
    /// Shut down cleanly and restart.
    Restart,
}

/// A run with all kinds of steps.
pub(crate) const PARTITION: &[Step] = &[
    Step::Append(1),
    Step::Flush,
    Step::Append(2),
    Step::Append(1),
    Step::Checkpoint,
    Step::Flush,
    Step::WriteVote,
    Step::NextEpoch,
    Step::Append(3),
    Step::Append(3),
    Step::Flush,
    Step::Checkpoint,
    Step::Append(4),
    Step::Append(2),
    Step::Truncate(3),
    Step::NextEpoch,
    Step::Append(1),
    Step::Flush,
    Step::WriteVote,
    Step::FirstEpoch,
    Step::Append(3),
    Step::AdvanceStart(6),
    Step::Append(3),
    Step::Checkpoint,
    Step::Restart,
    Step::Append(3),
    Step::Flush,
    Step::Truncate(9),
    Step::Append(2),
    Step::Restart,
    Step::NextEpoch,
    Step::Append(2),
];

/// Short runs for specific edge cases.
pub(crate) const SHORT: &[&[Step]] = &[
    // The second segment is created before the first flush.
    &[Step::Append(4), Step::Append(4), Step::Append(4), Step::Append(4), Step::Flush],
    // The new log start offset is beyond the recovery point.
    &[
        Step::Append(1),
        Step::Flush,
        Step::Append(3),
        Step::AdvanceStart(3),
        Step::Checkpoint,
        Step::Append(1),
    ],
    // More than a segment is appended after a truncation, below the previous recovery point.
    &[
        Step::Append(12),
        Step::Append(12),
        Step::Flush,
        Step::Checkpoint,
        Step::Truncate(23),
        Step::Append(6),
        Step::Append(5),
        Step::Append(4),
    ],
    // A clean shutdown with nothing to flush but file names.
    &[Step::Append(1), Step::Truncate(1), Step::Restart, Step::Append(1), Step::Flush],
    // Retention deletes all flushed records and some that are not flushed.
    &[Step::Append(3), Step::Flush, Step::Expire(0), Step::Append(1), Step::Flush],
    &[Step::Append(3), Step::Flush, Step::Append(3), Step::Expire(0), Step::Checkpoint],
    // Retention creates a new segment when everything is flushed.
    &[Step::Append(3), Step::Flush, Step::Expire(0), Step::Restart, Step::Append(1), Step::Flush],
];

pub(crate) fn for_metadata(steps: &[Step]) -> Vec<Step> {
    let kept = |step: &Step| match *step {
        Step::AdvanceStart(count) => Some(Step::Clean(count)),
        Step::Checkpoint | Step::Expire(_) | Step::FirstEpoch => None,
        step => Some(step),
    };
    steps.iter().filter_map(kept).collect()
}

/// Operations that only exist for the metadata log, in addition to its snapshots.
pub(crate) const METADATA: &[Step] = &[
    Step::Append(4),
    Step::Append(4),
    Step::NextEpoch,
    Step::Append(4),
    Step::Append(4),
    Step::Append(4),
    Step::Flush,
    Step::Clean(13),
    Step::Append(2),
    Step::Restart,
    Step::Truncate(3),
    Step::NextEpoch,
    Step::Append(4),
    Step::Append(4),
    Step::Clean(5),
    Step::Append(1),
    Step::Replace(7),
    Step::Restart,
    Step::NextEpoch,
    Step::Append(3),
    Step::Flush,
    Step::Append(3),
    Step::Append(3),
    Step::Append(3),
    Step::Replace(0),
    Step::Append(1),
    Step::Flush,
    Step::Clean(1),
    Step::Append(1),
];

/// Returns the steps of a random run.
pub(crate) fn random_steps(seed: u64, count: usize) -> Vec<Step> {
    let mut random = seed;
    let mut below = |bound: u64| {
        random =
            random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        ((random >> 33) % bound) as usize
    };
    let mut steps = Vec::new();
    for _ in 0..count {
        steps.push(match below(22) {
            0..8 => Step::Append(1 + below(4)),
            8..12 => Step::Flush,
            12 => Step::NextEpoch,
            13 | 14 => Step::Truncate(1 + below(8)),
            15 => Step::AdvanceStart(1 + below(5)),
            16 => Step::Checkpoint,
            17 | 18 => Step::WriteVote,
            19 => Step::Expire(below(6)),
            20 => Step::FirstEpoch,
            _ => Step::Restart,
        });
    }
    steps
}
