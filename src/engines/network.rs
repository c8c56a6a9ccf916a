//! Bridges of the host, and the network card of a container. Everything here acts on the network
//! namespace of the calling thread.

pub(crate) mod bridges;
pub(crate) mod netlink;
pub(crate) mod ports;
pub(crate) mod sip;

use std::fs;
use std::thread;
use std::time::Duration;

use engine_protocol::NicConfig;
use log_format::event::{Mac, Problem};

use crate::problem::{Doing, failed};
use crate::stores::{CallContext, program};

/// The name of a container's card.
pub(crate) const PRIMARY_NIC: &str = "eth0";
/// One announcement can be lost.
const ANNOUNCEMENTS: usize = 3;
const BETWEEN_ANNOUNCEMENTS: Duration = Duration::from_millis(50);

/// Runs `ip`. The words come from checked values.
pub(crate) fn ip(words: &str) -> Result<String, Problem> {
    program::run(program::command("ip").args(words.split(' ')), &CallContext::default())
}

/// Gives an interface of the host the address of a card's gateway.
pub(crate) fn be_gateway(interface: &str, card: &NicConfig) -> Result<(), Problem> {
    let at_once = if card.gateway.is_ipv6() { " nodad" } else { "" };
    ip(&format!("address add {}/{} dev {interface}{at_once}", card.gateway, card.address.prefix_len()))
        .map(drop)
}

/// The address that the card has, as the kernel says. The container's own /sys could say anything.
pub(crate) fn card_mac() -> Result<Mac, Problem> {
    let links = netlink::links().doing("read the card's MAC address")?;
    let address = ports::named(&links, PRIMARY_NIC).and_then(|card| card.mac);
    address.ok_or_else(|| failed(format!("the server has no card {PRIMARY_NIC}")))
}

/// Gives the card an address, and tells its neighbours. With `arp_notify` and `ndisc_notify` the
/// kernel sends a gratuitous ARP request or an unsolicited neighbour advertisement for each of the
/// card's IP addresses, also if the MAC address is the old one.
pub(crate) fn announce_card(mac: Mac) -> Result<(), Problem> {
    fs::write(format!("/proc/sys/net/ipv4/conf/{PRIMARY_NIC}/arp_notify"), "1")
        .doing("turn on gratuitous ARP")?;
    let _without_ipv6 = fs::write(format!("/proc/sys/net/ipv6/conf/{PRIMARY_NIC}/ndisc_notify"), "1");
    for round in 0..ANNOUNCEMENTS {
        if round > 0 {
            thread::sleep(BETWEEN_ANNOUNCEMENTS);
        }
        ip(&format!("link set dev {PRIMARY_NIC} address {mac}"))?;
    }
    Ok(())
}
