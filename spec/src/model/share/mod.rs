//! A model of one share partition. The leader is [`crate::share::partition::step`], the coordinator
//! [`crate::share::state::step`], and the broker's sessions [`crate::share::session::step`].
//!
//! * **The log** has the batches 0-1, 2 and 3, as far as the bounds allow.
//! * **Members** fetch in both modes, and acknowledge any offsets, also those of others. With the
//!   switch `waiting`, a fetch without records waits until it is woken.
//! * **Leaders** follow each other. One that resigns still gets requests, and ends its writes. The
//!   request in flight of a former leader may still arrive.
//! * **The network** delivers a request together with its response. Or the request times out, and
//!   arrives at any later time or never.
//! * **The coordinator** commits at once. A state has its content, but not its log: each step
//!   starts with a replay, and checks that its own records replay to its result. With the switch
//!   `pruning`, it has the log too.
//! * **The group coordinator** initializes the state. Copies of its requests arrive at any time.
//!
//! | file | content |
//! |---|---|
//! | `model.rs` | the initial state, the possible actions, and the next state |
//! | `state.rs` | [`State`], and the log |
//! | `actions.rs` | [`Action`], and what each does |
//! | `leader.rs` | the leader's driver |
//! | `waiting.rs` | the broker's sessions, and fetches that wait |
//! | `coordinator.rs` | the share coordinator's driver, and the group coordinator |
//! | `pruning.rs` | the share coordinator's log |
//! | `ghost.rs` | what members and administrators have received, for the properties |
//! | `invariants.rs` | the safety properties, each with its check |
//! | `liveness.rs` | the liveness properties, and fairness |

mod actions;
mod bounds;
mod bytes;
mod coordinator;
pub(super) mod display;
mod drawing;
mod ghost;
pub(crate) mod invariants;
mod leader;
mod liveness;
mod model;
mod pruning;
mod state;
mod waiting;
mod witnesses;

pub use actions::{Action, Verdict};
pub use bounds::{Bounds, BoundsError, Switch, Switches};
pub use invariants::{Property, Violations};
pub use liveness::{LiveShare, LivenessProperty};
pub use model::Shares;
pub use state::State;
pub use witnesses::Witness;

pub use crate::share::mutant;
