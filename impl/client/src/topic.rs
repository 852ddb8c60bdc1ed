//! Topics and the leaders of their partitions.

use kraftig_wire::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use kraftig_wire::messages::metadata_response::MetadataResponseTopic;
use kraftig_wire::{ErrorCode, Str, Uuid};

use crate::{Client, Error, To, check};

/// The topics of a metadata request.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Topics<'a> {
    All,
    Named(&'a [Str]),
    /// The same, but the cluster never creates them.
    Existing(&'a [Str]),
    WithIds(&'a [Uuid]),
}

/// A topic and the leaders of its partitions.
#[derive(Clone, Debug)]
pub(crate) struct Topic {
    pub(crate) name: Str,
    pub(crate) id: Uuid,
    pub(crate) is_internal: bool,
    /// The leader of each partition. `None` if it has none at the moment.
    pub(crate) leaders: Vec<Option<i32>>,
    pub(crate) leader_epochs: Vec<i32>,
    /// The reason why the partitions are unknown, or `NONE`.
    pub(crate) error: ErrorCode,
}

impl Client {
    /// Returns topics. Those that do not exist have an error. The cluster creates missing topics if
    /// `auto.create.topics.enable` is set.
    pub(crate) async fn topics(&self, topics: Topics<'_>) -> Result<Vec<Topic>, Error> {
        let by_name =
            |name: &Str| MetadataRequestTopic { topic_id: Uuid::ZERO, name: Some(name.clone()) };
        let by_id = |id: &Uuid| MetadataRequestTopic { topic_id: *id, name: None };
        let request = MetadataRequest {
            topics: match topics {
                Topics::All => None,
                Topics::Named(names) | Topics::Existing(names) => {
                    Some(names.iter().map(by_name).collect())
                }
                Topics::WithIds(ids) => Some(ids.iter().map(by_id).collect()),
            },
            allow_auto_topic_creation: !matches!(topics, Topics::Existing(_)),
            ..MetadataRequest::default()
        };
        let metadata = self.send(To::Any, &request, |response| response.error_code).await?;
        check(metadata.error_code, None)?;
        let nodes = metadata.brokers.iter();
        self.learn_nodes(nodes.map(|node| (node.node_id, &*node.host, node.port)));
        Ok(metadata.topics.into_iter().map(Topic::from).collect())
    }
}

impl From<MetadataResponseTopic> for Topic {
    fn from(topic: MetadataResponseTopic) -> Self {
        let mut partitions = topic.partitions;
        partitions.sort_unstable_by_key(|partition| partition.partition_index);
        let leader = |id: i32| Some(id).filter(|id| *id >= 0);
        Self {
            // Detached from the frame, because topics are stored.
            name: topic.name.unwrap_or_default().detach(),
            id: topic.topic_id,
            is_internal: topic.is_internal,
            leader_epochs: partitions.iter().map(|partition| partition.leader_epoch).collect(),
            leaders: partitions.into_iter().map(|partition| leader(partition.leader_id)).collect(),
            error: ErrorCode(topic.error_code),
        }
    }
}
