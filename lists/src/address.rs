//! The keys of a list of address ranges, and their [paths](crate::steps).

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use crate::host::normal_host;

/// The normal form of an address, which may have a port or be the host of a URL. `host_of` is the parser of URLs.
pub(crate) fn normal_address(typed: &str, host_of: impl FnOnce(&str) -> Option<String>) -> Option<String> {
    let host = normal_host(typed, host_of)?;
    // A parser of URLs finds an address in `7` and `192.0.2`, and reads `192.0.2.010` as octal. Only browsers mean that.
    let is_bare = || typed.split([':', '/']).next() == Some(&host);
    let is_mapped = || typed.starts_with('[') || typed.parse::<Ipv6Addr>().is_ok();
    let is_meant = host.parse::<IpAddr>().ok()?.is_ipv6() || typed.contains("://") || is_bare() || is_mapped();
    is_meant.then_some(host)
}

/// An address as a number, with the width of its family in bits.
pub(crate) fn number_of(address: IpAddr) -> (u32, u128) {
    match address {
        IpAddr::V4(address) => (Ipv4Addr::BITS, address.to_bits().into()),
        IpAddr::V6(address) => (Ipv6Addr::BITS, address.to_bits()),
    }
}

/// The inverse of [`number_of`].
pub(crate) fn address_of(width: u32, number: u128) -> IpAddr {
    if width == Ipv4Addr::BITS { Ipv4Addr::from_bits(number as u32).into() } else { Ipv6Addr::from_bits(number).into() }
}

/// The node of the addresses that share their first `bits` with a number.
pub(crate) fn prefix(width: u32, number: u128, bits: u32) -> Vec<u8> {
    let family = if width == Ipv4Addr::BITS { b'4' } else { b'6' };
    let digits = (width - bits..width).rev().map(|shift| b'0' + (number >> shift & 1) as u8);
    [family].into_iter().chain(digits).collect()
}

/// The path of an address in normal form. Anything else, such as a dummy's key, gets that of `0.0.0.0`.
pub(crate) fn path_of(key: &[u8]) -> Vec<u8> {
    let address = str::from_utf8(key).ok().and_then(|key| key.parse().ok());
    let (width, number) = number_of(address.unwrap_or(Ipv4Addr::UNSPECIFIED.into()));
    prefix(width, number, width)
}

/// A prefix in CIDR notation, or as an address if it has only one.
pub(crate) fn name_of(prefix: &[u8]) -> String {
    let (width, digits) = (if prefix[0] == b'4' { Ipv4Addr::BITS } else { Ipv6Addr::BITS }, &prefix[1..]);
    let bits = digits.iter().fold(0, |number, digit| number << 1 | u128::from(digit - b'0'));
    let first = address_of(width, bits.unbounded_shl(width - digits.len() as u32));
    if digits.len() as u32 == width { first.to_string() } else { format!("{first}/{}", digits.len()) }
}
