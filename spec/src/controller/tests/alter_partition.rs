//! Changes of ISRs by partition leaders. The error codes are those of Kafka 4.2.0.

use std::sync::Arc;

use super::partitions::placed;
use super::*;
use crate::partition::IsrMember;

impl Controller {
    /// Returns the request of the leader of `t`'s first partition, with the registered broker
    /// epochs.
    fn isr_change(&self, isr: &[i32]) -> IsrChange {
        let partition = self.partition("t", 0);
        let epoch = |id: &i32| self.image().brokers.get(&NodeId(*id)).map_or(-1, |it| it.epoch);
        let member = |id: &i32| IsrMember { id: NodeId(*id), broker_epoch: epoch(id) };
        IsrChange {
            partition: 0,
            leader_epoch: partition.leader_epoch,
            partition_epoch: partition.partition_epoch,
            isr: isr.iter().map(member).collect(),
            leader_recovery_state: 0,
        }
    }

    fn alter_isrs(
        &mut self,
        broker: i32,
        changes: Vec<IsrChange>,
    ) -> Vec<(i32, Result<Arc<Partition>, ErrorCode>)> {
        let request = AlterPartition {
            broker_id: NodeId(broker),
            broker_epoch: self.beat(broker).broker_epoch,
            topics: vec![(self.image().topic("t").unwrap().id, changes)],
        };
        let decision = alter_partition(self.image(), &request, &self.settings).unwrap();
        self.take(decision).remove(0).1
    }

    fn alter_isr(&mut self, broker: i32, change: IsrChange) -> Result<Arc<Partition>, ErrorCode> {
        self.alter_isrs(broker, vec![change]).remove(0).1
    }
}

#[test]
fn replicas_leave_and_join() {
    let mut controller = placed(&[&[1, 2, 3]]);
    let altered = controller.alter_isr(1, controller.isr_change(&[1, 3])).unwrap();
    assert_eq!((&altered.isr, altered.leader), (&ids(&[1, 3]), Some(NodeId(1))));
    assert_eq!((altered.leader_epoch, altered.partition_epoch), (0, 1));
    let altered = controller.alter_isr(1, controller.isr_change(&[1, 3, 2])).unwrap();
    assert_eq!((&altered.isr, altered.partition_epoch), (&ids(&[1, 3, 2]), 2));

    // An identical ISR writes nothing. A different order is a change, with which a leader increases
    // the partition epoch.
    let same = controller.alter_isr(1, controller.isr_change(&[1, 3, 2])).unwrap();
    assert_eq!(same.partition_epoch, 2);
    let altered = controller.alter_isr(1, controller.isr_change(&[1, 2, 3])).unwrap();
    assert_eq!(altered.partition_epoch, 3);

    // The second change of a request applies to the result of the first.
    let change = controller.isr_change(&[1]);
    let outcomes = controller.alter_isrs(1, vec![change.clone(), change]);
    assert_eq!(outcomes[0].1.as_ref().unwrap().isr, ids(&[1]));
    assert_eq!(outcomes[1].1, Err(ErrorCode::InvalidUpdateVersion));
}

#[test]
fn a_replica_in_an_offline_directory_does_not_join() {
    let mut controller = placed(&[&[1, 2]]);
    let topic_id = controller.image().topic("t").unwrap().id;
    let assign = |controller: &mut Controller, directory| {
        let request = AssignReplicas {
            broker_id: NodeId(2),
            broker_epoch: controller.beat(2).broker_epoch,
            assignments: vec![Assignment { topic_id, partition: 0, directory }],
        };
        let decision = assign_replicas_to_dirs(controller.image(), &request, &controller.settings);
        assert_eq!(controller.take(decision.unwrap()), [None]);
    };
    let online = controller.partition("t", 0).directory(NodeId(2));
    assign(&mut controller, DirectoryId::LOST);
    assert_eq!(controller.partition("t", 0).isr, ids(&[1]));
    let join = |it: &mut Controller| it.alter_isr(1, it.isr_change(&[1, 2])).map(drop);
    assert_eq!(join(&mut controller), Err(ErrorCode::IneligibleReplica));
    assign(&mut controller, online);
    assert_eq!(join(&mut controller), Ok(()));
}

