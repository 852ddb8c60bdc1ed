//! The controller's decisions about topics and partitions, and the replay of its records.

use std::hint::black_box;

use criterion::Criterion;
use kraftig_spec::controller::{
    AlterPartition, Event, Image, IsrChange, Metadata, Record, snapshot_records,
};
use kraftig_spec::partition::IsrMember;
use kraftig_spec::types::NodeId;

use crate::cluster::{Cluster, PARTITIONS_PER_TOPIC, TOPICS, replay};
use crate::rows::Rows;

/// Returns a leader's request to remove a follower from the ISR of a partition.
fn shrink_isr(image: &Image) -> Event {
    let (topic, number, partition) = image.partitions().next().expect("a partition");
    let leader = partition.leader.expect("a leader");
    let follower = *partition.isr.iter().find(|id| **id != leader).expect("a follower");
    let remaining = partition.isr.iter().copied().filter(|id| *id != follower);
    let member = |id: NodeId| IsrMember { id, broker_epoch: image.brokers[&id].epoch };
    let change = IsrChange {
        partition: number,
        leader_epoch: partition.leader_epoch,
        partition_epoch: partition.partition_epoch,
        isr: remaining.map(member).collect(),
        leader_recovery_state: 0,
    };
    Event::AlterPartition(AlterPartition {
        broker_id: leader,
        broker_epoch: image.brokers[&leader].epoch,
        topics: vec![(topic.id, vec![change])],
    })
}

fn count_partitions(records: &[Record]) -> usize {
    records.iter().filter(|record| matches!(record, Record::Partition(_))).count()
}

pub(crate) fn bench(c: &mut Criterion) {
    let mut rows = Rows::new(c, "controller");
    let mut cluster = Cluster::new();
    let decide = Cluster::decide;

    let creation = cluster.creation("orders".to_owned());
    rows.step("CreateTopics: one topic", decide, &cluster, &creation, |decided| {
        matches!(decided, Ok(it) if count_partitions(&it.records) == PARTITIONS_PER_TOPIC)
    });
    let request = shrink_isr(cluster.image());
    rows.step("AlterPartition: shrink an ISR", decide, &cluster, &request, |decided| {
        let Ok(decision) = decided else { return false };
        matches!(&decision.records[..], [Record::PartitionChange(change)] if change.isr.is_some())
    });
    rows.repeat(
        "the records of a snapshot",
        || snapshot_records(black_box(cluster.image())).collect::<Vec<_>>(),
        |records| count_partitions(records) == TOPICS * PARTITIONS_PER_TOPIC,
    );

    // The copies share their memory with `before`, as a node's metadata does with its last image.
    let (fenced, before) = (NodeId(1), cluster.metadata.clone());
    cluster.end_session(fenced);
    let records = cluster.apply(&Event::ExpireSession);
    let step = |metadata: &mut Metadata, records: &[Record]| {
        replay(metadata, records);
        metadata.image().is_active(fenced)
    };
    rows.step("replay the fencing of a broker", step, &before, &records[..], |is_active| {
        !*is_active
    });
}
