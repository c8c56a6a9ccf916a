//! The host's own interface on a network. The fence agent sends from it where it can, so that the
//! switch sees no further MAC address, and the gateway gets an ordinary request.

use std::net::{IpAddr, Ipv4Addr};

use engine_protocol::FORGED_MARK;
use engine_protocol::fencing::ProbedNetwork;
use log_format::event::{Mac, Problem};
use pcap::{Active, Capture};
use socket2::{SockFilter, SockRef};

use super::netlink::{Link, Prefix};
use super::ports;
use crate::problem::{IoContext, failed};

/// The capture length, which is enough for a neighbour advertisement.
const FRAME_BYTES: u16 = 128;
const BUFFER_BYTES: i32 = 64 << 10;
/// More frames than the capture's buffer holds.
const MAX_BUFFERED_FRAMES: usize = 4_096;

// Operations of classic BPF, and the offsets of a frame's properties (linux/filter.h).
const LOAD_WORD: u16 = 0x20;
const LOAD_HALF: u16 = 0x28;
const LOAD_BYTE: u16 = 0x30;
const IF_EQUAL: u16 = 0x15;
const IF_BITS: u16 = 0x45;
const RETURN: u16 = 0x06;
const PACKET_TYPE: u32 = 0xffff_f004;
const MARK: u32 = 0xffff_f014;
const HAS_VLAN_TAG: u32 = 0xffff_f030;

/// A classic BPF filter that passes ARP and neighbour advertisements for this host, unless they are
/// marked as forged by a guest. libpcap's filter language cannot read that mark. A jump's operands
/// are the numbers of instructions to skip.
const ANSWER_FILTER: [SockFilter; 15] = [
    SockFilter::new(LOAD_WORD, 0, 0, MARK),
    SockFilter::new(IF_BITS, 12, 0, FORGED_MARK),
    SockFilter::new(LOAD_WORD, 0, 0, PACKET_TYPE),
    SockFilter::new(IF_EQUAL, 0, 10, 0), // for this host
    SockFilter::new(LOAD_WORD, 0, 0, HAS_VLAN_TAG),
    SockFilter::new(IF_EQUAL, 0, 8, 0),
    SockFilter::new(LOAD_HALF, 0, 0, 12),
    SockFilter::new(IF_EQUAL, 5, 0, 0x0806), // ARP
    SockFilter::new(IF_EQUAL, 0, 5, 0x86dd), // IPv6
    SockFilter::new(LOAD_BYTE, 0, 0, 20),
    SockFilter::new(IF_EQUAL, 0, 3, 58), // ICMPv6
    SockFilter::new(LOAD_BYTE, 0, 0, 54),
    SockFilter::new(IF_EQUAL, 0, 1, 136), // advertisement
    SockFilter::new(RETURN, 0, 0, FRAME_BYTES as u32),
    SockFilter::new(RETURN, 0, 0, 0),
];

/// A network's bridge, or a VLAN interface on it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct HostInterface {
    name: String,
    pub(crate) mac: Mac,
    /// The host's address on this interface, if possible one in the gateway's subnet.
    pub(crate) address: Option<Ipv4Addr>,
}

impl HostInterface {
    /// Chooses the interface for a network; `None` if the host is not known to be in the network's
    /// VLAN.
    pub(super) fn choose(
        links: &[Link],
        addresses: &[Prefix],
        network: &ProbedNetwork,
    ) -> Option<Self> {
        let bridge = ports::find_by_name(links, &network.bridge)?;
        let subnets_on = |link: &Link| {
            let number = link.number;
            addresses
                .iter()
                .filter(move |prefix| prefix.link == Some(number))
                .map(|prefix| prefix.net)
        };
        let gateway_subnet_on =
            |link: &Link| subnets_on(link).find(|subnet| subnet.contains(&network.gateway));
        let link = match network.vlan {
            Some(_) => links.iter().find(|link| {
                link.kind == "vlan"
                    && link.parent == Some(bridge.number)
                    && link.is_up
                    && gateway_subnet_on(link).is_some()
            })?,
            None if !bridge.filters_vlans || gateway_subnet_on(bridge).is_some() => bridge,
            None => return None,
        };
        let address = gateway_subnet_on(link)
            .into_iter()
            .chain(subnets_on(link))
            .find_map(|subnet| match subnet.addr() {
                IpAddr::V4(address) => Some(address),
                IpAddr::V6(_) => None,
            });
        Some(Self {
            name: link.name.clone(),
            mac: link.mac?,
            address,
        })
    }

    /// Opens the interface for sending, and for receiving the answers to probes.
    pub(crate) fn listen(&self) -> Result<Capture<Active>, Problem> {
        let open = || {
            let builder = Capture::from_device(self.name.as_str())?.immediate_mode(true);
            builder
                .snaplen(FRAME_BYTES.into())
                .buffer_size(BUFFER_BYTES)
                .open()?
                .setnonblock()
        };
        let mut capture =
            open().map_err(|error| failed(format!("cannot listen on {}: {error}", self.name)))?;
        SockRef::from(&capture)
            .attach_filter(&ANSWER_FILTER)
            .failed_to("filter the answers to probes")?;
        // Discard the frames that arrived before the filter was attached.
        for _ in 0..MAX_BUFFERED_FRAMES {
            if capture.next_packet().is_err() {
                break;
            }
        }
        Ok(capture)
    }
}
