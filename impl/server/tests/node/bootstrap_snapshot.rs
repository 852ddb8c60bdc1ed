//! Directories as Kafka 4.4 formats them: the bootstrap records are in the snapshot at offset 0.

use std::path::Path;

use kraftig_log::bootstrap;
use kraftig_log::meta_properties::METADATA_DIR_NAME;
use kraftig_log::snapshot::{SnapshotHeader, SnapshotId, SnapshotWriter};
use kraftig_wire::messages::api_versions_request::ApiVersionsRequest;

use crate::{BROKER, connect, format, start, try_start};

fn format_as_4_4(dir: &Path, levels: [(&str, i16); 2]) {
    format(dir);
    std::fs::remove_file(dir.join(bootstrap::FILE_NAME)).unwrap();
    let log = dir.join(METADATA_DIR_NAME);
    std::fs::create_dir(&log).unwrap();
    let writer = SnapshotWriter::create(&log, SnapshotId::NONE, &SnapshotHeader::default(), 0);
    let mut writer = writer.unwrap().unwrap();
    for record in bootstrap::feature_records(levels) {
        writer.append(&record.encode(0).unwrap(), 0).unwrap();
    }
    writer.freeze(0).unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_cluster_begins_with_the_records_of_the_snapshot() {
    let dir = tempfile::tempdir().unwrap();
    let levels = [("group.version", 1), ("metadata.version", 27)];
    format_as_4_4(dir.path(), levels);
    let request = ApiVersionsRequest {
        client_software_name: "test".into(),
        client_software_version: "1".into(),
        ..Default::default()
    };
    for _ in 0..2 {
        let node = start(dir.path(), &[]).await;
        let features = connect(&node, BROKER).await.call(4, &request).await.finalized_features;
        let found: Vec<_> = features.iter().map(|it| (&*it.name, it.max_version_level)).collect();
        assert_eq!(found, levels);
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_refuses_newer_levels_with_advice_that_works() {
    let voters = [("controller.quorum.voters", "1@127.0.0.1:1,2@127.0.0.1:2,3@127.0.0.1:3")];
    for (levels, cause) in [
        ([("metadata.version", 99), ("share.version", 9)], "metadata.version is 99"),
        ([("metadata.version", 29), ("share.version", 9)], "share.version is 9"),
    ] {
        let dir = tempfile::tempdir().unwrap();
        format_as_4_4(dir.path(), levels);
        for more in [&[][..], &voters] {
            let error = try_start(dir.path(), more).await.err().expect("it starts").to_string();
            assert!(error.contains(cause) && error.contains("format it again"), "{error}");
        }
        std::fs::remove_dir_all(dir.path().join(METADATA_DIR_NAME)).unwrap();
        format(dir.path());
        start(dir.path(), &[]).await.stop().await;
    }
}
