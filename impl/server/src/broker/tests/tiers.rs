//! The replicas of a tiered topic. The tests write their catalog, and have no store.

use kraftig_log::RemoteState;
use kraftig_spec::partition::{EpochEnd, Epochs, FetchAnswer, Fetched};
use kraftig_spec::producer::Producers;
use kraftig_spec::tiering::{Catalog, Record, SegmentId, SegmentState, Sightings};
use kraftig_spec::types::Epoch;

use super::replicas::{answer, change, copy_from_leader, fetch_as_replica, next, partition};
use super::*;
use crate::storage::{
    FetchPosition, Isolation, Prefix, Reader, RemoteJob, RemotePartition, Wanted,
};

/// Each segment has one batch of three records.
const SMALL_SEGMENTS: (&str, &str) = ("internal.segment.bytes", "150");

fn configure(node: &mut Node, others: &[(&str, &str)]) {
    let tiered = [("remote.storage.enable", "true"), ("local.retention.bytes", "1")];
    node.config("r", &[&tiered[..], &[SMALL_SEGMENTS], others].concat());
}

fn publish(node: &Node, catalog: &Catalog) {
    let remote =
        RemotePartition { topic: "r".into(), catalog: Arc::new(catalog.clone()), last_added: 0 };
    let partitions = [(partition(node).key(), remote)].into();
    let prefix = Prefix { topic_id: TopicId::default(), end: 0, partitions };
    node.replicas.catalogs().publish(0, 1, Arc::new(prefix));
}

/// Records the next upload as finished, and returns its first offset.
fn upload(node: &Node, catalog: &mut Catalog) -> Option<i64> {
    let (upload, _) = partition(node).begin_upload(now_ms()).unwrap()?;
    let id = SegmentId(Uuid([upload.offsets.end.0 as u8; 16]));
    let segment = upload.started(id, Offset::ZERO);
    let finished = Record::change(&segment, SegmentState::CopyFinished);
    assert!(catalog.apply(Record::Added(segment)) && catalog.apply(finished));
    publish(node, catalog);
    Some(upload.offsets.start.0)
}

/// Applies retention on a broker that has seen all copies.
fn tend(node: &Node, reviews: bool) -> bool {
    let (partition, mut sightings) = (partition(node), Sightings::default());
    let catalog = node.replicas.catalogs().get(partition.key()).unwrap_or_default();
    catalog.segments().for_each(|copy| sightings.note(copy.id, true));
    partition.tend_tiers(now_ms(), reviews, &sightings)
}

/// Returns the log start offset and the local start.
fn starts(node: &Node) -> (i64, i64) {
    partition(node).with_log(|log, _| (log.log_start(), log.local_start())).unwrap()
}

/// Returns a leader with four segments, whose follower is down.
async fn leader() -> Node {
    let mut node = Node::new();
    configure(&mut node, &[]);
    change(&mut node, 1, LEADER_EPOCH, &[1]);
    for _ in 0..4 {
        assert_eq!(node.produce("r", batch(3)).await.error_code, 0);
    }
    node
}

/// Returns a leader that has the first two of its four segments only in the store.
async fn tiered_leader() -> (Node, Catalog) {
    let (node, mut catalog) = (leader().await, Catalog::default());
    publish(&node, &catalog);
    assert_eq!([upload(&node, &mut catalog), upload(&node, &mut catalog)], [Some(0), Some(3)]);
    partition(&node).tend_tiers(now_ms(), true, &Sightings::default());
    assert_eq!(starts(&node), (0, 0), "no copy was seen");
    assert!(!tend(&node, true));
    assert_eq!(starts(&node), (0, 6));
    (node, catalog)
}

#[tokio::test]
async fn nothing_is_deleted_or_uploaded_without_a_catalog() {
    let mut node = leader().await;
    configure(&mut node, &[("retention.bytes", "1")]);
    node.replicas.clean(now_ms());
    assert!(!tend(&node, true));
    assert_eq!((starts(&node), upload(&node, &mut Catalog::default())), ((0, 0), None));
    let backlog = partition(&node).backlog(now_ms()).unwrap();
    assert_eq!((backlog.is_loaded, backlog.segments, backlog.gap), (false, 3, None));
}

