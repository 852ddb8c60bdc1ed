//! Witnesses: situations that a search must reach for its result to be meaningful.

use super::actions::Action;
use super::bounds::Bounds;
use super::state::{Request, State};

witnesses! {
    |bounds: Bounds|
    fn of(before: &State, action: Action, after: &State);
    /// A record is appended while an earlier request waits for its commit.
    Overlapped = "append behind a waiting request" if bounds.allows_overlap()
        => before.waiting().next().is_some() && after.log.len() > before.log.len(),
    /// The records of several requests are appended in one step.
    Grouped = "requests appended together" if bounds.allows_overlap()
        => after.log.len() > before.log.len() + 1,
    /// A response is ready, and an earlier one is not.
    ResponseHeld = "response held behind an earlier one" if bounds.allows_overlap()
        => after.waiting().next().is_some()
            && after.pipeline.pending.back().is_some_and(|it| it.is_ready(after.high_watermark)),
    /// A read has arrived behind a request that waits for its commit.
    ReadHeld = "read held behind a write" if bounds.requests > 1
        => after.waiting().next().is_some() && after.unread().first() == Some(&Request::Read),
    /// A request has arrived, and the limit of pending responses is reached.
    LimitReached = "request held by the limit" if bounds.requests > bounds.pending
        => after.pipeline.pending.len() == after.pipeline.max_pending && !after.unread().is_empty(),
    /// A response is sent after a later request has failed with `acks=0`.
    RespondedWhileClosing = "response sent while closing" if bounds.allows_overlap()
        => action == Action::Respond && before.pipeline.is_closing,
    /// The node closes the connection.
    Closed = "connection closed" => action == Action::Close,
}
