//! Tests of damaged directories: the repair at a start, damage that a running leader finds, and the
//! resets of an operator.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use kraftig_log::disk::simulated::Disk;
use kraftig_log::snapshot::{self, SnapshotHeader, SnapshotWriter};
use kraftig_log::{LogConfig, disk, quorum_state};
use kraftig_spec::quorum::{
    Answer, BeginQuorumEpoch, Claim, Config, Error, Fetch, FetchAnswer, FetchSnapshot, Position,
    Request, Response, Timeouts, Vote, VoteAnswer,
};
use kraftig_spec::types::{DirectoryId, Epoch, NodeId, Offset, ReplicaKey, SnapshotId};
use kraftig_wire::batch::batches;

use super::recorder::{self, Recorder};
use crate::quorum::{
    Driver, DriverOptions, QuorumError, Retention, Trouble, accept_loss, fetch_again, marks,
    recovery,
};

/// The end of each test's log. All its batches are of epoch 1, and have one record.
const END: i64 = 24;
/// The offsets at which its segments begin.
const SEGMENTS: [i64; 5] = [0, 6, 11, 16, 21];
/// Positions in a batch. The checksum covers only the last one.
const IN_OFFSET: usize = 7;
const IN_EPOCH: usize = 15;
const IN_RECORDS: usize = 70;
/// A position in a snapshot, after its header.
const IN_SNAPSHOT_RECORDS: usize = 200;
/// The leader from which a voter fetches what it has lost.
const LEADER: NodeId = NodeId(2);
const LEADER_EPOCH: Epoch = Epoch(5);

fn replica(id: i32) -> ReplicaKey {
    ReplicaKey { id: NodeId(id), directory: DirectoryId::ABSENT }
}

fn snapshot_at(end: i64) -> SnapshotId {
    SnapshotId { end: Offset(end), epoch: Epoch(1) }
}

/// The disk of node 1.
struct Node {
    disk: Disk,
    voters: i32,
    /// The intact batches, by offset.
    batches: Vec<Vec<u8>>,
}

impl Node {
    /// Returns a stopped node that has committed its whole log, with snapshots at these offsets.
    fn new(name: &str, voters: i32, snapshots: &[i64]) -> Self {
        let disk = Disk::mount(&Path::new("/repair").join(name).join("original"));
        let mut node = Self { disk, voters: 1, batches: Vec::new() };
        let mut driver = node.start().unwrap();
        for _ in 1..END {
            driver.append(Epoch(1), &[vec![Bytes::from(vec![7; 100])]]).unwrap().unwrap();
        }
        driver.settle().unwrap();
        for end in snapshots {
            node.take_snapshot(&mut driver, snapshot_at(*end));
        }
        driver.close().unwrap();
        let segments = recovery::segments(&node.directory()).unwrap();
        assert_eq!(segments, SEGMENTS.map(|base| node.segment(base)));
        node.batches = batches(node.log().into()).map(|it| it.unwrap().bytes().to_vec()).collect();
        if voters > 1 {
            // As if the node had written its log among these voters.
            let mut stored = marks::read(&node.directory(), replica(1)).unwrap().unwrap();
            stored.is_alone = false;
            marks::MarksFile::create(&node.directory(), replica(1), stored).unwrap();
            node.voters = voters;
            node.start().unwrap().close().unwrap();
        }
        node
    }

    /// Returns a stopped node whose log starts after its only snapshot, at offset 18.
    fn cleaned(name: &str, voters: i32) -> Self {
        let node = Self::new(name, voters, &[8, 18]);
        let mut driver = node.start().unwrap();
        driver.clean().unwrap();
        assert_eq!(driver.env().status.start, Offset(18));
        driver.close().unwrap();
        node
    }

    fn after_power_loss(&self, name: &str, seed: u64) -> Self {
        let disk = self.disk.after_power_loss(&self.disk.path().with_file_name(name), seed);
        Self { disk, voters: self.voters, batches: self.batches.clone() }
    }

