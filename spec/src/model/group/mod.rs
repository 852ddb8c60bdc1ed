//! A model of one group around [`crate::group`]: a coordinator, its log and its members, and all their interleavings within bounds.
//!
//! * **The coordinator** runs the real code: every change of the group is a call of `start` or `step`. It may fail at any time, and
//!   another one replays the log. A step whose records are lost is equivalent to a request that never arrived, because no response is
//!   sent before they are committed.
//! * **Members** are small clients of either protocol. They join, leave, crash and restart. A paused member is one without actions for
//!   some time.
//! * **Requests** arrive at once, later, repeatedly or never; responses arrive at once or never.
//! * **Timers** fire at any time while they are set.
//!
//! `papers/group.md` explains why this loses no behaviour.

mod action;
mod blame;
mod checked;
mod live;
mod member;
mod request;
mod table;
mod witness;
mod world;

pub use action::Action;
pub use checked::{GroupModel, Members};
pub use live::{LiveGroup, LivenessProperty};
pub use request::{Kind, Protocol};
pub use witness::Witness;
pub use world::{Bounds, BoundsError, Transition, World};

aliases_of!(Protocol);
aliases_of!(LivenessProperty);

#[cfg(test)]
mod tests;
