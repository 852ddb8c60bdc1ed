//! The rate at which a resource is used.

use std::collections::VecDeque;

/// The windows in which a rate is measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Windows {
    /// Their number: `quota.window.num`.
    pub count: u32,
    /// The duration of each: `quota.window.size.seconds`.
    pub size_ms: u64,
}

impl Windows {
    /// Returns the duration of all windows.
    pub fn total_ms(self) -> u64 {
        u64::from(self.count) * self.size_ms
    }
}

/// The average use of a resource over the last windows.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Rate {
    /// The windows with any use, in the order of time.
    pub(crate) samples: VecDeque<Sample>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Sample {
    pub(crate) began_ms: u64,
    pub(crate) last_ms: u64,
    pub(crate) amount: f64,
}

#[kraftig_mutable::mutable]
impl Rate {
    /// Adds an amount.
    pub(super) fn record(&mut self, amount: f64, windows: Windows, now_ms: u64) {
        self.expire(windows, now_ms);
        match self.samples.back_mut() {
            Some(sample) if now_ms.saturating_sub(sample.began_ms) < windows.size_ms => {
                sample.amount += amount;
                sample.last_ms = now_ms;
            }
            _ => self.samples.push_back(Sample { began_ms: now_ms, last_ms: now_ms, amount }),
        }
    }

    /// Multiplies all amounts.
    pub(super) fn scale(&mut self, factor: f64) {
        self.samples.iter_mut().for_each(|sample| sample.amount *= factor);
    }

    /// Returns the time after which the average falls to the limit, if nothing is added.
    pub(super) fn excess_ms(&mut self, limit: f64, windows: Windows, now_ms: u64) -> u64 {
        self.expire(windows, now_ms);
        let allowed_ms = self.sum() / limit * 1000.0;
        // A conversion to an integer is 0 for negative numbers.
        (allowed_ms - self.duration_ms(windows, now_ms) as f64).round() as u64
    }

    /// Returns the amount that can be added without exceeding the limit. Negative above it.
    pub(super) fn remaining(&mut self, limit: f64, windows: Windows, now_ms: u64) -> f64 {
        self.expire(windows, now_ms);
        limit * self.duration_ms(windows, now_ms) as f64 / 1000.0 - self.sum()
    }

    /// Returns the average per second.
    pub(super) fn per_second(&mut self, windows: Windows, now_ms: u64) -> f64 {
        self.expire(windows, now_ms);
        self.sum() / self.duration_ms(windows, now_ms) as f64 * 1000.0
    }

    /// Returns whether nothing was added in the windows.
    pub(super) fn is_idle(&mut self, windows: Windows, now_ms: u64) -> bool {
        self.expire(windows, now_ms);
        self.samples.is_empty()
    }

    /// Removes the windows whose last use is too long ago.
    fn expire(&mut self, windows: Windows, now_ms: u64) {
        let is_old = |sample: &Sample| now_ms.saturating_sub(sample.last_ms) >= windows.total_ms();
        while self.samples.front().is_some_and(is_old) {
            self.samples.pop_front();
        }
    }

    fn sum(&self) -> f64 {
        self.samples.iter().fold(0.0, |sum, sample| sum + sample.amount)
    }

    /// Returns the duration that the average covers: the time since the oldest use, but at least
    /// all windows except the current one. Otherwise, the first request of a client would have an
    /// excessive rate.
    fn duration_ms(&self, windows: Windows, now_ms: u64) -> u64 {
        let oldest = self.samples.front();
        let since_ms = oldest.map_or(0, |oldest| now_ms.saturating_sub(oldest.began_ms));
        let complete = since_ms / windows.size_ms;
        let missing = u64::from(windows.count).saturating_sub(complete + 1);
        (since_ms + missing * windows.size_ms).max(1)
    }
}
