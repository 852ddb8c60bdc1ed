//! Certificate policies (RFC 5280, section 6.1).
//!
//! Every policy is acceptable, so a path fails only if a CA requires one, and none is valid for the
//! whole path. This needs only the lowest level of the RFC's tree of policies.

use std::collections::BTreeSet;

use x509_parser::extensions::ParsedExtension;

use super::path::is_self_issued;
use crate::certificate::Certificate;

const ANY_POLICY: &str = "2.5.29.32.0";

/// Checks a path that starts below the anchor, and ends with the peer.
pub(super) fn check(path: &[&Certificate<'_>]) -> Result<(), String> {
    let mut valid = BTreeSet::from([ANY_POLICY.to_owned()]);
    // The numbers of certificates until a policy is required, and mappings and anyPolicy end.
    let (mut until_required, mut mappings_left, mut any_left) = (u32::MAX, u32::MAX, u32::MAX);
    for (at, certificate) in path.iter().enumerate() {
        let damaged = |_| "has a chain with damaged policies".to_owned();
        let is_peer = at + 1 == path.len();
        let is_counted = is_peer || !is_self_issued(certificate);
        valid = narrow(&valid, certificate, any_left > 0 || !is_counted);
        if until_required == 0 && valid.is_empty() {
            break;
        }
        if !is_peer && let Some(mappings) = certificate.policy_mappings().map_err(damaged)? {
            let before = valid.clone();
            let pairs = mappings.value.mappings.iter().map(|one| {
                (one.issuer_domain_policy.to_id_string(), one.subject_domain_policy.to_id_string())
            });
            for (from, to) in pairs.clone() {
                if from == ANY_POLICY || to == ANY_POLICY {
                    return Err("depends on a CA that maps anyPolicy".to_owned());
                }
                valid.remove(&from);
            }
            let applies = |from: &String| before.contains(from) || before.contains(ANY_POLICY);
            let mapped = pairs.filter(|(from, _)| applies(from));
            valid.extend(mapped.filter(|_| mappings_left > 0).map(|(_, to)| to));
        }
        for counter in [&mut until_required, &mut mappings_left, &mut any_left] {
            *counter = counter.saturating_sub(is_counted.into());
        }
        if let Some(constraints) = certificate.policy_constraints().map_err(damaged)? {
            let limits = constraints.value;
            until_required = until_required.min(limits.require_explicit_policy.unwrap_or(u32::MAX));
            mappings_left = mappings_left.min(limits.inhibit_policy_mapping.unwrap_or(u32::MAX));
        }
        if let Some(inhibit) = certificate.inhibit_anypolicy().map_err(damaged)? {
            any_left = any_left.min(inhibit.value.skip_certs);
        }
    }
    if until_required == 0 && valid.is_empty() {
        return Err("lacks a certificate policy that its CA requires".to_owned());
    }
    Ok(())
}

/// Returns the policies that are valid for a certificate and for those above it.
fn narrow(
    valid: &BTreeSet<String>,
    certificate: &Certificate<'_>,
    allows_any: bool,
) -> BTreeSet<String> {
    let mut narrowed = BTreeSet::new();
    for extension in certificate.extensions() {
        let ParsedExtension::CertificatePolicies(policies) = extension.parsed_extension() else {
            continue;
        };
        let mut own: BTreeSet<_> =
            policies.iter().map(|one| one.policy_id.to_id_string()).collect();
        if own.remove(ANY_POLICY) && allows_any {
            narrowed.clone_from(valid);
        }
        narrowed
            .extend(own.into_iter().filter(|id| valid.contains(id) || valid.contains(ANY_POLICY)));
    }
    narrowed
}
