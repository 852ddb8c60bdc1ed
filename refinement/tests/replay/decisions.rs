//! Tests that a controller's trace matches the model, and that a changed trace does not.

use std::path::{Path, PathBuf};

use bytes::Bytes;
use kraftig_refinement::decisions::{Replayed, replay};
use kraftig_server::controller::{alter_configs::is_regex, records, stored};
use kraftig_server::dev::DevDirectory;
use kraftig_server::net::client::{ClientOptions, Connection, SharedSecurity};
use kraftig_server::{Node, ServerOptions};
use kraftig_spec::controller::record::{Endpoint, SupportedFeature};
use kraftig_spec::controller::trace::{
    Active, FORMAT, Question, Request, Stored, Taken, TraceRecord,
};
use kraftig_spec::controller::{
    BrokerRegistration, CreatableTopic, CreateTopics, ELR_VERSION, FEATURES, Feature, Heartbeat,
    Metadata, MetadataVersion, Record, Sessions, Settings, bootstrap_records,
};
use kraftig_spec::types::{DirectoryId, Epoch, NodeId, Offset, TopicId, Uuid};
use kraftig_wire::messages::{
    alter_client_quotas_request as quotas, alter_partition_reassignments_request as reassignments,
    alter_user_scram_credentials_request as scram, create_partitions_request as more,
    create_topics_request as topics, elect_leaders_request as elections,
    incremental_alter_configs_request as configs, unregister_broker_request as unregister,
    update_features_request as features,
};

use crate::with;

const BROKER: NodeId = NodeId(5);

/// The server's controller without its node.
struct Controller {
    epoch: Epoch,
    metadata: Metadata,
    next_offset: Offset,
    settings: Settings,
    trace: Vec<TraceRecord>,
}

impl Controller {
    fn begin(node: i32, epoch: i32, metadata: Metadata, epoch_start: Offset) -> Self {
        let settings = Settings {
            cluster_id: "cluster".to_owned(),
            node_id: NodeId(node),
            num_partitions: 1,
            default_replication_factor: 1,
            delete_topic_enable: true,
            static_config: [].into(),
            kraft_version: 0,
        };
        let image = metadata.image();
        let active = Active {
            node: NodeId(node),
            epoch: Epoch(epoch),
            epoch_start,
            offset: epoch_start.plus(1),
            settings: settings.clone(),
            image: stored(image),
            registrations: image
                .brokers
                .values()
                .map(|it| (it.id, it.registration_offset))
                .collect(),
            features_end: image.features_end,
            transaction: metadata.transaction_begin(),
        };
        let trace = vec![
            TraceRecord::Controller { format: FORMAT, whole: true },
            TraceRecord::Active(active.into()),
        ];
        let next_offset = epoch_start.plus(1);
        let mut controller = Self { epoch: Epoch(epoch), metadata, next_offset, settings, trace };
        if controller.metadata.image().metadata_version().is_some() {
            controller.decide(Request::Activate);
        }
        controller
    }

    fn append(&mut self, decided: &[Record], asked: Option<Question>) {
        let offset = self.next_offset;
        let mut stored = Vec::new();
        for record in decided {
            let version = self.metadata.image().metadata_version();
            let bytes = records::encode(record, version.unwrap_or(MetadataVersion::DEFAULT));
            stored.push(Stored(bytes.unwrap().to_vec()));
            self.metadata.replay(record, self.next_offset, self.epoch).unwrap();
            self.next_offset = self.next_offset.plus(1);
        }
        let taken = Taken { offset, asked, records: stored, refused: None };
        self.trace.push(TraceRecord::Decision(taken.into()));
    }

    fn decide(&mut self, request: Request) {
        let image = self.metadata.image();
        let sessions = Sessions::new(image, 9000, 0);
        let question = Question { request, sessions, now_ms: 1 };
        let decided = question.decide(&self.metadata, self.next_offset, &self.settings, &is_regex);
        let decided = decided.unwrap();
        self.append(&decided, Some(question));
    }

    fn text(&self) -> String {
        let line = |record| serde_json::to_string(record).unwrap() + "\n";
        self.trace.iter().map(line).collect()
    }
}