    fn start(&self) -> Result<Driver<Recorder>, QuorumError> {
        let config = Config {
            local: replica(1),
            voters: (1..=self.voters).map(NodeId).collect(),
            bootstrap: Vec::new(),
            outside: Vec::new(),
            timeouts: Timeouts::default(),
        };
        let options = DriverOptions {
            log: LogConfig {
                index_bytes: 1200,
                index_interval_bytes: 300,
                ..LogConfig::metadata(1000, i64::MAX)
            },
            retention: Retention { bytes: Some(1), ms: None },
            ..recorder::options(self.disk.path(), config)
        };
        let mut driver = Driver::recover(options, Recorder::default())?;
        driver.begin()?;
        driver.settle()?;
        Ok(driver)
    }

    /// Returns the error of a start, which must change no file.
    fn refusal(&self) -> QuorumError {
        let before = self.files();
        let error = self.start().err().expect("it does not start");
        assert_eq!(self.files(), before);
        assert!(error.to_string().contains("--accept-loss"), "{error}");
        error
    }

    fn take_snapshot(&self, driver: &mut Driver<Recorder>, id: SnapshotId) {
        let writer = SnapshotWriter::create(&self.directory(), id, &SnapshotHeader::default(), 0);
        let mut writer = writer.unwrap().unwrap();
        writer.append(&[7; 100], 0).unwrap();
        driver.snapshot(writer.seal(0).unwrap()).unwrap();
    }

    /// Responds to fetches as the two other voters, and checks that the node is then repaired.
    fn catch_up(&self, driver: &mut Driver<Recorder>) {
        let begin = BeginQuorumEpoch { epoch: LEADER_EPOCH, leader: LEADER, voter: replica(1) };
        driver.request(Request::BeginQuorumEpoch(begin), Duration::ZERO, ()).unwrap();
        for _ in 0..5 {
            for (to, correlation, request) in std::mem::take(&mut driver.env().sent) {
                let Request::Fetch(fetch) = request else {
                    driver.failed(to, correlation);
                    continue;
                };
                let rest = self.batches[fetch.offset.0 as usize..].concat();
                let answer = Answer::Fetch(FetchAnswer {
                    high_watermark: Some(Offset(END)),
                    diverging: None,
                    snapshot: None,
                    records: (to == LEADER && !rest.is_empty()).then(|| Bytes::from(rest)),
                });
                let error = if to == LEADER { Error::None } else { Error::NotLeaderOrFollower };
                let response =
                    Response { epoch: LEADER_EPOCH, leader: Some(LEADER), error, answer };
                driver.answered(to, correlation, &response, Bytes::new()).unwrap();
            }
            driver.env().now += Duration::from_millis(20);
            driver.settle().unwrap();
        }
        let Recorder { status, trouble, .. } = driver.env();
        assert_eq!((status.trouble, status.high_watermark), (None, Some(Offset(END))));
        assert_eq!(*trouble, None);
        assert!(self.batches.concat().ends_with(&self.log()));
    }

    fn directory(&self) -> PathBuf {
        self.disk.path().join("__cluster_metadata-0")
    }

    fn segment(&self, base: i64) -> PathBuf {
        self.directory().join(format!("{base:020}.log"))
    }

    fn snapshots(&self) -> Vec<i64> {
        snapshot::list(&self.directory()).unwrap().iter().map(|id| id.end.0).collect()
    }

    fn files(&self) -> BTreeMap<String, Vec<u8>> {
        let read = |name: String| {
            let bytes = disk::read(&self.directory().join(&name)).unwrap();
            (name, bytes)
        };
        disk::list(&self.directory()).unwrap().into_iter().map(read).collect()
    }

    /// Returns the bytes of the files with this extension, in the order of their names.
    fn content(&self, extension: &str) -> Vec<u8> {
        let mut files = self.files();
        files.retain(|name, _| Path::new(name).extension().is_some_and(|it| it == extension));
        files.into_values().flatten().collect()
    }

    fn log(&self) -> Vec<u8> {
        self.content("log")
    }

    fn set_aside(&self) -> Vec<u8> {
        self.content("set-aside")
    }

    /// Changes a bit of the batch at `offset` in place.
    fn damage_batch(&self, offset: i64, byte: usize) {
        let base = SEGMENTS.into_iter().rfind(|base| *base <= offset).unwrap();
        let before: usize = self.batches[base as usize..offset as usize].iter().map(Vec::len).sum();
        let (file, mut bytes) = (disk::open(&self.segment(base)).unwrap(), [0]);
        file.read_exact_at(&mut bytes, (before + byte) as u64).unwrap();
        file.write_at(&[bytes[0] ^ 1], (before + byte) as u64).unwrap();
        file.sync().unwrap();
    }

