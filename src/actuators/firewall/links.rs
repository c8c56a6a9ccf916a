//! The network devices of the calling thread's namespace and their addresses, as the kernel lists
//! them.
//! `/sys/class/net` is no help: it shows those of the namespace in which it was mounted.

use std::collections::BTreeMap;
use std::io;
use std::iter::successors;
use std::net::IpAddr;

use netlink_sys::{Socket, SocketAddr};

use super::parse::{Attributes, Body, Message, Messages};

/// `NETLINK_ROUTE`
const PROTOCOL: isize = 0;
/// Bytes of one datagram: the kernel fills at most 32 KiB at a time.
const DATAGRAM_BYTES: usize = 64 * 1024;
/// Datagrams of one listing: each holds a device at least.
const MAX_DATAGRAMS: u32 = 65_536;
/// How often a listing is asked for again that changed halfway.
const MAX_LISTINGS: u32 = 16;

/// Devices on top of each other: the kernel's `MAX_NEST_DEV`.
const MAX_STACKED: usize = 8;

/// `RTM_GETLINK`
const GET_LINK: u16 = 18;
/// `NLM_F_REQUEST | NLM_F_DUMP`
const REQUEST_ALL: u16 = 0x301;
/// Bytes of an ifinfomsg: family u8, nothing u8, hardware u16, number i32, flags u32, change u32.
const LINK_BYTES: usize = 16;
/// `IFLA_IFNAME`
const NAME: u16 = 3;
/// `IFLA_LINK`
const LOWER: u16 = 5;
/// `IFLA_MASTER`
const MASTER: u16 = 10;
/// `IFLA_LINKINFO`
const INFO: u16 = 18;
/// `IFLA_INFO_KIND`
const INFO_KIND: u16 = 1;
/// `IFLA_AF_SPEC`
const OF_FAMILIES: u16 = 26;
/// `AF_INET` with `IFLA_INET_CONF`, and `AF_INET6` with `IFLA_INET6_CONF`. The first number in
/// either is the setting `forwarding`.
const SETTINGS: [(u16, u16); 2] = [(2, 1), (10, 2)];
/// `IFLA_GROUP`
const GROUP: u16 = 27;
/// `IFLA_EXT_MASK`
const ASKED: u16 = 29;
/// `RTEXT_FILTER_SKIP_STATS`
const WITHOUT_COUNTS: u32 = 8;
/// `IFLA_LINK_NETNSID`
const LOWER_IS_ELSEWHERE: u16 = 37;

/// `RTM_GETADDR`
const GET_ADDRESS: u16 = 22;
/// Bytes of an ifaddrmsg: family u8, prefix length u8, flags u8, scope u8, device's number u32.
const ADDRESS_BYTES: usize = 8;
/// `IFA_ADDRESS`: of a point-to-point device it is the other end's.
const ADDRESS: u16 = 1;
/// `IFA_LOCAL`
const OWN_ADDRESS: u16 = 2;
/// `RT_SCOPE_LINK`: the address is of no use beyond the device's own link.
const SCOPE_LINK: u8 = 253;

/// `ARPHRD_ETHER`
const ETHERNET: u16 = 1;
/// `ARPHRD_LOOPBACK`; its frames have an Ethernet header, too.
const LOOPBACK: u16 = 772;

/// A network device.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Link {
    /// Its name, perhaps one that no script can hold.
    pub(crate) name: String,
    /// Its number; a device that is made again has another one.
    pub(crate) number: u32,
    /// The number of the bridge or bond that it is a port of.
    pub(super) master: Option<u32>,
    /// The number of the device on which a VLAN device stands.
    pub(super) lower: Option<u32>,
    pub(super) kind: Kind,
    /// Whether its frames begin with an Ethernet header: those of ppp, wg and tun devices do not.
    pub(crate) has_ethernet: bool,
    /// Whether it is a bridge with a tunnel of the cluster's, or the tunnel between the hosts.
    pub(super) is_tunnelled: bool,
    /// Whether the kernel routes packets on that arrive through it.
    pub(super) forwards: bool,
}

/// What a device is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Loopback,
    Bridge,
    Vlan,
    /// Leads out of the machine: a network card, a bond, a tunnel of Ethernet frames.
    Uplink,
    /// Leads to a guest, as a rule: tap, veth.
    Other,
}

impl Link {
    /// Whether frames from outside the machine come through it.
    pub(super) const fn is_uplink(&self) -> bool {
        matches!(self.kind, Kind::Uplink | Kind::Vlan)
    }
}

/// A network device with its addresses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Device {
    /// Its name.
    pub name: String,
    /// Its addresses, without those that are valid on its link only.
    pub addresses: Vec<IpAddr>,
    /// Other devices on which a capture sees its packets, too: the bridge or bond that it is a port
    /// of, or the card below a VLAN device.
    pub seen_on: Vec<String>,
}

