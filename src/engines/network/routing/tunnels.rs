//! The VXLAN devices of a host: one in each bridge for the frames of its servers, and one for the
//! traffic that hosts route to each other.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::{IpAddr, UdpSocket};
use std::os::fd::OwnedFd;

use engine_protocol::{Routing, tunnel_address, tunnel_number};
use log_format::event::{Mac, NetworkRouting, Problem};
use log_format::ids::HostId;

use crate::context::CallContext;
use crate::network::filter::PortFiles;
use crate::network::netlink::{self, Link};
use crate::network::ports::{self, TUNNEL_GROUP};
use crate::network::{bridges, ip, run_batch, wake};
use crate::nic_names::NicNames;
use crate::problem::IoContext;
use crate::program;

/// The name of the VXLAN device for the traffic that hosts route to each other.
pub(super) const HOST_TUNNEL_DEVICE: &str = "palisade-hosts";
/// The first byte of every VNI, which distinguishes these tunnels from others on the same port.
pub(super) const VNI_PREFIX: u32 = 0x70;
const GROUP: u32 = NetworkRouting::DEVICE_GROUP;
const ETHERNET_MTU: u32 = 1_500;
/// The smallest MTU with which IPv6 works. Packets that are too large for the link then travel in
/// fragments.
const MIN_MTU: u32 = 1_280;
/// The bytes that VXLAN adds over IPv4, and over IPv6.
const OVERHEAD: (u32, u32) = (50, 70);
/// The MAC address of the forwarding entry that gets broadcasts, and frames for unknown addresses.
pub(super) const FLOOD_MAC: &str = "00:00:00:00:00:00";
pub(super) const DISCARD_PORT: u16 = 9;

/// The network between the hosts.
pub(super) struct Underlay {
    pub(super) host: HostId,
    /// This host's address in the cluster; `None` behind a provider's NAT.
    pub(super) local: Option<IpAddr>,
    /// The hosts on other machines. Hosts on this machine share its bridges, and need no tunnel.
    pub(super) peers: BTreeMap<HostId, IpAddr>,
    /// The MTU that is left for guests.
    pub(super) mtu: u32,
    /// The MTU of the interface with this host's address.
    pub(super) link_mtu: u32,
}

impl Underlay {
    pub(super) fn of(routing: &Routing, links: &[Link]) -> Result<Self, Problem> {
        let host_addresses = netlink::addresses().failed_to("list the host's addresses")?;
        let find_local = |address: IpAddr| {
            host_addresses
                .iter()
                .find(|prefix| prefix.net.addr() == address)
        };
        let own_address = routing
            .peers
            .iter()
            .find_map(|(host, address)| (*host == routing.host).then_some(*address));
        let is_remote = |(host, address): &(HostId, IpAddr)| {
            *host != routing.host
                && !address.is_loopback()
                && find_local(*address).is_none()
                && !routing.networks.is_empty()
        };
        let local = own_address.and_then(find_local);
        let device = links.iter().find(|link| {
            local.is_some_and(|prefix| prefix.link == Some(link.number)) && link.name != "lo"
        });
        let overhead = if own_address.is_some_and(|address| address.is_ipv6()) {
            OVERHEAD.1
        } else {
            OVERHEAD.0
        };
        let link_mtu = device.map_or(ETHERNET_MTU, |link| link.mtu);
        Ok(Self {
            host: routing.host,
            local: local.map(|prefix| prefix.net.addr()),
            peers: routing.peers.iter().copied().filter(is_remote).collect(),
            mtu: link_mtu
                .saturating_sub(overhead)
                .clamp(MIN_MTU, ETHERNET_MTU),
            link_mtu,
        })
    }

