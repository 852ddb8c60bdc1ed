//! The responses to consumers of old logs: compacted ones, and those that a start has not verified.

use kraftig_wire::batch::BatchHeader;

use super::replicas::{change, fetch_as_replica, partition};
use super::*;

fn emptied(batch: &[u8]) -> Vec<u8> {
    BatchHeader::parse(batch).unwrap().emptied().to_vec()
}

/// Returns a leader of "r" with these committed batches. A segment has at most `segment_bytes`.
fn leader(segment_bytes: &str, all: Vec<Vec<u8>>) -> Node {
    let mut node = Node::new();
    node.config("r", &[("internal.segment.bytes", segment_bytes)]);
    change(&mut node, 1, LEADER_EPOCH, &[1]);
    let mut log = partition(&node).take_log().unwrap();
    for mut batch in all {
        set_base_offset_and_epoch(&mut batch, log.end_offset(), LEADER_EPOCH).unwrap();
        log.append(&batch, now_ms()).unwrap();
    }
    partition(&node).put_log(log);
    partition(&node).recheck_high_watermark();
    node
}

/// Returns the first offset and the number of records of each batch in a response.
async fn consume(node: &Node, offset: i64, max_bytes: i32) -> Vec<(i64, i32)> {
    let mut response = node.fetch(request("r", &[(0, offset, max_bytes)])).await;
    let found = found(&response.responses[0].partitions.remove(0));
    found.into_iter().map(|(offset, _, count)| (offset, count)).collect()
}

#[tokio::test]
async fn only_a_follower_gets_the_empty_batches_between_records() {
    let (empty, purged) = (emptied(&batch(1)), emptied(&marker(7, true)));
    let all = vec![empty.clone(), purged, batch(1), empty.clone(), empty.clone(), batch(1), empty];
    let mut node = leader("10000", all);
    for is_restarted in [false, true] {
        if is_restarted {
            node = node.after_stop();
        }
        assert_eq!(consume(&node, 0, i32::MAX).await, [(2, 1), (5, 1)]);
        assert_eq!(consume(&node, 0, 1).await, [(2, 1)], "the first batch has no limit");
        assert_eq!(consume(&node, 3, 150).await, [(5, 1)]);
        assert_eq!(found(&fetch_as_replica(&node, 0, -1).await).len(), 7);
    }
}

#[tokio::test]
async fn a_fetch_continues_behind_segments_without_records() {
    let empty = emptied(&batch(1));
    let node = leader("100", vec![batch(1), empty.clone(), empty, batch(1)]);
    assert_eq!(consume(&node, 1, i32::MAX).await, [(3, 1)]);
}

#[tokio::test]
async fn the_last_empty_batch_leads_to_the_end_and_is_no_control_batch() {
    let node = leader("10000", vec![batch(1), emptied(&batch(2)), emptied(&marker(7, false))]);
    let records = node.fetch_from("r", 1).await.records.unwrap();
    let sent: Vec<_> = batches(records).map(|batch| batch.unwrap()).collect();
    let [header] = &sent[..] else { panic!("{sent:?}") };
    header.verify_crc().unwrap();
    let header = header.header();
    assert_eq!((header.base_offset, header.next_offset(), header.record_count), (3, 4, 0));
    assert_eq!((header.attributes, header.producer_id), (0, -1));
    assert_eq!(consume(&node, 4, i32::MAX).await, []);
}

#[tokio::test]
async fn only_small_runs_of_batches_are_joined() {
    let (empty, large) = (emptied(&batch(1)), batch(30_000));
    let node = leader("10000000", vec![batch(1), empty.clone(), large, empty, batch(1)]);
    assert_eq!(consume(&node, 0, i32::MAX).await, [(0, 1)]);
    let fetch = request("r", &[(0, 1, i32::MAX)]);
    let (replicas, sessions) = (&node.replicas, &node.sessions);
    let sent = fetch::handle(replicas, sessions, node.leaders(), 12, fetch, |_, _| None).await;
    let slices: Vec<_> = sent.slices.iter().map(|it| (it.len(), it.is_in_memory())).collect();
    assert_eq!(slices, [(batch(30_000).len(), false)]);
}

