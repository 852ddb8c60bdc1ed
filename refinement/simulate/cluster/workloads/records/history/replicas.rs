//! The logs of a partition's replicas, when nothing is written any more.

use std::collections::BTreeMap;

use kraftig_wire::batch::{Batch, BatchHeader};
use kraftig_wire::messages::describe_producers_response::ProducerState;

use super::{Cleanup, Rule};
use crate::cluster::anomaly::Anomaly;
use crate::cluster::workloads::topics::ReplicaLog;

/// The state of a replica.
#[derive(Debug)]
pub(in super::super) struct Replica {
    pub(in super::super) node: i32,
    pub(in super::super) log: ReplicaLog,
    pub(in super::super) producers: Vec<ProducerState>,
}

/// Checks the replicas of a partition.
pub(in super::super) fn check(replicas: &[Replica], cleanup: Cleanup) -> Result<(), Anomaly> {
    for (index, replica) in replicas.iter().enumerate() {
        replicas[..index].iter().try_for_each(|other| compare(other, replica, cleanup))?;
        if cleanup == Cleanup::Never {
            check_producers(replica)?;
        }
    }
    Ok(())
}

fn compare(one: &Replica, other: &Replica, cleanup: Cleanup) -> Result<(), Anomaly> {
    let nodes = format!("nodes {} and {}", one.node, other.node);
    let ends = (one.log.high_watermark, other.log.high_watermark);
    Rule::ReplicasAreEqual
        .require(ends.0 == ends.1, || format!("the logs of {nodes} end at {ends:?}"))?;
    let by_offset = |batch: &Batch| (batch.header().base_offset, *batch.header());
    let others: BTreeMap<i64, BatchHeader> = other.log.batches.iter().map(by_offset).collect();
    // Each replica removes records by itself. The fetches were checked for missing ones.
    for (offset, header) in one.log.batches.iter().map(by_offset) {
        let Some(other) = others.get(&offset) else { continue };
        let origin = |it: &BatchHeader| (it.leader_epoch, it.next_offset(), it.producer_id);
        let is_equal =
            if cleanup.compacts() { origin(&header) == origin(other) } else { header == *other };
        Rule::ReplicasAreEqual
            .require(is_equal, || format!("{nodes} have {header:?} and {other:?}"))?;
    }
    Ok(())
}

/// Checks the producers of a log from which nothing was removed.
fn check_producers(Replica { node, log, producers }: &Replica) -> Result<(), Anomaly> {
    // The epoch and the last sequence number of each producer.
    let mut in_log = BTreeMap::new();
    for header in log.batches.iter().map(Batch::header).filter(|it| it.producer_id >= 0) {
        let (epoch, first) = (i32::from(header.producer_epoch), header.base_sequence);
        let before = in_log.insert(header.producer_id, (epoch, first + header.last_offset_delta));
        let follows = before.is_none_or(|(last_epoch, last)| {
            (epoch, first) == (last_epoch, last + 1) || epoch > last_epoch && first == 0
        });
        Rule::SendsAreInOrder.require(follows, || {
            format!("node {node} has {header:?} after the epoch and sequence number {before:?}")
        })?;
    }
    let describe = |it: &ProducerState| (it.producer_id, (it.producer_epoch, it.last_sequence));
    let described: BTreeMap<_, _> = producers.iter().map(describe).collect();
    let differs = |id: &&i64| described.get(*id) != in_log.get(*id);
    let Some(id) = described.keys().chain(in_log.keys()).find(differs) else { return Ok(()) };
    Err(Rule::ProducersMatchLog.broken(format!(
        "node {node} describes producer {id} with the epoch and sequence number {:?}, but its log \
         has {:?}",
        described.get(id),
        in_log.get(id)
    )))
}
