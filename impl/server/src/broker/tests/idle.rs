//! Partitions that the fetches of a session skip.

use std::sync::OnceLock;
use std::task::{Context, Wake, Waker};

use kraftig_spec::partition::Altered;
use kraftig_spec::types::Epoch;
use kraftig_wire::messages::fetch_request::{ForgottenTopic, ReplicaState};
use tokio::time::advance;

use super::sessions::{Heard, heard};
use super::*;
use crate::storage::{Count, Partition};

const TOPIC: Uuid = Uuid([1; 16]);
const FOLLOWER: NodeId = NodeId(2);
/// Two thirds of `replica.lag.time.max.ms`.
const PAUSE: Duration = Duration::from_secs(20);

/// A client with a session for both partitions of "t".
struct Client {
    /// The next request, without its partitions.
    next: FetchRequest,
    unreadable: fetch::Unreadable,
}

impl Client {
    /// Starts a session, and fetches until both empty partitions are idle.
    async fn start(node: &Node, replica_id: i32) -> Self {
        let next = FetchRequest {
            replica_state: ReplicaState { replica_id, replica_epoch: 0 },
            session_epoch: 0,
            topics: Vec::new(),
            ..request("", &[])
        };
        let mut client = Self { next, unreadable: None };
        client.fetch(node, &[(0, 0), (1, 0)]).await;
        assert_eq!(client.fetch(node, &[]).await, []);
        client
    }

    async fn fetch(&mut self, node: &Node, offsets: &[(i32, i64)]) -> Vec<Heard> {
        let mut request = self.next.clone();
        request.topics.extend(offsets.iter().map(|&(partition, fetch_offset)| {
            let partitions = vec![FetchPartition {
                partition,
                fetch_offset,
                log_start_offset: 0,
                partition_max_bytes: i32::MAX,
                ..FetchPartition::default()
            }];
            FetchTopic { topic_id: TOPIC, partitions, ..FetchTopic::default() }
        }));
        let (replicas, sessions, unreadable) =
            (&node.replicas, &node.sessions, self.unreadable.clone());
        let fetch =
            fetch::handle(replicas, sessions, node.leaders(), 17, request, |_, _| unreadable);
        let response = fetch.await.response;
        assert_eq!(response.error_code, 0);
        self.next.session_id = response.session_id;
        self.next.session_epoch += 1;
        heard(&response)
    }

    async fn forget(&mut self, node: &Node, partition: i32) {
        let partitions = vec![partition];
        self.next.forgotten_topics_data =
            vec![ForgottenTopic { topic_id: TOPIC, partitions, ..ForgottenTopic::default() }];
        self.fetch(node, &[]).await;
        self.next.forgotten_topics_data.clear();
    }

    /// Fetches for longer than a follower may lag.
    async fn keep_fetching(&mut self, node: &Node) {
        for _ in 0..2 {
            advance(PAUSE).await;
            self.fetch(node, &[]).await;
        }
    }
}

fn first(node: &Node) -> Arc<Partition> {
    node.replicas.find(TopicRef::Name("t"), 0).unwrap()
}

fn counted_fetches(node: &Node) -> u64 {
    first(node).traffic.counts()[Count::FetchRequests as usize]
}

fn change_partitions(node: &mut Node, change: impl Fn(&mut controller::Partition)) {
    node.change(|image| {
        let topic = Arc::make_mut(image.topics.get_mut(&TopicId(TOPIC)).unwrap());
        for index in [0, 1] {
            let partition = Arc::make_mut(topic.partitions.get_mut(&index).unwrap());
            partition.partition_epoch += 1;
            change(partition);
        }
    });
}

/// Returns a leader whose checks have paused, and its idle follower.
async fn replicated() -> (Node, Client) {
    let mut node = Node::new();
    node.change(|image| put_broker(image, FOLLOWER.0));
    change_partitions(&mut node, |partition| {
        partition.replicas.push(FOLLOWER);
        partition.isr.push(FOLLOWER);
    });
    let follower = Client::start(&node, FOLLOWER.0).await;
    assert_eq!(requested_isr(&node), None);
    (node, follower)
}

/// Checks the lag, and returns the size of the ISR that the first partition requests.
fn requested_isr(node: &Node) -> Option<usize> {
    node.replicas.drop_lagging();
    first(node).isr_request(0).map(|request| request.isr.len())
}

