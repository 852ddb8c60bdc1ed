//! Several log directories, and unexpected contents.

use std::path::PathBuf;

use kraftig_log::checkpoint;
use kraftig_log::disk::DiskError;

use super::*;

/// The ids of the log directories.
const IDS: [DirectoryId; 2] = [DirectoryId(Uuid([7; 16])), DirectoryId(Uuid([8; 16]))];

/// Opens a node with two log directories. `readable`: which of them are readable.
fn open_both(root: &Path, readable: [bool; 2]) -> Arc<ReplicaManager> {
    let dirs = [0, 1].map(|one| LogDir {
        path: log_dir(root, one),
        id: readable[one].then_some(IDS[one]),
        clean: true,
    });
    open_all(Arc::default(), &dirs)
}

fn log_dir(root: &Path, one: usize) -> PathBuf {
    let path = root.join(one.to_string());
    std::fs::create_dir_all(&path).unwrap();
    path
}

/// Returns a topic whose partitions are assigned to these directories in the metadata.
fn in_directories(name: &str, id: u8, directories: &[DirectoryId]) -> Topic {
    let mut made = topic(name, id, directories.len() as i32);
    for (index, directory) in directories.iter().enumerate() {
        let partition = made.partitions.get_mut(&(index as i32)).unwrap();
        Arc::make_mut(partition).directories = vec![*directory];
    }
    made
}

/// Returns the directory of each partition of a topic, or `None` if it is offline.
fn places(replicas: &ReplicaManager, topic: &str, count: i32) -> Vec<Option<DirectoryId>> {
    let place = |index| {
        let partition = replicas.find(TopicRef::Name(topic), index).unwrap();
        (!partition.directory.is_offline()).then_some(partition.directory.id)
    };
    (0..count).map(place).collect()
}

fn with_assignments() -> Image {
    let mut image = Image::default();
    image.features.insert(controller::METADATA_VERSION.into(), 29);
    image
}

#[test]
fn new_partitions_are_spread_one_by_one() {
    let root = tempfile::tempdir().unwrap();
    let replicas = open_both(root.path(), [true; 2]);
    let mut image = with_assignments();
    put(&mut image, in_directories("a", 1, &[IDS[0]; 2]));
    replicas.apply(&Image::default(), &image);
    let before = image.clone();
    put(&mut image, in_directories("b", 2, &[DirectoryId::UNASSIGNED; 6]));
    replicas.apply(&before, &image);
    let in_first = places(&replicas, "b", 6).iter().filter(|one| **one == Some(IDS[0])).count();
    assert_eq!(in_first, 2, "two were there before");
}

#[tokio::test]
async fn missing_assignments_are_reported_to_the_controller() {
    let root = tempfile::tempdir().unwrap();
    let replicas = open_both(root.path(), [true; 2]);
    let mut image = with_assignments();
    put(&mut image, in_directories("t", 1, &[IDS[0], DirectoryId::UNASSIGNED, IDS[1]]));
    replicas.apply(&Image::default(), &image);
    let assignments = soon(replicas.next_assignments(10)).await;
    let reported: Vec<_> = assignments.iter().map(|one| (one.partition, one.directory)).collect();
    assert_eq!(reported, [(1, places(&replicas, "t", 3)[1].unwrap())]);
    // An assignment that the controller has not accepted is sent again, unless the partition was
    // deleted.
    replicas.assignments().put_back(assignments.clone());
    assert_eq!(soon(replicas.next_assignments(10)).await, assignments);
    // This also applies after the directory has failed: the controller needs the assignment to
    // elect another leader.
    replicas.assignments().put_back(assignments.clone());
    let failed = IDS.iter().position(|id| *id == assignments[0].directory).unwrap();
    let path = log_dir(root.path(), failed);
    replicas.fail(&DiskError { action: "write", path, source: std::io::Error::other("broken") });
    assert_eq!(soon(replicas.next_assignments(10)).await, assignments);
    replicas.assignments().put_back(assignments);
    let before = image.clone();
    remove(&mut image, "t");
    replicas.apply(&before, &image);
    let mut next = pin!(replicas.next_assignments(10));
    assert!(is_pending(&mut next.as_mut()).await);
}

