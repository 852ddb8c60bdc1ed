//! Tests of `share::leaders`.

use kraftig_replay::share::leaders::Leaders;
use kraftig_spec::share::state::Key;
use kraftig_spec::types::TopicId;

#[test]
fn a_share_partition_wakes_up_for_its_locks() {
    let mut leaders = Leaders::default();
    leaders.create(0, &Key::new("group".into(), TopicId::default(), 0), 0, true, 0);
    assert!(leaders.waits(0, None).is_ok());
    leaders.by_number.get_mut(&0).unwrap().timer_ms = Some(100);
    let accepted = [None, Some(101), Some(100)].map(|until| leaders.waits(0, until).is_ok());
    assert_eq!(accepted, [false, false, true]);
}
