//! Applies the records of a partition of the metadata topic to the catalogs, and publishes these.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use kraftig_formats::remote_log::{Entry, partition_of};
use kraftig_host::sync::lock;
use kraftig_spec::tiering::{METADATA_TOPIC, Record};
use kraftig_wire::ErrorCode;
use kraftig_wire::batch::{BatchError, batches};

use super::requests::Bound;
use super::{MetadataTopic, Route, log_error};
use crate::storage::{Key, Prefix, RemotePartition};
use crate::warnings::warn_occasionally;

/// Maximum size of the records of a batch after their decompression.
const MAX_DECOMPRESSED_BYTES: usize = 64 << 20;

/// The state of reading one partition. It outlasts the tasks that read from its leaders.
pub(super) struct PartitionReader {
    index: i32,
    /// `None` until the bounds of the partition are known.
    progress: Mutex<Option<Progress>>,
}

struct Progress {
    prefix: Arc<Prefix>,
    /// The high watermark when the reading began. The catalogs are loaded from this offset on.
    loaded_at: i64,
}

/// Where the next record is read.
#[derive(Clone, Copy, Debug)]
pub(super) struct Position {
    pub(super) route: Route,
    pub(super) offset: i64,
}

impl PartitionReader {
    pub(super) fn new(index: i32) -> Self {
        Self { index, progress: Mutex::new(None) }
    }

    /// Returns the position. The first call requests the bounds of the partition.
    pub(super) async fn position(&self, topic: &MetadataTopic) -> Result<Position, ErrorCode> {
        let route = topic.route(self.index)?;
        let known = lock(&self.progress).as_ref().map(|it| (it.prefix.topic_id, it.prefix.end));
        match known {
            Some((topic_id, offset)) if topic_id == route.topic_id => {
                return Ok(Position { route, offset });
            }
            Some(_) => self.restart(topic, "was deleted"),
            None => {}
        }
        let offset = topic.offset(route, Bound::Start).await?;
        let loaded_at = topic.offset(route, Bound::End).await?;
        let prefix = Prefix { topic_id: route.topic_id, end: offset, partitions: BTreeMap::new() };
        let mut progress = lock(&self.progress);
        // The task for a former leader may still have run. Its catalogs may be newer.
        let progress = progress.get_or_insert(Progress { prefix: Arc::new(prefix), loaded_at });
        self.publish(topic, progress);
        Ok(Position { route, offset })
    }

    /// Applies the batches that were read at a position. The last one may be incomplete.
    pub(super) fn apply(
        &self,
        topic: &MetadataTopic,
        at: Position,
        bytes: Bytes,
    ) -> Result<(), ErrorCode> {
        let mut progress = lock(&self.progress);
        let is_next = |progress: &&mut Progress| {
            (progress.prefix.topic_id, progress.prefix.end) == (at.route.topic_id, at.offset)
        };
        let Some(progress) = progress.as_mut().filter(is_next).filter(|_| !bytes.is_empty()) else {
            return Ok(());
        };
        let prefix = Arc::make_mut(&mut progress.prefix);
        let is_own = |key: Key| partition_of(key, topic.count) == self.index;
        let applied = apply_batches(prefix, bytes, &is_own, &mut |key, record| {
            topic.broker.replicas.trace_remote_record(key, record);
        });
        let image = topic.broker.metadata.load();
        prefix.partitions.retain(|(topic_id, _), partition| {
            !partition.catalog.is_empty() || image.topics.contains_key(topic_id)
        });
        self.publish(topic, progress);
        applied.map_err(|error| {
            let (index, offset) = (self.index, progress.prefix.end);
            warn_occasionally!("Cannot read {METADATA_TOPIC}-{index} at offset {offset}: {error}");
            ErrorCode::CORRUPT_MESSAGE
        })
    }

    fn publish(&self, topic: &MetadataTopic, progress: &Progress) {
        if progress.prefix.end < progress.loaded_at {
            return;
        }
        let replicas = &topic.broker.replicas;
        if replicas.catalogs().publish(self.index, topic.count, progress.prefix.clone()).is_none() {
            // Fetches of remote records wait for the catalog.
            for partition in replicas.tiered() {
                if partition_of(partition.key(), topic.count) == self.index {
                    partition.wake();
                }
            }
        }
        topic.advanced.notify_waiters();
    }

    /// Handles the error of a read, which the caller retries.
    pub(super) fn failed(&self, topic: &MetadataTopic, error: ErrorCode) {
        if error == ErrorCode::OFFSET_OUT_OF_RANGE {
            self.restart(topic, "has lost records");
        } else {
            log_error(error);
        }
    }

    fn restart(&self, topic: &MetadataTopic, reason: &str) {
        tracing::warn!(
            "{METADATA_TOPIC}-{} {reason}, and is loaded again. Remote segments without a record \
             cannot be read, and are never deleted",
            self.index
        );
        let mut progress = lock(&self.progress);
        *progress = None;
        topic.broker.replicas.catalogs().unload(self.index);
    }
}

