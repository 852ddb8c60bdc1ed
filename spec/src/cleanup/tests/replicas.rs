//! What leaders and followers do about `DeleteRecords` and purges.

use std::ops::Range;

use super::*;
use crate::partition::Fetch;

const EPOCH: Epoch = Epoch(6);
const PURGED: Purged = Purged { end: Offset(50), leader_epoch: EPOCH };

/// A log with these offsets, whose records are of the current epoch.
struct Stored(Range<i64>, Purged);

impl Log for Stored {
    fn start(&self) -> Offset {
        Offset(self.0.start)
    }

    fn end(&self) -> Offset {
        Offset(self.0.end)
    }

    fn safe_end(&self) -> Offset {
        self.end()
    }

    fn last_epoch(&self) -> Option<Epoch> {
        (!self.0.is_empty()).then_some(EPOCH)
    }

    fn end_of_epoch(&self, _: Epoch) -> Option<EpochEnd> {
        self.last_epoch().map(|epoch| EpochEnd { epoch, end: self.end() })
    }

    fn purged(&self) -> Purged {
        self.1
    }
}

/// Returns one of the replicas 1 to 3, of which 1 leads. Its high watermark is the end of `log`.
fn replica(id: i32, isr: &[i32], min_isr: usize, log: &Stored) -> Replica {
    let known = Known {
        leader: Some(NodeId(1)),
        leader_epoch: EPOCH,
        partition_epoch: 0,
        replicas: [1, 2, 3].map(NodeId).to_vec(),
        isr: isr.iter().copied().map(NodeId).collect(),
        min_isr,
    };
    let mut replica = Replica::new(NodeId(id), log.end());
    step(&mut replica, log, &|_| false, Event::Known(known));
    replica
}

#[test]
fn only_committed_records_are_deleted() {
    let leader = replica(1, &[1], 1, &Stored(0..5, Purged::NOTHING));
    let end = |offset: Option<i64>| leader.deletion_end(offset.map(Offset)).map(|end| end.0);
    assert_eq!([None, Some(0), Some(5)].map(end), [Some(5), Some(0), Some(5)]);
    assert_eq!([Some(-1), Some(6)].map(end), [None; 2]);
}

#[test]
fn a_follower_has_deleted_once_it_starts_where_its_leader_does() {
    assert_eq!([4, 5, 6].map(|start| has_deleted(Offset(start), &Emptied(5))), [false, true, true]);
    assert!(has_deleted(Offset(-1), &Emptied(0)), "an unknown start, and nothing is deleted");
}

#[test]
fn a_deletion_waits_for_replicas_that_are_alive_or_can_be_elected() {
    let stored_start = |id: NodeId| Offset([9, 7, 4][id.0 as usize - 1]);
    for (id, isr, min_isr, alive, expected) in [
        (1, &[1][..], 1, &[][..], Some(9)),
        (1, &[1], 1, &[2], Some(7)),
        (1, &[1, 2], 2, &[], Some(7)),
        (1, &[1, 2], 2, &[3], Some(4)),
        (1, &[1], 2, &[], Some(4)),
        (2, &[1, 2], 2, &[], None),
    ] {
        let replica = replica(id, isr, min_isr, &Stored(9..10, Purged::NOTHING));
        let low_watermark = replica.low_watermark(&stored_start, &|id| alive.contains(&id.0));
        assert_eq!(low_watermark, expected.map(Offset), "{id}: {isr:?}, {min_isr}, {alive:?}");
    }
}

#[test]
fn a_leader_holds_purges_back_for_followers_that_still_fetch() {
    let limit = |followers_end, still_fetches| {
        let mut leader = replica(1, &[1, 3], 1, &Stored(0..80, PURGED));
        let fetch = Fetch {
            from: NodeId(2),
            broker_epoch: 1,
            leader_epoch: Some(EPOCH),
            offset: Offset(followers_end),
            last_epoch: Some(EPOCH),
        };
        let grown = Stored(0..100, PURGED);
        step(&mut leader, &grown, &|_| false, Event::Fetch(fetch));
        leader.purge_limit(&grown, &|_| still_fetches).0
    };
    assert_eq!([49, 50, 60, 90].map(|end| limit(end, true)), [0, 50, 60, 80]);
    assert_eq!(limit(49, false), 80);
}

#[test]
fn a_purge_is_stored_only_if_it_exceeds_the_earlier_ones() {
    let log = Stored(0..80, PURGED);
    let stored = |end| replica(1, &[1], 1, &log).to_store_for_purge(Offset(end), &log);
    assert_eq!([49, 50, 51].map(stored), [None, None, Some(Purged { end: Offset(51), ..PURGED })]);
}

#[test]
fn each_purge_is_announced_to_followers_that_end_below_it() {
    let log = Stored(0..80, PURGED);
    let mut leader = replica(1, &[1], 1, &log);
    for count in 0..3 {
        let announced = [49, 50, 51].map(|offset| leader.purges_after(Offset(offset), &log));
        assert_eq!(announced, [Some(Purges { end: PURGED.end, count }), None, None]);
        step(&mut leader, &log, &|_| false, Event::Purged);
    }
}

/// Returns the effects of one more record from a leader that starts at `start`, and has purged
/// `count` times.
fn fetch_below_purges(follower: &mut Replica, log: &Stored, start: i64, count: i32) -> Vec<Effect> {
    let outcome = Fetched::PurgedRecords {
        end: Offset(log.0.end + 1),
        high_watermark: Offset(start),
        log_start: Offset(start),
        purges: Purges { end: PURGED.end, count },
    };
    let answer = FetchAnswer { leader_epoch: EPOCH, offset: log.end(), outcome };
    step(follower, log, &|_| false, Event::Fetched(answer))
}

#[test]
fn a_copy_inherits_the_purges_of_its_leader_and_restarts_after_the_next_one() {
    let mut follower = replica(2, &[1], 1, &Stored(5..9, Purged::NOTHING));
    for (log, count, expected) in [
        (Stored(5..9, Purged::NOTHING), 1, &[Effect::Restart(Offset(5))][..]),
        (Stored(5..5, Purged::NOTHING), 1, &[Effect::StorePurged(PURGED), Effect::Append]),
        (Stored(5..6, PURGED), 1, &[Effect::Append]),
        (Stored(5..7, PURGED), 2, &[Effect::Restart(Offset(5))]),
    ] {
        assert_eq!(fetch_below_purges(&mut follower, &log, 5, count), expected, "{:?}", log.0);
    }
}

#[test]
fn a_follower_that_never_had_a_record_copies_without_a_restart() {
    let log = Stored(0..0, Purged::NOTHING);
    let effects = fetch_below_purges(&mut replica(2, &[1], 1, &log), &log, 0, 1);
    assert_eq!(effects, [Effect::StorePurged(PURGED), Effect::Append]);
}
