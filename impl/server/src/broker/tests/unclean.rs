//! A start or a shutdown fails, and leaves the next start what it needs to recover a log.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};

use kraftig_log::checkpoint::{self, RECOVERY_POINT, REPLICATION};
use kraftig_log::disk;
use kraftig_log::disk::simulated::{Access, Disk};
use kraftig_log::{Known, Log};
use rustix::io::Errno;

use super::*;
use crate::storage::OpenError;

const FIRST: &str = "r-0/00000000000000000000.log";
const FIRST_INDEX: &str = "r-0/00000000000000000000.index";
const AFTER_GAP: &str = "r-0/00000000000000000004.log";

/// A log directory on a simulated disk, in which "r-0" has the offsets 0 and 1.
struct Setup {
    disk: Disk,
    path: PathBuf,
}

impl Setup {
    fn new(name: &str) -> Self {
        let disk = Disk::mount(&Path::new("/simulated").join(name));
        let path = disk.path().join("0");
        disk::create_dir(&path).unwrap();
        let id = TopicId(Uuid([9; 16]));
        let mut log = Log::create(&path.join("r-0"), id, None, Arc::default(), now_ms()).unwrap();
        log.append(&stored(0, 2), now_ms()).unwrap();
        log.flush(now_ms()).unwrap();
        Self { disk, path }
    }

    /// Adds a segment with the offset 4, as if a power loss had taken 2 and 3.
    fn with_gap(name: &str) -> Self {
        let setup = Self::new(name);
        disk::create(&setup.path.join(AFTER_GAP)).unwrap().write_at(&stored(4, 1), 0).unwrap();
        setup
    }

    /// Makes this access to `file` fail, as long as the result is set.
    fn fail(&self, access: Access, file: PathBuf, errno: Errno) -> Arc<AtomicBool> {
        let result = Arc::new(AtomicBool::new(true));
        let fails = result.clone();
        self.disk.observe(move |made, path| {
            if made == access && path == file && fails.load(Ordering::Acquire) {
                return Err(errno.into());
            }
            Ok(())
        });
        result
    }

    /// Starts after a crash.
    fn start(&self) -> Arc<ReplicaManager> {
        let replicas = open(&self.path, false);
        replicas.apply(&Image::default(), &without_leader());
        replicas
    }
}

/// The next leader of "r-0" is another broker, which is down. So a stray is needed, and a log is
/// truncated at its gap.
fn without_leader() -> Image {
    let mut topic = topic("r", 9, 1);
    let partition = Arc::make_mut(topic.partitions.get_mut(&0).unwrap());
    (partition.replicas, partition.directories) = (vec![NODE, NodeId(2)], Vec::new());
    (partition.leader, partition.isr) = (None, vec![NodeId(2)]);
    let mut image = Image::default();
    put(&mut image, topic);
    image
}

fn stored(base: i64, count: usize) -> Vec<u8> {
    let mut records = batch(count);
    set_base_offset_and_epoch(&mut records, base, LEADER_EPOCH).unwrap();
    records
}

fn end_offset(replicas: &ReplicaManager) -> Option<i64> {
    replicas.find(TopicRef::Name("r"), 0).unwrap().end_offset()
}

#[tokio::test]
async fn a_log_that_cannot_be_closed_is_recovered_from_its_checkpoints() {
    let setup = Setup::new("unclosed");
    let files = [RECOVERY_POINT, REPLICATION].map(|name| setup.path.join(name));
    for file in &files {
        checkpoint::write_offsets(file, [("r", 0, 2)].into_iter()).unwrap();
    }
    let replicas = setup.start();
    // The flush opens this file.
    setup.fail(Access::Read, setup.path.join(FIRST_INDEX), Errno::IO);
    assert!(replicas.close().is_empty());
    assert!(!replicas.directories[0].is_offline(), "only a segment is to blame");
    for file in &files {
        let offsets = checkpoint::read_offsets(file).unwrap();
        assert_eq!(offsets.get(&("r".to_owned(), 0)), Some(&2), "{}", file.display());
    }
}

#[tokio::test]
async fn a_log_that_cannot_be_truncated_at_its_gap_waits_for_the_next_start() {
    let setup = Setup::with_gap("untruncated");
    let fails = setup.fail(Access::Remove, setup.path.join(AFTER_GAP), Errno::NOSPC);
    let replicas = setup.start();
    assert!(!replicas.directories[0].is_offline());
    assert_eq!(end_offset(&replicas), None);
    assert!(replicas.close().is_empty());
    fails.store(false, Ordering::Release);
    assert_eq!(end_offset(&setup.start()), Some(2));
}

#[tokio::test]
async fn a_truncation_that_fails_after_it_has_lowered_the_end_waits_for_the_next_start() {
    let setup = Setup::with_gap("half-truncated");
    let replicas = open(&setup.path, false);
    let fails = setup.fail(Access::Truncate, setup.path.join(FIRST), Errno::NOSPC);
    replicas.apply(&Image::default(), &without_leader());
    assert!(!disk::exists(&setup.path.join(AFTER_GAP)).unwrap());
    assert!(!replicas.directories[0].is_offline());
    assert_eq!(end_offset(&replicas), None);
    fails.store(false, Ordering::Release);
    assert!(replicas.close().is_empty());
    assert_eq!(end_offset(&setup.start()), Some(2));
}

