//! Marks a connection, and asks the kernel how long it was busy. `sock_diag` gives the `tcp_info`
//! of a socket without unsafe code and without privileges.

use std::net::{IpAddr, SocketAddr};
use std::os::fd::{AsFd, OwnedFd};

use rustix::net::{self, AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType};

const SOCK_DIAG_BY_FAMILY: u16 = 20;
const NLM_F_REQUEST: u16 = 1;
const IPPROTO_TCP: u8 = 6;
const INET_DIAG_INFO: u16 = 2;
const REQUEST_BYTES: u32 = 72;
/// The offset of the reply's attributes, after its header and its `inet_diag_msg`.
const ATTRIBUTES_OFFSET: usize = 16 + 72;
/// The offset of `tcpi_busy_time` in `tcp_info`. The window- and buffer-limited times follow it.
const BUSY_TIME_OFFSET: usize = 168;

/// DSCP CS1, which switches and queues such as CAKE send after unmarked traffic.
const BACKGROUND_TOS: u8 = 8 << 2;

/// A socket has only the option of its own family, and a local one has neither.
pub(super) fn mark_as_background(socket: impl AsFd) {
    let _other_family = net::sockopt::set_ip_tos(&socket, BACKGROUND_TOS);
    let _other_family = net::sockopt::set_ipv6_tclass(&socket, BACKGROUND_TOS.into());
}

pub(super) enum Probe {
    /// The socket is not TCP, so there is no link to measure.
    Local,
    Tcp {
        netlink: Option<OwnedFd>,
        request: Vec<u8>,
    },
}

impl Probe {
    pub(super) fn of(socket: impl AsFd) -> Self {
        let near = net::getsockname(&socket).ok().and_then(|address| SocketAddr::try_from(address).ok());
        let far =
            net::getpeername(&socket).ok().flatten().and_then(|address| SocketAddr::try_from(address).ok());
        let (Some(near), Some(far)) = (near, far) else { return Self::Local };
        let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
        let netlink =
            net::socket_with(AddressFamily::NETLINK, SocketType::DGRAM, flags, Some(net::netlink::SOCK_DIAG));
        Self::Tcp { netlink: netlink.ok(), request: request(near, far) }
    }

    /// The milliseconds so far with data in flight and no limit by receive window or send buffer.
    pub(super) fn busy_millis(&self) -> Option<u64> {
        let Self::Tcp { netlink, request } = self else { return Some(0) };
        let (netlink, mut answer) = (netlink.as_ref()?, [0; 2_048]);
        // The kernel queues its answer before `send` returns, so `recv` need not wait.
        net::send(netlink, request, SendFlags::empty()).ok()?;
        let (length, _) = net::recv(netlink, &mut answer[..], RecvFlags::empty()).ok()?;
        let times = tcp_info(answer.get(..length)?)?.get(BUSY_TIME_OFFSET..)?.as_chunks().0;
        let [busy, window, buffer] = times.first_chunk()?.map(u64::from_ne_bytes);
        Some(busy.saturating_sub(window + buffer) / 1_000)
    }
}

fn request(near: SocketAddr, far: SocketAddr) -> Vec<u8> {
    let family = if near.is_ipv4() { AddressFamily::INET } else { AddressFamily::INET6 };
    let padded = |address: IpAddr| match address {
        IpAddr::V4(address) => (u128::from(address.to_bits()) << 96).to_be_bytes(),
        IpAddr::V6(address) => address.octets(),
    };
    let parts: [&[u8]; 12] = [
        &REQUEST_BYTES.to_ne_bytes(),
        &SOCK_DIAG_BY_FAMILY.to_ne_bytes(),
        &NLM_F_REQUEST.to_ne_bytes(),
        &[0; 8],
        &[family.as_raw() as u8, IPPROTO_TCP, 1 << (INET_DIAG_INFO - 1), 0],
        // Match a socket in any TCP state.
        &[0xff; 4],
        &near.port().to_be_bytes(),
        &far.port().to_be_bytes(),
        &padded(near.ip()),
        &padded(far.ip()),
        // Match a socket on any interface, and with any socket cookie.
        &[0; 4],
        &[0xff; 8],
    ];
    parts.concat()
}

fn tcp_info(answer: &[u8]) -> Option<&[u8]> {
    let mut rest = answer
        .get(ATTRIBUTES_OFFSET..)
        .filter(|_| answer.get(4..6) == Some(&SOCK_DIAG_BY_FAMILY.to_ne_bytes()))?;
    loop {
        let [a, b, c, d] = *rest.first_chunk()?;
        let length = usize::from(u16::from_ne_bytes([a, b]));
        let value = rest.get(4..length)?;
        if u16::from_ne_bytes([c, d]) == INET_DIAG_INFO {
            return Some(value);
        }
        rest = rest.get(length.next_multiple_of(4)..)?;
    }
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn the_kernel_knows_a_connection_by_its_addresses() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let stream = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let probe = Probe::of(&stream);
        assert!(matches!(probe, Probe::Tcp { .. }));
        assert_eq!(probe.busy_millis(), Some(0));
    }
}
