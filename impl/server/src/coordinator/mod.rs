//! The coordinators of consumer groups and transactions.
//!
//! Both are [state machines](runtime::StateMachine) in one [runtime], which writes their changes to
//! an internal topic.

mod concurrently;
pub mod find_coordinator;
mod groups;
mod regex;
mod runtime;
pub mod transactions;

pub use groups::{
    Coordinator, consumer_group_describe, consumer_group_heartbeat, delete_groups, describe_groups,
    group_formats, heartbeat, join_group, leave_group, list_groups, offset_commit, offset_delete,
    offset_fetch, sync_group, txn_offset_commit,
};
