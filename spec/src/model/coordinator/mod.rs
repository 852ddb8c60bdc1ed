//! A model of [`crate::coordinator`] on several nodes, over a replicated log with an uncommitted
//! end. `papers/coordinator.md` explains what the other models gain from it.
//!
//! * **The log** is abstract. Each node has a copy, and any node with all committed records may be
//!   elected. So an uncommitted end may survive, be lost, or return. A former leader continues
//!   until it follows the new one, and may be elected again before its coordinator has noticed.
//! * **The state machine** is a register. Its state is the list of its records, so that any
//!   difference from the log shows.
//! * **The driver** reports elections, appends and commits at any later time.
//! * **Faults**: a node restarts; an append fails after any number of records; the log lacks
//!   replicas.
//!
//! | file | content |
//! |---|---|
//! | `model.rs` | the initial state, the possible actions, and the next state |
//! | `state.rs` | [`State`], and the state machine |
//! | `actions.rs` | [`Action`], and what each does |
//! | `invariants.rs` | the safety properties, each with its check |

mod actions;
mod bounds;
mod bytes;
mod display;
mod drawing;
pub(crate) mod invariants;
mod model;
mod state;
mod witnesses;

pub use actions::Action;
pub use bounds::{Bounds, BoundsError};
pub use model::{CoordinatorModel, Coordinators};
pub use state::{Request, State};
pub use witnesses::Witness;
