//! Bridges of the host, and the network card of a container. Everything here acts on the network
//! namespace of the calling thread.

use std::fs;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::sync::Mutex;
use std::thread;
use std::time::Duration;

use log_format::event::{Mac, Problem};
use projections::plan::orders::Card;
use rustix::net::{self, AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType};

use crate::problem::{Doing, failed, invalid, quoted};
use crate::records::held;
use crate::stores::{Work, program};

/// The name of a container's card.
pub(crate) const CARD: &str = "eth0";
/// A bridge has this name until it is complete.
const DRAFT_BRIDGE: &str = "palisade-draft";
/// One announcement can be lost.
const ANNOUNCEMENTS: usize = 3;
const BETWEEN_ANNOUNCEMENTS: Duration = Duration::from_millis(50);
const SIP_PORT: u16 = 5060;

// From rtnetlink(7).
const RTM_NEWLINK: u16 = 16;
const RTM_GETLINK: u16 = 18;
const NLM_F_REQUEST: u16 = 1;
const IFLA_ADDRESS: u16 = 1;
const IFLA_IFNAME: u16 = 3;
const IFLA_LINKINFO: u16 = 18;
const IFLA_INFO_KIND: u16 = 1;
/// The rest of an attribute's number are flags.
const NLA_TYPE_MASK: u16 = 0x3fff;
/// `nlmsghdr` and `ifinfomsg`.
const HEADER_BYTES: usize = 32;

/// Runs `ip`. The words come from checked values.
pub(crate) fn ip(words: &str) -> Result<String, Problem> {
    program::run(program::command("ip").args(words.split(' ')), &Work::default())
}

/// Gives an interface of the host the address of a card's gateway.
pub(crate) fn be_gateway(interface: &str, card: &Card) -> Result<(), Problem> {
    let at_once = if card.gateway.is_ipv6() { " nodad" } else { "" };
    ip(&format!("address add {}/{} dev {interface}{at_once}", card.gateway, card.address.prefix_len()))
        .map(drop)
}

/// Makes a card's bridge, unless the host has it.
pub(crate) fn provide_bridge(bridge: &str, card: &Card) -> Result<(), Problem> {
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    let _turn = held(&ONE_AT_A_TIME);
    if let Some(found) = link(bridge).doing("look for the bridge")? {
        let kind = attribute(&found, IFLA_LINKINFO).and_then(|info| attribute(info, IFLA_INFO_KIND));
        if kind == Some(b"bridge\0") {
            return Ok(());
        }
        return Err(invalid(format!(
            "the interface {} is not a bridge; name one, such as br0",
            quoted(bridge)
        )));
    }
    // Without an address of its own, a bridge changes it as servers come and go.
    let mut address = [0; 6];
    getrandom::fill(&mut address).map_err(|error| failed(format!("cannot draw a MAC address: {error}")))?;
    address[0] = 0x02;
    let _absent = ip(&format!("link delete dev {DRAFT_BRIDGE} type bridge"));
    ip(&format!("link add name {DRAFT_BRIDGE} address {} type bridge forward_delay 0", Mac(address)))?;
    be_gateway(DRAFT_BRIDGE, card)?;
    ip(&format!("link set dev {DRAFT_BRIDGE} name {bridge} up")).map(drop)
}

/// The address that the card has, as the kernel says. The container's own /sys could say anything.
pub(crate) fn card_mac() -> Result<Mac, Problem> {
    let card = link(CARD).doing("read the card's MAC address")?.unwrap_or_default();
    let address = attribute(&card, IFLA_ADDRESS).and_then(<[u8]>::first_chunk);
    address.map(|address| Mac(*address)).ok_or_else(|| failed(format!("the server has no card {CARD}")))
}

fn attribute(mut attributes: &[u8], wanted: u16) -> Option<&[u8]> {
    loop {
        let [a, b, c, d] = *attributes.first_chunk()?;
        let length = usize::from(u16::from_ne_bytes([a, b]));
        let value = attributes.get(4..length)?;
        if u16::from_ne_bytes([c, d]) & NLA_TYPE_MASK == wanted {
            return Some(value);
        }
        attributes = attributes.get(length.next_multiple_of(4)..)?;
    }
}

