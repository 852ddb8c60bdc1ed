//! The work on existing partitions that runs in the background.

pub(super) mod cleaner;
pub(super) mod scrub;