#[test]
fn no_partition_is_recreated_while_a_directory_is_offline() {
    let root = tempfile::tempdir().unwrap();
    let checkpoint = log_dir(root.path(), 0).join("recovery-point-offset-checkpoint");
    std::fs::write(checkpoint, "0\n1\nold 0 0\n").unwrap();
    let replicas = open_both(root.path(), [true, false]);
    let mut image = with_assignments();
    let [unassigned, lost] = [DirectoryId::UNASSIGNED, DirectoryId::LOST];
    let before_directories_had_ids = DirectoryId::ABSENT;
    // The last one was moved to the other directory manually.
    let known = [IDS[0], IDS[1], unassigned, lost, before_directories_had_ids, IDS[0]];
    put(&mut image, in_directories("old", 1, &known));
    replicas.apply(&Image::default(), &image);
    assert_eq!(places(&replicas, "old", 6), [Some(IDS[0]), None, None, None, None, None]);
    let before = image.clone();
    put(&mut image, in_directories("new", 2, &[unassigned; 2]));
    replicas.apply(&before, &image);
    assert_eq!(places(&replicas, "new", 2), [Some(IDS[0]); 2]);

    // If all directories are readable, the partitions do not exist and can be created.
    let replicas = open_both(root.path(), [true; 2]);
    replicas.apply(&Image::default(), &image);
    assert!(places(&replicas, "old", 6).iter().all(Option::is_some));
}

#[tokio::test]
async fn unused_partitions_keep_their_directory() {
    let node = Node::new();
    node.replicas.close();
    let added = tempfile::tempdir().unwrap();
    let dirs = [(node.directory.path(), Some(IDS[0])), (added.path(), None)];
    let dirs = dirs.map(|(path, id)| LogDir { path: path.to_owned(), id, clean: true });
    for _ in 0..2 {
        let replicas = open_all(Arc::default(), &dirs);
        replicas.apply(&Image::default(), &node.image);
        assert_eq!(places(&replicas, "t", 2), [Some(IDS[0]); 2]);
        replicas.close();
    }
}

#[tokio::test]
async fn moved_partitions_are_not_recreated_in_the_previous_directory() {
    let node = Node::new();
    node.produce("t", batch(3)).await;
    node.replicas.close();
    let root = tempfile::tempdir().unwrap();
    let path = log_dir(root.path(), 1).join("t-0");
    std::fs::create_dir(&path).unwrap();
    copy(&node.directory.path().join("t-0"), &path);
    // The controller does not receive the new assignment.
    let mut image = with_assignments();
    put(&mut image, in_directories("t", 1, &[IDS[0]; 2]));
    for readable in [true, false, false] {
        let replicas = open_both(root.path(), [true, readable]);
        replicas.apply(&Image::default(), &image);
        if !readable {
            assert_eq!(places(&replicas, "t", 2), [None, Some(IDS[0])]);
        }
        replicas.close();
    }
}

