//! Tests of the rules for streams groups, and of the creation of their topics.

use kraftig_spec::authorizer::{CLUSTER, Operation, ResourceType};
use kraftig_spec::controller::record::TOPIC_RESOURCE;
use kraftig_spec::controller::{ConfigResource, GROUPS_TOPIC, STREAMS_VERSION};
use kraftig_wire::messages::streams_group_describe_request::StreamsGroupDescribeRequest;
use kraftig_wire::messages::streams_group_heartbeat_request::{
    KeyValue, StreamsGroupHeartbeatRequest, Subtopology, TopicInfo, Topology,
};
use kraftig_wire::messages::streams_group_topology_description_update_request as update;
use kraftig_wire::messages::update_features_request::{FeatureUpdateKey, UpdateFeaturesRequest};

use super::*;

const GROUP: Str = Str::from_static("application");

fn changelog(name: &str) -> TopicInfo {
    TopicInfo { name: name.into(), ..TopicInfo::default() }
}

/// Returns the first heartbeat of an application with one subtopology.
fn join(source: &str, changelogs: Vec<TopicInfo>) -> StreamsGroupHeartbeatRequest {
    let subtopology = Subtopology {
        subtopology_id: "0".into(),
        source_topics: vec![source.into()],
        state_changelog_topics: changelogs,
        ..Subtopology::default()
    };
    StreamsGroupHeartbeatRequest {
        group_id: GROUP,
        member_id: "member".into(),
        process_id: Some("process".into()),
        rebalance_timeout_ms: 60_000,
        topology: Some(Topology { epoch: 0, subtopologies: vec![subtopology] }),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        ..StreamsGroupHeartbeatRequest::default()
    }
}

fn describe() -> StreamsGroupDescribeRequest {
    StreamsGroupDescribeRequest {
        group_ids: vec![GROUP],
        include_authorized_operations: true,
        ..StreamsGroupDescribeRequest::default()
    }
}

fn update() -> update::StreamsGroupTopologyDescriptionUpdateRequest {
    update::StreamsGroupTopologyDescriptionUpdateRequest { group_id: GROUP, ..Default::default() }
}

impl Cluster {
    /// Returns the errors of the three APIs for [`EVE`].
    async fn streams_errors(&self) -> [ErrorCode; 3] {
        [
            self.ask_as(EVE, false, 1, &join(SEEN, Vec::new())).await.error_code,
            self.ask_as(EVE, false, 1, &describe()).await.groups[0].error_code,
            self.ask_as(EVE, false, 0, &update()).await.error_code,
        ]
        .map(ErrorCode)
    }

