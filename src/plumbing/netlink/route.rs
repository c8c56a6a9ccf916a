//! Lists interfaces, addresses and routes over netlink, without privileges or other programs.

use std::fs::File;
use std::io;
use std::net::IpAddr;
use std::os::fd::AsRawFd;

use ipnet::IpNet;
use log_format::event::Mac;

use super::read::native_u32;
use super::{Attributes, NLM_F_DUMP, attribute, new_attribute, query, read_string};

// These constants are from rtnetlink(7).
const RTM_GETLINK: u16 = 18;
const RTM_GETADDR: u16 = 22;
const RTM_GETROUTE: u16 = 26;
const RTM_GETNEIGH: u16 = 30;
const RTM_GETNSID: u16 = 90;
const IFF_UP: u32 = 1;
const IFF_LOWER_UP: u32 = 0x1_0000;
const IFLA_ADDRESS: u16 = 1;
const IFLA_IFNAME: u16 = 3;
const IFLA_MTU: u16 = 4;
const IFLA_LINK: u16 = 5;
const IFLA_MASTER: u16 = 10;
const IFLA_LINKINFO: u16 = 18;
const IFLA_IFALIAS: u16 = 20;
const IFLA_AF_SPEC: u16 = 26;
const IFLA_GROUP: u16 = 27;
const IFLA_EXT_MASK: u16 = 29;
const IFLA_LINK_NETNSID: u16 = 37;
const IFLA_INFO_KIND: u16 = 1;
const IFLA_INFO_DATA: u16 = 2;
const IFLA_BR_FORWARD_DELAY: u16 = 1;
const IFLA_BR_VLAN_FILTERING: u16 = 7;
const RTEXT_FILTER_SKIP_STATS: u32 = 8;
const IFA_ADDRESS: u16 = 1;
const IFA_LOCAL: u16 = 2;
const RT_SCOPE_LINK: u8 = 253;
const RTA_DST: u16 = 1;
const RTA_OIF: u16 = 4;
const RTA_TABLE: u16 = 15;
const RTN_UNICAST: u8 = 1;
const RTM_F_CLONED: u32 = 0x200;
const NDA_DST: u16 = 1;
const NDA_LLADDR: u16 = 2;
const NUD_INCOMPLETE: u16 = 1;
const NUD_REACHABLE: u16 = 2;
const NUD_FAILED: u16 = 0x20;
const NETNSA_NSID: u16 = 1;
const NETNSA_FD: u16 = 3;
/// `AF_INET` with `IFLA_INET_CONF`, and `AF_INET6` with `IFLA_INET6_CONF`. The first number in
/// either is the setting `forwarding`.
const FAMILY_SETTINGS: [(u16, u16); 2] = [(2, 1), (10, 2)];
// The sizes of `ifinfomsg`, `ifaddrmsg`, `rtmsg`, `ndmsg` and `rtgenmsg`.
const LINK_BYTES: usize = 16;
const ADDRESS_BYTES: usize = 8;
const ROUTE_BYTES: usize = 12;
const NEIGHBOUR_BYTES: usize = 12;
const FAMILY_BYTES: usize = 4;

/// A network interface, as netlink lists it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Link {
    /// The interface index. An interface that is recreated gets a new one.
    pub number: u32,
    /// The interface's name, with U+FFFD for bytes that are not UTF-8.
    pub name: String,
    /// The interface's type, such as `bridge`, `veth` or `tun`; empty for a physical NIC.
    pub kind: String,
    /// The description that a program has attached to the interface.
    pub alias: String,
    /// The MAC address, if this is an Ethernet interface.
    pub mac: Option<Mac>,
    pub mtu: u32,
    /// The device group, by which firewall rules match many interfaces at once.
    pub group: u32,
    /// Whether the interface is administratively up.
    pub is_up: bool,
    /// Whether the cable is plugged in, or the other end is up.
    pub has_carrier: bool,
    /// The interface index of the bridge that this interface is a port of.
    pub master: Option<u32>,
    /// For a VLAN interface, the index of the underlying interface.
    pub parent: Option<u32>,
    /// The STP forward delay in hundredths of a second, if the interface is a bridge.
    pub forward_delay: Option<u32>,
    /// Whether the interface is a bridge with VLAN filtering.
    pub filters_vlans: bool,
    /// The namespace of a veth's other end, as [`namespace_number`] names it.
    pub peer_namespace: Option<u32>,
    /// The hardware type, such as `ARPHRD_ETHER`.
    pub hardware: u16,
    /// Whether the kernel forwards packets that arrive through this interface.
    pub forwards: bool,
}