/// Returns the traces of two controllers: the first registers a broker and creates a topic, the
/// second continues.
fn traces() -> [String; 2] {
    let mut first = Controller::begin(1, 1, Metadata::default(), Offset::ZERO);
    first.append(&bootstrap_records(MetadataVersion::DEFAULT), None);
    let directory = DirectoryId(Uuid([7; 16]));
    let supported = |feature: Feature| SupportedFeature {
        name: feature.name.to_owned(),
        min_supported_version: feature.min,
        max_supported_version: feature.max,
    };
    let registration = BrokerRegistration {
        broker_id: BROKER,
        cluster_id: "cluster".to_owned(),
        incarnation_id: Uuid([1; 16]),
        listeners: vec![Endpoint {
            name: "PLAINTEXT".into(),
            host: "localhost".into(),
            port: 9092,
            security_protocol: 0,
        }],
        features: FEATURES.map(supported).to_vec(),
        rack: None,
        is_migrating_zk_broker: false,
        log_dirs: vec![directory],
        previous_broker_epoch: None,
    };
    first.decide(Request::RegisterBroker { registration, kraft_version: 0 });
    let epoch = first.metadata.image().brokers[&BROKER].epoch;
    first.decide(Request::Heartbeat(Heartbeat {
        broker_id: BROKER,
        broker_epoch: epoch,
        current_metadata_offset: Offset(epoch),
        want_fence: false,
        want_shut_down: false,
        offline_log_dirs: Vec::new(),
    }));
    let topic = CreatableTopic {
        name: "greetings".to_owned(),
        topic_id: TopicId(Uuid([3; 16])),
        num_partitions: 2,
        replication_factor: 1,
        assignments: Vec::new(),
        configs: Vec::new(),
    };
    first.decide(Request::CreateTopics(CreateTopics {
        topics: vec![topic],
        validate_only: false,
        placement_seed: 4,
    }));
    let mut second = Controller::begin(2, 2, first.metadata.clone(), first.next_offset);
    second.decide(Request::AllocateProducerIds { broker_id: BROKER, broker_epoch: epoch });
    [first.text(), second.text()]
}

fn check([first, second]: &[String; 2]) -> Result<Replayed, String> {
    let directory = tempfile::tempdir().unwrap();
    let paths = ["1", "2"].map(|name| directory.path().join(name));
    std::fs::write(&paths[0], first).unwrap();
    std::fs::write(&paths[1], second).unwrap();
    replay(&paths).map_err(|error| error.to_string())
}

fn refused(traces: &[String; 2], why: &str) {
    let error = check(traces).unwrap_err();
    assert!(error.contains(why), "{error}");
}

#[test]
fn traces_are_the_models() {
    let replayed = check(&traces()).unwrap();
    let expected =
        Replayed { terms: 2, handovers: 1, decisions: 5, believed: 1, ..replayed.clone() };
    assert_eq!(replayed, expected);
}

