//! The configuration keys of Kafka 4.4, and those that only this program has. Each key is one row:
//! its name, type, default, valid values, when it can change, and its effect with the
//! documentation.
//! Rows are not formatted, because they are easier to read on few lines. Keys that Kafka has
//! dropped since 4.2 are still accepted.
//!
//! `docs/reference/configuration.md` and `DescribeConfigs` take their texts from here. Keys with an
//! effect also need a field in `Config` (see `sections.rs`). Topic keys are in
//! `spec/src/controller/configs/topic_config.rs`.

mod clients;
mod cluster;
mod coordinators;
mod partitions;
mod security;
mod tiering;

use super::Default::Value;
use super::Effect::{NoEffect, OnlyDefault, TakesEffect};
use super::Kind::Long;
use super::Rule::AtLeast;
use super::Update::ReadOnly;
use super::{Default, Definition, Effect, Kind, Rule, Section, Update};

const fn key(
    name: &'static str,
    kind: Kind,
    default: Default,
    rule: Rule,
    update: Update,
    effect: Effect,
) -> Definition {
    Definition { name, kind, default, rule, update, effect, internal: false }
}

/// Defines a key that is listed only if it is set.
const fn internal(
    name: &'static str,
    kind: Kind,
    default: Default,
    rule: Rule,
    update: Update,
    effect: Effect,
) -> Definition {
    Definition { internal: true, ..key(name, kind, default, rule, update, effect) }
}

const JAVA: Effect = OnlyDefault("This node does not load Java classes.");
const REPLICATION_QUOTAS: Effect =
    NoEffect("The rates of replication throttles are averages over 10 s.");
const SHARED_THREADS: Effect = NoEffect("The threads of `num.network.threads` do this work.");

/// Keys for the same setting, in descending priority.
pub(super) static SYNONYMS: [&[&str]; 4] = [
    &["log.roll.ms", "log.roll.hours"],
    &["log.roll.jitter.ms", "log.roll.jitter.hours"],
    &["log.flush.interval.ms", "log.flush.scheduler.interval.ms"],
    &["log.retention.ms", "log.retention.minutes", "log.retention.hours"],
];

/// The rates of replication throttles. They can only be set while the node runs.
pub(super) static THROTTLES: [Definition; 3] = [
    throttle("leader.replication.throttled.rate"),
    throttle("follower.replication.throttled.rate"),
    throttle("replica.alter.log.dirs.io.max.bytes.per.second"),
];

const fn throttle(name: &'static str) -> Definition {
    let effect = TakesEffect("Maximum number of bytes per second.");
    key(name, Long, Value("9223372036854775807"), AtLeast(0), ReadOnly, effect)
}

/// All keys by subject. The order is that of the documentation.
pub(super) static SECTIONS: &[&Section] = &[
    &cluster::NODE,
    &cluster::LISTENERS,
    &cluster::QUORUM,
    &cluster::METADATA_LOG,
    &cluster::BROKERS,
    &partitions::TOPICS,
    &partitions::REPLICATION,
    &partitions::COMPACTION,
    &coordinators::CONSUMER_GROUPS,
    &clients::CONNECTIONS,
    &coordinators::TRANSACTIONS,
    &coordinators::SHARE_GROUPS,
    &coordinators::STREAMS_GROUPS,
    &tiering::TIERED,
    &clients::MONITORING,
    &clients::QUOTAS,
    &security::AUTHORIZATION,
    &security::TLS,
    &security::SASL,
    &security::TOKENS,
];
