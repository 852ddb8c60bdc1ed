//! Replay of unusual and invalid records. Kafka's nodes accept the same records with the same
//! result.

use super::record::{Acl, DelegationToken, Partition, PartitionChange, ScramCredential};
use super::*;

pub(super) fn acl(topic: &str) -> Acl {
    Acl {
        resource_type: 2,
        resource_name: topic.to_owned(),
        pattern_type: 3,
        principal: "User:alice".to_owned(),
        host: "*".to_owned(),
        operation: 3,
        permission_type: 3,
    }
}

pub(super) fn credential(name: &str) -> Record {
    let credential = ScramCredential {
        salt: vec![1],
        stored_key: vec![2],
        server_key: vec![3],
        iterations: 4096,
    };
    Record::UserScramCredential { name: name.to_owned(), mechanism: 1, credential }
}

pub(super) fn token(id: &str) -> DelegationToken {
    DelegationToken {
        token_id: id.to_owned(),
        owner: "User:alice".to_owned(),
        requester: "User:bob".to_owned(),
        renewers: vec!["User:carol".to_owned()],
        issue_timestamp: 1,
        max_timestamp: 3,
        expiration_timestamp: 2,
    }
}

fn replay(metadata: &mut Metadata, record: &Record) -> Result<(), ReplayError> {
    metadata.replay(record, metadata.end(), Epoch(1))
}

fn level(name: &str, feature_level: i16) -> Record {
    Record::FeatureLevel { name: name.to_owned(), feature_level }
}

#[test]
fn removing_missing_items_is_no_error() {
    let mut metadata = Metadata::default();
    let records = [
        Record::UnregisterBroker { broker_id: NodeId(1), broker_epoch: 5 },
        Record::RemoveAccessControlEntry { id: Uuid([1; 16]) },
        Record::RemoveUserScramCredential { name: "alice".to_owned(), mechanism: 2 },
        Record::RemoveDelegationToken { token_id: "t".to_owned() },
        Record::ClientQuota { entity: [].into(), key: "k".to_owned(), value: None },
        Record::Config {
            resource_type: 16,
            resource_name: "m".to_owned(),
            name: "n".to_owned(),
            value: None,
        },
        level("group.version", 0),
    ];
    for record in &records {
        replay(&mut metadata, record).unwrap();
    }
    let image = metadata.image().clone();
    assert_eq!(
        image,
        Image { end: image.end, epoch: Epoch(1), features_end: image.end, ..Image::default() }
    );
}

#[test]
fn clearing_the_elr_is_a_change_of_the_partition() {
    let mut controller = serving();
    let topic_id = controller.image().topic_ids["a.b"];
    let elr = PartitionChange {
        topic_id,
        partition_id: 1,
        last_known_elr: Some(ids(&[1])),
        ..PartitionChange::default()
    };
    controller.metadata.replay(&Record::PartitionChange(elr), Offset(100), Epoch(1)).unwrap();
    let before = [0, 1].map(|number| controller.partition("a.b", number).partition_epoch);
    let clear = Record::ClearElr { topic_name: "a.b".to_owned() };
    controller.metadata.replay(&clear, Offset(101), Epoch(1)).unwrap();
    assert_eq!(controller.partition("a.b", 1).last_known_elr, []);
    let after = [0, 1].map(|number| controller.partition("a.b", number).partition_epoch);
    assert_eq!(after, [before[0], before[1] + 1], "the other partition had none");
}

#[test]
fn kraft_version_is_not_in_the_image() {
    let mut metadata = Metadata::default();
    replay(&mut metadata, &level(KRAFT_VERSION, 1)).unwrap();
    assert!(metadata.image().features.is_empty());
}

