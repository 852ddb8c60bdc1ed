//! Tests of the decisions that the model does not reach.

mod removal;
mod replicas;

use std::convert::Infallible;

use super::*;
use crate::partition::{Effect, EpochEnd, Event, FetchAnswer, Fetched, Known, Log, Replica, step};
use crate::producer::AbortedTransaction;
use crate::types::{Epoch, NodeId, Offset};

const NOW: i64 = 100;

fn batch(end: i64, producer_id: i64, content: Content) -> Batch {
    let (end, leader_epoch) = (Offset(end), Epoch(0));
    Batch { end, leader_epoch, producer_id, content, is_empty: false, delete_horizon: None }
}

fn pass(aborted: Vec<AbortedTransaction>) -> Pass {
    Pass::new(Transactions::new(aborted), Offset(10), Offset(8), NOW)
}

fn tombstone(offset: i64) -> Record {
    Record { offset: Offset(offset), has_key: true, is_tombstone: true, latest: None }
}

#[test]
fn a_tombstone_goes_at_its_horizon_and_below_the_limit() {
    for (end, delete_horizon, fate) in [
        (8, None, RecordFate::StaysUntilHorizon),
        (8, Some(NOW + 1), RecordFate::Stays),
        (8, Some(NOW), RecordFate::Goes),
        (9, Some(NOW), RecordFate::Stays),
    ] {
        let mut pass = pass(Vec::new());
        let batch = Batch { delete_horizon, ..batch(end, -1, Content::Plain) };
        assert_eq!(pass.record(&batch, tombstone(end - 1)), fate);
        assert_eq!(pass.take_purged(), (fate == RecordFate::Goes).then_some(Offset(end)));
        assert_eq!(pass.take_purged(), None);
    }
}

#[test]
fn records_stay_from_the_end_of_the_known_keys_on() {
    let (mut pass, batch) = (pass(Vec::new()), batch(11, -1, Content::Plain));
    let without_key = |offset| Record { has_key: false, ..tombstone(offset) };
    assert_eq!(pass.record(&batch, without_key(9)), RecordFate::Goes);
    assert_eq!(pass.record(&batch, without_key(10)), RecordFate::Stays);
    assert_eq!(pass.record(&batch, tombstone(10)), RecordFate::Stays);
}

#[test]
fn messages_without_an_epoch_begin_none() {
    let mut pass = pass(Vec::new());
    let keeps_header = [-1, 0, 0, 3].map(|epoch| {
        let batch = Batch { leader_epoch: Epoch(epoch), ..batch(1, -1, Content::Plain) };
        pass.batch(&batch, false).keeps_header
    });
    assert_eq!(keeps_header, [false, true, false, true]);
}

#[test]
fn transactions_of_several_producers_overlap() {
    let aborted = AbortedTransaction {
        producer_id: 1,
        first_offset: 0,
        last_offset: 3,
        last_stable_offset: 4,
    };
    let mut pass = pass(vec![aborted]);
    for (end, producer_id, content, records, aborted) in [
        (1, 1, Content::Transactional, Some(RecordFate::Goes), None),
        (2, 2, Content::Transactional, None, None),
        (3, 2, Content::Commit, Some(RecordFate::Stays), None),
        (4, 1, Content::Abort, Some(RecordFate::Stays), Some(aborted)),
        (5, 2, Content::Commit, Some(RecordFate::StaysUntilHorizon), None),
        (6, 1, Content::Transactional, None, None),
    ] {
        let fate = pass.batch(&batch(end, producer_id, content), false);
        assert_eq!((fate.records, fate.aborted), (records, aborted), "batch {end}");
    }
}

#[test]
fn the_first_epoch_of_a_copy_begins_at_its_start() {
    let start = |base, from, to| epoch_start(Offset(base), Offset(from)..Offset(to)).0;
    assert_eq!(start(7, 5, 5), 5);
    assert_eq!(start(7, 5, 6), 7);
    assert_eq!(start(7, 0, 0), 7, "no compaction removes the batch at offset 0");
    assert_eq!(start(3, 5, 5), 3, "the log start offset is inside of the batch");
}

/// Returns how many of three segments expire. Each has ten records, and a size of 100 bytes.
fn expired(retention: Retention, log_start: i64, ages_ms: [i64; 3]) -> usize {
    let segments =
        [10, 20, 30].map(|end| Segment { end: Offset(end), size: 100, is_active: end == 30 });
    let age_of = |index: usize| Ok::<_, Infallible>(ages_ms[index]);
    let Ok(count) =
        retention.expired(segments.into_iter(), 300, (Offset(log_start), Offset(30)), age_of);
    count
}