#[test]
fn changes_are_refused() {
    use ErrorCode::{
        FencedLeaderEpoch, IneligibleReplica, InvalidRequest, InvalidUpdateVersion, NotController,
        UnknownTopicOrPartition,
    };
    let mut controller = placed(&[&[1, 2, 3]]);
    // The broker loses its leadership, so the epochs are not 0.
    controller.try_heartbeat(&Heartbeat { want_fence: true, ..controller.beat(1) }).unwrap();
    let good = controller.isr_change(&[2, 3]);
    let leader = good.leader_epoch;
    let with_isr = |isr: &[i32]| controller.isr_change(isr);
    let recovering = |isr: &[i32]| IsrChange { leader_recovery_state: 1, ..with_isr(isr) };
    let restarted = {
        let mut change = with_isr(&[2, 3]);
        change.isr[1].broker_epoch -= 1;
        change
    };
    let cases = [
        (2, IsrChange { partition: 1, ..good.clone() }, UnknownTopicOrPartition),
        (2, IsrChange { leader_epoch: leader + 1, ..good.clone() }, NotController),
        (2, IsrChange { partition_epoch: 9, leader_epoch: 0, ..good.clone() }, NotController),
        (3, IsrChange { leader_epoch: leader - 1, ..good.clone() }, FencedLeaderEpoch),
        (3, good.clone(), InvalidRequest),
        (2, IsrChange { partition_epoch: 0, ..with_isr(&[]) }, InvalidUpdateVersion),
        (2, with_isr(&[]), InvalidRequest),
        (2, with_isr(&[3]), InvalidRequest),
        (2, with_isr(&[2, 3, 2]), InvalidRequest),
        (2, with_isr(&[2, 9]), InvalidRequest),
        (2, recovering(&[2, 3]), InvalidRequest),
        (2, recovering(&[2]), InvalidRequest),
        (2, IsrChange { leader_recovery_state: 2, ..good.clone() }, InvalidRequest),
        (2, with_isr(&[2, 1]), IneligibleReplica),
        (2, restarted, IneligibleReplica),
    ];
    let end = controller.metadata.end();
    for (broker, change, code) in cases {
        assert_eq!(controller.alter_isr(broker, change.clone()), Err(code), "{broker} {change:?}");
    }
    assert_eq!(controller.metadata.end(), end, "nothing is written");

    // A leader that does not know the epoch of a member sends -1.
    let unknown = IsrMember { id: NodeId(3), broker_epoch: -1 };
    let change = IsrChange { isr: vec![unknown, good.isr[0]], ..good };
    assert!(controller.alter_isr(2, change).is_ok());

    let request = AlterPartition {
        broker_id: NodeId(2),
        broker_epoch: controller.beat(2).broker_epoch,
        topics: vec![(TopicId(Uuid::ZERO), vec![controller.isr_change(&[2])])],
    };
    let decision = alter_partition(controller.image(), &request, &controller.settings).unwrap();
    assert_eq!(decision.response[0].1, [(0, Err(ErrorCode::UnknownTopicId))]);
    let stale = AlterPartition { broker_epoch: 0, ..request };
    let error = alter_partition(controller.image(), &stale, &controller.settings).unwrap_err();
    assert_eq!(error.code, ErrorCode::StaleBrokerEpoch);
}

#[test]
fn a_reassignment_completes_once_the_new_replicas_are_in_sync() {
    let mut controller = placed(&[&[1, 2]]);
    controller.reassign("t", 0, Some(&[3, 1])).unwrap();
    let altered = controller.alter_isr(1, controller.isr_change(&[1, 2, 3])).unwrap();
    assert_eq!((&altered.replicas, &altered.isr), (&ids(&[3, 1]), &ids(&[1, 3])));
    assert!(!is_reassigned(&altered));
    assert_eq!((altered.leader, altered.leader_epoch), (Some(NodeId(1)), 1));

    // The reassignment removes the leader, so it has to wait for the new metadata.
    controller.reassign("t", 0, Some(&[3, 2])).unwrap();
    let change = controller.isr_change(&[1, 3, 2]);
    assert_eq!(controller.alter_isr(1, change), Err(ErrorCode::NewLeaderElected));
    let partition = controller.partition("t", 0);
    assert_eq!((&partition.replicas, partition.leader), (&ids(&[3, 2]), Some(NodeId(3))));
}

#[test]
fn a_leader_recovers_from_an_unclean_election() {
    let mut controller = placed(&[&[1]]);
    controller.now_ms += SESSION_MS + 1;
    while controller.expire().is_some() {}
    controller.register(1, None);
    controller.unfence(1);
    assert!(controller.partition("t", 0).recovering, "it is the last leader, and was killed");
    let recovering = IsrChange { leader_recovery_state: 1, ..controller.isr_change(&[1]) };
    assert!(controller.alter_isr(1, recovering).unwrap().recovering);
    assert!(!controller.alter_isr(1, controller.isr_change(&[1])).unwrap().recovering);
}
