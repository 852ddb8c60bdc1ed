//! Safety properties of quotas.

properties! {
    /// A property of a state or of a step.
    pub enum Property: u8 {
        /// In any time, the accepted bytes stay below the limit multiplied by this time and the
        /// windows, without the last request of each connection.
        AverageIsKept,
        /// A pause is not longer than the windows, and the time that the last request of each
        /// connection takes at the limit.
        PausesAreShort,
        /// If the limit was unused for long enough, a request that fits into the windows causes no
        /// pause.
        ModestUseIsFree,
        /// A consumer receives records if the limit was unused for long enough, whatever their
        /// size.
        UnusedQuotaServes,
        /// The limit of a client is that of the most specific entity: first by user, then by client
        /// id.
        MostSpecificApplies,
    }
}