#[test]
fn a_fault_is_found_by_its_name() {
    let [first, second] = traces();
    let more = with(&first, r#""numPartitions":2"#, r#""numPartitions":3"#);
    refused(&[more, second.clone()], "the model writes Partition(Partition { partition_id: 2");
    let fewer = with(&first, r#""numPartitions":2"#, r#""numPartitions":1"#);
    refused(&[fewer, second.clone()], "the model writes None here, and not Partition(");
    let stranger = with(&second, r#""brokerEpoch":"#, r#""brokerEpoch":1"#);
    refused(&[first.clone(), stranger], "the model decides Err(");

    // The second controller starts without the last decision of the first.
    let mut lines: Vec<&str> = first.lines().collect();
    lines.pop();
    let shorter = lines.join("\n") + "\n";
    assert_eq!(check(&[shorter, second.clone()]).unwrap().handovers, 0);
    let [name, other] = [b"greetings", b"meetings!"].map(|name| Stored(name.to_vec()).to_string());
    refused(&[first.clone(), with(&second, &name, &other)], "begins with other metadata");

    let both = with(&second, r#""epoch":2"#, r#""epoch":1"#);
    refused(&[first, both], "node 1 is active in epoch 1, too");
}

#[test]
fn a_transaction_that_is_left_open_is_aborted() {
    let mut first = Controller::begin(1, 1, Metadata::default(), Offset::ZERO);
    first.append(&bootstrap_records(MetadataVersion::DEFAULT), None);
    first.append(&[Record::BeginTransaction { name: None }], None);
    let second = Controller::begin(2, 2, first.metadata.clone(), first.next_offset);
    assert_eq!(second.metadata.transaction_begin(), None);
    let traces = [first.text(), second.text()];
    assert_eq!(check(&traces).unwrap().handovers, 1);
    let [first, second] = traces;
    let transaction = r#""transaction":"#;
    refused(&[first, with(&second, transaction, r#""nothing":"#)], "the model writes None here");
}

#[test]
fn a_leader_that_never_becomes_active_may_replace_a_decision() {
    let mut first = Controller::begin(1, 1, Metadata::default(), Offset::ZERO);
    first.append(&bootstrap_records(MetadataVersion::DEFAULT), None);
    let committed = first.metadata.clone();
    let name = ELR_VERSION.to_owned();
    first.append(&[Record::FeatureLevel { name, feature_level: 0 }], None);
    let next = |epoch| Controller::begin(2, epoch, committed.clone(), first.next_offset).text();
    assert_eq!(check(&[first.text(), next(3)]).unwrap().handovers, 1);
    refused(&[first.text(), next(2)], "begins with other metadata");
}

fn golden() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/traces/controller.jsonl")
}

/// A trace of a running node. Its requests changed a topic's configuration and a user's
/// credentials, and added a partition.
#[test]
fn a_trace_of_format_1_is_replayed_as_before() {
    let replayed = replay(&[golden()]).unwrap();
    let expected =
        Replayed { terms: 1, decisions: 7, believed: 4, records: 19, ..Replayed::default() };
    assert_eq!(replayed, expected);
}

#[test]
fn what_a_later_release_writes_is_refused() {
    let trace = std::fs::read_to_string(golden()).unwrap();
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("trace");
    let refused = |trace: &str| {
        std::fs::write(&path, trace).unwrap();
        replay(std::slice::from_ref(&path)).unwrap_err().to_string()
    };
    let later = refused(&with(&trace, r#""format":1"#, r#""format":1000"#));
    assert!(later.contains(":1: format 1000 is of a later release"), "{later}");
    // An unknown line counts as incomplete because of a crash, and after a crash a controller must
    // become active again.
    let unknown = refused(&with(&trace, r#"{"decision":"#, r#"{"conclusion":"#));
    assert!(unknown.contains(":4: the line before is no trace record"), "{unknown}");
    let unknown = refused(&with(&trace, r#""createTopics":"#, r#""mergeTopics":"#));
    assert!(unknown.contains("unknown variant `mergeTopics`"), "{unknown}");
}

/// Sends all kinds of requests that change metadata, including some that fail.
async fn send_requests(node: &Node, options: &ClientOptions) {
    let address = node.address("PLAINTEXT").unwrap();
    let client = Connection::open("127.0.0.1", address.port(), options).await.unwrap();
    let name = || "greetings".into();
    let topic = topics::CreatableTopic {
        name: name(),
        num_partitions: 1,
        replication_factor: 1,
        ..topics::CreatableTopic::default()
    };
    let request = topics::CreateTopicsRequest {
        topics: vec![topic],
        timeout_ms: 60_000,
        ..topics::CreateTopicsRequest::default()
    };
    assert_eq!(client.send(&request).await.unwrap().topics[0].error_code, 0);

    let topic = more::CreatePartitionsTopic { name: name(), count: 2, assignments: None };
    let request = more::CreatePartitionsRequest {
        topics: vec![topic],
        timeout_ms: 60_000,
        validate_only: false,
    };
    assert_eq!(client.send(&request).await.unwrap().results[0].error_code, 0);

    let config =
        |resource_type, name: &str, key: &str, value: &str| configs::AlterConfigsResource {
            resource_type,
            resource_name: name.into(),
            configs: vec![configs::AlterableConfig {
                name: key.into(),
                config_operation: 0,
                value: Some(value.into()),
            }],
        };
    let resources = vec![
        config(2, "greetings", "retention.ms", "1000"),
        config(2, "greetings, too", "retention.ms", "1000"),
        config(16, "clients", "match", "client_id=a.*"),
        config(16, "invalid", "match", "client_id=("),
    ];
    let request = configs::IncrementalAlterConfigsRequest { resources, validate_only: false };
    for answer in client.send(&request).await.unwrap().responses {
        let is_taken = ["greetings", "clients"].contains(&answer.resource_name.as_str());
        assert_eq!(answer.error_code == 0, is_taken, "{answer:?}");
    }

    let quota = |value| quotas::EntryData {
        entity: vec![quotas::EntityData { entity_type: "user".into(), entity_name: None }],
        ops: vec![quotas::OpData { key: "request_percentage".into(), value, remove: false }],
    };
    for (value, is_taken) in [(0.1, true), (f64::INFINITY, true), (f64::NAN, false)] {
        let request =
            quotas::AlterClientQuotasRequest { entries: vec![quota(value)], validate_only: false };
        let answer = client.send(&request).await.unwrap();
        assert_eq!(answer.entries[0].error_code == 0, is_taken, "{value}");
    }

    let upsertion = scram::ScramCredentialUpsertion {
        name: "alice".into(),
        mechanism: 1,
        iterations: 4096,
        salt: Bytes::from_static(b"salt"),
        salted_password: Bytes::from_static(b"password"),
    };
    let request = scram::AlterUserScramCredentialsRequest {
        deletions: Vec::new(),
        upsertions: vec![upsertion],
    };
    assert_eq!(client.send(&request).await.unwrap().results[0].error_code, 0);

    let partition =
        |replicas| reassignments::ReassignablePartition { partition_index: 0, replicas };
    let partitions = vec![partition(Some(vec![1])), partition(None)];
    let topic = reassignments::ReassignableTopic { name: name(), partitions };
    let request = reassignments::AlterPartitionReassignmentsRequest {
        timeout_ms: 60_000,
        allow_replication_factor_change: true,
        topics: vec![topic],
    };
    assert_eq!(client.send(&request).await.unwrap().responses[0].partitions.len(), 2);

    let request = elections::ElectLeadersRequest {
        election_type: 0,
        topic_partitions: None,
        timeout_ms: 60_000,
    };
    assert_eq!(client.send(&request).await.unwrap().error_code, 0);

    let update = |level| features::FeatureUpdateKey {
        feature: "share.version".into(),
        max_version_level: level,
        upgrade_type: 2,
        ..features::FeatureUpdateKey::default()
    };
    for (level, is_taken) in [(0, true), (9, false)] {
        let request = features::UpdateFeaturesRequest {
            timeout_ms: 60_000,
            feature_updates: vec![update(level)],
            validate_only: false,
        };
        assert_eq!(client.send(&request).await.unwrap().error_code == 0, is_taken, "{level}");
    }

    let request = unregister::UnregisterBrokerRequest { broker_id: 7 };
    assert_ne!(client.send(&request).await.unwrap().error_code, 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn decisions_for_requests_of_clients_are_replayed() {
    let (_directory, config) = DevDirectory::create(&[]).unwrap();
    let traces = tempfile::tempdir().unwrap();
    let options = ClientOptions::of(&config, &SharedSecurity::default());
    for start in 0..2 {
        let trace_dir = Some(traces.path().to_owned());
        let options_of_node = ServerOptions { trace_dir, ..ServerOptions::default() };
        let node = Node::start(config.clone(), options_of_node).await.unwrap();
        if start == 0 {
            send_requests(&node, &options).await;
        }
        node.stop().await;
    }
    let trace = traces.path().join("controller.jsonl");
    let replayed = replay(std::slice::from_ref(&trace)).unwrap();
    assert_eq!((replayed.terms, replayed.handovers), (2, 1));
    assert_eq!(replayed.believed, 1, "the records of the formatted cluster");

    // Each line contains the request.
    let text = std::fs::read_to_string(&trace).unwrap();
    for (asked, before, after) in [
        ("alterConfigs", r#""value":"1000""#, r#""value":"2000""#),
        ("alterClientQuotas", r#""request_percentage""#, r#""controller_mutation_rate""#),
        ("alterUserScramCredentials", r#""iterations":4096"#, r#""iterations":5000"#),
        ("createPartitions", r#""count":2"#, r#""count":3"#),
        ("changeFeatures", r#""level":0"#, r#""level":1"#),
        ("unregisterBroker", r#""unregisterBroker":7"#, r#""unregisterBroker":1"#),
        ("activate", r#""activate""#, r#""noOp""#),
    ] {
        let line = text.lines().find(|line| line.contains(asked)).expect(asked);
        let changed = text.replacen(line, &with(line, before, after), 1);
        std::fs::write(&trace, changed).unwrap();
        let error = replay(std::slice::from_ref(&trace)).unwrap_err().to_string();
        assert!(error.contains("the model "), "{asked}: {error}");
    }
}
