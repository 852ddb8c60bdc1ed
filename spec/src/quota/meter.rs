//! The use of a resource by the clients that share a limit.

use super::{Rate, TokenBucket, Windows};

/// Measures the use of a resource, and returns the times for which clients must be paused.
///
/// As in Kafka, the average over the windows must not exceed the limit. This alone allows almost
/// twice the limit: the windows forget a large request while its client is still paused. So bytes
/// also take tokens, which pay for each byte exactly once.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Meter {
    /// The limit per second.
    pub(crate) limit: f64,
    pub(crate) rate: Rate,
    pub(crate) tokens: TokenBucket,
}

#[kraftig_mutable::mutable]
impl Meter {
    /// Sets the limit. If it is lower than before, the earlier use is reduced in proportion.
    /// Otherwise, clients would be paused for as long as that use takes at the new limit, which may
    /// be days.
    pub fn set_limit(&mut self, limit: f64) {
        if limit < self.limit {
            self.rate.scale(limit / self.limit);
            self.tokens.scale(limit / self.limit);
        }
        self.limit = limit;
    }

    /// Counts an amount that cannot be refused any more, without a pause.
    pub fn record(&mut self, amount: f64, windows: Windows, now_ms: u64) {
        self.rate.record(amount, windows, now_ms);
    }

    /// Counts the bytes of a request. Returns how long its connection must be paused.
    pub fn produce(&mut self, bytes: f64, windows: Windows, now_ms: u64) -> u64 {
        self.rate.record(bytes, windows, now_ms);
        self.tokens.take(bytes, self.limit, windows, now_ms);
        self.excess_ms(windows, now_ms)
    }

    /// Counts processing time. Returns how long the connection must be paused: at most for one
    /// window, because a client cannot know how long its requests take.
    pub fn process(&mut self, percent: f64, windows: Windows, now_ms: u64) -> u64 {
        self.rate.record(percent, windows, now_ms);
        self.rate.excess_ms(self.limit, windows, now_ms).min(windows.size_ms)
    }

    /// Counts the bytes of a response if the client has not exceeded its limit before. Otherwise
    /// returns how long it must wait for them.
    ///
    /// Kafka refuses a response that would exceed the limit. Then a consumer never receives a batch
    /// that is larger than its limit allows for all windows, and one that lags receives nothing
    /// while others with the same limit need a part of it.
    pub fn consume(&mut self, bytes: f64, windows: Windows, now_ms: u64) -> Result<(), u64> {
        let excess_ms = self.excess_ms(windows, now_ms);
        if excess_ms > 0 {
            return Err(excess_ms);
        }
        self.rate.record(bytes, windows, now_ms);
        self.tokens.take(bytes, self.limit, windows, now_ms);
        Ok(())
    }

    /// Returns the number of bytes that a consumer can receive without exceeding the limit.
    pub fn remaining(&mut self, windows: Windows, now_ms: u64) -> f64 {
        let in_windows = self.rate.remaining(self.limit, windows, now_ms);
        in_windows.min(self.tokens.tokens(self.limit, windows, now_ms)).max(0.0)
    }

    /// Counts changes of partitions, unless the tokens are overdrawn. Returns whether the changes
    /// are allowed.
    pub fn try_change(&mut self, partitions: f64, windows: Windows, now_ms: u64) -> bool {
        let is_allowed = self.tokens(windows, now_ms) >= 0.0;
        if is_allowed {
            self.change(partitions, windows, now_ms);
        }
        is_allowed
    }

    /// Counts changes of partitions, also beyond the limit. A negative number removes changes that
    /// were rejected.
    pub fn change(&mut self, partitions: f64, windows: Windows, now_ms: u64) {
        self.tokens.take(partitions, self.limit, windows, now_ms);
    }

    /// Returns the time until changes of partitions are allowed again.
    pub fn overdrawn_ms(&mut self, windows: Windows, now_ms: u64) -> u64 {
        self.tokens.overdrawn_ms(self.limit, windows, now_ms)
    }

    /// Returns the tokens that are left.
    pub fn tokens(&mut self, windows: Windows, now_ms: u64) -> f64 {
        self.tokens.tokens(self.limit, windows, now_ms)
    }

    /// Returns the average use per second.
    pub fn per_second(&mut self, windows: Windows, now_ms: u64) -> f64 {
        self.rate.per_second(windows, now_ms)
    }

    /// Returns whether the meter is equivalent to a new one.
    pub fn is_idle(&mut self, windows: Windows, now_ms: u64) -> bool {
        self.rate.is_idle(windows, now_ms) && self.tokens.is_full(self.limit, windows, now_ms)
    }

    /// Returns the time after which the client complies with its limit.
    fn excess_ms(&mut self, windows: Windows, now_ms: u64) -> u64 {
        let in_windows_ms = self.rate.excess_ms(self.limit, windows, now_ms);
        in_windows_ms.max(self.tokens.overdrawn_ms(self.limit, windows, now_ms))
    }
}
