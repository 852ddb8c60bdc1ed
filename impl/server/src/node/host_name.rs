//! The host name of this machine for other machines.

use std::net::IpAddr;
use std::sync::OnceLock;

use kraftig_host::net;

/// The source of names and addresses, which tests replace.
struct Resolver {
    /// Returns the addresses of a name, or none if it cannot be resolved.
    addresses: fn(&str) -> Vec<IpAddr>,
    /// Returns the name of an address.
    name: fn(IpAddr) -> Option<String>,
    /// Returns the addresses of this machine's interfaces.
    interfaces: fn() -> Vec<IpAddr>,
}

#[allow(clippy::disallowed_methods, reason = "simulated nodes advertise configured names")]
const SYSTEM: Resolver = Resolver {
    addresses: |name| {
        let addresses = net::resolve(name, 0).into_iter().flatten();
        addresses.map(|address| address.ip()).collect()
    },
    name: |address| dns_lookup::lookup_addr(&address).ok(),
    interfaces: || {
        let interfaces = if_addrs::get_if_addrs().unwrap_or_default();
        interfaces.iter().map(if_addrs::Interface::ip).collect()
    },
};

/// Returns the canonical name of this machine, like Java's
/// `InetAddress.getLocalHost().getCanonicalHostName()`. It is resolved once, because a name server
/// may take seconds. Blocks.
pub(super) fn canonical() -> &'static str {
    static NAME: OnceLock<String> = OnceLock::new();
    NAME.get_or_init(|| {
        let node = rustix::system::uname().nodename().to_string_lossy().into_owned();
        resolved(&node, &SYSTEM)
    })
}

fn resolved(node: &str, resolver: &Resolver) -> String {
    let addresses = (resolver.addresses)(node);
    let preferred = addresses.iter().find(|address| address.is_ipv4()).or(addresses.first());
    if let Some(address) = preferred {
        // A name that does not resolve to this address belongs to another machine.
        return (resolver.name)(*address)
            .filter(|name| (resolver.addresses)(name).contains(address))
            .unwrap_or_else(|| address.to_string());
    }
    let fallback = fallback((resolver.interfaces)());
    tracing::warn!(
        "The host name {node:?} has no address. Listeners without a host are advertised as {fallback}. Set advertised.listeners to change that."
    );
    fallback
}

/// Returns an address of this machine that other machines can reach, preferably IPv4, as with
/// names.
fn fallback(mut interfaces: Vec<IpAddr>) -> String {
    interfaces.retain(|address| match address {
        IpAddr::V4(address) => !address.is_loopback() && !address.is_link_local(),
        IpAddr::V6(address) => !address.is_loopback() && !address.is_unicast_link_local(),
    });
    let first = interfaces.iter().find(|address| address.is_ipv4()).or(interfaces.first());
    first.map_or_else(|| "localhost".to_owned(), ToString::to_string)
}

#[cfg(test)]
mod tests {
    use super::*;

    const ADDRESS: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 7));
    const NONE: Resolver =
        Resolver { addresses: |_| Vec::new(), name: |_| None, interfaces: Vec::new };

    #[test]
    fn the_name_is_the_canonical_one() {
        let resolver = Resolver {
            addresses: |name| match name {
                "node" | "node.example" => vec!["2001:db8::7".parse().unwrap(), ADDRESS],
                _ => Vec::new(),
            },
            name: |address| (address == ADDRESS).then(|| "node.example".to_owned()),
            ..NONE
        };
        assert_eq!(resolved("node", &resolver), "node.example");
    }

    #[test]
    fn name_that_does_not_resolve_back_is_ignored() {
        let addresses = |name: &str| if name == "node" { vec![ADDRESS] } else { Vec::new() };
        for name in [|_| Some("other.example".to_owned()), |_| None] {
            let resolver = Resolver { addresses, name, ..NONE };
            assert_eq!(resolved("node", &resolver), "192.0.2.7");
        }
    }

    #[test]
    fn only_the_addresses_of_this_machine_are_local() {
        use kraftig_host::net::is_local;

        let interfaces = if_addrs::get_if_addrs().unwrap();
        // An address of IPv6 is unusable until the check for duplicates has ended.
        let own = interfaces.iter().map(if_addrs::Interface::ip).filter(IpAddr::is_ipv4);
        let always = ["127.0.0.1", "::1", "0.0.0.0", "::"].map(|it| it.parse::<IpAddr>().unwrap());
        for address in own.chain(always) {
            assert!(is_local(address), "{address}");
        }
        // No host has this reserved address.
        assert!(!is_local(IpAddr::from([255, 255, 255, 254])));
    }

    #[test]
    fn address_is_used_without_a_host_name() {
        let interfaces = || {
            let all = ["127.0.0.1", "169.254.0.9", "::1", "fe80::1", "2001:db8::7", "192.0.2.7"];
            all.iter().map(|address| address.parse().unwrap()).collect()
        };
        assert_eq!(resolved("node", &Resolver { interfaces, ..NONE }), "192.0.2.7");
        assert_eq!(resolved("node", &NONE), "localhost");
    }
}
