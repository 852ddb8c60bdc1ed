//! Simulated machines. All their processes run on one thread, in the hosts of a [`turmoil::Sim`].

pub(crate) mod hash;
pub mod network;
mod process;
pub(crate) mod task;
pub(crate) mod thread;

use std::cell::Cell;
use std::time::Duration;

pub use process::Process;

thread_local! {
    static START_OF_STEP: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

/// Returns the simulated time since the start of the run.
pub fn now() -> Duration {
    turmoil::sim_elapsed().unwrap_or_else(|| START_OF_STEP.get())
}

/// Sets the result of [`now`] outside of hosts, where turmoil has no clock. Call it with
/// [`turmoil::Sim::elapsed`] between all steps.
pub fn set_now(now: Duration) {
    START_OF_STEP.set(now);
}
