//! Checks that the timers of a state machine fire, and not too early.
//!
//! The trace has the time at the beginning of each round. A timer that is set in a round therefore
//! starts between this time and that of the next round. A slow machine may begin a round late, so
//! only the time for which the coordinator has set its wakeup can be too late.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use super::{Coordinator, Rule};
use crate::Deviation;

/// The timers that the core has set.
pub struct Timers<K> {
    running: BTreeMap<K, Timer>,
    /// The timers with a known [`Timer::latest`].
    by_latest: BTreeSet<(i64, K)>,
    /// The timers that were set in the current round.
    recent: BTreeSet<K>,
    round: Round,
    read_only_since: Option<i64>,
}

struct Timer {
    ms: i64,
    /// The bounds for its expiry. While the log lacks replicas, timers may be extended.
    earliest: i64,
    latest: Option<i64>,
}

#[derive(Default)]
struct Round {
    clock_ms: i64,
    fires_all: bool,
}

impl<K> Default for Timers<K> {
    fn default() -> Self {
        Self {
            running: BTreeMap::new(),
            by_latest: BTreeSet::new(),
            recent: BTreeSet::new(),
            round: Round::default(),
            read_only_since: None,
        }
    }
}

impl<K: Clone + Debug + Ord> Timers<K> {
    pub fn set(&mut self, key: K, ms: i64) {
        self.cancel(&key);
        let ms = ms.max(0);
        let earliest = self.round.clock_ms.saturating_add(ms);
        self.recent.insert(key.clone());
        self.running.insert(key, Timer { ms, earliest, latest: None });
    }

    pub fn cancel(&mut self, key: &K) {
        if let Some(latest) = self.running.remove(key).and_then(|timer| timer.latest) {
            self.by_latest.remove(&(latest, key.clone()));
        }
    }

    /// Requires that a timer that has fired was due.
    pub(crate) fn fired(&mut self, key: &K) -> Result<(), Deviation> {
        let Some(timer) = self.running.get(key) else {
            return Err(Rule::TimerIsDue.broken(format!("the timer {key:?} fires, but is not set")));
        };
        let early = timer.earliest.saturating_sub(self.round.clock_ms);
        self.cancel(key);
        Rule::TimerIsDue.require(early <= 0, || format!("the timer {key:?} fires {early} ms early"))
    }

    /// Begins a round, and requires that the previous one has fired the expired timers. If the log
    /// has enough replicas again, returns for how long it has lacked them.
    pub(crate) fn round(
        &mut self,
        coordinator: &Coordinator,
        clock_ms: i64,
        is_complete: bool,
    ) -> Result<Option<i64>, Deviation> {
        if let Some((latest, key)) = self.by_latest.first().filter(|_| self.round.fires_all) {
            let late = self.round.clock_ms.saturating_sub(*latest);
            Rule::TimerFires.require(late < 0, || {
                format!("the timer {key:?} has not fired {late} ms after its time")
            })?;
        }
        let recent = std::mem::take(&mut self.recent);
        self.round = Round { clock_ms, fires_all: is_complete && !coordinator.is_read_only() };
        if coordinator.is_read_only() {
            self.read_only_since.get_or_insert(clock_ms);
            while self.by_latest.pop_first().is_some() {
                Rule::TimerFires.excused("the log has lacked replicas");
            }
            return Ok(None);
        }
        if let Some(since) = self.read_only_since.take() {
            return Ok(Some(clock_ms.saturating_sub(since)));
        }
        for key in recent {
            if let Some(timer) = self.running.get_mut(&key) {
                let latest = *timer.latest.insert(clock_ms.saturating_add(timer.ms));
                self.by_latest.insert((latest, key));
            }
        }
        Ok(None)
    }

    /// Requires that a coordinator that begins to sleep at `clock_ms` wakes up for its timers.
    pub fn waits(&self, clock_ms: i64, until_ms: i64) -> Result<(), Deviation> {
        let recent = self.recent.iter().filter_map(|key| self.running.get_key_value(key));
        let recent = recent.map(|(key, timer)| (clock_ms.saturating_add(timer.ms), key));
        let earlier = self.by_latest.first().map(|(latest, key)| (*latest, key));
        let Some((latest, key)) = recent.chain(earlier).min() else { return Ok(()) };
        let late = until_ms.saturating_sub(latest);
        Rule::TimerFires
            .require(late <= 0, || format!("it sleeps until {late} ms after the timer {key:?}"))
    }

    /// Requires that all timers are extended by at least this time.
    pub(crate) fn extend_all(&mut self, ms: i64) {
        for timer in self.running.values_mut() {
            timer.earliest = timer.earliest.saturating_add(ms);
        }
    }
}
