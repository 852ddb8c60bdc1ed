//! Witnesses: situations that a search must reach for its result to be meaningful.

use super::bounds::Bounds;

witnesses! {
    |bounds: Bounds|
    /// Members know their assignment, and it is written to the log.
    GenerationIsComplete = "generation complete",
    /// Several members have partitions at the same time.
    SeveralRead = "several members read"
        if bounds.members > 1 && bounds.partitions > 1 && bounds.generations > 1,
    /// A member leaves, or its session expires.
    MemberIsRemoved = "member removed"
        if bounds.speaks != super::Protocol::Consumer || bounds.generations > 1,
    /// A commit is acknowledged.
    CommitIsAcknowledged = "commit acknowledged",
    /// A request of a former member or generation is refused.
    PastIsRefused = "member of the past refused" if bounds.generations > 1,
    /// The coordinator fails while members wait for responses.
    FailsInRebalance = "coordinator fails in a rebalance"
        if bounds.fails && bounds.speaks != super::Protocol::Consumer,
    /// A commit with an older epoch than its member's is acknowledged.
    OlderEpochCommits = "commit of an older epoch acknowledged"
        if bounds.speaks == super::Protocol::Consumer
            && bounds.members > 1
            && bounds.generations > 1,
}
