//! Safety properties of brokers and their replicas together.

use crate::broker::properties::Property as Life;
use crate::partition::properties::Property as Replica;

/// A property of a state or of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Property {
    /// A property of brokers.
    Life(Life),
    /// A property of replicas.
    Replica(Replica),
    /// A broker is online only after its replica acts on the broker's registration.
    OnlineReplicaActs,
    /// When a broker receives permission to stop, no replica of an online broker follows it, if the same controller moved its
    /// leadership.
    StoppedHasNoFollowers,
}

impl Property {
    /// All properties, in the order of reports.
    pub const ALL: [Self; 17] = [
        Self::StoppedHasNoFollowers,
        Self::OnlineReplicaActs,
        Self::Life(Life::InSyncIsOnline),
        Self::Life(Life::UnfencedHasReplayed),
        Self::Life(Life::StopsWithoutLeading),
        Self::Replica(Replica::CandidatesHoldAllCommitted),
        Self::Replica(Replica::LeaderHasAllCommitted),
        Self::Replica(Replica::CommittedNeverChanges),
        Self::Replica(Replica::HighWatermarkShowsCommittedOnly),
        Self::Replica(Replica::LatestOffsetNeverGoesBack),
        Self::Replica(Replica::OffsetEpochUnique),
        Self::Replica(Replica::OneLeaderPerEpoch),
        Self::Replica(Replica::QuorumCoversCandidates),
        Self::Replica(Replica::FencedNotInIsr),
        Self::Replica(Replica::ElrOnlyBelowMinIsr),
        Self::Replica(Replica::NothingCommittedIsGivenUp),
        Self::Replica(Replica::ReadersKeepTheirPlace),
    ];

    /// The name in reports.
    pub fn name(self) -> &'static str {
        match self {
            Self::Life(property) => property.name(),
            Self::Replica(property) => property.name(),
            Self::OnlineReplicaActs => "OnlineReplicaActs",
            Self::StoppedHasNoFollowers => "StoppedHasNoFollowers",
        }
    }

    /// The property as a sentence.
    pub fn meaning(self) -> &'static str {
        match self {
            Self::Life(property) => property.meaning(),
            Self::Replica(property) => property.meaning(),
            Self::OnlineReplicaActs => {
                "A broker is online only after its replica has applied the broker's registration."
            }
            Self::StoppedHasNoFollowers => {
                "When a broker may stop, no replica of an online broker follows it, if the same controller moved its leadership."
            }
        }
    }

    /// The bit in the combined set of all properties.
    pub(super) fn bit(self) -> u64 {
        match self {
            Self::Replica(property) => u64::from(property.bit()),
            Self::Life(property) => u64::from(property.bit()) << LIVES,
            Self::OnlineReplicaActs => 1 << WHOLE,
            Self::StoppedHasNoFollowers => 2 << WHOLE,
        }
    }
}

impl_named!(Property);

impl crate::model::SafetyProperty for Property {
    fn meaning(self) -> &'static str {
        self.meaning()
    }

    fn mask(self) -> u64 {
        self.bit()
    }
}

impl Property {
    /// The bit among the properties of the whole cluster.
    pub(super) fn of_whole(self) -> u8 {
        (self.bit() >> WHOLE) as u8
    }
}

/// The first bit of the properties of brokers, and the first bit of those of the whole cluster.
pub(super) const LIVES: u32 = 16;
pub(super) const WHOLE: u32 = 24;
