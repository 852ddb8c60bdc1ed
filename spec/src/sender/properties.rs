//! Safety properties of a producer's sender.

properties! {
    /// A property of a state or of a step.
    pub enum Property: u8 {
        /// No record is in the log twice.
        WrittenOnce,
        /// The records in the log have the order in which they were added.
        WrittenInOrder,
        /// A record that is reported as delivered is in the log at the reported offset, unless an
        /// unclean election has removed it.
        DeliveredIsWritten,
        /// A record fails only if it has expired, was rejected, was sent more often than `retries`,
        /// or follows a gap and cannot be renumbered.
        FailsForCause,
        /// While a record has no report, a request is in flight or can be sent.
        NothingIsStuck,
    }
}
