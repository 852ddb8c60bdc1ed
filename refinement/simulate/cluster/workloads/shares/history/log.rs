//! The records and markers in a log, or in a response.

use std::collections::BTreeMap;

use kraftig_wire::batch::Batch;

use crate::cluster::workloads::transactions::{ABORT_KEY, MAX_BATCH_BYTES, RecordId};

/// A record or a marker. `producer` is the id of a transactional producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Entry {
    Record { id: RecordId, producer: Option<i64> },
    Marker { producer: i64, commits: bool },
}

/// Entries by offset.
#[derive(Debug, Default)]
pub struct Log(pub BTreeMap<i64, Entry>);

impl Log {
    /// Omits damaged batches, and records that the producer cannot have written.
    pub(crate) fn of(batches: impl IntoIterator<Item = Batch>) -> Self {
        let mut log = Self::default();
        for batch in batches {
            let (header, producer) = (batch.header(), batch.header().producer_id);
            let Ok(records) = batch.verify_crc().and_then(|()| batch.records(MAX_BATCH_BYTES))
            else {
                continue;
            };
            for record in records.iter().flatten() {
                let entry = if header.is_control() {
                    Some(Entry::Marker { producer, commits: record.key != Some(ABORT_KEY) })
                } else {
                    let producer = header.is_transactional().then_some(producer);
                    record.value.and_then(RecordId::parse).map(|id| Entry::Record { id, producer })
                };
                log.0.extend(entry.map(|entry| (record.offset, entry)));
            }
        }
        log
    }

    /// Whether the record at `offset` has no transaction, or one that a marker commits.
    pub(super) fn is_committed(&self, offset: i64) -> bool {
        let Some(Entry::Record { producer: Some(own), .. }) = self.0.get(&offset) else {
            return true;
        };
        let outcome = self.0.range(offset..).find_map(|(_, entry)| match entry {
            Entry::Marker { producer, commits } if producer == own => Some(*commits),
            _ => None,
        });
        outcome == Some(true)
    }
}
