//! The networking of servers on this host: bridges, NAT, routed networks, filters and leases.
//! Everything here acts on the network namespace of the calling thread.
//!
//! A *NIC* is an interface as the guest sees it, and its *port* is the host's end, a veth or a tap.
//! A *classifier* is an eBPF program that `tc` runs on a port.

pub(crate) mod announcements;
pub(crate) mod audio;
pub(crate) mod bridges;
mod call_packets;
pub(crate) mod challenges;
pub(crate) mod classifier;
pub(crate) mod deadline;
pub(crate) mod dhcp;
pub(crate) mod filter;
pub(crate) mod guard;
pub(crate) mod host_interface;
pub(crate) mod macs;
pub(crate) mod name_servers;
pub(crate) mod nat;
pub(crate) mod neighbours;
mod nftables;
pub(crate) mod ports;
pub(crate) mod probe;
pub(crate) mod resets;
pub(crate) mod routing;
pub(crate) mod sip;
pub(crate) mod sockets;
pub(crate) mod traffic;
pub(crate) mod wake;

use std::io::Write;
use std::net::IpAddr;

use engine_protocol::NicConfig;
use ipnet::IpNet;
use log_format::event::{Mac, Problem, ServerSpec};
pub(crate) use plumbing::netlink;

use crate::context::CallContext;
use crate::nic_names::NicNames;
use crate::problem::IoContext;
use crate::program;

const LINK_LOCAL_PREFIX_LEN: u8 = 64;

/// Runs `ip` with these space-separated arguments, which must come from validated values.
pub(crate) fn ip(arguments: &str) -> Result<String, Problem> {
    program::run(
        program::command("ip").args(arguments.split(' ')),
        &CallContext::default(),
    )
}

/// The address that a host assigns to itself as a NIC's gateway.
fn gateway_address(nic: &NicConfig) -> IpNet {
    let length = match nic.address.contains(&nic.gateway) {
        true => nic.address.prefix_len(),
        false if nic.has_gateway_outside_prefix() => nic.address.max_prefix_len(),
        false => LINK_LOCAL_PREFIX_LEN,
    };
    IpNet::new(nic.gateway, length).unwrap_or(nic.gateway.into())
}

/// Gives an interface of the host the address of a NIC's gateway.
pub(crate) fn add_gateway_address(interface: &str, nic: &NicConfig) -> Result<(), Problem> {
    let options = match nic.gateway {
        IpAddr::V6(_) => " nodad",
        IpAddr::V4(address) if address.is_link_local() => " scope link",
        IpAddr::V4(_) => "",
    };
    ip(&format!(
        "address add {} dev {interface}{options}",
        gateway_address(nic)
    ))
    .map(drop)
}

/// Runs these `ip` or `bridge` commands as a batch, and continues after a command that fails.
fn run_batch(name: &str, lines: &[String]) -> Result<(), Problem> {
    if lines.is_empty() {
        return Ok(());
    }
    let mut command = program::command(name);
    program::write_to(
        name,
        command.args(["-force", "-batch", "-"]),
        &CallContext::default(),
        |input| writeln!(input, "{}", lines.join("\n")),
    )
}

/// The names and MAC addresses of a container's NICs, the primary one first. They are read over
/// netlink, since the container could fake its own /sys.
pub(crate) fn nics(names: &NicNames) -> Result<Vec<(String, Mac)>, Problem> {
    let links = netlink::links().failed_to("read the card's MAC address")?;
    let nic = |link: &netlink::Link| Some((names.number_of(&link.name)?, link.mac?));
    let mut nics: Vec<_> = links
        .iter()
        .filter(|link| link.kind == "veth")
        .filter_map(nic)
        .collect();
    nics.sort_by_key(|(number, _)| *number);
    let with_name = |(number, mac)| (names.name_of(number), mac);
    Ok(nics
        .into_iter()
        .take(ServerSpec::MAX_NICS)
        .map(with_name)
        .collect())
}
