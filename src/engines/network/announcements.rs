//! Announces a container's location to its network. Everything here acts on the network namespace
//! of the calling thread.
//!
//! A server keeps its MAC address when it changes hosts, so only the switches have to learn
//! something at once. Any frame teaches them, and RARP counts against no limit for ARP.

use std::fs;
use std::net::IpAddr;
use std::thread;
use std::time::Duration;

use log_format::event::{Mac, Problem};
use pcap::{Active, Capture};

use super::neighbours::{ARP_START, BROADCAST, NeighbourRequest, SHORTEST_FRAME, await_budget};
use super::{ip, netlink, nics};
use crate::nic_names::NicNames;
use crate::problem::{IoContext, failed};

/// How many times an announcement is sent, since a single frame can be lost.
const ROUNDS: usize = 3;
const ROUND_INTERVAL: Duration = Duration::from_millis(50);
const RARP_TYPE: [u8; 2] = [0x80, 0x35];
const RARP_REQUEST: u8 = 3;
/// The maximum number of addresses of a container that are announced. Its root can add any number.
const MAX_ADDRESSES: usize = 16;
/// The capture only sends, so it gets the smallest snapshot length.
const FRAME_BYTES: i32 = 64;
const BUFFER_BYTES: i32 = 4 << 10;

/// Sets the MAC addresses of NICs, and broadcasts from each. With `ndisc_notify` the kernel also
/// advertises each IPv6 address, even if the MAC address is unchanged.
pub(crate) fn announce_macs(nics: &[(String, Mac)]) -> Result<(), Problem> {
    let mut senders = Vec::new();
    for (name, mac) in nics {
        fs::write(format!("/proc/sys/net/ipv4/conf/{name}/arp_notify"), "0")
            .failed_to("turn off gratuitous ARP")?;
        // Fails only if IPv6 is disabled.
        let _ = fs::write(format!("/proc/sys/net/ipv6/conf/{name}/ndisc_notify"), "1");
        // A NIC that its guest keeps down cannot be opened, and needs no announcement.
        senders.push((name, mac, open(name).ok()));
    }
    for round in 0..ROUNDS {
        if round > 0 {
            thread::sleep(ROUND_INTERVAL);
        }
        for (name, mac, sender) in &mut senders {
            ip(&format!("link set dev {name} address {mac}"))?;
            // A frame that cannot be sent counts as lost.
            let _ = sender
                .as_mut()
                .map(|sender| sender.sendpacket(rarp_request(**mac)));
        }
    }
    // The kernel takes tens of milliseconds to close a capture, so the captures are closed in the
    // background.
    let senders = Vec::from_iter(senders.into_iter().map(|(.., sender)| sender));
    drop(thread::Builder::new().spawn(move || drop(senders)));
    Ok(())
}

/// Sends a gratuitous ARP request for each IPv4 address. All but the first wait for the host's ARP
/// rate limit.
pub(crate) fn announce_addresses(names: &NicNames) -> Result<(), Problem> {
    let links = netlink::links().failed_to("list the server's interfaces")?;
    let addresses = netlink::addresses().failed_to("list the server's addresses")?;
    let mut frames = Vec::new();
    for (name, sender) in nics(names)? {
        let number = links
            .iter()
            .find(|link| link.name == name && link.is_up)
            .map(|link| link.number);
        for prefix in addresses
            .iter()
            .filter(|prefix| number.is_some() && prefix.link == number)
        {
            let IpAddr::V4(from) = prefix.net.addr() else {
                continue;
            };
            let question = NeighbourRequest {
                sender,
                from,
                address: from.into(),
                to: None,
                mark: [0; 4],
            };
            frames.extend(question.frame().map(|frame| (name.clone(), frame)));
        }
    }
    for (index, (name, frame)) in frames.into_iter().take(MAX_ADDRESSES).enumerate() {
        if index > 0 {
            await_budget();
        }
        let mut sender =
            open(&name).map_err(|error| failed(format!("cannot send on {name}: {error}")))?;
        // The port drops the frame while the server has no lease.
        // A frame that cannot be sent counts as lost.
        let _ = sender.sendpacket(frame);
    }
    Ok(())
}

fn open(nic: &str) -> Result<Capture<Active>, pcap::Error> {
    Capture::from_device(nic)?
        .immediate_mode(true)
        .snaplen(FRAME_BYTES)
        .buffer_size(BUFFER_BYTES)
        .open()
}

/// Builds a RARP request, the frame with which QEMU also announces a machine.
fn rarp_request(Mac(mac): Mac) -> Vec<u8> {
    let header = [
        &BROADCAST[..],
        &mac,
        &RARP_TYPE,
        &ARP_START,
        &[RARP_REQUEST],
    ]
    .concat();
    let mut frame = [&header[..], &mac, &[0; 4], &mac].concat();
    frame.resize(SHORTEST_FRAME, 0);
    frame
}
