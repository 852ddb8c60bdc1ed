//! The records of `__remote_log_metadata` (KIP-405), and their partition.

use bytes::{Bytes, BytesMut};
use kraftig_spec::java;
use kraftig_spec::tiering::{Record, RemoteSegment, SegmentId, SegmentState};
use kraftig_spec::types::{NodeId, Offset, TopicId};
use kraftig_wire::messages::{
    remote_log_segment_metadata_record as added,
    remote_log_segment_metadata_update_record as changed,
};
use kraftig_wire::{DecodeError, EncodeError, Message as _, Str, decode_all};

/// A value begins with this version of the frame, its type and its version.
const FRAME_VERSION: u8 = 1;
const ADDED: u8 = 0;
const CHANGED: u8 = 1;

/// A record, and the partition whose segment it describes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The name of the topic.
    pub topic: Str,
    /// The id of the topic, and the index of the partition.
    pub key: (TopicId, i32),
    /// The record.
    pub record: Record,
}

/// Why a value is not a record.
#[derive(Debug, thiserror::Error)]
pub enum InvalidEntry {
    /// It has no frame, or a version of a newer release.
    #[error("its frame or version is unknown")]
    Frame,
    /// Its fields are malformed.
    #[error(transparent)]
    Decode(#[from] DecodeError),
    /// The field with this name has an impossible value.
    #[error("its {0} is out of range")]
    Range(&'static str),
}

/// Returns the partition with the records of `key`, if the topic has `count` partitions.
pub fn partition_of((topic_id, index): (TopicId, i32), count: i32) -> i32 {
    let id = u128::from_be_bytes(topic_id.0.0);
    let long_hash = |half: u64| (half ^ (half >> 32)) as i32;
    // Java's `Objects.hash`.
    let hash = [long_hash(id as u64), long_hash((id >> 64) as u64), index]
        .into_iter()
        .fold(1, |hash: i32, part| hash.wrapping_mul(31).wrapping_add(part));
    (java::murmur2(&hash.to_be_bytes()) & 0x7fff_ffff) as i32 % count.max(1)
}

impl Entry {
    /// Serializes the entry with its frame, as `broker` writes it at the time `now_ms`.
    pub fn encode(&self, broker: NodeId, now_ms: i64) -> Result<Bytes, EncodeError> {
        let (name, (TopicId(id), partition)) = (self.topic.clone(), self.key);
        let mut value = BytesMut::new();
        match &self.record {
            Record::Added(segment) => {
                let epoch = |&(leader_epoch, offset): &(i32, i64)| added::SegmentLeaderEpochEntry {
                    leader_epoch,
                    offset,
                };
                let message = added::RemoteLogSegmentMetadataRecord {
                    remote_log_segment_id: added::RemoteLogSegmentIdEntry {
                        topic_id_partition: added::TopicIdPartitionEntry { name, id, partition },
                        id: segment.id.0,
                    },
                    start_offset: segment.offsets.start.0,
                    end_offset: segment.offsets.end.0 - 1,
                    broker_id: broker.0,
                    max_timestamp_ms: segment.newest_ms,
                    event_timestamp_ms: now_ms,
                    segment_leader_epochs: segment.epochs.iter().map(epoch).collect(),
                    segment_size_in_bytes: i32::try_from(segment.size).unwrap_or(i32::MAX),
                    custom_metadata: segment.custom.clone().map(Bytes::from),
                    remote_log_segment_state: segment.state as i8,
                    txn_index_empty: !segment.has_aborted,
                    metadata_end: segment.metadata_end.map_or(-1, |end| end.0),
                };
                value.extend_from_slice(&[FRAME_VERSION, ADDED, 0]);
                message.encode(&mut value, 0)?;
            }
            Record::Changed { id: segment_id, state, custom } => {
                let message = changed::RemoteLogSegmentMetadataUpdateRecord {
                    remote_log_segment_id: changed::RemoteLogSegmentIdEntry {
                        topic_id_partition: changed::TopicIdPartitionEntry { name, id, partition },
                        id: segment_id.0,
                    },
                    broker_id: broker.0,
                    event_timestamp_ms: now_ms,
                    custom_metadata: custom.clone().map(Bytes::from),
                    remote_log_segment_state: *state as i8,
                };
                value.extend_from_slice(&[FRAME_VERSION, CHANGED, 0]);
                message.encode(&mut value, 0)?;
            }
        }
        Ok(value.freeze())
    }

    /// Deserializes a value. Returns `None` for the other types, which brokers do not write.
    pub fn decode(value: &[u8]) -> Result<Option<Self>, InvalidEntry> {
        match value {
            [FRAME_VERSION, ADDED, 0, fields @ ..] => {
                Self::of_added(decode_all(Bytes::copy_from_slice(fields), 0)?).map(Some)
            }
            [FRAME_VERSION, CHANGED, 0, fields @ ..] => {
                Self::of_changed(decode_all(Bytes::copy_from_slice(fields), 0)?).map(Some)
            }
            [FRAME_VERSION, kind, ..] if *kind > CHANGED => Ok(None),
            _ => Err(InvalidEntry::Frame),
        }
    }

    fn of_added(message: added::RemoteLogSegmentMetadataRecord) -> Result<Self, InvalidEntry> {
        let (start, last) = (message.start_offset, message.end_offset);
        if start < 0 || !(start..i64::MAX).contains(&last) {
            return Err(InvalidEntry::Range("range of offsets"));
        }
        let epochs = message.segment_leader_epochs.iter().map(|it| (it.leader_epoch, it.offset));
        let mut epochs: Vec<_> = epochs.collect();
        epochs.sort_unstable();
        let size = u64::try_from(message.segment_size_in_bytes);
        let segment = RemoteSegment {
            id: SegmentId(message.remote_log_segment_id.id),
            state: state(message.remote_log_segment_state)?,
            offsets: Offset(start)..Offset(last + 1),
            epochs,
            size: size.map_err(|_| InvalidEntry::Range("size"))?,
            newest_ms: message.max_timestamp_ms,
            has_aborted: !message.txn_index_empty,
            metadata_end: (message.metadata_end >= 0).then_some(Offset(message.metadata_end)),
            custom: message.custom_metadata.map(Vec::from),
        };
        let added::TopicIdPartitionEntry { name, id, partition } =
            message.remote_log_segment_id.topic_id_partition;
        Ok(Self { topic: name, key: (TopicId(id), partition), record: Record::Added(segment) })
    }

    fn of_changed(
        message: changed::RemoteLogSegmentMetadataUpdateRecord,
    ) -> Result<Self, InvalidEntry> {
        let record = Record::Changed {
            id: SegmentId(message.remote_log_segment_id.id),
            state: state(message.remote_log_segment_state)?,
            custom: message.custom_metadata.map(Vec::from),
        };
        let changed::TopicIdPartitionEntry { name, id, partition } =
            message.remote_log_segment_id.topic_id_partition;
        Ok(Self { topic: name, key: (TopicId(id), partition), record })
    }
}

fn state(number: i8) -> Result<SegmentState, InvalidEntry> {
    match number {
        0 => Ok(SegmentState::CopyStarted),
        1 => Ok(SegmentState::CopyFinished),
        2 => Ok(SegmentState::DeleteStarted),
        3 => Ok(SegmentState::DeleteFinished),
        _ => Err(InvalidEntry::Range("state")),
    }
}

#[cfg(test)]
mod tests {
    use kraftig_spec::types::Uuid;

    use super::*;

    fn segment() -> RemoteSegment {
        RemoteSegment {
            id: SegmentId(Uuid([9; 16])),
            state: SegmentState::CopyStarted,
            offsets: Offset(10)..Offset(20),
            epochs: vec![(4, 10)],
            size: 300,
            newest_ms: 5,
            has_aborted: false,
            metadata_end: None,
            custom: None,
        }
    }

    fn entry(record: Record) -> Entry {
        Entry { topic: "t".into(), key: (TopicId(Uuid([7; 16])), 3), record }
    }

    fn encoded(record: Record) -> Bytes {
        entry(record).encode(NodeId(2), 6).unwrap()
    }

    #[test]
    fn an_added_segment_has_its_last_offset_and_kafkas_tag() {
        let fields: [&[u8]; 13] = [
            b"\x01\x00\x00\x02t",
            &[7; 16],
            &[0, 0, 0, 3, 0],
            &[9; 16],
            &[0],
            &10_i64.to_be_bytes(),
            &19_i64.to_be_bytes(),
            &2_i32.to_be_bytes(),
            &5_i64.to_be_bytes(),
            &6_i64.to_be_bytes(),
            &[2, 0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 0, 10, 0],
            &300_i32.to_be_bytes(),
            // No custom metadata, the state, and one tag: the transaction index is empty.
            &[0, 0, 1, 0, 1, 1],
        ];
        assert_eq!(encoded(Record::Added(segment())), fields.concat());
    }

    #[test]
    fn records_are_decoded_as_they_were_encoded() {
        let (metadata_end, custom) = (Some(Offset(77)), Some(vec![1, 2]));
        let own = RemoteSegment { metadata_end, custom, has_aborted: true, ..segment() };
        let changes = [1, 2, 3].map(|number| Record::change(&own, state(number).unwrap()));
        for record in [Record::Added(segment()), Record::Added(own)].into_iter().chain(changes) {
            assert_eq!(Entry::decode(&encoded(record.clone())).unwrap(), Some(entry(record)));
        }
    }

    #[test]
    fn other_types_are_skipped_and_invalid_values_are_errors() {
        assert_eq!(Entry::decode(&[1, 2, 0, 5]).unwrap(), None);
        let whole = encoded(Record::Added(segment()));
        let empty = RemoteSegment { offsets: Offset(10)..Offset(10), ..segment() };
        let empty = encoded(Record::Added(empty));
        let values: [&[u8]; 4] = [&[], &[1, 0, 1], &whole[..whole.len() - 1], &empty];
        for value in values {
            assert!(Entry::decode(value).is_err(), "{value:?}");
        }
    }

    #[test]
    fn the_partition_depends_on_both_halves_of_the_id_and_on_the_index() {
        let id = Uuid(((3_u128 << 96) | (1 << 64) | (5 << 32) | 1).to_be_bytes());
        // The hashes of the low and the high half are 5 ^ 1 and 3 ^ 1.
        let hash: i32 = ((31 + 4) * 31 + 2) * 31 + 7;
        let expected = (java::murmur2(&hash.to_be_bytes()) & 0x7fff_ffff) % 1_000_003;
        assert_eq!(partition_of((TopicId(id), 7), 1_000_003), expected as i32);
    }
}