    /// Changes a bit of a snapshot, and returns its bytes.
    fn damage_snapshot(&self, end: i64, byte: usize) -> Vec<u8> {
        let path = snapshot::path(&self.directory(), snapshot_at(end));
        let mut bytes = disk::read(&path).unwrap();
        bytes[byte] ^= 1;
        disk::replace(&path, &bytes).unwrap();
        bytes
    }

    /// Sets the marks back, as a power loss or a run of Kafka leaves them.
    fn mark_flushed(&self, epoch: i32, end: i64) {
        let mut stored = marks::read(&self.directory(), replica(1)).unwrap().unwrap();
        stored.flushed = Position { epoch: Epoch(epoch), end: Offset(end) };
        stored.committed = Position::default();
        marks::MarksFile::create(&self.directory(), replica(1), stored).unwrap();
    }

    /// Replaces `quorum-state`, or removes it.
    fn damage_election_state(&self, content: Option<&str>) {
        let path = self.directory().join(quorum_state::FILE_NAME);
        let damaged = match content {
            Some(text) => disk::replace(&path, text.as_bytes()),
            None => disk::remove(&path),
        };
        damaged.unwrap();
    }
}

/// Returns the end of the log, and the trouble.
fn condition(driver: &mut Driver<Recorder>) -> (i64, Option<Trouble>) {
    let status = driver.env().status;
    (status.end.0, status.trouble)
}

fn trouble_text(driver: &mut Driver<Recorder>) -> String {
    driver.env().trouble.clone().expect("it has trouble")
}

/// Returns whether the node votes in epoch 2 for a candidate whose log ends at `end`.
fn grants(driver: &mut Driver<Recorder>, end: i64) -> bool {
    let vote = Vote {
        pre_vote: false,
        epoch: Epoch(2),
        candidate: replica(3),
        voter: replica(1),
        last_epoch: Epoch(1),
        last_end: Offset(end),
    };
    driver.request(Request::Vote(vote), Duration::ZERO, ()).unwrap();
    driver.env().answers.pop().unwrap().answer == Answer::Vote(VoteAnswer { granted: true })
}

fn broker_fetch(offset: i64, last_fetched_epoch: i32) -> Request {
    Request::Fetch(Fetch {
        epoch: Epoch(2),
        replica: replica(9),
        offset: Offset(offset),
        last_fetched_epoch: Epoch(last_fetched_epoch),
        high_watermark: Offset::ZERO,
        may_park: false,
    })
}

/// Returns the answer of the only voter to a broker with the records before `offset`, if any.
fn fetched(driver: &mut Driver<Recorder>, offset: i64) -> Option<FetchAnswer<Bytes>> {
    driver.request(broker_fetch(offset, 1), Duration::ZERO, ()).unwrap();
    match driver.env().answers.pop()?.answer {
        Answer::Fetch(answer) => Some(answer),
        other => panic!("{other:?}"),
    }
}

#[test]
fn damaged_records_are_set_aside_and_fetched_again() {
    // Only the marks show that the last batch is not torn.
    for (offset, byte) in [(3, IN_RECORDS), (11, IN_OFFSET), (22, IN_RECORDS), (23, IN_RECORDS)] {
        let node = Node::new("records", 3, &[]);
        node.damage_batch(offset, byte);
        let damaged = node.log();
        node.start().unwrap().close().unwrap();
        assert_eq!([node.log(), node.set_aside()].concat(), damaged, "offset {offset}");

        // The loss survives the restart.
        let mut driver = node.start().unwrap();
        assert_eq!(condition(&mut driver), (offset, Some(Trouble::Repairing)));
        assert!(trouble_text(&mut driver).contains("may have reached offset 24 of epoch 1"));
        assert!(!grants(&mut driver, END - 1) && grants(&mut driver, END));
        node.catch_up(&mut driver);
        driver.close().unwrap();
        assert_eq!(condition(&mut node.start().unwrap()), (END, None));
    }
}

