//! Limits of new connections per second: `max.connection.creation.rate`, and
//! `connection_creation_rate` of a host (KIP-612).

use std::time::Duration;

use kraftig_host::clock::Instant;

/// Maximum delay before a listener accepts the next connection: Kafka's default for
/// `quota.window.size.seconds`.
const MAX_DELAY: Duration = Duration::from_secs(1);
/// The rate is an average over this time, so that short bursts are not delayed.
const WINDOW: Duration = Duration::from_secs(10);

/// Limits the average number of connections per second.
#[derive(Debug)]
pub(super) struct CreationRate {
    /// Time between two connections at this rate.
    interval: Duration,
    /// The time at which all connections so far would have arrived at this rate.
    reached: Instant,
}

impl CreationRate {
    /// Returns `None` for an unlimited rate.
    pub(super) fn new(per_second: i32, now: Instant) -> Option<Self> {
        let per_second = per_second.max(1).unsigned_abs();
        let interval = Duration::from_secs(1) / per_second;
        (per_second < i32::MAX.unsigned_abs()).then_some(Self { interval, reached: now })
    }

    /// Counts a connection. Returns the delay before it is accepted.
    pub(super) fn count(&mut self, now: Instant) -> Duration {
        // After the maximum delay, no further debt is accumulated.
        let oldest = now + WINDOW + MAX_DELAY;
        self.reached = (self.reached.max(now) + self.interval).min(oldest);
        self.reached.saturating_duration_since(now + WINDOW)
    }

    /// Counts a connection, unless it exceeds the rate. Then returns how long it must be held
    /// before it is closed.
    pub(super) fn try_count(&mut self, now: Instant) -> Result<(), Duration> {
        let reached = self.reached;
        let delay = self.count(now);
        if delay.is_zero() {
            return Ok(());
        }
        self.reached = reached;
        Err(delay)
    }

    /// Returns whether the rate is equal to a new one.
    pub(super) fn is_idle(&self, now: Instant) -> bool {
        self.reached <= now
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bursts_pass_and_sustained_rates_are_limited() {
        let start = Instant::now();
        let mut rate = CreationRate::new(5, start).unwrap();
        for _ in 0..50 {
            assert_eq!(rate.count(start), Duration::ZERO);
        }
        assert_eq!(rate.count(start), Duration::from_millis(200));
        // Each connection is delayed, so that they arrive at the rate.
        let later = start + Duration::from_millis(200);
        assert_eq!(rate.count(later), Duration::from_millis(200));
        assert_eq!(rate.count(start + WINDOW), Duration::ZERO);
        assert!(CreationRate::new(i32::MAX, start).is_none());
    }

    #[test]
    fn rejected_connections_do_not_count() {
        let start = Instant::now();
        let mut rate = CreationRate::new(1, start).unwrap();
        for _ in 0..10 {
            assert_eq!(rate.try_count(start), Ok(()));
        }
        for _ in 0..5 {
            assert_eq!(rate.try_count(start), Err(MAX_DELAY));
        }
        assert!(!rate.is_idle(start));
        let later = start + Duration::from_secs(1);
        assert_eq!(rate.try_count(later), Ok(()));
        assert!(rate.is_idle(later + WINDOW));
    }

    #[test]
    fn no_rate_stops_a_listener() {
        let now = Instant::now();
        let mut rate = CreationRate::new(0, now).unwrap();
        for _ in 0..100 {
            assert!(rate.count(now) <= MAX_DELAY);
        }
    }
}
