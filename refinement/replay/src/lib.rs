//! Replays the traces of nodes with the functions that the checker explores.
//!
//! A node that runs with `--trace-dir` writes each event of its cores, and each effect before it is
//! executed ([`kraftig_spec::quorum::trace`]). The replay passes the same events to the functions
//! that the model checker explores. The effects must be equal, every received message must have
//! been sent, and the invariants must hold after each step.
//!
//! This shows that the drivers have followed the cores in the replayed runs. It does not ask
//! whether a model allows such a run: `checker/src/runs` does that, for the models `quorum` and
//! `lifecycle`. Neither is a proof for all runs.
//!
//! * [`Traces`] finds the files of a cluster, and replays them all by the [`RULES`].
//! * [`Cases`] shows how many cases each rule has checked, and how many it has excused.
//! * Each protocol has a folder with its rules. [`quorum`] and [`controller`] read traces of their
//!   own. [`broker_trace`] reads the trace of a broker, and passes its lines to `lifecycle`,
//!   `partition`, `client`, `cleanup`, `tiering`, `coordinator`, `group`, `transaction` and
//!   `share`.
//! * `repair` has the rules for damaged replicas, and reads what [`note_tampering`] has written.
//! * `settings` derives the settings that these steps have to use. `clocks` compares their times.
//!
//! `docs/checking/replay.md` is the manual. `docs/checking/what-is-checked.md` lists what trace
//! replay does not show.

#[macro_use]
mod deviation;

// The hidden modules are public only for the tests, which use the library from outside.
#[doc(hidden)]
pub mod cases;
mod checked;
#[doc(hidden)]
pub mod cleanup;
mod client;
#[doc(hidden)]
pub mod clocks;
#[doc(hidden)]
pub mod coordinator;
mod error;
mod group;
mod lifecycle;
#[doc(hidden)]
pub mod lines;
#[doc(hidden)]
pub mod partition;
#[doc(hidden)]
pub mod repair;
#[doc(hidden)]
pub mod settings;
#[doc(hidden)]
pub mod share;
#[doc(hidden)]
pub mod tiering;
mod traces;
mod transaction;

pub mod broker_trace;
pub mod controller;
pub mod quorum;

pub use cases::{Cases, RuleCases};
pub use checked::Checked;
pub use deviation::Deviation;
pub use error::ReplayError;
pub use lines::Trace;
pub use partition::Durability;
pub use repair::tampered::note_tampering;
pub use traces::Traces;

/// The name and the sentence of each rule of the replay, by subject.
pub const RULES: [(&str, &[(&str, &str)]); 15] = [
    ("Every trace", broker_trace::RULES),
    ("Quorum", quorum::RULES),
    ("Controller", controller::RULES),
    ("Broker lifecycle", lifecycle::RULES),
    ("Replication", partition::RULES),
    ("Writes and reads", client::RULES),
    ("Cleanup and checkpoints", cleanup::RULES),
    ("Damage and repair", repair::RULES),
    ("Tiered storage", tiering::RULES),
    ("Coordinators", coordinator::RULES),
    ("Groups", group::RULES),
    ("Transactions", transaction::RULES),
    ("Share partitions", share::RULES),
    ("Settings", settings::RULES),
    ("Clocks", clocks::RULES),
];
