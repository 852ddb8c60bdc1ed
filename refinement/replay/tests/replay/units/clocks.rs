//! Tests of `clocks`.

use kraftig_replay::clocks::{Clock, Process};

/// Reads a clock between the times of a lifecycle that wakes up every 100 ms.
fn agrees(clock: impl Fn(i64) -> i64) -> bool {
    let mut process = Process::default();
    (0..20).map(|wakeup| 100 * wakeup).all(|ms| {
        let advanced = process.advance(ms);
        advanced.and_then(|()| process.read(Clock::SharePartitions, 0, clock(ms))).is_ok()
    })
}

#[test]
fn a_clock_may_have_any_origin_but_no_other_speed() {
    assert!(agrees(|ms| ms + 7000));
    assert!(!agrees(|ms| ms * 2));
    assert!(!agrees(|ms| ms / 2));
}

#[test]
fn lines_may_be_late() {
    // Every second time is read right after the previous line.
    assert!(agrees(|ms| ms - ms % 200 + 99));
}