#[test]
fn only_voter_starts_without_damaged_records_when_the_loss_is_accepted() {
    for offset in [3, 22, 23] {
        let node = Node::new("records-alone", 1, &[]);
        node.damage_batch(offset, IN_RECORDS);
        assert!(matches!(node.refusal(), QuorumError::Damaged { .. }), "offset {offset}");
        let damaged = node.log();
        assert_eq!(accept_loss(&node.directory(), replica(1)).unwrap(), Some(Offset(END)));
        assert_eq!([node.log(), node.set_aside()].concat(), damaged);
        let mut driver = node.start().unwrap();
        assert_eq!(condition(&mut driver), (offset + 1, None));
        assert_eq!(driver.describe().map(|quorum| quorum.epoch), Some(Epoch(2)));
    }
}

#[test]
fn voter_that_accepts_a_loss_votes_for_a_shorter_log() {
    let node = Node::new("accepted", 3, &[]);
    node.damage_batch(22, IN_RECORDS);
    node.start().unwrap().close().unwrap();
    assert_eq!(accept_loss(&node.directory(), replica(1)).unwrap(), Some(Offset(END)));
    let mut driver = node.start().unwrap();
    assert_eq!(condition(&mut driver), (22, None));
    assert!(grants(&mut driver, 22));
}

#[test]
fn former_only_voter_asks_its_new_voters_first() {
    let mut node = Node::new("grown", 1, &[]);
    node.voters = 3;
    node.start().unwrap().close().unwrap();
    let mut reverted = node.after_power_loss("reverted", 0);
    reverted.voters = 1;
    assert!(reverted.start().unwrap().describe().is_some(), "it leads alone again");

    let mut driver = node.start().unwrap();
    assert_eq!(condition(&mut driver), (END, Some(Trouble::Repairing)));
    assert!(!grants(&mut driver, END));
    node.catch_up(&mut driver);
}

#[test]
fn outdated_marks_make_a_damaged_voter_unsure() {
    let node = Node::new("outdated", 3, &[]);
    let mut stored = marks::read(&node.directory(), replica(1)).unwrap().unwrap();
    (stored.flushed.end, stored.committed.end) = (Offset(22), Offset(22));
    marks::MarksFile::create(&node.directory(), replica(1), stored).unwrap();
    node.damage_batch(3, IN_RECORDS);
    let mut driver = node.start().unwrap();
    assert!(!grants(&mut driver, 22));
    node.catch_up(&mut driver);
}

#[test]
fn wrong_epoch_of_the_last_batch_is_damage() {
    let node = Node::new("last-epoch", 3, &[]);
    node.damage_batch(END - 1, IN_EPOCH - 1);
    let mut driver = node.start().unwrap();
    assert_eq!(condition(&mut driver), (END - 1, Some(Trouble::Repairing)));
    node.catch_up(&mut driver);
}

#[test]
fn last_batch_of_a_later_epoch_than_the_marks_is_not_forgotten() {
    let node = Node::new("later-epoch", 3, &[]);
    // The same bytes as if a later leader had replaced the batch, just before a power loss.
    node.damage_batch(END - 1, IN_EPOCH - 1);
    let mut driver = node.start().unwrap();
    assert!(!grants(&mut driver, END));
    node.catch_up(&mut driver);
}

#[test]
fn wrong_epoch_at_the_end_of_a_segment_is_set_aside() {
    let node = Node::new("segment-epoch", 3, &[]);
    node.damage_batch(20, IN_EPOCH - 1);
    let mut driver = node.start().unwrap();
    assert_eq!(condition(&mut driver), (20, Some(Trouble::Repairing)));
    node.catch_up(&mut driver);
}

#[test]
fn wrong_epoch_before_a_snapshot_does_not_let_it_replace_the_log() {
    let node = Node::new("epoch-before", 3, &[1]);
    node.damage_batch(0, IN_EPOCH);
    assert_eq!(condition(&mut node.start().unwrap()), (END, None));
}

#[test]
fn wrong_epoch_after_a_snapshot_does_not_let_it_replace_the_log() {
    let (among, alone) = (Node::new("epoch-after", 3, &[16]), Node::new("epoch-alone", 1, &[16]));
    for node in [&among, &alone] {
        for base in [0, 6, 11] {
            disk::remove(&node.segment(base)).unwrap();
        }
        node.damage_batch(16, IN_EPOCH);
    }
    assert!(matches!(alone.refusal(), QuorumError::Damaged { .. }));
    let mut driver = among.start().unwrap();
    assert_eq!(condition(&mut driver), (16, Some(Trouble::Repairing)));
    among.catch_up(&mut driver);
}

