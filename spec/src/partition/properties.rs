//! Safety properties of a partition and its replicas.

properties! {
    /// A property of a state or of a step. A record is *committed* once it is below the high watermark of any leader. This includes a replaced
    /// leader that does not know its successor yet, as it has acknowledged the record to its producer.
    pub enum Property: u16 {
        /// Every replica in the ISR or ELR has all committed records.
        CandidatesHoldAllCommitted,
        /// The current leader has all committed records.
        LeaderHasAllCommitted,
        /// Committed records never change.
        CommittedNeverChanges,
        /// All records below a replica's high watermark are committed.
        HighWatermarkShowsCommittedOnly,
        /// The latest offset that consumers see never decreases.
        LatestOffsetNeverGoesBack,
        /// An offset and a leader epoch identify one record.
        OffsetEpochUnique,
        /// A leader epoch has one leader.
        OneLeaderPerEpoch,
        // If this is violated, the loss of a committed record is a few steps away.
        /// A leader waits for every replica that can be elected next.
        QuorumCoversCandidates,
        /// A fenced broker is not in the ISR, unless it stopped cleanly and is the only replica.
        FencedNotInIsr,
        /// The ELR is empty while the ISR has min.insync.replicas members.
        ElrOnlyBelowMinIsr,
        /// No election discards committed records.
        NothingCommittedIsGivenUp,
        /// No replica reports a committed offset as out of range.
        ReadersKeepTheirPlace,
    }
}
