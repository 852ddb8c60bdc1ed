//! Fetch sessions (KIP-227): a client sends its partitions once. Later requests and responses
//! contain only changes.

mod cache;
mod session;
mod watch;

use std::sync::{Arc, Mutex, MutexGuard};

use kraftig_host::clock::Instant;
use kraftig_host::random;
use kraftig_host::sync::lock;
use kraftig_wire::ErrorCode;
use kraftig_wire::messages::fetch_request::FetchRequest;

use cache::Cache;
pub(crate) use session::{CachedPartition, Names, Offsets, Session, Topic};
pub(crate) use watch::{Conditions, Watch};

/// Maximum number of partitions and topics in all sessions: a thousand sessions with 10,000 each.
/// With their subscriptions, they use up to 1 GB.
const MAX_PARTITIONS: usize = 10_000_000;

/// The session epoch of a request with all partitions that starts a session.
const INITIAL_EPOCH: i32 = 0;
const FINAL_EPOCH: i32 = -1;

/// The fetch sessions of a broker.
#[derive(Debug)]
pub struct FetchSessions {
    started: Instant,
    /// Held only briefly. No session is locked meanwhile, or dropped, which visits its partitions.
    cache: Mutex<Cache<Arc<Mutex<State>>>>,
}

/// The state of a session.
#[derive(Debug)]
pub(crate) struct State {
    pub(crate) session: Session,
    pub(crate) watch: Watch,
}

/// The session of a request.
#[derive(Debug)]
pub(crate) struct Context {
    state: Arc<Mutex<State>>,
    kind: Kind,
}

#[derive(Clone, Copy, Debug)]
enum Kind {
    /// The request has no session.
    Sessionless,
    /// The request starts a session if the cache accepts one.
    Full,
    /// The request continues a session. `next_epoch` is the epoch of the session until another
    /// request arrives.
    Incremental { id: i32, next_epoch: i32 },
}

impl FetchSessions {
    /// Creates a cache of `max.incremental.fetch.session.cache.slots` sessions.
    pub fn new(slots: usize) -> Self {
        Self { started: Instant::now(), cache: Mutex::new(Cache::new(slots, MAX_PARTITIONS)) }
    }

    /// Returns the session of a request, or the error if it is unknown.
    pub(crate) fn context(
        &self,
        request: &FetchRequest,
        by_id: bool,
        names: Names<'_>,
        conditions: Conditions,
    ) -> Result<Context, ErrorCode> {
        let (id, epoch) = (request.session_id, request.session_epoch);
        let stand_alone = |kind| {
            let session = Session::new(by_id, &request.topics, names);
            let watch = Watch::new(session.places(), conditions);
            Context { state: Arc::new(Mutex::new(State { session, watch })), kind }
        };
        if epoch == INITIAL_EPOCH || epoch == FINAL_EPOCH {
            if id != 0 {
                self.end(id);
            }
            let kind = if epoch == INITIAL_EPOCH { Kind::Full } else { Kind::Sessionless };
            return Ok(stand_alone(kind));
        }
        let kept = lock(&self.cache).get(id).cloned();
        let state = kept.ok_or(ErrorCode::FETCH_SESSION_ID_NOT_FOUND)?;
        let (size, next_epoch) = {
            let State { session, watch } = &mut *lock(&state);
            let forgotten = &request.forgotten_topics_data;
            let update = session.resume(epoch, by_id, &request.topics, forgotten, names)?;
            watch.resume(update, session.places());
            (session.size(), session.epoch())
        };
        if size.partitions == 0 {
            self.end(id);
            return Ok(stand_alone(Kind::Sessionless));
        }
        if !lock(&self.cache).touch(id, size, self.now()) {
            return Err(ErrorCode::FETCH_SESSION_ID_NOT_FOUND);
        }
        Ok(Context { state, kind: Kind::Incremental { id, next_epoch } })
    }

    /// Returns the session id for the response, or 0.
    pub(crate) fn answered(&self, context: &Context, of_replica: bool) -> i32 {
        match context.kind {
            Kind::Sessionless => 0,
            Kind::Incremental { id, .. } => id,
            Kind::Full => {
                let size = context.lock().session.size();
                let session = context.state.clone();
                let now = self.now();
                let mut cache = lock(&self.cache);
                let kept = cache.insert(session, size, of_replica, now, random_numbers());
                let _evicted = std::mem::take(&mut cache.evicted);
                drop(cache);
                kept.unwrap_or(0)
            }
        }
    }

    /// Ends a session.
    pub(crate) fn end(&self, id: i32) {
        let _ended = lock(&self.cache).remove(id);
    }

    /// Brings the metrics of the idle partitions up to date, except for sessions that are locked:
    /// they may wait for a disk.
    pub(crate) fn count_skipped(&self) {
        let all: Vec<_> = lock(&self.cache).all().cloned().collect();
        for mut state in all.iter().filter_map(|state| state.try_lock().ok()) {
            state.watch.count_skipped();
        }
    }

    fn now(&self) -> i64 {
        self.started.elapsed().as_millis() as i64
    }
}

impl Context {
    /// Locks the session. Must not be held while a fetch waits.
    pub(crate) fn lock(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    /// Whether the response contains only changes.
    pub(crate) fn is_incremental(&self) -> bool {
        matches!(self.kind, Kind::Incremental { .. })
    }

    /// Whether another request of the session has arrived meanwhile.
    pub(crate) fn is_overtaken(&self, session: &Session) -> bool {
        matches!(self.kind, Kind::Incremental { next_epoch, .. } if session.epoch() != next_epoch)
    }
}

/// Ends when the system returns no random number.
fn random_numbers() -> impl Iterator<Item = i32> {
    std::iter::from_fn(|| random::u32().ok().map(|number| (number >> 1) as i32))
}
