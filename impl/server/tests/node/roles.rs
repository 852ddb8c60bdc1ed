//! A node that is only a controller.

use kraftig_log::bootstrap;
use kraftig_log::checkpoint::CLEAN_SHUTDOWN;
use kraftig_server::controller::records;
use kraftig_spec::controller::{MetadataVersion, Record};
use kraftig_wire::ErrorCode;
use kraftig_wire::batch::{BatchBuilder, batches};
use kraftig_wire::messages::describe_cluster_request::DescribeClusterRequest;

use crate::ports::free_port;
use crate::requests::create;
use crate::{CONTROLLER, connect, format, start, try_start};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_controller_alone_is_no_broker() {
    let alone = [("process.roles", "controller"), ("listeners", "CONTROLLER://127.0.0.1:0")];
    let dir = tempfile::tempdir().unwrap();
    format(dir.path());
    for _ in 0..2 {
        let node = start(dir.path(), &alone).await;
        let mut client = connect(&node, CONTROLLER).await;
        let request = DescribeClusterRequest { endpoint_type: 2, ..Default::default() };
        let cluster = client.call(2, &request).await;
        assert_eq!((cluster.controller_id, cluster.brokers.len()), (1, 1));
        let created = client.call(7, &create(&["topic"], 1)).await;
        assert_eq!(created.topics[0].error_code, ErrorCode::INVALID_REPLICATION_FACTOR.0);
        assert_eq!(
            created.topics[0].error_message.as_deref(),
            Some(
                "Unable to replicate the partition 1 time(s): All brokers are currently fenced, or have all their log directories cordoned."
            )
        );
        node.stop().await;
        assert!(!dir.path().join(CLEAN_SHUTDOWN).exists(), "the mark of a broker");
    }

    let log = dir.path().join("__cluster_metadata-0/00000000000000000000.log");
    let mut controllers = 0;
    for batch in batches(std::fs::read(log).unwrap().into()) {
        let batch = batch.unwrap();
        if batch.header().is_control() {
            continue;
        }
        for record in &batch.records(usize::MAX).unwrap() {
            let record = records::decode(record.unwrap().value.unwrap()).unwrap();
            controllers += usize::from(matches!(record, Record::RegisterController(_)));
            let of_broker =
                matches!(record, Record::RegisterBroker(_) | Record::BrokerRegistrationChange(_));
            assert!(!of_broker, "{record:?}");
        }
    }
    assert_eq!(controllers, 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_controller_reports_unsupported_levels_before_its_election() {
    let dir = tempfile::tempdir().unwrap();
    format(dir.path());
    let levels = bootstrap::feature_records([("metadata.version", 99)]);
    bootstrap::write(dir.path(), &levels, 0).unwrap();
    let error = try_start(dir.path(), &[]).await.err().expect("it leads").to_string();
    assert!(
        error.contains("metadata.version is 99, and this node serves levels 7 to 33"),
        "{error}"
    );
    assert!(!dir.path().join("__cluster_metadata-0").exists());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_controller_with_a_log_of_levels_that_are_too_new_is_not_elected() {
    let dir = tempfile::tempdir().unwrap();
    format(dir.path());
    start(dir.path(), &[]).await.stop().await;
    // Appends a record of a newer release.
    let log = dir.path().join("__cluster_metadata-0/00000000000000000000.log");
    let mut bytes = std::fs::read(&log).unwrap();
    let last = batches(bytes.clone().into()).last().unwrap().unwrap();
    let level = Record::FeatureLevel { name: "metadata.version".to_owned(), feature_level: 99 };
    let value = records::encode(&level, MetadataVersion::DEFAULT).unwrap();
    let header = last.header();
    let mut batch = BatchBuilder::new(header.next_offset(), header.leader_epoch, 0);
    batch.push(None, Some(&value));
    bytes.extend_from_slice(&batch.build());
    std::fs::write(&log, &bytes).unwrap();

    let error = try_start(dir.path(), &[]).await.err().expect("it leads").to_string();
    assert!(
        error.contains("metadata.version is 99, and this node serves levels 7 to 33"),
        "{error}"
    );
    assert_eq!(std::fs::read(&log).unwrap(), bytes, "it was elected");

    // With several voters, another node may become the leader.
    let [own, second, third] = [(); 3].map(|()| free_port());
    let listener = format!("CONTROLLER://127.0.0.1:{own}");
    let voters = format!("1@127.0.0.1:{own},2@127.0.0.1:{second},3@127.0.0.1:{third}");
    let among_others = [
        ("process.roles", "controller"),
        ("listeners", listener.as_str()),
        ("controller.quorum.voters", &voters),
    ];
    start(dir.path(), &among_others).await.stop().await;
}
