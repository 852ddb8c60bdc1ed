//! The monotonic clock and the wall clock.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// A point on the monotonic clock. Unlike that of `std`, it follows the time of a simulation.
pub use tokio::time::Instant;

/// Returns the time since `start`, for a thread that blocks. Unlike [`Instant::elapsed`], it also
/// advances during the blocking calls of a simulated thread.
#[inline]
pub fn elapsed(start: Instant) -> Duration {
    #[cfg(feature = "simulated")]
    return start.elapsed() + crate::simulated::blocked();
    #[cfg(not(feature = "simulated"))]
    start.elapsed()
}

/// Reads the wall clock, which may jump in both directions. Zero if it is set before 1970.
#[inline]
pub fn since_1970() -> Duration {
    #[cfg(feature = "simulated")]
    if let Some(time) = crate::simulated::wall_clock() {
        return time;
    }
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}

/// Reads the wall clock in milliseconds, the unit of Kafka's timestamps.
#[inline]
pub fn unix_ms() -> i64 {
    since_1970().as_millis() as i64
}