    /// Creates a tunnel unless it exists, and sets its peers. The device's alias records the
    /// addresses that were last set. `set_up` has the commands for a device that is down.
    fn ensure_tunnel(
        &self,
        name: &str,
        number: u16,
        existing: Option<&Link>,
        set_up: &[String],
    ) -> Result<(), Problem> {
        let local = self
            .local
            .map(|address| address.to_string())
            .unwrap_or_default();
        let alias = format!(
            "{local}/{:.12}/tos",
            blake3::hash(format!("{:?}", self.peers).as_bytes()).to_hex()
        );
        if existing.is_some_and(|link| link.alias == alias && link.is_up) {
            return Ok(());
        }
        if !existing.is_some_and(|link| link.is_up && link.alias.starts_with(&format!("{local}/")))
        {
            // Fails if there is no such device.
            let _ = ip(&format!("link delete dev {name} type vxlan"));
            let local_option = self
                .local
                .map(|address| format!(" local {address}"))
                .unwrap_or_default();
            let vni = VNI_PREFIX << 16 | u32::from(number);
            let port = NetworkRouting::TUNNEL_PORT;
            ip(&format!(
                "link add name {name} group {TUNNEL_GROUP} type vxlan id {vni} dstport {port} tos inherit{local_option}"
            ))?;
            run_batch("ip", set_up)?;
        } else {
            // A tunnel of an earlier version may be carrying calls, so change it instead of
            // recreating it.
            ip(&format!("link set dev {name} type vxlan tos inherit"))?;
        }
        let fdb_listing = program::run(
            program::command("bridge").args(["fdb", "show", "dev", name]),
            &CallContext::default(),
        )?;
        let peer_in = |line: &str| {
            line.strip_prefix(FLOOD_MAC)?
                .split_whitespace()
                .nth(1)?
                .parse::<IpAddr>()
                .ok()
        };
        let current_peers = BTreeSet::from_iter(fdb_listing.lines().filter_map(peer_in));
        let wanted_peers = BTreeSet::from_iter(self.peers.values().copied());
        let change = |peer| {
            format!(
                "fdb {} {FLOOD_MAC} dev {name} dst {peer}",
                if current_peers.contains(peer) {
                    "delete"
                } else {
                    "append"
                }
            )
        };
        run_batch(
            "bridge",
            &Vec::from_iter(
                wanted_peers
                    .symmetric_difference(&current_peers)
                    .map(change),
            ),
        )?;
        ip(&format!("link set dev {name} alias {alias} up")).map(drop)
    }
}

/// The bridges that this host has made for the networks, by the numbers of their tunnels.
fn bridges_of<'a>(routing: &Routing, links: &'a [Link]) -> BTreeMap<u16, &'a Link> {
    let found = routing
        .networks
        .iter()
        .filter_map(|network| Some((network.tunnel, ports::find_by_name(links, &network.bridge)?)));
    found
        .filter(|(_, bridge)| bridges::is_marked_as_own(bridge, links))
        .collect()
}

/// Sets the bridges' MTU, and gives them the gateway's MAC address, which the kernel announces to
/// guests.
pub(super) fn configure_bridges(
    routing: &Routing,
    underlay: &Underlay,
    links: &[Link],
) -> Result<(), Problem> {
    let mac = NetworkRouting::GATEWAY_MAC;
    let mut lines = Vec::new();
    for bridge @ Link { name, .. } in bridges_of(routing, links).into_values() {
        // The servers of a routed network reach the outside without a tunnel.
        let is_routed = routing
            .networks
            .iter()
            .all(|network| network.is_routed || network.bridge != *name);
        let mtu = if is_routed {
            ETHERNET_MTU
        } else {
            underlay.mtu
        };
        if (bridge.mac, bridge.mtu, bridge.group) == (Some(mac), mtu, GROUP) {
            continue;
        }
        set_sysctl(&format!("ipv4/conf/{name}/arp_notify"), "1");
        set_sysctl(&format!("ipv6/conf/{name}/ndisc_notify"), "1");
        lines.push(format!(
            "link set dev {name} address {mac} mtu {mtu} group {GROUP}"
        ));
    }
    run_batch("ip", &lines)
}

/// Makes the tunnels that are needed, and removes the others.
pub(super) fn follow(
    routing: &Routing,
    underlay: &Underlay,
    links: &[Link],
) -> Result<(), Problem> {
    let mut needed_names = BTreeSet::new();
    let mut outcome = Ok(());
    if !underlay.peers.is_empty() {
        needed_names.insert(HOST_TUNNEL_DEVICE.to_owned());
        outcome = ensure_host_tunnel(underlay, links);
        for (number, bridge) in bridges_of(routing, links) {
            let name = format!("palx{number}");
            let existing =
                ports::find_by_name(links, &name).filter(|link| link.master == Some(bridge.number));
            // A guest with a larger MTU than the bridge's then gets an ICMP error, or fragments.
            let set_up = [format!(
                "link set dev {name} mtu {ETHERNET_MTU} master {}",
                bridge.name
            )];
            outcome = outcome.and(underlay.ensure_tunnel(&name, number, existing, &set_up));
            set_sysctl(&format!("ipv6/conf/{name}/disable_ipv6"), "1");
            needed_names.insert(name);
        }
    }
    let unneeded = links.iter().filter(|link| {
        (ports::is_tunnel(link) || link.name == HOST_TUNNEL_DEVICE)
            && !needed_names.contains(&link.name)
    });
    outcome.and(run_batch(
        "ip",
        &Vec::from_iter(unneeded.map(|link| format!("link delete dev {}", link.name))),
    ))
}