#[tokio::test]
async fn an_idle_partition_is_not_read_and_counts_each_fetch() {
    for replica_id in [-1, FOLLOWER.0] {
        let (node, follower) = replicated().await;
        let mut client = if replica_id < 0 { Client::start(&node, -1).await } else { follower };
        let before = counted_fetches(&node);
        for _ in 0..5 {
            client.fetch(&node, &[(1, 0)]).await;
        }
        assert_eq!(counted_fetches(&node), before);
        node.sessions.count_skipped();
        assert_eq!(counted_fetches(&node), before + 4, "the last request may not have ended");
        client.fetch(&node, &[(0, 0)]).await;
        assert_eq!(counted_fetches(&node), before + 6);
        client.fetch(&node, &[]).await;
        client.forget(&node, 0).await;
        node.sessions.end(client.next.session_id);
        assert_eq!(counted_fetches(&node), before + 7);
    }
}

#[tokio::test]
async fn a_subscription_ends_with_a_change_or_with_its_session() {
    let node = Node::new();
    let (_abandoned, ended) = (Client::start(&node, -1).await, Client::start(&node, -1).await);
    assert_eq!(first(&node).waiting(), 2);
    node.sessions.end(ended.next.session_id);
    assert_eq!(first(&node).waiting(), 1);
    node.produce_to(0, batch(1)).await;
    assert_eq!(first(&node).waiting(), 0);
}

#[tokio::test]
async fn a_partition_wakes_a_fetch_each_time_and_after_it_was_forgotten() {
    let node = Node::new();
    let mut client = Client::start(&node, -1).await;
    for offset in 0..4 {
        if offset >= 2 {
            client.fetch(&node, &[(0, offset)]).await;
            client.forget(&node, 0).await;
        }
        client.fetch(&node, &[(0, offset)]).await;
        assert_eq!(client.fetch(&node, &[]).await, []);
        client.next.max_wait_ms = i32::MAX;
        {
            let mut fetch = pin!(client.fetch(&node, &[]));
            assert!(is_pending(&mut fetch).await);
            node.produce_to(0, batch(1)).await;
            assert_eq!(soon(fetch).await, [(0, 0, offset + 1, batch(1).len())]);
        }
        client.next.max_wait_ms = 0;
    }
}

/// Notes the changes of a partition at the moment at which another thread could run the woken task.
struct ChangesAtWake(Arc<Partition>, OnceLock<u32>);

impl Wake for ChangesAtWake {
    fn wake(self: Arc<Self>) {
        self.1.get_or_init(|| self.0.changes());
    }
}

#[tokio::test]
async fn sessions_are_notified_of_a_commit_before_its_producer() {
    let (node, mut follower) = replicated().await;
    let noted = Arc::new(ChangesAtWake(first(&node), OnceLock::new()));
    let mut produce = pin!(node.produce_to(0, batch(1)));
    let waker = Waker::from(noted.clone());
    assert!(produce.as_mut().poll(&mut Context::from_waker(&waker)).is_pending());
    follower.fetch(&node, &[]).await;
    let before = first(&node).changes();
    follower.fetch(&node, &[(0, 1)]).await;
    assert_eq!(noted.1.get(), Some(&(before + 1)));
}

#[tokio::test]
async fn records_that_do_not_fit_into_a_response_follow_later() {
    let node = Node::new();
    let (mut client, size) = (Client::start(&node, -1).await, batch(1).len());
    client.next.max_bytes = 1;
    for partition in [0, 1] {
        node.produce_to(partition, batch(1)).await;
        node.produce_to(partition, batch(1)).await;
    }
    assert_eq!(client.fetch(&node, &[]).await, [(0, 0, 2, size), (1, 0, 2, 0)]);
    assert_eq!(client.fetch(&node, &[(0, 1)]).await, [(1, 0, 2, size)]);
    assert_eq!(client.fetch(&node, &[(1, 2)]).await, [(0, 0, 2, size)]);
}

#[tokio::test]
async fn an_idle_partition_reports_errors_that_begin_between_two_fetches() {
    type Cause = fn(&mut Node, &mut Client);
    let causes: [(ErrorCode, Cause); 4] = [
        (ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, |node, _| node.change(|image| remove(image, "t"))),
        (ErrorCode::NOT_LEADER_OR_FOLLOWER, |node, _| {
            change_partitions(node, |it| (it.leader, it.leader_epoch) = (None, LEADER_EPOCH + 1));
        }),
        (ErrorCode::KAFKA_STORAGE_ERROR, |node, _| {
            first(node).directory.fail(&std::io::Error::from_raw_os_error(5));
        }),
        (ErrorCode::TOPIC_AUTHORIZATION_FAILED, |_, client| {
            client.unreadable = Some([Arc::from("t")].into_iter().collect());
        }),
    ];
    for (ErrorCode(error), cause) in causes {
        let mut node = Node::new();
        let mut client = Client::start(&node, -1).await;
        cause(&mut node, &mut client);
        for _ in 0..2 {
            assert_eq!(client.fetch(&node, &[]).await, [(0, error, -1, 0), (1, error, -1, 0)]);
        }
    }
}

