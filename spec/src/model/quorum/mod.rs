//! A model of the environment of [`crate::quorum`], with every order, loss and crash within bounds.
//!
//! * **Messages** are whole RPCs: the receiver handles the request, and then the response arrives or is lost. Requests are not part of
//!   the state: [`requests`](crate::quorum::requests) returns the current ones. Other variants of [`Network`] store each message, and
//!   serve to show that this one loses no behaviour.
//! * **A fetch** returns any number of the available entries, at least one.
//! * **Disks** lose data: a flush is an event of its own, and a crash keeps any part of the unflushed entries. A crash and the
//!   following restart are one action, which is always possible and, unless bounded, not counted.
//! * **Effects** run in order, and a crash may fall after any of them.
//! * **Timers** may fire at any time, and a leader may resign at any time.
//! * **Symmetry**: states that differ only in the names of nodes or values are equal.
//!
//! `papers/quorum.md` explains why each of these forms preserves all reachable states of a node.

mod action;
mod blame;
mod bounds;
mod checked;
mod directory;
mod draft;
mod liveness;
mod lost_majority;
mod memo;
mod message;
mod network;
mod next;
mod node;
mod pack;
mod pieces;
mod proved;
mod snapshots;
mod story;
mod symmetry;
mod value;
mod witness;
mod world;

pub use action::{Action, Cut, Leg, Rpc};
pub use bounds::{Bounds, BoundsError, Changes};
pub use checked::{QuorumModel, Transition};
pub use liveness::{LiveAction, LiveBounds, LiveModel, LiveVoters, LiveWorld, LivenessProperty};
pub use message::{Brought, Message};
pub use network::Network;
pub use node::Node;
pub use pack::Packed;
pub use snapshots::Snapshots;
pub use value::Value;
pub use witness::Witness;
pub use world::{Successor, World};

aliases_of!(LivenessProperty);

#[cfg(test)]
mod tests;