/// In a cluster from before directories had ids, replicas can change without directories.
#[test]
fn replicas_without_directories_can_change() {
    let mut metadata = Metadata::default();
    let topic_id = TopicId(Uuid([1; 16]));
    replay(&mut metadata, &Record::Topic { name: "t".to_owned(), topic_id }).unwrap();
    let partition = Partition {
        partition_id: 0,
        topic_id,
        replicas: ids(&[1, 2]),
        isr: ids(&[1, 2]),
        removing_replicas: Vec::new(),
        adding_replicas: Vec::new(),
        leader: NodeId(1),
        leader_recovery_state: 0,
        leader_epoch: 0,
        partition_epoch: 0,
        directories: vec![DirectoryId::ABSENT; 2],
        eligible_leader_replicas: None,
        last_known_elr: None,
    };
    replay(&mut metadata, &Record::Partition(partition)).unwrap();
    let change = PartitionChange {
        topic_id,
        partition_id: 0,
        replicas: Some(ids(&[1, 2, 3])),
        ..PartitionChange::default()
    };
    replay(&mut metadata, &Record::PartitionChange(change)).unwrap();
    replay(&mut metadata, &level(METADATA_VERSION, 29)).unwrap();
    let written = snapshot_records(metadata.image()).find_map(|record| match record {
        Record::Partition(partition) => Some(partition.directories),
        _ => None,
    });
    assert_eq!(written, Some(vec![DirectoryId::ABSENT; 3]));
}

#[test]
fn incomplete_image_prevents_activation() {
    let mut controller = serving();
    let future = Record::Unknown { api_key: 99, version: 1 };
    let mut metadata = controller.metadata.clone();
    let error = replay(&mut metadata, &future).unwrap_err();
    metadata.skip(error.clone(), Epoch(2));
    assert_eq!(metadata.end(), controller.metadata.end().plus(1));
    replay(&mut metadata, &credential("alice")).unwrap();
    assert_eq!(metadata.image().scram_credentials.len(), 1, "what comes after it counts");
    let refused = activate(&metadata, &[], &controller.settings);
    assert_eq!(refused, Err(ActivationError::Incomplete(error)));

    // The content of an aborted transaction is irrelevant, so the image is complete.
    controller.take(Decision {
        records: vec![Record::BeginTransaction { name: None }],
        atomic: true,
        response: (),
    });
    let metadata = &mut controller.metadata;
    let error = replay(metadata, &future).unwrap_err();
    metadata.skip(error, Epoch(1));
    replay(metadata, &Record::AbortTransaction { reason: None }).unwrap();
    assert_eq!(obstacles(metadata.image()), []);
}

#[test]
fn unsupported_levels_prevent_activation() {
    for (name, finalized, says) in [
        (METADATA_VERSION, 99, "metadata.version is 99, and this node serves levels 7 to 33"),
        (METADATA_VERSION, 4, "metadata.version is 4,"),
        ("share.version", 3, "share.version is at level 3, and this node serves levels 0 to 2;"),
        ("future.version", 1, "future.version is at level 1, and this node serves levels 0 to 0;"),
    ] {
        let mut controller = serving();
        let record = level(name, finalized);
        replay(&mut controller.metadata, &record).unwrap();
        let error = activate(&controller.metadata, &[], &controller.settings).unwrap_err();
        assert!(error.to_string().contains(says), "{error}");

        // A new cluster cannot start with such a level either.
        let mut bootstrap = bootstrap_records(MetadataVersion::DEFAULT);
        bootstrap.push(record);
        let error = activate(&Metadata::default(), &bootstrap, &controller.settings).unwrap_err();
        assert!(error.to_string().contains(says), "{error}");
    }
}

#[test]
fn bootstrap_records_keep_their_order() {
    for (version, transaction) in [(MetadataVersion(11), false), (MetadataVersion::DEFAULT, true)] {
        let mut bootstrap = bootstrap_records(version);
        bootstrap.push(credential("alice"));
        bootstrap.push(credential("bob"));
        let metadata = Metadata::default();
        let decision = activate(&metadata, &bootstrap, &settings()).unwrap();
        let begin = usize::from(transaction);
        assert_eq!(decision.records[begin..begin + bootstrap.len()], bootstrap);
        assert_eq!(decision.atomic, !transaction, "what is no transaction is one batch");
        let ends =
            [decision.records.first(), decision.records.last()].map(|it| it.unwrap().api_key());
        assert_eq!(ends == [23, 24], transaction);
    }
}
