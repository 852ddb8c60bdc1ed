//! `ShareAcknowledge` (key 79), and the acknowledgements in a `ShareFetch`.

use std::collections::BTreeMap;

use kraftig_spec::collect::CollectTree as _;
use kraftig_spec::share::partition::{Acknowledge, Acknowledgement};
use kraftig_spec::share::session::{Event, Partition};
use kraftig_spec::share::{Error, MemberId};
use kraftig_spec::types::{Offset, TopicId};
use kraftig_wire::messages::share_acknowledge_request::{
    AcknowledgementBatch, ShareAcknowledgeRequest,
};
use kraftig_wire::messages::share_acknowledge_response::{
    LeaderIdAndEpoch, NodeEndpoint, PartitionData, ShareAcknowledgeResponse,
    ShareAcknowledgeTopicResponse,
};
use kraftig_wire::{ErrorCode, Str};

use super::Leader;
use super::client::{Client, Failure, Topics, by_topic};
use super::partition::AnswerReceiver;

/// The results of acknowledgements. A success has the code `NONE`.
#[derive(Default)]
pub(super) struct Results(pub(super) BTreeMap<Partition, Failure>);

impl Results {
    /// Checks the partitions of a request. Returns the results that need no share partition, and
    /// the remaining acknowledgements. If a partition occurs twice, the last one counts.
    pub(super) fn check(
        topics: &mut Topics<'_>,
        member: &MemberId,
        is_renewal: bool,
        listed: impl Iterator<Item = (Partition, Vec<Acknowledgement>)>,
    ) -> (Self, Vec<(Partition, Acknowledge)>) {
        let (mut results, mut valid) = (BTreeMap::new(), Vec::new());
        for (partition, ranges) in listed.collect_tree::<BTreeMap<_, _>>() {
            let request = Acknowledge::new(member.clone(), ranges, is_renewal);
            let result = match topics.check(partition) {
                Err(code @ ErrorCode::UNKNOWN_TOPIC_ID) => code.into(),
                _ if !request.is_well_formed() => Error::MalformedAcknowledgement.into(),
                Err(code) => code.into(),
                Ok(()) if request.ranges.is_empty() => ErrorCode::NONE.into(),
                Ok(()) => {
                    valid.push((partition, request));
                    continue;
                }
            };
            results.insert(partition, result);
        }
        (Self(results), valid)
    }

    /// Waits until the share partitions have answered, which is after their writes.
    pub(super) async fn complete(&mut self, answers: Vec<(Partition, Option<AnswerReceiver>)>) {
        for (partition, receiver) in answers {
            let result = match receiver {
                // The sender is dropped when the node stops.
                Some(receiver) => receiver.await.unwrap_or(Err(Error::NotLeaderOrFollower)),
                None => Err(Error::UnknownTopicOrPartition),
            };
            self.0
                .insert(partition, result.map_or_else(Failure::from, |()| ErrorCode::NONE.into()));
        }
    }
}

/// Responds when the acknowledgements are written.
pub(crate) async fn handle(
    leader: &Leader,
    client: Client<'_>,
    request: ShareAcknowledgeRequest,
) -> ShareAcknowledgeResponse {
    acknowledge(leader, client, request).await.unwrap_or_else(|failure| ShareAcknowledgeResponse {
        error_code: failure.code.0,
        ..ShareAcknowledgeResponse::default()
    })
}

async fn acknowledge(
    leader: &Leader,
    client: Client<'_>,
    request: ShareAcknowledgeRequest,
) -> Result<ShareAcknowledgeResponse, Failure> {
    let key = client.key(request.group_id.as_deref(), request.member_id.as_deref())?;
    let listed = request.topics.into_iter().flat_map(|topic| {
        topic.partitions.into_iter().map(move |it| {
            let ranges = it.acknowledgement_batches.into_iter().map(range).collect();
            ((TopicId(topic.topic_id), it.partition_index), ranges)
        })
    });
    let (mut results, valid) =
        Results::check(&mut Topics::new(client), &key.member, request.is_renew_ack, listed);
    let event = Event::Acknowledge(key.clone(), request.share_session_epoch);
    let served = leader.serve(&key, event, valid).map_err(|refused| refused.error)?;
    results.complete(served.answers).await;
    Ok(ShareAcknowledgeResponse {
        acquisition_lock_timeout_ms: client.lock_ms(&key.group),
        ..response(client, results)
    })
}

fn range(batch: AcknowledgementBatch) -> Acknowledgement {
    let (first, last) = (Offset(batch.first_offset), Offset(batch.last_offset));
    Acknowledgement::new(first, last, batch.acknowledge_types)
}

fn response(client: Client<'_>, results: Results) -> ShareAcknowledgeResponse {
    let mut leaders = Vec::new();
    let partitions = results.0.into_iter().map(|(partition, result)| {
        let leader = client.new_leader(partition, result.code);
        leaders.extend(leader.map(|it| it.id));
        let leader = leader.map(|it| LeaderIdAndEpoch { leader_id: it.id, leader_epoch: it.epoch });
        let data = PartitionData {
            partition_index: partition.1,
            error_code: result.code.0,
            error_message: result.message,
            current_leader: leader.unwrap_or_default(),
        };
        (partition.0, data)
    });
    let responses = by_topic(partitions, |id, partitions| ShareAcknowledgeTopicResponse {
        topic_id: id.0,
        partitions,
    });
    let node_endpoints =
        client.broker.leaders(client.context).endpoints(leaders, |broker, endpoint| NodeEndpoint {
            node_id: broker.id.0,
            host: Str::from(&endpoint.host),
            port: endpoint.port.into(),
            rack: broker.rack.as_ref().map(Str::from),
        });
    ShareAcknowledgeResponse { responses, node_endpoints, ..ShareAcknowledgeResponse::default() }
}
