//! Records and their offsets.

use std::sync::Arc;

use kraftig_host::hash::HashSet;
use kraftig_spec::authorizer::Operation::{ClusterAction, Delete, Describe, Read, Write};
use kraftig_wire::ErrorCode;
use kraftig_wire::batch::BatchHeader;
use kraftig_wire::messages::delete_records_request::DeleteRecordsRequest;
use kraftig_wire::messages::delete_records_response::{
    DeleteRecordsPartitionResult, DeleteRecordsResponse, DeleteRecordsTopicResult,
};
use kraftig_wire::messages::describe_producers_request::DescribeProducersRequest;
use kraftig_wire::messages::describe_producers_response::{
    DescribeProducersResponse, PartitionResponse, TopicResponse,
};
use kraftig_wire::messages::fetch_request::FetchRequest;
use kraftig_wire::messages::fetch_response::FetchResponse;
use kraftig_wire::messages::list_offsets_request::ListOffsetsRequest;
use kraftig_wire::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsResponse, ListOffsetsTopicResponse,
};
use kraftig_wire::messages::offset_for_leader_epoch_request::OffsetForLeaderEpochRequest;
use kraftig_wire::messages::offset_for_leader_epoch_response::{
    EpochEndOffset, OffsetForLeaderEpochResponse, OffsetForLeaderTopicResult,
};
use kraftig_wire::messages::produce_request::{ProduceRequest, TopicProduceData};
use kraftig_wire::messages::produce_response::{
    PartitionProduceResponse, ProduceResponse, TopicProduceResponse,
};

use super::{Access, Authorize, Verdict, each, message, whole, with};

impl Authorize for ProduceRequest {
    const REQUIRES: &'static str = "topic: Write; transactional id: Write";

    fn authorize(&mut self, access: &Access<'_>) -> Verdict<ProduceResponse> {
        let checked = match &self.transactional_id {
            _ if !self.topic_data.iter().any(has_transactional_records) => Ok(()),
            Some(id) => access.transactional_id(Write, id),
            None => Err(ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED),
        };
        if let Err(error) = checked {
            let topics = self.topic_data.drain(..).map(|topic| refused(topic, error));
            return Verdict::Respond(with(|response: &mut ProduceResponse| {
                response.responses = topics.collect();
            }));
        }
        each(
            &mut self.topic_data,
            |topic| access.topic_or_id(Write, &topic.name, topic.topic_id),
            refused,
            |response| &mut response.responses,
        )
    }
}

/// Reads only the first batch of each partition. The handler refuses partitions with several.
fn has_transactional_records(topic: &TopicProduceData) -> bool {
    let mut records = topic.partition_data.iter().filter_map(|data| data.records.as_deref());
    records.any(|bytes| BatchHeader::parse(bytes).is_ok_and(|header| header.is_transactional()))
}

#[expect(clippy::needless_pass_by_value, reason = "`each` removes the topic from the request")]
fn refused(topic: TopicProduceData, error: ErrorCode) -> TopicProduceResponse {
    let partition = |index| PartitionProduceResponse {
        index,
        error_code: error.0,
        base_offset: -1,
        log_start_offset: -1,
        ..PartitionProduceResponse::default()
    };
    TopicProduceResponse {
        // Copied, so that the buffer of the request can be reused while the response is pending.
        name: topic.name.detach(),
        topic_id: topic.topic_id,
        partition_responses: topic
            .partition_data
            .iter()
            .map(|data| partition(data.index))
            .collect(),
    }
}

impl Authorize for FetchRequest {
    const REQUIRES: &'static str = "topic: Read. Followers and controllers, cluster: ClusterAction";

    /// On a broker, `fetch::handle` checks the topics, because a session contains more of them than
    /// the request.
    fn authorize(&mut self, access: &Access<'_>) -> Verdict<FetchResponse> {
        if !access.is_on_controller() {
            return Verdict::ALLOWED;
        }
        whole(access.cluster(ClusterAction), |error| {
            with(|response: &mut FetchResponse| response.error_code = error.0)
        })
    }
}

impl Access<'_> {
    /// Returns the topics of a fetch session that the client may not read. A follower needs an
    /// operation on the cluster instead.
    pub(in crate::api) fn unreadable(
        &self,
        topics: &mut dyn Iterator<Item = &Arc<str>>,
        is_follower: bool,
    ) -> HashSet<Arc<str>> {
        if is_follower && self.cluster(ClusterAction).is_ok() {
            return HashSet::default();
        }
        topics.filter(|topic| is_follower || self.topic(Read, topic).is_err()).cloned().collect()
    }
}

impl Authorize for ListOffsetsRequest {
    const REQUIRES: &'static str = "topic: Describe";

    fn authorize(&mut self, access: &Access<'_>) -> Verdict<ListOffsetsResponse> {
        each(
            &mut self.topics,
            |topic| access.topic(Describe, &topic.name),
            |topic, error| ListOffsetsTopicResponse {
                name: topic.name,
                partitions: topic
                    .partitions
                    .iter()
                    .map(|partition| ListOffsetsPartitionResponse {
                        partition_index: partition.partition_index,
                        error_code: error.0,
                        ..ListOffsetsPartitionResponse::default()
                    })
                    .collect(),
            },
            |response| &mut response.topics,
        )
    }
}

impl Authorize for OffsetForLeaderEpochRequest {
    const REQUIRES: &'static str = "topic: Describe";

    fn authorize(&mut self, access: &Access<'_>) -> Verdict<OffsetForLeaderEpochResponse> {
        if access.allows_on_cluster(ClusterAction) {
            return Verdict::ALLOWED;
        }
        each(
            &mut self.topics,
            |topic| access.topic(Describe, &topic.topic),
            |topic, error| OffsetForLeaderTopicResult {
                topic: topic.topic,
                partitions: topic
                    .partitions
                    .iter()
                    .map(|partition| EpochEndOffset {
                        partition: partition.partition,
                        error_code: error.0,
                        ..EpochEndOffset::default()
                    })
                    .collect(),
            },
            |response| &mut response.topics,
        )
    }
}

impl Authorize for DeleteRecordsRequest {
    const REQUIRES: &'static str = "topic: Delete";

    fn authorize(&mut self, access: &Access<'_>) -> Verdict<DeleteRecordsResponse> {
        each(
            &mut self.topics,
            |topic| access.topic(Delete, &topic.name),
            |topic, error| DeleteRecordsTopicResult {
                name: topic.name,
                partitions: topic
                    .partitions
                    .iter()
                    .map(|partition| DeleteRecordsPartitionResult {
                        partition_index: partition.partition_index,
                        low_watermark: -1,
                        error_code: error.0,
                    })
                    .collect(),
            },
            |response| &mut response.topics,
        )
    }
}

impl Authorize for DescribeProducersRequest {
    const REQUIRES: &'static str = "topic: Read";

    fn authorize(&mut self, access: &Access<'_>) -> Verdict<DescribeProducersResponse> {
        each(
            &mut self.topics,
            |topic| access.topic(Read, &topic.name),
            |topic, error| TopicResponse {
                name: topic.name,
                partitions: topic
                    .partition_indexes
                    .iter()
                    .map(|index| PartitionResponse {
                        partition_index: *index,
                        error_code: error.0,
                        error_message: Some(message(error)),
                        ..PartitionResponse::default()
                    })
                    .collect(),
            },
            |response| &mut response.topics,
        )
    }
}
