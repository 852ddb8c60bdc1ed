//! The name constraints of a CA (RFC 5280, section 4.2.1.10).

use std::mem::discriminant;
use std::net::IpAddr;

use x509_parser::extensions::{GeneralName, GeneralSubtree};
use x509_parser::oid_registry::OID_X509_EXT_NAME_CONSTRAINTS;
use x509_parser::x509::X509Name;

use super::Role;
use super::path::is_self_issued;
use crate::certificate::{Certificate, is_host_pattern};
use crate::der::Reader;
use crate::name::Name;

/// Maximum number of comparisons of a certificate's names with a CA's constraints.
const MAX_COMPARISONS: usize = 50_000;

/// Whether a common name counts as a host name or address if no alternative name has this type.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum CommonName {
    Checked(Role),
    Ignored,
}

/// Checks the certificates below a CA. The last one is that of the peer.
pub(super) fn check(
    ca: &Certificate<'_>,
    below: &[&Certificate<'_>],
    common_name: CommonName,
) -> Result<(), String> {
    let constraints = ca.name_constraints().map_err(|_| "has damaged name constraints")?;
    let Some(constraints) = constraints else { return Ok(()) };
    let permitted = constraints.value.permitted_subtrees.as_deref().unwrap_or_default();
    let excluded = constraints.value.excluded_subtrees.as_deref().unwrap_or_default();
    let extension = ca.extensions().iter().find(|one| one.oid == OID_X509_EXT_NAME_CONSTRAINTS);
    let is_valid = |tree: &&GeneralSubtree<'_>| !matches!(tree.base, GeneralName::Invalid(..));
    let parsed = permitted.iter().chain(excluded).filter(is_valid).count();
    if extension.and_then(|extension| count_subtrees(extension.value)) != Some(parsed) {
        return Err("has name constraints that are damaged or not supported".to_owned());
    }
    for (at, certificate) in below.iter().enumerate() {
        let is_peer = at + 1 == below.len();
        if is_peer || !is_self_issued(certificate) {
            let common_name = if is_peer { common_name } else { CommonName::Ignored };
            check_certificate(certificate, permitted, excluded, common_name)?;
        }
    }
    Ok(())
}

/// Counts the subtrees of `NameConstraints`, because the parser skips what it does not understand.
/// Returns `None` for a minimum or maximum distance, which Java rejects, too.
fn count_subtrees(der: &[u8]) -> Option<usize> {
    const MINIMUM_OF_ZERO: &[u8] = &[0x80, 1, 0];
    let mut lists = Reader(der).sequence()?;
    let mut count = 0;
    for mut list in [lists.explicit(0), lists.explicit(1)].into_iter().flatten() {
        while !list.is_empty() {
            let mut fields = list.sequence()?;
            let _base = fields.raw()?;
            if !fields.is_empty() && fields.0 != MINIMUM_OF_ZERO {
                return None;
            }
            count += 1;
        }
    }
    lists.is_empty().then_some(count)
}

/// Returns whether Java takes a common name for a host name, unlike `svc_orders` or `Alice Smith`.
fn is_plain_host_name(name: &str) -> bool {
    name.split('.').all(|label| {
        label.starts_with(|c: char| c.is_ascii_alphanumeric())
            && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
    })
}

fn check_certificate(
    certificate: &Certificate<'_>,
    permitted: &[GeneralSubtree<'_>],
    excluded: &[GeneralSubtree<'_>],
    common_name: CommonName,
) -> Result<(), String> {
    let subject = certificate.subject();
    let alternatives = certificate.subject_alternative_name();
    let alternatives = alternatives.map_err(|_| "does not allow damaged alternative names")?;
    let mut names = alternatives.map_or_default(|names| names.value.general_names.clone());
    if names.is_empty() {
        // An address that is not text becomes one that cannot be compared.
        let addresses = subject.email_addresses().map(Option::unwrap_or_default);
        names.extend(addresses.map(GeneralName::RFC822Name));
    }
    if !subject.is_empty() {
        names.push(GeneralName::DirectoryName(X509Name::new(Vec::new(), subject.der())));
    }
    let host = subject.common_name().filter(|_| common_name != CommonName::Ignored);
    let address = host.and_then(|host| host.parse().ok()).map(|address| match address {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    });
    let is_server = common_name == CommonName::Checked(Role::Server);
    let is_host_name = |host: &&str| is_plain_host_name(host) || is_server && is_host_pattern(host);
    let implied = address.as_deref().map(GeneralName::IPAddress);
    if let Some(implied) = implied.or(host.filter(is_host_name).map(GeneralName::DNSName))
        && !names.iter().any(|name| discriminant(name) == discriminant(&implied))
    {
        names.push(implied);
    }
    if names.len().saturating_mul(permitted.len() + excluded.len()) > MAX_COMPARISONS {
        return Err("has too many name constraints".to_owned());
    }
    match names.iter().find(|name| !is_allowed(name, permitted, excluded)) {
        Some(GeneralName::DirectoryName(name)) if name.as_raw() == subject.der() => {
            Err(format!("does not allow the subject {subject} in its name constraints"))
        }
        Some(name) => Err(format!("does not allow the name {name} in its name constraints")),
        None => Ok(()),
    }
}

fn is_allowed(
    name: &GeneralName<'_>,
    permitted: &[GeneralSubtree<'_>],
    excluded: &[GeneralSubtree<'_>],
) -> bool {
    let has_type = |tree: &&GeneralSubtree<'_>| discriminant(&tree.base) == discriminant(name);
    let mut permitted = permitted.iter().filter(has_type).peekable();
    let is_permitted = permitted.peek().is_none()
        || permitted.any(|tree| is_within(name, &tree.base) == Some(true));
    let is_outside = |tree: &GeneralSubtree<'_>| {
        is_within(name, &tree.base) == Some(false) && !can_expand_into(name, &tree.base)
    };
    is_permitted
        && !matches!(name, GeneralName::Invalid(..))
        && excluded.iter().filter(has_type).all(is_outside)
}

/// Returns `None` if the names cannot be compared.
fn is_within(name: &GeneralName<'_>, base: &GeneralName<'_>) -> Option<bool> {
    Some(match (name, base) {
        (GeneralName::DNSName(name), GeneralName::DNSName(base)) => {
            base.is_empty()
                || is_host_within(name, base)
                || is_host_within(name, &format!(".{base}"))
        }
        (GeneralName::RFC822Name(name), GeneralName::RFC822Name(base)) => {
            name.eq_ignore_ascii_case(base) || is_host_within(name.rsplit_once('@')?.1, base)
        }
        (GeneralName::URI(name), GeneralName::URI(base)) => {
            let authority = name.split_once("://")?.1.split(['/', '?', '#']).next()?;
            is_host_within(authority.rsplit('@').next()?.split(':').next()?, base)
        }
        (GeneralName::IPAddress(address), GeneralName::IPAddress(range)) => {
            let (network, mask) = range.split_at(range.len() / 2);
            let mut bytes = address.iter().zip(network).zip(mask);
            address.len() == network.len()
                && bytes.all(|((address, network), mask)| (address ^ network) & mask == 0)
        }
        (GeneralName::DirectoryName(name), GeneralName::DirectoryName(base)) => {
            let (name, base) = (Name::decode(name.as_raw())?, Name::decode(base.as_raw())?);
            name.canonical().starts_with(&base.canonical())
        }
        _ => return None,
    })
}

/// A base with a leading dot contains the hosts of a domain. Another base is one host.
fn is_host_within(host: &str, base: &str) -> bool {
    let (host, base) = (host.trim_end_matches('.').to_ascii_lowercase(), base.to_ascii_lowercase());
    if base.starts_with('.') { host.ends_with(&base) } else { host == base }
}

/// Returns whether a name with a wildcard may match a host of the subtree.
fn can_expand_into(name: &GeneralName<'_>, base: &GeneralName<'_>) -> bool {
    let (GeneralName::DNSName(name), GeneralName::DNSName(base)) = (name, base) else {
        return false;
    };
    let mut labels = name.trim_end_matches('.').rsplit('.');
    base.trim_start_matches('.').rsplit('.').all(|base| {
        labels.next().is_some_and(|label| label.contains('*') || label.eq_ignore_ascii_case(base))
    }) && name.contains('*')
}

#[cfg(test)]
mod tests {
    use GeneralName::{DNSName, IPAddress, RFC822Name, URI};

    use super::*;
    use crate::certificate::parse;
    use crate::certificate::tests::{certificate, subject};

    #[test]
    fn subtrees_with_a_distance_are_not_counted() {
        let count = |distance: [u8; 3]| {
            count_subtrees(&[&[0x30, 10, 0xA0, 8, 0x30, 6, 0x82, 1, b'a'][..], &distance].concat())
        };
        assert_eq!(count([0x80, 1, 0]), Some(1));
        assert_eq!(count([0x80, 1, 1]), None);
        assert_eq!(count([0x81, 1, 0]), None);
    }

    #[test]
    fn subtrees_permit_and_exclude_names_of_their_type() {
        let network = IPAddress(&[10, 0, 0, 0, 255, 0, 0, 0]);
        for (name, base, if_permitted, if_excluded) in [
            (DNSName("a.Kit.org"), DNSName("kit.org"), true, false),
            (DNSName("kit.org"), DNSName("kit.org"), true, false),
            (DNSName("kit.org"), DNSName(".kit.org"), false, true),
            (DNSName("toolkit.org"), DNSName("kit.org"), false, true),
            (DNSName("*.kit.org"), DNSName("kit.org"), true, false),
            (DNSName("*.kit.org"), DNSName("a.kit.org"), false, false),
            (DNSName("a.*.org"), DNSName("kit.org"), false, false),
            (DNSName("kit.org"), network.clone(), true, true),
            (IPAddress(&[10, 1, 2, 3]), network.clone(), true, false),
            (IPAddress(&[11, 1, 2, 3]), network.clone(), false, true),
            (IPAddress(&[10; 16]), network, false, true),
            (RFC822Name("a@kit.org"), RFC822Name("kit.org"), true, false),
            (RFC822Name("a@b.kit.org"), RFC822Name("kit.org"), false, true),
            (URI("spiffe://kit.org/a"), URI("kit.org"), true, false),
            (URI("https://kit.org@other.org/"), URI("kit.org"), false, true),
            (URI("urn:a"), URI("kit.org"), false, false),
        ] {
            let trees = [GeneralSubtree { base }];
            assert_eq!(is_allowed(&name, &trees, &[]), if_permitted, "{name} in {trees:?}");
            assert_eq!(is_allowed(&name, &[], &trees), if_excluded, "{name} not in {trees:?}");
        }
    }

    #[test]
    fn a_wildcard_in_the_common_name_of_a_server_is_constrained() {
        let trees = [GeneralSubtree { base: DNSName("team.test") }];
        for (name, if_permitted, if_excluded) in
            [("*.team.test", true, false), ("*.other.test", false, true), ("*.test", false, false)]
        {
            let der = certificate(3, &subject(12, name.as_bytes(), &[]), &[], &[]);
            let (server, role) = (parse(&der).unwrap(), CommonName::Checked(Role::Server));
            assert_eq!(
                check_certificate(&server, &trees, &[], role).is_ok(),
                if_permitted,
                "{name}"
            );
            assert_eq!(
                check_certificate(&server, &[], &trees, role).is_ok(),
                if_excluded,
                "{name}"
            );
        }
    }
}
