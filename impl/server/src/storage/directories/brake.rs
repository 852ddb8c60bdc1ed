//! Limits the rate at which background threads use the disks.

use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use kraftig_host::clock::Instant;
use kraftig_host::process;
use kraftig_host::sync::lock;
use kraftig_host::thread::{self, Latch};

/// Minimum wait. Shorter ones are accumulated.
const SHORTEST_WAIT: Duration = Duration::from_millis(20);
/// Maximum wait, so that a very low rate does not block a thread forever.
const LONGEST_WAIT: Duration = Duration::from_hours(1);

/// Throttles threads, and interrupts their waits at shutdown.
#[derive(Debug)]
pub(in crate::storage) struct Brake {
    /// The bits of the rate in bytes per second.
    rate: AtomicU64,
    /// The time at which the bytes so far comply with the rate.
    allowed: Mutex<Instant>,
    /// Set when the threads have to end.
    pub(in crate::storage) ends: Latch,
}

impl Brake {
    pub(in crate::storage) fn new(bytes_per_second: f64) -> Self {
        let rate = AtomicU64::new(bytes_per_second.to_bits());
        Self { rate, allowed: Mutex::new(Instant::now()), ends: Latch::default() }
    }

    pub(in crate::storage) fn set_rate(&self, bytes_per_second: f64) {
        self.rate.store(bytes_per_second.to_bits(), Ordering::Relaxed);
    }

    /// Waits until `bytes` more may be read or written. Returns `false` if the thread has to end.
    pub(in crate::storage) fn slow_down(&self, bytes: usize) -> bool {
        if self.ends.is_set() {
            return false;
        }
        let rate = f64::from_bits(self.rate.load(Ordering::Relaxed));
        // Kafka's default is higher than the rate of any disk. A simulated thread cannot wait here.
        if rate >= 1e15 || process::is_simulated() {
            return true;
        }
        let seconds = f64::from(u32::try_from(bytes).unwrap_or(u32::MAX)) / rate;
        let time = Duration::try_from_secs_f64(seconds).unwrap_or(LONGEST_WAIT).min(LONGEST_WAIT);
        let wait = {
            let now = Instant::now();
            let mut allowed = lock(&self.allowed);
            *allowed = now.max(*allowed) + time;
            *allowed - now
        };
        wait < SHORTEST_WAIT || !thread::block_on(self.ends.wait(wait))
    }
}
