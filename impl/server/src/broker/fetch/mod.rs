//! Fetch (key 1): reads record batches, and waits for more if there are too few.

mod read;
mod response;

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use kraftig_host::clock::Instant;
use kraftig_host::hash::HashSet;
use kraftig_log::ReadSlice;
use kraftig_wire::messages::fetch_request::FetchRequest;
use kraftig_wire::messages::fetch_response::FetchResponse;
use tokio::sync::Notify;
use tokio::time::sleep_until;

use super::fetch_sessions::{Context, FetchSessions};
use super::leaders::Leaders;
use crate::storage::{Partition, ReplicaManager, TopicRef};
use read::Replica;

/// The first version that identifies topics by id.
const TOPIC_ID_VERSION: i16 = 13;
/// Minimum duration of a check of all partitions that is followed by a pause.
const LONG_CHECK: Duration = Duration::from_millis(1);
/// The duration of the pause, as a multiple of the duration of the check.
const PAUSE_FACTOR: u32 = 9;
/// Delay before a waiting follower receives changes other than records: a new high watermark, which
/// the next records may include, or new partitions to fetch, which may not have reached its
/// metadata yet.
const FOLLOWER_UPDATE_DELAY: Duration = Duration::from_millis(10);
/// Maximum wait of a follower whose metadata may not have all partitions to fetch yet.
const MAX_FOLLOWER_WAIT: Duration = Duration::from_millis(50);

/// The response to a fetch.
#[derive(Debug)]
pub struct Fetched {
    /// The response. A partition whose records are null has the next one of `slices`.
    pub response: FetchResponse,
    /// Records that are sent from their files, in the order of their partitions.
    pub slices: Vec<ReadSlice>,
}

impl From<FetchResponse> for Fetched {
    fn from(response: FetchResponse) -> Self {
        Self { response, slices: Vec::new() }
    }
}

/// The topics that a client may not read, or `None` without an authorizer.
pub type Unreadable = Option<HashSet<Arc<str>>>;

/// Returns when there are enough bytes, after an error, or after the client's timeout. `authorize`
/// selects the unreadable topics of the session, and receives whether the client is a follower.
pub async fn handle(
    replicas: &ReplicaManager,
    sessions: &FetchSessions,
    leaders: Leaders<'_>,
    version: i16,
    request: FetchRequest,
    authorize: impl FnOnce(&mut dyn Iterator<Item = &Arc<str>>, bool) -> Unreadable,
) -> Fetched {
    let names = |topic: TopicRef<'_>| replicas.topic_name(topic);
    let context = match sessions.context(&request, version >= TOPIC_ID_VERSION, &names) {
        Ok(context) => context,
        Err(error) => {
            return FetchResponse { error_code: error.0, ..FetchResponse::default() }.into();
        }
    };
    let replica = Replica::of(version, &request);
    let unreadable = {
        let session = context.lock();
        authorize(&mut session.topics().filter_map(|topic| topic.name.as_ref()), replica.is_some())
    };
    let fetch = Fetch {
        replicas,
        sessions,
        leaders,
        version,
        request: &request,
        context,
        replica,
        unreadable,
    };
    let mut deadline = Instant::now()
        + Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or_default());
    if fetch.replica.is_some() && replicas.has_recent_leaderships() {
        deadline = deadline.min(Instant::now() + MAX_FOLLOWER_WAIT);
    }
    let mut waiter: Option<Waiter> = None;
    let mut is_woken = false;
    let mut skipped = Vec::new();
    // Created once for the whole fetch: a notification may arrive together with another change that
    // is handled first.
    let mut leads_more = pin!(replicas.leads_more());
    let mut may_lead_more = fetch.replica.is_some();
    loop {
        // Created before the check, so that no change is missed.
        let offline = replicas.directory_offline();
        let began = Instant::now();
        let mut read = fetch.read(waiter.is_none(), &mut skipped);
        let changed = waiter.as_ref().is_some_and(|waiter| !waiter.waits_for(&read.partitions));
        if read.enough || changed || Instant::now() >= deadline {
            return fetch.response(read.found);
        }
        let Some(waiter) = &waiter else {
            let partitions = std::mem::take(&mut read.partitions);
            waiter = Some(Waiter::new(partitions, fetch.replica.is_some()));
            continue;
        };
        if read.has_news {
            deadline = deadline.min(Instant::now() + FOLLOWER_UPDATE_DELAY);
        }
        let next_check = deadline.min(read.withheld.map_or(deadline, |wait| Instant::now() + wait));
        // The result may be large, and is read again after the wait.
        drop(read);
        let took = began.elapsed();
        if is_woken && took >= LONG_CHECK && request.min_bytes > 1 {
            // Some records have arrived, but not enough. With thousands of partitions, a check
            // after each append would occupy a processor. A fetch with `min_bytes` of 1 does not
            // pause.
            sleep_until(deadline.min(Instant::now() + PAUSE_FACTOR * took)).await;
        }
        tokio::select! {
            () = waiter.signal.notified() => {}
            () = offline => {}
            () = &mut leads_more, if may_lead_more => {
                may_lead_more = false;
                deadline = deadline.min(Instant::now() + FOLLOWER_UPDATE_DELAY);
            }
            () = sleep_until(next_check) => {}
        }
        is_woken = true;
    }
}

/// A fetch that is subscribed to its partitions.
struct Waiter {
    signal: Arc<Notify>,
    partitions: Vec<Arc<Partition>>,
    is_replica: bool,
}

impl Waiter {
    fn new(partitions: Vec<Arc<Partition>>, is_replica: bool) -> Self {
        let signal = Arc::new(Notify::new());
        for partition in &partitions {
            partition.subscribe(&signal, is_replica);
        }
        Self { signal, partitions, is_replica }
    }

    /// Whether it is subscribed to these partitions. One may have been deleted and recreated with
    /// the same name.
    fn waits_for(&self, partitions: &[Arc<Partition>]) -> bool {
        self.partitions.len() == partitions.len()
            && self.partitions.iter().zip(partitions).all(|(one, other)| Arc::ptr_eq(one, other))
    }
}

impl Drop for Waiter {
    fn drop(&mut self) {
        for partition in &self.partitions {
            partition.unsubscribe(&self.signal, self.is_replica);
        }
    }
}

struct Fetch<'a> {
    replicas: &'a ReplicaManager,
    sessions: &'a FetchSessions,
    leaders: Leaders<'a>,
    version: i16,
    request: &'a FetchRequest,
    context: Context,
    replica: Option<Replica<'a>>,
    unreadable: Unreadable,
}
