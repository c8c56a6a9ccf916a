//! Lists interfaces, addresses and routes over netlink, without privileges or other programs.

use std::fs::File;
use std::io;
use std::net::IpAddr;
use std::os::fd::AsRawFd;

use ipnet::IpNet;
use log_format::event::Mac;
use rustix::io::Errno;
use rustix::net::{self, AddressFamily, Protocol, RecvFlags, SendFlags, SocketFlags, SocketType};

/// The size of the receive buffer. The kernel sends at most 32 KiB in one datagram.
const DATAGRAM_BYTES: usize = 32 << 10;
/// The most datagrams that are read for one netlink dump. That is enough for a full internet
/// routing table.
const MAX_DATAGRAMS: usize = 65_536;
/// The most attempts at a netlink dump, which restarts if the list changes while it is read.
const MAX_DUMP_ATTEMPTS: usize = 16;

// These constants are from netlink(7) and rtnetlink(7).
const NLMSG_ERROR: u16 = 2;
const NLMSG_DONE: u16 = 3;
const RTM_GETLINK: u16 = 18;
const RTM_GETADDR: u16 = 22;
const RTM_GETROUTE: u16 = 26;
const RTM_GETNEIGH: u16 = 30;
const RTM_GETNSID: u16 = 90;
const NLM_F_REQUEST: u16 = 1;
pub(super) const NLM_F_ACK: u16 = 4;
const NLM_F_DUMP_INTR: u16 = 0x10;
pub(super) const NLM_F_DUMP: u16 = 0x300;
const IFF_UP: u32 = 1;
const IFF_LOWER_UP: u32 = 0x1_0000;
const IFLA_ADDRESS: u16 = 1;
const IFLA_IFNAME: u16 = 3;
const IFLA_MTU: u16 = 4;
const IFLA_LINK: u16 = 5;
const IFLA_MASTER: u16 = 10;
const IFLA_LINKINFO: u16 = 18;
const IFLA_IFALIAS: u16 = 20;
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
/// Selects the type in a netlink attribute's type field; the two highest bits are flags.
const NLA_TYPE_MASK: u16 = 0x3fff;
// The sizes of `nlmsghdr`, `ifinfomsg`, `ifaddrmsg`, `rtmsg`, `ndmsg` and `rtgenmsg`.
const HEADER_BYTES: usize = 16;
const LINK_BYTES: usize = 16;
const ADDRESS_BYTES: usize = 8;
const ROUTE_BYTES: usize = 12;
const NEIGHBOUR_BYTES: usize = 12;
const FAMILY_BYTES: usize = 4;

/// A network interface, as netlink lists it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Link {
    pub(crate) number: u32,
    pub(crate) name: String,
    /// The interface's type, such as `bridge`, `veth` or `tun`; empty for a physical card.
    pub(super) kind: String,
    pub(super) alias: String,
    pub(super) mac: Option<Mac>,
    pub(super) mtu: u32,
    /// Its device group, by which rules name many interfaces at once.
    pub(super) group: u32,
    pub(crate) is_up: bool,
    /// Whether its cable is in, or its other end is up.
    pub(crate) has_carrier: bool,
    /// The interface index of the bridge that this interface is a port of.
    pub(super) master: Option<u32>,
    /// The interface index of the interface that a VLAN lies on.
    pub(super) parent: Option<u32>,
    /// The STP forward delay in hundredths of a second, if the interface is a bridge.
    pub(super) forward_delay: Option<u32>,
    /// Whether the interface is a bridge that keeps VLANs apart.
    pub(super) filters_vlans: bool,
    /// The namespace of a veth's other end, as [`namespace_number`] names it.
    pub(super) peer_namespace: Option<u32>,
}

/// An address with its prefix, or the destination of a route.
#[derive(Debug, Clone, Copy)]
pub(super) struct Prefix {
    pub(super) net: IpNet,
    /// The index of the interface; `None` for a route over several interfaces.
    pub(super) link: Option<u32>,
}

pub(crate) fn links() -> io::Result<Vec<Link>> {
    let request = request(LINK_BYTES, IFLA_EXT_MASK, RTEXT_FILTER_SKIP_STATS);
    query_kernel((RTM_GETLINK, NLM_F_DUMP), &request, |body| {
        let attributes = body.get(LINK_BYTES..)?;
        let (of_link, info) = (|wanted| attribute(attributes, wanted), attribute(attributes, IFLA_LINKINFO));
        let of_kind = |wanted| attribute(info?, wanted);
        let of_bridge = |wanted| attribute(of_kind(IFLA_INFO_DATA)?, wanted);
        Some(Link {
            number: read_u32(body.get(4..))?,
            name: read_string(of_link(IFLA_IFNAME)),
            kind: read_string(of_kind(IFLA_INFO_KIND)),
            alias: read_string(of_link(IFLA_IFALIAS)),
            mac: of_link(IFLA_ADDRESS).and_then(|bytes| bytes.try_into().ok()).map(Mac),
            mtu: read_u32(of_link(IFLA_MTU))?,
            group: read_u32(of_link(IFLA_GROUP)).unwrap_or_default(),
            is_up: read_u32(body.get(8..))? & IFF_UP != 0,
            has_carrier: read_u32(body.get(8..))? & IFF_LOWER_UP != 0,
            master: read_u32(of_link(IFLA_MASTER)),
            parent: read_u32(of_link(IFLA_LINK)),
            forward_delay: read_u32(of_bridge(IFLA_BR_FORWARD_DELAY)),
            filters_vlans: matches!(of_bridge(IFLA_BR_VLAN_FILTERING), Some([1])),
            peer_namespace: read_u32(of_link(IFLA_LINK_NETNSID)),
        })
    })
}