    /// Repeats a heartbeat until the detail of its status `MISSING_INTERNAL_TOPICS` is as expected,
    /// and returns it. It is empty without this status.
    async fn await_missing(
        &self,
        user: &str,
        request: &StreamsGroupHeartbeatRequest,
        is_expected: impl Fn(&str) -> bool,
    ) -> Str {
        loop {
            let response = self.ask_as(user, false, 1, request).await;
            assert_eq!(response.error_code, 0, "{response:?}");
            let status = response.status.into_iter().flatten().find(|it| it.status_code == 3);
            let detail = status.map_or_default(|it| it.status_detail);
            if is_expected(&detail) {
                return detail;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn members_need_the_group_then_valid_names_and_then_all_topics() {
    let cluster = Cluster::start().await;
    cluster.create(SEEN).await;
    assert_eq!(cluster.streams_errors().await, [ErrorCode::GROUP_AUTHORIZATION_FAILED; 3]);
    let error = async |request: StreamsGroupHeartbeatRequest| {
        ErrorCode(cluster.ask_as(EVE, false, 0, &request).await.error_code)
    };
    assert_eq!(error(join(GROUPS_TOPIC, vec![])).await, ErrorCode::GROUP_AUTHORIZATION_FAILED);
    cluster.grant(ResourceType::Group, &GROUP, Operation::Read).await;
    assert_eq!(error(join(GROUPS_TOPIC, vec![])).await, ErrorCode::STREAMS_INVALID_TOPOLOGY);
    assert_eq!(error(join("a b", vec![])).await, ErrorCode::STREAMS_INVALID_TOPOLOGY);

    cluster.grant(ResourceType::Topic, SEEN, Operation::Describe).await;
    let additions: [fn(&mut Subtopology); 4] = [
        |it| it.source_topics.push(HIDDEN.into()),
        |it| it.repartition_sink_topics.push(HIDDEN.into()),
        |it| it.repartition_source_topics.push(changelog(HIDDEN)),
        |it| it.state_changelog_topics.push(changelog(HIDDEN)),
    ];
    for add in additions {
        let mut request = join(SEEN, Vec::new());
        add(&mut request.topology.as_mut().unwrap().subtopologies[0]);
        assert_eq!(error(request).await, ErrorCode::TOPIC_AUTHORIZATION_FAILED);
    }
    let allowed = [ErrorCode::NONE, ErrorCode::NONE, ErrorCode::UNSUPPORTED_VERSION];
    assert_eq!(cluster.streams_errors().await, allowed);
    assert!(cluster.call(0, &update()).await.error_message.unwrap().contains("plugin"));
    cluster.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_description_needs_all_topics_of_the_topology() {
    let cluster = Cluster::start().await;
    cluster.create(SEEN).await;
    assert_eq!(cluster.call(1, &join(SEEN, vec![changelog(HIDDEN)])).await.error_code, 0);
    cluster.grant(ResourceType::Group, &GROUP, Operation::Describe).await;
    cluster.grant(ResourceType::Topic, SEEN, Operation::Describe).await;
    let described = async || cluster.ask_as(EVE, false, 1, &describe()).await.groups.remove(0);
    let group = described().await;
    assert_eq!(ErrorCode(group.error_code), ErrorCode::TOPIC_AUTHORIZATION_FAILED);
    assert_eq!((group.topology, group.members), (None, Vec::new()));
    cluster.grant(ResourceType::Topic, HIDDEN, Operation::Describe).await;
    let group = described().await;
    assert_eq!((group.error_code, group.members.len()), (0, 1));
    assert_eq!(group.authorized_operations, 1 << Operation::Describe as i8);
    cluster.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_broker_or_the_feature_disables_the_apis_before_any_authorization() {
    let disabled = [ErrorCode::UNSUPPORTED_VERSION; 3];
    let keys = [
        ("group.coordinator.rebalance.protocols", "classic,consumer"),
        ("authorizer.class.name", ""),
    ];
    let cluster = Cluster::start_with(&keys).await;
    assert_eq!(cluster.streams_errors().await, disabled);
    cluster.node.stop().await;

    let cluster = Cluster::start().await;
    let feature = FeatureUpdateKey {
        feature: STREAMS_VERSION.into(),
        upgrade_type: 2,
        ..FeatureUpdateKey::default()
    };
    let disable = UpdateFeaturesRequest { feature_updates: vec![feature], ..Default::default() };
    assert_eq!(cluster.call(2, &disable).await.error_code, 0);
    assert_eq!(cluster.streams_errors().await, disabled);
    cluster.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn internal_topics_are_created_if_the_client_may_create_all() {
    let cluster =
        Cluster::start_with(&[("auto.create.topics.enable", "false"), ("num.partitions", "7")])
            .await;
    cluster.create(SEEN).await;
    cluster.grant(ResourceType::Group, &GROUP, Operation::Read).await;
    cluster.grant(ResourceType::Topic, "*", Operation::Describe).await;
    cluster.grant(ResourceType::Topic, "a", Operation::Create).await;
    let policy = KeyValue { key: "cleanup.policy".into(), value: "compact".into() };
    let compacted = TopicInfo { topic_configs: vec![policy], ..changelog("a") };
    let request = join(SEEN, vec![compacted, changelog("b")]);
    let detail = cluster.await_missing(EVE, &request, |_| true).await;
    assert!(detail.ends_with("; Unauthorized to CREATE on topics b."), "{detail}");
    let image = || cluster.services().broker.metadata.load_full();
    // The controller processes this after any creation that the heartbeat has started.
    cluster.create(HIDDEN).await;
    assert!(image().topic("a").is_none());

    cluster.grant(ResourceType::Cluster, CLUSTER, Operation::Create).await;
    cluster.await_missing(EVE, &request, str::is_empty).await;
    let image = image();
    assert_eq!(["a", "b"].map(|name| image.topic(name).unwrap().partitions.len()), [1, 1]);
    let resource = ConfigResource { resource_type: TOPIC_RESOURCE, name: "a".into() };
    assert_eq!(image.config(&resource, "cleanup.policy"), Some("compact"));
    cluster.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_creations_appear_in_a_later_status() {
    let cluster = Cluster::start().await;
    cluster.create(SEEN).await;
    let replicated = |name| TopicInfo { replication_factor: 2, ..changelog(name) };
    let request = join(SEEN, ["a", "b", "c", "d"].map(replicated).into());
    let first = cluster.await_missing("admin", &request, |_| true).await;
    assert!(!first.is_empty() && !first.contains("Creation failed"), "{first}");
    let detail = cluster.await_missing("admin", &request, |it| it.ends_with(") and 1 more.")).await;
    let expected = format!("{first}; Creation failed: a (Unable to replicate the partition 2 time");
    assert!(detail.starts_with(&expected), "{detail}");
    cluster.node.stop().await;
}
