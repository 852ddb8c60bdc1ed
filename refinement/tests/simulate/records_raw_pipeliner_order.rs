//! Tests of `cluster::workloads::records::raw::pipeliner::order`.

use std::time::Duration;

use kraftig_refinement::cluster::workloads::records::history::Exchange;
use kraftig_refinement::cluster::workloads::records::raw::pipeliner::burst::{Content, Request};
use kraftig_refinement::cluster::workloads::records::raw::pipeliner::order::check_offsets;

#[test]
fn offsets_must_follow_the_requests_within_a_leader_epoch() {
    let time = Duration::ZERO;
    let at = Exchange { client: "client".into(), node: 1, requested_at: time, responded_at: time };
    let produce = |acks, content| Request::Produce { acks, content, batches: Vec::new() };
    let (all, one) = (produce(-1, Content::Plain), produce(1, Content::Plain));
    let (duplicate, read) = (produce(-1, Content::Duplicate), Request::ListOffsets);
    let broken = |offsets: [Option<i64>; 5]| {
        let offsets: Vec<_> =
            [&read, &all, &one, &duplicate, &read].into_iter().zip(offsets).collect();
        check_offsets(0, &offsets, &at).err().map(|anomaly| anomaly.rule)
    };
    assert_eq!(broken([3, 3, 4, 3, 4].map(Some)), None);
    assert_eq!(broken([3, 4, 3, 4, 5].map(Some)).as_deref(), Some("AppendsAreInOrder"));
    assert_eq!(broken([4, 3, 4, 3, 5].map(Some)).as_deref(), Some("AppendsAreInOrder"));
    assert_eq!(broken([3, 3, 4, 3, 3].map(Some)).as_deref(), Some("ReadFollowsWrites"));
    assert_eq!(broken([Some(3), Some(4), Some(3), None, None]), None, "the leader may change");
}
