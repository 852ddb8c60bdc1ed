//! A model of one connection whose client sends requests without waiting for responses:
//! [`crate::connection`] in front of one partition.
//!
//! * **Requests** are Produce requests with one record and any `acks`, which succeed or are
//!   refused, and reads of the high watermark, which stand for all other APIs.
//! * **Groups** have any size that the core allows, because bytes arrive at any time.
//! * **The partition** is a list of records and a high watermark, which advances at any time.
//!   Its leader does not change. The model `client` has the real partition.
//! * **Faults**: a request with `acks=all` fails while it waits, by a timeout for example.
//!
//! | file | content |
//! |---|---|
//! | `model.rs` | the initial state, the possible actions, and the next state |
//! | `state.rs` | [`State`] |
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
pub use model::Connection;
pub use state::{Request, State};
pub use witnesses::Witness;
