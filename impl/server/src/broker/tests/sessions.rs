//! Fetch sessions from the view of their clients.

use kraftig_log::disk::DiskError;
use kraftig_wire::messages::fetch_request::ForgottenTopic;

use super::*;

/// The response for a partition: its index, error, high watermark and number of record bytes.
pub(super) type Heard = (i32, i16, i64, usize);

pub(super) fn heard(response: &FetchResponse) -> Vec<Heard> {
    let heard = |one: &PartitionData| {
        let records = one.records.as_ref().map_or(0, Bytes::len);
        (one.partition_index, one.error_code, one.high_watermark, records)
    };
    response.responses.iter().flat_map(|topic| topic.partitions.iter().map(heard)).collect()
}

/// A client with one session that identifies topics by id.
struct Client<'a> {
    node: &'a Node,
    id: i32,
    epoch: i32,
}

impl Client<'_> {
    fn request(&mut self, partitions: &[(i32, i64)]) -> FetchRequest {
        let partitions: Vec<_> =
            partitions.iter().map(|(index, offset)| (*index, *offset, i32::MAX)).collect();
        let mut request = request("", &partitions);
        request.topics[0].topic_id = Uuid([1; 16]);
        (request.session_id, request.session_epoch) = (self.id, self.epoch);
        self.epoch += 1;
        request
    }

    async fn send(&mut self, request: FetchRequest) -> FetchResponse {
        let (replicas, sessions) = (&self.node.replicas, &self.node.sessions);
        fetch::handle(replicas, sessions, self.node.leaders(), 13, request, |_, _| None)
            .await
            .response
    }

    async fn fetch(&mut self, partitions: &[(i32, i64)]) -> Vec<Heard> {
        let request = self.request(partitions);
        let response = self.send(request).await;
        assert_eq!((response.error_code, response.session_id), (0, self.id));
        heard(&response)
    }
}

/// Creates a client whose session starts with these partitions.
async fn begin<'a>(node: &'a Node, partitions: &[(i32, i64)]) -> Client<'a> {
    let mut client = Client { node, id: 0, epoch: 0 };
    let request = client.request(partitions);
    client.id = client.send(request).await.session_id;
    assert!(client.id > 0);
    client
}

#[tokio::test]
async fn incremental_responses_contain_only_changes() {
    let node = Node::new();
    let size = batch(1).len();
    let mut client = begin(&node, &[(0, 0), (1, 0)]).await;
    assert_eq!(client.fetch(&[]).await, []);
    node.produce_to(1, batch(1)).await;
    assert_eq!(client.fetch(&[]).await, [(1, 0, 1, size)]);
    assert_eq!(client.fetch(&[]).await, [(1, 0, 1, size)], "it still asks for it");
    assert_eq!(client.fetch(&[(1, 1)]).await, []);
    assert_eq!(client.fetch(&[(1, 2)]).await, [(1, 1, -1, 0)]);
    assert_eq!(client.fetch(&[(1, 1)]).await, [(1, 0, 1, 0)], "the error is over");
    let mut request = client.request(&[(0, 0)]);
    let topic_id = Uuid([1; 16]);
    request.forgotten_topics_data =
        vec![ForgottenTopic { topic_id, partitions: vec![1], ..ForgottenTopic::default() }];
    client.send(request).await;
    node.produce_to(1, batch(1)).await;
    assert_eq!(client.fetch(&[]).await, []);
}

#[tokio::test]
async fn partitions_are_read_in_rotation() {
    let node = Node::new();
    let size = batch(1).len();
    for partition in [0, 1] {
        node.produce_to(partition, batch(1)).await;
    }
    let mut client = begin(&node, &[(0, 0), (1, 0)]).await;
    for partition in [0, 1, 0] {
        let request = FetchRequest { max_bytes: 1, ..client.request(&[]) };
        let with_records: Vec<_> =
            heard(&client.send(request).await).into_iter().filter(|one| one.3 > 0).collect();
        assert_eq!(with_records, [(partition, 0, 1, size)]);
    }
}