#[tokio::test]
async fn a_read_after_a_start_needs_no_verification_of_its_segment() {
    let node = leader("10000000", vec![batch(10_000), batch(1), batch(1)]).after_stop();
    // No housekeeping runs, so the fetch would wait in vain.
    assert_eq!(consume(&node, 10_001, i32::MAX).await, [(10_001, 1)]);
    let unverified = partition(&node).with_log(|log, _| log.unverified_for(0, false));
    assert_eq!(unverified, Some(Some(0)));
}

/// Returns a leader whose first read needs the verification of a large segment.
fn unverified_leader() -> Node {
    leader("10000000", vec![emptied(&batch(1)), batch(1), batch(10_000)]).after_stop()
}

/// Returns a Fetch of the first record of "r" that wants its response at once.
fn impatient() -> FetchRequest {
    FetchRequest { min_bytes: 0, max_wait_ms: 0, ..request("r", &[(0, 0, 1)]) }
}

#[tokio::test]
async fn a_fetch_waits_for_the_verification_of_a_segment() {
    let node = unverified_leader();
    let mut waiting = pin!(node.fetch(impatient()));
    assert!(is_pending(&mut waiting).await);
    node.replicas.start_housekeeping();
    assert_eq!(found(&soon(waiting).await.responses[0].partitions[0]), [(1, LEADER_EPOCH, 1)]);
    node.replicas.close();
}

#[tokio::test(start_paused = true)]
async fn a_verification_that_does_not_end_is_an_error_unless_the_response_has_other_records() {
    let node = unverified_leader();
    node.produce("t", batch(1)).await;
    let alone = node.fetch(impatient()).await;
    assert_eq!(alone.responses[0].partitions[0].error_code, ErrorCode::NOT_LEADER_OR_FOLLOWER.0);

    let mut both = impatient();
    both.topics.extend(request("t", &[(0, 0, 1000)]).topics);
    let response = node.fetch(both).await;
    let counts = response.responses.iter().map(|topic| found(&topic.partitions[0]).len());
    assert!(counts.eq([0, 1]));
}

#[tokio::test(start_paused = true)]
async fn a_session_gets_the_error_of_a_partition_whose_offsets_are_unchanged() {
    let node = unverified_leader();
    let at_end = FetchRequest { session_epoch: 0, ..request("r", &[(0, 10_002, 1)]) };
    let session_id = node.fetch(at_end).await.session_id;
    let response = node.fetch(FetchRequest { session_id, session_epoch: 1, ..impatient() }).await;
    assert_eq!(response.responses[0].partitions[0].error_code, ErrorCode::NOT_LEADER_OR_FOLLOWER.0);
}

#[tokio::test(start_paused = true)]
async fn a_session_keeps_waiting_for_a_partition_when_another_one_changes() {
    let node = unverified_leader();
    let mut at_end = FetchRequest { session_epoch: 0, ..request("r", &[(0, 10_002, 1)]) };
    at_end.topics.extend(request("t", &[(0, 0, 1000)]).topics);
    let session_id = node.fetch(at_end).await.session_id;
    let mut waiting =
        pin!(node.fetch(FetchRequest { session_id, session_epoch: 1, ..impatient() }));
    assert!(is_pending(&mut waiting).await);
    node.produce("t", batch(1)).await;
    assert!(is_pending(&mut waiting).await);
    assert_eq!(found(&waiting.await.responses[0].partitions[0]).len(), 1);
}

#[tokio::test(start_paused = true)]
async fn no_header_is_sent_in_place_of_pending_records() {
    let mut node = leader("10000000", vec![emptied(&batch(1))]);
    node.config("r", &[("internal.segment.bytes", "100")]);
    node.produce("r", batch(1)).await;
    node.config("r", &[]);
    node.produce("r", batch(10_000)).await;
    node.produce("t", batch(1)).await;
    partition(&node).with_log(|log, _| log.suspect(1));
    let mut both = request("t", &[(0, 0, 1000)]);
    both.topics.extend(request("r", &[(0, 0, 1000)]).topics);
    assert_eq!(found(&node.fetch(both).await.responses[1].partitions[0]), []);
}
