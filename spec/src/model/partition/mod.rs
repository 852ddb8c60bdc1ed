//! A model of one partition around [`crate::partition`]: the controller, brokers that replay its decisions with a delay, producers,
//! crashes, and all their interleavings within bounds.
//!
//! * **Replicas** run the real code: every change is a call of `step`, and every request is returned by `requests`.
//! * **The controller** decides immediately, with the functions of [`crate::controller`].
//! * **Logs** consist of the leader epoch of each record, as offset and epoch identify a record.
//!
//! Only the length of logs is bounded. This is possible because of reductions that rest on facts about the protocol and could hide bugs.
//! For each there is a long form without the reduction ([`Switch`]); `docs/models.md` lists them.

mod action;
mod blame;
mod bounds;
mod bytes;
mod canonical;
mod checked;
mod controller;
mod finder;
mod joined;
mod judge;
mod late;
mod live;
mod node;
mod proved;
mod records;
mod replication;
mod witness;
mod world;

use super::set;

pub use action::{Action, Brings};
pub use bounds::{Bounds, BoundsError, Faults, Switch, Switches};
pub use checked::{PartitionModel, Replicas};
pub use finder::Transition;
pub use live::{LivePartition, LivenessProperty};
pub use witness::Witness;
pub use world::World;

aliases_of!(LivenessProperty);

#[cfg(test)]
mod tests;
