//! Deletes the connection tracking entries that NAT bound before a forward was added or moved. A
//! connection that keeps sending would otherwise keep its old address and port for ever. Also lists
//! the tracked connections.

use std::io;
use std::net::{IpAddr, SocketAddr};

use engine_protocol::Routing;
use rustix::net::netlink::NETFILTER;

use crate::network::netlink::{
    NLA_F_NESTED, NLM_F_ACK, NLM_F_DUMP, attribute, new_attribute, query,
};

/// The netlink attributes that hold the address and the port of a flow's end.
type EndAttributes = (u16, u16);

// These constants are from linux/netfilter/nfnetlink_conntrack.h.
const IPCTNL_MSG_CT_GET: u16 = 0x0101;
const IPCTNL_MSG_CT_DELETE: u16 = 0x0102;
const CTA_TUPLE_ORIG: u16 = 1;
const CTA_TUPLE_REPLY: u16 = 2;
const CTA_TUPLE_IP: u16 = 1;
const CTA_TUPLE_PROTO: u16 = 2;
/// The path of attributes to a TCP connection's state, and the value for an established one.
const TCP_STATE: [u16; 3] = [4, 1, 1];
const ESTABLISHED: u8 = 3;
/// The offset from an IPv4 address's attribute number to that of an IPv6 address.
const TO_IPV6: u16 = 2;
/// The attributes for the address and the port of a tuple's source, and of its destination.
const SOURCE: (u16, u16) = (1, 2);
const DESTINATION: (u16, u16) = (2, 3);
/// The `nfgenmsg` that selects IPv4.
const IPV4: [u8; 4] = [2, 0, 0, 0];

pub(super) fn delete_outdated(routing: &Routing) -> io::Result<()> {
    if routing.forwarded.is_empty() {
        return Ok(());
    }
    let outdated = query(
        Some(NETFILTER),
        IPCTNL_MSG_CT_GET,
        NLM_F_DUMP,
        &IPV4,
        |body| {
            let tuple = |kind| attribute(body.get(IPV4.len()..)?, kind);
            let original = tuple(CTA_TUPLE_ORIG)?;
            let reply = tuple(CTA_TUPLE_REPLY)?;
            let ends = [
                socket_address_in(original, SOURCE)?,
                socket_address_in(reply, DESTINATION)?,
                socket_address_in(original, DESTINATION)?,
            ];
            is_outdated(routing, ends).then(|| {
                [
                    IPV4.into(),
                    new_attribute(CTA_TUPLE_ORIG | NLA_F_NESTED, original),
                ]
                .concat()
            })
        },
    )?;
    for request in outdated {
        // Fails if the connection has ended meanwhile.
        let _ = query(
            Some(NETFILTER),
            IPCTNL_MSG_CT_DELETE,
            NLM_F_ACK,
            &request,
            |_| None::<()>,
        );
    }
    Ok(())
}

/// The established TCP connections that the kernel tracks, each with its source and its
/// destination.
pub(in crate::network) fn established() -> io::Result<Vec<(IpAddr, SocketAddr)>> {
    let all_families = [0; 4];
    query(
        Some(NETFILTER),
        IPCTNL_MSG_CT_GET,
        NLM_F_DUMP,
        &all_families,
        |body| {
            let attributes = body.get(all_families.len()..)?;
            let state = TCP_STATE.into_iter().try_fold(attributes, attribute)?;
            let original = attribute(attributes, CTA_TUPLE_ORIG)?;
            let ends = (
                socket_address_in(original, SOURCE)?.ip(),
                socket_address_in(original, DESTINATION)?,
            );
            (state.first() == Some(&ESTABLISHED)).then_some(ends)
        },
    )
}

fn socket_address_in(tuple: &[u8], attributes: EndAttributes) -> Option<SocketAddr> {
    let (address, port) = attributes;
    let addresses = attribute(tuple, CTA_TUPLE_IP)?;
    let address = match attribute(addresses, address) {
        Some(ipv4) => IpAddr::from(*ipv4.first_chunk::<4>()?),
        None => IpAddr::from(*attribute(addresses, address + TO_IPV6)?.first_chunk::<16>()?),
    };
    Some(SocketAddr::new(
        address,
        u16::from_be_bytes(*attribute(attribute(tuple, CTA_TUPLE_PROTO)?, port)?.first_chunk()?),
    ))
}

/// Whether a tracked connection no longer fits the forwards. `translated` is the source as it
/// leaves this host.
fn is_outdated(routing: &Routing, [source, translated, to]: [SocketAddr; 3]) -> bool {
    let stays_inside = || {
        routing
            .networks
            .iter()
            .any(|network| network.range.contains(&to.ip()))
    };
    routing.forwarded.iter().any(|server| {
        let outside = &server.outside;
        let is_held = server.holder == routing.host;
        let takes_port = source != translated
            && translated.ip() == outside.address
            && outside
                .forwards
                .iter()
                .any(|forward| forward.ports.contains(translated.port()));
        let expected_address = if is_held {
            outside.address
        } else {
            server.address
        };
        takes_port
            || (source.ip() == server.address
                && translated.ip() != expected_address
                && !stays_inside())
    })
}
