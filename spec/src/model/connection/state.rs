//! States of the model.

use super::invariants::Violations;
use crate::connection::Pipeline;

/// A state of the model. Requests are numbered from 0, in the order in which they are sent.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct State {
    /// The requests that the client has sent.
    pub(super) requests: Vec<Request>,
    /// The number of requests that the node has started.
    pub(super) started: u8,
    pub(super) pipeline: Pipeline<Response>,
    /// The responses that the node has sent.
    pub(super) responses: Vec<Response>,
    pub(super) is_closed: bool,
    /// The request of each record.
    pub(super) log: Vec<u8>,
    pub(super) high_watermark: u8,
    /// The properties that the state violates, a bit for each.
    pub(super) violations: Violations,
}

/// A request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Request {
    /// A Produce request with one record.
    Produce {
        /// As in Kafka's protocol: -1 (all), 0 or 1.
        acks: i16,
        /// Whether the partition accepts the record.
        is_valid: bool,
    },
    /// A request for the high watermark.
    Read,
}

/// A response that is pending or sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Response {
    pub(super) request: u8,
    pub(super) outcome: Outcome,
}

/// The content of a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Outcome {
    /// The offset of a record with `acks=all`. It is ready when the record is committed.
    Committed(u8),
    /// The offset of a record with `acks=1`.
    Appended(u8),
    Failed,
    HighWatermark(u8),
}

impl Request {
    /// All different requests. A refused one is the same with `acks=all` and with `acks=1`.
    pub(super) const ALL: [Self; 6] = [
        Self::Produce { acks: -1, is_valid: true },
        Self::Produce { acks: 1, is_valid: true },
        Self::Produce { acks: 1, is_valid: false },
        Self::Produce { acks: 0, is_valid: true },
        Self::CLOSING,
        Self::Read,
    ];

    /// The request that closes the connection.
    pub(super) const CLOSING: Self = Self::Produce { acks: 0, is_valid: false };

    pub(super) fn has_response(self) -> bool {
        !matches!(self, Self::Produce { acks: 0, .. })
    }
}

impl Response {
    pub(super) fn is_ready(self, high_watermark: u8) -> bool {
        !matches!(self.outcome, Outcome::Committed(offset) if offset >= high_watermark)
    }
}

impl State {
    /// Returns the requests that were sent, with their numbers.
    pub(super) fn numbered(&self) -> impl Iterator<Item = (u8, Request)> {
        (0..).zip(self.requests.iter().copied())
    }

    /// Returns the started requests before the first one that closes the connection.
    pub(super) fn served(&self) -> impl Iterator<Item = (u8, Request)> {
        let started = self.numbered().take(self.started.into());
        started.take_while(|(_, request)| *request != Request::CLOSING)
    }

    /// Returns the requests that were sent and have not started.
    pub(super) fn unread(&self) -> &[Request] {
        &self.requests[usize::from(self.started)..]
    }

    /// Returns the pending responses that wait for a commit.
    pub(super) fn waiting(&self) -> impl Iterator<Item = &Response> {
        self.pipeline.pending.iter().filter(|response| !response.is_ready(self.high_watermark))
    }
}
