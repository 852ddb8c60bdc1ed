//! A model of one transactional id around [`crate::transaction`]: its coordinator, producers and partitions, and all their interleavings
//! within bounds.
//!
//! * **The coordinator** runs the real code: every change of the transaction is a call of `start` or `step`. It may fail at any time,
//!   and another one replays the log. A step whose record is lost is equivalent to a request that never arrived, because nothing is
//!   sent before the record is committed.
//! * **Producers** are small clients that follow the rules of Kafka's. They write a record to each of some partitions, commit or abort,
//!   retry and crash. They may be replaced by others with the same transactional id, or continue later.
//! * **Partitions** hold the producer state of their leaders. As it is in their logs, a change of leaders is equivalent to a lost
//!   response. One of them may belong to `__consumer_offsets`: its markers are the same.
//! * **Requests**, including markers, arrive at once, later, repeatedly or never; responses arrive at once or never.

mod action;
mod blame;
mod bytes;
mod checked;
mod client;
mod finder;
mod live;
mod mutant;
mod partition;
mod witness;
mod world;

pub use action::Action;
pub use checked::{TransactionModel, Transactions};
pub use finder::Transition;
pub use live::{LiveTransaction, LivenessProperty};
pub use mutant::{Mutant, Mutants};
pub use witness::Witness;
pub use world::{Bounds, BoundsError, Protocol, World};

aliases_of!(LivenessProperty);

#[cfg(test)]
mod tests;
