//! Tests of `cluster::nemesis::damage`.

use std::path::{Path, PathBuf};

use fastrand::Rng;
use kraftig_log::disk::simulated::Disk;
use kraftig_log::{MANIFEST, disk};
use kraftig_refinement::cluster::nemesis::damage::{Cost, FileKind, Harm, State, Victim};
use kraftig_refinement::cluster::nemesis::replica::{Files, Replica};
use kraftig_wire::batch::BatchBuilder;

fn path(base: i64) -> PathBuf {
    PathBuf::from(format!("/damaged/t-0/{base:020}.log"))
}

/// Returns a replica with three segments of one record each. Only the first one is flushed.
fn victim(state: State, shared_end: i64) -> Victim {
    let mut files = Files::new();
    for base in 0..3 {
        let mut batch = BatchBuilder::new(base, 0, 0);
        batch.push(None, Some(&b"value"[..]));
        files.insert(path(base), batch.build().to_vec());
    }
    let manifest = format!("segment: 0 1 {} 0a1b2c3d 0 1 0 0\n", files[&path(0)].len());
    files.insert(path(0).with_file_name(MANIFEST), manifest.into_bytes());
    let replica = Replica::new(files, 0);
    Victim { replica, older: Files::new(), state, shared_end, has_elr: true, purges: false }
}

fn costs(victim: &Victim, harm: Harm) -> [Option<Cost>; 3] {
    [0, 1, 2].map(|base| victim.cost(&path(base), FileKind::Segment, harm))
}

#[test]
fn only_records_that_all_replicas_have_are_damaged() {
    let (shared, later) = (Some(Cost::SharedRecords), Some(Cost::LaterRecords));
    assert_eq!(costs(&victim(State::Crashed, 3), Harm::Flip), [shared; 3]);
    assert_eq!(costs(&victim(State::Crashed, 2), Harm::Flip), [shared, later, None]);
    assert_eq!(costs(&victim(State::Running, 3), Harm::Flip), [shared, later, later]);
    let without_elr = Victim { has_elr: false, ..victim(State::Crashed, 3) };
    assert_eq!(costs(&without_elr, Harm::Flip), [shared, None, None]);
}

#[test]
fn a_closed_segment_loses_batches_only_if_the_manifest_lists_it() {
    let shared = Some(Cost::SharedRecords);
    assert_eq!(costs(&victim(State::Crashed, 3), Harm::Remove), [shared, None, shared]);
    assert_eq!(costs(&victim(State::Running, 3), Harm::Remove), [shared, None, None]);
}

#[test]
fn a_hole_in_a_log_with_purges_can_cost_all_records() {
    let purging = Victim { purges: true, ..victim(State::Stopped, 3) };
    let later = Some(Cost::LaterRecords);
    assert_eq!(costs(&purging, Harm::Flip), [later; 3]);
    assert_eq!(costs(&purging, Harm::Cut), [later, None, Some(Cost::SharedRecords)]);
}

#[test]
fn each_damage_changes_its_file_durably() {
    let (device, victim) = (Disk::mount(Path::new("/damaged")), victim(State::Stopped, 3));
    disk::create_dir_durably(Path::new("/damaged/t-0")).unwrap();
    for seed in 0..100 {
        let damage = victim.choose(&mut Rng::with_seed(seed), &|_| true).unwrap();
        let before = &victim.replica.files[&damage.path];
        disk::replace(&damage.path, before).unwrap();
        damage.apply().unwrap();
        device.power_on(seed);
        let after = disk::read(&damage.path).ok();
        assert_ne!(after.as_ref(), Some(before), "{damage}");
        assert_eq!(after, (damage.harm != Harm::Remove).then_some(damage.content));
    }
}
