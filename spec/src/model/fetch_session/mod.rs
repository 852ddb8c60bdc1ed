//! A model of one partition in the fetch session of a consumer or a follower. The decisions are
//! those of [`crate::fetch_session`] and [`crate::partition::lag`].
//!
//! * **A check** takes a step for each lock of the driver. The partition may change between any
//!   two steps. A change and its notification are one step.
//! * **The client** sends any number of fetches, each with its previous offset or any other valid
//!   one. So it may also stop, get stuck, or lose records. Any response to a consumer may be
//!   throttled. If that leaves it without a session, the model starts again.
//! * **The other partitions** appear by their effects: a response may be full, a follower may
//!   ignore commits, and a fetch may wake up or end at any time.
//! * **The follower** is removed from the ISR at any time. The leader does not change.
//! * **A time** is recent, or older than the maximum lag. The rules only copy and compare times.
//!
//! | file | content |
//! |---|---|
//! | `model.rs` | the initial state, the possible actions, and the next state |
//! | `state.rs` | [`State`] |
//! | `actions.rs` | [`Action`], and what each does |
//! | `ghost.rs` | what the properties record about a path, without the core |
//! | `invariants.rs` | the safety properties, each with its check |

mod actions;
mod bounds;
mod bytes;
mod display;
mod ghost;
mod invariants;
mod model;
mod state;
mod witnesses;

pub use actions::Action;
pub use bounds::{Bounds, BoundsError};
pub use invariants::{Property, Violations};
pub use model::FetchSession;
pub use state::{Client, State};
pub use witnesses::Witness;
