//! The timers of the lifecycle, and their durations.

use std::collections::BTreeMap;
use std::future::pending;
use std::time::Duration;

use kraftig_host::clock::Instant;
use kraftig_mutable::mutable;
use kraftig_spec::broker::{Phase, Timer};
use kraftig_spec::partition::silence::patience_ms;
use tokio::time::sleep_until;

use crate::config::Config;

/// Delay before a refused registration is retried. For a serving broker it doubles up to the
/// maximum, as in Kafka.
const REGISTRATION_RETRY: Duration = Duration::from_millis(100);
const MAX_REGISTRATION_RETRY: Duration = Duration::from_secs(10);
/// Delay before the next heartbeat while a broker waits to be unfenced or to shut down.
const HEARTBEAT_PAUSE: Duration = Duration::from_millis(50);
/// Maximum duration of a controlled shutdown, as in Kafka.
pub(super) const MAX_SHUTDOWN: Duration = Duration::from_mins(5);

/// Converts a configured time. A negative one counts as zero.
pub(super) fn millis(ms: i32) -> Duration {
    Duration::from_millis(u64::try_from(ms).unwrap_or_default())
}

pub(super) struct Timers {
    deadlines: BTreeMap<Timer, Instant>,
    registration_timeout: Duration,
    heartbeat_interval: Duration,
    registration_retry: Duration,
    session_timeout: Duration,
    /// When the last heartbeat was sent. [`Timer::Session`] counts from then.
    last_heartbeat: Instant,
}

#[mutable]
impl Timers {
    pub(super) fn new(config: &Config) -> Self {
        Self {
            deadlines: BTreeMap::new(),
            registration_timeout: millis(config.broker.initial_registration_timeout_ms),
            heartbeat_interval: millis(config.broker.heartbeat_interval_ms.max(1)),
            registration_retry: REGISTRATION_RETRY,
            session_timeout: millis(config.broker.session_timeout_ms),
            last_heartbeat: Instant::now(),
        }
    }

    pub(super) fn heartbeat_sent(&mut self) {
        self.last_heartbeat = Instant::now();
    }

    pub(super) fn set(&mut self, timer: Timer, phase: Phase) {
        let duration = match timer {
            Timer::Registration => self.registration_timeout,
            Timer::RegistrationRetry => self.registration_retry,
            Timer::HeartbeatInterval => self.heartbeat_interval,
            Timer::HeartbeatPause => HEARTBEAT_PAUSE,
            Timer::ControlledShutdown => MAX_SHUTDOWN,
            Timer::Session => self.session_timeout,
            Timer::Shed => {
                millis((patience_ms(self.session_timeout.as_millis() as i64) / 2) as i32)
            }
        };
        if (timer, phase) == (Timer::RegistrationRetry, Phase::Serving) {
            self.registration_retry = (2 * duration).min(MAX_REGISTRATION_RETRY);
        }
        let start = if timer == Timer::Session { self.last_heartbeat } else { Instant::now() };
        self.deadlines.insert(timer, start + duration);
    }

    /// Returns the time until a timer expires.
    pub(super) fn remaining(&self, timer: Timer) -> Duration {
        let remaining = |deadline: &Instant| deadline.saturating_duration_since(Instant::now());
        self.deadlines.get(&timer).map_or_default(remaining)
    }

    /// Waits until a timer has expired.
    pub(super) async fn expired(&self) {
        match self.first() {
            Some((deadline, _)) => sleep_until(deadline).await,
            None => pending().await,
        }
    }

    /// Removes the timer that has expired first.
    pub(super) fn take_expired(&mut self) -> Option<Timer> {
        let (_, timer) = self.first().filter(|(deadline, _)| *deadline <= Instant::now())?;
        self.deadlines.remove(&timer);
        Some(timer)
    }

    fn first(&self) -> Option<(Instant, Timer)> {
        self.deadlines.iter().map(|(timer, deadline)| (*deadline, *timer)).min()
    }
}
