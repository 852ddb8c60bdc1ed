//! Automatic creation of topics: those that a client requests (`auto.create.topics.enable`), and
//! internal ones.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, MutexGuard, Once};

use kraftig_host::hash::HashSet;
use kraftig_host::sync::lock;
use kraftig_host::task::spawn;
use kraftig_spec::controller::max_replication_factor;
use kraftig_spec::controller::{GROUPS_TOPIC, Image, SHARE_STATE_TOPIC};
use kraftig_spec::tiering::METADATA_TOPIC;
use kraftig_wire::messages::create_topics_request::{
    CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use kraftig_wire::messages::create_topics_response::CreateTopicsResponse;
use kraftig_wire::{ErrorCode, Message, Str, encode_request_frame};

use tokio::task::JoinHandle;

use super::{Broker, TRANSACTIONS_TOPIC};
use crate::config::{Config, TieringConfig};
use crate::controller::handlers::create_topics;
use crate::controller::{ControllerError, ControllerHandle, ControllerRequest, NoAnswer, envelope};
use crate::net::RequestContext;
use crate::net::client::{ClientError, Connection, decode_response};
use crate::quotas::{self, ClientUsage};

/// Maximum number of topics that are being created. Clients have to retry for further ones.
const MAX_AT_ONCE: usize = 1000;
const INTERNAL_TOPICS: [&str; 3] = [GROUPS_TOPIC, TRANSACTIONS_TOPIC, SHARE_STATE_TOPIC];

/// Starts to create topics for a client or for this broker, except those that are being created
/// already. The task ends when the controller has responded. `None` if there is nothing to create.
pub(crate) fn create(
    broker: &Arc<Broker>,
    names: &[&str],
    client: Option<&RequestContext>,
) -> Option<JoinHandle<()>> {
    let new = names.iter().filter(|name| reserve(broker, name));
    start(broker, new.map(|name| topic(&broker.config, name)).collect(), client, |_, _, _| {})
}

/// Marks a topic as being created, unless it is already or too many are. The caller must then
/// [`start`] its creation.
pub(super) fn reserve(broker: &Broker, name: &str) -> bool {
    let mut creating = creating(broker);
    creating.len() < MAX_AT_ONCE && creating.insert(name.to_owned())
}

/// Starts to create reserved topics. Calls `on_failure` with the name and the reason of each one
/// that cannot be created.
pub(super) fn start(
    broker: &Arc<Broker>,
    topics: Vec<CreatableTopic>,
    client: Option<&RequestContext>,
    on_failure: impl Fn(&Broker, &str, &str) + Send + 'static,
) -> Option<JoinHandle<()>> {
    if topics.is_empty() {
        return None;
    }
    let broker = broker.clone();
    let client = client.cloned();
    Some(spawn(async move {
        let names: Vec<Str> = topics.iter().map(|topic| topic.name.clone()).collect();
        match send_create_topics(&broker, topics, client).await {
            Ok(response) => {
                for created in response.topics {
                    let error = ErrorCode(created.error_code);
                    // The topic may exist before this broker has received its metadata.
                    if ![ErrorCode::NONE, ErrorCode::TOPIC_ALREADY_EXISTS].contains(&error) {
                        let message = created.error_message.as_deref().filter(|it| !it.is_empty());
                        let why = message.or(error.default_message()).unwrap_or_default();
                        log_failure(&created.name, error, why);
                        if error == ErrorCode::INVALID_REPLICATION_FACTOR {
                            let internal = INTERNAL_TOPICS.iter().zip(&broker.lacked_brokers);
                            for (_, lacked) in internal.filter(|(name, _)| **name == &*created.name)
                            {
                                lacked.store(true, Ordering::Relaxed);
                            }
                        }
                        on_failure(&broker, &created.name, why);
                    }
                }
            }
            Err(error) => {
                tracing::warn!("Cannot create topics automatically: {error}");
                for name in &names {
                    on_failure(&broker, name, &error.to_string());
                }
            }
        }
        let mut creating = creating(&broker);
        for name in &names {
            creating.remove(name.as_str());
        }
    }))
}

/// Returns the internal topics that clients have needed, and that still have more replicas than
/// the cluster has brokers.
pub(super) fn uncreatable(broker: &Broker, image: &Image) -> Vec<Str> {
    let brokers = max_replication_factor(image);
    let is_uncreatable = |(name, lacked): &(&&str, &AtomicBool)| {
        lacked.load(Ordering::Relaxed)
            && image.topic(name).is_none()
            && topic(&broker.config, name).replication_factor as usize > brokers
    };
    let internal = INTERNAL_TOPICS.iter().zip(&broker.lacked_brokers);
    internal.filter(is_uncreatable).map(|(name, _)| Str::from_static(name)).collect()
}

fn creating(broker: &Broker) -> MutexGuard<'_, HashSet<String>> {
    lock(&broker.creating)
}

