//! The unit in which sources are counted.

use std::net::{IpAddr, Ipv6Addr};

use crate::keyed::{Key, Purpose};

/// An IPv4 address, or the /64 of an IPv6 address, which belongs to one customer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Subject(u64);

impl Subject {
    /// The prefix length of one IPv6 subject.
    pub(crate) const PREFIX_LENGTH: u8 = 64;

    /// The subject of a canonical address.
    #[inline]
    pub(crate) fn of(address: IpAddr) -> Self {
        match address {
            // These numbers stand for the prefix ::/32, which is not assigned (RFC 4291, 2.5.5).
            IpAddr::V4(v4) => Self(u64::from(v4.to_bits())),
            IpAddr::V6(v6) => Self((v6.to_bits() >> 64) as u64),
        }
    }

    /// The subject of a telephone system, which is its whole address. The systems of many customers
    /// share a /64, and a source that is known at one of them must not be known at the others.
    #[inline]
    pub(crate) fn of_system(address: IpAddr, key: Key) -> Self {
        match address {
            IpAddr::V4(_) => Self::of(address),
            IpAddr::V6(v6) => Self(
                key.hash(Purpose::Source)
                    .add_u64(Self::of(address).0)
                    .add_u64(low_half(v6))
                    .finish(),
            ),
        }
    }

    /// The /24 or /48 around an address, which usually belongs to one operator.
    pub(crate) fn network(address: IpAddr) -> u64 {
        Self::of(address).0 & if address.is_ipv4() { !0xff } else { !0xffff }
    }

    /// The lengths of the networks around an address that may be blocked.
    pub(crate) const fn blockable_prefix_lengths(address: IpAddr) -> &'static [u8] {
        if address.is_ipv4() {
            &[Self::PREFIX_LENGTH]
        } else {
            &[Self::PREFIX_LENGTH, 56, 48]
        }
    }

    /// The first subject of the network with this prefix length around the address.
    pub(crate) fn around(address: IpAddr, length: u8) -> Self {
        Self(Self::of(address).0 & u64::MAX << (Self::PREFIX_LENGTH - length))
    }

    /// The address of the same subject with this lower half.
    pub(crate) fn with_interface_id(address: IpAddr, host: u64) -> IpAddr {
        let bits = u128::from(Self::of(address).0) << 64 | u128::from(host);
        if address.is_ipv4() {
            address
        } else {
            Ipv6Addr::from_bits(bits).into()
        }
    }

    /// The lower half of an IPv6 address.
    pub(crate) fn interface_id(address: IpAddr) -> Option<u64> {
        match address {
            IpAddr::V4(_) => None,
            IpAddr::V6(v6) => Some(low_half(v6)),
        }
    }

    pub(crate) const fn number(self) -> u64 {
        self.0
    }
}

fn low_half(address: Ipv6Addr) -> u64 {
    (address.to_bits() & u128::from(u64::MAX)) as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    fn subject(text: &str) -> Subject {
        Subject::of(text.parse().unwrap())
    }

    #[test]
    fn addresses_of_one_64_are_one_subject_and_ipv4_addresses_are_their_own() {
        assert_eq!(subject("2001:db8::1"), subject("2001:db8::ffff:2"));
        assert_ne!(subject("2001:db8::1"), subject("2001:db8:0:1::1"));
        assert_ne!(subject("192.0.2.1"), subject("192.0.2.2"));
        assert_eq!(
            Subject::interface_id("2001:db8::7".parse().unwrap()),
            Some(7)
        );
    }
}
