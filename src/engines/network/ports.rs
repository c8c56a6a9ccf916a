//! Manages ports: the host-side veth and tap interfaces of the servers' NICs.

use std::fs::File;

use data_encoding::HEXLOWER;
use engine_protocol::NicConfig;
use log_format::event::{Mac, NetworkRouting, Problem};

use super::ip;
use super::netlink::{self, Link};
use crate::problem::{IoContext, failed, missing, quoted};

/// The prefix of a tap interface's name, and how many hash digits follow: 15 characters in all.
const TAP_NAME_FORMAT: (&str, usize) = ("vps", 12);
/// The prefix of LXC's name for a veth interface, and how many random characters follow.
const VETH_NAME_FORMAT: (&str, usize) = ("veth", 6);
/// The prefix of a probe port's name, and how many random digits follow.
pub(super) const PROBE_NAME_FORMAT: (&str, usize) = ("probe", 8);
/// The highest first byte of a MAC address that is not multicast. LXC gives it to its ports.
const HIGHEST_UNICAST_MAC_BYTE: u8 = 0xfe;
/// The device group of the tunnels in bridges.
pub(super) const TUNNEL_GROUP: u32 = NetworkRouting::DEVICE_GROUP + 1;

/// The name of the tap interface for the NIC of a virtual machine with this index.
pub(crate) fn tap_name(machine: &str, index: usize) -> String {
    // The first NIC hashes the bare name, to match machines that an earlier version started.
    let nic = if index == 0 {
        machine.to_owned()
    } else {
        format!("{machine}/{index}")
    };
    let hash = ring::digest::digest(&ring::digest::SHA256, nic.as_bytes());
    format!(
        "{}{:.*}",
        TAP_NAME_FORMAT.0,
        TAP_NAME_FORMAT.1,
        HEXLOWER.encode(hash.as_ref())
    )
}

/// Gives the container of this process another NIC, which is down and in no bridge.
pub(crate) fn add_nic(pid: u32, name: &str, nic: &NicConfig, mtu: u32) -> Result<(), Problem> {
    let mut random = [0; VETH_NAME_FORMAT.1 / 2];
    getrandom::fill(&mut random)
        .map_err(|error| failed(format!("cannot draw a port's name: {error}")))?;
    let port = format!("{}{}", VETH_NAME_FORMAT.0, HEXLOWER.encode(&random));
    let peer_options = format!("name {name} address {} mtu {mtu} netns {pid}", nic.mac);
    ip(&format!(
        "link add name {port} type veth peer {peer_options}"
    ))
    .map(drop)
}

/// Deletes a port. Deleting a veth also deletes its other end, the container's NIC.
pub(crate) fn remove(port: &Link) -> Result<(), Problem> {
    ip(&format!("link delete dev {}", port.name)).map(drop)
}

pub(crate) fn is_server_port(link: &Link) -> bool {
    let has_name_format = |(prefix, suffix_length)| {
        link.name
            .strip_prefix(prefix)
            .is_some_and(|rest| rest.len() == suffix_length)
    };
    (link.kind == "tun" && has_name_format(TAP_NAME_FORMAT))
        || (link.kind == "veth" && has_name_format(VETH_NAME_FORMAT))
}

/// Whether this is the port from which the fence agent probes a network.
pub(super) fn is_probe_port(link: &Link) -> bool {
    link.kind == "veth"
        && link
            .name
            .strip_prefix(PROBE_NAME_FORMAT.0)
            .is_some_and(|rest| rest.len() == PROBE_NAME_FORMAT.1)
}

/// Whether this is the VXLAN device that joins a bridge with those of the other hosts.
pub(super) fn is_tunnel(link: &Link) -> bool {
    link.kind == "vxlan" && link.group == TUNNEL_GROUP
}

/// Whether Palisade has put this port into its bridge.
pub(super) fn is_added_by_palisade(link: &Link) -> bool {
    is_server_port(link) || is_tunnel(link) || is_probe_port(link)
}

pub(crate) fn find_by_name<'a>(links: &'a [Link], name: &str) -> Option<&'a Link> {
    links.iter().find(|link| link.name == name)
}

/// The ports of the container with this network namespace, oldest first. Only the host's side is
/// read: the container's root could name any host interface as a NIC's peer.
pub(crate) fn of_namespace<'a>(
    links: &'a [Link],
    namespace: &File,
) -> Result<Vec<&'a Link>, Problem> {
    let number = netlink::namespace_number(namespace).failed_to("look for the server's port")?;
    let leads_there =
        |link: &&Link| number.is_some() && link.peer_namespace == number && is_server_port(link);
    let mut ports: Vec<_> = links.iter().filter(leads_there).collect();
    ports.sort_by_key(|port| port.number);
    Ok(ports)
}

pub(crate) fn mtu_of(links: &[Link], bridge: &str) -> Result<u32, Problem> {
    let bridge_missing = || {
        missing(format!(
            "the server waits for the bridge {}, which has just gone",
            quoted(bridge)
        ))
    };
    Ok(find_by_name(links, bridge).ok_or_else(bridge_missing)?.mtu)
}

/// Whether a port is up and in a bridge that is up; `bridge` is that bridge's name, if it is known.
pub(crate) fn is_plugged(links: &[Link], port: &Link, bridge: Option<&str>) -> bool {
    let master = links.iter().find(|link| Some(link.number) == port.master);
    port.is_up
        && master
            .is_some_and(|master| master.is_up && bridge.is_none_or(|name| master.name == name))
}

/// Takes a port out of its bridge, and sets it down.
pub(crate) fn unplug(port: &Link) -> Result<(), Problem> {
    ip(&format!("link set dev {} down nomaster", port.name)).map(drop)
}

/// Puts a port into a bridge, and sets it `up` or `down`. A bridge takes the lowest MTU and the
/// lowest MAC address of its ports, so the port first gets the bridge's MTU and an address above
/// those of real NICs.
pub(crate) fn join_bridge(
    links: &[Link],
    port: &Link,
    bridge: &str,
    state: &str,
) -> Result<(), Problem> {
    let mut settings = format!("mtu {}", mtu_of(links, bridge)?);
    if let Some(Mac([first, _, _, d, e, f])) = port.mac
        && (first != HIGHEST_UNICAST_MAC_BYTE || port.master.is_none())
    {
        settings += &format!(
            " address {}",
            Mac([HIGHEST_UNICAST_MAC_BYTE, 0xff, 0xff, d, e, f])
        );
    }
    // One command is enough: the kernel applies `master` after the MTU and the address.
    ip(&format!(
        "link set dev {} {settings} master {bridge} {state}",
        port.name
    ))
    .map(drop)
}
