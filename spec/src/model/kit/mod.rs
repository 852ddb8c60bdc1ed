//! What the models share. A model reaches the search through two adapters:
//!
//! ```text
//!  Model + Describe ───adapter.rs───▶ System ───checked.rs───▶ stateright::Model + Explorable
//!  actions, next state                all successors           encoded states, known bugs
//! ```
//!
//! | files | content |
//! |---|---|
//! | `model.rs`, `checker.rs` | how a model is written |
//! | `named.rs`, `switches.rs` | the names of its properties, witnesses, mutants and variants |
//! | `liveness.rs` | liveness properties, and fairness |
//! | `adapter.rs`, `system.rs`, `checked.rs`, `explorable.rs` | the way to the search |
//! | `extended.rs` | further properties, for other programs |
//! | `bytes.rs`, `symmetry.rs`, `cache.rs`, `per_thread.rs` | small states, and fast steps |
//! | `walk.rs`, `diagram.rs`, `text.rs` | paths for reports |
//! | `set.rs`, `metadata.rs`, `no_classic.rs` | parts of a cluster that several models need |
//! | `proof/` | the link to the proofs |

#[macro_use]
mod model;
#[macro_use]
pub(super) mod named;
#[macro_use]
pub(super) mod text;

mod adapter;
pub(super) mod bytes;
pub(super) mod cache;
pub(super) mod checked;
mod checker;
pub(super) mod diagram;
pub(super) mod explorable;
pub(super) mod extended;
pub(super) mod liveness;
pub(super) mod metadata;
pub(super) mod no_classic;
pub(super) mod per_thread;
pub mod proof;
pub(super) mod set;
pub(super) mod switches;
pub(super) mod symmetry;
pub(super) mod system;
pub(super) mod walk;

pub(super) use checker::Checker;
pub(super) use model::{Bounded, Describe, Model, ModelState};
pub(super) use system::Fields;
