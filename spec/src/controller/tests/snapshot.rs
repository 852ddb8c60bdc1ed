//! The records of a snapshot recreate its image.

use std::sync::Arc;

use proptest::collection::vec;
use proptest::prelude::*;

use super::properties::{record, step};
use super::record::{QuotaValue, RegisterBroker};
use super::replay::{acl, credential, token};
use super::*;

/// Returns the image that results from a snapshot of `image`.
fn restored(image: &Image) -> Image {
    let mut restored = Image::default();
    let offset = Offset(image.end.0 - 1);
    for record in snapshot_records(image) {
        restored.replay(&record, offset, image.epoch).unwrap();
    }
    restored
}

/// Returns the image without the offsets that a snapshot does not contain: those of registrations
/// and features.
fn without_offsets(image: &Image) -> Image {
    let mut image = image.clone();
    image.features_end = image.end;
    let ids: Vec<NodeId> = image.brokers.keys().copied().collect();
    for id in ids {
        if let Some(broker) = image.brokers.get_mut(&id) {
            Arc::make_mut(broker).registration_offset = Offset(image.end.0 - 1);
        }
    }
    image
}

proptest! {
    #[test]
    fn decisions_survive_snapshots(steps in vec(step(), 1..120)) {
        let mut controller = Controller::active();
        controller.register_controller();
        for step in steps {
            controller.step(&step);
            if let Some(broker) = controller.image().brokers.values().next().cloned()
                && let Ok(block) = allocate_producer_ids(controller.image(), broker.id, broker.epoch)
            {
                controller.take(block);
            }
        }
        prop_assert_eq!(restored(controller.image()), without_offsets(controller.image()));
    }

    #[test]
    fn arbitrary_records_survive_snapshots(records in vec(record(), 0..60)) {
        let mut metadata = Metadata::default();
        let bootstrap = bootstrap_records(MetadataVersion::DEFAULT);
        for record in bootstrap.iter().chain(&records) {
            let _ = metadata.replay(record, metadata.end(), Epoch(1));
        }
        let image = metadata.image();
        prop_assert_eq!(restored(image), without_offsets(image));
    }
}

#[test]
fn the_order_is_kafkas() {
    let everything = [
        Record::DelegationToken(token("t")),
        credential("alice"),
        Record::AccessControlEntry { id: Uuid([1; 16]), acl: acl("a") },
        Record::ClientQuota {
            entity: [("user".to_owned(), None)].into(),
            key: "consumer_byte_rate".to_owned(),
            value: Some(QuotaValue(0.5)),
        },
    ];
    let mut controller = serving();
    controller.register_controller();
    let epoch = controller.beat(1).broker_epoch;
    let mut topic = controller.topic("c", 1, 1);
    topic.configs = vec![("retention.ms".to_owned(), Some("60000".to_owned()))];
    controller.create(vec![topic]);
    let block = allocate_producer_ids(controller.image(), NodeId(1), epoch).unwrap();
    controller.take(block);
    controller.take(Decision { records: everything.to_vec(), atomic: true, response: () });

    let records: Vec<Record> = snapshot_records(controller.image()).collect();
    let keys: Vec<i32> = records.iter().map(Record::api_key).collect();
    assert_eq!(keys, [12, 12, 12, 12, 12, 12, 0, 27, 2, 3, 3, 2, 3, 4, 4, 14, 15, 18, 11, 10]);
    let first = Record::FeatureLevel { name: METADATA_VERSION.to_owned(), feature_level: 29 };
    assert_eq!(records[0], first);
    let ids = Record::ProducerIds {
        broker_id: NodeId(-1),
        broker_epoch: -1,
        next_producer_id: i64::from(PRODUCER_ID_BLOCK),
    };
    assert!(records.contains(&ids));
    assert!(everything.iter().all(|record| records.contains(record)));
}

#[test]
fn snapshot_omits_unsupported_fields() {
    let mut image = serving().image().clone();
    let id = *image.topics.keys().next().unwrap();
    let version =
        |level| Record::FeatureLevel { name: METADATA_VERSION.to_owned(), feature_level: level };
    let mut partition = image.topics[&id].partitions[&0].as_ref().clone();
    partition.elr = ids(&[2]);
    let topic = Arc::make_mut(image.topics.get_mut(&id).unwrap());
    topic.partitions.insert(0, Arc::new(partition));

    for (level, directories, elr) in [(7, false, false), (17, true, false), (23, true, true)] {
        image.replay(&version(level), image.end, Epoch(1)).unwrap();
        let records: Vec<Record> = snapshot_records(&image).collect();
        let broker = records.iter().find_map(|record| match record {
            Record::RegisterBroker(broker) => Some(broker),
            _ => None,
        });
        assert_eq!(broker.unwrap().log_dirs.is_empty(), !directories, "{level}");
        let partition = records.iter().find_map(|record| match record {
            Record::Partition(partition) => Some(partition),
            _ => None,
        });
        let partition = partition.unwrap();
        assert_eq!(partition.directories.is_empty(), !directories, "{level}");
        assert_eq!(partition.eligible_leader_replicas, elr.then(|| ids(&[2])), "{level}");
        assert_eq!(partition.last_known_elr, None);
    }
}

#[test]
fn zookeeper_flags_follow_registrations() {
    let mut image = Image::default();
    let version = Record::FeatureLevel { name: METADATA_VERSION.to_owned(), feature_level: 29 };
    let registrations = |was_migrating| {
        let broker = RegisterBroker {
            broker_id: NodeId(1),
            is_migrating_zk_broker: was_migrating,
            incarnation_id: Uuid::ZERO,
            broker_epoch: 1,
            end_points: Vec::new(),
            features: Vec::new(),
            rack: None,
            fenced: true,
            in_controlled_shutdown: false,
            log_dirs: Vec::new(),
        };
        let controller = RegisterController {
            controller_id: NodeId(1),
            incarnation_id: Uuid::ZERO,
            zk_migration_ready: was_migrating,
            end_points: Vec::new(),
            features: Vec::new(),
        };
        [Record::RegisterBroker(broker), Record::RegisterController(controller)]
    };
    let mut replay = |record: &Record| image.replay(record, Offset(0), Epoch(1)).unwrap();
    replay(&version);
    for was_migrating in [true, false, true] {
        registrations(was_migrating).iter().for_each(&mut replay);
    }
    let unfence = Record::UnfenceBroker { id: NodeId(1), epoch: 1 };
    let fence = Record::FenceBroker { id: NodeId(1), epoch: 1 };
    [unfence, fence].iter().for_each(&mut replay);
    let [broker, controller] = registrations(true);
    let expected = [version.clone(), broker, controller.clone()];
    assert_eq!(snapshot_records(&image).collect::<Vec<_>>(), expected);

    let unregister = Record::UnregisterBroker { broker_id: NodeId(1), broker_epoch: 1 };
    let [broker, _] = registrations(false);
    for record in [unregister, broker.clone()] {
        image.replay(&record, Offset(0), Epoch(1)).unwrap();
    }
    let expected = [version, broker, controller];
    assert_eq!(snapshot_records(&image).collect::<Vec<_>>(), expected);
}
