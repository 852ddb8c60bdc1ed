//! The delay that a quota imposes on the fetches from one leader.

use std::time::Duration;

use kraftig_host::clock::Instant;

/// Time after the end of a throttle time in which the next response should arrive.
const RESPONSE_DELAY: Duration = Duration::from_secs(3);
/// Time after a throttle time in which a leader should send results again. By default, brokers
/// measure rates over 11 s. Kafka never sends a batch that alone exceeds the quota for that time.
const MAX_WITHHELD: Duration = Duration::from_secs(30);

/// The state of a leader whose last response had a throttle time.
#[derive(Clone, Copy, Debug)]
pub(super) struct Throttle {
    /// The end of that time.
    pub(super) until: Instant,
    /// The end of the first throttle time since the leader's last results.
    first_end: Instant,
}

impl Throttle {
    /// Returns the state after a response whose throttle time ends at `until`.
    pub(super) fn after(previous: Option<Self>, until: Instant, has_results: bool) -> Self {
        let first_end = previous.filter(|_| !has_results).map_or(until, |it| it.first_end);
        Self { until, first_end }
    }

    /// Returns whether results can be expected, but not yet.
    pub(super) fn explains_delay(self, now: Instant) -> bool {
        now < self.until + RESPONSE_DELAY && !self.is_lasting(now)
    }

    /// Returns whether waiting has not brought results.
    pub(super) fn is_lasting(self, now: Instant) -> bool {
        now > self.first_end + MAX_WITHHELD
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn throttle_times_explain_a_delay_only_as_long_as_results_follow() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let long = Throttle::after(None, at(900), true);
        assert!(long.explains_delay(at(902)) && !long.explains_delay(at(904)));
        for has_results in [true, false] {
            let mut throttle = long;
            for end in (905..=940).step_by(5) {
                assert!(end > 930 || throttle.explains_delay(at(end - 5)));
                throttle = Throttle::after(Some(throttle), at(end), has_results);
            }
            assert_eq!(throttle.explains_delay(at(939)), has_results);
            assert_eq!(throttle.is_lasting(at(939)), !has_results);
        }
    }
}