#[tokio::test]
async fn a_partition_in_two_directories_is_offline_alone() {
    let mut node = Node::new();
    node.produce("t", batch(3)).await;
    node.replicas.close();
    let root = tempfile::tempdir().unwrap();
    for (one, name) in [(0, "t-0"), (1, "t-0"), (1, "t-1")] {
        let path = log_dir(root.path(), one).join(name);
        std::fs::create_dir(&path).unwrap();
        copy(&node.directory.path().join("t-0"), &path);
    }
    let files = |one: usize| {
        let entries = std::fs::read_dir(log_dir(root.path(), one).join("t-0")).unwrap();
        let mut files: Vec<_> = entries
            .map(|entry| entry.unwrap())
            .map(|entry| (entry.file_name(), std::fs::read(entry.path()).unwrap()))
            .collect();
        files.sort();
        files
    };
    let before = [files(0), files(1)];
    node.replicas = open_both(root.path(), [true; 2]);
    node.replicas.apply(&Image::default(), &node.image);
    assert_eq!(node.fetch_from("t", 0).await.error_code, ErrorCode::KAFKA_STORAGE_ERROR.0);
    let other = node.replicas.find(TopicRef::Name("t"), 1).unwrap();
    assert_eq!(other.offsets().unwrap().high_watermark, 3);
    node.replicas.close();
    assert_eq!([files(0), files(1)], before, "both copies are left as they are");

    std::fs::remove_dir_all(log_dir(root.path(), 0).join("t-0")).unwrap();
    node.replicas = open_both(root.path(), [true; 2]);
    node.replicas.apply(&Image::default(), &node.image);
    assert_eq!(found(&node.fetch_from("t", 0).await), [(0, LEADER_EPOCH, 3)]);
}

#[tokio::test]
async fn a_follower_in_two_directories_starts_empty_unless_it_may_be_elected() {
    let node = Node::new();
    node.produce("t", batch(3)).await;
    node.replicas.close();
    for case in ["spare", "ISR", "ELR", "former candidate", "no leader", "moving"] {
        let is_replaced = case == "spare";
        let root = tempfile::tempdir().unwrap();
        for one in 0..2 {
            let path = log_dir(root.path(), one).join("t-0");
            std::fs::create_dir(&path).unwrap();
            copy(&node.directory.path().join("t-0"), &path);
        }
        let mut followed = topic("t", 1, 1);
        let partition = Arc::make_mut(followed.partitions.get_mut(&0).unwrap());
        partition.replicas.push(NodeId(2));
        (partition.leader, partition.isr) = (Some(NodeId(2)), vec![NodeId(2)]);
        let future = log_dir(root.path(), 0).join(format!("t-0.{:032}-future", 1));
        match case {
            "ISR" => partition.isr.push(NODE),
            "ELR" => partition.elr.push(NODE),
            "former candidate" => partition.last_known_elr.push(NODE),
            "no leader" => partition.leader = None,
            "moving" => std::fs::create_dir(future).unwrap(),
            _ => {}
        }
        let mut image = with_assignments();
        put(&mut image, followed);
        let replicas = open_both(root.path(), [true; 2]);
        replicas.apply(&Image::default(), &image);
        assert_eq!(places(&replicas, "t", 1), [is_replaced.then_some(IDS[0])], "{case}");
        for one in 0..2 {
            let names = kraftig_log::disk::list(&log_dir(root.path(), one)).unwrap();
            assert_eq!(names.iter().any(|name| name.ends_with("-stray")), is_replaced, "{names:?}");
        }
    }
}

/// The first log directory has a stray replica. The entry in the second one belongs to the current
/// replica, or else to an unfinished move of the stray one.
#[tokio::test]
async fn the_checkpoints_of_a_stray_replica_are_removed() {
    for has_current in [true, false] {
        let root = tempfile::tempdir().unwrap();
        let starts = |one| log_dir(root.path(), one).join(checkpoint::LOG_START);
        for (one, id) in [(0, 2), (1, 3)] {
            checkpoint::write_offsets(&starts(one), [("t", 0, 2)].into_iter()).unwrap();
            if one == 0 || has_current {
                let mut node = Node::new();
                node.change(|image| remove(image, "t"));
                node.change(|image| put(image, topic("t", id, 1)));
                node.produce("t", batch(3)).await;
                node.replicas.close();
                let path = log_dir(root.path(), one).join("t-0");
                std::fs::create_dir(&path).unwrap();
                copy(&node.directory.path().join("t-0"), &path);
            }
        }
        let mut image = with_assignments();
        put(&mut image, in_directories("t", 3, &[IDS[1]]));
        open_both(root.path(), [true; 2]).apply(&Image::default(), &image);
        let entries = |one| checkpoint::read_offsets(&starts(one)).unwrap().len();
        assert_eq!([entries(0), entries(1)], [0, usize::from(has_current)]);
    }
}

