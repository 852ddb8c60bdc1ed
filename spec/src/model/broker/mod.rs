//! A model of the lifecycle of brokers: processes that start, crash, pause and stop, an operator who unregisters brokers, requests that
//! are lost, delayed or duplicated, and controllers that fail.
//!
//! * **The controller** decides with the functions of [`crate::controller`], and keeps sessions as the active controller does.
//! * **Processes** are at a [`Stage`](crate::broker::Stage), and exchange the same messages as the server's broker.
//! * **One partition** has a replica on each broker, as the lifecycle affects leadership and ISR.
//!
//! No restarts, epochs or offsets are counted. The state contains only whether a process is the registered one, and whether it has
//! replayed enough metadata. Therefore the state space is finite and a search is complete. `papers/broker.md` explains why this loses no
//! behaviour.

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
mod live;
mod probe;
mod witness;
mod world;

pub(super) use controller::Change;

pub use action::{Action, Finding, Request};
pub use bounds::{Bounds, BoundsError, Switch, Switches};
pub use checked::{BrokerLifecycle, BrokerModel};
pub use finder::Transition;
pub use live::{LiveBroker, LivenessProperty};
pub use witness::Witness;
pub use world::World;

aliases_of!(BrokerLifecycle);
aliases_of!(LivenessProperty);

#[cfg(test)]
mod tests;
