//! A model of a replica that moves between the two log directories of a broker. The decisions are
//! those of [`crate::moves`].
//!
//! * **The log** begins with one flushed record. Each record is a segment.
//! * **A crash** may come between any two steps, also of the switch. A power loss also takes the
//!   unflushed records.
//! * **A directory** fails at any time. While the broker is stopped, it is repaired or removed.
//! * **The controller** applies the reports in their order, and the broker its decisions, both with
//!   any delay. A start has the current metadata. The controller relies on the replica if all
//!   online directories were shut down cleanly, and the assigned one is among them.
//! * **A replica that a start does not find** is offline while a directory is, and otherwise empty.
//!
//! | file | content |
//! |---|---|
//! | `model.rs` | the initial state, the possible actions, and the next state |
//! | `state.rs` | [`State`] |
//! | `actions.rs` | [`Action`], and what each does |
//! | `invariants.rs`, `liveness.rs` | the properties, each with its check |

mod actions;
mod bounds;
mod display;
mod invariants;
mod liveness;
mod model;
mod state;
mod witnesses;

pub use actions::{Action, Stop};
pub use bounds::{Bounds, BoundsError};
pub use invariants::{Property, Violations};
pub use liveness::LivenessProperty;
pub use model::Moves;
pub use state::State;
pub use witnesses::Witness;
