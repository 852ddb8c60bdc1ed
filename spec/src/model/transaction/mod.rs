//! A model of one transactional id around [`crate::transaction`]: its coordinator, producers and
//! partitions, and all their interleavings within bounds.
//!
//! * **The coordinator** runs the real code: every change of the transaction is a call of `start`
//!   or `step`. It may fail at any time, and another one replays the log. A step whose record is
//!   lost is equivalent to a request that never arrived, because nothing is sent before the record
//!   is committed.
//! * **Producers** are small clients that follow the rules of Kafka's. They write a record to each
//!   of some partitions, commit or abort, retry and crash. They may be replaced by others with the
//!   same transactional id, or continue later.
//! * **Partitions** hold the producer state of their leaders. As it is in their logs, a change of
//!   leaders is equivalent to a lost response. One of them may belong to `__consumer_offsets`: its
//!   markers are the same.
//! * **Requests**, including markers, arrive at once, later, repeatedly or never; responses arrive
//!   at once or never.
//!
//! | file | content |
//! |---|---|
//! | `model.rs` | the [`System`](super::System) and its initial state |
//! | `state.rs` | [`State`] |
//! | `actions.rs` | [`Action`], and the successors of a state |
//! | `invariants.rs` | the safety properties, each with its check |
//! | `liveness.rs` | the liveness properties, and fairness |

mod actions;
mod bounds;
mod bytes;
mod client;
mod display;
mod draft;
mod drawing;
pub(crate) mod invariants;
mod liveness;
mod model;
mod mutant;
mod partition;
mod proved;
mod state;
mod witnesses;

pub use actions::{Action, Transition};
pub use bounds::{Bounds, BoundsError, Protocol};
pub use liveness::{LiveTransaction, LivenessProperty};
pub use model::{TransactionModel, Transactions};
pub use mutant::{Mutant, Mutants};
pub use state::State;
pub use witnesses::Witness;

aliases_of!(State);
aliases_of!(LivenessProperty);
