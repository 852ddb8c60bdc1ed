//! Decides when a request is repeated.

use std::time::Duration;

use kraftig_host::clock::Instant;

use crate::delays::{self, REPORT_AFTER};
use crate::{Error, Options};

/// The attempts to send a request.
pub(crate) struct Attempts<'a> {
    options: &'a Options,
    start: Instant,
    deadline: Instant,
    /// The number of completed attempts.
    count: u32,
    /// Delay before the next attempt.
    delay: Duration,
}

impl<'a> Attempts<'a> {
    pub(crate) fn new(options: &'a Options) -> Self {
        let start = Instant::now();
        Self { options, start, deadline: start + options.timeout, count: 0, delay: options.backoff }
    }

    /// Returns the time since the first attempt.
    pub(crate) fn elapsed(&self) -> Duration {
        self.start.elapsed()
    }

    /// Returns the time that remains for all further attempts.
    pub(crate) fn remaining(&self) -> Duration {
        self.within(self.options.timeout)
    }

    /// Returns whether another attempt follows if the current one fails.
    pub(crate) fn has_next(&self) -> bool {
        self.count < self.options.retries && Instant::now() + self.delay < self.deadline
    }

    /// Reports the error of an attempt, if the attempts have failed for a while and continue.
    pub(crate) fn report(&self, error: &Error) {
        if self.has_next() && self.elapsed() >= REPORT_AFTER {
            delays::report_repeated(error, self.remaining());
        }
    }

    /// Returns the remaining time, or `timeout` if that is shorter.
    pub(crate) fn within(&self, timeout: Duration) -> Duration {
        timeout.min(self.deadline.saturating_duration_since(Instant::now()))
    }

    /// Waits until the next attempt is due. Returns false if the number of attempts or their time
    /// is used up.
    pub(crate) async fn next(&mut self, error: Option<&Error>) -> bool {
        if !self.has_next() {
            return false;
        }
        if let Some(error) = error {
            self.report(error);
        }
        if let (0, Some(error), Some(on_retry)) = (self.count, error, self.options.on_retry) {
            on_retry(error, self.remaining());
        }
        tokio::time::sleep(self.delay).await;
        self.count += 1;
        self.delay = (self.delay * 2).min(self.options.max_backoff);
        true
    }
}