#[tokio::test]
async fn no_shutdown_is_clean_after_an_unknown_log_could_not_be_closed() {
    for errno in [None, Some(Errno::MFILE)] {
        let setup = Setup::new(&format!("unknown-{}", errno.is_some()));
        let replicas = open(&setup.path, false);
        let fails = errno.map(|it| setup.fail(Access::Read, setup.path.join(FIRST_INDEX), it));
        // A node that cannot read all of the metadata closes unknown logs at once.
        let (mut partial, reason) = (Image::default(), controller::ReplayFault::Unknown(9));
        let error = controller::ReplayError { offset: partial.end, api_key: 0, reason };
        partial.unreplayed = Some(Arc::new(error));
        replicas.apply(&Image::default(), &partial);
        if let Some(fails) = fails {
            fails.store(false, Ordering::Release);
        }
        assert!(!replicas.directories[0].is_offline());
        assert_eq!(replicas.close().is_empty(), errno.is_some());
    }
}

#[tokio::test]
async fn a_segment_that_was_cut_below_the_recovery_point_costs_no_later_record() {
    let setup = Setup::with_gap("cut-below-recovery-point");
    let file = setup.path.join(RECOVERY_POINT);
    checkpoint::write_offsets(&file, [("r", 0, 3)].into_iter()).unwrap();
    assert_eq!(end_offset(&setup.start()), Some(5));
}

#[tokio::test]
async fn the_recovery_point_passes_a_hole_that_is_given_up() {
    let setup = Setup::with_gap("given-up");
    checkpoint::write_offsets(&setup.path.join(RECOVERY_POINT), [("r", 0, 3)].into_iter()).unwrap();
    let replicas = setup.start();
    let partition = replicas.find(TopicRef::Name("r"), 0).unwrap();
    assert_eq!(partition.give_up_hole(2..4, now_ms()), Ok(2..4));
    assert!(partition.is_flushed(5));
}

#[tokio::test]
async fn the_recovery_point_falls_below_a_hole_that_the_truncation_at_a_gap_removes() {
    let setup = Setup::with_gap("gap-after-hole");
    // The offsets 2 and 3 are a hole, and the segment after them is empty.
    disk::open(&setup.path.join(AFTER_GAP)).unwrap().set_len(0).unwrap();
    let last = disk::create(&setup.path.join("r-0/00000000000000000008.log")).unwrap();
    last.write_at(&stored(8, 1), 0).unwrap();
    let known = Known { recovery_point: 3, ..Known::default() };
    drop(Log::open(&setup.path.join("r-0"), known, Arc::default(), now_ms()).unwrap());
    let file = setup.path.join(RECOVERY_POINT);
    checkpoint::write_offsets(&file, [("r", 0, 4)].into_iter()).unwrap();
    assert_eq!(end_offset(&setup.start()), Some(2));
    assert_eq!(checkpoint::read_offsets(&file).unwrap().get(&("r".to_owned(), 0)), Some(&2));
}

#[tokio::test]
async fn the_gap_of_a_stray_is_found_after_a_crash_during_its_return() {
    let setup = Setup::with_gap("gap-of-stray");
    let after_gap = setup.path.join(AFTER_GAP);
    let replicas = open(&setup.path, false);
    replicas.apply(&Image::default(), &Image::default());
    replicas.close();
    assert!(!disk::exists(&after_gap).unwrap(), "it is set aside");

    // The directory goes offline as the truncation begins, so its files are those of a crash.
    let fails = setup.fail(Access::Remove, after_gap.clone(), Errno::IO);
    assert!(setup.start().close().is_empty());
    assert!(disk::exists(&after_gap).unwrap(), "it has its name again");
    fails.store(false, Ordering::Release);
    assert_eq!(end_offset(&setup.start()), Some(2));
}

#[tokio::test]
async fn a_gap_is_found_after_a_start_without_descriptors() {
    let setup = Setup::with_gap("gap-without-descriptors");
    // The first log directory is recovered completely before the second one ends the start.
    let second = setup.disk.path().join("1");
    disk::create_dir(&second).unwrap();
    setup.fail(Access::Read, second.join(RECOVERY_POINT), Errno::MFILE);
    let directories = [
        LogDir { path: setup.path.clone(), id: Some(DirectoryId(Uuid([7; 16]))), clean: false },
        LogDir { path: second.clone(), id: Some(DirectoryId(Uuid([8; 16]))), clean: true },
    ];
    let replicas = unopened(Arc::default(), &directories);
    assert!(matches!(replicas.open(), Err(OpenError::OutOfDescriptors { .. })));
    assert_eq!(replicas.close(), [second]);
    assert_eq!(end_offset(&setup.start()), Some(2));
}
