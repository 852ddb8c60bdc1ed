//! Witnesses: situations that a search must reach for its result to be meaningful.

use super::bounds::Bounds;

witnesses! {
    |bounds: Bounds|
    /// A response that rests on a record is released.
    Acknowledged = "write acknowledged",
    /// A marker is released.
    MarkerSent = "marker sent",
    /// The records of several decisions wait for one append.
    Batched = "decisions share an append" if bounds.requests >= 2,
    /// The driver reports the commit of records before their append.
    CommitBeforeAppend = "commit reported before the append",
    /// A held output fails because the leadership ends.
    FailedAtResignation = "output failed at a resignation" if bounds.epochs >= 2,
    /// A response fails because the log lacks replicas.
    FailedWithoutReplicas = "response failed for lack of replicas" if bounds.faults >= 1,
    /// A new leader commits a record before it has loaded it.
    EndSurvived = "uncommitted end survived" if bounds.epochs >= 2,
    /// A replica truncates its log.
    EndLost = "uncommitted end lost" if bounds.epochs >= 2 && bounds.nodes >= 2,
    /// A node is elected while it has a state that differs from its log.
    LeadershipReturned = "leadership returned to an outdated state" if bounds.epochs >= 2,
    /// A leader loads records that are not committed.
    LoadedUncommitted = "uncommitted end loaded" if bounds.epochs >= 2 && bounds.faults >= 1,
    /// A rejection rests on an uncommitted record.
    EarlyRejection = "rejection before the commit" if bounds.requests >= 2,
    /// A heartbeat is answered while a record is uncommitted.
    EarlyKeepAlive = "heartbeat answered before the commit"
        if bounds.requests >= 2 && bounds.faults >= 1,
    /// A former leader responds from a committed state that is no longer the latest.
    StaleResponse = "response of a former leader"
        if bounds.epochs >= 2 && bounds.nodes >= 2 && bounds.requests >= 2,
}
