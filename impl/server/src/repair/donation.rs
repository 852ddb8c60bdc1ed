//! The Fetch request of a repair, and a donor's response to it.
//!
//! It is a request of a consumer that may read from any replica, so Kafka's brokers serve it too. A
//! broker of kraftig also responds if its replica has no leader or is withheld, and announces its
//! purges.

use kraftig_spec::types::TopicId;
use kraftig_wire::ErrorCode;
use kraftig_wire::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use kraftig_wire::messages::fetch_response::{
    FetchResponse, FetchableTopicResponse, PartitionData,
};

use super::blocking;
use crate::broker::Broker;
use crate::storage::{Key, TopicRef};

/// The first version with topic ids. With a name, the records might be those of a deleted topic.
pub(super) const FETCH_VERSION: i16 = 13;
/// Kafka's replica id for a consumer that is no application.
pub(super) const DEBUGGER: i32 = -2;
/// Maximum size of the records of a response, unless the first batch is larger.
const MAX_BYTES: i32 = 1 << 20;
/// The `PurgeCount` of a response whose `PurgedEnd` is valid. Both are 0 in one of Kafka.
const ANNOUNCES_PURGES: i32 = 1;

/// Returns the request for the records from `fetch_offset` on.
pub(super) fn request((topic_id, partition): Key, fetch_offset: i64) -> FetchRequest {
    let wanted = FetchPartition {
        partition,
        fetch_offset,
        partition_max_bytes: MAX_BYTES,
        ..FetchPartition::default()
    };
    let topic =
        FetchTopic { topic_id: topic_id.0, partitions: vec![wanted], ..FetchTopic::default() };
    FetchRequest {
        replica_id: DEBUGGER,
        max_bytes: MAX_BYTES,
        topics: vec![topic],
        ..FetchRequest::default()
    }
}

/// Whether a request is one of a repair. Kafka's tool for the verification of replicas has the same
/// replica id, but waits for records.
pub(crate) fn is_for_repair(fetch: &FetchRequest) -> bool {
    fetch.replica_id == DEBUGGER && wanted(fetch).is_some()
}

fn wanted(fetch: &FetchRequest) -> Option<(Key, i64)> {
    let topic = fetch.topics.first()?;
    let partition = topic.partitions.first()?;
    let (key, offset) = ((TopicId(topic.topic_id), partition.partition), partition.fetch_offset);
    (*fetch == request(key, offset)).then_some((key, offset))
}

/// Returns the offset below which the donor may lack tombstones and markers, if it announces that.
pub(super) fn purged_end(response: &PartitionData) -> Option<i64> {
    (response.purge_count == ANNOUNCES_PURGES).then_some(response.purged_end)
}

/// Responds to a request [for a repair](is_for_repair).
pub(crate) async fn donate(broker: &Broker, fetch: &FetchRequest) -> FetchResponse {
    let Some(((topic_id, partition_index), offset)) = wanted(fetch) else {
        let error_code = ErrorCode::INVALID_REQUEST.0;
        return FetchResponse { error_code, ..FetchResponse::default() };
    };
    let donated = match broker.replicas.find(TopicRef::Id(topic_id.0), partition_index) {
        Ok(partition) => {
            blocking(&partition, move |it| it.donate(offset, MAX_BYTES as usize)).await
        }
        Err(error) => Err(error),
    };
    let data = match donated {
        Ok(donated) => PartitionData {
            partition_index,
            high_watermark: donated.high_watermark,
            log_start_offset: donated.log_start,
            records: Some(donated.batches),
            purged_end: donated.purged_end,
            purge_count: ANNOUNCES_PURGES,
            ..PartitionData::default()
        },
        Err(error) => PartitionData {
            partition_index,
            error_code: error.0,
            high_watermark: -1,
            ..PartitionData::default()
        },
    };
    let topic = FetchableTopicResponse {
        topic_id: topic_id.0,
        partitions: vec![data],
        ..FetchableTopicResponse::default()
    };
    FetchResponse { responses: vec![topic], ..FetchResponse::default() }
}

#[cfg(test)]
mod tests {
    use bytes::BytesMut;
    use kraftig_spec::types::Uuid;
    use kraftig_wire::{Message as _, Reader};

    use super::*;

    #[test]
    fn only_the_request_of_a_repair_is_recognized() {
        let sent = request((TopicId(Uuid([7; 16])), 3), 40);
        let mut bytes = BytesMut::new();
        sent.encode(&mut bytes, FETCH_VERSION).unwrap();
        let received = FetchRequest::decode(&mut Reader::new(bytes.freeze()), FETCH_VERSION);
        assert!(is_for_repair(&received.unwrap()));
        assert!(!is_for_repair(&FetchRequest { replica_id: -1, ..sent.clone() }));
        assert!(!is_for_repair(&FetchRequest { max_wait_ms: 1000, ..sent }));
    }

    #[test]
    fn a_response_without_our_fields_announces_no_purges() {
        assert_eq!(purged_end(&PartitionData::default()), None);
    }
}
