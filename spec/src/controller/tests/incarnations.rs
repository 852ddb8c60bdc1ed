//! Registration of a broker whose predecessor has ended.

use super::partitions::placed;
use super::*;

impl Controller {
    fn outcome(&mut self, request: &BrokerRegistration) -> Result<i64, i16> {
        self.try_register(request).map_err(|error| error.code.code())
    }

    /// Reports that the connection of a broker is closed.
    fn ended(&mut self, broker: i32) {
        let epoch = self.beat(broker).broker_epoch;
        self.sessions.ended(NodeId(broker), epoch);
    }
}

const DUPLICATE: Result<i64, i16> = Err(101);

#[test]
fn successor_waits_for_live_predecessor() {
    let mut controller = placed(&[&[1, 2]]);
    let next = controller.registration(1, None);
    let elsewhere = BrokerRegistration { log_dirs: vec![directory(7)], ..next.clone() };
    assert_eq!(controller.outcome(&next), DUPLICATE);
    controller.ended(1);
    assert_eq!(controller.outcome(&elsewhere), DUPLICATE, "another machine, with the same id");
    let epoch = controller.outcome(&next).unwrap();
    assert_eq!(controller.partition("t", 0).isr, ids(&[2]));

    // The registration starts a session of its own, and a heartbeat shows that the process is
    // alive.
    let third = controller.registration(1, None);
    assert_eq!(controller.outcome(&third), DUPLICATE);
    controller.ended(1);
    controller.unfence(1);
    assert_eq!(controller.outcome(&third), DUPLICATE);

    // The process shut down cleanly while there was no active controller.
    let stopped = controller.registration(1, Some(epoch));
    assert!(controller.outcome(&stopped).is_ok());
    // The end of a former process does not affect its successor.
    controller.sessions.ended(NodeId(1), epoch);
    assert_eq!(controller.outcome(&third), DUPLICATE);
    controller.now_ms += SESSION_MS + 1;
    assert!(controller.outcome(&third).is_ok());
}

#[test]
fn refused_probe_fences_broker() {
    let mut controller = placed(&[&[1, 2]]);
    let former = controller.beat(2).broker_epoch;
    controller.now_ms += SESSION_MS + 1;
    controller.unfence(1);
    controller.unfence(3);
    assert_eq!(controller.expire(), Some(NodeId(2)));
    controller.register(2, None);
    controller.unfence(2);
    let refused = Probe {
        broker_id: NodeId(2),
        broker_epoch: controller.beat(2).broker_epoch,
        last_heard: LastHeard::Disconnected,
        began_ms: controller.now_ms + 1,
        outcome: ProbeOutcome::Refused,
    };
    for (probe, why) in [
        (Probe { outcome: ProbeOutcome::Accepted, ..refused }, "it runs"),
        (Probe { outcome: ProbeOutcome::NoAnswer, ..refused }, "it may be slow or unreachable"),
        (Probe { last_heard: LastHeard::Connected, ..refused }, "its listener is not open yet"),
        (Probe { broker_epoch: former, ..refused }, "its former process has ended"),
        (Probe { began_ms: controller.now_ms, ..refused }, "a heartbeat has arrived since"),
        (Probe { broker_id: NodeId(7), ..refused }, "there is no such broker"),
    ] {
        assert!(!controller.sessions.probed(&probe), "{why}");
        assert_eq!(controller.expire(), None, "{why}");
    }
    assert!(controller.sessions.probed(&refused));
    assert!(controller.sessions.next_deadline_ms().is_some_and(|due| due <= controller.now_ms));
    assert_eq!(controller.expire(), Some(NodeId(2)));
    assert_eq!(controller.partition("t", 0).isr, ids(&[1]));

    // The broker is still running, so its next heartbeat unfences it.
    assert!(!controller.unfence(2).is_fenced);
    // The broker has ended, and its successor registers immediately.
    assert!(controller.sessions.probed(&Probe { last_heard: LastHeard::Never, ..refused }));
    assert_eq!(controller.expire(), Some(NodeId(2)));
    let next = controller.registration(2, None);
    assert!(controller.outcome(&next).is_ok());
}

#[test]
fn clean_restart_writes_few_changes() {
    let mut controller = placed(&[&[1, 2], &[2, 1], &[2, 3]]);
    let changes = |controller: &Controller| {
        let records = controller.records.iter();
        records.filter(|record| matches!(record, Record::PartitionChange(_))).count()
    };
    let before = changes(&controller);
    let epoch = controller.stop(1);
    assert_eq!(changes(&controller), before + 2, "it leaves two ISRs");
    controller.register(1, Some(epoch));
    controller.unfence(1);
    assert_eq!(changes(&controller), before + 2, "and joins them once it has caught up");
}

