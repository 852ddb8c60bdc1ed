//! Replication throttles (KIP-73): they limit the rate at which this node sends and receives the
//! records of listed partitions, and at which it copies replicas between its log directories.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use kraftig_host::clock::Instant;
use kraftig_spec::types::NodeId;

use crate::config::Properties;

/// The default rate, which is effectively unlimited.
const UNLIMITED: u64 = i64::MAX as u64;
/// Maximum time by which traffic beyond the rate delays later traffic. In-sync replicas are never
/// delayed, and hours of their traffic must not block the replicas that are throttled.
const MAX_DEBT_US: u64 = 10_000_000;
/// Maximum wait of a throttled follower before it checks again, because the rate may have changed.
const MAX_THROTTLE_WAIT: Duration = Duration::from_secs(1);

/// The throttled partitions of a topic on a broker, from `leader.` or
/// `follower.replication.throttled.replicas`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::storage) enum ThrottledPartitions {
    All,
    These(BTreeSet<i32>),
}

impl ThrottledPartitions {
    /// Parses a list of `PARTITION:BROKER`, or `*`. The controller has validated it. Invalid
    /// entries are ignored.
    pub(in crate::storage) fn parse(text: &str, of: NodeId) -> Self {
        let partition = |one: &str| {
            let (partition, broker) = one.trim().split_once(':')?;
            (broker.parse() == Ok(of.0)).then(|| partition.parse().ok())?
        };
        match text.trim() {
            "*" => Self::All,
            list => Self::These(list.split(',').filter_map(partition).collect()),
        }
    }

    pub(in crate::storage) fn has(&self, partition: i32) -> bool {
        match self {
            Self::All => true,
            Self::These(partitions) => partitions.contains(&partition),
        }
    }
}

/// The throttles of a node.
#[derive(Debug, Default)]
pub(in crate::storage) struct Throttles {
    /// `leader.replication.throttled.rate`.
    pub(in crate::storage) leader: Throttle,
    /// `follower.replication.throttled.rate`.
    pub(in crate::storage) follower: Throttle,
    /// `replica.alter.log.dirs.io.max.bytes.per.second`.
    pub(in crate::storage) directories: Throttle,
}

impl Throttles {
    /// Updates the rates from the configuration of all brokers and that of this broker.
    pub(in crate::storage) fn change(&self, of_all: &Properties, own: &Properties) {
        let rate = |key: &str| {
            let set = own.get(key).or_else(|| of_all.get(key));
            set.and_then(|rate| rate.trim().parse().ok()).unwrap_or(UNLIMITED)
        };
        self.leader.set_rate(rate("leader.replication.throttled.rate"));
        self.follower.set_rate(rate("follower.replication.throttled.rate"));
        self.directories.set_rate(rate("replica.alter.log.dirs.io.max.bytes.per.second"));
    }
}

/// A limit of the average rate, in bytes per second.
#[derive(Debug)]
pub(in crate::storage) struct Throttle {
    rate: AtomicU64,
    begun: Instant,
    /// The time at which the copied bytes comply with the rate, in µs since `begun`.
    free_at: AtomicU64,
}

impl Default for Throttle {
    fn default() -> Self {
        let (rate, free_at) = (AtomicU64::new(UNLIMITED), AtomicU64::new(0));
        Self { rate, begun: Instant::now(), free_at }
    }
}

impl Throttle {
    pub(in crate::storage) fn is_on(&self) -> bool {
        self.rate.load(Ordering::Relaxed) != UNLIMITED
    }

    pub(in crate::storage) fn rate(&self) -> u64 {
        self.rate.load(Ordering::Relaxed)
    }

    fn set_rate(&self, rate: u64) {
        if self.rate.swap(rate, Ordering::Relaxed) != rate {
            self.free_at.store(0, Ordering::Relaxed);
        }
    }

    /// Adds copied bytes.
    pub(in crate::storage) fn copied(&self, bytes: usize) {
        if self.is_on() {
            self.copied_at(self.now(), bytes);
        }
    }

    /// Returns the time until more bytes may be copied.
    pub(in crate::storage) fn wait(&self) -> Duration {
        self.wait_at(self.now()).min(MAX_THROTTLE_WAIT)
    }

    fn now(&self) -> u64 {
        self.begun.elapsed().as_micros() as u64
    }

    fn copied_at(&self, now: u64, bytes: usize) {
        let rate = self.rate.load(Ordering::Relaxed).max(1);
        let takes = (bytes as u64).saturating_mul(1_000_000) / rate;
        let add = |free_at: u64| {
            Some(free_at.max(now).saturating_add(takes).min(now.saturating_add(MAX_DEBT_US)))
        };
        let _ = self.free_at.try_update(Ordering::Relaxed, Ordering::Relaxed, add);
    }

    fn wait_at(&self, now: u64) -> Duration {
        Duration::from_micros(self.free_at.load(Ordering::Relaxed).saturating_sub(now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitions_are_listed_by_partition_and_broker() {
        let of = |list, broker| ThrottledPartitions::parse(list, NodeId(broker));
        assert_eq!(of("0:1, 3:2,4:1", 1), ThrottledPartitions::These([0, 4].into()));
        assert!(of("0:1, 3:2,4:1", 2).has(3) && !of("0:1,3:2", 2).has(0));
        assert!(of("*", 9).has(7) && !of("", 9).has(7));
    }

    #[test]
    fn the_rate_of_this_broker_takes_precedence() {
        let set = |rate: &str| {
            Properties::from([("leader.replication.throttled.rate".to_owned(), rate.to_owned())])
        };
        let throttles = Throttles::default();
        assert!(!throttles.leader.is_on());
        throttles.change(&set("1000"), &set("500"));
        assert_eq!(throttles.leader.rate.load(Ordering::Relaxed), 500);
        throttles.change(&set("1000"), &Properties::new());
        assert_eq!(throttles.leader.rate.load(Ordering::Relaxed), 1000);
        assert!(!throttles.follower.is_on());
    }

    #[test]
    fn the_average_keeps_to_the_rate() {
        let throttle = Throttle::default();
        throttle.set_rate(1000);
        throttle.copied_at(0, 500);
        throttle.copied_at(100_000, 1000);
        assert_eq!(throttle.wait_at(100_000), Duration::from_millis(1400));
        assert_eq!(throttle.wait_at(2_000_000), Duration::ZERO);
        // Unused capacity does not accumulate.
        throttle.copied_at(10_000_000, 100);
        assert_eq!(throttle.wait_at(10_000_000), Duration::from_millis(100));
        throttle.copied_at(10_000_000, 1_000_000);
        assert_eq!(throttle.wait_at(10_000_000), Duration::from_secs(10), "no longer than that");
        throttle.set_rate(2000);
        assert_eq!(throttle.wait_at(10_000_000), Duration::ZERO, "a new rate resets the average");
    }
}
