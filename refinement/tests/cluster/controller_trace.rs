//! Tests that the trace of a running controller is accepted, and that a changed one is not.

use bytes::Bytes;
use kraftig_replay::controller::replay;
use kraftig_server::dev::DevDirectory;
use kraftig_server::net::client::{ClientOptions, Connection, SharedSecurity};
use kraftig_server::{Node, ServerOptions};
use kraftig_wire::messages::{
    alter_client_quotas_request as quotas, alter_partition_reassignments_request as reassignments,
    alter_user_scram_credentials_request as scram, elect_leaders_request as elections,
    incremental_alter_configs_request as configs, unregister_broker_request as unregister,
    update_features_request as features,
};

use crate::changed_lines::with;
use crate::common::requests;

/// Sends all kinds of requests that change metadata, including some that fail.
async fn send_requests(node: &Node, options: &ClientOptions) {
    let address = node.address("PLAINTEXT").unwrap();
    let client = Connection::open("127.0.0.1", address.port(), options).await.unwrap();
    let request = requests::create(&["greetings"], 1);
    assert_eq!(client.send(&request).await.unwrap().topics[0].error_code, 0);

    let request = requests::add_partitions("greetings", 2, 60_000);
    assert_eq!(client.send(&request).await.unwrap().results[0].error_code, 0);

    let config = |resource_type, name: &str, key: &str, value: &str| {
        requests::config_changes(resource_type, name, &[(key, value)])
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
    let topic = reassignments::ReassignableTopic { name: "greetings".into(), partitions };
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

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_decision_is_compared_with_the_log_of_another_controller() {
    let (_directory, config) = DevDirectory::create(&[]).unwrap();
    let traces = tempfile::tempdir().unwrap();
    let trace_dir = Some(traces.path().to_owned());
    let options = ServerOptions { trace_dir, ..ServerOptions::default() };
    Node::start(config, options).await.unwrap().stop().await;
    let text = std::fs::read_to_string(traces.path().join("controller.jsonl")).unwrap();
    let lines: Vec<_> = text.split_inclusive('\n').collect();

    // The active controller ends after its first decision, and only a standby sees the commit.
    let decision = lines.iter().position(|line| line.starts_with(r#"{"decision""#)).unwrap();
    let kinds = [r#"{"controller""#, r#"{"start""#, r#"{"quorum""#];
    let is_of_standby =
        |line: &&str| kinds.iter().any(|kind| line.starts_with(kind)) && !line.contains("Leader");
    let standby: String = lines.iter().copied().filter(is_of_standby).collect();
    let files = ["active", "standby"].map(|name| traces.path().join(name));
    std::fs::write(&files[0], lines[..=decision].concat()).unwrap();
    std::fs::write(&files[1], &standby).unwrap();
    replay(&files).unwrap();

    // The bytes of "group.v" in the name of a feature.
    std::fs::write(&files[1], standby.replacen("67726f75702e76", "67726f75702e77", 1)).unwrap();
    let error = replay(&files).unwrap_err();
    assert_eq!(error.rules(), ["LogHasDecidedRecords"], "{error}");
}
