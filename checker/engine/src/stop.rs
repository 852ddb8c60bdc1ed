//! Ends a search early: at a deadline, after Ctrl-C, or before the process runs out of memory.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use super::End;
use crate::os;

/// When a search must end although states remain. The default never ends it.
///
/// A search checks this between two blocks of states, so it ends slightly later.
#[derive(Clone, Debug, Default)]
pub struct Stop {
    deadline: Option<Instant>,
    max_resident_bytes: Option<u64>,
    /// Shared by all clones.
    is_interrupted: Arc<AtomicBool>,
}

impl Stop {
    /// Returns a stop that Ctrl-C interrupts. From now on, only a second Ctrl-C ends the process.
    pub fn on_ctrl_c() -> io::Result<Self> {
        let stop = Self::default();
        let shared = stop.clone();
        os::on_ctrl_c(Box::new(move || shared.interrupt()))?;
        Ok(stop)
    }

    /// Lets SIGTERM and SIGHUP interrupt this stop, instead of ending the process.
    #[cfg(unix)]
    pub fn interrupt_on_termination(&self) -> io::Result<()> {
        let shared = self.clone();
        os::on_termination(Box::new(move || shared.interrupt()))
    }

    /// Returns a stop that also applies once `time` has passed from now.
    #[must_use]
    pub fn within(&self, time: Duration) -> Self {
        let deadline = self.deadline.into_iter().chain(Instant::now().checked_add(time)).min();
        Self { deadline, ..self.clone() }
    }

    /// Returns a stop that also applies while the whole process uses more memory than this.
    #[must_use]
    pub fn within_memory(&self, bytes: u64) -> Self {
        let bytes = self.max_resident_bytes.map_or(bytes, |known| known.min(bytes));
        Self { max_resident_bytes: Some(bytes), ..self.clone() }
    }

    /// Ends all searches with this stop, or with one that was derived from the same one.
    pub fn interrupt(&self) {
        self.is_interrupted.store(true, Ordering::Relaxed);
    }

    /// Returns [`End::Interrupted`], [`End::Time`] or [`End::Memory`] if a search must end now.
    pub fn reason(&self) -> Option<End> {
        if self.is_interrupted.load(Ordering::Relaxed) {
            Some(End::Interrupted)
        } else if self.deadline.is_some_and(|deadline| Instant::now() >= deadline) {
            Some(End::Time)
        } else {
            self.max_resident_bytes.filter(|max| os::resident_bytes() > *max).map(|_| End::Memory)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_earlier_deadline_applies_and_an_interruption_is_shared() {
        let never = Stop::default();
        let late = never.within(Duration::MAX);
        let passed = late.within(Duration::ZERO).within(Duration::from_hours(1));
        assert_eq!([&never, &late, &passed].map(Stop::reason), [None, None, Some(End::Time)]);
        never.interrupt();
        assert_eq!([&never, &late, &passed].map(Stop::reason), [Some(End::Interrupted); 3]);
    }
}
