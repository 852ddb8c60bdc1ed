//! `ShareFetch` (key 78): acknowledges records, acquires further ones, and waits if there are none.

mod response;
mod wait;

use std::sync::Arc;
use std::time::Duration;

use kraftig_spec::share::partition::{Acknowledgement, Mode};
use kraftig_spec::share::request::Limits;
use kraftig_spec::share::session::{self, Event, Key, Partition};
use kraftig_spec::types::{Offset, TopicId};
use kraftig_wire::messages::share_fetch_request::{AcknowledgementBatch, ShareFetchRequest};
use kraftig_wire::messages::share_fetch_response::ShareFetchResponse;
use tokio::time::sleep;

use super::Leader;
use super::acknowledge::Results;
use super::client::{Client, Failure, Topics};
use super::sessions::Fetcher;
pub(crate) use response::Fetched;
use wait::Targets;

/// Responds when the fetch has ended and its acknowledgements are written. `max_bytes` is the
/// limit of the client's quota.
pub(crate) async fn handle(
    leader: &Arc<Leader>,
    client: Client<'_>,
    request: ShareFetchRequest,
    max_bytes: i32,
) -> Fetched {
    fetch(leader, client, request, max_bytes).await.unwrap_or_else(|failure| Fetched {
        response: ShareFetchResponse {
            error_code: failure.code.0,
            ..ShareFetchResponse::default()
        },
        ..Fetched::default()
    })
}

async fn fetch(
    leader: &Arc<Leader>,
    client: Client<'_>,
    request: ShareFetchRequest,
    max_bytes: i32,
) -> Result<Fetched, Failure> {
    let key = client.key(request.group_id.as_deref(), request.member_id.as_deref())?;
    let ShareFetchRequest { max_wait_ms, batch_size, is_renew_ack, .. } = request;
    let limits =
        Limits::new(max_wait_ms, request.min_bytes, request.max_bytes, request.max_records);
    if is_renew_ack {
        limits.check_renewal()?;
    }
    let broker_max = client.broker.replicas.fetch_limits.max_bytes.try_into().unwrap_or(i32::MAX);
    let mut limits = limits.within(max_bytes.min(broker_max));
    let (mode, epoch) = (Mode::try_from(request.share_acquire_mode)?, request.share_session_epoch);
    let mut fetch = session_fetch(&key, &request);
    fetch.connection = leader.connection(&client.context.connection);

    let mut topics = Topics::new(client);
    let (mut results, valid) = if fetch.has_acknowledgements {
        Results::check(&mut topics, &key.member, is_renew_ack, acknowledgements(request))
    } else {
        Default::default()
    };
    let opening = (epoch == session::INITIAL_EPOCH).then(|| fetch.clone());
    let mut served = leader.serve(&key, Event::Fetch(fetch), valid);
    if served.as_ref().is_err_and(|refused| refused.is_delayed) {
        // The wait must not retain the metadata image.
        drop(topics);
        sleep(max_wait(limits)).await;
        (topics, limits.max_wait_ms) = (Topics::new(client), 0);
        // The task of a connection that was closed before this request may have run after it.
        if let Some(fetch) = opening {
            served = leader.serve(&key, Event::Fetch(fetch), Vec::new());
        }
    }
    let served = served.map_err(|refused| refused.error)?;
    let partitions = if is_renew_ack { Vec::new() } else { served.partitions };
    let mut targets = Targets::new(partitions, topics);
    if let Some(ticket) = served.ticket.filter(|_| limits.wants_records()) {
        let fetcher = Fetcher { leader, key: &key, ticket, mode, batch_size };
        targets.fetch(fetcher, limits, &client.context.connection).await;
    }
    let mut found = targets.finish();
    results.complete(served.answers).await;

    let outcomes = found.iter().map(|(partition, it)| (*partition, it.outcome())).collect();
    let mut included = leader.respond(key.clone(), epoch, outcomes)?;
    included.sort_unstable();
    found.retain(|(partition, _)| included.binary_search(partition).is_ok());
    Ok(Fetched::new(client, &key.group, found, results))
}

fn max_wait(limits: Limits) -> Duration {
    Duration::from_millis(limits.max_wait_ms.try_into().unwrap_or_default())
}

/// Returns the part of a request that concerns its session, without the connection.
fn session_fetch(key: &Key, request: &ShareFetchRequest) -> session::Fetch {
    let mut fetch = session::Fetch::default();
    (fetch.key, fetch.epoch) = (key.clone(), request.share_session_epoch);
    for topic in &request.topics {
        for partition in &topic.partitions {
            fetch.added.push((TopicId(topic.topic_id), partition.partition_index));
            fetch.has_acknowledgements |= !partition.acknowledgement_batches.is_empty();
        }
    }
    for topic in &request.forgotten_topics_data {
        let partitions = topic.partitions.iter().map(|index| (TopicId(topic.topic_id), *index));
        fetch.forgotten.extend(partitions);
    }
    fetch
}

fn acknowledgements(
    request: ShareFetchRequest,
) -> impl Iterator<Item = (Partition, Vec<Acknowledgement>)> {
    request.topics.into_iter().flat_map(|topic| {
        topic.partitions.into_iter().map(move |it| {
            let ranges = it.acknowledgement_batches.into_iter().map(range).collect();
            ((TopicId(topic.topic_id), it.partition_index), ranges)
        })
    })
}

fn range(batch: AcknowledgementBatch) -> Acknowledgement {
    let (first, last) = (Offset(batch.first_offset), Offset(batch.last_offset));
    Acknowledgement::new(first, last, batch.acknowledge_types)
}
