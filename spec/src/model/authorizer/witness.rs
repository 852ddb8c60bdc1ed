//! Witnesses: situations that a search must reach for its result to be meaningful.

use super::world::Bounds;
use crate::authorizer::{ALLOW, Decision, PREFIXED, Rule};
use crate::controller::record::Acl;

witnesses! {
    |bounds: Bounds|
    /// An ACL for a prefix allows an operation.
    PrefixAllows = "allowed by a prefix",
    /// A new DENY denies what was allowed.
    DenyPrevails = "denied in spite of an ALLOW" if bounds.acls > 1,
    /// The removal of an ALLOW denies what it allowed.
    AllowIsRemoved = "denied after a removal",
}

impl Witness {
    /// The witnesses that a decision after a change shows, a bit for each.
    pub(super) fn of(decision: &Decision<'_>, was_allowed: bool, changed: &Acl) -> u64 {
        let is_denied = was_allowed && !decision.is_allowed;
        let is_seen = |witness: Self| match witness {
            Self::PrefixAllows => {
                matches!(decision.rule, Rule::Acl(acl) if decision.is_allowed && acl.pattern_type == PREFIXED)
            }
            Self::DenyPrevails => is_denied && changed.permission_type != ALLOW,
            Self::AllowIsRemoved => is_denied && changed.permission_type == ALLOW,
        };
        Self::ALL.into_iter().filter(|it| is_seen(*it)).fold(0, |all, it| all | it.bit())
    }
}
