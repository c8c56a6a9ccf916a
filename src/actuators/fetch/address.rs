//! Addresses at which no public server can be.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};

use ipnet::{IpNet, Ipv4Net, Ipv6Net};

/// Networks that are not public (IANA's registries of special addresses). All of IPv6 outside
/// 2000::/3 is not public either.
const SPECIAL_NETWORKS: [(IpNet, &str); 21] = [
    (v4([0, 0, 0, 0], 8), "no address"),
    (v4([10, 0, 0, 0], 8), "private"),
    (v4([100, 64, 0, 0], 10), "a carrier's own"),
    (v4([127, 0, 0, 0], 8), "this machine"),
    (v4([169, 254, 0, 0], 16), "link-local"),
    (v4([172, 16, 0, 0], 12), "private"),
    (v4([192, 0, 0, 0], 24), "reserved"),
    (v4([192, 0, 2, 0], 24), "for examples"),
    (v4([192, 88, 99, 0], 24), "reserved"),
    (v4([192, 168, 0, 0], 16), "private"),
    (v4([198, 18, 0, 0], 15), "for measurements"),
    (v4([198, 51, 100, 0], 24), "for examples"),
    (v4([203, 0, 113, 0], 24), "for examples"),
    (v4([224, 0, 0, 0], 4), "multicast"),
    (v4([240, 0, 0, 0], 4), "reserved"),
    (v6([0x2001, 0], 23), "reserved"),
    (v6([0x2001, 0xdb8], 32), "for examples"),
    (v6([0x2002, 0], 16), "IPv4 within IPv6"),
    (v6([0x3fff, 0], 20), "for examples"),
    (v6([0xfc00, 0], 7), "private"),
    (v6([0xfe80, 0], 10), "link-local"),
];
const GLOBAL_V6: IpNet = v6([0x2000, 0], 3);

/// The purpose of a special-use address; `None` if the address is public.
pub(super) fn special_purpose(address: IpAddr) -> Option<&'static str> {
    let known = SPECIAL_NETWORKS
        .iter()
        .find(|(network, _)| network.contains(&address))
        .map(|(_, what)| *what);
    known.or_else(|| {
        (address.is_ipv6() && !GLOBAL_V6.contains(&address)).then_some("not for everybody")
    })
}

/// Whether an address is this machine's. No packet is sent: for a local destination, the kernel
/// chooses that same address as the source.
pub fn is_own(address: IpAddr) -> bool {
    let unspecified = match address {
        IpAddr::V4(_) => IpAddr::V4(Ipv4Addr::UNSPECIFIED),
        IpAddr::V6(_) => IpAddr::V6(Ipv6Addr::UNSPECIFIED),
    };
    // Any port will do; 9 is the discard service.
    let source = UdpSocket::bind((unspecified, 0)).and_then(|socket| {
        socket.connect((address, 9))?;
        socket.local_addr()
    });
    source.is_ok_and(|source| source.ip() == address)
}

const fn v4([a, b, c, d]: [u8; 4], length: u8) -> IpNet {
    IpNet::V4(Ipv4Net::new_assert(Ipv4Addr::new(a, b, c, d), length))
}

const fn v6([a, b]: [u16; 2], length: u8) -> IpNet {
    IpNet::V6(Ipv6Net::new_assert(
        Ipv6Addr::new(a, b, 0, 0, 0, 0, 0, 0),
        length,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_public_addresses_are_outside() {
        let special = |text: &str| special_purpose(text.parse().unwrap());
        for outside in [
            "8.8.8.8",
            "172.32.0.1",
            "192.0.1.1",
            "2606:4700::1111",
            "2001:4860:4860::8888",
        ] {
            assert_eq!(special(outside), None, "{outside}");
        }
        for inside in [
            "127.0.0.1",
            "10.9.8.7",
            "172.31.0.1",
            "192.168.1.1",
            "169.254.169.254",
            "100.127.0.1",
            "0.0.0.0",
            "255.255.255.255",
            "::1",
            "::",
            "fd00::1",
            "fe80::1",
            "ff02::1",
            "64:ff9b::a00:1",
            "2002:a00:1::",
        ] {
            assert!(special(inside).is_some(), "{inside}");
        }
    }

    #[test]
    fn this_machine_knows_its_own_addresses() {
        assert!(is_own("127.0.0.1".parse().unwrap()));
        assert!(!is_own("192.0.2.1".parse().unwrap()));
    }
}
