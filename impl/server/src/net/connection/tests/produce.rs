//! Produce requests, which overlap.

use super::*;
use crate::net::responses::{MAX_BYTES, MAX_RESPONSES};

const PRODUCE: i16 = ProduceRequest::KEY;
/// The request with this id closes the connection.
const FAILING: u8 = 100;
/// The request with this id pauses the connection for `PAUSE`. Its response is complete at once.
const THROTTLED: u8 = 101;
const PAUSE: Duration = Duration::from_millis(100);
/// Like `THROTTLED`, but the pause outlasts the test.
const SUSPENDED: u8 = 102;
/// The response to the request with this id needs as much memory as all responses may.
const LARGE: u8 = 0;

/// Appends all requests that have arrived. A response waits for a permit of its number.
pub(super) async fn append<'a>(
    service: &'a Echo,
    context: &RequestContext,
    first: Bytes,
    mut following: Following<'_>,
    responses: &mut Responses<'a>,
) -> Result<(), RequestError> {
    let mut groups = service.groups.lock().await;
    groups.push(Vec::new());
    let mut next = Some(first);
    while let Some(frame) = next {
        let id = frame[2];
        if id == FAILING {
            return Err(RequestError::Unacknowledged);
        }
        groups.last_mut().unwrap().push(id);
        service.begun.lock().await.push(id);
        if id == THROTTLED || id == SUSPENDED {
            context.connection.pause(if id == THROTTLED { PAUSE } else { Duration::from_hours(1) });
            responses.push(BytesMut::from(&[id][..]));
            break;
        }
        let response = async move {
            service.permits[usize::from(id)].acquire().await.unwrap().forget();
            Ok(BytesMut::from(&[id][..]))
        };
        responses.push_pending(Box::pin(response), if id == LARGE { MAX_BYTES } else { 1 });
        next = following.next_if(|frame| frame.starts_with(&PRODUCE.to_be_bytes()));
    }
    Ok(())
}

async fn produce(ids: &[u8]) -> (TcpStream, Arc<Echo>, JoinHandle<()>) {
    let requests: Vec<_> = ids.iter().map(|id| (PRODUCE, *id)).collect();
    send(&limits(8, 8 << 20, &[]), &frames(&requests)).await
}

/// Returns a Produce request of this size.
fn sized(id: u8, size: u32) -> Vec<u8> {
    let mut frame = [&size.to_be_bytes()[..], &[0, 0, id]].concat();
    frame.resize(4 + size as usize, 0);
    frame
}

/// Waits until `count` requests have begun, and lets the connection run until it waits. Returns
/// those that have begun.
async fn begun(service: &Echo, count: usize) -> Vec<u8> {
    while service.begun.lock().await.len() < count {
        yield_now().await;
    }
    for _ in 0..20 {
        yield_now().await;
    }
    service.begun.lock().await.clone()
}

/// Completes the response to a request, and receives it.
async fn complete(client: &mut TcpStream, service: &Echo, id: u8) {
    service.permits[usize::from(id)].add_permits(1);
    assert_eq!(client.read_u8().await.unwrap(), id);
}

#[tokio::test]
async fn requests_are_appended_while_earlier_ones_wait() {
    let (mut client, service, _) = produce(&[1, 2]).await;
    begun(&service, 2).await;
    client.write_all(&frames(&[(PRODUCE, 3)])).await.unwrap();
    begun(&service, 3).await;
    assert_eq!(*service.groups.lock().await, [vec![1, 2], vec![3]]);
    service.permits[3].add_permits(1);
    complete(&mut client, &service, 1).await;
    service.permits[2].add_permits(1);
    let mut responses = [0; 3];
    assert_eq!(client.read(&mut responses).await.unwrap(), 2, "they are sent together");
    assert_eq!(responses, [2, 3, 0]);
}

#[tokio::test]
async fn other_requests_wait_for_the_responses_before_them() {
    for key in [OVERLAPPING, OTHER, WAITING] {
        let (mut client, service, _) = ask_for([(PRODUCE, 1), (key, 2), (PRODUCE, 3)]).await;
        for id in [1, 2, 3] {
            assert_eq!(begun(&service, id.into()).await.last(), Some(&id), "API {key}");
            complete(&mut client, &service, id).await;
        }
    }
}

#[tokio::test]
async fn the_number_of_pending_responses_is_limited() {
    let (mut client, service, _) = produce(&[1; MAX_RESPONSES + 5]).await;
    assert_eq!(begun(&service, MAX_RESPONSES).await.len(), MAX_RESPONSES);
    complete(&mut client, &service, 1).await;
    assert_eq!(begun(&service, MAX_RESPONSES + 1).await.len(), MAX_RESPONSES + 1);
}