pub(super) fn addresses() -> io::Result<Vec<Prefix>> {
    query_kernel((RTM_GETADDR, NLM_F_DUMP), &[0; ADDRESS_BYTES], |body| {
        let attributes = body.get(ADDRESS_BYTES..)?;
        let own = attribute(attributes, IFA_LOCAL).or_else(|| attribute(attributes, IFA_ADDRESS))?;
        Some(Prefix { net: parse_prefix(own, *body.get(1)?)?, link: read_u32(body.get(4..)) })
    })
}

pub(crate) fn has_address(wanted: IpNet) -> io::Result<bool> {
    Ok(addresses()?.iter().any(|address| address.net == wanted))
}

/// The unicast routes of all tables whose destination passes `is_wanted`, without default routes.
pub(super) fn routes(is_wanted: impl Fn(IpNet) -> bool) -> io::Result<Vec<Prefix>> {
    query_kernel((RTM_GETROUTE, NLM_F_DUMP), &[0; ROUTE_BYTES], |body| {
        let attributes = body.get(ROUTE_BYTES..)?;
        let net = parse_prefix(attribute(attributes, RTA_DST)?, *body.get(1)?)?;
        let leads_somewhere = *body.get(7)? == RTN_UNICAST && read_u32(body.get(8..))? & RTM_F_CLONED == 0;
        (leads_somewhere && is_wanted(net))
            .then(|| Prefix { net, link: read_u32(attribute(attributes, RTA_OIF)) })
    })
}

/// The destinations in one routing table, without default routes.
pub(super) fn destinations(table: u32) -> io::Result<Vec<IpNet>> {
    query_kernel((RTM_GETROUTE, NLM_F_DUMP), &[0; ROUTE_BYTES], |body| {
        let attributes = body.get(ROUTE_BYTES..)?;
        let is_meant = read_u32(attribute(attributes, RTA_TABLE))? == table
            && read_u32(body.get(8..))? & RTM_F_CLONED == 0;
        parse_prefix(attribute(attributes, RTA_DST).filter(|_| is_meant)?, *body.get(1)?)
    })
}

/// Encodes an attribute of a request.
pub(super) fn new_attribute(kind: u16, value: &[u8]) -> Vec<u8> {
    let mut bytes = [4 + value.len() as u16, kind].map(u16::to_ne_bytes).concat();
    bytes.extend(value);
    bytes.resize(bytes.len().next_multiple_of(4), 0);
    bytes
}

/// The entries of the neighbour tables of IPv4 and IPv6 that have a MAC address.
pub(crate) fn neighbours() -> io::Result<Vec<(IpAddr, Mac)>> {
    query_kernel((RTM_GETNEIGH, NLM_F_DUMP), &[0; NEIGHBOUR_BYTES], |body| {
        let attributes = body.get(NEIGHBOUR_BYTES..)?;
        let mac = attribute(attributes, NDA_LLADDR)?.try_into().ok().map(Mac)?;
        Some((parse_prefix(attribute(attributes, NDA_DST)?, 0)?.addr(), mac))
    })
}

/// The neighbours that were asked for, and have not answered.
pub(crate) fn unanswered_neighbours() -> io::Result<Vec<IpAddr>> {
    query_kernel((RTM_GETNEIGH, NLM_F_DUMP), &[0; NEIGHBOUR_BYTES], |body| {
        let address = parse_prefix(attribute(body.get(NEIGHBOUR_BYTES..)?, NDA_DST)?, 0)?.addr();
        let state = u16::from_ne_bytes(*body.get(8..)?.first_chunk()?);
        (state & (NUD_INCOMPLETE | NUD_FAILED) != 0).then_some(address)
    })
}

/// The neighbours on one interface, each with whether it has lately answered this host.
pub(super) fn neighbours_on(link: u32) -> io::Result<Vec<(IpAddr, bool)>> {
    query_kernel((RTM_GETNEIGH, NLM_F_DUMP), &[0; NEIGHBOUR_BYTES], |body| {
        let attributes = body.get(NEIGHBOUR_BYTES..)?;
        attribute(attributes, NDA_LLADDR)?;
        let address = parse_prefix(attribute(attributes, NDA_DST)?, 0)?.addr();
        let state = u16::from_ne_bytes(*body.get(8..)?.first_chunk()?);
        (read_u32(body.get(4..))? == link).then_some((address, state == NUD_REACHABLE))
    })
}

