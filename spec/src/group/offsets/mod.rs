//! Committed offsets: commit, retention and deletion.

mod commit;
mod expire;
mod open;
mod replaced;
mod state;

#[cfg(all(test, not(feature = "model")))]
mod tests;

pub use commit::commit_in_transaction;
pub(super) use commit::validate_in_transaction;
pub(super) use replaced::Replaced;
pub(super) use state::replay;
pub use state::{Committed, Offsets, TopicPartition, Unstable, end_transaction, replay_pending};
