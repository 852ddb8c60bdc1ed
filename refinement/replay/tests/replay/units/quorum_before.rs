//! Tests of `quorum::before`.

use kraftig_replay::quorum::before::Before;
use kraftig_replay::quorum::disk::Disk;
use kraftig_spec::quorum::{Effect, LogSummary, Restored};
use kraftig_spec::types::{Epoch, Offset, SnapshotId};

#[test]
fn only_an_interrupted_replacement_leaves_no_log() {
    let snapshot = |end| SnapshotId { end: Offset(end), epoch: Epoch(1) };
    let (start, latest) = (snapshot(5), snapshot(9));
    let restored = |start: SnapshotId| {
        let log = LogSummary { start, latest, end: start.end, ..LogSummary::default() };
        Restored { log, ..Restored::default() }
    };
    let may_leave_no_log = |effect: Effect<u32>| {
        let mut disk = Disk::found(&restored(start));
        let before = Before::of(&effect, &disk).unwrap();
        disk.apply(&effect, &[]);
        let found = restored(SnapshotId::NONE);
        before.incomplete(&disk).iter().any(|disk| disk.why_not_after_crash(&found).is_none())
    };
    assert!(may_leave_no_log(Effect::ReplaceLog { snapshot: latest }));
    assert!(!may_leave_no_log(Effect::InstallSnapshot { snapshot: latest }));
}