#[test]
fn retention_removes_a_prefix() {
    let unlimited = Retention { ms: -1, bytes: -1 };
    assert_eq!(expired(unlimited, 0, [9; 3]), 0);
    assert_eq!(expired(unlimited, 19, [9; 3]), 1);
    assert_eq!(expired(unlimited, 30, [9; 3]), 2);
    assert_eq!(expired(Retention { ms: 5, ..unlimited }, 0, [6, 5, 6]), 1);
    assert_eq!(expired(Retention { bytes: 100, ..unlimited }, 0, [0; 3]), 2);
    assert_eq!(expired(Retention { bytes: 101, ..unlimited }, 0, [0; 3]), 1);
}

/// A log whose records are all deleted.
struct Emptied(i64);

impl Log for Emptied {
    fn start(&self) -> Offset {
        Offset(self.0)
    }

    fn end(&self) -> Offset {
        Offset(self.0)
    }

    fn safe_end(&self) -> Offset {
        Offset(self.0)
    }

    fn last_epoch(&self) -> Option<Epoch> {
        None
    }

    fn end_of_epoch(&self, _: Epoch) -> Option<EpochEnd> {
        None
    }
}

/// The state of its producers may have an open transaction whose marker is purged.
#[test]
fn a_follower_that_has_appended_since_its_restart_is_not_new() {
    let (mut replica, leader_epoch) = (Replica::new(NodeId(2), Offset(1)), Epoch(0));
    let (leader, replicas) = (Some(NodeId(1)), vec![NodeId(1), NodeId(2)]);
    let known = Known { leader, leader_epoch, replicas, ..replica.known().clone() };
    step(&mut replica, &Emptied(1), &|_| false, Event::Known(known));
    let mut respond = |offset: i64, outcome| {
        let answer = FetchAnswer { leader_epoch, offset: Offset(offset), outcome };
        step(&mut replica, &Emptied(offset), &|_| false, Event::Fetched(answer))
    };
    let purged = |start: i64, count| {
        let (log_start, end) = (Offset(start), Offset(start + 1));
        Fetched::PurgedRecords {
            end,
            high_watermark: end,
            log_start,
            purges: Purges { end, count },
        }
    };
    assert_eq!(respond(1, purged(1, 1)), [Effect::Restart(Offset(1))]);
    let (log_start, end) = (Offset(2), Offset(3));
    respond(1, Fetched::OutOfRange { start: log_start, end });
    respond(2, Fetched::Records { end, high_watermark: end, log_start });
    assert_eq!(respond(3, purged(3, 2)), [Effect::Restart(Offset(3))]);
}

/// A log from offset 0, with the end of each of its leader epochs.
struct WithEpochs(&'static [(i32, i64)], Purged);

impl Log for WithEpochs {
    fn start(&self) -> Offset {
        Offset::ZERO
    }

    fn end(&self) -> Offset {
        Offset(self.0.last().map_or(0, |(_, end)| *end))
    }

    fn safe_end(&self) -> Offset {
        self.end()
    }

    fn last_epoch(&self) -> Option<Epoch> {
        self.0.last().map(|(epoch, _)| Epoch(*epoch))
    }

    fn end_of_epoch(&self, epoch: Epoch) -> Option<EpochEnd> {
        let &(last, end) = self.0.iter().rfind(|(known, _)| *known <= epoch.0)?;
        Some(EpochEnd { epoch: Epoch(last), end: Offset(end) })
    }

    fn purged(&self) -> Purged {
        self.1
    }
}

/// A replica ends at 100 in epoch 5. Another one that ends at 50 is elected uncleanly in epoch 6.
#[test]
fn a_purge_before_a_truncation_does_not_apply_to_the_new_records() {
    let mut replica = Replica::new(NodeId(2), Offset(100));
    let (leader, replicas) = (Some(NodeId(1)), vec![NodeId(1), NodeId(2)]);
    let known = Known { leader, leader_epoch: Epoch(6), replicas, ..replica.known().clone() };
    let diverged = WithEpochs(&[(5, 100)], Purged::NOTHING);
    step(&mut replica, &diverged, &|_| false, Event::Known(known));
    let stored = replica.to_store_for_purge(Offset(100), &diverged).unwrap();
    assert_eq!(stored, Purged { end: Offset(100), leader_epoch: Epoch(5) });

    let truncated = WithEpochs(&[(5, 50), (6, 80)], stored);
    assert_eq!(Purged::end_in(&truncated), Offset(50));
    assert_eq!(replica.purges_after(Offset(70), &truncated), None, "a follower in the ISR");
}
