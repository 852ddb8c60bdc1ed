//! The state that the partitions of a node share. It names them by their keys.

mod assignments;
mod catalogs;
mod cluster;
mod damage;
mod fetching;
mod open_segments;
mod remote_reads;
mod shared_replicas;
mod throttle;
mod topic_config;
mod tracer;
mod traffic;
mod verifier;

pub(super) use assignments::Assignments;
pub(super) use catalogs::Catalogs;
pub(crate) use catalogs::{Prefix, RemotePartition};
pub(super) use cluster::Cluster;
pub(crate) use cluster::Key;
pub(crate) use damage::Dropped;
pub(super) use damage::{Contained, Damage, DamageCounters, is_damaged};
pub(super) use fetching::Fetching;
pub(crate) use remote_reads::{Download, MAX_WINDOW_BYTES, RemoteJob, RemoteReads, Search, Window};
pub(super) use remote_reads::{Generation, Query};
pub(super) use topic_config::TopicConfig;
pub(super) use tracer::Tracer;
pub(crate) use traffic::{COUNTS, Count, Traffic};
pub(super) use verifier::Job;
