//! Models of the protocols' environment for the model checker: network, disks and crashes. The
//! nodes run the real code: every change of a node is a call of the protocol's own `step`. Only
//! [`kraft_tla`] implements its own nodes, because it serves to validate the checker.
//!
//! Each folder except `kit` is a model. Its `model.rs` has the initial state and the steps, and
//! its `invariants.rs` checks the safety properties. [`connection`] is a short one to begin with.
//!
//! Each model implements [`stateright::Model`]. [`Extended`] adds properties of your own to it.

#[macro_use]
mod kit;

pub mod authorizer;
pub mod broker;
pub mod cleanup;
pub mod client;
pub mod cluster;
pub mod connection;
pub mod coordinator;
pub mod fetch_session;
pub mod group;
pub mod kraft_tla;
pub mod levels;
pub mod lifecycle;
pub mod moves;
pub mod partition;
pub mod quorum;
pub mod quota;
pub mod repair;
pub mod sasl;
pub mod sender;
pub mod share;
pub mod share_group;
pub mod streams_group;
pub mod tiering;
pub mod transaction;

pub use kit::checked::Checked;
pub use kit::diagram::{
    Arrow, Diagram, Drawing, Lane, LogEntry, Mark, Transit, is_leader, log_entries,
};
pub use kit::explorable::{Explorable, FAULTS, Path, PathStep, StepProperty, Witness, brief};
pub use kit::extended::Extended;
pub use kit::liveness::{
    Condition, Kind, Live, Liveness, LivenessModel, LivenessProperty, TemporalProperty,
};
pub use kit::named::{KnownBug, Named, SafetyProperty, Situation};
pub use kit::proof;
pub use kit::system::{System, Transition};
pub use kit::walk::{Move, Step, Walk, draw_path, follow};
/// The version of Stateright whose traits the models implement.
pub use stateright;

aliases_of!(model);