#[test]
fn marks_of_a_replaced_log_show_no_wrong_epoch() {
    let node = Node::new("replaced", 3, &[]);
    node.mark_flushed(0, 22);
    assert_eq!(condition(&mut node.start().unwrap()), (END, None));
    assert!(node.set_aside().is_empty());
}

#[test]
fn marks_before_the_snapshot_make_a_damaged_voter_unsure() {
    for (epoch, end) in [(0, END + 10), (1, 17)] {
        let node = Node::cleaned("before-marks", 3);
        node.mark_flushed(epoch, end);
        node.damage_snapshot(18, IN_SNAPSHOT_RECORDS);
        let mut driver = node.start().unwrap();
        assert!(!grants(&mut driver, END - 1), "epoch {epoch}");
        node.catch_up(&mut driver);
    }
}

#[test]
fn gap_that_ends_with_a_snapshot_loses_nothing() {
    let node = Node::new("gap", 3, &[16]);
    disk::remove(&node.segment(11)).unwrap();
    assert_eq!(condition(&mut node.start().unwrap()), (END, None));
    assert_eq!(node.log(), node.batches[16..].concat());
}

#[test]
fn missing_last_segment_is_a_loss() {
    let (among, alone) = (Node::new("short", 3, &[]), Node::new("short-alone", 1, &[]));
    for node in [&among, &alone] {
        disk::remove(&node.segment(21)).unwrap();
    }
    let refusal = alone.refusal();
    assert!(matches!(refusal, QuorumError::Short { end: Offset(21), flushed: Offset(END), .. }));
    let mut driver = among.start().unwrap();
    assert_eq!(condition(&mut driver), (21, Some(Trouble::Repairing)));
    among.catch_up(&mut driver);
}

#[test]
fn torn_write_after_the_marks_is_no_loss() {
    for (voters, end) in [(3, END), (1, END + 1)] {
        let node = Node::new("torn", voters, &[]);
        let file = disk::open(&node.segment(21)).unwrap();
        file.write_at(&node.batches[1][..IN_RECORDS], file.len().unwrap()).unwrap();
        assert_eq!(condition(&mut node.start().unwrap()), (end, None));
        assert!(node.set_aside().is_empty());
    }
}

#[test]
fn damage_before_a_snapshot_loses_nothing() {
    // The snapshot ends in a later segment, in the damaged one, and at the end of the log.
    for (offset, snapshot) in [(3, 18), (17, 18), (22, END)] {
        for (voters, end) in [(3, END), (1, END + 1)] {
            let node = Node::new("before-snapshot", voters, &[snapshot]);
            node.damage_batch(offset, IN_RECORDS);
            let damaged = node.log();
            let mut driver = node.start().unwrap();
            assert_eq!(condition(&mut driver), (end, None), "offset {offset}");
            assert_eq!(driver.env().status.start, Offset(snapshot));
            let aside = node.set_aside();
            assert!(damaged.starts_with(&aside) && !node.batches.concat().starts_with(&aside));
        }
    }
}

#[test]
fn damaged_snapshot_is_set_aside_if_the_log_has_its_records() {
    // Of an older snapshot only the header is read.
    for (snapshots, damaged, byte) in [
        (&[18][..], 18, IN_SNAPSHOT_RECORDS),
        (&[8, 18], 18, IN_SNAPSHOT_RECORDS),
        (&[8, 18], 8, IN_RECORDS),
    ] {
        for (voters, end) in [(3, END), (1, END + 1)] {
            let node = Node::new("spare-snapshot", voters, snapshots);
            let bytes = node.damage_snapshot(damaged, byte);
            assert_eq!(condition(&mut node.start().unwrap()), (end, None), "{snapshots:?}");
            assert_eq!((node.set_aside(), node.snapshots().len()), (bytes, snapshots.len() - 1));
        }
    }
}

