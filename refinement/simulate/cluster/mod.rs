//! Simulates a whole cluster: real nodes and real clients in one process, with simulated time,
//! network and disks. `docs/checking/simulation.md` is the manual.
//!
//! A seed becomes a [plan]: [settings] and faults. A [run] starts the nodes in a [world], and the
//! [workloads] beside them. The [nemesis] injects the faults. [batch] runs many seeds, replays
//! their traces, and reports, also the [cases] of each rule.

#[macro_use]
pub mod anomaly;
pub mod batch;
pub mod cases;
mod context;
mod lasting;
pub mod late_expansion;
pub mod nemesis;
pub mod plan;
pub mod run;
pub mod settings;
pub mod wire;
pub mod workloads;
pub mod world;
