//! Safety properties of a producer's sender.

/// A property of a state or of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Property {
    /// No record is in the log twice.
    WrittenOnce,
    /// The records in the log have the order in which they were added.
    WrittenInOrder,
    /// A record that is reported as delivered is in the log at the reported offset, unless an
    /// unclean election has removed it.
    DeliveredIsWritten,
    /// A record fails only if it has expired, was rejected, was sent more often than `retries`, or
    /// follows a gap and cannot be renumbered.
    FailsForCause,
    /// While a record has no report, a request is in flight or can be sent.
    NothingIsStuck,
}

impl Property {
    /// All properties, in the order of reports.
    pub const ALL: [Self; 5] = [
        Self::WrittenOnce,
        Self::WrittenInOrder,
        Self::DeliveredIsWritten,
        Self::FailsForCause,
        Self::NothingIsStuck,
    ];

    /// The property's name in reports.
    pub fn name(self) -> &'static str {
        match self {
            Self::WrittenOnce => "WrittenOnce",
            Self::WrittenInOrder => "WrittenInOrder",
            Self::DeliveredIsWritten => "DeliveredIsWritten",
            Self::FailsForCause => "FailsForCause",
            Self::NothingIsStuck => "NothingIsStuck",
        }
    }

    /// The property as a sentence.
    pub fn meaning(self) -> &'static str {
        match self {
            Self::WrittenOnce => "No record is in the log twice.",
            Self::WrittenInOrder => {
                "The records in the log have the order in which they were added."
            }
            Self::DeliveredIsWritten => {
                "A record that is reported as delivered is in the log at the reported offset, unless an unclean election has removed it."
            }
            Self::FailsForCause => {
                "A record fails only if it has expired, was rejected, was sent more often than `retries`, or follows a gap and cannot be renumbered."
            }
            Self::NothingIsStuck => {
                "While a record has no report, a request is in flight or can be sent."
            }
        }
    }

    /// The property's bit in [`Violations`].
    pub const fn bit(self) -> Violations {
        1 << self as u8
    }
}

/// A set of violated properties, one bit each.
pub type Violations = u8;
