//! A model of the replicas of a partition that compact, expire and delete records. The decisions
//! are those of [`crate::cleanup`], and each fetch is a [`crate::partition::step`] on both sides.
//!
//! * **Logs** begin with one committed record. A batch has one record, and is a segment. Logs learn
//!   their epochs from the batches, and are always flushed.
//! * **Time** is abstract. A delete horizon has passed when the next compaction begins, and the
//!   first segment may expire at any time.
//! * **Followers** in the ISR fetch each change in the same step, unless it is delayed. The others
//!   fetch one batch in a step, and may be absent for ever.
//! * **The controller** removes an absent broker from the ISR, and makes it an eligible leader
//!   replica (ELR) if fewer than `min.insync.replicas` remain. It elects any member of the ISR, or
//!   of the ELR if there is none. All brokers receive its decisions at once.
//!
//! | file | content |
//! |---|---|
//! | `model.rs` | the initial state, the possible actions, and the next state |
//! | `state.rs`, `log.rs` | [`State`], and the log of a replica with its reader |
//! | `actions.rs` | [`Action`], and what clients and the controller do |
//! | `replication.rs` | fetches, and the steps of a replica |
//! | `cleaner.rs` | compaction and retention |
//! | `consumer.rs` | the responses to consumers |
//! | `invariants.rs`, `liveness.rs` | the properties, each with its check |

mod actions;
mod bounds;
mod cleaner;
mod consumer;
mod display;
mod invariants;
mod liveness;
mod log;
mod model;
mod replication;
mod state;
mod witnesses;

pub use actions::{Action, Outage, Pace};
pub use bounds::{Bounds, BoundsError, Switch, Switches};
pub use invariants::{Property, Violations};
pub use liveness::LivenessProperty;
pub use log::Entry;
pub use model::Cleanup;
pub use state::State;
pub use witnesses::Witness;

pub use crate::cleanup::mutant;
