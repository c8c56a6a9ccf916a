//! Asks a network who has an address, by ARP or neighbour discovery.
//!
//! The frames have the bridge's own MAC address, since a provider may lock a port that shows
//! another one.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Mutex;
use std::thread;
use std::time::Duration;

use engine_protocol::AddressProbe;
use engine_protocol::fencing::budget::{ArpBudget, SERVICE_SHARE};
use etherparse::{Icmpv6Type, PacketBuilder};
use log_format::event::{Mac, Problem};
use pcap::{Active, Capture, Direction};

use super::netlink::{self, Link};
use super::ports;
use crate::problem::{IoContext, failed, missing};
use crate::process::since_boot;
use crate::records::held;

pub(crate) const BROADCAST: [u8; 6] = [0xff; 6];
pub(crate) const IPV6_TYPE: [u8; 2] = [0x86, 0xdd];
pub(crate) const SHORTEST_FRAME: usize = 60;
const ARP_TYPE: [u8; 2] = [0x08, 0x06];
const VLAN_TYPE: [u8; 2] = [0x81, 0x00];
/// Ethernet, IPv4, the lengths of their addresses, and the first byte of the operation.
pub(super) const ARP_START: [u8; 7] = [0, 1, 8, 0, 6, 4, 0];
const SOLICITATION: u8 = 135;
const ADVERTISEMENT: u8 = 136;
const ICMPV6: u8 = 58;
/// An unanswered request is sent a second time, since a frame can be lost.
const ROUNDS: usize = 2;
/// How long to wait for answers. A machine on a switch answers within a millisecond or two, and the
/// wait delays a new server.
const ANSWER_WAIT: Duration = Duration::from_millis(30);
/// The capture length, which is enough for a neighbour advertisement with a VLAN tag.
const FRAME_BYTES: i32 = 128;
const BUFFER_BYTES: i32 = 256 << 10;
/// The maximum number of frames that are read in one round, however busy the network is.
const MAX_FRAMES: usize = 4_096;

/// The engine service's share of the host's rate limit for ARP.
static BUDGET: Mutex<ArpBudget> = Mutex::new(ArpBudget::new());
/// The results of the latest probes. The lock is held during a probe, so that servers which are
/// added at the same time do not probe one address twice.
static RESULTS: Mutex<BTreeMap<ProbeKey, Outcome>> = Mutex::new(BTreeMap::new());

/// A bridge, a VLAN and an address.
type ProbeKey = (String, Option<u16>, IpAddr);

struct Outcome {
    ended_at: Duration,
    holders: Vec<Mac>,
}

/// An ARP request or a neighbour solicitation.
pub(crate) struct NeighbourRequest {
    pub(crate) sender: Mac,
    /// The sender's address for ARP. With 0.0.0.0 the request claims `address` (RFC 5227).
    pub(crate) from: Ipv4Addr,
    pub(crate) address: IpAddr,
    /// The recipient of a unicast request; `None` means all machines.
    pub(crate) to: Option<Mac>,
    /// A marker that goes into a field which receivers ignore: the target's MAC address, or the
    /// reserved field.
    pub(crate) mark: [u8; 4],
}

impl NeighbourRequest {
    pub(crate) fn frame(&self) -> Option<Vec<u8>> {
        match self.address {
            IpAddr::V4(address) => {
                let to = self.to.map_or(BROADCAST, |to| to.0);
                let header = [&to[..], &self.sender.0, &ARP_TYPE, &ARP_START, &[1]].concat();
                let target = [&self.mark[..], &[0; 2], &address.octets()].concat();
                let mut frame =
                    [&header[..], &self.sender.0, &self.from.octets(), &target].concat();
                frame.resize(SHORTEST_FRAME, 0);
                Some(frame)
            }
            IpAddr::V6(address) => self.solicitation(address),
        }
    }

    fn solicitation(&self, address: Ipv6Addr) -> Option<Vec<u8>> {
        // The link-local source is derived from the MAC address (modified EUI-64). `group` is the
        // target's solicited-node multicast address (RFC 4291).
        let [a, b, c, d, e, f] = self.sender.0;
        let [.., x, y, z] = address.octets();
        let link_local = [
            0xfe,
            0x80,
            0,
            0,
            0,
            0,
            0,
            0,
            a ^ 2,
            b,
            c,
            0xff,
            0xfe,
            d,
            e,
            f,
        ];
        let group = [0xff, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0xff, x, y, z];
        let to = self.to.map_or([0x33, 0x33, 0xff, x, y, z], |to| to.0);
        let kind = Icmpv6Type::Unknown {
            type_u8: SOLICITATION,
            code_u8: 0,
            bytes5to8: self.mark,
        };
        let body = [&address.octets()[..], &[1, 1], &self.sender.0].concat();
        let packet = PacketBuilder::ethernet2(self.sender.0, to)
            .ipv6(link_local, group, u8::MAX)
            .icmpv6(kind);
        let mut frame = Vec::new();
        packet.write(&mut frame, &body).ok()?;
        Some(frame)
    }
}

