//! A second model of the quorum, with the semantics of its public `TLA+` specification: `KRaft.tla`
//! by Jack Vanlightly, after Kafka 3.2.
//!
//! It shares no code with [`crate::quorum`], because it serves to validate the checker. The numbers
//! of states must equal those that TLC, the checker of `TLA+`, finds for this specification and for
//! `spec/tla/KRaftTla.tla`; any difference is an error of the engine or of the model. To have the
//! same states as TLC, the model has properties that real servers need not have:
//!
//! * **Messages** remain in the state after delivery, with no copy left. Vote requests and leader
//!   announcements are sent only once, and a fetch does not get the same response twice. Therefore
//!   repeated messages cannot make the state space infinite.
//! * **A response** contains the whole request, and a follower accepts only the response to its
//!   pending fetch.
//! * **A fetch** returns one entry or none.
//! * **An announcement** of a leader that the server already follows in the same epoch makes the
//!   server [`Role::Illegal`], and resets its epoch to 0. Without restarts this cannot happen.
//!   After a restart a server is a follower without a leader, even if it had voted, and then it can
//!   happen: this is a flaw of the specification and not of Kafka.
//! * **All servers** start unattached in epoch 1.
//!
//! `state.rs` has the state, with `server.rs` and `message.rs`; `actions.rs` the actions and
//! successors, `invariants.rs` the properties, and `model.rs` the implementation of
//! [`stateright::Model`].

mod actions;
mod bounds;
mod bytes;
mod display;
mod drawing;
mod field;
mod invariants;
mod message;
mod model;
mod server;
mod state;
mod symmetry;
mod witnesses;

pub use actions::{Action, ActionKind};
pub use bounds::{Bounds, BoundsError};
pub use invariants::{Property, Violations};
pub use message::{Kind, Message};
pub use model::KraftTla;
pub use server::{Role, Server};
pub use state::{Progress, State};

aliases_of!(ActionKind);

#[cfg(test)]
mod tests;