#[test]
fn log_without_its_snapshot_is_fetched_again() {
    for is_missing in [false, true] {
        let (among, alone) = (Node::cleaned("beginning", 3), Node::cleaned("beginning-alone", 1));
        for node in [&among, &alone] {
            if is_missing {
                disk::remove(&snapshot::path(&node.directory(), snapshot_at(18))).unwrap();
            } else {
                node.damage_snapshot(18, IN_SNAPSHOT_RECORDS);
            }
        }
        match alone.refusal() {
            QuorumError::NoBeginning { .. } => assert!(is_missing),
            QuorumError::DamagedSnapshot(_) => assert!(!is_missing),
            other => panic!("{other}"),
        }
        let size = among.log().len() + among.content("checkpoint").len();
        let mut driver = among.start().unwrap();
        assert_eq!(condition(&mut driver), (0, Some(Trouble::Repairing)));
        assert_eq!(among.set_aside().len(), size);
        assert!(!grants(&mut driver, END - 1));
        among.catch_up(&mut driver);
    }
}

/// Kafka and earlier releases write no marks.
#[test]
fn damage_without_marks_needs_a_survey() {
    let (among, alone) = (Node::new("unmarked", 3, &[]), Node::new("unmarked-alone", 1, &[]));
    marks::remove(&among.directory()).unwrap();
    assert_eq!(condition(&mut among.start().unwrap()), (END, None), "it is intact");
    for node in [&among, &alone] {
        marks::remove(&node.directory()).unwrap();
        node.damage_batch(3, IN_RECORDS);
    }
    assert!(matches!(alone.refusal(), QuorumError::Damaged { .. }));
    let mut driver = among.start().unwrap();
    assert!(trouble_text(&mut driver).contains("Missing: 2,3"));
    assert!(!grants(&mut driver, END));
    among.catch_up(&mut driver);
}

#[test]
fn lost_election_state_needs_a_survey() {
    for content in [Some(""), Some("{"), None] {
        let (among, alone) = (Node::new("election", 3, &[]), Node::new("election-alone", 1, &[]));
        for node in [&among, &alone] {
            node.damage_election_state(content);
            node.start().unwrap().close().unwrap();
            assert_eq!(node.set_aside(), content.unwrap_or_default().as_bytes());
        }
        // The first start has written a new file, but the vote is still unknown.
        let mut driver = among.start().unwrap();
        assert_eq!(condition(&mut driver), (END, Some(Trouble::Repairing)), "{content:?}");
        assert!(!grants(&mut driver, END));
        among.catch_up(&mut driver);
        assert_eq!(condition(&mut alone.start().unwrap()), (END + 2, None), "it has led twice");
    }
}

#[test]
fn leader_sends_no_damaged_batch_and_replaces_it_by_a_snapshot() {
    for byte in [IN_OFFSET, IN_EPOCH, IN_RECORDS] {
        let node = Node::new("leader-batch", 1, &[]);
        let mut driver = node.start().unwrap();
        node.damage_batch(13, byte);
        let records = fetched(&mut driver, 11).unwrap().records.unwrap();
        assert_eq!(records, node.batches[11..13].concat(), "byte {byte}");
        assert_eq!(fetched(&mut driver, 13), None);
        let status = driver.env().status;
        assert_eq!((status.trouble, status.needs_snapshot), (Some(Trouble::Damaged), true));

        // A snapshot that ends before the damage does not replace it.
        node.take_snapshot(&mut driver, snapshot_at(13));
        assert!(driver.env().status.needs_snapshot);
        node.take_snapshot(&mut driver, snapshot_at(14));
        let status = driver.env().status;
        assert_eq!((status.trouble, status.needs_snapshot), (None, false));
        assert_eq!(fetched(&mut driver, 13).unwrap().snapshot, Some(snapshot_at(14)));

        // The damaged bytes are still in the first segment.
        driver.close().unwrap();
        assert_eq!(condition(&mut node.start().unwrap()), (END + 2, None));
    }
}

#[test]
fn leader_replaces_a_damaged_batch_by_an_existing_snapshot() {
    let node = Node::new("leader-spare", 1, &[18]);
    let mut driver = node.start().unwrap();
    node.damage_batch(13, IN_RECORDS);
    assert_eq!(fetched(&mut driver, 13), None);
    assert_eq!(driver.env().status.trouble, None);
    assert_eq!(fetched(&mut driver, 13).unwrap().snapshot, Some(snapshot_at(18)));
}

