//! What a replica uploads and retains.

use super::*;

#[test]
fn a_topic_copies_unless_that_is_disabled_and_a_missing_limit_is_none() {
    for (is_disabled, copies) in [("false", true), ("true", false)] {
        let policy = Policy::of("topic", &|key: &str| {
            let value = match key {
                "remote.storage.enable" => "true",
                "remote.log.copy.disable" => is_disabled,
                "cleanup.policy" => "delete",
                _ => "",
            };
            value.to_owned()
        });
        assert_eq!(policy.map(|it| (it.copies, it.retention)), Some((copies, UNLIMITED)));
    }
}

#[test]
fn a_log_that_is_no_longer_tiered_starts_on_its_disk() {
    assert_eq!(start_without_tiering(lineage(&[(0, 0)], 10..20)), Offset(10));
}

#[test]
fn an_upload_has_the_epochs_of_its_own_offsets() {
    let (catalog, segments) = (Catalog::default(), [local(10..20), local(20..30)]);
    let log = lineage(&[(0, 0), (1, 5), (2, 15), (3, 20)], 10..30);
    let upload = Tiers { log, ..tiers(&catalog, &segments) }.next_upload().unwrap();
    assert_eq!(upload.epochs, [(1, 10), (2, 15)]);
}

#[test]
fn a_hole_does_not_delay_the_upload_of_earlier_segments() {
    let segments = [local(0..10), LocalSegment { has_hole: true, ..local(10..20) }];
    assert_eq!(next_offsets(&tiers(&Catalog::default(), &segments)), Some(offsets(0..10)));
}

#[test]
fn all_attempts_under_one_id_send_the_same_indexes() {
    let mut attempts = Attempts::new(Epoch(3));
    let may_send = [1, 1, 2, 1].map(|checksum| attempts.may_send([0, 0, 0, 0, checksum]));
    assert_eq!(may_send, [true, true, false, true]);
}

#[test]
fn the_active_segment_rolls_when_it_has_expired_and_all_others_are_deleted() {
    let (empty, copied) = (Catalog::default(), finished(&[started(1, 0..10, &[(0, 0)])]));
    let segments = [local(0..10), local(10..20)];
    for (catalog, ms, local_start, rolls) in [
        (&copied, 90, None, false),
        (&copied, 80, Some(Offset(10)), false),
        (&copied, 79, Some(Offset(10)), true),
        (&empty, 79, None, false),
    ] {
        let mut replica = tiers(catalog, &segments);
        replica.policy.local_retention.ms = ms;
        assert_eq!(replica.local_expiry(), LocalExpiry { local_start, rolls }, "{ms} ms");
    }
}

#[test]
fn complete_segments_below_the_log_start_expire_without_moving_it() {
    let (catalog, segments) = (Catalog::default(), [local(0..10), local(10..20)]);
    for start in [10, 20] {
        let epochs = [(0, start)];
        let log = Lineage { start: Offset(start), ..lineage(&epochs, start..20) };
        let replica = Tiers { log, ..tiers(&catalog, &segments) };
        let expiry = LocalExpiry { local_start: Some(Offset(10)), rolls: false };
        assert_eq!((replica.local_expiry(), replica.retention_start()), (expiry, None));
    }
}

#[test]
fn retention_by_size_counts_the_offsets_of_overlapping_copies_once() {
    let catalog = finished(&[started(1, 0..10, &[(0, 0)]), started(2, 5..20, &[(0, 5)])]);
    let segments = [local(20..30)];
    let start = |bytes| {
        let mut replica = tiers(&catalog, &segments);
        replica.policy.retention.bytes = bytes;
        replica.retention_start().map(|start| start.0)
    };
    assert_eq!([201, 200, 101, 100].map(start), [None, Some(10), Some(10), Some(20)]);
}
