//! Address ranges in CIDR notation, in the forms that Kafka 4.4 accepts.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use kraftig_mutable::mutable;

use super::hosts::without_zone;

/// The addresses of one family that begin with the same bits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Range {
    /// An address of the range, not always its first one.
    address: IpAddr,
    prefix_length: u8,
}

/// The reason why a text is no range.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum RangeError {
    #[error("an IP address must precede the slash, as in 10.0.0.0/8 or 2001:db8::/32")]
    Address,
    #[error("the prefix length must be a number from 0 to {0}")]
    PrefixLength(u8),
    /// An IPv4 address in IPv6 notation, with the IPv4 addresses of its range.
    #[error("IPv4 addresses need IPv4 notation. Write {}/{}", .0.address, .0.prefix_length)]
    Mapped(Range),
}

#[mutable]
impl Range {
    pub(super) fn parse(text: &str) -> Result<Self, RangeError> {
        let (address, length) = text.split_once('/').unwrap_or((text, ""));
        if !text.contains(':') {
            let address = ipv4(address).ok_or(RangeError::Address)?.into();
            let length = decimal(length, 2).filter(|length| *length <= 32);
            return Ok(Self {
                address,
                prefix_length: length.ok_or(RangeError::PrefixLength(32))?,
            });
        }
        let address = ipv6(address).ok_or(RangeError::Address)?;
        let length = length.parse::<u8>().ok().filter(|length| *length <= 128);
        let prefix_length = length.ok_or(RangeError::PrefixLength(128))?;
        match address.to_ipv4_mapped() {
            Some(address) => Err(RangeError::Mapped(Self {
                address: address.into(),
                prefix_length: prefix_length.saturating_sub(96),
            })),
            None => Ok(Self { address: address.into(), prefix_length }),
        }
    }

    pub(super) fn contains(self, client: IpAddr) -> bool {
        let common_bits = match (self.address, client.to_canonical()) {
            (IpAddr::V4(own), IpAddr::V4(other)) => {
                (own.to_bits() ^ other.to_bits()).leading_zeros()
            }
            (IpAddr::V6(own), IpAddr::V6(other)) => {
                (own.to_bits() ^ other.to_bits()).leading_zeros()
            }
            _ => return false,
        };
        common_bits >= u32::from(self.prefix_length)
    }
}

/// Parses an IPv4 address. Unlike the standard library, Kafka accepts leading zeros.
fn ipv4(text: &str) -> Option<Ipv4Addr> {
    let mut parts = text.split('.');
    let mut next = || decimal(parts.next()?, 3);
    let address = Ipv4Addr::new(next()?, next()?, next()?, next()?);
    parts.next().is_none().then_some(address)
}

fn ipv6(text: &str) -> Option<Ipv6Addr> {
    let in_brackets = text.strip_prefix('[').and_then(|text| text.strip_suffix(']'));
    without_zone(in_brackets.unwrap_or(text)).parse().ok()
}

fn decimal(text: &str, max_digits: usize) -> Option<u8> {
    let is_valid = text.len() <= max_digits && text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|_| is_valid)
}
