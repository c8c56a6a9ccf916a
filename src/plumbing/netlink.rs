//! Netlink, byte by byte (`linux/netlink.h`).
//!
//! ```text
//! message    length u32 | type u16 | flags u16 | sequence u32 | port u32 | structure | attributes
//! attribute  length u16 | type u16 | value | zeros up to a multiple of 4
//! ```
//!
//! These numbers are in the machine's byte order.

mod read;
mod route;
mod write;

use std::io;

use rustix::buffer::spare_capacity;
use rustix::net::{self, AddressFamily, Protocol, RecvFlags, SendFlags, SocketFlags, SocketType};

pub use self::read::{Attributes, Body, Malformed, Message, Messages, attribute, read_string};
pub use self::route::{
    Link, Prefix, addresses, addresses_beyond_links, destinations, has_address, links,
    namespace_number, neighbours, neighbours_on, routes, unanswered_neighbours,
};
pub use self::write::{StartOffset, Writer, new_attribute, text_attribute};

/// Marks a request.
pub const NLM_F_REQUEST: u16 = 1;
/// Asks for an acknowledgement even if the request succeeds.
pub const NLM_F_ACK: u16 = 4;
/// Asks for all objects of a kind.
pub const NLM_F_DUMP: u16 = 0x300;
/// Refuses to replace an existing object.
pub const NLM_F_EXCL: u16 = 0x200;
/// Creates an object if it is missing.
pub const NLM_F_CREATE: u16 = 0x400;
/// Marks an attribute that contains other attributes.
pub const NLA_F_NESTED: u16 = 0x8000;

/// The size of an `nlmsghdr`.
const HEADER_BYTES: usize = 16;
/// Everything in netlink begins at a multiple of this.
const ALIGNMENT: usize = 4;
/// The size of the receive buffer. The kernel fills 32 KiB at a time, unless one message has more.
const DATAGRAM_BYTES: usize = 64 << 10;
/// The maximum number of datagrams in one answer. That is enough for a full internet routing table.
const MAX_DATAGRAMS: usize = 65_536;
/// The maximum number of attempts at a dump, which restarts if the list changes while it is read.
const MAX_DUMP_ATTEMPTS: usize = 16;

/// Sends a request on a socket of its own, and parses each message of the answer with `read`. The
/// protocol `None` means `NETLINK_ROUTE`, for interfaces, addresses and routes.
pub fn query<T>(
    protocol: Option<Protocol>,
    kind: u16,
    flags: u16,
    body: &[u8],
    read: impl Fn(&[u8]) -> Option<T>,
) -> io::Result<Vec<T>> {
    let mut request = Writer::default();
    let start = request.begin_message(kind, flags | NLM_F_REQUEST, 0);
    request.extend(body);
    request.end_message(start);
    for _ in 0..MAX_DUMP_ATTEMPTS {
        let mut items = Vec::new();
        let mut collect_payload = |payload: &[u8]| items.extend(read(payload));
        if query_once(
            protocol,
            request.bytes(),
            flags == NLM_F_DUMP,
            &mut collect_payload,
        )? == Answer::Whole
        {
            return Ok(items);
        }
    }
    Err(io::Error::other(
        "the kernel's list changes too fast to be read",
    ))
}

#[derive(PartialEq, Eq)]
enum Answer {
    Whole,
    /// The list changed while it was read.
    Interrupted,
}

fn query_once(
    protocol: Option<Protocol>,
    request: &[u8],
    is_list: bool,
    on_payload: &mut dyn FnMut(&[u8]),
) -> io::Result<Answer> {
    let socket = net::socket_with(
        AddressFamily::NETLINK,
        SocketType::RAW,
        SocketFlags::CLOEXEC,
        protocol,
    )?;
    net::send(&socket, request, SendFlags::empty())?;
    let mut datagram = Vec::with_capacity(DATAGRAM_BYTES);
    for _ in 0..MAX_DATAGRAMS {
        datagram.clear();
        // No need to block: the kernel queues the next datagram before the previous call returns.
        net::recv(&socket, spare_capacity(&mut datagram), RecvFlags::DONTWAIT)?;
        for message in Messages(&datagram) {
            let message = message.map_err(io::Error::other)?;
            match message.body {
                _ if message.interrupted => return Ok(Answer::Interrupted),
                Body::Acknowledged | Body::Done => return Ok(Answer::Whole),
                Body::Refused(number) => return Err(io::Error::from_raw_os_error(number)),
                Body::Payload(payload) => on_payload(payload),
            }
        }
        if !is_list {
            return Ok(Answer::Whole);
        }
    }
    Err(io::Error::other("the kernel's list is too long"))
}