/// Waits until the budget allows the engine service one more ARP frame.
pub(crate) fn await_budget() {
    let slot = held(&BUDGET).reserve(SERVICE_SHARE, since_boot());
    thread::sleep(slot.saturating_sub(since_boot()));
}

/// Parses an ARP reply or a neighbour advertisement into its IP and MAC address; `None` for any
/// other frame.
pub(crate) fn parse_answer(frame: &[u8]) -> Option<(IpAddr, Mac)> {
    let (source, rest) = frame.get(6..)?.split_first_chunk::<6>()?;
    let (kind, payload) = rest.split_first_chunk::<2>()?;
    match *kind {
        ARP_TYPE => {
            let (mac, rest) = payload
                .strip_prefix(&ARP_START)?
                .strip_prefix(&[2])?
                .split_first_chunk::<6>()?;
            Some((Ipv4Addr::from(*rest.first_chunk::<4>()?).into(), Mac(*mac)))
        }
        IPV6_TYPE if payload.get(6) == Some(&ICMPV6) && payload.get(40) == Some(&ADVERTISEMENT) => {
            Some((
                Ipv6Addr::from(*payload.get(48..)?.first_chunk::<16>()?).into(),
                Mac(*source),
            ))
        }
        _ => None,
    }
}

fn with_vlan_tag(frame: Vec<u8>, vlan: Option<u16>) -> Option<Vec<u8>> {
    let Some(vlan) = vlan else { return Some(frame) };
    let (macs, rest) = frame.split_at_checked(12)?;
    Some([macs, &VLAN_TYPE, &vlan.to_be_bytes(), rest].concat())
}

fn without_vlan_tag(frame: &[u8]) -> Option<Vec<u8>> {
    let (macs, rest) = frame.split_at_checked(12)?;
    let rest = if rest.starts_with(&VLAN_TYPE) {
        rest.get(4..)?
    } else {
        rest
    };
    Some([macs, rest].concat())
}

fn listen(device: &Link, vlan: Option<u16>) -> Result<Capture<Active>, pcap::Error> {
    let builder = Capture::from_device(device.name.as_str())?
        .immediate_mode(true)
        .snaplen(FRAME_BYTES);
    let mut capture = builder.buffer_size(BUFFER_BYTES).open()?.setnonblock()?;
    let tag = vlan
        .map(|vlan| format!("vlan {vlan} and "))
        .unwrap_or_default();
    capture.direction(Direction::In)?;
    capture.filter(&format!("{tag}(arp or icmp6)"), true)?;
    Ok(capture)
}

/// The devices on which to probe. The bridge itself is usually no member of a VLAN, so a VLAN is
/// probed at the bridge's uplinks.
fn devices_for<'a>(links: &'a [Link], bridge: &'a Link, vlan: Option<u16>) -> Vec<&'a Link> {
    if vlan.is_none() {
        return vec![bridge];
    }
    let is_uplink = |link: &&Link| {
        link.master == Some(bridge.number) && link.has_carrier && !ports::is_added_by_palisade(link)
    };
    links.iter().filter(is_uplink).collect()
}

/// Returns the probed addresses that are in use, also by this host, each with its MAC address.
pub(crate) fn find_address_holders(probe: &AddressProbe) -> Result<Vec<(IpAddr, Mac)>, Problem> {
    let arrived_at = since_boot();
    let key = |address: &IpAddr| (probe.bridge.clone(), probe.vlan, *address);
    let mut results = held(&RESULTS);
    results.retain(|_, outcome| arrived_at < outcome.ended_at);
    let mut uncached = probe.clone();
    uncached
        .addresses
        .retain(|address| !results.contains_key(&key(address)));
    let answers = if uncached.addresses.is_empty() {
        BTreeSet::new()
    } else {
        probe_network(&uncached)?
    };
    for address in &uncached.addresses {
        let holders = answers
            .iter()
            .filter(|(other_address, _)| other_address == address)
            .map(|(_, mac)| *mac)
            .collect();
        results.insert(
            key(address),
            Outcome {
                ended_at: since_boot(),
                holders,
            },
        );
    }
    let mut found = BTreeSet::new();
    for address in &probe.addresses {
        let holders = results
            .get(&key(address))
            .into_iter()
            .flat_map(|outcome| &outcome.holders);
        found.extend(holders.map(|mac| (*address, *mac)));
    }
    Ok(Vec::from_iter(found))
}

