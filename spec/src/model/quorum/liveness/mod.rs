//! A model of the quorum with time, to check that it recovers once no more faults occur.
//!
//! The nodes run the real code with their complete state, which includes recent contacts between
//! followers and leaders. Their environment consists of:
//!
//! * **Links** between two nodes, which are up or down. A message over a link that is down has no
//!   effect.
//! * **Faults**, whose number is bounded: a link goes down, a node is disconnected, a node crashes
//!   and loses unflushed entries, a response is lost, or a timer fires too early. They occur at any
//!   time. A link that is down may come up again, or not.
//! * **Fair steps**, which are weakly fair and unbounded: messages over links that are up, flushes
//!   and timers.
//! * **Voters**, which are static or stored in the log. In the latter case an operator requests
//!   changes: it retries at the current leader until the voters are the desired ones, which is
//!   weakly fair too. A node follows the leader before it is added.
//! * **Time**: messages and flushes are fast, and timers are slow. A timer fires on schedule only
//!   when no message and no flush changes the state, and only if the periodic messages between
//!   nodes do not reset it, which the nodes' own functions determine. Timers fire in rounds: none
//!   fires twice before every other waiting timer has fired.
//!
//! Epochs and logs are unbounded: they are renumbered where only their order matters.
//!
//! `papers/quorum.md` describes the properties and the limits of the model.
//!
//! `state.rs` has the state, `actions.rs` the actions and successors, and `properties.rs` the
//! properties.

mod actions;
mod bytes;
mod display;
mod model;
mod normalize;
mod properties;
mod state;

pub use actions::LiveAction;
pub use model::{LiveBounds, LiveModel, LiveVoters};
pub use properties::LivenessProperty;
pub use state::LiveWorld;

#[cfg(test)]
mod tests;