/// The attributes of an interface; `None`: there is none of this name.
fn link(name: &str) -> io::Result<Option<Vec<u8>>> {
    let name_bytes = 4 + name.len() + 1;
    let request_bytes = HEADER_BYTES + name_bytes.next_multiple_of(4);
    let mut request = Vec::new();
    request.extend((request_bytes as u32).to_ne_bytes());
    request.extend([RTM_GETLINK, NLM_F_REQUEST].map(u16::to_ne_bytes).concat());
    request.resize(HEADER_BYTES, 0);
    request.extend([name_bytes as u16, IFLA_IFNAME].map(u16::to_ne_bytes).concat());
    request.extend(name.bytes());
    request.resize(request_bytes, 0);
    let socket = net::socket_with(AddressFamily::NETLINK, SocketType::RAW, SocketFlags::CLOEXEC, None)?;
    net::send(&socket, &request, SendFlags::empty())?;
    let mut answer = vec![0; 8 << 10];
    let (length, _) = net::recv(&socket, answer.as_mut_slice(), RecvFlags::DONTWAIT)?;
    let is_link = answer.get(4..6) == Some(&RTM_NEWLINK.to_ne_bytes());
    Ok(answer.get(HEADER_BYTES..length).filter(|_| is_link).map(<[u8]>::to_vec))
}

/// Gives the card an address, and tells its neighbours. With `arp_notify` and `ndisc_notify` the
/// kernel sends a gratuitous ARP request or an unsolicited neighbour advertisement for each of the
/// card's IP addresses, also if the MAC address is the old one.
pub(crate) fn announce_card(mac: Mac) -> Result<(), Problem> {
    fs::write(format!("/proc/sys/net/ipv4/conf/{CARD}/arp_notify"), "1").doing("turn on gratuitous ARP")?;
    let _without_ipv6 = fs::write(format!("/proc/sys/net/ipv6/conf/{CARD}/ndisc_notify"), "1");
    for round in 0..ANNOUNCEMENTS {
        if round > 0 {
            thread::sleep(BETWEEN_ANNOUNCEMENTS);
        }
        ip(&format!("link set dev {CARD} address {mac}"))?;
    }
    Ok(())
}

/// Asks a server whether it speaks SIP.
pub(crate) struct SipProbe(UdpSocket);

impl SipProbe {
    /// For the server with this card, or on loopback.
    pub(crate) fn new(card: Option<&Card>) -> Result<Self, Problem> {
        let address = card.map_or(Ipv4Addr::LOCALHOST.into(), |card| card.address.addr());
        let any = if address.is_ipv4() { IpAddr::from([0_u8; 4]) } else { IpAddr::from([0_u8; 16]) };
        let socket = UdpSocket::bind((any, 0)).doing("open a socket for SIP")?;
        socket.connect((address, SIP_PORT)).doing("reach the server")?;
        socket.set_nonblocking(true).doing("open a socket for SIP")?;
        Ok(Self(socket))
    }

    /// Sends an OPTIONS request, and returns whether an earlier one has an answer of any status.
    pub(crate) fn is_answered(&self) -> bool {
        let mut answer = [0; 8];
        if self.0.recv(&mut answer).is_ok() && &answer == b"SIP/2.0 " {
            return true;
        }
        if let (Ok(from), Ok(to)) = (self.0.local_addr(), self.0.peer_addr()) {
            let _not_listening_yet = self.0.send(options(from, to).as_bytes());
        }
        false
    }
}

fn options(from: SocketAddr, to: SocketAddr) -> String {
    let port = from.port();
    format!(
        "OPTIONS sip:{to} SIP/2.0\r\nVia: SIP/2.0/UDP {from};branch=z9hG4bKtry{port};rport\r\n\
         Max-Forwards: 70\r\nFrom: <sip:palisade@{from}>;tag={port}\r\nTo: <sip:{to}>\r\n\
         Call-ID: try-{port}\r\nCSeq: 1 OPTIONS\r\nContent-Length: 0\r\n\r\n"
    )
}