#[test]
fn leader_stops_if_an_uncommitted_batch_is_damaged() {
    let node = Node::new("leader-uncommitted", 1, &[]);
    let mut driver = node.start().unwrap();
    let base = driver.append(Epoch(2), &[vec![Bytes::from_static(b"new")]]).unwrap().unwrap();
    let file = disk::open(&node.segment(21)).unwrap();
    file.write_at(b"!", file.len().unwrap() - 2).unwrap();
    let stopped = driver.request(broker_fetch(base.0, 2), Duration::ZERO, ());
    assert!(matches!(stopped, Err(QuorumError::Unreadable(offset)) if offset == base));
    assert!(driver.env().answers.is_empty());
}

#[test]
fn leader_sends_no_damaged_snapshot_and_replaces_it() {
    let node = Node::new("leader-snapshot", 1, &[18]);
    let mut driver = node.start().unwrap();
    let download = |driver: &mut Driver<Recorder>, end| {
        let (epoch, snapshot) = (Epoch(2), snapshot_at(end));
        let fetch = FetchSnapshot { epoch, replica: replica(9), snapshot, position: 0 };
        driver.request(Request::FetchSnapshot(fetch), Duration::ZERO, ()).unwrap();
        let Recorder { answers, status, .. } = driver.env();
        (answers.pop().unwrap().error, status.needs_snapshot)
    };
    assert_eq!(download(&mut driver, 18), (Error::None, false));
    node.damage_snapshot(18, IN_SNAPSHOT_RECORDS);
    driver.env().now += Duration::from_secs(10);
    for _ in 0..2 {
        assert_eq!(download(&mut driver, 18), (Error::SnapshotNotFound, true));
    }
    assert_eq!(driver.env().status.start, Offset::ZERO, "only the log has the records");
    node.take_snapshot(&mut driver, snapshot_at(END));
    assert_eq!((download(&mut driver, END), node.snapshots()), ((Error::None, false), vec![END]));
}

#[test]
fn stranger_does_not_hide_a_repair() {
    let node = Node::new("stranger-and-repair", 3, &[]);
    let mut driver = node.start().unwrap();
    let own = driver.env().claim.clone().expect("it has sent its resignation");
    assert!(!driver.env().status.is_repairing);
    driver.close().unwrap();
    node.damage_batch(22, IN_RECORDS);
    let mut driver = node.start().unwrap();
    let origin = Some(!own.origin.expect("its first batch is committed"));
    let claim = Claim { replica: replica(2), origin, ..own };
    let begin = BeginQuorumEpoch { epoch: LEADER_EPOCH, leader: NodeId(2), voter: replica(1) };
    let request = Request::BeginQuorumEpoch(begin);
    driver.request_with(Some(&claim), request, (Duration::ZERO, usize::MAX), ()).unwrap();
    let status = driver.env().status;
    assert_eq!((status.trouble, status.is_repairing), (Some(Trouble::Strangers), true));
}

#[test]
fn contradicted_voter_keeps_its_log_until_it_is_reset() {
    let node = Node::new("contradicted", 3, &[]);
    let mut driver = node.start().unwrap();
    let own = driver.env().claim.clone().expect("it has sent its resignation");
    let origin = Some(!own.origin.expect("its first batch is committed"));
    for (id, trouble) in [(2, Trouble::Strangers), (3, Trouble::Contradicted)] {
        let claim = Claim { replica: replica(id), origin, ..own.clone() };
        let begin = BeginQuorumEpoch { epoch: LEADER_EPOCH, leader: NodeId(id), voter: replica(1) };
        let request = Request::BeginQuorumEpoch(begin);
        driver.request_with(Some(&claim), request, (Duration::ZERO, usize::MAX), ()).unwrap();
        assert_eq!(condition(&mut driver), (END, Some(trouble)));
        assert_eq!(driver.env().status.epoch, Epoch(1));
        assert!(trouble_text(&mut driver).contains("--fetch-again"));
    }
    driver.env().now += Duration::from_mins(1);
    driver.fire().unwrap();
    assert!(trouble_text(&mut driver).contains("Node 3 is in epoch"), "the reason remains");
    driver.close().unwrap();
    assert_eq!(node.log(), node.batches.concat());

    fetch_again(&node.directory(), replica(1), true).unwrap();
    assert!(node.set_aside().starts_with(&node.batches.concat()));
    let mut driver = node.start().unwrap();
    assert_eq!(condition(&mut driver), (0, Some(Trouble::Repairing)));
    assert_eq!(driver.env().claim.as_ref().unwrap().origin, None);
    assert_eq!(driver.env().status.epoch, Epoch(0));
    assert!(!grants(&mut driver, END));
    node.catch_up(&mut driver);
}

