//! Fetch (key 1): reads record batches, and waits for more if there are too few.

mod read;
mod response;
mod wait;

use std::pin::pin;
use std::sync::Arc;

use kraftig_host::hash::HashSet;
use kraftig_log::ReadSlice;
use kraftig_spec::fetch_session::Reply;
use kraftig_wire::messages::fetch_request::FetchRequest;
use kraftig_wire::messages::fetch_response::FetchResponse;

use crate::broker::fetch_sessions::{Context, FetchSessions};
use crate::broker::leaders::Leaders;
use crate::storage::{ReplicaManager, TopicRef};
use read::{Check, Replica, conditions};

/// The first version that identifies topics by id.
const TOPIC_ID_VERSION: i16 = 13;

/// The response to a fetch.
#[derive(Debug)]
pub struct Fetched {
    /// The response. A partition whose records are null has the next one of `slices`.
    pub response: FetchResponse,
    /// The records, in the order of their partitions. They are read when they are sent.
    pub slices: Vec<ReadSlice>,
}

impl From<FetchResponse> for Fetched {
    fn from(response: FetchResponse) -> Self {
        Self { response, slices: Vec::new() }
    }
}

/// The topics that a client may not read, or `None` without an authorizer.
pub type Unreadable = Option<HashSet<Arc<str>>>;

/// What the client of a fetch may receive.
pub struct Permissions<A, Q> {
    /// Selects the unreadable topics of the session, and receives whether the client is a follower.
    pub authorize: A,
    /// Returns whether the quotas permit a response with this number of bytes of records.
    pub admit: Q,
}

/// Returns when the response is [due](kraftig_spec::partition::consumer::Contents). When `hurried`
/// completes, the fetch returns what it has.
pub async fn handle(
    replicas: &ReplicaManager,
    sessions: &FetchSessions,
    leaders: Leaders<'_>,
    version: i16,
    request: FetchRequest,
    Permissions { authorize, admit }: Permissions<
        impl FnOnce(&mut dyn Iterator<Item = &Arc<str>>, bool) -> Unreadable,
        impl FnOnce(usize) -> bool,
    >,
    hurried: impl Future<Output = ()>,
) -> Fetched {
    let names = |topic: TopicRef<'_>| replicas.topic_name(topic);
    let replica = Replica::of(version, &request);
    let _in_progress = replica.as_ref().map(|replica| replicas.fetching().begin(replica.id));
    let conditions = conditions(replicas, version, &request, replica.as_ref());
    let context = match sessions.context(&request, version >= TOPIC_ID_VERSION, &names, conditions)
    {
        Ok(context) => context,
        Err(error) => {
            return FetchResponse { error_code: error.0, ..FetchResponse::default() }.into();
        }
    };
    let unreadable = {
        let session = &context.lock().session;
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
    // Created before the first check, so that no change is missed.
    let offline = pin!(replicas.directory_offline());
    let leads_more = pin!(replicas.leads_more());
    let read = fetch.read_in_turn(Check::First).await;
    let found = if read.due.is_zero() {
        read.found
    } else {
        fetch.wait(read, offline, leads_more, pin!(hurried)).await
    };
    let slices = found.iter().filter_map(|read| read.outcome.as_ref().ok()?.slice.as_ref());
    let is_throttled = !admit(slices.map(ReadSlice::len).sum());
    match Reply::of(fetch.context.is_incremental(), is_throttled) {
        Reply::Results => fetch.response(found),
        Reply::OnlySession => fetch.response(Vec::new()),
        Reply::Nothing => FetchResponse::default().into(),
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
