//! The directory of a removed replica must lose its name, despite a full disk or a power loss.

use std::io;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};

use kraftig_log::disk::simulated::{Access, Disk};
use kraftig_log::disk::{self, create_dir, list};
use kraftig_log::{checkpoint, partition_dir};
use rustix::io::Errno;

use super::*;

/// The ids of the log directories.
const IDS: [DirectoryId; 2] = [DirectoryId(Uuid([7; 16])), DirectoryId(Uuid([8; 16]))];

/// A node with two log directories on a simulated disk. "t-0" is in the first one, with 3 records.
struct Setup {
    node: Node,
    disk: Disk,
    /// Whether one kind of access fails for lack of space or file descriptors.
    is_full: Arc<AtomicBool>,
}

impl Setup {
    /// Renames of "t-0" fail.
    async fn new(name: &str) -> Self {
        Self::failing(name, Access::Rename, "t-0", Errno::NOSPC).await
    }

    async fn failing(name: &str, kind: Access, file: &'static str, errno: Errno) -> Self {
        let disk = Disk::mount(&Path::new("/simulated").join(name));
        let is_full = Arc::new(AtomicBool::new(false));
        let fails = is_full.clone();
        disk.observe(move |access, path| {
            if access == kind && path.ends_with(file) && fails.load(Ordering::Acquire) {
                return Err(io::Error::from(errno));
            }
            Ok(())
        });
        let mut setup = Self { node: Node::new(), disk, is_full };
        setup.start(topic("t", 1, 1));
        assert_eq!(outcome(&setup.node.produce("t", batch(3)).await), (0, 0, 0));
        setup.is_full.store(true, Ordering::Release);
        setup
    }

    fn path(&self, one: usize) -> PathBuf {
        self.disk.path().join(one.to_string())
    }

    /// Stops the node, and starts it with metadata that has only this topic.
    fn start(&mut self, topic: Topic) {
        self.node.replicas.close();
        let directories = [0, 1].map(|one| {
            create_dir(&self.path(one)).unwrap();
            LogDir { path: self.path(one), id: Some(IDS[one]), clean: false }
        });
        self.node.replicas = open_all(self.node.metadata.clone(), &directories);
        self.node.image = Image::default();
        self.node.change(|image| put(image, topic));
    }

    /// Returns the names of the directories of "t-0" in a log directory, without random digits.
    fn names(&self, one: usize) -> Vec<String> {
        let names = list(&self.path(one)).unwrap();
        let marks = names.iter().filter_map(|name| name.strip_prefix("t-0"));
        marks.map(|mark| format!("t-0{}", mark.get(33..).unwrap_or_default())).collect()
    }

    /// Checks that "t-0" accepts no record while the disk is full, and starts empty afterwards.
    async fn is_created_after_the_rename(&self) {
        for _ in 0..2 {
            let refused = self.node.produce("t", batch(1)).await;
            assert_eq!(refused.error_code, ErrorCode::NOT_LEADER_OR_FOLLOWER.0);
            self.node.replicas.retry_creation();
        }
        assert_eq!((self.names(0), self.names(1)), (vec!["t-0".to_owned()], Vec::new()));
        self.is_full.store(false, Ordering::Release);
        self.node.replicas.retry_creation();
        assert_eq!(outcome(&self.node.produce("t", batch(1)).await), (0, 0, 0));
    }

    /// Stops the node as if "t-0" were younger than the checkpoints. A removal then rewrites none
    /// of them, which would flush the log directory too.
    fn stop_without_checkpoints(&self) {
        self.is_full.store(false, Ordering::Release);
        self.node.replicas.close();
        for name in list(&self.path(0)).unwrap().iter().filter(|it| it.ends_with("checkpoint")) {
            disk::remove(&self.path(0).join(name)).unwrap();
        }
        disk::sync_dir(&self.path(0)).unwrap();
    }

    /// Checks that no power loss brings "t-0" back into the first log directory.
    fn has_lost_its_name_for_good(&self) {
        disk::sync_dir(self.disk.path()).unwrap();
        for seed in 0..16 {
            let left = self.disk.after_power_loss(&self.disk.path().with_extension("left"), seed);
            assert!(!disk::exists(&left.path().join("0/t-0")).unwrap(), "seed {seed}");
        }
    }
}

/// Returns "t" with its partition in one of the log directories.
fn in_directory(id: u8, one: usize) -> Topic {
    let mut made = topic("t", id, 1);
    Arc::make_mut(made.partitions.get_mut(&0).unwrap()).directories = vec![IDS[one]];
    made
}

#[tokio::test]
async fn a_new_replica_waits_for_the_deletion_of_the_old_one() {
    for (one, left) in [(0, [vec!["t-0"], vec![]]), (1, [vec![], vec!["t-0"]])] {
        let mut setup = Setup::new("deletion").await;
        setup.node.change(|image| {
            remove(image, "t");
            put(image, in_directory(2, one));
            put(image, topic("u", 3, 1));
        });
        assert_eq!(outcome(&setup.node.produce("u", batch(1)).await), (0, 0, 0));
        setup.is_created_after_the_rename().await;
        setup.node.replicas.remove_due();
        assert_eq!([setup.names(0), setup.names(1)], left);
    }
}

#[tokio::test]
async fn a_new_replica_waits_until_a_stray_one_is_set_aside() {
    let mut setup = Setup::new("stray").await;
    setup.start(in_directory(2, 1));
    setup.is_created_after_the_rename().await;
    setup.node.replicas.remove_due();
    assert_eq!([setup.names(0), setup.names(1)], [["t-0-stray"], ["t-0"]]);
}