#[test]
fn second_repair_keeps_what_the_first_has_set_aside() {
    let node = Node::new("twice", 3, &[]);
    node.damage_batch(4, IN_RECORDS);
    node.start().unwrap().close().unwrap();
    node.damage_batch(2, IN_RECORDS);
    node.start().unwrap().close().unwrap();
    assert_eq!(node.log().len() + node.set_aside().len(), node.batches.concat().len());
}

#[test]
fn reset_broker_needs_no_survey() {
    let node = Node::cleaned("reset-broker", 3);
    fetch_again(&node.directory(), replica(1), false).unwrap();
    assert!(node.snapshots().is_empty());
    assert_eq!(condition(&mut node.start().unwrap()), (0, None));
}

/// Cuts the power at every change that `run` makes, and checks the next start.
fn interrupt(node: &Node, run: fn(&Node) -> bool, check: fn(&Node, &mut Driver<Recorder>, &str)) {
    for changes in 0.. {
        let cut = node.after_power_loss("cut", 0);
        cut.disk.power_off_after(changes);
        let has_ended = run(&cut);
        assert!(has_ended || !cut.disk.is_on(), "it fails before change {changes}");
        for seed in 0..2 {
            let at = format!("change {changes} ({:?}), seed {seed}", cut.disk.lost_at());
            let left = cut.after_power_loss("left", seed);
            let mut driver = left.start().unwrap_or_else(|error| panic!("{at}: {error}"));
            check(&left, &mut driver, &at);
        }
        if has_ended {
            return;
        }
    }
}

#[test]
fn interrupted_repair_keeps_the_loss() {
    let nodes = [
        Node::new("cut-records", 3, &[]),
        Node::new("cut-unmarked", 3, &[]),
        Node::new("cut-election", 3, &[]),
        Node::cleaned("cut-beginning", 3),
        Node::new("cut-epoch", 3, &[]),
    ];
    let [records, unmarked, election, beginning, epoch] = &nodes;
    records.damage_batch(13, IN_RECORDS);
    epoch.damage_batch(20, IN_EPOCH - 1);
    unmarked.damage_batch(13, IN_RECORDS);
    marks::remove(&unmarked.directory()).unwrap();
    election.damage_election_state(Some("{"));
    beginning.damage_snapshot(18, IN_SNAPSHOT_RECORDS);
    let check = |left: &Node, driver: &mut Driver<Recorder>, at: &str| {
        assert_eq!(driver.env().status.trouble, Some(Trouble::Repairing), "{at}");
        assert!(!grants(driver, END - 1), "{at}");
        left.catch_up(driver);
    };
    for node in &nodes {
        interrupt(node, |cut| cut.start().is_ok(), check);
    }
}

#[test]
fn interrupted_repair_of_the_only_voter_loses_nothing() {
    let check = |_: &Node, driver: &mut Driver<Recorder>, at: &str| {
        let status = driver.env().status;
        assert!(status.trouble.is_none() && status.high_watermark > Some(Offset(END)), "{at}");
    };
    for (offset, snapshot) in [(17, 18), (22, END)] {
        let node = Node::new("cut-alone", 1, &[snapshot]);
        node.damage_batch(offset, IN_RECORDS);
        interrupt(&node, |cut| cut.start().is_ok(), check);
    }
}

#[test]
fn interrupted_reset_leaves_no_voter_with_a_part_of_its_log() {
    let check = |left: &Node, driver: &mut Driver<Recorder>, at: &str| {
        assert!(!grants(driver, END - 1), "{at}");
        left.catch_up(driver);
    };
    let node = Node::new("cut-reset", 3, &[8, 18]);
    interrupt(&node, |cut| fetch_again(&cut.directory(), replica(1), true).is_ok(), check);
}
