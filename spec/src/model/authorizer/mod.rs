//! A model of the authorizer: all sets of a few ACLs, and all their changes.
//!
//! The ACLs have few names, principals, hosts and operations, so that they overlap. After each
//! change, the model evaluates all queries that such ACLs can decide differently. The index and the
//! decisions are the server's own functions.
//!
//! A state contains the ACLs, not their index: each step begins with a new index of them. That
//! loses nothing, because
//! [`Property::IndexIsExact`](crate::authorizer::properties::Property::IndexIsExact) compares the
//! index after each step with a new one.
//!
//! | file | content |
//! |---|---|
//! | `model.rs` | the initial state, the possible actions, and the next state |
//! | `state.rs` | [`State`] |
//! | `actions.rs` | [`Action`], and what each does |
//! | `invariants.rs` | the safety properties, each with its check |

mod acl;
mod actions;
mod bounds;
mod display;
mod drawing;
pub(crate) mod invariants;
mod model;
mod state;
mod witnesses;

pub use acl::ACLS;
pub use actions::{Action, Transition};
pub use bounds::{Bounds, BoundsError};
pub use model::{Authorizer, AuthorizerModel};
pub use state::State;
pub use witnesses::Witness;

aliases_of!(State);
