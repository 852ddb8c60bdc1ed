//! The requests with which the supervisor sets a cluster up, and checks whether it is ready.
//!
//! Each check fails with the first condition that is not met. [`Wait`] repeats it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use kraftig_client::{Bootstrap, Client, Connection, HostPort, Options, To, check};
use kraftig_server::net::client::{ClientOptions, SharedSecurity};
use kraftig_spec::sasl::ScramHash;
use kraftig_tools_common::output::{Failure, fail};
use kraftig_wire::Str;
use kraftig_wire::messages::alter_user_scram_credentials_request::AlterUserScramCredentialsRequest;
use kraftig_wire::messages::create_topics_request::{
    CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use kraftig_wire::messages::describe_cluster_request::DescribeClusterRequest;
use kraftig_wire::messages::list_offsets_request::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use kraftig_wire::messages::metadata_request::MetadataRequest;
use kraftig_wire::messages::metadata_response::MetadataResponse;
use tokio::time::{sleep, timeout};

use super::ports::HOST;
use super::settings::{Settings, Topic, TopicSetting, is_broker};
use crate::common::scram::{self, DEFAULT_ITERATIONS};
use crate::start::secured::{Secured, USER};

/// Timeout of a wait, and of a request.
const TIMEOUT: Duration = Duration::from_mins(1);
/// The bounds of the delay between two checks.
const MIN_DELAY: Duration = Duration::from_millis(2);
const MAX_DELAY: Duration = Duration::from_millis(100);
/// The `endpoint_type` of controllers in `DescribeCluster`.
const CONTROLLER_ENDPOINTS: i8 = 2;
/// The timestamp in `ListOffsets` that stands for the log start offset.
const EARLIEST: i64 = -2;

/// The port of each running broker, or of each running controller, by its id.
pub(super) type Running = BTreeMap<i32, u16>;

/// A wait for a condition, since its beginning.
pub(super) struct Wait(Instant);

impl Wait {
    pub(super) fn begin() -> Self {
        Self(Instant::now())
    }

    /// Returns when the next check is due. After the timeout, fails with the unmet condition.
    pub(super) async fn retry(&self, unmet: &str) -> Result<(), Failure> {
        let elapsed = self.0.elapsed();
        if elapsed >= TIMEOUT {
            return fail(format!("Timed out after {} s. {unmet}", TIMEOUT.as_secs()));
        }
        sleep((elapsed / 20).clamp(MIN_DELAY, MAX_DELAY)).await;
        Ok(())
    }
}

/// Connects to a node. A broker responds only when it is registered and unfenced.
pub(super) async fn connect(id: i32, port: u16) -> Result<Connection, Failure> {
    let options = ClientOptions {
        client_id: "kraftig-dev".to_owned(),
        connect_timeout: TIMEOUT,
        max_response_bytes: 256 << 20,
        resets: false,
        security: SharedSecurity::default(),
    };
    let opened = Connection::open(&HOST.to_string(), port, &options).await;
    opened.map_err(|error| Failure(format!("Node {id} does not respond: {error}")))
}

/// Checks that a node responds. With `--port`, another cluster may have taken a broker's port.
pub(super) async fn check_node(id: i32, port: u16, cluster_id: &str) -> Result<(), Failure> {
    let connection = connect(id, port).await?;
    if is_broker(id) {
        let request = MetadataRequest { topics: Some(Vec::new()), ..MetadataRequest::default() };
        let metadata = timeout(TIMEOUT, connection.send(&request)).await??;
        if metadata.cluster_id.as_deref() != Some(cluster_id) {
            return fail(format!("Another cluster listens on port {port}."));
        }
    }
    Ok(())
}

/// Creates the user, if its mechanism is SCRAM. A broker that starts later has it before it serves.
pub(super) async fn create_user(
    controllers: Vec<HostPort>,
    secured: &Secured,
) -> Result<(), Failure> {
    let Some((mechanism, password)) = &secured.login else { return Ok(()) };
    let mut hashes = ScramHash::ALL.into_iter();
    let Some(hash) = hashes.find(|hash| hash.mechanism() == *mechanism) else { return Ok(()) };
    let upsertions = vec![scram::upsertion(USER, hash, password, DEFAULT_ITERATIONS)?];
    let request = AlterUserScramCredentialsRequest { upsertions, deletions: Vec::new() };
    let client = Client::new(Bootstrap::Controllers(controllers), Options::default());
    let response = client.send(To::Controller, &request, |response| {
        response.results.first().map_or(0, |user| user.error_code)
    });
    for user in response.await?.results {
        check(user.error_code, user.error_message.as_ref())
            .map_err(|error| Failure(format!("Cannot create the user {USER}: {error}")))?;
    }
    Ok(())
}

/// Creates the topics through a broker.
pub(super) async fn create_topics(
    broker: &Connection,
    settings: &Settings<'_>,
) -> Result<(), Failure> {
    let configs = |topic: &Topic| {
        let own = settings.topic_configs.iter().filter(|it| it.topic == topic.name);
        // The last value of a key applies.
        let own: BTreeMap<_, _> = own.map(|TopicSetting { key, value, .. }| (key, value)).collect();
        let config = |(key, value)| CreatableTopicConfig {
            name: Str::from(key),
            value: Some(Str::from(value)),
        };
        own.into_iter().map(config).collect()
    };
    let creatable = |topic: &Topic| CreatableTopic {
        name: Str::from(&topic.name),
        num_partitions: topic.partitions.unwrap_or(-1),
        replication_factor: topic.replicas.unwrap_or(-1),
        configs: configs(topic),
        ..CreatableTopic::default()
    };
    let request = CreateTopicsRequest {
        topics: settings.topics.iter().map(creatable).collect(),
        timeout_ms: TIMEOUT.as_millis() as i32,
        validate_only: false,
    };
    for topic in timeout(TIMEOUT, broker.send(&request)).await??.topics {
        if let Err(error) = check(topic.error_code, topic.error_message.as_ref()) {
            return fail(format!("Cannot create the topic {}: {error}", topic.name));
        }
    }
    Ok(())
}

/// Checks that one of the running controllers reports itself as the active one.
pub(super) async fn check_controllers(controllers: &Running) -> Result<(), Failure> {
    let request = DescribeClusterRequest {
        endpoint_type: CONTROLLER_ENDPOINTS,
        ..DescribeClusterRequest::default()
    };
    for (&id, &port) in controllers {
        let connection = connect(id, port).await?;
        if timeout(TIMEOUT, connection.send(&request)).await??.controller_id == id {
            return Ok(());
        }
    }
    fail("No running controller is active.")
}

/// Checks that the running brokers list each other and have the same partitions, among them those
/// of `topics`. Each partition must be settled, and its leader must serve it.
pub(super) async fn check_brokers(brokers: &Running, topics: &[Topic]) -> Result<(), Failure> {
    let request = MetadataRequest { topics: None, ..MetadataRequest::default() };
    let mut previous: Option<View> = None;
    for (&id, &port) in brokers {
        let connection = connect(id, port).await?;
        let metadata = timeout(TIMEOUT, connection.send(&request)).await??;
        // Other brokers may be listed as well: they remain for some time after they are fenced.
        let listed: BTreeSet<i32> = metadata.brokers.iter().map(|it| it.node_id).collect();
        if let Some(other) = brokers.keys().find(|other| !listed.contains(*other)) {
            return fail(format!("Broker {id} does not list broker {other}."));
        }
        let view = partitions(metadata);
        if let Some(topic) = topics.iter().find(|it| !view.contains_key(&(Str::from(&it.name), 0)))
        {
            return fail(format!("Broker {id} does not have the topic {}.", topic.name));
        }
        if let Some(((topic, index), it)) = view.iter().find(|(_, it)| !it.is_settled(brokers)) {
            return fail(format!(
                "{topic}-{index} has the leader {} and the in-sync replicas {:?} of {:?}.",
                it.leader, it.in_sync, it.replicas
            ));
        }
        if previous.as_ref().is_some_and(|previous| *previous != view) {
            return fail(format!("The metadata of broker {id} differs from that of another one."));
        }
        check_leader(id, &connection, &view).await?;
        previous = Some(view);
    }
    Ok(())
}

/// A partition in the metadata of a broker.
#[derive(PartialEq, Eq)]
struct Partition {
    /// -1 if there is none.
    leader: i32,
    leader_epoch: i32,
    replicas: BTreeSet<i32>,
    in_sync: BTreeSet<i32>,
}

/// Partitions by their topic and index.
type View = BTreeMap<(Str, i32), Partition>;

impl Partition {
    /// Returns whether exactly the running replicas are in sync, and one of them leads. A partition
    /// without running replicas is settled when it has no leader.
    fn is_settled(&self, brokers: &Running) -> bool {
        let running: BTreeSet<i32> =
            self.replicas.iter().copied().filter(|id| brokers.contains_key(id)).collect();
        if running.is_empty() {
            return self.leader < 0;
        }
        running.contains(&self.leader) && self.in_sync == running
    }
}

fn partitions(metadata: MetadataResponse) -> View {
    let mut view = View::new();
    for topic in metadata.topics {
        let name = topic.name.unwrap_or_default();
        for it in topic.partitions {
            let partition = Partition {
                leader: it.leader_id,
                leader_epoch: it.leader_epoch,
                replicas: it.replica_nodes.into_iter().collect(),
                in_sync: it.isr_nodes.into_iter().collect(),
            };
            view.insert((name.clone(), it.partition_index), partition);
        }
    }
    view
}

/// Checks that a broker acts as the leader of the partitions for which the metadata names it.
async fn check_leader(id: i32, broker: &Connection, view: &View) -> Result<(), Failure> {
    let mut led: BTreeMap<Str, Vec<ListOffsetsPartition>> = BTreeMap::new();
    for ((topic, index), partition) in view.iter().filter(|(_, it)| it.leader == id) {
        led.entry(topic.clone()).or_default().push(ListOffsetsPartition {
            partition_index: *index,
            current_leader_epoch: partition.leader_epoch,
            timestamp: EARLIEST,
        });
    }
    let topics = led.into_iter().map(|(name, partitions)| ListOffsetsTopic { name, partitions });
    let request = ListOffsetsRequest {
        replica_id: -1,
        topics: topics.collect(),
        ..ListOffsetsRequest::default()
    };
    for topic in timeout(TIMEOUT, broker.send(&request)).await??.topics {
        for partition in &topic.partitions {
            if let Err(error) = check(partition.error_code, None) {
                let index = partition.partition_index;
                return fail(format!("Broker {id} does not serve {}-{index}: {error}", topic.name));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_settled(leader: i32, in_sync: &[i32], running: &[i32]) -> bool {
        let in_sync = in_sync.iter().copied().collect();
        let partition = Partition { leader, leader_epoch: 0, replicas: [1, 2].into(), in_sync };
        partition.is_settled(&running.iter().map(|id| (*id, 0)).collect())
    }

    #[test]
    fn a_settled_partition_has_exactly_its_running_replicas() {
        assert!(is_settled(1, &[1, 2], &[1, 2, 3]));
        assert!(is_settled(2, &[2], &[2, 3]));
        assert!(is_settled(-1, &[], &[3]));
        assert!(!is_settled(1, &[1], &[1, 2]));
        assert!(!is_settled(1, &[1, 2], &[1]));
        assert!(!is_settled(-1, &[1, 2], &[1, 2]));
        assert!(!is_settled(1, &[1], &[3]));
    }
}
