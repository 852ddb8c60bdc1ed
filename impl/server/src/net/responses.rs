//! The responses to Produce requests that a connection has not sent yet.

use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::BytesMut;
use kraftig_spec::connection::{Kind, MAX_REPEATABLE, Pipeline};

use super::RequestError;

/// Maximum number of responses. Idempotent producers have five requests in flight.
pub(super) const MAX_RESPONSES: usize = 32;
/// Memory of the responses from which no further group of requests starts.
pub(super) const MAX_BYTES: usize = 256 << 10;
const REPEATABLE_BYTES: usize = MAX_BYTES.div_ceil(MAX_REPEATABLE);

/// The frame of a response, which is empty with `acks=0`. An error closes the connection.
type Outcome = Result<BytesMut, RequestError>;

/// A response that waits for followers or a disk. It is polled only when the earlier ones are
/// complete, so nothing else may depend on that.
pub type PendingResponse<'a> = Pin<Box<dyn Future<Output = Outcome> + Send + 'a>>;

/// The unsent responses of a connection, in the order of their requests.
pub struct Responses<'a> {
    /// Each response with its memory.
    pipeline: Pipeline<(Response<'a>, usize)>,
    bytes: usize,
}

enum Response<'a> {
    Pending(PendingResponse<'a>),
    Complete(Outcome),
}

impl std::fmt::Debug for Responses<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Responses").field("bytes", &self.bytes).finish_non_exhaustive()
    }
}

impl<'a> Responses<'a> {
    pub(super) fn new() -> Self {
        Self { pipeline: Pipeline::new(MAX_RESPONSES), bytes: 0 }
    }

    /// Adds the frame of a complete response.
    pub fn push(&mut self, frame: BytesMut) {
        let bytes = frame.len();
        self.bytes += bytes;
        self.pipeline.push((Response::Complete(Ok(frame)), bytes));
    }

    /// Adds a response that needs about `bytes` of memory while it waits.
    pub fn push_pending(&mut self, response: PendingResponse<'a>, bytes: usize) {
        self.bytes += bytes;
        self.pipeline.push((Response::Pending(response), bytes));
    }

    /// Like [`push_pending`](Self::push_pending), for a request that a retry would duplicate. It
    /// counts as its share of the memory, so that few of them are pending.
    pub(crate) fn push_repeatable(&mut self, response: PendingResponse<'a>, bytes: usize) {
        self.push_pending(response, bytes.max(REPEATABLE_BYTES));
    }

    /// Returns how many repeatable requests may start, at least one.
    pub(crate) fn startable_repeatable(&self) -> usize {
        (MAX_BYTES.saturating_sub(self.bytes)).div_ceil(REPEATABLE_BYTES).max(1)
    }

    /// Adds a response that has to be complete before any further request starts.
    pub fn push_barrier(&mut self, response: PendingResponse<'a>) {
        self.push_pending(response, MAX_BYTES);
    }

    /// Returns how many consecutive requests of a kind may start.
    pub(super) fn startable(&self, kind: Kind) -> usize {
        if self.bytes < MAX_BYTES { self.pipeline.startable(kind) } else { 0 }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.pipeline.is_empty()
    }

    /// Starts no further request.
    pub(super) fn close(&mut self) {
        self.pipeline.close();
    }

    /// Returns whether the last response of a closing connection has been removed.
    pub(super) fn is_finished(&self) -> bool {
        self.pipeline.is_finished()
    }

    /// Waits for the next response. Returns its frame, followed by those of the complete responses
    /// behind it.
    pub(super) fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Outcome> {
        let mut frames: Option<BytesMut> = None;
        // An error is returned by a call of its own, after the frames before it.
        while let Some((Response::Complete(outcome), bytes)) =
            self.pipeline.pop_ready(|(response, _)| {
                response.poll(context).is_some_and(|outcome| outcome.is_ok() || frames.is_none())
            })
        {
            self.bytes -= bytes;
            match (&mut frames, outcome) {
                (Some(frames), Ok(frame)) => frames.extend_from_slice(&frame),
                (None, Ok(frame)) => frames = Some(frame),
                (_, Err(error)) => {
                    // No response may take the place of this one.
                    *self = Self::new();
                    return Poll::Ready(Err(error));
                }
            }
        }
        frames.map_or(Poll::Pending, |frames| Poll::Ready(Ok(frames)))
    }
}

impl Response<'_> {
    /// Returns the outcome if the response is complete.
    fn poll(&mut self, context: &mut Context<'_>) -> Option<&Outcome> {
        if let Self::Pending(response) = self
            && let Poll::Ready(outcome) = response.as_mut().poll(context)
        {
            *self = Self::Complete(outcome);
        }
        match self {
            Self::Pending(_) => None,
            Self::Complete(outcome) => Some(outcome),
        }
    }
}