#[tokio::test]
async fn local_retention_keeps_the_log_start_offset() {
    let (node, mut catalog) = tiered_leader().await;
    let backlog = partition(&node).backlog(now_ms()).unwrap();
    assert_eq!((backlog.segments, backlog.remote_segments, backlog.gap), (1, 2, None));
    let moved = ErrorCode::OFFSET_MOVED_TO_TIERED_STORAGE.0;
    assert_eq!(fetch_as_replica(&node, 0, -1).await.error_code, moved);
    assert_eq!(fetch_as_replica(&node, 6, LEADER_EPOCH).await.log_start_offset, 0);
    assert_eq!([upload(&node, &mut catalog), upload(&node, &mut catalog)], [Some(6), None]);
    node.replicas.clean(now_ms());
    assert_eq!(starts(&node.after_crash()), (0, 6));
    assert_eq!(starts(&node.after_stop()), (0, 6));
}

#[tokio::test]
async fn a_remote_segment_is_unneeded_after_the_log_start_offset_is_stored() {
    let (mut node, _) = tiered_leader().await;
    let limit = (3 * batch(3).len()).to_string();
    configure(&mut node, &[("retention.bytes", limit.as_str())]);
    assert!(!tend(&node, false));
    assert!(tend(&node, true));
    assert_eq!(starts(&node), (3, 6));
    assert!(partition(&node).unneeded(&Sightings::default()).is_empty());
    assert!(node.replicas.persist_starts(&[partition(&node)]).await);
    let unneeded = partition(&node).unneeded(&Sightings::default());
    assert_eq!(unneeded.iter().map(|it| it.offsets.end).collect::<Vec<_>>(), [Offset(3)]);
    change(&mut node, 1, LEADER_EPOCH + 1, &[1, 2]);
    assert!(
        partition(&node).unneeded(&Sightings::default()).is_empty(),
        "the follower may start earlier"
    );
}

#[tokio::test]
async fn only_a_recorded_deletion_raises_the_log_start_offset_past_a_gap() {
    let (node, mut catalog) = tiered_leader().await;
    publish(&node, &Catalog::default());
    assert!(!tend(&node, true));
    assert_eq!(partition(&node).backlog(now_ms()).unwrap().gap, Some((0, 6)));
    let deletion = Record::change(catalog.segments().next().unwrap(), SegmentState::DeleteStarted);
    catalog.apply(deletion);
    publish(&node, &catalog);
    assert_eq!(partition(&node).backlog(now_ms()).unwrap().gap, None);
    assert!(tend(&node, true));
    assert_eq!(starts(&node), (3, 6));
}

#[tokio::test]
async fn a_topic_that_is_no_longer_tiered_starts_on_the_disk() {
    let (mut node, _) = tiered_leader().await;
    assert_eq!(node.replicas.tiered().len(), 1);
    let mut stopped = node.after_crash();
    stopped.image.configs.clear();
    assert_eq!(starts(&stopped.after_crash()), (6, 6), "it was turned off while the node was down");
    node.config("r", &[SMALL_SEGMENTS]);
    assert!(node.replicas.tiered().is_empty());
    configure(&mut node, &[]);
    assert_eq!(starts(&node.after_crash()), (6, 6));
}

#[tokio::test]
async fn a_leader_compares_no_log_with_epochs_that_it_has_lost() {
    let (node, catalog) = tiered_leader().await;
    std::fs::remove_file(node.directory.path().join("r-0/leader-epoch-checkpoint")).unwrap();
    let node = node.after_crash();
    let (earlier, refused) = (LEADER_EPOCH - 1, ErrorCode::KAFKA_STORAGE_ERROR);
    assert_eq!(fetch_as_replica(&node, 6, earlier).await.error_code, refused.0);
    assert_eq!(partition(&node).end_of_epoch(earlier, -1), Err(refused));
    publish(&node, &catalog);
    tend(&node, false);
    assert_eq!(fetch_as_replica(&node, 6, earlier).await.diverging_epoch.end_offset, 0);
}

/// Returns a follower in epoch 4 that ends at offset 2.
fn follower() -> Node {
    let mut node = Node::new();
    configure(&mut node, &[]);
    change(&mut node, 2, 4, &[2]);
    copy_from_leader(&node, 2, 1);
    node
}

/// Lets the follower continue at offset 9, with a response to a fetch in `leader_epoch`.
fn bootstrap(node: &Node, leader_epoch: i32) -> Result<bool, ErrorCode> {
    let epochs = Epochs::from_entries(vec![(1, 1), (3, 5)]).unwrap();
    let outcome = Fetched::Tiered { log_start: Offset(1), end: Offset(9) };
    let answer = FetchAnswer { leader_epoch: Epoch(leader_epoch), offset: Offset(2), outcome };
    partition(node).take_remote_state(answer, &RemoteState { epochs, producers: Producers::new() })
}

