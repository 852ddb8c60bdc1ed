//! A model of one group around [`crate::group`]: a coordinator, its log and its members, and all
//! their interleavings within bounds.
//!
//! * **The coordinator** runs the real code: every change of the group is a call of `start` or
//!   `step`. It may fail at any time, and another one replays the log. A step whose records are
//!   lost is equivalent to a request that never arrived, because no response is sent before they
//!   are committed.
//! * **Members** are small clients of either protocol. They join, leave, crash and restart. A
//!   paused member is one without actions for some time.
//! * **Requests** arrive at once, later, repeatedly or never; responses arrive at once or never.
//! * **Timers** fire at any time while they are set.
//!
//! `papers/group.md` explains why this loses no behaviour.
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
mod display;
mod drawing;
pub(crate) mod invariants;
mod liveness;
mod member;
mod model;
mod request;
mod state;
mod table;
mod witnesses;

pub use actions::{Action, Transition};
pub use bounds::{Bounds, BoundsError};
pub use liveness::{LiveGroup, LivenessProperty};
pub use model::{GroupModel, Members};
pub use request::{Kind, Protocol};
pub use state::State;
pub use witnesses::Witness;

aliases_of!(State);
aliases_of!(Protocol);
aliases_of!(LivenessProperty);