impl Device {
    /// Another of these watched devices that shows its packets.
    pub fn covered_by<'a>(&self, watched: &'a [String]) -> Option<&'a str> {
        watched.iter().find(|name| *name == "any" || self.seen_on.contains(name)).map(String::as_str)
    }
}

/// Every device but the loopback device, in the kernel's order.
pub fn devices() -> io::Result<Vec<Device>> {
    let mut addresses: BTreeMap<u32, Vec<IpAddr>> = BTreeMap::new();
    for (number, address) in listed(&address_request(), own_address)? {
        addresses.entry(number).or_default().push(address);
    }
    let links = links()?;
    let device = |link: &Link| Device {
        addresses: addresses.remove(&link.number).unwrap_or_default(),
        name: link.name.clone(),
        seen_on: seen_on(link, &links).into_iter().map(|other| other.name.clone()).collect(),
    };
    Ok(links.iter().filter(|link| link.kind != Kind::Loopback).map(device).collect())
}

/// The devices that show the packets of this one. A VLAN device takes its frames before the bridge
/// of its card does, so that bridge is not among them.
fn seen_on<'a>(link: &'a Link, links: &'a [Link]) -> Vec<&'a Link> {
    let find = |number: Option<u32>| number.and_then(|number| links.iter().find(|it| it.number == number));
    // A VRF or Open vSwitch is a master, too, but a capture on it lacks the frames of its ports.
    let master = |it: &&Link| find(it.master).filter(|it| matches!(it.kind, Kind::Bridge | Kind::Uplink));
    let lower = |it: &&Link| find(it.lower).filter(|_| it.kind == Kind::Vlan);
    let below = |it: &Link| successors(lower(&it), lower).take(MAX_STACKED).collect::<Vec<_>>();
    let above: Vec<&Link> = successors(master(&link), master).take(MAX_STACKED).collect();
    let mut found = [above.clone(), below(link)].concat();
    // A bridge that leads out only through VLANs of one card gets all outside traffic from it.
    let bridge = above.last().copied().unwrap_or(link);
    if bridge.kind == Kind::Bridge {
        let mut cards =
            links.iter().filter(|it| it.master == Some(bridge.number) && it.is_uplink()).map(below);
        let first = cards.next().unwrap_or_default();
        found.extend(cards.fold(first, |mut shared, other| {
            shared.retain(|card| other.contains(card));
            shared
        }));
    }
    found.sort_by_key(|it| it.number);
    found.dedup();
    found
}

/// The bridges that the cluster joins by tunnels.
pub fn tunnelled_bridges() -> io::Result<Vec<String>> {
    Ok(links()?
        .into_iter()
        .filter(|link| link.is_tunnelled && link.kind == Kind::Bridge)
        .map(|link| link.name)
        .collect())
}

/// Every device.
pub(crate) fn links() -> io::Result<Vec<Link>> {
    listed(&link_request(), link)
}

/// Everything that the kernel lists on a request, as `read` takes it from each message.
fn listed<T>(request: &[u8], read: fn(&[u8]) -> Option<T>) -> io::Result<Vec<T>> {
    let mut socket = Socket::new(PROTOCOL)?;
    socket.bind_auto()?;
    socket.connect(&SocketAddr::new(0, 0))?;
    socket.set_non_blocking(true)?;
    for _ in 0..MAX_LISTINGS {
        if let Some(things) = list(&socket, request, read)? {
            return Ok(things);
        }
    }
    Err(io::Error::other("they change faster than they can be listed"))
}

/// `None`: something changed meanwhile.
fn list<T>(socket: &Socket, request: &[u8], read: fn(&[u8]) -> Option<T>) -> io::Result<Option<Vec<T>>> {
    socket.send(request, 0)?;
    let (mut things, mut is_whole) = (Vec::new(), true);
    let mut answer = Vec::with_capacity(DATAGRAM_BYTES);
    for _ in 0..MAX_DATAGRAMS {
        answer.clear();
        socket.recv(&mut answer, 0)?;
        for message in Messages(&answer) {
            let Message { body, interrupted, payload, .. } = message.map_err(io::Error::other)?;
            is_whole &= !interrupted;
            match body {
                Body::Done | Body::Acknowledged => return Ok(is_whole.then_some(things)),
                Body::Refused(number) => return Err(io::Error::from_raw_os_error(number)),
                Body::Thing(_) => things.extend(read(payload)),
            }
        }
    }
    Err(io::Error::other("the list has no end"))
}

fn link_request() -> Vec<u8> {
    let mut bytes = Vec::new();
    bytes.extend_from_slice(&40_u32.to_ne_bytes());
    bytes.extend_from_slice(&GET_LINK.to_ne_bytes());
    bytes.extend_from_slice(&REQUEST_ALL.to_ne_bytes());
    bytes.extend_from_slice(&[0; 8 + LINK_BYTES]);
    bytes.extend_from_slice(&8_u16.to_ne_bytes());
    bytes.extend_from_slice(&ASKED.to_ne_bytes());
    bytes.extend_from_slice(&WITHOUT_COUNTS.to_ne_bytes());
    bytes
}

