//! The hosts that ACLs name.

use std::net::IpAddr;

use super::{ALLOW, WILDCARD};
use crate::controller::record::Acl;

/// Returns an address as Java writes it, which neither shortens IPv6 addresses nor maps IPv4
/// addresses: `0:0:0:0:0:0:0:1`.
pub fn java_address(address: IpAddr) -> String {
    match address.to_canonical() {
        IpAddr::V4(address) => address.to_string(),
        IpAddr::V6(address) => address.segments().map(|part| format!("{part:x}")).join(":"),
    }
}

/// Returns an error if the host of an ACL matches no client in Kafka 4.2, which compares texts.
pub fn check_host(host: &str) -> Result<(), String> {
    let rule = match without_zone(host).parse().map(java_address) {
        _ if host == WILDCARD => return Ok(()),
        Ok(address) if address == without_zone(host) => return Ok(()),
        Ok(address) => format!("addresses are compared as text. Write {address}"),
        Err(_) if host.contains('/') => {
            "address ranges are not supported. Create an ACL for each address, or for *".to_owned()
        }
        Err(_) => "it is no IP address. Create an ACL for each address, or for *".to_owned(),
    };
    Err(format!("Invalid host `{host}`: {rule}"))
}

/// Whether an ACL applies to a client with this address.
///
/// Kafka stores ACLs that [`check_host`] rejects, and enforces ranges from 4.4 on. Such a DENY
/// applies to all addresses that it names. Such an ALLOW applies to none, because it may have been
/// stored without effect, and must not start to grant access.
pub(super) fn is_for_host(acl: &Acl, host: &str) -> bool {
    acl.host == WILDCARD
        || without_zone(&acl.host) == host
        || acl.permission_type != ALLOW && contains(&acl.host, host) == Some(true)
}

/// Removes the interface that Java appends to a link-local IPv6 address.
fn without_zone(host: &str) -> &str {
    let zoned = host.split_once('%').filter(|(address, _)| address.starts_with("fe80:"));
    zoned.map_or(host, |(address, _)| address)
}

/// Returns whether a range in CIDR notation, or a single address, contains a host. Returns `None`
/// if a text is invalid.
fn contains(range: &str, host: &str) -> Option<bool> {
    let (network, prefix) = range.split_once('/').map_or((range, None), |(a, b)| (a, Some(b)));
    let (network, host): (IpAddr, IpAddr) = (network.parse().ok()?, host.parse().ok()?);
    let width: u32 = if network.is_ipv4() { 32 } else { 128 };
    let host_bits = width.checked_sub(prefix.map_or(Ok(width), str::parse).ok()?)?;
    let prefix_of = |address| {
        let address = match address {
            IpAddr::V4(address) => address.to_ipv6_mapped(),
            IpAddr::V6(address) => address,
        };
        address.to_bits().checked_shr(host_bits)
    };
    let is_same_family = network.to_canonical().is_ipv4() == host.is_ipv4();
    Some(is_same_family && prefix_of(network) == prefix_of(host))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::authorizer::{Acls, Client, DENY, LITERAL, Operation, ResourceType, Rule, Rules};
    use crate::authorizer::{WILDCARD_PRINCIPAL, authorize};

    #[test]
    fn addresses_are_those_of_java() {
        for (address, expected) in [
            ("127.0.0.1", "127.0.0.1"),
            ("::ffff:10.0.0.1", "10.0.0.1"),
            ("::1", "0:0:0:0:0:0:0:1"),
            ("2001:DB8::a:0:1", "2001:db8:0:0:0:a:0:1"),
        ] {
            assert_eq!(java_address(address.parse().unwrap()), expected);
        }
    }

    #[test]
    fn hosts_that_match_no_client_are_invalid() {
        for host in ["*", "10.0.0.1", "0:0:0:0:0:0:0:1", "fe80:0:0:0:0:0:0:1%eth0"] {
            assert_eq!(check_host(host), Ok(()), "{host}");
        }
        for (host, expected) in [
            ("10.0.0.0/8", "ranges are not supported"),
            ("2001:db8::/32", "ranges are not supported"),
            ("::1", "Write 0:0:0:0:0:0:0:1"),
            ("::ffff:10.0.0.1", "Write 10.0.0.1"),
            ("localhost", "no IP address"),
            ("10.0.0.*", "no IP address"),
            ("10.0.0.1:9092", "no IP address"),
            ("10.0.0.1%eth0", "no IP address"),
            ("", "no IP address"),
        ] {
            let error = check_host(host).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn stored_ranges_deny_but_do_not_allow() {
        let applies = |permission_type, named: &str, host: &str| {
            let acl = Acl {
                resource_type: ResourceType::Topic as i8,
                resource_name: "t".to_owned(),
                pattern_type: LITERAL,
                principal: WILDCARD_PRINCIPAL.to_owned(),
                host: named.to_owned(),
                operation: Operation::All as i8,
                permission_type,
            };
            let acls: Acls = [acl.into()].into_iter().collect();
            let (rules, client) = (Rules::default(), Client { principal: "User:alice", host });
            let decision =
                authorize(&acls, &rules, client, Operation::Read, ResourceType::Topic, "t");
            matches!(decision.rule, Rule::Acl(_))
        };
        for (named, host, is_denied, is_allowed) in [
            ("10.0.0.1", "10.0.0.1", true, true),
            ("10.0.0.1", "10.0.0.2", false, false),
            ("fe80:0:0:0:0:0:0:1%2", "fe80:0:0:0:0:0:0:1", true, true),
            ("10.0.0.0/9", "10.127.255.255", true, false),
            ("10.0.0.0/9", "10.128.0.0", false, false),
            ("10.0.0.1/32", "10.0.0.1", true, false),
            ("0.0.0.0/0", "192.0.2.1", true, false),
            ("0.0.0.0/0", "0:0:0:0:0:0:0:1", false, false),
            ("::/0", "0:0:0:0:0:0:0:1", true, false),
            ("::/0", "192.0.2.1", false, false),
            ("2001:db8::/32", "2001:db8:0:0:0:a:0:1", true, false),
            ("2001:db8::/32", "2001:db9:0:0:0:a:0:1", false, false),
            ("::ffff:10.0.0.0/104", "10.1.2.3", true, false),
            ("::1", "0:0:0:0:0:0:0:1", true, false),
            ("10.0.0.0/33", "10.0.0.0", false, false),
            ("localhost", "127.0.0.1", false, false),
        ] {
            let found = (applies(DENY, named, host), applies(ALLOW, named, host));
            assert_eq!(found, (is_denied, is_allowed), "{named} {host}");
        }
    }
}
