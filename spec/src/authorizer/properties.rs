//! Safety properties of the authorizer, and a decision without the index to compare with.
//!
//! The table of properties with their checks is `model/authorizer/invariants.rs`.

use std::cmp::Reverse;

use super::decision::{decide, is_for};
use super::{Client, Decision, LITERAL, Operation, PREFIXED, ResourceType, Rule, Rules, WILDCARD};
use crate::controller::record::Acl;

pub use crate::model::authorizer::invariants::{Property, Violations};

/// Whether an ACL applies to a resource.
pub fn matches(acl: &Acl, resource_type: ResourceType, name: &str) -> bool {
    let pattern = acl.resource_name.as_str();
    acl.resource_type == resource_type as i8
        && match acl.pattern_type {
            LITERAL => pattern == name || pattern == WILDCARD,
            PREFIXED => name.starts_with(pattern),
            _ => false,
        }
}

/// Decides as [`authorize`](super::authorize), but by a scan of all ACLs.
pub fn scan<'a>(
    acls: &[&'a Acl],
    rules: &Rules,
    client: Client<'_>,
    operation: Operation,
    resource_type: ResourceType,
    name: &str,
) -> Decision<'a> {
    if rules.super_users.contains(client.principal) {
        return Decision { is_allowed: true, rule: Rule::SuperUser };
    }
    let mut matching: Vec<&Acl> =
        acls.iter().copied().filter(|acl| matches(acl, resource_type, name)).collect();
    // The order of the index, which determines the ACL that a decision names: first the most
    // specific pattern.
    matching.sort();
    matching.sort_by_key(|acl| {
        let rank = match (acl.pattern_type, acl.resource_name == name) {
            (LITERAL, true) => 0,
            (LITERAL, false) => 2,
            _ => 1,
        };
        (rank, Reverse(acl.resource_name.len()), acl.principal != client.principal)
    });
    let by_pattern = matching
        .chunk_by(|one, other| {
            (&one.resource_name, one.pattern_type) == (&other.resource_name, other.pattern_type)
        })
        .map(|acls| acls.iter().copied().filter(|acl| is_for(acl, client)));
    decide(by_pattern, rules, operation)
}
