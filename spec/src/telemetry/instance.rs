//! The decisions on the requests of one client instance.

use super::Selection;
use crate::types::Uuid;

/// Minimum time for which an instance is stored after its last request.
const MIN_EXPIRY_MS: u64 = 60_000;
/// The id of Zstandard. The other codecs have lower ones.
const MAX_COMPRESSION_TYPE: i8 = 4;

/// A `PushTelemetry` request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Push {
    /// The client's instance id.
    pub instance_id: Uuid,
    /// The id of the selection that the client uses.
    pub subscription_id: i32,
    /// Whether this is the last push of a client that closes.
    pub is_terminating: bool,
    /// The id of the codec.
    pub compression_type: i8,
    /// The size of the compressed metrics.
    pub bytes: usize,
}

/// The reason why a request is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// `INVALID_REQUEST`: the instance id is reserved, or the instance has terminated.
    InvalidRequest,
    /// `THROTTLING_QUOTA_EXCEEDED`: the interval has not passed.
    Throttled,
    /// `UNKNOWN_SUBSCRIPTION_ID`: the client has to request its selection again.
    UnknownSubscription,
    /// `UNSUPPORTED_COMPRESSION_TYPE`: the client has to request the codecs again.
    UnsupportedCompression,
    /// `TELEMETRY_TOO_LARGE`: the metrics exceed `telemetry.max.bytes`.
    TooLarge,
}

/// What a broker stores about a client instance. Times are those of a monotonic clock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Instance {
    selection: Selection,
    /// The time of the last request, even if it was refused.
    last_request_ms: u64,
    /// The time of the last request that was not throttled.
    interval_start_ms: Option<u64>,
    /// Whether that request was a push. The first push may be early: clients add jitter to it.
    has_pushed: bool,
    /// Whether the last push was refused in a way that makes the client request its selection.
    is_outdated: bool,
    has_terminated: bool,
}

impl Instance {
    /// Creates the instance for the first request of a client to this broker.
    pub fn new(selection: Selection, now_ms: u64) -> Self {
        Self {
            selection,
            last_request_ms: now_ms,
            interval_start_ms: None,
            has_pushed: false,
            is_outdated: false,
            has_terminated: false,
        }
    }

    /// Returns the metrics that the client has to send.
    pub fn selection(&self) -> &Selection {
        &self.selection
    }

    /// Decides on a `GetTelemetrySubscriptions` request.
    pub fn get(&mut self, now_ms: u64) -> Result<&Selection, Refusal> {
        self.last_request_ms = now_ms;
        if !self.is_due(now_ms) && !self.is_outdated {
            return Err(Refusal::Throttled);
        }
        self.interval_start_ms = Some(now_ms);
        (self.has_pushed, self.is_outdated) = (false, false);
        Ok(&self.selection)
    }

    /// Decides on a `PushTelemetry` request. `max_bytes` is `telemetry.max.bytes`.
    pub fn push(&mut self, push: &Push, max_bytes: usize, now_ms: u64) -> Result<(), Refusal> {
        self.last_request_ms = now_ms;
        let result = self.check(push, max_bytes, now_ms);
        // Kafka overwrites this flag, and so refuses only one push after the last.
        self.has_terminated |= push.is_terminating;
        self.is_outdated =
            matches!(result, Err(Refusal::UnknownSubscription | Refusal::UnsupportedCompression));
        result
    }

    /// Returns whether the broker removes the instance and its metrics. Kafka does so as soon as
    /// the connection closes. Here the last metrics remain for a minute, until they are scraped.
    pub fn is_expired(&self, is_connected: bool, now_ms: u64) -> bool {
        let is_active = is_connected && !self.has_terminated;
        let intervals_ms = if is_active { 3 * u64::from(self.selection.interval_ms()) } else { 0 };
        now_ms.saturating_sub(self.last_request_ms) >= intervals_ms.max(MIN_EXPIRY_MS)
    }

    fn check(&mut self, push: &Push, max_bytes: usize, now_ms: u64) -> Result<(), Refusal> {
        // Kafka reserves only the ids 0 and 1 here.
        if u128::from_be_bytes(push.instance_id.0) <= 1 || self.has_terminated {
            return Err(Refusal::InvalidRequest);
        }
        if self.has_pushed && !self.is_due(now_ms) && !push.is_terminating {
            return Err(Refusal::Throttled);
        }
        (self.interval_start_ms, self.has_pushed) = (Some(now_ms), true);
        if push.subscription_id != self.selection.id() {
            Err(Refusal::UnknownSubscription)
        } else if !(0..=MAX_COMPRESSION_TYPE).contains(&push.compression_type) {
            Err(Refusal::UnsupportedCompression)
        } else if push.bytes > max_bytes {
            Err(Refusal::TooLarge)
        } else {
            Ok(())
        }
    }

    fn is_due(&self, now_ms: u64) -> bool {
        let interval_ms = u64::from(self.selection.interval_ms());
        self.interval_start_ms.is_none_or(|start| now_ms.saturating_sub(start) >= interval_ms)
    }
}