/// Applies the records from the end of `prefix` on, if their partition `is_own`. Calls `changed`
/// for each one that has an effect.
fn apply_batches(
    prefix: &mut Prefix,
    bytes: Bytes,
    is_own: &dyn Fn(Key) -> bool,
    changed: &mut dyn FnMut(Key, &Record),
) -> Result<(), BatchError> {
    for batch in batches(bytes) {
        let batch = match batch {
            // The next read returns the rest.
            Err(BatchError::Incomplete { .. }) => break,
            batch => batch?,
        };
        batch.verify_crc()?;
        if !batch.header().is_control() {
            for record in &batch.records(MAX_DECOMPRESSED_BYTES)? {
                let record = record?;
                if record.offset < prefix.end {
                    continue;
                }
                // Any client may have written an invalid record. It must not stop all others.
                let entry = Entry::decode(record.value.unwrap_or_default()).inspect_err(|error| {
                    let offset = record.offset;
                    warn_occasionally!("Skipping offset {offset} of {METADATA_TOPIC}: {error}");
                });
                if let Ok(Some(entry)) = entry
                    && is_own(entry.key)
                    && apply_entry(prefix, &entry, record.offset)
                {
                    changed(entry.key, &entry.record);
                }
                prefix.end = record.offset + 1;
            }
        }
        prefix.end = prefix.end.max(batch.header().next_offset());
    }
    Ok(())
}

/// Returns whether the record at `offset` has changed its catalog.
fn apply_entry(prefix: &mut Prefix, entry: &Entry, offset: i64) -> bool {
    let partition = prefix.partitions.entry(entry.key).or_insert_with(|| RemotePartition {
        topic: entry.topic.as_str().into(),
        catalog: Arc::default(),
        last_added: offset,
    });
    if matches!(entry.record, Record::Added(_)) {
        partition.last_added = offset;
    }
    Arc::make_mut(&mut partition.catalog).apply(entry.record.clone())
}

#[cfg(test)]
mod tests {
    use kraftig_spec::tiering::{RemoteSegment, SegmentId, SegmentState};
    use kraftig_spec::types::{NodeId, Offset, TopicId, Uuid};
    use kraftig_wire::batch::BatchBuilder;

    use super::*;

    const OWN: Key = (TopicId(Uuid([7; 16])), 0);
    const OTHER: Key = (TopicId(Uuid([7; 16])), 1);

    fn segment(id: u8) -> RemoteSegment {
        RemoteSegment {
            id: SegmentId(Uuid([id; 16])),
            state: SegmentState::CopyStarted,
            offsets: Offset(0)..Offset(10),
            epochs: vec![(0, 0)],
            size: 100,
            newest_ms: 0,
            has_aborted: false,
            metadata_end: None,
            custom: None,
        }
    }

    fn value(key: Key, record: Record) -> Bytes {
        Entry { topic: "t".into(), key, record }.encode(NodeId(1), 0).unwrap()
    }

    fn batch(base: i64, values: &[Bytes]) -> Vec<u8> {
        let mut builder = BatchBuilder::new(base, 0, 0);
        for value in values {
            builder.push(None, Some(&value[..]));
        }
        builder.build().to_vec()
    }

    /// Returns the prefix after the bytes, and the number of changes.
    fn applied(end: i64, bytes: Vec<u8>) -> (Prefix, Result<usize, BatchError>) {
        let mut prefix = Prefix { topic_id: TopicId::default(), end, partitions: BTreeMap::new() };
        let mut changes = 0;
        let result =
            apply_batches(&mut prefix, bytes.into(), &|key| key == OWN, &mut |_, _| changes += 1);
        (prefix, result.map(|()| changes))
    }

    #[test]
    fn earlier_foreign_invalid_and_repeated_records_have_no_effect() {
        let finished = value(OWN, Record::change(&segment(2), SegmentState::CopyFinished));
        let values = [
            value(OWN, Record::Added(segment(1))),
            value(OWN, Record::Added(segment(2))),
            value(OTHER, Record::Added(segment(3))),
            Bytes::from_static(b"text"),
            finished.clone(),
            finished,
        ];
        let (prefix, changes) = applied(1, batch(0, &values));
        assert_eq!((prefix.end, changes.unwrap(), prefix.partitions.len()), (6, 2, 1));
        let catalog = prefix.catalog(OWN);
        let states: Vec<_> = catalog.segments().map(|it| (it.id, it.state)).collect();
        assert_eq!(states, [(segment(2).id, SegmentState::CopyFinished)]);
        assert_eq!(prefix.partitions[&OWN].last_added, 1);
    }

    #[test]
    fn an_incomplete_or_damaged_batch_is_read_again() {
        let added = |id: u8| batch(id.into(), &[value(OWN, Record::Added(segment(id)))]);
        let mut bytes = [added(0), added(1)].concat();
        let (prefix, changes) = applied(0, bytes[..bytes.len() - 1].to_vec());
        assert_eq!((prefix.end, changes.unwrap()), (1, 1));
        *bytes.last_mut().unwrap() ^= 1;
        let (prefix, changes) = applied(0, bytes);
        assert_eq!((prefix.end, changes.is_err()), (1, true));
    }
}