#[tokio::test]
async fn a_new_replica_waits_until_an_unusable_one_is_set_aside() {
    let mut setup = Setup::new("unusable").await;
    setup.node.replicas.close();
    create_dir(&setup.path(0).join("t-0/00000000000000000009.log")).unwrap();
    setup.start(in_directory(1, 0));
    let refused = setup.node.produce("t", batch(1)).await;
    assert_eq!(refused.error_code, ErrorCode::KAFKA_STORAGE_ERROR.0);
    setup.node.change(|image| {
        remove(image, "t");
        put(image, in_directory(2, 1));
    });
    setup.is_created_after_the_rename().await;
    assert_eq!([setup.names(0), setup.names(1)], [["t-0-stray"], ["t-0"]]);
}

#[tokio::test]
async fn nothing_waits_for_a_directory_that_was_removed_by_hand() {
    let mut setup = Setup::new("by-hand").await;
    setup.start(in_directory(2, 0));
    disk::remove_dir(&setup.path(0).join("t-0")).unwrap();
    setup.is_full.store(false, Ordering::Release);
    setup.node.replicas.retry_creation();
    assert_eq!(outcome(&setup.node.produce("t", batch(1)).await), (0, 0, 0));
}

#[tokio::test]
async fn nothing_waits_for_a_log_directory_that_has_failed() {
    let mut setup = Setup::new("failed").await;
    setup.node.change(|image| remove(image, "t"));
    setup.node.replicas.directories[0].fail(&io::Error::from(Errno::IO));
    setup.node.change(|image| put(image, in_directory(2, 1)));
    assert_eq!(outcome(&setup.node.produce("t", batch(1)).await), (0, 0, 0));
}

#[tokio::test]
async fn a_shutdown_is_clean_only_if_the_rename_succeeds() {
    for is_full in [true, false] {
        let mut setup = Setup::new("shutdown").await;
        setup.node.change(|image| remove(image, "t"));
        setup.is_full.store(is_full, Ordering::Release);
        assert_eq!(setup.node.replicas.close().contains(&setup.path(0)), !is_full);
    }
}

#[tokio::test]
async fn checkpoints_that_cannot_be_written_lose_their_entries_later() {
    let mut setup = Setup::new("checkpoints").await;
    setup.start(in_directory(1, 0));
    let path = setup.path(0).join(checkpoint::RECOVERY_POINT);
    let has_entry = || checkpoint::read_offsets(&path).unwrap().contains_key(&("t".to_owned(), 0));
    setup.disk.set_room(0);
    setup.node.change(|image| {
        remove(image, "t");
        put(image, in_directory(2, 0));
    });
    assert!(has_entry());
    setup.disk.set_room(u64::MAX);
    setup.is_created_after_the_rename().await;
    assert!(!has_entry());
}

#[tokio::test]
async fn a_power_loss_does_not_restore_the_old_name() {
    let mut setup = Setup::new("power-loss").await;
    setup.start(in_directory(2, 1));
    setup.is_created_after_the_rename().await;
    setup.has_lost_its_name_for_good();
}

#[tokio::test]
async fn the_rename_of_a_deleted_replica_is_flushed() {
    let mut setup = Setup::new("flushed-deletion").await;
    setup.is_full.store(false, Ordering::Release);
    disk::sync_dir(&setup.path(0)).unwrap();
    setup.node.change(|image| remove(image, "t"));
    setup.has_lost_its_name_for_good();
}

#[tokio::test]
async fn the_rename_of_a_stray_replica_is_flushed() {
    let mut setup = Setup::new("flushed-stray").await;
    setup.stop_without_checkpoints();
    setup.start(in_directory(2, 1));
    setup.has_lost_its_name_for_good();
}

#[tokio::test]
async fn the_rename_of_an_unusable_replica_is_flushed() {
    let mut setup = Setup::new("flushed-unusable").await;
    setup.stop_without_checkpoints();
    create_dir(&setup.path(0).join("t-0/00000000000000000009.log")).unwrap();
    setup.start(in_directory(1, 0));
    setup.node.change(|image| remove(image, "t"));
    setup.has_lost_its_name_for_good();
}

#[tokio::test]
async fn a_start_flushes_a_rename_from_before_a_crash() {
    for rename in [partition_dir::mark_deleted, partition_dir::set_aside] {
        let mut setup = Setup::new("flushed-after-crash").await;
        setup.stop_without_checkpoints();
        rename(&setup.path(0).join("t-0")).unwrap();
        setup.start(in_directory(2, 1));
        setup.has_lost_its_name_for_good();
    }
}

#[tokio::test]
async fn a_new_replica_waits_for_the_flush_of_the_rename() {
    let mut setup = Setup::failing("unflushed", Access::Flush, "0", Errno::MFILE).await;
    setup.node.change(|image| {
        remove(image, "t");
        put(image, in_directory(2, 1));
    });
    for _ in 0..2 {
        let refused = setup.node.produce("t", batch(1)).await;
        assert_eq!(refused.error_code, ErrorCode::NOT_LEADER_OR_FOLLOWER.0);
        setup.node.replicas.retry_creation();
    }
    setup.is_full.store(false, Ordering::Release);
    setup.node.replicas.retry_creation();
    assert_eq!(outcome(&setup.node.produce("t", batch(1)).await), (0, 0, 0));
    setup.has_lost_its_name_for_good();
}

#[tokio::test]
async fn a_replica_is_not_created_beside_an_empty_segment() {
    let mut setup = Setup::new("empty-segment").await;
    create_dir(&setup.path(0).join("u-0")).unwrap();
    disk::create(&setup.path(0).join("u-0/00000000000000000005.log")).unwrap();
    setup.node.change(|image| put(image, topic("u", 2, 1)));
    let refused = setup.node.produce("u", batch(1)).await;
    assert_eq!(refused.error_code, ErrorCode::KAFKA_STORAGE_ERROR.0);
}
