//! Fetches for the other tests.

use std::future::pending;

use super::*;
pub(super) use crate::broker::handlers::fetch::Unreadable;
use crate::broker::handlers::fetch::{self, Fetched, Permissions};

/// Handles a fetch that nothing hurries, and copies its records into the response.
pub(super) async fn handle(
    replicas: &ReplicaManager,
    sessions: &FetchSessions,
    leaders: Leaders<'_>,
    version: i16,
    request: FetchRequest,
    authorize: impl FnOnce(&mut dyn Iterator<Item = &Arc<str>>, bool) -> Unreadable,
) -> Fetched {
    let permissions = Permissions { authorize, admit: |_| true };
    let mut fetched =
        fetch::handle(replicas, sessions, leaders, version, request, permissions, pending()).await;
    let partitions = fetched.response.responses.iter_mut().flat_map(|topic| &mut topic.partitions);
    for (partition, slice) in partitions.filter(|it| it.records.is_none()).zip(&fetched.slices) {
        partition.records = Some(slice.read().unwrap());
    }
    fetched
}

type Authorize = fn(&mut dyn Iterator<Item = &Arc<str>>, bool) -> Unreadable;

fn admitting(is_admitted: bool) -> Permissions<Authorize, impl FnOnce(usize) -> bool> {
    Permissions { authorize: |_, _| None, admit: move |_| is_admitted }
}

#[tokio::test]
async fn a_throttled_fetch_keeps_its_session_and_its_news() {
    let node = Node::new();
    node.produce("t", batch(1)).await;
    let send = async |request, is_admitted| {
        let (replicas, sessions, quota) = (&node.replicas, &node.sessions, admitting(is_admitted));
        let fetched =
            fetch::handle(replicas, sessions, node.leaders(), 12, request, quota, pending()).await;
        (fetched.response.session_id, fetched.response.responses.len(), fetched.slices.len())
    };
    let full = || FetchRequest { session_epoch: 0, ..request("t", &[(0, 1, i32::MAX)]) };
    assert_eq!(send(full(), false).await, (0, 0, 0));
    let (session_id, ..) = send(full(), true).await;
    assert_ne!(session_id, 0);

    node.produce("t", batch(1)).await;
    let next = |session_epoch| FetchRequest { session_id, session_epoch, topics: vec![], ..full() };
    assert_eq!(send(next(1), false).await, (session_id, 0, 0));
    assert_eq!(send(next(2), true).await, (session_id, 1, 1));
}

#[tokio::test(start_paused = true)]
async fn a_hurried_fetch_returns_what_it_has() {
    let node = Node::new();
    node.produce("t", batch(1)).await;
    let request = FetchRequest {
        min_bytes: 1 << 20,
        max_wait_ms: 60_000,
        ..request("t", &[(0, 0, i32::MAX)])
    };
    let (begun, delay) = (tokio::time::Instant::now(), Duration::from_secs(2));
    let (replicas, sessions, hurried) = (&node.replicas, &node.sessions, tokio::time::sleep(delay));
    let all = admitting(true);
    let fetched =
        fetch::handle(replicas, sessions, node.leaders(), 12, request, all, hurried).await;
    assert_eq!((fetched.slices.len(), begun.elapsed()), (1, delay));
}