/// An address with its prefix, or the destination of a route.
#[derive(Debug, Clone, Copy)]
pub struct Prefix {
    pub net: IpNet,
    /// The index of the interface; `None` for a route over several interfaces.
    pub link: Option<u32>,
}

/// The interfaces of the calling thread's network namespace.
/// In `ifinfomsg`, the hardware type is at byte 2, the index at 4 and the flags at 8.
pub fn links() -> io::Result<Vec<Link>> {
    let request = request_body(LINK_BYTES, IFLA_EXT_MASK, RTEXT_FILTER_SKIP_STATS);
    query_kernel(RTM_GETLINK, NLM_F_DUMP, &request, |body| {
        let attributes = body.get(LINK_BYTES..)?;
        let link_attribute = |kind| attribute(attributes, kind);
        let info = attribute(attributes, IFLA_LINKINFO);
        let info_attribute = |kind| attribute(info?, kind);
        let bridge_attribute = |kind| attribute(info_attribute(IFLA_INFO_DATA)?, kind);
        let families = Attributes::of(attributes).nested(IFLA_AF_SPEC);
        let forwarding =
            FAMILY_SETTINGS.map(|(family, settings)| families.nested(family).ne_u32(settings));
        Some(Link {
            number: read_u32(body.get(4..))?,
            name: read_string(link_attribute(IFLA_IFNAME)),
            kind: read_string(info_attribute(IFLA_INFO_KIND)),
            alias: read_string(link_attribute(IFLA_IFALIAS)),
            mac: link_attribute(IFLA_ADDRESS)
                .and_then(|bytes| bytes.try_into().ok())
                .map(Mac),
            mtu: read_u32(link_attribute(IFLA_MTU))?,
            group: read_u32(link_attribute(IFLA_GROUP)).unwrap_or_default(),
            is_up: read_u32(body.get(8..))? & IFF_UP != 0,
            has_carrier: read_u32(body.get(8..))? & IFF_LOWER_UP != 0,
            master: read_u32(link_attribute(IFLA_MASTER)),
            parent: read_u32(link_attribute(IFLA_LINK)),
            forward_delay: read_u32(bridge_attribute(IFLA_BR_FORWARD_DELAY)),
            filters_vlans: matches!(bridge_attribute(IFLA_BR_VLAN_FILTERING), Some([1])),
            peer_namespace: read_u32(link_attribute(IFLA_LINK_NETNSID)),
            hardware: u16::from_ne_bytes(*body.get(2..)?.first_chunk()?),
            forwards: forwarding.into_iter().flatten().any(|setting| setting != 0),
        })
    })
}

/// The addresses of all interfaces.
pub fn addresses() -> io::Result<Vec<Prefix>> {
    query_kernel(
        RTM_GETADDR,
        NLM_F_DUMP,
        &[0; ADDRESS_BYTES],
        parse_local_address,
    )
}

/// The addresses whose scope is wider than their own link, each with the index of its interface.
pub fn addresses_beyond_links() -> io::Result<Vec<(u32, IpAddr)>> {
    query_kernel(RTM_GETADDR, NLM_F_DUMP, &[0; ADDRESS_BYTES], |body| {
        let Prefix { net, link } = parse_local_address(body)?;
        (*body.get(3)? < RT_SCOPE_LINK).then_some((link?, net.addr()))
    })
}

/// Parses an interface's local address. On a point-to-point interface, `IFA_ADDRESS` is the other
/// end's.
fn parse_local_address(body: &[u8]) -> Option<Prefix> {
    let attributes = body.get(ADDRESS_BYTES..)?;
    let local = attribute(attributes, IFA_LOCAL).or_else(|| attribute(attributes, IFA_ADDRESS))?;
    Some(Prefix {
        net: parse_prefix(local, *body.get(1)?)?,
        link: read_u32(body.get(4..)),
    })
}

/// Whether an interface has this address with this prefix.
pub fn has_address(wanted: IpNet) -> io::Result<bool> {
    Ok(addresses()?.iter().any(|address| address.net == wanted))
}

/// The unicast routes of all tables whose destination passes `is_wanted`, without default routes.
pub fn routes(is_wanted: impl Fn(IpNet) -> bool) -> io::Result<Vec<Prefix>> {
    query_kernel(RTM_GETROUTE, NLM_F_DUMP, &[0; ROUTE_BYTES], |body| {
        let attributes = body.get(ROUTE_BYTES..)?;
        let net = parse_prefix(attribute(attributes, RTA_DST)?, *body.get(1)?)?;
        let is_unicast_route =
            *body.get(7)? == RTN_UNICAST && read_u32(body.get(8..))? & RTM_F_CLONED == 0;
        (is_unicast_route && is_wanted(net)).then(|| Prefix {
            net,
            link: read_u32(attribute(attributes, RTA_OIF)),
        })
    })
}