#[tokio::test]
async fn the_memory_of_pending_responses_is_limited() {
    let (mut client, service, _) = produce(&[LARGE]).await;
    begun(&service, 1).await;
    client.write_all(&frames(&[(PRODUCE, 1)])).await.unwrap();
    assert_eq!(begun(&service, 1).await, [LARGE]);
    complete(&mut client, &service, LARGE).await;
    complete(&mut client, &service, 1).await;
}

#[tokio::test]
async fn a_connection_is_closed_after_its_pending_responses() {
    let invalid_size = (-1_i32).to_be_bytes().to_vec();
    for closing in [frames(&[(PRODUCE, FAILING)]), invalid_size] {
        let requests = [frames(&[(PRODUCE, 1)]), closing, frames(&[(PRODUCE, 2)])].concat();
        let (mut client, service, connection) = send(&limits(8, 8 << 20, &[]), &requests).await;
        begun(&service, 1).await;
        complete(&mut client, &service, 1).await;
        connection.await.unwrap();
        assert_eq!(*service.begun.lock().await, [1]);
    }
}

#[tokio::test]
async fn a_producer_that_stops_sending_receives_all_responses() {
    let (mut client, service, connection) = produce(&[1, 2]).await;
    client.shutdown().await.unwrap();
    begun(&service, 2).await;
    complete(&mut client, &service, 1).await;
    complete(&mut client, &service, 2).await;
    connection.await.unwrap();
}

#[tokio::test]
async fn responses_are_sent_while_a_request_is_incomplete() {
    let request = sized(2, 100_000);
    for sent in [3, 50_000] {
        let (mut client, service, _) = produce(&[1]).await;
        client.write_all(&request[..sent]).await.unwrap();
        begun(&service, 1).await;
        complete(&mut client, &service, 1).await;
        client.write_all(&request[sent..]).await.unwrap();
        complete(&mut client, &service, 2).await;
    }
}

#[tokio::test]
async fn responses_are_sent_while_a_request_lacks_memory() {
    let limits = limits(8, 1 << 20, &[]);
    let other = admit(&limits, 2).await.expect("a slot");
    other.hold(1 << 20).await.unwrap();
    other.works();
    let requests = [sized(1, 3), sized(2, 50_000)].concat();
    let (mut client, service, _) = send(&limits, &requests).await;
    complete(&mut client, &service, 1).await;
    assert_eq!(begun(&service, 1).await, [1]);
    drop(other);
    complete(&mut client, &service, 2).await;
}

#[tokio::test]
async fn a_pause_follows_the_pending_responses() {
    let (mut client, service, _) = produce(&[1, THROTTLED, 2]).await;
    assert_eq!(begun(&service, 2).await, [1, THROTTLED]);
    let began = Instant::now();
    complete(&mut client, &service, 1).await;
    assert_eq!(client.read_u8().await.unwrap(), THROTTLED);
    complete(&mut client, &service, 2).await;
    assert!(began.elapsed() >= PAUSE);
}

#[tokio::test]
async fn a_pause_delays_no_pending_response() {
    let (mut client, service, _) = produce(&[1, SUSPENDED]).await;
    begun(&service, 2).await;
    let responses = async {
        complete(&mut client, &service, 1).await;
        assert_eq!(client.read_u8().await.unwrap(), SUSPENDED);
    };
    timeout(Duration::from_mins(1), responses).await.expect("responses before the pause");
}

#[tokio::test]
async fn a_pending_response_holds_no_memory_of_its_request() {
    let limits = limits(8, 8 << 20, &[]);
    let (mut client, service, _) = send(&limits, &sized(1, 100_000)).await;
    begun(&service, 1).await;
    assert_eq!(limits.pool(0).held(), 0);
    assert!(limits.pool(0).buffers.take(100_000).is_some(), "others can use its buffer");
    complete(&mut client, &service, 1).await;
}

#[tokio::test]
async fn a_connection_with_pending_responses_is_not_idle() {
    let limits = limits(8, 8 << 20, &[("connections.max.idle.ms", "101")]);
    let (mut client, service, connection) = send(&limits, &frames(&[(PRODUCE, 1); 2])).await;
    for _ in 0..2 {
        begun(&service, 2).await;
        sleep(Duration::from_millis(150)).await;
        assert_eq!(limits.usage().active_requests, 1, "it cannot be displaced");
        complete(&mut client, &service, 1).await;
    }
    connection.await.unwrap();
}

#[tokio::test]
async fn a_client_that_stalls_within_a_request_receives_the_earlier_responses() {
    let limits = limits(8, 8 << 20, &[("connections.max.idle.ms", "101")]);
    let requests = [&sized(1, 3), &sized(2, 100_000)[..50]].concat();
    let (mut client, service, connection) = send(&limits, &requests).await;
    begun(&service, 1).await;
    sleep(Duration::from_millis(150)).await;
    complete(&mut client, &service, 1).await;
    connection.await.unwrap();
}
