//! A model of a whole cluster around one partition. It combines the lifecycle of brokers ([`super::broker`]) with their replicas
//! ([`super::partition`]).
//!
//! * **The lifecycle** determines when a replica restarts, when its broker is online, and which one leads.
//! * **Replicas** determine the ISR. The metadata that a broker reports as replayed is the metadata that its replica acts on.
//!
//! Each of the two models makes assumptions about the other. This one checks them: see [`Property`]. `papers/cluster.md` lists them.

mod blame;
mod bounds;
mod checked;
mod finder;
mod live;
mod mutant;
mod properties;
mod world;

pub use bounds::{Bounds, BoundsError, Switch, Switches};
pub use checked::{Cluster, ClusterModel, Witness};
pub use finder::{Action, Transition};
pub use live::{LiveCluster, LivenessProperty};
pub use mutant::{Mutant, Mutants};
pub use properties::Property;
pub use world::World;

aliases_of!(cluster);
aliases_of!(LivenessProperty);

#[cfg(test)]
mod tests;
