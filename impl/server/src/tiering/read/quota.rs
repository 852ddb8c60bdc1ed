//! Limits the average rate of downloads (KIP-956).

use std::sync::Mutex;
use std::time::Duration;

use kraftig_host::clock::Instant;
use kraftig_host::sync::lock;

/// Maximum wait before the quota is checked again, because its rate may have changed.
const MAX_DELAY: Duration = Duration::from_secs(1);
const NANOS_PER_SECOND: u128 = 1_000_000_000;

/// The downloaded bytes that the rate has not covered yet, and the time of that value.
pub(super) struct Quota(Mutex<(u64, Instant)>);

impl Quota {
    pub(super) fn new() -> Self {
        Self(Mutex::new((0, Instant::now())))
    }

    pub(super) fn add(&self, bytes: u64, bytes_per_second: u64) {
        let mut state = lock(&self.0);
        *state = (excess(*state, bytes_per_second).saturating_add(bytes), Instant::now());
    }

    /// Returns `None` if a download may begin. The bytes of one second cause no delay.
    pub(super) fn delay(&self, bytes_per_second: u64) -> Option<Duration> {
        let excess = excess(*lock(&self.0), bytes_per_second).saturating_sub(bytes_per_second);
        let ms = excess.saturating_mul(1000).div_ceil(bytes_per_second.max(1));
        (excess > 0).then(|| Duration::from_millis(ms).min(MAX_DELAY))
    }
}

fn excess((bytes, since): (u64, Instant), bytes_per_second: u64) -> u64 {
    let covered = since.elapsed().as_nanos().saturating_mul(bytes_per_second.into());
    u128::from(bytes).saturating_sub(covered / NANOS_PER_SECOND) as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_download_waits_until_the_current_rate_covers_the_former_ones() {
        let quota = Quota::new();
        quota.add(2500, 1000);
        assert_eq!(quota.delay(u64::MAX), None);
        assert_eq!(quota.delay(1000), Some(MAX_DELAY));
        tokio::time::advance(MAX_DELAY).await;
        assert_eq!(quota.delay(1000), Some(Duration::from_millis(500)));
        tokio::time::advance(MAX_DELAY).await;
        assert_eq!(quota.delay(1000), None);
    }
}
