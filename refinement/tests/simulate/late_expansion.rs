//! Tests of `cluster::late_expansion`.

use std::time::Duration;

use kraftig_refinement::cluster::late_expansion::{Expansions, Key, Sent};
use kraftig_spec::types::TopicId;
use kraftig_wire::ErrorCode;

const PARTITION: Key = (TopicId::METADATA, 0);

fn copy(follower: i32, connection: u64, ms: u64) -> Sent {
    let at = Duration::from_millis(ms);
    Sent { partition: PARTITION, partition_epoch: 7, follower, connection, at }
}

/// Returns whether it is late if follower 2 joins, after a first copy without a response, a
/// refused one at this time, and possibly a later request.
fn is_late(refused_ms: u64, later: Option<Sent>) -> bool {
    let mut expansions = Expansions::new(Duration::from_secs(1));
    let refused = copy(2, 2, refused_ms);
    expansions.sent(copy(2, 1, 0));
    expansions.sent(refused);
    expansions.answered(refused, Some(ErrorCode::INELIGIBLE_REPLICA));
    if let Some(later) = later {
        expansions.sent(later);
    }
    expansions.changed(PARTITION, &[1, 2]);
    expansions.has_late_one
}

#[test]
fn only_a_copy_that_the_leader_has_given_up_is_late() {
    assert!(is_late(1000, None));
    assert!(!is_late(999, None));
    assert!(!is_late(1000, Some(copy(2, 2, 5000))), "the leader waits for it again");
    assert!(is_late(1000, Some(copy(3, 2, 5000))), "the leader waits for another one");
}
