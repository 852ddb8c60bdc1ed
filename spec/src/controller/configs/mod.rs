//! Dynamic configurations: the keys of topics, groups and client metrics, the rules for their
//! values, and the requests that change or list them.

pub(super) mod alter_configs;
pub mod client_metrics;
mod config_value;
pub mod group_config;
pub(super) mod list_config_resources;
mod tiered_topic;
pub mod topic_config;
