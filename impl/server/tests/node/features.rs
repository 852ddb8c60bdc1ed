//! `UpdateFeatures`, and the features in `ApiVersions`.

use kraftig_log::bootstrap;
use kraftig_server::Node;
use kraftig_wire::messages::api_versions_request::ApiVersionsRequest;
use kraftig_wire::messages::update_features_request::{FeatureUpdateKey, UpdateFeaturesRequest};
use kraftig_wire::messages::update_features_response::UpdateFeaturesResponse;
use kraftig_wire::{ErrorCode, Str};

use crate::{BROKER, CONTROLLER, connect, format, fresh, start};

/// Returns the finalized levels by name, and their epoch.
async fn finalized(node: &Node, listener: &str) -> (Vec<(String, i16)>, i64) {
    let request = ApiVersionsRequest {
        client_software_name: Str::from_static("test"),
        client_software_version: Str::from_static("1"),
        ..Default::default()
    };
    let answer = connect(node, listener).await.call(4, &request).await;
    let level = |it: &_| {
        let kraftig_wire::messages::api_versions_response::FinalizedFeatureKey {
            name,
            max_version_level,
            min_version_level,
        } = it;
        assert_eq!(max_version_level, min_version_level);
        (name.to_string(), *max_version_level)
    };
    let mut levels: Vec<_> = answer.finalized_features.iter().map(level).collect();
    levels.sort_unstable();
    (levels, answer.finalized_features_epoch)
}

fn update(feature: &'static str, max_version_level: i16) -> FeatureUpdateKey {
    FeatureUpdateKey {
        feature: Str::from_static(feature),
        max_version_level,
        ..FeatureUpdateKey::default()
    }
}

fn request(feature_updates: Vec<FeatureUpdateKey>) -> UpdateFeaturesRequest {
    UpdateFeaturesRequest { timeout_ms: 60_000, feature_updates, ..Default::default() }
}

fn named(answer: &UpdateFeaturesResponse) -> Vec<&str> {
    answer.results.iter().map(|result| &*result.feature).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn levels_change_in_each_version_of_the_request() {
    let (_dir, node) = fresh(&[]).await;
    let mut client = connect(&node, BROKER).await;
    let (before, _) = finalized(&node, BROKER).await;
    let elr = ("eligible.leader.replicas.version".to_owned(), 1);
    let version = ("metadata.version".to_owned(), 29);
    assert_eq!(before, [elr.clone(), version.clone()]);

    let group = vec![update("group.version", 1), update("share.version", 1)];
    let dry_run = UpdateFeaturesRequest { validate_only: true, ..request(group.clone()) };
    assert_eq!(client.call(2, &dry_run).await.error_code, 0);
    assert_eq!(finalized(&node, CONTROLLER).await.0, before);

    // Since version 2 there is one result for all features, before that one for each.
    for (api_version, names) in [
        (0, vec!["group.version", "share.version"]),
        (1, vec!["group.version", "share.version"]),
        (2, vec![]),
    ] {
        let answer = client.call(api_version, &request(group.clone())).await;
        assert_eq!((answer.error_code, &answer.error_message), (0, &None), "{api_version}");
        assert_eq!(named(&answer), names);
    }
    let all = [elr, ("group.version".to_owned(), 1), version, ("share.version".to_owned(), 1)];
    let (levels, epoch) = finalized(&node, CONTROLLER).await;
    assert_eq!(levels, all);
    assert_eq!(finalized(&node, BROKER).await.0, all);

    // Version 0 has a flag that permits downgrades. Later versions have the type of the update.
    let lower = FeatureUpdateKey { allow_downgrade: true, ..update("group.version", 0) };
    assert_eq!(client.call(0, &request(vec![lower])).await.error_code, 0);
    let lower = FeatureUpdateKey { upgrade_type: 2, ..update("share.version", 0) };
    assert_eq!(client.call(1, &request(vec![lower.clone()])).await.error_code, 0);
    let (levels, after) = finalized(&node, CONTROLLER).await;
    assert_eq!(levels, before);
    assert!(after > epoch);

    let unknown = FeatureUpdateKey { upgrade_type: 7, ..lower };
    let answer = client.call(2, &request(vec![update("group.version", 1), unknown])).await;
    assert_eq!(answer.error_code, ErrorCode::INVALID_UPDATE_VERSION.0);
    assert_eq!(
        answer.error_message.as_deref(),
        Some(
            "The update failed for all features since the following feature had an error: Invalid update version 0 for feature share.version. The controller does not support the given upgrade type."
        )
    );
    assert_eq!(finalized(&node, CONTROLLER).await, (before, after));
    node.stop().await;
}

/// At 3.6, controllers do not register, and brokers do not report log directories.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_of_3_6_gets_all_at_once() {
    let dir = tempfile::tempdir().unwrap();
    format(dir.path());
    bootstrap::write(dir.path(), &bootstrap::feature_records([("metadata.version", 14)]), 0)
        .unwrap();
    let node = start(dir.path(), &[]).await;
    let all = vec![
        update("metadata.version", 29),
        update("kraft.version", 1),
        update("eligible.leader.replicas.version", 1),
    ];
    let answer = connect(&node, CONTROLLER).await.call(2, &request(all)).await;
    assert_eq!((answer.error_code, answer.error_message), (0, None));
    let (levels, _) = finalized(&node, BROKER).await;
    let expected = [
        ("eligible.leader.replicas.version".to_owned(), 1),
        ("kraft.version".to_owned(), 1),
        ("metadata.version".to_owned(), 29),
    ];
    assert_eq!(levels, expected);
    node.stop().await;
    start(dir.path(), &[]).await.stop().await;
}