fn probe_network(probe: &AddressProbe) -> Result<BTreeSet<(IpAddr, Mac)>, Problem> {
    let links = netlink::links().failed_to("list the host's interfaces")?;
    let no_bridge = || missing(format!("this host has no bridge {}", probe.bridge));
    let bridge = ports::find_by_name(&links, &probe.bridge).ok_or_else(no_bridge)?;
    let sender = bridge.mac.ok_or_else(no_bridge)?;
    let probe_error =
        |error: pcap::Error| failed(format!("cannot probe on {}: {error}", probe.bridge));
    let mut captures = Vec::new();
    for device in devices_for(&links, bridge, probe.vlan) {
        captures.push(listen(device, probe.vlan).map_err(probe_error)?);
    }
    let mut bridge_addresses = netlink::addresses().failed_to("list the host's addresses")?;
    bridge_addresses.retain(|prefix| prefix.link == Some(bridge.number));
    let frame_for = |address: IpAddr| {
        // An ordinary request claims nothing, and passes the switches that drop probes.
        let same_subnet = bridge_addresses
            .iter()
            .find(|prefix| probe.vlan.is_none() && prefix.net.contains(&address));
        let from = match same_subnet.map(|prefix| prefix.net.addr()) {
            Some(IpAddr::V4(from)) => from,
            Some(IpAddr::V6(_)) | None => Ipv4Addr::UNSPECIFIED,
        };
        with_vlan_tag(
            NeighbourRequest {
                sender,
                from,
                address,
                to: None,
                mark: [0; 4],
            }
            .frame()?,
            probe.vlan,
        )
    };
    // A host does not receive its own requests, so its addresses are added here.
    let mut answers = BTreeSet::from_iter(
        bridge_addresses
            .iter()
            .map(|prefix| (prefix.net.addr(), sender)),
    );
    for _ in 0..ROUNDS {
        let is_unanswered =
            |address: &IpAddr| answers.iter().all(|(answered, _)| answered != address);
        for frame in probe
            .addresses
            .iter()
            .copied()
            .filter(is_unanswered)
            .filter_map(frame_for)
        {
            await_budget();
            captures
                .iter_mut()
                .try_for_each(|capture| capture.sendpacket(frame.as_slice()))
                .map_err(probe_error)?;
        }
        thread::sleep(ANSWER_WAIT);
        for capture in &mut captures {
            for _ in 0..MAX_FRAMES {
                let Ok(packet) = capture.next_packet() else {
                    break;
                };
                answers
                    .extend(without_vlan_tag(packet.data).and_then(|frame| parse_answer(&frame)));
            }
        }
    }
    // Close the captures in the background, since the kernel takes tens of milliseconds for each.
    drop(thread::Builder::new().spawn(move || drop(captures)));
    Ok(answers)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SENDER: Mac = Mac([2, 0, 0, 0, 0, 1]);
    const HOLDER: Mac = Mac([2, 0, 0, 0, 0, 2]);

    #[test]
    fn a_question_has_its_mark_where_the_classifier_reads_it_and_is_no_answer() {
        let from = Ipv4Addr::new(192, 0, 2, 5);
        let frame = |address: &str| {
            NeighbourRequest {
                sender: SENDER,
                from,
                address: address.parse().unwrap(),
                to: None,
                mark: *b"mark",
            }
            .frame()
            .unwrap()
        };
        let request = frame("192.0.2.20");
        assert_eq!(request[6..12], SENDER.0);
        assert_eq!(
            request[28..42],
            [&from.octets()[..], b"mark\0\0", &[192, 0, 2, 20]].concat()
        );
        assert_eq!(parse_answer(&request), None);
        let solicitation = frame("2001:db8::20");
        assert_eq!(solicitation[58..62], *b"mark");
        assert_eq!(parse_answer(&solicitation), None);
    }

    #[test]
    fn an_answer_is_read_with_and_without_a_tag() {
        let header = [&SENDER.0[..], &HOLDER.0, &ARP_TYPE].concat();
        let reply = [
            &header[..],
            &ARP_START,
            &[2],
            &HOLDER.0,
            &[192, 0, 2, 20],
            &[0; 10],
        ]
        .concat();
        let address = IpAddr::from([192, 0, 2, 20]);
        for vlan in [None, Some(7)] {
            let frame = with_vlan_tag(reply.clone(), vlan).unwrap();
            assert_eq!(
                parse_answer(&without_vlan_tag(&frame).unwrap()),
                Some((address, HOLDER))
            );
        }
    }
}
