//! Finds the brokers that violate a property.

use super::action::Action;
use super::checked::Replicas;
use super::judge;
use super::world::World;
use crate::model::set::Set;
use crate::model::walk::name_violators;
use crate::partition::properties::Property;

impl Replicas {
    /// Names the brokers that violate a property after a step, and describes the violation.
    pub(in crate::model) fn accuse(
        &self,
        property: Property,
        before: &World,
        action: Option<Action>,
        after: &World,
    ) -> String {
        let how = match property {
            Property::CandidatesHoldAllCommitted => "which lack(s) committed records",
            Property::LeaderHasAllCommitted => "which lead(s) without all committed records",
            Property::CommittedNeverChanges => "which committed other records",
            Property::HighWatermarkShowsCommittedOnly => {
                "whose high watermark covers uncommitted records"
            }
            Property::LatestOffsetNeverGoesBack => "which report(s) an earlier latest offset",
            Property::OffsetEpochUnique => "which reused the offset and epoch of another record",
            Property::OneLeaderPerEpoch => "which lead(s) an epoch of another leader",
            Property::QuorumCoversCandidates => {
                "which commit(s) without waiting for all candidates"
            }
            Property::FencedNotInIsr => "in the ISR although fenced",
            Property::ElrOnlyBelowMinIsr => "in the ELR although the ISR is large enough",
            Property::NothingCommittedIsGivenUp => "elected without all committed records",
            Property::ReadersKeepTheirPlace => "which report(s) a committed offset as out of range",
        };
        let mut found = judge::culprits(after, self.controller.rules(), property);
        if found.is_empty() {
            found = match (property, action) {
                (Property::NothingCommittedIsGivenUp, _) => {
                    after.partition.leader.map_or(Set::NONE, Set::of)
                }
                (_, Some(Action::Fence(id))) => Set::of(id),
                _ => {
                    let changed = |id: &u8| before.node(*id) != after.node(*id);
                    let all = Set::first(self.bounds.brokers).iter().filter(changed);
                    all.fold(Set::NONE, |all, id| all.with(Set::of(id)))
                }
            };
        }
        name_violators("broker", found.iter().map(|id| id + 1), how)
    }
}