#[tokio::test]
async fn an_interrupted_move_is_finished() {
    let mut node = Node::new();
    node.produce("t", batch(3)).await;
    node.replicas.close();
    let root = tempfile::tempdir().unwrap();
    let future = "t-0.0123456789abcdef0123456789abcdef-future";
    for one in 0..2 {
        copy(&node.directory.path().join("t-0"), &{
            let path = log_dir(root.path(), one).join(future);
            std::fs::create_dir(&path).unwrap();
            path
        });
    }
    node.image = with_assignments();
    put(&mut node.image, in_directories("t", 1, &[IDS[1]]));
    node.replicas = open_both(root.path(), [false, true]);
    node.replicas.apply(&Image::default(), &node.image);
    assert_eq!(found(&node.fetch_from("t", 0).await), [(0, LEADER_EPOCH, 3)]);
    let names = |one| -> Vec<String> {
        let entries = std::fs::read_dir(log_dir(root.path(), one)).unwrap();
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
    };
    assert_eq!(names(1), ["t-0"]);
    assert_eq!(names(0), [future], "the metadata has it elsewhere");
}

#[tokio::test]
async fn replicas_that_cannot_be_opened_are_not_changed() {
    let mut node = Node::new();
    node.config("t", &[("internal.segment.bytes", "200"), ("retention.ms", "1000")]);
    for age in [5000, 4000, 0] {
        node.produce("t", batch_at(5, now_ms() - age)).await;
    }
    node.replicas.find(TopicRef::Name("t"), 0).unwrap().clean(now_ms(), i64::MIN);
    node.replicas.close();
    let directory = node.directory.path().join("t-0");
    let segment = directory.join("00000000000000000010.log");
    let aside = node.directory.path().join("segment");
    std::fs::rename(&segment, &aside).unwrap();
    // Not readable as a segment, even after truncation.
    std::fs::create_dir(&segment).unwrap();

    let node = node.after_stop();
    assert_eq!(node.fetch_from("t", 0).await.error_code, ErrorCode::KAFKA_STORAGE_ERROR.0);
    let refused = node.produce("t", batch(1)).await;
    assert_eq!(refused.error_code, ErrorCode::KAFKA_STORAGE_ERROR.0);
    let other = node.replicas.find(TopicRef::Name("t"), 1).unwrap();
    assert!(other.offsets().is_some() && !other.directory.is_offline());
    assert_eq!(node.replicas.close().len(), 1);

    // After the repair, its checkpoints still have the log start offset.
    std::fs::remove_dir(&segment).unwrap();
    std::fs::rename(&aside, &segment).unwrap();
    let node = node.after_stop();
    assert_eq!(found(&node.fetch_from("t", 10).await), [(10, LEADER_EPOCH, 5)]);
    assert_eq!(node.list(1, -2, -1).2, 10);
}

#[tokio::test]
async fn a_topic_that_cannot_be_opened_can_be_recreated() {
    let node = Node::new();
    node.produce("t", batch(3)).await;
    node.replicas.close();
    let segment = node.directory.path().join("t-0/00000000000000000000.log");
    std::fs::remove_file(&segment).unwrap();
    std::fs::create_dir(&segment).unwrap();
    let mut node = node.after_stop();
    assert_eq!(node.fetch_from("t", 0).await.error_code, ErrorCode::KAFKA_STORAGE_ERROR.0);
    node.change(|image| {
        remove(image, "t");
        put(image, topic("t", 2, 1));
    });
    assert_eq!(outcome(&node.produce("t", batch(1)).await), (0, 0, 0));
}
