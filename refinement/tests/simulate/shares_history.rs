//! The checks on histories that are written by hand.

use std::time::Duration;

use kraftig_refinement::cluster::anomaly::Anomaly;
use kraftig_refinement::cluster::cases;
use kraftig_refinement::cluster::workloads::shares::GroupSettings;
use kraftig_refinement::cluster::workloads::shares::history::log::{Entry, Log};
use kraftig_refinement::cluster::workloads::shares::history::{Call, History};
use kraftig_refinement::cluster::workloads::transactions::history::RecordId;

const LOCK: Duration = Duration::from_secs(1);
const SETTINGS: GroupSettings =
    GroupSettings { delivery_limit: 3, is_read_committed: true, starts_at_end: false };

fn record(transaction: usize, producer: Option<i64>) -> Entry {
    Entry::Record { id: RecordId { transaction, index: 0 }, producer }
}

fn log(entries: &[Entry]) -> Log {
    Log((0..).zip(entries.iter().copied()).collect())
}

/// Returns a log of two records without a transaction.
fn plain() -> Log {
    log(&[record(0, None), record(0, None)])
}

/// Returns a history in which batch 0 may be committed, and batch 1 may not.
fn history(settings: GroupSettings) -> History {
    let mut history = History::new(settings, false, LOCK);
    let (committed, _) = (history.add_batch(), history.add_batch());
    history.allow_commit(committed);
    history
}

fn rule(result: Result<(), Anomaly>) -> String {
    result.err().map_or_default(|anomaly| anomaly.rule)
}

/// Short forms of the requests of a member.
trait Requests {
    /// Adds a request on the only connection to the first process of a node.
    fn send(&mut self, node: i32) -> Call;
    /// Adds a fetch of one record.
    fn send_fetch(&mut self, node: i32) -> Call;
    /// Adds a fetch that acquires an offset. Returns the broken rule.
    fn deliver(&mut self, node: i32, offset: i64, count: i16, log: &Log) -> String;
    fn accept(&mut self, node: i32, offset: i64);
    fn accept_at(&mut self, node: i32, offset: i64, now: Duration);
}

impl Requests for History {
    fn send(&mut self, node: i32) -> Call {
        self.call(node, 0, node.unsigned_abs().into(), Duration::ZERO)
    }

    fn send_fetch(&mut self, node: i32) -> Call {
        let call = self.send(node);
        self.fetch_sent(call, 1, [0]);
        call
    }

    fn deliver(&mut self, node: i32, offset: i64, count: i16, log: &Log) -> String {
        let call = self.send_fetch(node);
        self.fetch_answered(call, true);
        rule(self.delivered(call, 0, offset..=offset, count, log))
    }

    fn accept(&mut self, node: i32, offset: i64) {
        self.accept_at(node, offset, Duration::ZERO);
    }

    fn accept_at(&mut self, node: i32, offset: i64, now: Duration) {
        let call = self.send(node);
        self.settlement_sent(0, offset);
        self.settled(call, 0, offset, now);
    }
}

#[test]
fn only_a_former_leader_may_deliver_an_accepted_record() {
    let mut history = history(SETTINGS);
    assert_eq!(history.deliver(1, 0, 1, &plain()), "");
    assert_eq!(history.deliver(2, 0, 1, &plain()), "");
    history.accept(2, 0);
    assert_eq!(history.deliver(1, 0, 2, &plain()), "");
    assert_eq!(history.deliver(2, 0, 2, &plain()), "SettledIsNotDelivered");
    assert_eq!(history.deliver(3, 0, 1, &plain()), "SettledIsNotDelivered");

    let refused = history.send_fetch(1);
    history.is_not_leader(refused, 0);
    assert_eq!(history.deliver(1, 0, 1, &plain()), "SettledIsNotDelivered");
}

#[test]
fn a_refusal_shows_a_new_load_only_for_later_fetches() {
    let mut history = history(SETTINGS);
    let before_acceptance = history.send_fetch(1);
    assert_eq!(history.deliver(2, 0, 1, &plain()), "");
    history.accept(2, 0);
    let before_refusal = history.send_fetch(1);
    let refused = history.send_fetch(1);
    history.is_not_leader(refused, 0);
    for call in [before_acceptance, before_refusal] {
        assert_eq!(rule(history.delivered(call, 0, 0..=0, 1, &plain())), "");
    }
    assert_eq!(history.deliver(1, 0, 1, &plain()), "SettledIsNotDelivered");
}