/// The destinations in one routing table, without default routes.
pub fn destinations(table: u32) -> io::Result<Vec<IpNet>> {
    query_kernel(RTM_GETROUTE, NLM_F_DUMP, &[0; ROUTE_BYTES], |body| {
        let attributes = body.get(ROUTE_BYTES..)?;
        let is_in_table = read_u32(attribute(attributes, RTA_TABLE))? == table
            && read_u32(body.get(8..))? & RTM_F_CLONED == 0;
        if !is_in_table {
            return None;
        }
        parse_prefix(attribute(attributes, RTA_DST)?, *body.get(1)?)
    })
}

/// The entries of the neighbour tables of IPv4 and IPv6 that have a MAC address.
pub fn neighbours() -> io::Result<Vec<(IpAddr, Mac)>> {
    query_kernel(RTM_GETNEIGH, NLM_F_DUMP, &[0; NEIGHBOUR_BYTES], |body| {
        let attributes = body.get(NEIGHBOUR_BYTES..)?;
        let mac = attribute(attributes, NDA_LLADDR)?
            .try_into()
            .ok()
            .map(Mac)?;
        Some((
            parse_prefix(attribute(attributes, NDA_DST)?, 0)?.addr(),
            mac,
        ))
    })
}

/// The neighbours that have not answered ARP or neighbour discovery.
pub fn unanswered_neighbours() -> io::Result<Vec<IpAddr>> {
    query_kernel(RTM_GETNEIGH, NLM_F_DUMP, &[0; NEIGHBOUR_BYTES], |body| {
        let address = parse_prefix(attribute(body.get(NEIGHBOUR_BYTES..)?, NDA_DST)?, 0)?.addr();
        let state = u16::from_ne_bytes(*body.get(8..)?.first_chunk()?);
        (state & (NUD_INCOMPLETE | NUD_FAILED) != 0).then_some(address)
    })
}

/// The neighbours on one interface, each with whether it has recently answered this host.
pub fn neighbours_on(link: u32) -> io::Result<Vec<(IpAddr, bool)>> {
    query_kernel(RTM_GETNEIGH, NLM_F_DUMP, &[0; NEIGHBOUR_BYTES], |body| {
        let attributes = body.get(NEIGHBOUR_BYTES..)?;
        attribute(attributes, NDA_LLADDR)?;
        let address = parse_prefix(attribute(attributes, NDA_DST)?, 0)?.addr();
        let state = u16::from_ne_bytes(*body.get(8..)?.first_chunk()?);
        (read_u32(body.get(4..))? == link).then_some((address, state == NUD_REACHABLE))
    })
}

/// The id (nsid) that this network namespace has for another one; `None` if none is assigned.
pub fn namespace_number(namespace: &File) -> io::Result<Option<u32>> {
    let request = request_body(
        FAMILY_BYTES,
        NETNSA_FD,
        namespace.as_raw_fd().cast_unsigned(),
    );
    let read = |body: &[u8]| read_u32(attribute(body.get(FAMILY_BYTES..)?, NETNSA_NSID));
    Ok(query_kernel(RTM_GETNSID, 0, &request, read)?
        .pop()
        .filter(|id| id.cast_signed() >= 0))
}

/// Builds a request body: a zeroed structure of `bytes` bytes, followed by one `u32` attribute.
fn request_body(bytes: usize, name: u16, value: u32) -> Vec<u8> {
    [vec![0; bytes], new_attribute(name, &value.to_ne_bytes())].concat()
}

/// Asks the kernel about its interfaces, addresses or routes.
fn query_kernel<T>(
    kind: u16,
    flags: u16,
    body: &[u8],
    read: impl Fn(&[u8]) -> Option<T>,
) -> io::Result<Vec<T>> {
    query(None, kind, flags, body, read)
}

fn read_u32(bytes: Option<&[u8]>) -> Option<u32> {
    native_u32(bytes?)
}

fn parse_prefix(bytes: &[u8], length: u8) -> Option<IpNet> {
    let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    IpNet::new(
        v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from))
            .ok()?,
        length,
    )
    .ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_loopback_interface_is_listed_and_its_address_is_not_valid_beyond_it() {
        let loopback = links()
            .unwrap()
            .into_iter()
            .find(|link| link.name == "lo")
            .unwrap();
        assert_eq!((loopback.number, loopback.hardware), (1, 772));
        let address: IpNet = "127.0.0.1/8".parse().unwrap();
        assert!(has_address(address).unwrap());
        assert!(
            !addresses_beyond_links()
                .unwrap()
                .contains(&(1, address.addr()))
        );
    }
}
