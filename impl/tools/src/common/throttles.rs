//! The configuration that throttles replication (KIP-73).

/// The keys of a broker's rates, as a leader and as a follower.
pub(crate) const RATES: [&str; 2] =
    ["leader.replication.throttled.rate", "follower.replication.throttled.rate"];
/// The keys of a topic's replicas to which these rates apply.
pub(crate) const REPLICAS: [&str; 2] =
    ["leader.replication.throttled.replicas", "follower.replication.throttled.replicas"];

/// Resource types in requests for configurations.
pub(crate) const TOPIC: i8 = 2;
pub(crate) const BROKER: i8 = 4;

/// The sources of a value that is set for one topic, and for one broker.
pub(crate) const TOPIC_SOURCE: i8 = 1;
pub(crate) const BROKER_SOURCE: i8 = 2;