fn ensure_host_tunnel(underlay: &Underlay, links: &[Link]) -> Result<(), Problem> {
    let host = underlay.host;
    let Mac([a, b, c, d, ..]) = NetworkRouting::GATEWAY_MAC;
    let [e, f] = tunnel_number(host).to_be_bytes();
    let mac = Mac([a, b, c, d, e, f]);
    let mtu = underlay.mtu;
    let mut set_up = vec![
        format!("link set dev {HOST_TUNNEL_DEVICE} address {mac} mtu {mtu} group {GROUP}"),
        format!(
            "address add {}/20 dev {HOST_TUNNEL_DEVICE} scope link",
            tunnel_address(host)
        ),
    ];
    if fs::read_to_string("/proc/sys/net/ipv6/conf/default/disable_ipv6")
        .is_ok_and(|off| off.trim() == "0")
    {
        set_up.push(format!(
            "address add {}/64 dev {HOST_TUNNEL_DEVICE} nodad",
            link_local(host)
        ));
    }
    let existing = ports::find_by_name(links, HOST_TUNNEL_DEVICE)
        .filter(|link| (link.mac, link.mtu) == (Some(mac), mtu));
    underlay.ensure_tunnel(HOST_TUNNEL_DEVICE, 0, existing, &set_up)?;
    // Packets from outside that arrive through another host take a different route than their
    // answers.
    set_sysctl(&format!("ipv4/conf/{HOST_TUNNEL_DEVICE}/rp_filter"), "2");
    set_sysctl(
        &format!("ipv4/neigh/{HOST_TUNNEL_DEVICE}/base_reachable_time_ms"),
        "5000",
    );
    Ok(())
}

/// A host's IPv6 address in the tunnel between the hosts.
pub(super) fn link_local(host: HostId) -> IpAddr {
    [0xfe80, 0, 0, 0, 0, 0, 0x7100, tunnel_number(host)].into()
}

pub(super) fn set_sysctl(setting: &str, value: &str) {
    // Fails if the kernel lacks the setting's IP family.
    let _ = fs::write(format!("/proc/sys/net/{setting}"), value);
}

/// Returns the hosts that have not answered ARP through the tunnel; their firewalls do not filter
/// ARP. Also sends each host a datagram, so that the kernel probes again before this function next
/// runs.
pub(crate) fn silent_hosts(routing: &Routing) -> Result<Vec<HostId>, Problem> {
    let peers = Underlay::of(routing, &[])?.peers;
    let Ok(socket) = UdpSocket::bind((tunnel_address(routing.host), 0)) else {
        return Ok(peers.into_keys().collect());
    };
    socket
        .set_nonblocking(true)
        .failed_to("ask through the tunnel")?;
    let neighbours = netlink::neighbours().failed_to("list the host's neighbours")?;
    for host in peers.keys() {
        // A failure shows as a silent host.
        let _ = socket.send_to(&[], (tunnel_address(*host), DISCARD_PORT));
    }
    Ok(peers
        .into_keys()
        .filter(|host| {
            neighbours
                .iter()
                .all(|(address, _)| *address != tunnel_address(*host))
        })
        .collect())
}

/// The MTU of a bridge with a tunnel.
pub(crate) fn mtu_of(bridge: &str) -> Option<u32> {
    ports::find_by_name(&netlink::links().ok()?, bridge)
        .filter(|link| link.group == GROUP)
        .map(|link| link.mtu)
}

/// The MTU that a container's port should have, if the port's current MTU differs, as after its
/// network gets a tunnel.
pub(crate) fn required_mtu_change(port: &Link, links: &[Link]) -> Option<u32> {
    let bridge = links
        .iter()
        .find(|link| Some(link.number) == port.master && link.group == GROUP)?;
    (port.kind == "veth" && port.mtu != bridge.mtu).then_some(bridge.mtu)
}

/// Gives both ends of the NICs of the container with this process the MTU of their bridges.
pub(crate) fn apply_bridge_mtu(
    files: PortFiles<'_>,
    process: &OwnedFd,
    links: &[Link],
) -> Result<(), Problem> {
    for nic in files
        .settings()
        .into_iter()
        .flat_map(|settings| settings.nics)
    {
        let Some(port) = files.port(nic.number, links) else {
            continue;
        };
        let Some(mtu) = required_mtu_change(port, links) else {
            continue;
        };
        let set_mtu = |name: &str| ip(&format!("link set dev {name} mtu {mtu}")).map(drop);
        let name = NicNames::read(files.0).name_of(nic.number);
        // Fails if the guest has renamed the NIC.
        let _ = wake::in_namespace(process, || set_mtu(&name));
        set_mtu(&port.name)?;
    }
    Ok(())
}
