//! The check of the Host header.
//!
//! A web site can make its own name resolve to 127.0.0.1 (DNS rebinding). The browser would then
//! let the site's scripts read the pages of this machine. Such requests have the name of the site
//! in their Host header. The port is not checked, because tunnels and containers change it.

use std::net::IpAddr;

/// The hosts by which a server may be requested.
#[derive(Debug)]
pub struct Hosts {
    names: Vec<String>,
    is_loopback_only: bool,
}

impl Hosts {
    /// `listening` is the address of the server's socket.
    pub fn new(mut names: Vec<String>, listening: IpAddr) -> Self {
        names.push("localhost".to_owned());
        Self { names, is_loopback_only: listening.is_loopback() }
    }

    /// Returns whether the value of a Host header is allowed.
    pub fn allow(&self, header: &str) -> bool {
        let Some(host) = without_port(header) else { return false };
        let is_own_address = |ip: IpAddr| ip.is_loopback() || !self.is_loopback_only;
        host.parse().is_ok_and(is_own_address)
            || self.names.iter().any(|name| name.eq_ignore_ascii_case(host))
    }
}

/// Returns the host of `HOST` or `HOST:PORT`, without the brackets of an IPv6 address.
fn without_port(header: &str) -> Option<&str> {
    let (host, rest) = match header.strip_prefix('[') {
        Some(bracketed) => bracketed.split_once(']')?,
        None => header.split_at(header.find(':').unwrap_or(header.len())),
    };
    let is_port = rest.strip_prefix(':').is_some_and(|port| port.parse::<u16>().is_ok());
    (rest.is_empty() || is_port).then_some(host)
}

/// Parses the value of `--allow-host`.
pub fn parse_host_name(text: &str) -> Result<String, String> {
    let is_valid = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
    if text.is_empty() || !text.chars().all(is_valid) {
        return Err("write one host name without a port, such as console.example.org".to_owned());
    }
    Ok(text.to_owned())
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    #[test]
    fn only_own_hosts_are_allowed() {
        let hosts = |ip: Ipv4Addr| Hosts::new(vec!["proxy.example".to_owned()], ip.into());
        let (loopback, public) = (hosts(Ipv4Addr::LOCALHOST), hosts(Ipv4Addr::UNSPECIFIED));
        for (header, on_loopback, on_public) in [
            ("localhost", true, true),
            ("LOCALHOST:80", true, true),
            ("127.0.0.1:9080", true, true),
            ("[::1]:9080", true, true),
            ("proxy.example:443", true, true),
            ("192.0.2.7:9080", false, true),
            ("other.example", false, false),
            ("localhost.other.example", false, false),
            ("127.0.0.1.other.example:9080", false, false),
            ("localhost:80@other.example", false, false),
            ("[::1].other.example", false, false),
            ("", false, false),
        ] {
            let allowed = (loopback.allow(header), public.allow(header));
            assert_eq!(allowed, (on_loopback, on_public), "{header}");
        }
    }
}