fn address_request() -> Vec<u8> {
    let mut bytes = Vec::new();
    bytes.extend_from_slice(&24_u32.to_ne_bytes());
    bytes.extend_from_slice(&GET_ADDRESS.to_ne_bytes());
    bytes.extend_from_slice(&REQUEST_ALL.to_ne_bytes());
    bytes.extend_from_slice(&[0; 8 + ADDRESS_BYTES]);
    bytes
}

/// A device's number and an address of it.
fn own_address(payload: &[u8]) -> Option<(u32, IpAddr)> {
    let (head, attributes) = payload.split_at_checked(ADDRESS_BYTES)?;
    let number = u32::from_ne_bytes(*head.get(4..)?.first_chunk()?);
    let attributes = Attributes::of(attributes);
    let address = attributes.address(OWN_ADDRESS).or_else(|| attributes.address(ADDRESS))?;
    (*head.get(3)? < SCOPE_LINK).then_some((number, address))
}

fn link(payload: &[u8]) -> Option<Link> {
    let (head, attributes) = payload.split_at_checked(LINK_BYTES)?;
    let hardware = u16::from_ne_bytes(*head.get(2..)?.first_chunk()?);
    let attributes = Attributes::of(attributes);
    let kind = match (hardware, attributes.inside(INFO).text(INFO_KIND)) {
        (LOOPBACK, _) => Kind::Loopback,
        (_, Some("bridge")) => Kind::Bridge,
        (_, Some("vlan")) => Kind::Vlan,
        (_, None | Some("bond" | "team" | "vxlan" | "geneve" | "gretap" | "ip6gretap")) => Kind::Uplink,
        (_, Some(_)) => Kind::Other,
    };
    let lower = attributes.native(LOWER).filter(|_| attributes.native(LOWER_IS_ELSEWHERE).is_none());
    let forwards = SETTINGS.iter().any(|(family, settings)| {
        attributes.inside(OF_FAMILIES).inside(*family).native(*settings).is_some_and(|value| value != 0)
    });
    Some(Link {
        forwards,
        name: attributes.text(NAME)?.to_owned(),
        number: u32::from_ne_bytes(*head.get(4..)?.first_chunk()?),
        master: attributes.native(MASTER),
        lower,
        kind,
        has_ethernet: matches!(hardware, ETHERNET | LOOPBACK),
        is_tunnelled: kind != Kind::Other
            && attributes.native(GROUP) == Some(log_format::event::NetworkRouting::DEVICE_GROUP),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_members_and_vlans_are_seen_on_the_device_that_carries_them() {
        // Name, kind, the numbers of master and lower device, and where it is seen.
        let rows = [
            ("br0", Kind::Bridge, 0, 0, ""),
            ("bond0", Kind::Uplink, 1, 0, "br0"),
            ("eth0", Kind::Uplink, 2, 0, "br0 bond0"),
            ("tap0", Kind::Other, 1, 0, "br0"),
            ("br0.5", Kind::Vlan, 0, 1, "br0"),
            ("bond0.6", Kind::Vlan, 0, 2, "bond0"),
            ("eth1", Kind::Uplink, 0, 0, ""),
            ("eth1.7", Kind::Vlan, 9, 7, "eth1 br7"),
            ("br7", Kind::Bridge, 0, 0, "eth1"),
            ("tap7", Kind::Other, 9, 0, "eth1 br7"),
            ("br8", Kind::Bridge, 0, 0, ""),
            ("eth1.8", Kind::Vlan, 11, 7, "eth1 br8"),
            ("eth2", Kind::Uplink, 11, 0, "br8"),
            ("ovs-system", Kind::Other, 0, 0, ""),
            ("eth3", Kind::Uplink, 14, 0, ""),
            ("veth0", Kind::Other, 0, 15, ""),
        ];
        let link = |((name, kind, master, lower, _), number): ((&str, Kind, u32, u32, &str), u32)| {
            let [master, lower] = [master, lower].map(|number| Some(number).filter(|number| *number != 0));
            Link {
                name: name.to_owned(),
                number,
                master,
                lower,
                kind,
                has_ethernet: true,
                is_tunnelled: false,
                forwards: false,
            }
        };
        let links: Vec<Link> = rows.into_iter().zip(1..).map(link).collect();
        for (link, (name, .., expected)) in links.iter().zip(rows) {
            let names: Vec<&str> = seen_on(link, &links).iter().map(|it| it.name.as_str()).collect();
            assert_eq!(names.join(" "), expected, "{name}");
        }
    }
}
