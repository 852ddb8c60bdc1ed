//! A model of a streams group. The coordinator is [`crate::group::step`].
//!
//! * **The application** has one subtopology with a source topic, a changelog and one standby.
//! * **Members** A and C are threads of process P, and B is one of process Q. They join, leave and
//!   crash. A member starts a task when it receives it, and closes one at any later time. It
//!   reports its tasks when they have changed, and after a lost response.
//! * **The coordinator** commits at once. It may fail, and another one replays the log.
//! * **Commits** change no assignment, so they are no actions. Each state is asked for a commit of
//!   each member, task and epoch, which covers any delay.
//!
//! | file | content |
//! |---|---|
//! | `model.rs` | the initial state, the possible actions, and the next state |
//! | `state.rs` | [`State`] |
//! | `actions.rs` | [`Action`], and what each does |
//! | `group.rs` | the coordinator's driver |
//! | `view.rs` | what the properties read from a coordinator |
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
mod state;
mod view;
mod witnesses;

pub use actions::Action;
pub use bounds::{Bounds, Switch, Switches};
pub use invariants::{Property, Violations};
pub use liveness::{LiveStreamsGroup, LivenessProperty};
pub use model::StreamsGroups;
pub use state::State;
pub use witnesses::Witness;