#[tokio::test]
async fn an_idle_consumer_is_redirected_when_its_rack_gets_a_replica() {
    let (mut node, _follower) = replicated().await;
    let mut client = Client::start(&node, -1).await;
    client.next.rack_id = "near".into();
    assert_eq!(client.fetch(&node, &[]).await, []);
    node.change(|image| {
        Arc::make_mut(image.brokers.get_mut(&FOLLOWER).unwrap()).rack = Some("near".to_owned());
    });
    assert_eq!(client.fetch(&node, &[]).await.len(), 2);
}

#[tokio::test(start_paused = true)]
async fn an_idle_follower_is_caught_up_until_the_next_record() {
    let (node, mut follower) = replicated().await;
    follower.keep_fetching(&node).await;
    assert_eq!(first(&node).dependencies().unwrap().followers, [(FOLLOWER, 0)]);
    node.send("t", 1, batch(1)).await;
    assert_eq!(requested_isr(&node), None);
    // It receives the record, and never acknowledges it.
    for requested in [None, Some(1)] {
        advance(PAUSE).await;
        assert_eq!(follower.fetch(&node, &[]).await, [(0, 0, 0, batch(1).len())]);
        assert_eq!(requested_isr(&node), requested);
    }
}

#[tokio::test(start_paused = true)]
async fn a_dead_follower_leaves_after_the_next_record() {
    let (node, _follower) = replicated().await;
    advance(PAUSE).await;
    node.send("t", 1, batch(1)).await;
    assert_eq!(requested_isr(&node), None);
    advance(PAUSE).await;
    assert_eq!(requested_isr(&node), Some(1));
}

#[tokio::test(start_paused = true)]
async fn fetches_do_not_count_for_a_partition_that_they_cannot_get() {
    for is_forgotten in [true, false] {
        let (node, mut follower) = replicated().await;
        if is_forgotten {
            follower.forget(&node, 0).await;
        } else {
            follower.unreadable = Some([Arc::from("t")].into_iter().collect());
        }
        follower.keep_fetching(&node).await;
        node.send("t", 1, batch(1)).await;
        assert_eq!(requested_isr(&node), Some(1));
    }
}

#[tokio::test]
async fn an_idle_follower_joins_the_isr_again() {
    let (mut node, mut follower) = replicated().await;
    node.change(|image| Arc::make_mut(image.brokers.get_mut(&FOLLOWER).unwrap()).fenced = true);
    change_partitions(&mut node, |partition| partition.isr = vec![NODE]);
    follower.fetch(&node, &[]).await;
    assert_eq!(requested_isr(&node), None);
    node.change(|image| put_broker(image, FOLLOWER.0));
    follower.fetch(&node, &[]).await;
    assert_eq!(requested_isr(&node), Some(2));
}

#[tokio::test(start_paused = true)]
async fn a_late_fetch_of_a_former_session_does_not_leave_a_follower_behind() {
    let (node, mut former) = replicated().await;
    let mut follower = Client::start(&node, FOLLOWER.0).await;
    node.send("t", 1, batch(1)).await;
    follower.fetch(&node, &[(0, 1)]).await;
    assert_eq!(follower.fetch(&node, &[]).await, []);
    former.fetch(&node, &[]).await;
    follower.keep_fetching(&node).await;
    assert_eq!(requested_isr(&node), None);
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_catches_up_during_its_removal_joins_with_its_next_fetch() {
    let (node, mut follower) = replicated().await;
    node.send("t", 1, batch(1)).await;
    advance(2 * PAUSE).await;
    assert_eq!(requested_isr(&node), Some(1));
    follower.fetch(&node, &[(0, 1)]).await;
    follower.fetch(&node, &[]).await;
    follower.next.max_wait_ms = 500;
    {
        let mut fetch = pin!(follower.fetch(&node, &[]));
        assert!(is_pending(&mut fetch).await);
        let (leader_epoch, isr) = (Epoch(LEADER_EPOCH), vec![NODE]);
        first(&node).handle_isr_response(Ok(Altered { leader_epoch, partition_epoch: 2, isr }));
        assert_eq!((fetch.await, requested_isr(&node)), (vec![], None));
    }
    follower.fetch(&node, &[]).await;
    assert_eq!(requested_isr(&node), Some(2));
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_never_fetches_from_a_new_leader_leaves() {
    let (mut node, _follower) = replicated().await;
    change_partitions(&mut node, |partition| partition.leader_epoch += 1);
    for requested in [None, Some(1)] {
        advance(PAUSE).await;
        assert_eq!(requested_isr(&node), requested);
    }
}
