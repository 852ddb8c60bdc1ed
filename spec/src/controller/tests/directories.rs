//! Assignment of replicas to log directories.

use super::*;

const A: DirectoryId = DirectoryId(Uuid(600_u128.to_be_bytes()));
const B: DirectoryId = DirectoryId(Uuid(601_u128.to_be_bytes()));

/// Returns a controller with an active broker that has two log directories, and the topic `t` with
/// two partitions.
fn with_two_directories() -> Controller {
    let mut controller = Controller::active();
    register(&mut controller, None, &[A, B]);
    let topic = controller.topic("t", 2, 1);
    assert_eq!(controller.create(vec![topic])[0].error, None);
    controller
}

fn register(controller: &mut Controller, previous_epoch: Option<i64>, log_dirs: &[DirectoryId]) {
    let registration = controller.registration(1, previous_epoch);
    let registration = BrokerRegistration { log_dirs: log_dirs.to_vec(), ..registration };
    controller.try_register(&registration).unwrap();
    controller.unfence(1);
}

fn assign(
    controller: &mut Controller,
    assignments: &[(i32, DirectoryId)],
) -> Vec<Option<ErrorCode>> {
    let topic_id = controller.image().topic("t").unwrap().id;
    let assignment = |&(partition, directory)| Assignment { topic_id, partition, directory };
    let request = AssignReplicas {
        broker_id: NodeId(1),
        broker_epoch: controller.beat(1).broker_epoch,
        assignments: assignments.iter().map(assignment).collect(),
    };
    let decision =
        assign_replicas_to_dirs(controller.image(), &request, &controller.settings).unwrap();
    controller.take(decision)
}

#[test]
fn directories_are_assigned() {
    let mut controller = with_two_directories();
    assert_eq!(controller.partition("t", 0).directories, [DirectoryId::UNASSIGNED]);
    assert_eq!(assign(&mut controller, &[(0, A), (1, B)]), [None, None]);
    assert_eq!(controller.partition("t", 0).directories, [A]);
    assert_eq!(controller.partition("t", 1).directories, [B]);
    assert_eq!(controller.partition("t", 1).leader, Some(NodeId(1)));

    let before = controller.records.len();
    assert_eq!(assign(&mut controller, &[(0, A), (1, B)]), [None, None]);
    assert_eq!(controller.records.len(), before, "what is known is not written again");
}

#[test]
fn a_replica_in_an_unknown_directory_is_offline() {
    let mut controller = with_two_directories();
    assert_eq!(assign(&mut controller, &[(0, DirectoryId::LOST), (1, B)]), [None, None]);
    assert_eq!(controller.partition("t", 0).leader, None);
    assert_eq!(controller.partition("t", 1).leader, Some(NodeId(1)));
    assert_eq!(assign(&mut controller, &[(0, A)]), [None]);
    assert_eq!(controller.partition("t", 0).leader, Some(NodeId(1)));
}

#[test]
fn a_partition_is_offline_while_its_directory_is() {
    let mut controller = with_two_directories();
    assign(&mut controller, &[(0, A), (1, B)]);
    let leaders = |controller: &Controller| [0, 1].map(|i| controller.partition("t", i).leader);
    let here = Some(NodeId(1));

    let beat = Heartbeat { offline_log_dirs: vec![B], ..controller.beat(1) };
    controller.try_heartbeat(&beat).unwrap();
    assert_eq!(leaders(&controller), [here, None]);
    assert_eq!(controller.image().brokers[&NodeId(1)].directories, [A]);

    // The broker restarts without the directory, and then with it.
    for (directories, expected) in [(&[A][..], [here, None]), (&[A, B], [here, here])] {
        while !controller.shut_down(1).should_shut_down {}
        let epoch = controller.beat(1).broker_epoch;
        register(&mut controller, Some(epoch), directories);
        assert_eq!(leaders(&controller), expected);
    }
    assert_eq!(controller.partition("t", 1).directories, [B]);
}

/// Shuts down broker 1, which has to wait until broker 2 has replayed the change of leaders.
fn stop(controller: &mut Controller) {
    while !controller.shut_down(1).should_shut_down {
        controller.unfence(2);
    }
}

/// The replica on the new disk is empty, and the other replica would truncate its records to follow
/// it.
#[test]
fn last_known_leader_needs_its_directory() {
    for (log_dirs, now, leader) in [(&[A, B][..], A, Some(NodeId(1))), (&[B], B, None)] {
        let mut controller = Controller::active();
        register(&mut controller, None, &[A, B]);
        controller.register(2, None);
        controller.unfence(2);
        let assignments = vec![(0, ids(&[1, 2]))];
        let topic = CreatableTopic { assignments, ..controller.topic("t", -1, -1) };
        assert_eq!(controller.create(vec![topic])[0].error, None);
        assign(&mut controller, &[(0, A)]);
        let fence = Heartbeat { want_fence: true, ..controller.beat(2) };
        controller.try_heartbeat(&fence).unwrap();
        controller.unfence(2);
        assert_eq!(controller.partition("t", 0).isr, ids(&[1]));

        let fail = Heartbeat { offline_log_dirs: vec![A], ..controller.beat(1) };
        controller.try_heartbeat(&fail).unwrap();
        assert_eq!(controller.partition("t", 0).last_known_elr, ids(&[1]));
        // It does not become the leader after another restart either.
        for _ in 0..2 {
            stop(&mut controller);
            let epoch = controller.beat(1).broker_epoch;
            register(&mut controller, Some(epoch), log_dirs);
            assign(&mut controller, &[(0, now)]);
            assert_eq!(controller.partition("t", 0).leader, leader);
        }
        stop(&mut controller);
        controller.elect(ElectionType::Unclean, None);
        assert_eq!(controller.partition("t", 0).leader, Some(NodeId(2)));
    }
}

#[test]
fn assignments_are_refused() {
    let mut controller = with_two_directories();
    controller.register(2, None);
    let topic_id = controller.image().topic("t").unwrap().id;
    let unknown = TopicId(controller.new_id());
    let assignment = |topic_id, partition| Assignment { topic_id, partition, directory: A };
    let request = AssignReplicas {
        broker_id: NodeId(2),
        broker_epoch: controller.beat(2).broker_epoch,
        assignments: vec![assignment(unknown, 0), assignment(topic_id, 2), assignment(topic_id, 0)],
    };
    let decision =
        assign_replicas_to_dirs(controller.image(), &request, &controller.settings).unwrap();
    assert_eq!(decision.records, []);
    let errors: Vec<i16> = decision.response.iter().flatten().map(|code| code.code()).collect();
    assert_eq!(errors, [100, 3, 6]);

    let stale = AssignReplicas { broker_epoch: 0, ..request.clone() };
    let refused =
        assign_replicas_to_dirs(controller.image(), &stale, &controller.settings).unwrap_err();
    assert_eq!(refused.code, ErrorCode::StaleBrokerEpoch);
    let refused =
        assign_replicas_to_dirs(&Image::default(), &request, &controller.settings).unwrap_err();
    assert_eq!(refused.code, ErrorCode::UnsupportedVersion);
}