#[tokio::test]
async fn a_recreated_topic_has_a_new_identity() {
    let mut node = Node::new();
    let (id, epoch) = {
        let client = begin(&node, &[(0, 0)]).await;
        (client.id, client.epoch)
    };
    node.change(|image| remove(image, "t"));
    let mut client = Client { node: &node, id, epoch };
    assert_eq!(client.fetch(&[]).await, [(0, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION.0, -1, 0)]);
    let epoch = client.epoch;
    node.change(|image| put(image, topic("t", 2, 1)));
    let mut client = Client { node: &node, id, epoch };
    assert_eq!(client.fetch(&[]).await, [(0, ErrorCode::INCONSISTENT_TOPIC_ID.0, -1, 0)]);
}

#[tokio::test]
async fn a_request_ends_the_previous_one_of_its_session() {
    let node = Node::new();
    let mut client = begin(&node, &[(0, 0), (1, 0)]).await;
    let request = FetchRequest { max_wait_ms: i32::MAX, min_bytes: 1, ..client.request(&[]) };
    let fetch =
        fetch::handle(&node.replicas, &node.sessions, node.leaders(), 13, request, |_, _| None);
    let mut fetch = pin!(fetch);
    assert!(is_pending(&mut fetch).await);
    assert_eq!(client.fetch(&[]).await, [], "no lock is held by the fetch that waits");
    node.produce("t", batch(1)).await;
    let response = soon(fetch).await.response;
    let error = ErrorCode::INVALID_FETCH_SESSION_EPOCH.0;
    assert_eq!((response.error_code, response.session_id), (error, client.id));
}

#[tokio::test]
async fn a_waiting_fetch_adds_up_the_records_of_partitions_that_change_one_by_one() {
    let node = Node::new();
    let mut client = begin(&node, &[(0, 0), (1, 0)]).await;
    let size = batch(1).len();
    let min_bytes = 2 * size as i32;
    let request = FetchRequest { max_wait_ms: i32::MAX, min_bytes, ..client.request(&[]) };
    let mut fetch = pin!(client.send(request));
    assert!(is_pending(&mut fetch).await);
    node.produce_to(1, batch(1)).await;
    assert!(is_pending(&mut fetch).await, "there are too few bytes");
    node.produce_to(0, batch(1)).await;
    assert_eq!(heard(&soon(fetch).await), [(0, 0, 1, size), (1, 0, 1, size)]);
}

#[tokio::test]
async fn an_idle_partition_of_a_waiting_fetch_reports_a_failed_disk() {
    let node = Node::new();
    let mut client = begin(&node, &[(0, 0)]).await;
    let request = FetchRequest { max_wait_ms: i32::MAX, ..client.request(&[]) };
    let mut fetch = pin!(client.send(request));
    assert!(is_pending(&mut fetch).await);
    let path = node.directory.path().join("t-1");
    let source = std::io::Error::from_raw_os_error(5);
    node.replicas.fail(&DiskError { action: "write", path, source });
    assert_eq!(heard(&soon(fetch).await), [(0, ErrorCode::KAFKA_STORAGE_ERROR.0, -1, 0)]);
}

#[tokio::test]
async fn a_session_ends() {
    let node = Node::new();
    let first = begin(&node, &[(0, 0)]).await;
    let mut second = begin(&node, &[(0, 0)]).await;
    let mut third = Client { node: &node, id: 0, epoch: 0 };
    assert_eq!(third.fetch(&[(0, 0)]).await.len(), 1, "there is no room for its session");
    // A request with all partitions ends its session.
    let mut last = Client { epoch: -1, ..first };
    let request = last.request(&[(0, 0)]);
    assert_eq!(last.send(request).await.session_id, 0);
    let request = FetchRequest { session_epoch: 1, ..last.request(&[]) };
    let response = last.send(request).await;
    let error = ErrorCode::FETCH_SESSION_ID_NOT_FOUND.0;
    assert_eq!((response.error_code, response.session_id), (error, 0));
    begin(&node, &[(0, 0)]).await;
    assert_eq!(second.fetch(&[]).await, []);
}
