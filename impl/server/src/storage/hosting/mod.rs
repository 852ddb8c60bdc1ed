//! Opens, creates, moves, deletes and closes partitions.

pub(super) mod apply;
pub(super) mod creation;
pub(super) mod deletion;
pub(super) mod found;
pub(super) mod housekeeping;
pub(super) mod moves;
pub(super) mod observe;
pub(super) mod on_first_use;
pub(super) mod placement;
pub(super) mod recovery;
pub(super) mod renames;
pub(super) mod roles;
pub(super) mod shutdown;
pub(super) mod strays;
