//! Reads the metadata that a node has on its disk, for the checks before it starts.

use kraftig_spec::controller::Metadata;
use kraftig_spec::types::{Epoch, Offset};
use kraftig_wire::record_frame::metadata_record_kind;

use crate::controller::records;
use crate::quorum::{QuorumError, Recovered};

/// Maximum size of the frame, which contains the record type.
const MAX_FRAME_BYTES: usize = 16;

/// A record that may not be committed.
pub(super) struct StoredRecord<'a> {
    pub(super) value: &'a [u8],
    offset: Offset,
    epoch: Epoch,
}

impl StoredRecord<'_> {
    pub(super) fn has_type(&self, types: &[i16]) -> bool {
        let kind = metadata_record_kind(&self.value[..self.value.len().min(MAX_FRAME_BYTES)]);
        kind.is_ok_and(|(key, _)| types.contains(&key))
    }

    /// Replays the record if it has one of the types, and returns whether it has. Errors are
    /// ignored here. They are reported when the record is committed.
    pub(super) fn replay_if(&self, types: &[i16], metadata: &mut Metadata) -> bool {
        let has_type = self.has_type(types);
        if has_type && let Ok(record) = records::decode(self.value) {
            let _ = metadata.replay(&record, self.offset, self.epoch);
        }
        has_type
    }
}

/// Passes the records of the snapshot and of the log to `take`. Once that returns false, the rest
/// of the snapshot is skipped.
pub(super) fn visit(
    recovered: &mut Recovered,
    take: &mut dyn FnMut(&StoredRecord<'_>) -> bool,
) -> Result<(), QuorumError> {
    let mut from = Offset::ZERO;
    if let Some((id, file)) = recovered.snapshot()? {
        from = id.end;
        let (_, batches) = file.contents()?;
        'snapshot: for batch in batches {
            for record in &batch? {
                let value = record.ok().and_then(|record| record.value).unwrap_or_default();
                if !take(&StoredRecord { value, offset: from.plus(-1), epoch: id.epoch }) {
                    break 'snapshot;
                }
            }
        }
    }
    loop {
        let batches = recovered.batches(from)?;
        let Some(last) = batches.last() else { return Ok(()) };
        from = last.last_offset.plus(1);
        for batch in &batches {
            for (index, value) in batch.records.iter().flatten().enumerate() {
                let (offset, epoch) = (batch.base_offset.plus(index as i64), batch.epoch);
                take(&StoredRecord { value, offset, epoch });
            }
        }
    }
}
