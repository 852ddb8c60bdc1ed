//! The logs of a partition's replicas, when nothing is written any more.

use std::collections::BTreeMap;

use kraftig_wire::batch::{Batch, BatchHeader};
use kraftig_wire::messages::describe_producers_response::ProducerState;

use super::{Cleanup, History, Rule};
use crate::cluster::anomaly::Anomaly;
use crate::cluster::cases::with_excuse;
use crate::cluster::workloads::records::record::Record;
use crate::cluster::workloads::topics::ReplicaLog;

/// The state of a replica.
#[derive(Debug)]
pub struct Replica {
    pub node: i32,
    pub log: ReplicaLog,
    /// The headers in its files. Unlike `log`, they include those of empty batches.
    pub stored: Vec<BatchHeader>,
    pub producers: Vec<ProducerState>,
}

impl Replica {
    /// Returns the records by offset. A damaged batch was reported for its fetch.
    fn records(&self) -> BTreeMap<i64, Record> {
        self.log.batches.iter().flat_map(|it| Record::decode_all(it).unwrap_or_default()).collect()
    }
}

/// Checks the replicas of a partition.
pub fn check(replicas: &[Replica], history: &History) -> Result<(), Anomaly> {
    let cleanup = history.guarantees.cleanup;
    for (index, replica) in replicas.iter().enumerate() {
        replicas[..index].iter().try_for_each(|other| compare(other, replica, cleanup))?;
        if cleanup == Cleanup::Never {
            check_producers(replica)?;
        }
    }
    let check_complete = |replica: &Replica| {
        let mut others = replicas.iter().filter(|other| other.node != replica.node);
        if !cleanup.compacts() {
            return others.try_for_each(|other| check_batches(replica, other));
        }
        others.try_for_each(|other| check_records(replica, other, cleanup))?;
        check_values(replica, history)?;
        check_epochs(replica, history)
    };
    with_excuse(history.loss_excuse(), || replicas.iter().try_for_each(check_complete))
}

/// Compares the ends of two logs, and the batches that both have.
fn compare(one: &Replica, other: &Replica, cleanup: Cleanup) -> Result<(), Anomaly> {
    let nodes = format!("nodes {} and {}", one.node, other.node);
    let ends = (one.log.high_watermark, other.log.high_watermark);
    Rule::ReplicasAreEqual
        .require(ends.0 == ends.1, || format!("the logs of {nodes} end at {ends:?}"))?;
    let by_offset = |batch: &Batch| (batch.header().base_offset, *batch.header());
    let others: BTreeMap<i64, BatchHeader> = other.log.batches.iter().map(by_offset).collect();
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

/// Checks that a replica has the batches of another one, from its own log start offset on.
fn check_batches(Replica { node, log, .. }: &Replica, other: &Replica) -> Result<(), Anomaly> {
    for header in other.log.batches.iter().map(Batch::header) {
        let has_batch = || log.batches.iter().any(|it| it.header() == header);
        Rule::ReplicasAreEqual.require(header.base_offset < log.start || has_batch(), || {
            format!(
                "node {node} starts at {}, and lacks {header:?} of node {}",
                log.start, other.node
            )
        })?;
    }
    Ok(())
}

/// Checks that a compaction may have removed each record that a replica lacks and another one has.
fn check_records(replica: &Replica, other: &Replica, cleanup: Cleanup) -> Result<(), Anomaly> {
    let (own, others) = (replica.records(), other.records());
    let purges = cleanup == Cleanup::Compaction { removes_tombstones: true };
    for (offset, record) in &others {
        let has_key = |(_, it): (&i64, &Record)| it.key == record.key;
        let is_replaced = others.range(offset + 1..).any(has_key);
        let is_purged = purges && record.value.is_none() && !own.range(..*offset).any(has_key);
        let holds = own.get(offset).map_or(is_replaced || is_purged, |own| own == record);
        Rule::ReplicasAreEqual.require(holds, || {
            let (node, found) = (replica.node, own.get(offset));
            format!(
                "node {} has {record:?} at offset {offset}, and node {node} {found:?}",
                other.node
            )
        })?;
    }
    Ok(())
}

/// Checks that no replaced value has returned. The fetches are checked for missing keys.
fn check_values(replica: &Replica, history: &History) -> Result<(), Anomaly> {
    let records = replica.records();
    let last: BTreeMap<_, _> = records.iter().map(|(offset, it)| (&it.key, *offset)).collect();
    for (offset, (id, at)) in &history.committed {
        let Some(last) = last.get(&history.writes[id].record.key) else { continue };
        Rule::ValuesAreCurrent.require(last >= offset, || {
            let node = replica.node;
            format!("{id} is at offset {offset} {at}, but its key ends at {last} on node {node}")
        })?;
    }
    Ok(())
}

/// Checks that a copy of a compacted log would show where each leader epoch begins.
fn check_epochs(Replica { node, stored, .. }: &Replica, history: &History) -> Result<(), Anomaly> {
    for (epoch, end) in &history.first_batches {
        let first = stored.iter().find(|it| it.leader_epoch == *epoch);
        let is_kept = first.is_some_and(|it| it.next_offset() <= *end);
        Rule::EpochsKeepFirstBatch.require(is_kept, || {
            format!("a batch of epoch {epoch} ends at {end}, but node {node} has first {first:?}")
        })?;
    }
    Ok(())
}

/// Checks the producers of a log from which nothing was removed.
fn check_producers(Replica { node, log, producers, .. }: &Replica) -> Result<(), Anomaly> {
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
    for id in described.keys().chain(in_log.keys()) {
        let (described, in_log) = (described.get(id), in_log.get(id));
        Rule::ProducersMatchLog.require(described == in_log, || {
            format!(
                "node {node} describes producer {id} with the epoch and sequence number \
                 {described:?}, but its log has {in_log:?}"
            )
        })?;
    }
    Ok(())
}
