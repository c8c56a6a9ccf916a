//! Marks a connection, and asks the kernel how long it was busy. `sock_diag` gives the `tcp_info`
//! of a socket without unsafe code and without privileges.

use std::net::{IpAddr, SocketAddr};
use std::os::fd::AsFd;

use plumbing::netlink;
use rustix::net::{self, AddressFamily};

const SOCK_DIAG_BY_FAMILY: u16 = 20;
const IPPROTO_TCP: u8 = 6;
const INET_DIAG_INFO: u16 = 2;
/// The size of the `inet_diag_msg` before the attributes of the answer.
const MESSAGE_BYTES: usize = 72;
/// The offset of `tcpi_busy_time` in `tcp_info`. The window- and buffer-limited times follow it.
const BUSY_TIME_OFFSET: usize = 168;

/// DSCP CS1, which switches and queues such as CAKE send after unmarked traffic.
const BACKGROUND_TOS: u8 = 8 << 2;

/// Marks a socket's packets. Errors are ignored: a socket has only the option of its own family,
/// and a local one has neither.
pub(super) fn mark_as_background(socket: impl AsFd) {
    let _ = net::sockopt::set_ip_tos(&socket, BACKGROUND_TOS);
    let _ = net::sockopt::set_ipv6_tclass(&socket, BACKGROUND_TOS.into());
}

pub(super) enum Probe {
    /// The socket is not TCP, so there is no link to measure.
    Local,
    Tcp {
        request: Vec<u8>,
    },
}

impl Probe {
    pub(super) fn of(socket: impl AsFd) -> Self {
        let local = net::getsockname(&socket)
            .ok()
            .and_then(|address| SocketAddr::try_from(address).ok());
        let peer = net::getpeername(&socket)
            .ok()
            .flatten()
            .and_then(|address| SocketAddr::try_from(address).ok());
        let (Some(local), Some(peer)) = (local, peer) else {
            return Self::Local;
        };
        Self::Tcp {
            request: sock_diag_request(local, peer),
        }
    }

    /// The milliseconds so far with data in flight and no limit by receive window or send buffer.
    pub(super) fn busy_millis(&self) -> Option<u64> {
        let Self::Tcp { request } = self else {
            return Some(0);
        };
        let times = netlink::query(
            Some(net::netlink::SOCK_DIAG),
            SOCK_DIAG_BY_FAMILY,
            0,
            request,
            |body| {
                let tcp_info = netlink::attribute(body.get(MESSAGE_BYTES..)?, INET_DIAG_INFO)?;
                let times: &[[u8; 8]; 3] = tcp_info
                    .get(BUSY_TIME_OFFSET..)?
                    .as_chunks()
                    .0
                    .first_chunk()?;
                Some(times.map(u64::from_ne_bytes))
            },
        );
        let [busy, window, buffer] = times.ok()?.pop()?;
        Some(busy.saturating_sub(window + buffer) / 1_000)
    }
}

fn sock_diag_request(local: SocketAddr, peer: SocketAddr) -> Vec<u8> {
    let family = if local.is_ipv4() {
        AddressFamily::INET
    } else {
        AddressFamily::INET6
    };
    let padded = |address: IpAddr| match address {
        IpAddr::V4(address) => (u128::from(address.to_bits()) << 96).to_be_bytes(),
        IpAddr::V6(address) => address.octets(),
    };
    let parts: [&[u8]; 8] = [
        &[
            family.as_raw() as u8,
            IPPROTO_TCP,
            1 << (INET_DIAG_INFO - 1),
            0,
        ],
        // Match a socket in any TCP state.
        &[0xff; 4],
        &local.port().to_be_bytes(),
        &peer.port().to_be_bytes(),
        &padded(local.ip()),
        &padded(peer.ip()),
        // Match a socket on any interface, and with any socket cookie.
        &[0; 4],
        &[0xff; 8],
    ];
    parts.concat()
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