/// Returns a topic with the defaults of this broker. The controller chooses the numbers of
/// partitions and replicas of an ordinary topic, unless this broker sets them.
fn topic(config: &Config, name: &str) -> CreatableTopic {
    if let (METADATA_TOPIC, Some(tiering)) = (name, &config.tiering) {
        return remote_metadata_topic(tiering);
    }
    let value = |key: &str| config.value(key).map(Str::from);
    let number = |key: &str| config.value(key).and_then(|value| value.parse().ok());
    let internal = |prefix: &str, configs: &[(&'static str, Option<Str>)]| CreatableTopic {
        num_partitions: number(&format!("{prefix}.num.partitions")).unwrap_or(-1),
        replication_factor: number(&format!("{prefix}.replication.factor"))
            .and_then(|factor| i16::try_from(factor).ok())
            .unwrap_or(-1),
        configs: [("segment.bytes", value(&format!("{prefix}.segment.bytes")))]
            .iter()
            .chain(configs)
            .map(|(name, value)| CreatableTopicConfig {
                name: Str::from_static(name),
                value: value.clone(),
            })
            .collect(),
        ..CreatableTopic::default()
    };
    let fixed = |value| Some(Str::from_static(value));
    let topic = match name {
        GROUPS_TOPIC => internal(
            "offsets.topic",
            &[("cleanup.policy", fixed("compact")), ("compression.type", fixed("producer"))],
        ),
        TRANSACTIONS_TOPIC => internal(
            "transaction.state.log",
            &[
                ("cleanup.policy", fixed("compact")),
                ("compression.type", fixed("uncompressed")),
                ("min.insync.replicas", value("transaction.state.log.min.isr")),
                ("unclean.leader.election.enable", fixed("false")),
            ],
        ),
        SHARE_STATE_TOPIC => internal(
            "share.coordinator.state.topic",
            &[
                ("cleanup.policy", fixed("delete")),
                ("compression.type", fixed("producer")),
                ("min.insync.replicas", value("share.coordinator.state.topic.min.isr")),
                ("retention.ms", fixed("-1")),
            ],
        ),
        _ => CreatableTopic {
            num_partitions: if config.is_set("num.partitions") {
                config.topics.num_partitions
            } else {
                -1
            },
            replication_factor: if config.is_set("default.replication.factor") {
                i16::try_from(config.topics.replication_factor).unwrap_or(i16::MAX)
            } else {
                -1
            },
            ..CreatableTopic::default()
        },
    };
    CreatableTopic { name: Str::from(name), ..topic }
}

/// Returns the topic with the records about remote segments. Local segments are deleted because of
/// these records, so no default of the brokers may lose one.
fn remote_metadata_topic(config: &TieringConfig) -> CreatableTopic {
    let (min_isr, retention_ms) =
        (config.metadata_min_isr.to_string(), config.metadata_retention_ms.to_string());
    let configs = [
        ("cleanup.policy", "delete"),
        ("flush.messages", "1"),
        ("min.insync.replicas", min_isr.as_str()),
        ("remote.storage.enable", "false"),
        ("retention.bytes", "-1"),
        ("retention.ms", retention_ms.as_str()),
        ("unclean.leader.election.enable", "false"),
    ];
    let configs = configs.map(|(name, value)| CreatableTopicConfig {
        name: Str::from_static(name),
        value: Some(Str::from(value)),
    });
    CreatableTopic {
        name: Str::from_static(METADATA_TOPIC),
        num_partitions: config.metadata_partitions,
        replication_factor: config.metadata_replicas,
        configs: configs.into(),
        ..CreatableTopic::default()
    }
}

/// Topics to create. The request of a client is forwarded with its identity, so that the controller
/// can authorize it and apply its quota.
struct Creation<'a> {
    broker: &'a Broker,
    request: CreateTopicsRequest,
    client: Option<RequestContext>,
}

