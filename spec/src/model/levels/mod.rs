//! A model of the decisions that depend on `metadata.version` 30 to 33: cordoned log directories,
//! the unregistration of controllers, and upgrades. Each decision is [`crate::controller::step`].
//!
//! * **The operator** cordons any set of the first broker's directories, creates topics, raises
//!   feature levels and unregisters controllers.
//! * **The first broker** restarts any number of times. Once it has replayed its registration, its
//!   heartbeats contain its cordoned directories. One heartbeat at a time may be late.
//! * **The second broker** is always unfenced and never cordoned, so that topics can be created.
//! * **The second controller** stops, and starts with this release or with that of level 29.
//! * **Records** are committed at once, and the active controller does not change. Topics are
//!   checked when they are created, and are not part of a state.
//!
//! | file | content |
//! |---|---|
//! | `model.rs` | the initial state, the possible actions, and the next state |
//! | `state.rs` | [`State`] |
//! | `actions.rs` | [`Action`], and what each does |
//! | `controller.rs` | the metadata of a state, and the decisions on it |
//! | `invariants.rs` | the safety properties, each with its check |

mod actions;
mod bounds;
mod controller;
mod display;
mod drawing;
mod invariants;
mod model;
mod state;
mod witnesses;

pub use actions::{Action, Placement, Upgrade};
pub use bounds::{Bounds, BoundsError};
pub use invariants::{Property, Violations};
pub use model::Levels;
pub use state::{Release, State};
pub use witnesses::Witness;

pub use crate::controller::mutant;
