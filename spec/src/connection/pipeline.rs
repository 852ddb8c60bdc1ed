//! The pending responses of a connection.

use std::collections::VecDeque;

use kraftig_mutable::mutable;

/// Whether a request may overlap with earlier ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A Produce request.
    Produce,
    /// A request of any other API.
    Other,
}

/// The pending responses of a connection, in the order of their requests. `P` is what the driver
/// needs to complete a response.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Pipeline<P> {
    pub(crate) pending: VecDeque<P>,
    pub(crate) max_pending: usize,
    pub(crate) is_closing: bool,
}

#[mutable]
impl<P> Pipeline<P> {
    /// Creates a pipeline for at most `max_pending` responses. It allocates when it first needs to.
    pub const fn new(max_pending: usize) -> Self {
        Self { pending: VecDeque::new(), max_pending, is_closing: false }
    }

    /// Returns how many consecutive requests of a kind may start.
    pub fn startable(&self, kind: Kind) -> usize {
        if self.is_closing {
            return 0;
        }
        match kind {
            Kind::Produce => self.max_pending.saturating_sub(self.pending.len()),
            // It may read what the pending requests write, or end their transaction or session.
            Kind::Other => usize::from(self.pending.is_empty()),
        }
    }

    /// Adds the response of the next request, whether it is ready or not.
    pub fn push(&mut self, response: P) {
        self.pending.push_back(response);
    }

    /// Removes the response that has to be sent next, if `is_ready` returns true for it.
    pub fn pop_ready(&mut self, mut is_ready: impl FnMut(&mut P) -> bool) -> Option<P> {
        let is_next_ready = self.pending.front_mut().is_some_and(&mut is_ready);
        if is_next_ready { self.pending.pop_front() } else { None }
    }

    /// Starts no further request. The pending responses are still sent: without them, the client
    /// would have to repeat requests that have succeeded.
    pub fn close(&mut self) {
        self.is_closing = true;
    }

    /// Returns whether the connection has to be closed.
    pub fn is_finished(&self) -> bool {
        self.is_closing && self.pending.is_empty()
    }

    /// Returns whether no response is pending.
    pub fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }
}

/// Returns whether a Produce request is the last of those that are appended together.
///
/// With `acks=0`, a failure closes the connection, and no later request may be appended.
#[mutable]
pub fn ends_group(acks: i16) -> bool {
    acks == 0
}

/// Maximum number of [repeatable](is_repeatable) requests of a connection that are appended, and
/// have no response yet. No further request starts then. Java's producer has as many in flight.
pub const MAX_REPEATABLE: usize = 5;

/// Returns whether a Produce request waits for followers, and would be stored twice if the client
/// repeated it after a change of the leader.
pub fn is_repeatable(acks: i16, is_idempotent: bool) -> bool {
    acks == -1 && !is_idempotent
}
