//! The state that the partitions of a node share. It names them by their keys.

pub(super) mod assignments;
pub(super) mod catalogs;
pub(super) mod cluster;
pub(super) mod damage;
pub(super) mod remote_reads;
pub(super) mod shared_replicas;
pub(super) mod throttle;
pub(super) mod topic_config;
pub(super) mod traffic;
pub(super) mod verifier;