impl ControllerRequest for Creation<'_> {
    type Answer = CreateTopicsResponse;

    async fn handle_locally(&self, controller: &ControllerHandle) -> Option<CreateTopicsResponse> {
        let Some(client) = &self.client else {
            return self.request.handle_locally(controller).await;
        };
        // As for a forwarded request, the quota rejects topics, but does not pause the connection.
        let client = RequestContext { connection: Arc::default(), ..client.clone() };
        let (broker, request) = (self.broker, &self.request);
        let usage = ClientUsage::new(&broker.dynamic.quotas, broker.metadata.load_full(), &client);
        let version = CreateTopicsRequest::MAX_VERSION;
        match quotas::create_topics(Some(&usage), controller, request, version).await {
            Ok(response) => Some(response),
            Err(error) => (!error.is_elsewhere()).then(|| create_topics::refuse(request, &error)),
        }
    }

    async fn send(
        &self,
        connection: &Connection,
    ) -> Result<Option<CreateTopicsResponse>, ClientError> {
        let Some(client) = &self.client else { return self.request.send(connection).await };
        let version = connection.version::<CreateTopicsRequest>()?;
        let frame = encode_request_frame(0, client.client_id.as_deref(), version, &self.request)?;
        // Without the size of the frame.
        let envelope = envelope::wrap(client, frame.freeze().slice(4..))?;
        let response = match envelope::send(connection, &envelope).await? {
            None => return Ok(None),
            Some(Ok(response)) => response,
            Some(Err(code)) => {
                let error = ControllerError { code, message: None };
                return Ok(Some(create_topics::refuse(&self.request, &error)));
            }
        };
        Ok(Some(decode_response::<CreateTopicsRequest>(response, version)?))
    }
}

/// Sends the request to the active controller.
async fn send_create_topics(
    broker: &Broker,
    topics: Vec<CreatableTopic>,
    client: Option<RequestContext>,
) -> Result<CreateTopicsResponse, NoAnswer> {
    let timeout_ms = broker.config.broker.request_timeout_ms;
    let request = CreateTopicsRequest { topics, timeout_ms, validate_only: false };
    let creation = Creation { broker, request, client };
    broker.to_controller.send_request(&creation, broker.request_timeout()).await
}

/// Log once that consumer groups, transactions or share groups are not served, because each client
/// repeats the search for its coordinator.
static LOGGED: [Once; 3] = [const { Once::new() }; 3];

fn log_failure(name: &str, error: ErrorCode, why: &str) {
    let [groups, transactions, shares] = &LOGGED;
    let coordinated = match name {
        GROUPS_TOPIC => Some((groups, "consumer groups", "offsets.topic.replication.factor=1")),
        TRANSACTIONS_TOPIC => Some((
            transactions,
            "transactions",
            "transaction.state.log.replication.factor=1 and transaction.state.log.min.isr=1",
        )),
        SHARE_STATE_TOPIC => Some((
            shares,
            "share groups",
            "share.coordinator.state.topic.replication.factor=1 and share.coordinator.state.topic.min.isr=1",
        )),
        _ => None,
    };
    if let Some((once, what, keys)) = coordinated
        && error == ErrorCode::INVALID_REPLICATION_FACTOR
    {
        once.call_once(|| {
            tracing::error!(
                "Cannot create {name}, so {what} do not work: its replication factor exceeds the number of brokers. Set {keys} on each broker and restart them: {why}"
            );
        });
    } else {
        tracing::warn!("Cannot create topic {name} automatically: {error}: {why}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::parse_properties;

    #[test]
    fn the_controller_chooses_the_numbers_that_the_broker_does_not_set() {
        let numbers = |line: &str| {
            let file = format!(
                "process.roles=broker\nnode.id=1\ncontroller.listener.names=CONTROLLER\n\
                 controller.quorum.voters=2@localhost:9093\n{line}"
            );
            let config = Config::from_properties(parse_properties(file.as_bytes()).unwrap());
            let topic = topic(&config.unwrap(), "t");
            (topic.num_partitions, topic.replication_factor)
        };
        assert_eq!(numbers("num.partitions=1"), (1, -1));
        assert_eq!(numbers("default.replication.factor=3"), (-1, 3));
    }
}
