//! `UpdateFeatures`: valid and invalid updates with Kafka's messages, and related changes.

use super::*;

const UP: Option<UpgradeType> = Some(UpgradeType::Upgrade);
const DOWN: Option<UpgradeType> = Some(UpgradeType::Downgrade);
const UNSAFE: Option<UpgradeType> = Some(UpgradeType::UnsafeDowngrade);

type Update = (&'static str, i16, Option<UpgradeType>);

fn request(updates: &[Update]) -> ChangeFeatures {
    let update = |(name, level, kind): &Update| FeatureUpdate {
        name: (*name).to_owned(),
        level: *level,
        kind: *kind,
    };
    ChangeFeatures {
        updates: updates.iter().map(update).collect(),
        static_voters: vec![NodeId(1)],
        ..ChangeFeatures::default()
    }
}

/// Returns a controller and a broker of a cluster that was formatted at that level.
fn at(level: i16) -> Controller {
    let mut controller = Controller::new();
    let bootstrap = bootstrap_records(MetadataVersion(level));
    let decision = activate(&controller.metadata, &bootstrap, &controller.settings).unwrap();
    controller.take(decision);
    controller.register(1, None);
    controller.unfence(1);
    controller
}

impl Controller {
    /// Returns the new `kraft.version` of the quorum, or the error message.
    fn change(&mut self, request: &ChangeFeatures) -> Result<Option<i16>, String> {
        let decision = change_features(self.image(), request, &self.settings).map_err(|error| {
            assert_eq!(error.code, ErrorCode::InvalidUpdateVersion);
            error.message.unwrap()
        })?;
        let is_transaction = matches!(decision.records[..], [Record::BeginTransaction { .. }, ..]);
        assert_ne!(decision.atomic, is_transaction);
        Ok(self.take(decision))
    }

    fn last(&self, count: usize) -> &[Record] {
        &self.records[self.records.len() - count..]
    }
}

fn level(name: &str, feature_level: i16) -> Record {
    Record::FeatureLevel { name: name.to_owned(), feature_level }
}

fn min_isr(broker: &str, value: Option<&str>) -> Record {
    Record::Config {
        resource_type: record::BROKER_RESOURCE,
        resource_name: broker.to_owned(),
        name: "min.insync.replicas".to_owned(),
        value: value.map(str::to_owned),
    }
}

#[test]
fn a_cluster_of_3_9_gets_all_of_4_2() {
    let mut controller = at(21);
    controller.settings.static_config.insert("min.insync.replicas".to_owned(), " 2 ".to_owned());
    controller.take(Decision {
        records: vec![min_isr("1", Some("3")), min_isr("1", Some("4"))],
        atomic: true,
        response: (),
    });
    let all = [
        (METADATA_VERSION, 29, UP),
        (KRAFT_VERSION, 1, UP),
        ("transaction.version", 2, UP),
        ("group.version", 1, UP),
        (ELR_VERSION, 1, UP),
        ("share.version", 1, UP),
        ("streams.version", 1, UP),
    ];
    let before = controller.metadata.clone();
    let dry_run = ChangeFeatures { validate_only: true, ..request(&all) };
    assert_eq!(controller.change(&dry_run), Ok(Some(1)));
    assert_eq!(controller.metadata, before);

    assert_eq!(controller.change(&request(&all)), Ok(Some(1)));
    let expected = [
        min_isr("", Some("2")),
        min_isr("1", None),
        level(METADATA_VERSION, 29),
        level("transaction.version", 2),
        level("group.version", 1),
        level(ELR_VERSION, 1),
        level("share.version", 1),
        level("streams.version", 1),
    ];
    assert_eq!(controller.last(8), expected);
    // As in Kafka, unchanged levels are written again. The configuration of all brokers stays the
    // same.
    let again = ChangeFeatures { kraft_version: 1, ..request(&all[1..5]) };
    assert_eq!(controller.change(&again), Ok(None));
    assert_eq!(controller.last(3), &expected[3..6]);
    assert_eq!(controller.records.len(), controller.metadata.end().0 as usize);
}

#[test]
fn each_level_up_and_down() {
    // The level of a new cluster, the update, and the error message without its common beginning.
    let cases: [(i16, Update, Result<(), &str>); 31] = [
        (21, (METADATA_VERSION, 22, UP), Ok(())),
        (7, (METADATA_VERSION, 29, UP), Ok(())),
        (29, (METADATA_VERSION, 29, UP), Ok(())),
        (29, (METADATA_VERSION, 29, DOWN), Ok(())),
        (29, (METADATA_VERSION, 23, DOWN), Ok(())),
        (29, (METADATA_VERSION, 28, UNSAFE), Ok(())),
        (22, (METADATA_VERSION, 17, DOWN), Ok(())),
        (29, (METADATA_VERSION, 34, UP), Err("Local controller 1 only supports versions 7-33")),
        (29, (METADATA_VERSION, 6, DOWN), Err("Local controller 1 only supports versions 7-33")),
        (29, (METADATA_VERSION, 0, UNSAFE), Err("Local controller 1 only supports versions 7-33")),
        (
            29,
            (METADATA_VERSION, 28, UP),
            Err(
                "Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade.",
            ),
        ),
        (21, (METADATA_VERSION, 29, DOWN), Err("Can't downgrade to a newer version.")),
        (29, (ELR_VERSION, 0, DOWN), Ok(())),
        (25, (ELR_VERSION, 1, UP), Ok(())),
        (23, (ELR_VERSION, 1, UP), Ok(())),
        (
            22,
            (ELR_VERSION, 1, UP),
            Err(
                "eligible.leader.replicas.version could not be set to 1 because it depends on metadata.version level 23",
            ),
        ),
        (7, ("group.version", 1, UP), Ok(())),
        (29, ("group.version", 0, UNSAFE), Ok(())),
        (29, ("transaction.version", 1, DOWN), Ok(())),
        (29, ("transaction.version", 3, UP), Err("Local controller 1 only supports versions 0-2")),
        (21, ("share.version", 1, UP), Ok(())),
        (29, ("share.version", 0, DOWN), Ok(())),
        (29, ("streams.version", 0, DOWN), Ok(())),
        (29, ("streams.version", -1, DOWN), Err("A feature version cannot be less than 0.")),
        (
            29,
            ("streams.version", 1, None),
            Err("The controller does not support the given upgrade type."),
        ),
        (29, ("nope", 1, UP), Err("Local controller 1 does not support this feature.")),
        (29, ("nope", 0, DOWN), Err("Feature nope not found.")),
        (29, ("", 0, DOWN), Err("Feature  not found.")),
        (21, (KRAFT_VERSION, 2, UP), Err("Local controller 1 only supports versions 0-1")),
        (21, (KRAFT_VERSION, 1, DOWN), Err("Can't downgrade to a newer version.")),
        (21, (KRAFT_VERSION, -1, UP), Err("A feature version cannot be less than 0.")),
    ];
    for (formatted, update, expected) in cases {
        let mut controller = at(formatted);
        let (name, new, _) = update;
        let text = |why| format!("Invalid update version {new} for feature {name}. {why}");
        let expected = expected.map_err(text);
        assert_eq!(controller.change(&request(&[update])), expected.clone().map(|()| None));
        if expected.is_ok() {
            assert_eq!(controller.last(1), [level(name, new)], "{update:?}");
            let now = controller.image().features.get(name).copied();
            assert_eq!(now, Some(new).filter(|new| *new > 0), "{update:?}");
        } else {
            // An invalid update also prevents valid ones in the same request.
            let count = controller.records.len();
            let both = [("group.version", 1, UP), update];
            assert_eq!(controller.change(&request(&both)), expected.map(|()| None));
            assert_eq!(controller.records.len(), count);
        }
    }
}

#[test]
fn downgrades_that_lose_records() {
    for (from, to, kind, why) in [
        (
            29,
            22,
            DOWN,
            "Refusing to perform the requested downgrade because it might delete metadata information.",
        ),
        (29, 7, UNSAFE, "Unsafe metadata downgrade is not supported in this version."),
        (
            17,
            16,
            DOWN,
            "Refusing to perform the requested downgrade because it might delete metadata information.",
        ),
    ] {
        let refused = at(from).change(&request(&[(METADATA_VERSION, to, kind)]));
        let text = format!("Unsupported metadata.version downgrade from {from} to {to}. {why}");
        assert_eq!(refused, Err(text));
    }
}

#[test]
fn kraft_version_is_returned_to_the_quorum() {
    let with = |kraft_version, update| ChangeFeatures { kraft_version, ..request(&[update]) };
    let mut controller = at(21);
    let count = controller.records.len();
    assert_eq!(controller.change(&with(0, (KRAFT_VERSION, 1, UP))), Ok(Some(1)));
    assert_eq!(controller.change(&with(1, (KRAFT_VERSION, 1, UP))), Ok(None));
    assert_eq!(controller.change(&with(0, (KRAFT_VERSION, 0, DOWN))), Ok(None));
    for (kind, why) in [
        (DOWN, "Can't downgrade the version of this feature."),
        (
            UP,
            "Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade.",
        ),
    ] {
        let text = format!("Invalid update version 0 for feature kraft.version. {why}");
        assert_eq!(controller.change(&with(1, (KRAFT_VERSION, 0, kind))), Err(text.clone()));
        let asked = with(1, (KRAFT_VERSION, 0, kind)).updates;
        let refused = update_features(controller.image(), 1, &asked, NodeId(1)).unwrap_err();
        assert_eq!(refused.message, Some(text));
    }
    assert_eq!(controller.records.len(), count, "no metadata record says it");
}

#[test]
fn the_last_update_of_a_feature_counts() {
    let mut controller = at(21);
    let twice = [("group.version", 9, UP), ("share.version", 1, UP), ("group.version", 1, UP)];
    assert_eq!(controller.change(&request(&twice)), Ok(None));
    assert_eq!(controller.last(2), [level("share.version", 1), level("group.version", 1)]);
}

#[test]
fn every_node_must_support_the_level() {
    let older = |max: i16| {
        let mut features = features();
        features.retain(|feature| feature.name != "share.version");
        for feature in features.iter_mut().filter(|feature| feature.name == METADATA_VERSION) {
            feature.max_supported_version = max;
        }
        features
    };
    let refused = |controller: &mut Controller, (name, new, kind): Update| {
        let text = controller.change(&request(&[(name, new, kind)])).unwrap_err();
        let start = format!("Invalid update version {new} for feature {name}. ");
        text.strip_prefix(&start).unwrap().to_owned()
    };
    let mut controller = at(21);
    let broker = controller.registration(2, None);
    controller.try_register(&BrokerRegistration { features: older(21), ..broker }).unwrap();
    let (newest, shares) = ((METADATA_VERSION, 29, UP), ("share.version", 1, UP));
    assert_eq!(refused(&mut controller, newest), "Broker 2 only supports versions 7-21");
    assert_eq!(refused(&mut controller, shares), "Broker 2 does not support this feature.");

    let registration = |id| RegisterController {
        controller_id: NodeId(id),
        incarnation_id: Uuid([1; 16]),
        zk_migration_ready: false,
        end_points: Vec::new(),
        features: older(7),
    };
    let mut controller = at(21);
    // The active controller ignores its own registration, which it wrote under another leader.
    for id in [1, 2] {
        let decision = register_controller(controller.image(), registration(id)).unwrap();
        controller.take(decision);
    }
    let why = refused(&mut controller, newest);
    assert!(why.starts_with("Controller 2 only supports versions 7. If it is retired"), "{why}");
    let why = refused(&mut controller, shares);
    assert!(why.starts_with("Controller 2 does not support this feature. If it is"), "{why}");

    let others = ChangeFeatures { static_voters: ids(&[1, 2, 3]), ..request(&[shares]) };
    let mut controller = at(21);
    let text = "Invalid update version 1 for feature share.version. controller 2 has not registered, and may not support this feature";
    assert_eq!(controller.change(&others), Err(text.to_owned()));
    // Without registrations of controllers, their features are unknown.
    assert_eq!(at(14).change(&others), Ok(None));
}

#[test]
fn records_follow_the_level() {
    let mut controller = at(14);
    assert!(controller.image().brokers[&NodeId(1)].directories.is_empty());
    assert!(!needs_directories(controller.image(), NodeId(1)));
    let topic = controller.topic("t", 1, 1);
    assert_eq!(controller.create(vec![topic])[0].error, None);
    controller.change(&request(&[(METADATA_VERSION, 29, UP)])).unwrap();
    assert!(needs_directories(controller.image(), NodeId(1)));
    assert!(!needs_directories(controller.image(), NodeId(2)));

    // The same process registers again, and keeps its state.
    let before = controller.image().brokers[&NodeId(1)].clone();
    let again = BrokerRegistration {
        incarnation_id: before.incarnation_id,
        ..controller.registration(1, None)
    };
    assert_eq!(controller.try_register(&again), Ok(before.epoch));
    assert!(!needs_directories(controller.image(), NodeId(1)));
    let after = &controller.image().brokers[&NodeId(1)];
    assert_eq!((after.fenced, &after.directories), (false, &vec![directory(1)]));
    assert_eq!(controller.partition("t", 0).leader, Some(NodeId(1)));
    let topic = controller.topic("u", 1, 1);
    assert_eq!(controller.create(vec![topic])[0].error, None);
    assert_eq!(controller.partition("u", 0).directories, [directory(1)]);
}

impl Controller {
    /// Adds a partition with these replicas, all of which must be in sync.
    fn place(&mut self, replicas: &[i32]) {
        let min_isr = replicas.len().to_string();
        let topic = CreatableTopic {
            assignments: vec![(0, ids(replicas))],
            configs: vec![("min.insync.replicas".to_owned(), Some(min_isr))],
            ..self.topic("t", -1, -1)
        };
        assert_eq!(self.create(vec![topic])[0].error, None);
    }

    fn fence(&mut self, broker: i32) {
        let beat = Heartbeat { want_fence: true, ..self.beat(broker) };
        self.try_heartbeat(&beat).unwrap();
    }

    /// Registers a broker that restarts after a crash.
    fn register_killed(&mut self, broker: i32) {
        self.now_ms += SESSION_MS + 1;
        self.register(broker, None);
    }

    fn set_elrs(&mut self, elrs: bool) {
        let update = (ELR_VERSION, i16::from(elrs), if elrs { UP } else { DOWN });
        self.change(&request(&[update])).unwrap();
    }

    /// Returns the leader, the ISR and the ELR.
    fn roles(&self) -> (Option<NodeId>, Vec<NodeId>, Vec<NodeId>) {
        let partition = self.partition("t", 0);
        (partition.leader, partition.isr.clone(), partition.elr.clone())
    }
}

/// The eligible leaders of a partition without an ISR remain known after ELRs are disabled.
#[test]
fn elr_without_isr_survives_disabled_feature() {
    let mut controller = at(29);
    controller.register(2, None);
    controller.unfence(2);
    controller.place(&[1, 2]);
    controller.fence(1);
    controller.fence(2);
    let leaderless = (None, ids(&[]), ids(&[1, 2]));
    assert_eq!(controller.roles(), leaderless);
    controller.set_elrs(false);
    controller.register(3, None);
    controller.unfence(3);
    assert_eq!(controller.roles(), leaderless, "another broker may lead");
    controller.register_killed(1);
    assert_eq!(controller.roles(), leaderless, "without ELRs a restart changes nothing");
    controller.unfence(1);
    assert_eq!(controller.roles(), (Some(NodeId(1)), ids(&[1]), ids(&[])));
    assert!(!controller.partition("t", 0).recovering);
}

#[test]
fn stale_elr_is_ignored_with_isr() {
    let mut controller = at(29);
    controller.register(2, None);
    controller.unfence(2);
    controller.place(&[1, 2]);
    controller.fence(2);
    assert_eq!(controller.roles(), (Some(NodeId(1)), ids(&[1]), ids(&[2])));
    controller.set_elrs(false);
    // From now on the leader may commit records alone.
    controller.unfence(2);
    controller.fence(1);
    assert_eq!(controller.roles(), (None, ids(&[1]), ids(&[])));
    controller.unfence(1);
    assert_eq!(controller.roles(), (Some(NodeId(1)), ids(&[1]), ids(&[])));
}

/// The last in-sync replica becomes the leader again, although it may have lost records, even if
/// ELRs are enabled or disabled before it returns.
#[test]
fn last_leader_returns_after_elr_change() {
    for elrs in [true, false] {
        let mut controller = at(29);
        controller.set_elrs(!elrs);
        controller.place(&[1]);
        controller.fence(1);
        if elrs {
            controller.set_elrs(true);
            controller.register_killed(1);
        } else {
            controller.register_killed(1);
            controller.set_elrs(false);
        }
        assert_eq!(controller.roles(), (None, ids(&[]), ids(&[])));
        controller.unfence(1);
        assert_eq!(controller.roles(), (Some(NodeId(1)), ids(&[1]), ids(&[])));
        assert!(controller.partition("t", 0).recovering);
    }
}

#[test]
fn enabling_elrs_clears_stale_ones() {
    let mut controller = at(29);
    controller.register(2, None);
    controller.unfence(2);
    controller.place(&[1, 2]);
    controller.fence(2);
    controller.set_elrs(false);
    // From now on the leader commits records alone.
    let alone = Record::Config {
        resource_type: record::TOPIC_RESOURCE,
        resource_name: "t".to_owned(),
        name: "min.insync.replicas".to_owned(),
        value: Some("1".to_owned()),
    };
    controller.take(Decision { records: vec![alone], atomic: true, response: () });
    controller.set_elrs(true);
    assert_eq!(controller.roles(), (Some(NodeId(1)), ids(&[1]), ids(&[])));
    controller.fence(1);
    controller.unfence(2);
    assert_eq!(controller.roles(), (None, ids(&[]), ids(&[1])), "the other one lacks records");
}

/// Nothing is committed without an ISR, so a new minimum does not invalidate the ELR.
#[test]
fn elr_without_isr_survives_min_isr_change() {
    let name = "min.insync.replicas";
    for resource in [ConfigResource::topic("t"), ConfigResource::all_brokers()] {
        // The last in-sync replica returns with all records, or without those that were not
        // flushed.
        for (replicas, is_killed) in [(&[1, 2][..], false), (&[1], false), (&[1], true)] {
            let mut controller = at(29);
            controller.register(2, None);
            controller.unfence(2);
            controller.place(replicas);
            for broker in replicas.iter().rev() {
                controller.fence(*broker);
            }
            if is_killed {
                controller.register_killed(1);
            }
            let before = controller.partition("t", 0).clone();
            assert_eq!(
                (before.leader, &before.isr, &before.last_known_elr),
                (None, &vec![], &ids(&[1]))
            );

            let operation = ConfigOperation::Set;
            let change =
                ConfigChange { name: name.to_owned(), operation, value: Some("3".to_owned()) };
            let changes = ConfigChanges::Each(vec![change]);
            let resources = vec![AlteredResource { resource: resource.clone(), changes }];
            let request = AlterConfigs { resources, validate_only: false };
            let (image, settings) = (controller.image(), &controller.settings);
            let decision = alter_configs(image, &request, settings, &|_| false);
            assert!(!decision.atomic, "there may be more than a batch has room for");
            assert_eq!(controller.take(decision), [(resource.clone(), None)]);
            let after = controller.partition("t", 0);
            assert_eq!((&after.elr, &after.last_known_elr), (&before.elr, &before.last_known_elr));
            controller.unfence(1);
            assert_eq!(controller.partition("t", 0).leader, Some(NodeId(1)));
        }
    }
}

/// There may be more changes than fit into a batch.
#[test]
fn stale_elrs_are_cleared_atomically() {
    let mut controller = at(29);
    controller.register(2, None);
    controller.unfence(2);
    controller.place(&[1, 2]);
    controller.fence(2);
    controller.set_elrs(false);
    let before = controller.roles();
    let update = request(&[(ELR_VERSION, 1, UP)]);
    let mut decision = change_features(controller.image(), &update, &controller.settings).unwrap();
    assert!(!decision.atomic);
    decision.records.pop();
    controller.take(decision);
    // The next controller finds an incomplete transaction.
    controller.activate();
    assert!(!controller.image().elr_enabled());
    assert_eq!(before, (Some(NodeId(1)), ids(&[1]), ids(&[2])));
    assert_eq!(controller.roles(), before);
    controller.set_elrs(true);
    assert!(controller.image().elr_enabled());
    assert_eq!(controller.roles(), (Some(NodeId(1)), ids(&[1]), ids(&[])));
}

#[test]
fn enabling_elrs_keeps_those_without_isr() {
    let mut controller = at(29);
    controller.register(2, None);
    controller.unfence(2);
    controller.place(&[1, 2]);
    controller.fence(1);
    controller.fence(2);
    controller.set_elrs(false);
    controller.set_elrs(true);
    assert_eq!(controller.roles(), (None, ids(&[]), ids(&[1, 2])));
}
