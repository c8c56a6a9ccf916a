//! The network devices of the calling thread's namespace and their addresses, as the kernel lists
//! them.
//! `/sys/class/net` is no help: it shows those of the namespace in which it was mounted.

use std::collections::BTreeMap;
use std::io;
use std::iter::successors;
use std::net::IpAddr;

use plumbing::netlink;

/// The maximum depth of stacked devices: the kernel's `MAX_NEST_DEV`.
const MAX_STACKED: usize = 8;

/// `ARPHRD_ETHER`
const ETHERNET: u16 = 1;
/// `ARPHRD_LOOPBACK`; its frames have an Ethernet header, too.
const LOOPBACK: u16 = 772;

/// A network device.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Link {
    /// The device's name, which may not be safe for a script.
    pub(crate) name: String,
    /// The interface index. A device that is created again gets another one.
    pub(crate) index: u32,
    /// The index of the bridge or bond of which this is a port.
    pub(super) master: Option<u32>,
    /// The index of the device below a VLAN device.
    pub(super) lower: Option<u32>,
    pub(super) kind: Kind,
    /// Whether the device's frames begin with an Ethernet header. Those of ppp, wg and tun devices
    /// do not.
    pub(crate) has_ethernet: bool,
    /// Whether this is a bridge with a tunnel of the cluster, or the tunnel between the hosts.
    pub(super) is_tunnelled: bool,
    /// Whether the kernel forwards packets that arrive through this device.
    pub(super) forwards: bool,
}

/// What a device is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Loopback,
    Bridge,
    Vlan,
    /// A device that leads out of the machine: a NIC, a bond, or a tunnel of Ethernet frames.
    Uplink,
    /// Any other device, usually a guest's tap or veth.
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
    pub name: String,
    /// The device's addresses, without link-local ones.
    pub addresses: Vec<IpAddr>,
    /// Other devices on which a capture sees its packets, too: the bridge or bond that it is a port
    /// of, or the NIC below a VLAN device.
    pub seen_on: Vec<String>,
}

impl Device {
    /// Another watched device on which a capture also sees this device's packets.
    pub fn covered_by<'a>(&self, watched: &'a [String]) -> Option<&'a str> {
        watched
            .iter()
            .find(|name| *name == "any" || self.seen_on.contains(name))
            .map(String::as_str)
    }
}

/// Lists every device but loopback, in the kernel's order.
pub fn devices() -> io::Result<Vec<Device>> {
    let mut addresses: BTreeMap<u32, Vec<IpAddr>> = BTreeMap::new();
    for (number, address) in netlink::addresses_beyond_links()? {
        addresses.entry(number).or_default().push(address);
    }
    let links = links()?;
    let device = |link: &Link| Device {
        addresses: addresses.remove(&link.index).unwrap_or_default(),
        name: link.name.clone(),
        seen_on: seen_on(link, &links)
            .into_iter()
            .map(|other| other.name.clone())
            .collect(),
    };
    Ok(links
        .iter()
        .filter(|link| link.kind != Kind::Loopback)
        .map(device)
        .collect())
}

/// The devices that show the packets of this one. A VLAN device takes its frames before the bridge
/// of its NIC does, so that bridge is not among them.
fn seen_on<'a>(link: &'a Link, links: &'a [Link]) -> Vec<&'a Link> {
    let link_with_index = |number: Option<u32>| {
        number.and_then(|number| links.iter().find(|other| other.index == number))
    };
    // A VRF or Open vSwitch is a master, too, but a capture on it lacks the frames of its ports.
    let master = |port: &&Link| {
        link_with_index(port.master)
            .filter(|master| matches!(master.kind, Kind::Bridge | Kind::Uplink))
    };
    let lower = |upper: &&Link| {
        if upper.kind == Kind::Vlan {
            link_with_index(upper.lower)
        } else {
            None
        }
    };
    let below = |upper: &Link| {
        successors(lower(&upper), lower)
            .take(MAX_STACKED)
            .collect::<Vec<_>>()
    };
    let above: Vec<&Link> = successors(master(&link), master)
        .take(MAX_STACKED)
        .collect();
    let mut found = [above.clone(), below(link)].concat();
    // A bridge that leads out only through VLANs of one NIC gets all outside traffic from it.
    let bridge = above.last().copied().unwrap_or(link);
    if bridge.kind == Kind::Bridge {
        let mut nics = links
            .iter()
            .filter(|port| port.master == Some(bridge.index) && port.is_uplink())
            .map(below);
        let first = nics.next().unwrap_or_default();
        found.extend(nics.fold(first, |mut common, other| {
            common.retain(|nic| other.contains(nic));
            common
        }));
    }
    found.sort_by_key(|device| device.index);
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

pub(crate) fn links() -> io::Result<Vec<Link>> {
    // A name that is not UTF-8 could not be given back to the kernel.
    let named = netlink::links()?
        .into_iter()
        .filter(|link| !link.name.contains(char::REPLACEMENT_CHARACTER));
    Ok(named.map(classify).collect())
}

fn classify(link: netlink::Link) -> Link {
    let kind = match (link.hardware, link.kind.as_str()) {
        (LOOPBACK, _) => Kind::Loopback,
        (_, "bridge") => Kind::Bridge,
        (_, "vlan") => Kind::Vlan,
        (_, "" | "bond" | "team" | "vxlan" | "geneve" | "gretap" | "ip6gretap") => Kind::Uplink,
        (_, _) => Kind::Other,
    };
    Link {
        name: link.name,
        index: link.number,
        master: link.master,
        lower: if link.peer_namespace.is_none() {
            link.parent
        } else {
            None
        },
        kind,
        has_ethernet: matches!(link.hardware, ETHERNET | LOOPBACK),
        is_tunnelled: kind != Kind::Other
            && link.group == log_format::event::NetworkRouting::DEVICE_GROUP,
        forwards: link.forwards,
    }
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
        let link =
            |((name, kind, master, lower, _), number): ((&str, Kind, u32, u32, &str), u32)| {
                let [master, lower] =
                    [master, lower].map(|number| Some(number).filter(|number| *number != 0));
                Link {
                    name: name.to_owned(),
                    index: number,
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
            let names: Vec<&str> = seen_on(link, &links)
                .iter()
                .map(|device| device.name.as_str())
                .collect();
            assert_eq!(names.join(" "), expected, "{name}");
        }
    }
}
