//! A model of the authentication by SASL: two connections to one server, and all sequences of
//! frames on them within bounds.
//!
//! * **The server** runs the real code: each frame is an event of [`crate::sasl::step`], with real
//!   hashes.
//! * **The client** has two users, and tokens of one of them. It makes mistakes: it sends frames in
//!   any order, and answers with a wrong nonce. When it authenticates to a server of the attacker,
//!   it runs the real code too: [`crate::sasl::ClientExchange`].
//! * **The attacker** has a user of its own. It sees the proofs that the client sends and repeats
//!   them, but cannot change them. Its server knows no other passwords.
//! * **Time** passes in seconds. Tokens expire after the first one. Sessions of SCRAM last one
//!   second, those of PLAIN have no limit.
//!
//! | file | content |
//! |---|---|
//! | `model.rs` | the [`System`](super::System) and its initial state |
//! | `state.rs` | [`State`] |
//! | `actions.rs` | [`Action`], and the successors of a state |
//! | `invariants.rs` | the safety properties, each with its check |

mod account;
mod actions;
mod bounds;
mod connection;
mod display;
mod drawing;
mod impostor;
pub(crate) mod invariants;
mod model;
mod state;
mod witnesses;

pub use account::Account;
pub use actions::{Action, Frame, Transition};
pub use bounds::{Bounds, BoundsError};
pub use model::{Authentication, SaslModel};
pub use state::State;
pub use witnesses::Witness;

aliases_of!(State);