#[tokio::test]
async fn a_follower_continues_behind_a_remote_segment_with_its_epochs() {
    let node = follower();
    assert_eq!(bootstrap(&node, 4), Ok(true));
    let node = node.after_crash();
    assert_eq!(starts(&node), (1, 9));
    let position = FetchPosition { leader_epoch: 4, offset: 9, last_epoch: 3, log_start: 1 };
    assert_eq!(next(&node), position);
    assert_eq!(partition(&node).offsets().unwrap().high_watermark, 9);
    assert!(partition(&node).damage().is_none());
}

#[tokio::test]
async fn a_late_download_changes_nothing() {
    let mut node = follower();
    assert_eq!(bootstrap(&node, 3), Ok(false));
    node.config("r", &[]);
    assert_eq!(bootstrap(&node, 4), Err(ErrorCode::OFFSET_MOVED_TO_TIERED_STORAGE));
    assert_eq!((starts(&node), next(&node).offset), ((0, 0), 2));
}

#[tokio::test]
async fn a_divergence_below_the_local_start_restarts_at_the_log_start_offset() {
    let node = follower();
    bootstrap(&node, 4).unwrap();
    answer(&node, Fetched::Diverging(EpochEnd { epoch: Epoch(1), end: Offset(4) }), &[]);
    assert_eq!((starts(&node), next(&node).offset), ((1, 1), 1));
    assert!(partition(&node.after_crash()).damage().is_none());
}

const CONSUMER: Reader = Reader { isolation: Isolation::Uncommitted, may_follow: false };

#[tokio::test]
async fn a_read_below_the_local_start_requests_a_download_and_is_notified() {
    let (node, _) = tiered_leader().await;
    let (partition, reads) = (partition(&node), node.replicas.remote_reads());
    reads.open(1);
    let read = |offset| partition.read(offset, -1, 1000, true, CONSUMER);
    let remote = read(4).unwrap();
    assert!(remote.is_remote && remote.slice.is_none() && remote.log_start == 0);
    assert!(read(6).unwrap().slice.is_some());
    let Some(RemoteJob::Download(download)) = reads.begin() else { panic!("no download") };
    assert_eq!(partition.locate(4).unwrap().unwrap().piece.offsets, Offset(4)..Offset(6));
    partition.downloaded(download, Err(ErrorCode::KAFKA_STORAGE_ERROR));
    assert_ne!(partition.changes(), remote.changes);
}

#[tokio::test(start_paused = true)]
async fn a_slow_download_delays_the_other_partitions_of_a_fetch_once() {
    let (node, _) = tiered_leader().await;
    node.replicas.remote_reads().open(1);
    node.produce("t", batch(1)).await;
    let mut both = request("r", &[(0, 4, 1000)]);
    both.topics.extend(request("t", &[(0, 0, 1000)]).topics);
    for expected_ms in [500, 0] {
        let start = tokio::time::Instant::now();
        let response = node.fetch(both.clone()).await;
        let counts = response.responses.iter().map(|topic| found(&topic.partitions[0]).len());
        assert!(counts.eq([0, 1]));
        assert_eq!(start.elapsed().as_millis() / 100, expected_ms / 100);
    }
}

#[tokio::test]
async fn offsets_are_listed_in_both_tiers() {
    let (node, _) = tiered_leader().await;
    let (partition, reads) = (partition(&node), node.replicas.remote_reads());
    reads.open(1);
    let find = |wanted| partition.find(wanted, -1, CONSUMER).unwrap().unwrap().offset;
    let all =
        [Wanted::Earliest, Wanted::EarliestLocal, Wanted::LastTiered, Wanted::EarliestUntiered];
    assert_eq!(all.map(find), [0, 6, 5, 6]);
    // The largest timestamp of a segment may be outside of its piece.
    let find_nothing = async {
        for start in [0, 3] {
            reads.wait_for_job().await;
            let Some(RemoteJob::Search(search)) = reads.begin() else { panic!("no search") };
            assert_eq!(search.piece.offsets.start, Offset(start));
            search.reply.send(Ok(None)).unwrap();
        }
    };
    let (found, ()) =
        tokio::join!(partition.search(Wanted::Timestamp(0), -1, CONSUMER), find_nothing);
    assert_eq!(found.unwrap().unwrap().offset, 6);
}
