//! Tests a repair during a compaction.

use super::*;

#[test]
fn a_repair_ends_a_running_compaction() {
    let replica = Replica::new(small());
    let mut log = replica.create();
    fill(&mut log, 200);
    log.flush(0).unwrap();
    let before = records(&mut log);
    let intact = batches(&mut log);
    let dirty = log.dirty(None, log.end_offset(), &CONFIG, 1000).unwrap();
    let mut compaction = log.compaction(&dirty, &CONFIG, RESOURCES, 1000).unwrap();
    let new = compaction.next_segment(&mut |_| true).unwrap().unwrap();

    // The segment has the same size after the repair, so its size does not show the change.
    let segment = crate::patches::segment(&replica.path(), 0);
    let mut bytes = fs::read(&segment).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    fs::write(&segment, bytes).unwrap();
    let verified = log.verification(0).unwrap().unwrap().run(&mut |_| true).unwrap();
    log.verified(verified.unwrap(), 0).unwrap();
    let mut patch = log.patch(0..i64::MAX).unwrap().unwrap();
    let lost = intact.iter().find(|it| it.header().base_offset == patch.offsets().start).unwrap();
    assert!(patch.offer(lost.bytes(), log.end_offset()).unwrap());
    assert!(log.apply_patch(patch.finish(false, None).unwrap().unwrap(), 0).unwrap());

    assert!(log.replace(new).unwrap().is_none());
    assert!(records(&mut log) == before);
}
