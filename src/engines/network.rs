//! Bridges of the host, and the network cards of a container. Everything here acts on the network
//! namespace of the calling thread.

pub(crate) mod audio;
pub(crate) mod bridges;
mod call_packets;
pub(crate) mod challenges;
pub(crate) mod classifier;
pub(crate) mod deadline;
pub(crate) mod dhcp;
pub(crate) mod filter;
pub(crate) mod guard;
pub(crate) mod macs;
pub(crate) mod name_servers;
pub(crate) mod nat;
pub(crate) mod neighbours;
pub(crate) mod netlink;
mod nftables;
pub(crate) mod ports;
pub(crate) mod probe;
pub(crate) mod resets;
pub(crate) mod routing;
pub(crate) mod sip;
pub(crate) mod sockets;
pub(crate) mod traffic;
pub(crate) mod wake;

use std::fs;
use std::io::Write;
use std::net::IpAddr;
use std::thread;
use std::time::Duration;

use engine_protocol::NicConfig;
use ipnet::IpNet;
use log_format::event::{Mac, Nic, Problem, VpsSpec};

use crate::context::CallContext;
use crate::problem::IoContext;
use crate::program;

/// How many times an address is announced, since a single packet can be lost.
const ANNOUNCEMENTS: usize = 3;
const ANNOUNCEMENT_INTERVAL: Duration = Duration::from_millis(50);
const LINK_LOCAL_PREFIX_LEN: u8 = 64;

/// Runs `ip` with these space-separated arguments, which must come from validated values.
pub(crate) fn ip(words: &str) -> Result<String, Problem> {
    program::run(program::command("ip").args(words.split(' ')), &CallContext::default())
}

/// The address that a host takes as a card's gateway.
fn gateway_address(card: &NicConfig) -> IpNet {
    let length = match card.address.contains(&card.gateway) {
        true => card.address.prefix_len(),
        false if card.has_distant_gateway() => card.address.max_prefix_len(),
        false => LINK_LOCAL_PREFIX_LEN,
    };
    IpNet::new(card.gateway, length).unwrap_or(card.gateway.into())
}

/// Gives an interface of the host the address of a card's gateway.
pub(crate) fn add_gateway_address(interface: &str, card: &NicConfig) -> Result<(), Problem> {
    let more = match card.gateway {
        IpAddr::V6(_) => " nodad",
        IpAddr::V4(own) if own.is_link_local() => " scope link",
        IpAddr::V4(_) => "",
    };
    ip(&format!("address add {} dev {interface}{more}", gateway_address(card))).map(drop)
}

/// Runs these commands of `ip` or `bridge`, also those after one that fails.
fn batch(name: &str, lines: &[String]) -> Result<(), Problem> {
    if lines.is_empty() {
        return Ok(());
    }
    let mut command = program::command(name);
    program::write_to(name, command.args(["-force", "-batch", "-"]), &CallContext::default(), |input| {
        writeln!(input, "{}", lines.join("\n"))
    })
}

/// The names and MAC addresses of a container's network cards, the primary one first. They are read
/// over netlink, since the container could fake its own /sys.
pub(crate) fn cards() -> Result<Vec<(String, Mac)>, Problem> {
    let links = netlink::links().doing("read the card's MAC address")?;
    let card =
        |link: &netlink::Link| Some((link.name.strip_prefix(Nic::PREFIX)?.parse::<u8>().ok()?, link.mac?));
    let mut cards: Vec<_> = links.iter().filter(|link| link.kind == "veth").filter_map(card).collect();
    cards.sort_by_key(|(number, _)| *number);
    let named = |(number, mac)| (Nic::name_of(number), mac);
    Ok(cards.into_iter().take(VpsSpec::MAX_NICS).map(named).collect())
}

/// Sets the MAC addresses of network cards, and announces them. With `arp_notify` and
/// `ndisc_notify` the kernel sends a gratuitous ARP request or an unsolicited neighbour
/// advertisement for each of a card's IP addresses, even if the MAC address is unchanged.
pub(crate) fn announce(cards: &[(String, Mac)]) -> Result<(), Problem> {
    for (name, _) in cards {
        fs::write(format!("/proc/sys/net/ipv4/conf/{name}/arp_notify"), "1")
            .doing("turn on gratuitous ARP")?;
        let _without_ipv6 = fs::write(format!("/proc/sys/net/ipv6/conf/{name}/ndisc_notify"), "1");
    }
    for round in 0..ANNOUNCEMENTS {
        if round > 0 {
            thread::sleep(ANNOUNCEMENT_INTERVAL);
        }
        cards
            .iter()
            .try_for_each(|(name, mac)| ip(&format!("link set dev {name} address {mac}")).map(drop))?;
    }
    Ok(())
}
