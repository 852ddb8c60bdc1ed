//! Tests of `coordinator::timers`.

use kraftig_replay::coordinator::timers::Timers;

#[test]
fn a_coordinator_wakes_up_for_the_first_timer() {
    let mut timers = Timers::default();
    assert!(timers.waits(10, i64::MAX).is_ok());
    timers.set("session", 500);
    timers.set("join", 50);
    assert!(timers.waits(10, 60).is_ok());
    assert!(timers.waits(10, 61).is_err());
    timers.cancel(&"join");
    assert!(timers.waits(10, 510).is_ok());
}
