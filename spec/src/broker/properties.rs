//! Safety properties of brokers that start, stop and fail.

/// A property of a state or of a step. A broker is *online* if it is registered, unfenced, and not in controlled shutdown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Property {
    /// Leaders and members of an ISR are online, unless they stopped cleanly and are the only replica.
    InSyncIsOnline,
    /// A serving process is neither replaced nor fenced before its session expires, unless its listener has accepted a probe and then refuses one.
    ServingKeepsItsPlace,
    /// A replaced registration changes nothing, neither by heartbeats nor by a listener that refuses connections.
    FormerChangesNothing,
    /// A broker is unfenced only once it has replayed its own registration.
    UnfencedHasReplayed,
    /// A running broker in an ISR or ELR has every record that it ever had in sync: only the last clean shutdown counts.
    EligibleLacksNothing,
    /// A broker that may stop leads no partition that has other replicas.
    StopsWithoutLeading,
    /// When a broker may stop, all online brokers have replayed the end of its leadership, if the same controller moved it.
    StopIsSeen,
    /// A broker that was allowed to stop is not unfenced again.
    StoppedStaysFenced,
}

impl Property {
    /// All properties, in the order of reports.
    pub const ALL: [Self; 8] = [
        Self::InSyncIsOnline,
        Self::ServingKeepsItsPlace,
        Self::FormerChangesNothing,
        Self::UnfencedHasReplayed,
        Self::EligibleLacksNothing,
        Self::StopsWithoutLeading,
        Self::StopIsSeen,
        Self::StoppedStaysFenced,
    ];

    /// The property's name in reports.
    pub fn name(self) -> &'static str {
        match self {
            Self::InSyncIsOnline => "InSyncIsOnline",
            Self::ServingKeepsItsPlace => "ServingKeepsItsPlace",
            Self::FormerChangesNothing => "FormerChangesNothing",
            Self::UnfencedHasReplayed => "UnfencedHasReplayed",
            Self::EligibleLacksNothing => "EligibleLacksNothing",
            Self::StopsWithoutLeading => "StopsWithoutLeading",
            Self::StopIsSeen => "StopIsSeen",
            Self::StoppedStaysFenced => "StoppedStaysFenced",
        }
    }

    /// The property as a sentence.
    pub fn meaning(self) -> &'static str {
        match self {
            Self::InSyncIsOnline => {
                "Leaders and members of an ISR are online, unless they stopped cleanly and are the only replica."
            }
            Self::ServingKeepsItsPlace => {
                "A serving process is neither replaced nor fenced before its session expires, unless its listener has accepted a probe and then refuses one."
            }
            Self::FormerChangesNothing => {
                "A replaced registration changes nothing, neither by heartbeats nor by a listener that refuses connections."
            }
            Self::UnfencedHasReplayed => {
                "A broker is unfenced only after it has replayed its own registration."
            }
            Self::EligibleLacksNothing => {
                "A running broker in an ISR or ELR has every record that it ever had in sync."
            }
            Self::StopsWithoutLeading => {
                "A broker that may stop leads no partition that has other replicas."
            }
            Self::StopIsSeen => {
                "When a broker may stop, all online brokers have replayed the end of its leadership, if the same controller moved it."
            }
            Self::StoppedStaysFenced => "A broker that was allowed to stop is not unfenced again.",
        }
    }

    /// The property's bit in [`Violations`].
    pub const fn bit(self) -> Violations {
        1 << self as u8
    }
}

/// A set of violated properties, one bit each.
pub type Violations = u8;
