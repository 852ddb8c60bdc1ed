//! A model of a whole cluster around one partition. It combines the lifecycle of brokers
//! ([`super::broker`]) with their replicas ([`super::partition`]).
//!
//! * **The lifecycle** determines when a replica restarts, when its broker is online, and which one
//!   leads.
//! * **Replicas** determine the ISR. The metadata that a broker reports as replayed is the metadata
//!   that its replica acts on.
//!
//! Each of the two models makes assumptions about the other. This one checks them: see
//! [`Property`]. `papers/cluster.md` lists them.
//!
//! | file | content |
//! |---|---|
//! | `model.rs` | the [`System`](super::System) and its initial state |
//! | `state.rs` | [`State`] |
//! | `actions.rs` | [`Action`], and the successors of a state |
//! | `invariants.rs` | the safety properties, each with its check |
//! | `liveness.rs` | the liveness properties, and fairness |

mod actions;
mod bounds;
mod display;
mod invariants;
mod liveness;
mod model;
mod mutant;
mod state;
mod witnesses;

pub use actions::{Action, Transition};
pub use bounds::{Bounds, BoundsError, Switch, Switches};
pub use invariants::Property;
pub use liveness::{LiveCluster, LivenessProperty};
pub use model::{Cluster, ClusterModel};
pub use mutant::{Mutant, Mutants};
pub use state::State;
pub use witnesses::Witness;

aliases_of!(State);
aliases_of!(cluster);
aliases_of!(LivenessProperty);
