//! `FindCoordinator` (key 10): returns the coordinator of a group, a transactional id or a share
//! partition.

use std::sync::Arc;
use std::time::Duration;

use kraftig_spec::controller::{GROUPS_TOPIC, Image, SHARE_STATE_TOPIC};
use kraftig_wire::messages::find_coordinator_request::FindCoordinatorRequest;
use kraftig_wire::messages::find_coordinator_response::{Coordinator, FindCoordinatorResponse};
use kraftig_wire::{ErrorCode, Str};

use super::share_state::canonical_id;
use crate::broker::{
    Broker, INVALID_REQUEST_TEXT, TRANSACTIONS_TOPIC, auto_create, endpoint, partition_of,
};
use crate::net::RequestContext;

const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;
const SHARE: i8 = 2;
/// The first version with error messages.
const MESSAGES_SINCE: i16 = 1;
/// The first version with several keys per request.
const BATCHED_SINCE: i16 = 4;
/// The first version that supports share groups.
const SHARE_SINCE: i16 = 6;

const NOT_AVAILABLE_TEXT: Str = Str::from_static("The coordinator is not available.");
/// Kafka's error message for success.
const NONE_TEXT: Str = Str::from_static("NONE");

/// How long a request waits for a topic that it has caused to be created. Clients would take longer
/// to retry.
const CREATION: Duration = Duration::from_millis(500);

/// The broker that coordinates a key.
struct Found {
    id: i32,
    host: Str,
    port: i32,
}

/// Returns the coordinator of each key. Clients retry if there is none at the moment.
pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    version: i16,
    request: &FindCoordinatorRequest,
) -> FindCoordinatorResponse {
    let topic = match request.key_type {
        GROUP => Some(GROUPS_TOPIC),
        TRANSACTION => Some(TRANSACTIONS_TOPIC),
        SHARE if version >= SHARE_SINCE => Some(SHARE_STATE_TOPIC),
        _ => None,
    };
    let is_valid = |key: &Str| request.key_type != SHARE || canonical_id(key).is_some();
    let has_keys = version < BATCHED_SINCE || request.coordinator_keys.iter().any(is_valid);
    if let Some(topic) = topic.filter(|_| has_keys)
        && broker.metadata.load().topic(topic).is_none()
    {
        create_topic(broker, topic).await;
    }
    let image = broker.metadata.load();
    let listener = &context.listener.name;
    let outcome = |key: &str| {
        let topic = topic.ok_or((ErrorCode::INVALID_REQUEST, INVALID_REQUEST_TEXT))?;
        let found = if request.key_type == SHARE {
            let id = canonical_id(key).ok_or((ErrorCode::INVALID_REQUEST, Str::default()))?;
            find(&image, listener, topic, &id)
        } else {
            find(&image, listener, topic, key)
        };
        found.ok_or((ErrorCode::COORDINATOR_NOT_AVAILABLE, NOT_AVAILABLE_TEXT))
    };
    let absent = || Found { id: -1, host: Str::default(), port: -1 };
    if version < BATCHED_SINCE {
        let (found, error, message) = match outcome(&request.key) {
            Ok(found) => (found, ErrorCode::NONE, NONE_TEXT),
            Err((error, message)) => (absent(), error, message),
        };
        return FindCoordinatorResponse {
            error_code: error.0,
            error_message: (version >= MESSAGES_SINCE).then_some(message),
            node_id: found.id,
            host: found.host,
            port: found.port,
            ..FindCoordinatorResponse::default()
        };
    }
    let coordinator = |key: &Str| {
        let (found, error, message) = match outcome(key) {
            Ok(found) => (found, ErrorCode::NONE, Str::default()),
            // In responses with several keys, Kafka sends the message of this error only.
            Err((ErrorCode::INVALID_REQUEST, message)) => {
                (absent(), ErrorCode::INVALID_REQUEST, message)
            }
            Err((error, _)) => (absent(), error, Str::default()),
        };
        Coordinator {
            key: key.clone(),
            node_id: found.id,
            host: found.host,
            port: found.port,
            error_code: error.0,
            error_message: Some(message),
        }
    };
    FindCoordinatorResponse {
        coordinators: request.coordinator_keys.iter().map(coordinator).collect(),
        ..FindCoordinatorResponse::default()
    }
}

/// Returns the leader of the key's partition in the coordinator's topic, if it is alive and has an
/// address for the listener.
fn find(image: &Image, listener: &str, topic: &str, id: &str) -> Option<Found> {
    let partitions = &image.topic(topic)?.partitions;
    let leader = partitions.get(&partition_of(id, partitions.len()))?.leader?;
    let broker = image.brokers.get(&leader).filter(|broker| !broker.fenced)?;
    let endpoint = endpoint(&broker.end_points, listener)?;
    Some(Found { id: leader.0, host: Str::from(&endpoint.host), port: endpoint.port.into() })
}

/// Requests the creation of a coordinator's topic, and waits briefly until it exists.
pub(super) async fn create_topic(broker: &Arc<Broker>, topic: &str) {
    let mut published_offset = broker.controller.published_offset();
    let is_there = |_: &_| broker.metadata.load().topic(topic).is_some();
    let created = auto_create::create(broker, &[topic], None);
    let created = async {
        if let Some(answered) = created {
            // The response arrives when this broker has the topic, or when the controller has
            // refused to create it.
            let _ = answered.await;
        } else {
            let _ = published_offset.wait_for(is_there).await;
        }
    };
    // If creation takes longer, the client receives an error and retries.
    let _ = tokio::time::timeout(CREATION, created).await;
}
