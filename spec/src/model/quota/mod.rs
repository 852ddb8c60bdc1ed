//! A model of quotas: a few connections that share a limit, and all sequences of their requests.
//!
//! * **Time** passes in seconds, or until the next connection is read again. Connections are not
//!   read while they are paused.
//! * **Requests** are small, or larger than the limit allows for all windows. A connection sends
//!   records or receives them.
//! * **The limit** may be lowered once.
//! * **The choice of the quota** does not depend on what was used. So the quotas of entities change
//!   only before the first request.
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
mod entities;
pub(crate) mod invariants;
mod model;
mod state;
mod witnesses;

pub use actions::{Action, Transition};
pub use bounds::{Bounds, BoundsError};
pub use model::{QuotaModel, Quotas};
pub use state::State;
pub use witnesses::Witness;

aliases_of!(State);
