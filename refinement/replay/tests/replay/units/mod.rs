//! Tests of single modules of the library. Each file is named after the module.

mod cases;
mod cleanup;
mod clocks;
mod controller_responses;
mod controller_sessions;
mod coordinator_timers;
mod partition_history;
mod partition_replica;
mod quorum_before;
mod quorum_excerpt;
mod repair;
mod settings_brokers;
mod share_leaders;
mod share_members;
mod tiering;
