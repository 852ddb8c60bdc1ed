//! The log directories and their own files. Nothing here knows a partition.

pub(super) mod brake;
pub(super) mod checkpoints;
pub(super) mod directory;
pub(super) mod location;
pub(super) mod observe;
pub(super) mod stored_offsets;
pub(super) mod write_back;
