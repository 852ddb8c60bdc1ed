//! Safety properties of brokers that start, stop and fail.

properties! {
    /// A property of a state or of a step. A broker is *online* if it is registered, unfenced, and not in controlled shutdown.
    pub enum Property: u8 {
        /// Leaders and members of an ISR are online, unless they stopped cleanly and are the only
        /// replica.
        InSyncIsOnline,
        /// A serving process is neither replaced nor fenced before its session expires, unless its
        /// listener has accepted a probe and then refuses one.
        ServingKeepsItsPlace,
        /// A replaced registration changes nothing, neither by heartbeats nor by a listener that
        /// refuses connections.
        FormerChangesNothing,
        /// A broker is unfenced only after it has replayed its own registration.
        UnfencedHasReplayed,
        /// A running broker in an ISR or ELR has every record that it ever had in sync.
        EligibleLacksNothing,
        /// A broker that may stop leads no partition that has other replicas.
        StopsWithoutLeading,
        /// When a broker may stop, all online brokers have replayed the end of its leadership, if
        /// the same controller moved it.
        StopIsSeen,
        /// A broker that was allowed to stop is not unfenced again.
        StoppedStaysFenced,
    }
}
