//! Tests of `cluster::workloads::records::history`.

use std::time::Duration;

use bytes::Bytes;
use kraftig_refinement::cluster::anomaly::Anomaly;
use kraftig_refinement::cluster::workloads::records::history::reads::{Fetch, ReadBatch};
use kraftig_refinement::cluster::workloads::records::history::replicas::Replica;
use kraftig_refinement::cluster::workloads::records::history::searches::Search;
use kraftig_refinement::cluster::workloads::records::history::writes::Outcome;
use kraftig_refinement::cluster::workloads::records::history::{
    Cleanup, Exchange, Guarantees, History, Rule, replicas,
};
use kraftig_refinement::cluster::workloads::records::record::{Id, Record};
use kraftig_refinement::cluster::workloads::topics::ReplicaLog;
use kraftig_wire::batch::{Batch, BatchBuilder};

fn history(cleanup: Cleanup, is_durable: bool) -> History {
    History::new(Guarantees {
        is_durable,
        has_fixed_replicas: true,
        cleanup,
        has_append_time: false,
    })
}

/// Returns an exchange with a node that takes the first half of a second.
fn at(node: i32, second: u64) -> Exchange {
    let requested_at = Duration::from_secs(second);
    let responded_at = requested_at + Duration::from_millis(500);
    Exchange { client: "client".into(), node, requested_at, responded_at }
}

/// Returns a record with a key that all have.
fn record(number: u32) -> Record {
    let (key, value) = (Some(Bytes::from_static(b"key")), Some(number.to_string().into()));
    Record { id: Id { writer: 1, number }, key, value, timestamp: number.into() }
}

fn write(history: &mut History, number: u32, outcome: Outcome) -> Result<(), Anomaly> {
    history.sent(vec![record(number)], true);
    history.written(&[record(number).id], outcome, &at(1, 1))
}

/// Fetches from `offset`, and receives a record at `found`.
fn read(history: &mut History, offset: i64, found: i64, number: u32) -> Result<(), Anomaly> {
    let end = found + 1;
    let batch = ReadBatch { epoch: 0, next_offset: end, records: vec![(found, record(number))] };
    let fetch = Fetch {
        offset,
        epoch: Some(0),
        log_start: Some(0),
        last_stable_offset: end,
        high_watermark: end,
        batches: vec![batch],
    };
    history.fetched(&fetch, &at(1, 2))
}

/// Returns a replica with batches of epoch 0 at these offsets. All have the same key, and that at
/// offset 2 has a tombstone.
fn replica(node: i32, start: i64, offsets: &[i64]) -> Replica {
    let batch = |offset: &i64| {
        let mut batch = BatchBuilder::new(*offset, 0, 0);
        batch.push(Some(&b"key"[..]), (*offset != 2).then_some(&b"value"[..]));
        Batch::parse(&batch.build()).unwrap()
    };
    let log = ReplicaLog { start, high_watermark: 3, batches: offsets.iter().map(batch).collect() };
    let stored = log.batches.iter().map(|it| *it.header()).collect();
    Replica { node, log, stored, producers: Vec::new() }
}

#[track_caller]
fn assert_breaks(result: Result<(), Anomaly>, rule: Rule) {
    assert_eq!(result.map_err(|anomaly| anomaly.rule), Err(format!("{rule:?}")));
}

#[test]
fn only_a_committed_record_of_a_durable_topic_keeps_its_offset() {
    let replace = |outcome, is_durable| {
        let mut history = history(Cleanup::Never, is_durable);
        history.sent(vec![record(2)], true);
        write(&mut history, 1, outcome)?;
        read(&mut history, 0, 0, 2)
    };
    assert_breaks(replace(Outcome::Committed(0), true), Rule::OffsetsAreConsistent);
    assert_eq!(replace(Outcome::Committed(0), false), Ok(()));
    assert_eq!(replace(Outcome::Appended(0), true), Ok(()));
}

#[test]
fn a_refused_record_is_read_only_after_another_request() {
    let mut history = history(Cleanup::Never, true);
    write(&mut history, 1, Outcome::Refused).unwrap();
    write(&mut history, 2, Outcome::Refused).unwrap();
    history.sent(vec![record(1)], true);
    read(&mut history, 0, 0, 1).unwrap();
    assert_breaks(read(&mut history, 1, 1, 2), Rule::NoRefusedWrite);
}

