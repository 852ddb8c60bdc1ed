//! A model of a producer and the leader of one partition: [`crate::sender`] against
//! [`crate::producer`].
//!
//! * **The application** adds batches of one or two records.
//! * **Requests** arrive in any order, and so do responses. A request that has timed out may arrive
//!   at any later time, or never.
//! * **Faults**: a request is not sent, times out, or is refused for a moment or for good; a
//!   response is lost; a batch expires; the topic's limit drops to one record per batch; an unclean
//!   election removes the end of the log; the leader restarts and remembers only the last batch; it
//!   forgets a producer that is idle.
//!
//! An election or a restart ends the pending requests, which were addressed to the former process.

mod actions;
mod bytes;
mod display;
mod invariants;
mod model;
mod state;

pub use actions::Action;
pub use invariants::Witness;
pub use model::{Bounds, BoundsError, SenderModel, Senders};
pub use state::World;

#[cfg(test)]
mod tests;
