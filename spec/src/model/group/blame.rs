//! Finds the members or partitions that violate a property.

use super::action::Action;
use super::checked::Members;
use super::request::letter;
use super::world::World;
use crate::group::properties::Property;
use crate::model::walk::name_violators;

impl Members {
    /// Names the members or partitions that violate a property after a step, and describes the violation.
    pub(super) fn accuse(&self, property: Property, action: Action, after: &World) -> String {
        let actor = match action {
            Action::Asks { by, .. } | Action::Arrives { by, .. } => Some(letter(by.into())),
            _ => None,
        };
        match property {
            Property::OneOwner | Property::GivenUpFirst => {
                let members = after.members.iter().enumerate();
                let shares = |at: usize| {
                    let own = after.members[at].owned;
                    after
                        .members
                        .iter()
                        .enumerate()
                        .any(|(it, other)| it != at && own & other.owned != 0)
                };
                let found = members.filter(|(at, _)| shares(*at)).map(|(at, _)| letter(at));
                name_violators("member", found, "which read the same partition")
            }
            Property::PastChangesNothing => {
                name_violators("member", actor, "whose outdated request changed the group")
            }
            Property::CommitsStay => {
                let log = self.table.get(after.log);
                let offsets = after.acknowledged.iter().zip(&log.offsets).enumerate();
                let lost = offsets.filter(|(_, (acknowledged, offset))| offset < acknowledged);
                let lost = lost.map(|(partition, _)| partition);
                name_violators("partition", lost, "whose acknowledged offset is not in the log")
            }
            Property::LogIsGroup => {
                "the log, which differs from the coordinator's group".to_owned()
            }
            Property::AnsweredOnce => {
                name_violators("member", actor, "whose request led to a missing or second response")
            }
        }
    }
}
