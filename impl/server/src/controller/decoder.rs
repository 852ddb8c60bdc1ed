//! Decodes metadata records. Most records of a large cluster are partitions that differ only in
//! their topics and numbers, so their common part is decoded once.

use kraftig_spec::controller::Record;
use kraftig_spec::types::{TopicId, Uuid};
use kraftig_wire::DecodeError;

use super::records;

/// The first bytes of a partition record: the version of the frame and the record type. The
/// record's version follows in one byte.
const FRAME: [u8; 2] = [1, 3];
/// The position of the partition number.
const NUMBER: usize = 3;
/// The position of the topic id.
const TOPIC: usize = NUMBER + size_of::<i32>();
/// The position of the remaining fields.
const REST: usize = TOPIC + size_of::<Uuid>();

/// A decoder that caches the last partition record.
#[derive(Debug)]
pub(super) struct Decoder {
    record: Record,
    /// The serialized form of `record` if it is a partition.
    bytes: Vec<u8>,
}

impl Default for Decoder {
    fn default() -> Self {
        Self { record: Record::NoOp, bytes: Vec::new() }
    }
}

impl Decoder {
    /// Decodes a record like [`records::decode`].
    pub(super) fn decode(&mut self, value: &[u8]) -> Result<&Record, DecodeError> {
        if !self.read_alike(value) {
            self.bytes.clear();
            self.record = records::decode(value)?;
            let has_place = value.starts_with(&FRAME) && value[FRAME.len()].is_ascii();
            if has_place && matches!(self.record, Record::Partition(_)) {
                self.bytes.extend_from_slice(value);
            }
        }
        Ok(&self.record)
    }

    /// Updates the last record if the new one differs only in partition number and topic.
    fn read_alike(&mut self, value: &[u8]) -> bool {
        let Record::Partition(partition) = &mut self.record else { return false };
        let (Some((_, rest)), Some((_, known))) =
            (value.split_at_checked(REST), self.bytes.split_at_checked(REST))
        else {
            return false;
        };
        if rest != known || value[..NUMBER] != self.bytes[..NUMBER] {
            return false;
        }
        let (mut number, mut topic) = ([0; TOPIC - NUMBER], [0; REST - TOPIC]);
        number.copy_from_slice(&value[NUMBER..TOPIC]);
        topic.copy_from_slice(&value[TOPIC..REST]);
        partition.partition_id = i32::from_be_bytes(number);
        partition.topic_id = TopicId(Uuid(topic));
        true
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use kraftig_spec::controller::MetadataVersion;
    use kraftig_spec::controller::record::Partition;
    use kraftig_spec::types::{DirectoryId, NodeId};

    use super::*;

    #[test]
    fn records_are_read_as_if_each_were_alone() {
        let partition = |number, topic, leader| {
            Record::Partition(Partition {
                partition_id: number,
                topic_id: TopicId(Uuid([topic; 16])),
                replicas: vec![NodeId(leader), NodeId(7)],
                isr: vec![NodeId(leader)],
                removing_replicas: Vec::new(),
                adding_replicas: Vec::new(),
                leader: NodeId(leader),
                leader_recovery_state: 0,
                leader_epoch: 3,
                partition_epoch: 4,
                directories: vec![DirectoryId(Uuid([9; 16])); 2],
                eligible_leader_replicas: None,
                last_known_elr: Some(vec![NodeId(1)]),
            })
        };
        let all = [
            partition(0, 1, 1),
            partition(1, 1, 1),
            partition(i32::MAX, 2, 1),
            partition(0, 2, 2),
            Record::NoOp,
            partition(1, 2, 2),
            partition(1, 2, 2),
        ];
        let mut decoder = Decoder::default();
        let mut last = Bytes::new();
        for record in &all {
            last = records::encode(record, MetadataVersion::DEFAULT).unwrap();
            assert_eq!(decoder.decode(&last).unwrap(), record);
        }
        for cut in 0..last.len() {
            assert!(decoder.decode(&last[..cut]).is_err());
            assert_eq!(decoder.decode(&last).unwrap(), &all[all.len() - 1]);
        }
    }
}
