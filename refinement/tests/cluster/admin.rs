//! What a scenario does as an administrator. Requests are repeated until they succeed, because the
//! active controller may change at any time.

use kraftig_log::meta_properties::MetaProperties;
use kraftig_wire::ErrorCode;
use kraftig_wire::messages::describe_cluster_request::DescribeClusterRequest;
use kraftig_wire::messages::find_coordinator_request::FindCoordinatorRequest;
use kraftig_wire::messages::metadata_response::MetadataResponsePartition;
use kraftig_wire::messages::remove_raft_voter_request::RemoveRaftVoterRequest;
use kraftig_wire::messages::update_features_request::{FeatureUpdateKey, UpdateFeaturesRequest};
use tokio::time::sleep;

use crate::common::client::Client;
use crate::common::requests;
use crate::nodes::{Cluster, RETRY};

/// The internal topics. Each has one partition, with a replica on each node.
pub(crate) const OFFSETS: &str = "__consumer_offsets";
pub(crate) const TRANSACTIONS: &str = "__transaction_state";

impl Cluster {
    /// Connects to a broker that runs.
    pub(crate) async fn any_client(&self) -> Client {
        self.client(self.running()[0]).await
    }

    /// Returns the leader of the quorum, as soon as it is a node that runs.
    pub(crate) async fn active_controller(&self) -> i32 {
        let request = DescribeClusterRequest { endpoint_type: 2, ..Default::default() };
        loop {
            for id in self.running() {
                if self.controller_client(id).await.call(2, &request).await.controller_id == id {
                    return id;
                }
            }
            sleep(RETRY).await;
        }
    }

    pub(crate) async fn make_voters_dynamic(&self) {
        let feature = "kraft.version".into();
        let update = FeatureUpdateKey { feature, max_version_level: 1, ..Default::default() };
        let request = UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() };
        let mut client = self.any_client().await;
        while client.call(2, &request).await.error_code != ErrorCode::NONE.0 {
            sleep(RETRY).await;
        }
    }

    pub(crate) async fn remove_voter(&self, voter_id: i32) {
        let properties = MetaProperties::read(&self.log_dir(voter_id)).unwrap();
        let voter_directory_id = properties.directory_id.unwrap().0;
        let request = RemoveRaftVoterRequest { cluster_id: None, voter_id, voter_directory_id };
        let mut client = self.any_client().await;
        // A repeated request may find that the first one has removed the voter.
        let removed = [ErrorCode::NONE.0, ErrorCode::VOTER_NOT_FOUND.0];
        while !removed.contains(&client.call(0, &request).await.error_code) {
            sleep(RETRY).await;
        }
    }

    /// Creates a topic with one partition, which the first replica leads.
    pub(crate) async fn create_topic(
        &self,
        name: &str,
        replicas: &[i32],
        configs: &[(&str, &str)],
    ) {
        let mut request = requests::create_on(name, replicas);
        request.topics[0].configs = requests::topic_configs(configs);
        let mut client = self.any_client().await;
        // A repeated request may find the topic of the first one.
        let created = [ErrorCode::NONE.0, ErrorCode::TOPIC_ALREADY_EXISTS.0];
        while !created.contains(&client.call(7, &request).await.topics[0].error_code) {
            sleep(RETRY).await;
        }
        self.partition(name, |partition| partition.leader_id == replicas[0]).await;
    }

    pub(crate) async fn delete_topic(&self, name: &str) {
        let request = requests::delete_topics(&[name], 30_000);
        let mut client = self.any_client().await;
        // A repeated request may find that the first one has deleted the topic.
        let deleted = [ErrorCode::NONE.0, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION.0];
        while !deleted.contains(&client.call(5, &request).await.responses[0].error_code) {
            sleep(RETRY).await;
        }
    }

    /// Sets a key of the resource with this type and name.
    pub(crate) async fn configure(
        &self,
        (resource_type, name): (i8, &str),
        key: &str,
        value: &str,
    ) {
        let request = requests::alter_configs(resource_type, name, &[(key, value)]);
        let mut client = self.any_client().await;
        while client.call(1, &request).await.responses[0].error_code != ErrorCode::NONE.0 {
            sleep(RETRY).await;
        }
    }

    /// Deletes a key of the resource with this type and name.
    pub(crate) async fn unconfigure(&self, (resource_type, name): (i8, &str), key: &str) {
        const DELETE: i8 = 1;
        let mut request = requests::alter_configs(resource_type, name, &[(key, "")]);
        let config = &mut request.resources[0].configs[0];
        (config.config_operation, config.value) = (DELETE, None);
        let mut client = self.any_client().await;
        while client.call(1, &request).await.responses[0].error_code != ErrorCode::NONE.0 {
            sleep(RETRY).await;
        }
    }

    /// Waits until the only partition of a topic satisfies a condition on all nodes that run.
    pub(crate) async fn partition(
        &self,
        topic: &str,
        condition: impl Fn(&MetadataResponsePartition) -> bool,
    ) -> MetadataResponsePartition {
        let mut last = None;
        for id in self.running() {
            last = Some(self.client(id).await.partition(topic, &condition).await);
        }
        last.expect("a node runs")
    }

    /// Returns the leader of a topic's partition, as soon as it is a node that runs.
    pub(crate) async fn leader(&self, topic: &str) -> i32 {
        let running = self.running();
        self.partition(topic, |partition| running.contains(&partition.leader_id)).await.leader_id
    }

    /// Waits until all replicas of a topic's partition are in sync.
    pub(crate) async fn in_sync(&self, topic: &str) {
        self.partition(topic, |it| it.isr_nodes.len() == it.replica_nodes.len()).await;
    }

    /// Makes a replica that is in sync the leader of a topic's partition. The former leader may be
    /// paused.
    pub(crate) async fn elect(&self, topic: &str, leader: i32) {
        let mut client = self.any_client().await;
        let mut replicas = client.partition(topic, |_| true).await.replica_nodes;
        replicas.sort_by_key(|id| *id != leader);
        let prefer = requests::reassign(topic, 0, Some(replicas));
        let elect = requests::elect(topic, 0);
        loop {
            client.call(0, &prefer).await;
            client.call(2, &elect).await;
            if client.partition(topic, |_| true).await.leader_id == leader {
                break;
            }
            sleep(RETRY).await;
        }
        self.partition(topic, |partition| partition.leader_id == leader).await;
    }

    /// Moves a topic's partition to these replicas, and waits until all of them are in sync.
    pub(crate) async fn reassign(&self, topic: &str, replicas: &[i32]) {
        let request = requests::reassign(topic, 0, Some(replicas.into()));
        let mut client = self.any_client().await;
        while client.partition(topic, |_| true).await.replica_nodes != replicas {
            client.call(0, &request).await;
            sleep(RETRY).await;
        }
        let is_done = |it: &MetadataResponsePartition| {
            it.replica_nodes == replicas && it.isr_nodes.len() == replicas.len()
        };
        self.partition(topic, is_done).await;
    }

    /// Returns the coordinator of all groups ([`OFFSETS`]) or transactions ([`TRANSACTIONS`]). The
    /// first call creates its topic, which needs all three nodes.
    pub(crate) async fn coordinator(&self, topic: &str) -> i32 {
        let key_type = i8::from(topic == TRANSACTIONS);
        let request = FindCoordinatorRequest { key: "any".into(), key_type, ..Default::default() };
        let mut client = self.any_client().await;
        while client.call(3, &request).await.error_code != ErrorCode::NONE.0 {
            sleep(RETRY).await;
        }
        self.leader(topic).await
    }
}