/// The id (nsid) that this network namespace has for another one; `None` if none is assigned.
pub(super) fn namespace_number(namespace: &File) -> io::Result<Option<u32>> {
    let request = request(FAMILY_BYTES, NETNSA_FD, namespace.as_raw_fd().cast_unsigned());
    let read = |body: &[u8]| read_u32(attribute(body.get(FAMILY_BYTES..)?, NETNSA_NSID));
    Ok(query_kernel((RTM_GETNSID, 0), &request, read)?.pop().filter(|found| found.cast_signed() >= 0))
}

/// Builds a request body: a zeroed structure of `bytes` bytes, followed by one `u32` attribute.
fn request(bytes: usize, name: u16, value: u32) -> Vec<u8> {
    [vec![0; bytes], [8, name].map(u16::to_ne_bytes).concat(), value.to_ne_bytes().into()].concat()
}

/// Asks the kernel about its interfaces, addresses or routes.
fn query_kernel<T>(kind: (u16, u16), body: &[u8], read: impl Fn(&[u8]) -> Option<T>) -> io::Result<Vec<T>> {
    query(None, kind, body, read)
}

/// Sends a netlink request, and parses each message of the answer with `read`.
pub(super) fn query<T>(
    protocol: Option<Protocol>,
    (kind, flags): (u16, u16),
    body: &[u8],
    read: impl Fn(&[u8]) -> Option<T>,
) -> io::Result<Vec<T>> {
    let mut request = Vec::from(((HEADER_BYTES + body.len()) as u32).to_ne_bytes());
    request.extend([kind, flags | NLM_F_REQUEST].map(u16::to_ne_bytes).concat());
    request.resize(HEADER_BYTES, 0);
    request.extend(body);
    for _ in 0..MAX_DUMP_ATTEMPTS {
        if let Some(found) = query_once(protocol, &request, flags == NLM_F_DUMP, &read)? {
            return Ok(found);
        }
    }
    Err(io::Error::other("the kernel's list changes too fast to be read"))
}

/// Makes one attempt at a netlink request; `None` if the list changed while it was read.
fn query_once<T>(
    protocol: Option<Protocol>,
    request: &[u8],
    is_list: bool,
    read: impl Fn(&[u8]) -> Option<T>,
) -> io::Result<Option<Vec<T>>> {
    let socket = net::socket_with(AddressFamily::NETLINK, SocketType::RAW, SocketFlags::CLOEXEC, protocol)?;
    net::send(&socket, request, SendFlags::empty())?;
    let (mut datagram, mut found) = (vec![0; DATAGRAM_BYTES], Vec::new());
    for _ in 0..MAX_DATAGRAMS {
        // No need to block: the kernel queues the next datagram before the previous call returns.
        let (length, _) = net::recv(&socket, datagram.as_mut_slice(), RecvFlags::DONTWAIT)?;
        let mut rest = datagram.get(..length).unwrap_or_default();
        while let Some(&[a, b, c, d, e, f, g, h]) = rest.first_chunk() {
            let length = u32::from_ne_bytes([a, b, c, d]) as usize;
            let body = rest.get(HEADER_BYTES..length).ok_or(io::ErrorKind::InvalidData)?;
            if u16::from_ne_bytes([g, h]) & NLM_F_DUMP_INTR != 0 {
                return Ok(None);
            }
            if [NLMSG_DONE, NLMSG_ERROR].contains(&u16::from_ne_bytes([e, f])) {
                return match read_u32(Some(body)).map_or(0, u32::cast_signed) {
                    code @ -4_095..0 => Err(Errno::from_raw_os_error(-code).into()),
                    _ => Ok(Some(found)),
                };
            }
            found.extend(read(body));
            rest = rest.get(length.next_multiple_of(4)..).unwrap_or_default();
        }
        if !is_list {
            return Ok(Some(found));
        }
    }
    Err(io::Error::other("the kernel's list is too long"))
}

/// The types and values of the attributes in these bytes.
pub(super) fn attributes(mut bytes: &[u8]) -> impl Iterator<Item = (u16, &[u8])> {
    std::iter::from_fn(move || {
        let [a, b, c, d] = *bytes.first_chunk()?;
        let length = usize::from(u16::from_ne_bytes([a, b]));
        let value = bytes.get(4..length)?;
        bytes = bytes.get(length.next_multiple_of(4)..).unwrap_or_default();
        Some((u16::from_ne_bytes([c, d]) & NLA_TYPE_MASK, value))
    })
}

pub(super) fn attribute(bytes: &[u8], wanted: u16) -> Option<&[u8]> {
    attributes(bytes).find_map(|(kind, value)| (kind == wanted).then_some(value))
}

fn read_u32(bytes: Option<&[u8]>) -> Option<u32> {
    bytes?.first_chunk().copied().map(u32::from_ne_bytes)
}

pub(super) fn read_string(bytes: Option<&[u8]>) -> String {
    String::from_utf8_lossy(bytes.unwrap_or_default()).trim_end_matches('\0').to_owned()
}

fn parse_prefix(bytes: &[u8], length: u8) -> Option<IpNet> {
    let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    IpNet::new(v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()?, length).ok()
}