#[test]
fn only_replica_keeps_its_leadership() {
    let mut controller = placed(&[&[1]]);
    let serves = |controller: &Controller| {
        let image = controller.image();
        image.serving_leader(controller.partition("t", 0)).is_some()
    };
    let before = controller.partition("t", 0).clone();
    let epoch = controller.stop(1);
    assert!(!serves(&controller));
    let elected = controller.elect(ElectionType::Preferred, Some(&[("t", &[0])]));
    let refused = elected[0].1[0].1.as_ref().unwrap_err();
    assert_eq!(refused.code, ErrorCode::PreferredLeaderNotAvailable);
    controller.register(1, Some(epoch));
    controller.unfence(1);
    assert!(serves(&controller));
    assert_eq!(*controller.partition("t", 0), before, "a restart changes nothing");

    // Records may be lost, so new records must not have the same epoch.
    controller.stop(1);
    controller.register(1, None);
    assert_eq!(controller.partition("t", 0).leader, None);
    controller.unfence(1);
    let partition = controller.partition("t", 0);
    assert!(partition.leader == before.leader && partition.leader_epoch > before.leader_epoch);
}

/// The leader epoch is the epoch of the coordinator, so a new process needs a new one.
#[test]
fn a_restarted_coordinator_has_another_epoch() {
    let mut controller = placed(&[&[1]]);
    let mut restart = |topic: &str| {
        let assignments = vec![(0, ids(&[1]))];
        let created = CreatableTopic { assignments, ..controller.topic(topic, -1, -1) };
        assert_eq!(controller.create(vec![created])[0].error, None);
        let epochs = |controller: &Controller| {
            ["t", TRANSACTIONS_TOPIC].map(|topic| controller.partition(topic, 0).leader_epoch)
        };
        let before = epochs(&controller);
        let epoch = controller.stop(1);
        controller.register(1, Some(epoch));
        controller.unfence(1);
        assert_eq!(controller.partition(topic, 0).leader, Some(NodeId(1)));
        let after = epochs(&controller);
        [0, 1].map(|at| after[at] > before[at])
    };
    assert_eq!(restart(TRANSACTIONS_TOPIC), [false, true]);
    // Kafka's leaders use their epoch to fence the previous writer of a share group's state.
    assert_eq!(restart("__share_group_state"), [true, true]);
}

#[test]
fn only_replica_can_be_reassigned() {
    let mut controller = placed(&[&[1]]);
    let epoch = controller.stop(1);
    controller.register(1, Some(epoch));
    controller.reassign("t", 0, Some(&[1, 2])).unwrap();
    let partition = controller.partition("t", 0);
    assert_eq!((partition.leader, &partition.isr, &partition.elr), (None, &ids(&[]), &ids(&[1])));
    controller.unfence(1);
    assert_eq!(controller.partition("t", 0).leader, Some(NodeId(1)));
}

#[test]
fn unassigned_directory_requires_new_epoch() {
    let mut controller = Controller::active();
    let registration = controller.registration(1, None);
    let log_dirs = vec![directory(1), directory(7)];
    controller.try_register(&BrokerRegistration { log_dirs, ..registration }).unwrap();
    controller.unfence(1);
    let topic = controller.topic("t", 1, 1);
    controller.create(vec![topic]);
    let before = controller.partition("t", 0).clone();
    assert_eq!(before.directories, [DirectoryId::UNASSIGNED]);
    let epoch = controller.stop(1);
    // The other directory is removed from the configuration.
    controller.register(1, Some(epoch));
    controller.unfence(1);
    let partition = controller.partition("t", 0);
    assert!(partition.leader == before.leader && partition.leader_epoch > before.leader_epoch);
}

#[test]
fn missing_directory_removes_replica() {
    let mut controller = placed(&[&[1]]);
    let epoch = controller.stop(1);
    let registration = controller.registration(1, Some(epoch));
    let without = BrokerRegistration { log_dirs: vec![directory(7)], ..registration };
    controller.try_register(&without).unwrap();
    let partition = controller.partition("t", 0);
    assert_eq!((partition.leader, &partition.isr, &partition.elr), (None, &ids(&[]), &ids(&[])));
}