#[test]
fn a_retry_keeps_the_offset_of_its_original() {
    let mut history = history(Cleanup::Never, true);
    write(&mut history, 1, Outcome::Committed(0)).unwrap();
    write(&mut history, 1, Outcome::Committed(0)).unwrap();
    assert_breaks(write(&mut history, 1, Outcome::Committed(1)), Rule::NoDuplicate);
}

#[test]
fn compaction_removes_only_a_record_that_is_replaced() {
    let mut history = history(Cleanup::Compaction { removes_tombstones: true }, true);
    write(&mut history, 1, Outcome::Committed(0)).unwrap();
    history.sent(vec![Record { key: None, ..record(2) }], true);
    let batch = ReadBatch { epoch: 0, next_offset: 2, records: Vec::new() };
    history.polled("consumer", 0, &batch).unwrap();
    assert_breaks(history.finish(), Rule::NoSkippedRecord);
    write(&mut history, 3, Outcome::Committed(2)).unwrap();
    assert_eq!(history.finish(), Ok(()));
}

#[test]
fn only_a_deposed_leader_returns_an_earlier_latest_offset() {
    let mut history = history(Cleanup::Never, true);
    history.latest_offset(7, Some(2), &at(2, 1)).unwrap();
    history.latest_offset(5, Some(1), &at(1, 2)).unwrap();
    assert_breaks(history.latest_offset(5, Some(3), &at(3, 3)), Rule::LatestOffsetIsCurrent);
    assert_breaks(history.latest_offset(7, Some(1), &at(2, 4)), Rule::EpochsAreFenced);
}

#[test]
fn a_search_by_time_finds_the_first_record() {
    let search = |found| {
        let mut history = history(Cleanup::Never, true);
        for (offset, number) in [(0, 1), (1, 2), (2, 3)] {
            write(&mut history, number, Outcome::Committed(offset))?;
            read(&mut history, offset, offset, number)?;
        }
        history.searched(Search::Time { wanted: 2, found }, Some(0), &at(1, 3))?;
        history.finish()
    };
    assert_eq!(search(Some((1, 2))), Ok(()));
    assert_breaks(search(Some((2, 3))), Rule::SearchMatchesLog);
    assert_breaks(search(None), Rule::SearchMatchesLog);
}

#[test]
fn a_replica_lacks_a_batch_only_below_its_start() {
    let history = history(Cleanup::DeleteRecords, true);
    let check = |other| replicas::check(&[replica(1, 0, &[0, 1, 2]), other], &history);
    assert_eq!(check(replica(2, 1, &[1, 2])), Ok(()));
    assert_breaks(check(replica(2, 0, &[1, 2])), Rule::ReplicasAreEqual);
}

#[test]
fn a_replica_lacks_a_tombstone_only_together_with_the_earlier_records() {
    let check = |removes_tombstones, offsets: &[i64]| {
        let history = history(Cleanup::Compaction { removes_tombstones }, true);
        replicas::check(&[replica(1, 0, &[0, 1, 2]), replica(2, 0, offsets)], &history)
    };
    assert_eq!(check(false, &[2]), Ok(()));
    assert_eq!(check(true, &[]), Ok(()));
    assert_breaks(check(false, &[]), Rule::ReplicasAreEqual);
    assert_breaks(check(true, &[1]), Rule::ReplicasAreEqual);
}

#[test]
fn a_compacted_replica_has_the_last_value_and_the_start_of_each_epoch() {
    let mut history = history(Cleanup::Compaction { removes_tombstones: true }, true);
    write(&mut history, 1, Outcome::Committed(0)).unwrap();
    write(&mut history, 2, Outcome::Committed(1)).unwrap();
    read(&mut history, 0, 0, 1).unwrap();
    let check = |offsets: &[i64]| replicas::check(&[replica(1, 0, offsets)], &history);
    assert_eq!(check(&[0, 1]), Ok(()));
    assert_breaks(check(&[0]), Rule::ValuesAreCurrent);
    assert_breaks(check(&[1]), Rule::EpochsKeepFirstBatch);
}