#[test]
fn only_a_late_acceptance_at_the_limit_may_not_be_stored() {
    for (at, expected) in [(LOCK, ""), (LOCK / 2, "SettledIsNotDelivered")] {
        let mut history = history(SETTINGS);
        assert_eq!(history.deliver(1, 0, 3, &plain()), "");
        history.accept_at(1, 0, at);
        assert_eq!(history.deliver(2, 0, 3, &plain()), expected);
        assert_eq!(history.deliver(2, 0, 4, &plain()), "DeliveriesAreLimited");
    }
}

#[test]
fn a_record_is_skipped_unless_lost_fetches_may_have_exhausted_it() {
    let mut history = history(SETTINGS);
    history.accept(1, 0);
    assert_eq!(history.deliver(1, 1, 2, &plain()), "");
    assert_eq!(rule(history.check_log(0, &plain())), "ShareGroupSkipsNothing");
    history.send_fetch(1);
    assert_eq!(rule(history.check_log(0, &plain())), "");
}

#[test]
fn a_lost_fetch_excuses_only_the_records_that_it_could_have_acquired() {
    let skips =
        |history: &History| rule(history.check_log(0, &plain())) == "ShareGroupSkipsNothing";
    let with_delivery = |lose: fn(&mut History)| {
        let mut history = history(SETTINGS);
        history.accept(1, 0);
        lose(&mut history);
        assert_eq!(history.deliver(1, 1, 2, &plain()), "");
        history
    };
    assert!(!skips(&with_delivery(|history| _ = history.send_fetch(2))));
    let history = with_delivery(|history| {
        history.send_fetch(2);
        history.note_processes(|node| usize::from(node == 2));
    });
    assert!(skips(&history), "its process has ended before the last delivery");
    let history = with_delivery(|history| {
        let call = history.send(2);
        history.fetch_sent(call, 1, [1]);
    });
    assert!(skips(&history), "it is for another partition");
}

#[test]
fn a_lost_fetch_excuses_no_more_records_than_it_has_requested() {
    let mut history = history(SETTINGS);
    for offset in [0, 1] {
        assert_eq!(history.deliver(1, offset, 2, &plain()), "");
    }
    for expected in ["ShareGroupSkipsNothing", ""] {
        history.send_fetch(1);
        assert_eq!(rule(history.check_log(0, &plain())), expected);
    }
}

#[test]
fn lost_fetches_do_not_excuse_later_records() {
    let mut history = history(SETTINGS);
    for _ in 0..SETTINGS.delivery_limit {
        history.send_fetch(2);
    }
    history.note_processes(|node| usize::from(node == 2));
    history.accept(1, 0);
    let later = history.add_batch();
    let log = log(&[record(0, None), record(later, None)]);
    cases::take();
    assert_eq!(rule(history.check_log(0, &log)), "ShareGroupSkipsNothing");
    let counted = cases::take().get("ShareGroupSkipsNothing");
    assert_eq!((counted.checked, counted.excused_count()), (1, 1));
}

#[test]
fn latest_skips_only_the_records_before_the_first_delivery() {
    for (delivered, expected) in [(1, ""), (0, "ShareGroupSkipsNothing")] {
        let mut history = history(GroupSettings { starts_at_end: true, ..SETTINGS });
        assert_eq!(history.deliver(1, delivered, 1, &plain()), "");
        history.accept(1, delivered);
        assert_eq!(rule(history.check_log(0, &plain())), expected);
    }
}

#[test]
fn open_and_aborted_transactions_are_not_delivered() {
    let open = log(&[record(1, Some(7))]);
    assert_eq!(history(SETTINGS).deliver(1, 0, 1, &open), "OnlyCommittedIsDelivered");
    let uncommitted = GroupSettings { is_read_committed: false, ..SETTINGS };
    assert_eq!(history(uncommitted).deliver(1, 0, 1, &open), "");

    let ended = |commits| log(&[record(0, Some(7)), Entry::Marker { producer: 7, commits }]);
    let mut history = history(SETTINGS);
    assert_eq!(rule(history.check_log(0, &ended(false))), "");
    assert_eq!(history.deliver(1, 0, 1, &ended(false)), "");
    history.accept(1, 0);
    assert_eq!(rule(history.check_log(0, &ended(true))), "");
    assert_eq!(rule(history.check_log(0, &ended(false))), "OnlyCommittedIsDelivered");
}

#[test]
fn a_delivered_record_is_that_of_the_log() {
    let (mut history, other) = (history(SETTINGS), log(&[record(0, Some(7))]));
    assert_eq!(history.deliver(1, 2, 1, &plain()), "DeliveredIsInLog");
    assert_eq!(history.deliver(1, 0, 1, &plain()), "");
    assert_eq!(history.deliver(2, 0, 1, &other), "DeliveredIsInLog");
    assert_eq!(rule(history.check_log(0, &other)), "DeliveredIsInLog");
}
