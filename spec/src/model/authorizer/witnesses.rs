//! Witnesses: situations that a search must reach for its result to be meaningful.

use super::acl::RANGE;
use super::bounds::Bounds;
use crate::authorizer::{ALLOW, Decision, PREFIXED, Rule};
use crate::controller::record::Acl;

witnesses! {
    |bounds: Bounds|
    fn of(decision: &Decision<'_>, was_allowed: bool, changed: &Acl);

    /// An ACL for a prefix allows an operation.
    PrefixAllows = "allowed by a prefix"
        => decision.is_allowed
            && matches!(decision.rule, Rule::Acl(acl) if acl.pattern_type == PREFIXED),
    /// An ACL for an address range allows an operation.
    RangeAllows = "allowed by an address range"
        => decision.is_allowed && matches!(decision.rule, Rule::Acl(acl) if acl.host == RANGE),
    /// A new DENY denies what was allowed.
    DenyPrevails = "denied in spite of an ALLOW" if bounds.acls > 1
        => was_allowed && !decision.is_allowed && changed.permission_type != ALLOW,
    /// The removal of an ALLOW denies what it allowed.
    AllowIsRemoved = "denied after a removal"
        => was_allowed && !decision.is_allowed && changed.permission_type == ALLOW,
}
