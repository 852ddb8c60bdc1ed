//! A model of three voters, one of which has an accident: its disk or its configuration changes
//! while it is down.
//!
//! The nodes run the real code, including [`History`](crate::quorum::History), in the order of the
//! server's driver.
//!
//! * **The initial world** is healthy. Node 1 leads epoch 1, and each node knows that all three
//!   have committed its first entry.
//! * **The accident** happens at most once, at any time. [`Accident`] lists the kinds.
//! * **Messages** are whole RPCs whose response may be lost. A fetch returns any number of the
//!   available entries, at least one. A timeout and the pre-vote request after it are one action.
//! * **Flushes** are immediate, and a crash keeps the marks.
//!
//! `papers/quorum.md` describes the properties and the limits of the model.
//!
//! | file | content |
//! |---|---|
//! | `model.rs` | the [`System`](crate::model::System) |
//! | `state.rs` | [`World`], its nodes and their logs |
//! | `driver.rs` | how a node starts, and handles messages |
//! | `actions.rs` | [`Action`], the initial world, and the successors of a world |
//! | `invariants.rs` | the safety properties, each with its check |

mod actions;
mod bounds;
mod bytes;
mod display;
mod driver;
mod invariants;
mod model;
mod state;
mod witnesses;

pub use actions::Action;
pub use bounds::{Accident, Bounds, BoundsError};
pub use invariants::{Property, Violations};
pub use model::Accidents;
pub use state::World;
pub use witnesses::Witness;

#[cfg(test)]
mod tests;
