//! The rate of uploads or downloads (KIP-956).

use std::time::Duration;

use kraftig_host::clock::Instant;

const NANOS_PER_SECOND: u128 = 1_000_000_000;

/// Admits a part when the time for the previous one has passed. The rate may change meanwhile.
#[derive(Debug, Default)]
pub(super) struct Quota {
    /// The admitted bytes whose time has not passed, in billionths.
    excess: u128,
    updated: Option<Instant>,
}

impl Quota {
    /// Admits `bytes`, or returns how long they have to wait at the current rate.
    pub(super) fn delay(
        &mut self,
        bytes: usize,
        per_second: u64,
        now: Instant,
    ) -> Option<Duration> {
        let rate = u128::from(per_second.max(1));
        let elapsed = self.updated.replace(now).map_or(0, |at| now.duration_since(at).as_nanos());
        self.excess = self.excess.saturating_sub(elapsed.saturating_mul(rate));
        let nanos = u64::try_from(self.excess / rate).unwrap_or(u64::MAX);
        if nanos > 0 {
            return Some(Duration::from_nanos(nanos));
        }
        self.excess = bytes as u128 * NANOS_PER_SECOND;
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_part_waits_for_the_previous_one_at_the_current_rate() {
        let (mut quota, start) = (Quota::default(), Instant::now());
        let seconds = Duration::from_secs;
        assert_eq!(quota.delay(1000, 100, start), None);
        assert_eq!(quota.delay(1000, 100, start + seconds(4)), Some(seconds(6)));
        assert_eq!(quota.delay(1000, 300, start + seconds(4)), Some(seconds(2)));
        assert_eq!(quota.delay(1000, 300, start + seconds(6)), None);
        assert_eq!(quota.delay(1000, u64::MAX, start + seconds(6)), None);
    }
}
