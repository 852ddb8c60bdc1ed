//! Threads.

use std::io;
use std::num::NonZero;

/// Returns how many threads can run at once, like [`std::thread::available_parallelism`]. A
/// simulated process has one processor.
pub fn available_parallelism() -> io::Result<NonZero<usize>> {
    if crate::process::is_simulated() {
        return Ok(NonZero::<usize>::MIN);
    }
    std::thread::available_parallelism()
}
