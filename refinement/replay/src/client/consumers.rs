//! Checks that a response lets a consumer advance, and makes it skip no record.

use std::ops::Range;

use kraftig_spec::partition::client_trace::{Batches, Read};
use kraftig_spec::partition::trace::StoredBatch;
use kraftig_spec::types::Offset;

use super::Rule;
use crate::Deviation;
use crate::partition::History;

/// What the rest of a response means for one of its partitions.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct OtherPartitions {
    /// Whether a partition has records. The others may then lack theirs.
    has_records: bool,
    /// Whether a partition has an error, which may have replaced its records.
    has_error: bool,
}

impl OtherPartitions {
    pub(super) fn of<'a>(reads: impl Iterator<Item = &'a Read> + Clone) -> Self {
        let has_records = |read: &Read| matches!(read, Read::Served(it) if it.batches.is_some());
        Self {
            has_records: reads.clone().any(has_records),
            has_error: reads.into_iter().any(|read| matches!(read, Read::Error(_))),
        }
    }
}

/// Returns the batches within `offsets` that the log certainly has as they were appended.
fn certain(history: &History, offsets: Range<Offset>) -> impl Iterator<Item = &StoredBatch> {
    let batches = history.between(offsets.start.max(history.unchanged_from()), offsets.end);
    batches.iter().filter(move |batch| batch.end <= offsets.end)
}

/// Checks a response without batches for a consumer that may read the offsets `visible`.
pub(super) fn check_nothing(
    history: &History,
    visible: Range<Offset>,
    others: OtherPartitions,
) -> Result<(), Deviation> {
    let omitted = certain(history, visible.clone()).next().filter(|_| !others.has_records);
    if omitted.is_some() && others.has_error {
        Rule::FetchHasRecords.excused("another partition has failed");
        return Ok(());
    }
    Rule::FetchHasRecords.require(omitted.is_none(), || {
        format!("a read of {visible:?} returns neither records nor an error, despite {omitted:?}")
    })
}

/// Checks an empty batch in the response to a consumer, by itself.
pub(super) fn check_empty_batch(is_alone: bool, is_control: bool) -> Result<(), Deviation> {
    Rule::ConsumerAdvances.require(is_alone && !is_control, || {
        let what = if is_control { "a control batch" } else { "a batch among others" };
        format!("a consumer gets {what} without a record")
    })
}

/// Checks a response that has only the empty batch `header`.
pub(super) fn check_header(
    history: &History,
    visible: Range<Offset>,
    header: Batches,
) -> Result<(), Deviation> {
    let is_omitted = |batch: &&StoredBatch| !batch.is_empty() || batch.end > header.end;
    let omitted = certain(history, visible.clone()).find(is_omitted);
    let advances = visible.start < header.end && header.end <= visible.end;
    Rule::ConsumerAdvances.require(advances && omitted.is_none(), || {
        format!("a read of {visible:?} returns only the empty {header:?}, despite {omitted:?}")
    })
}
