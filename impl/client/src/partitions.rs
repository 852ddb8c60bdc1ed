//! Requests for partitions, which their leaders serve.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use kraftig_spec::collect::CollectTree as _;
use kraftig_wire::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use kraftig_wire::messages::metadata_response::MetadataResponse;
use kraftig_wire::{ErrorCode, Request, Str, Uuid};

use crate::attempts::Attempts;
use crate::{Client, Error, To};

/// The topic and the index of a partition.
pub type Partition = (Str, i32);

/// The result of a request for each partition.
pub type Results<T> = BTreeMap<Partition, Result<T, Error>>;

impl Client {
    /// Sends a request for partitions to their leaders, and returns the result for each partition.
    ///
    /// `request` creates the request for the partitions of one leader, and `results` returns the
    /// results in its response. If a partition has moved, has no leader at the moment, or has a
    /// storage error, the request is repeated for this partition.
    pub async fn send_to_leaders<R: Request, T>(
        &self,
        partitions: impl IntoIterator<Item = Partition>,
        request: impl Fn(&[Partition]) -> R,
        results: impl Fn(R::Response) -> Vec<(Partition, Result<T, Error>)>,
    ) -> Result<Results<T>, Error> {
        let mut pending: BTreeSet<Partition> = partitions.into_iter().collect();
        let mut all = Results::new();
        let mut attempts = Attempts::new(self.options());
        while !pending.is_empty() {
            let topics: BTreeSet<&Str> = pending.iter().map(|(topic, _)| topic).collect_tree();
            let metadata = match self.attempt(To::Any, &metadata_of(topics), &attempts).await {
                Ok(metadata) => metadata,
                Err(error) if error.is_transient() && attempts.next(Some(&error)).await => continue,
                Err(error) => return Err(error),
            };
            let nodes = metadata.brokers.iter();
            self.learn_nodes(nodes.map(|node| (node.node_id, &*node.host, node.port)));
            let leaders = Leaders::of(&metadata);
            let mut by_leader: BTreeMap<i32, Vec<Partition>> = BTreeMap::new();
            for partition in &pending {
                match leaders.get(partition) {
                    Ok(id) => by_leader.entry(id).or_default().push(partition.clone()),
                    Err(code) => {
                        all.insert(partition.clone(), Err(response_error(code)));
                    }
                }
            }
            // One after the other, a frozen leader would use up the time of the later ones.
            let requests: Vec<_> = by_leader.iter().map(|(id, it)| (*id, request(it))).collect();
            let sent = requests.iter().map(|(id, it)| self.attempt(To::Node(*id), it, &attempts));
            let responses = join_all(sent.collect::<Vec<_>>()).await;
            for (partitions, response) in by_leader.into_values().zip(responses) {
                let missing = match &response {
                    Ok(_) => response_error(ErrorCode::UNKNOWN_SERVER_ERROR),
                    Err(error) => error.clone(),
                };
                all.extend(partitions.into_iter().map(|it| (it, Err(missing.clone()))));
                all.extend(response.into_iter().flat_map(&results));
            }
            let error = |partition: &Partition| all.get(partition)?.as_ref().err();
            pending.retain(|partition| error(partition).is_some_and(may_pass));
            let first = pending.first().and_then(|it| Some(with_name(it, error(it)?)));
            if first.is_some() && !attempts.next(first.as_ref()).await {
                break;
            }
        }
        Ok(all)
    }
}

/// A broker also reports a storage error while a disk is only slow. Kafka's clients retry it too.
fn may_pass(error: &Error) -> bool {
    error.is_transient() || error.code() == Some(ErrorCode::KAFKA_STORAGE_ERROR)
}

/// Adds the name of the partition to an error that has no address.
fn with_name((topic, index): &Partition, error: &Error) -> Error {
    let message = Some(format!("{topic}-{index}: {error}").into());
    error.code().map_or_else(|| error.clone(), |code| Error::Response { code, message })
}

fn metadata_of(topics: BTreeSet<&Str>) -> MetadataRequest {
    let topic =
        |name: &Str| MetadataRequestTopic { topic_id: Uuid::ZERO, name: Some(name.clone()) };
    MetadataRequest {
        topics: Some(topics.into_iter().map(topic).collect()),
        allow_auto_topic_creation: false,
        ..MetadataRequest::default()
    }
}

/// The leaders of partitions.
struct Leaders<'a> {
    partitions: BTreeMap<(&'a str, i32), i32>,
    /// The errors of topics without partitions.
    errors: BTreeMap<&'a str, ErrorCode>,
}

impl<'a> Leaders<'a> {
    fn of(metadata: &'a MetadataResponse) -> Self {
        let (mut partitions, mut errors) = (BTreeMap::new(), BTreeMap::new());
        for topic in &metadata.topics {
            let name = topic.name.as_deref().unwrap_or_default();
            if topic.error_code != 0 {
                errors.insert(name, ErrorCode(topic.error_code));
            }
            let leaders =
                topic.partitions.iter().map(|it| ((name, it.partition_index), it.leader_id));
            partitions.extend(leaders);
        }
        Self { partitions, errors }
    }

    fn get(&self, (topic, index): &Partition) -> Result<i32, ErrorCode> {
        match self.partitions.get(&(&**topic, *index)) {
            Some(..0) => Err(ErrorCode::LEADER_NOT_AVAILABLE),
            Some(id) => Ok(*id),
            None => {
                let error = self.errors.get(&**topic).copied();
                Err(error.unwrap_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION))
            }
        }
    }
}

fn response_error(code: ErrorCode) -> Error {
    Error::Response { code, message: None }
}
