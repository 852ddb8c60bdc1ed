//! A model of the life of a share group. The group coordinator is [`crate::group::step`], and the
//! share coordinator [`crate::share::state::step`].
//!
//! * **Members** join and leave. One whose session has expired joins again.
//! * **Administrators** reset offsets, delete them, and delete the group. They repeat that deletion
//!   until it succeeds or the group is used again.
//! * **The group coordinator** commits at once. It may fail, and another one replays the log.
//! * **Its requests** to the share coordinator are delayed, duplicated or lost, and so is the
//!   result of an attempt. They arrive in any order.
//! * **The share coordinator** forgets the epoch of a deletion as soon as no initialization of that
//!   partition is in the network, and not earlier.
//! * **The leader** of partition 0 loads the state while a member has the partition, and writes its
//!   progress at any later time.
//!
//! | file | content |
//! |---|---|
//! | `model.rs` | the initial state, the possible actions, and the next state |
//! | `state.rs` | [`State`] |
//! | `actions.rs` | [`Action`], and what each does |
//! | `group.rs` | the group coordinator's driver |
//! | `network.rs` | the requests to the share coordinator, and its driver |
//! | `invariants.rs` | the safety properties, each with its check |
//! | `liveness.rs` | the liveness properties, and fairness |

mod actions;
mod bounds;
mod display;
mod drawing;
mod group;
mod invariants;
mod liveness;
mod model;
mod network;
mod state;
mod witnesses;

pub use actions::Action;
pub use bounds::{Bounds, Switch, Switches};
pub use invariants::{Property, Violations};
pub use liveness::{LiveShareGroup, LivenessProperty};
pub use model::ShareGroups;
pub use state::State;
pub use witnesses::Witness;
