//! Sends bare ACKs in a server's name. The peer of a dead connection answers one, and the server's
//! kernel then resets that connection.
//!
//! The packets leave through the server's own port, so its filter and its lease apply to them.

use std::net::{IpAddr, SocketAddr};
use std::os::fd::{AsFd, OwnedFd};
use std::thread;
use std::time::Duration;

use engine_protocol::{DeadConnection, NicConfig};
use etherparse::PacketBuilder;
use log_format::event::{Mac, Problem};
use rustix::net::{self, AddressFamily, SendFlags, SocketFlags, SocketType, ipproto};
use rustix::thread::{ThreadNameSpaceType, move_into_thread_name_spaces};

use super::sip::private_link::new_namespace;
use crate::context::CallContext;
use crate::problem::{IoContext, failed};
use crate::program;

/// So many packets are sent between two pauses. That spreads the phones' handshakes, and keeps the
/// queue short while the gateway's MAC address is unknown.
const BURST: usize = 20;
const PAUSE: Duration = Duration::from_millis(20);
/// How long a machine's stand-in waits for the MAC addresses of its neighbours.
const LINGER: Duration = Duration::from_millis(300);
const HOP_LIMIT: u8 = 64;
const WINDOW: u16 = 1_024;

/// Sends from the network of a container's process.
pub(crate) fn from_container(process: &OwnedFd, connections: &[DeadConnection]) -> Result<(), Problem> {
    inside(process, || send(connections))
}

/// Sends from a network namespace that stands in for a machine, with its address and MAC address.
pub(crate) fn from_machine(
    port: &str,
    (card, mac): (&NicConfig, Mac),
    connections: &[DeadConnection],
) -> Result<(), Problem> {
    let link = format!("wake{:08x}", getrandom::u32().map_err(failed)?);
    let script = |step: &str| {
        let mut command = program::command("sh");
        command.args([
            "-c",
            include_str!("wake.sh"),
            "sh",
            step,
            &std::process::id().to_string(),
            &link,
            port,
        ]);
        command.args([card.gateway.to_string(), card.address.to_string(), mac.to_string()]);
        program::run(&mut command, &CallContext::default()).map(drop)
    };
    inside(&new_namespace()?.into(), || {
        let sent = script("connect").and_then(|()| send(connections));
        thread::sleep(LINGER);
        sent.and(script("disconnect"))
    })
}

/// Works on a thread of its own in a network namespace, or in that of a process.
pub(super) fn inside<T: Send>(
    network: &OwnedFd,
    work: impl FnOnce() -> Result<T, Problem> + Send,
) -> Result<T, Problem> {
    let entered = || {
        move_into_thread_name_spaces(network.as_fd(), ThreadNameSpaceType::NETWORK)
            .doing("enter a network")?;
        work()
    };
    thread::scope(|scope| scope.spawn(entered).join()).unwrap_or_else(|_| Err(failed("a thread failed")))
}

fn send(connections: &[DeadConnection]) -> Result<(), Problem> {
    for (family, is_ipv4) in [(AddressFamily::INET, true), (AddressFamily::INET6, false)] {
        let own = Vec::from_iter(connections.iter().filter(|it| it.own.is_ipv4() == is_ipv4));
        if own.is_empty() {
            continue;
        }
        let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
        let socket = net::socket_with(family, SocketType::RAW, flags, Some(ipproto::RAW))
            .doing("open a raw socket")?;
        for burst in own.chunks(BURST) {
            for (packet, peer) in burst.iter().filter_map(|it| Some((bare_ack(it)?, it.peer.ip()))) {
                // The guest may have no route to one peer, or drop the packet itself.
                let _repeated_later =
                    net::sendto(&socket, &packet, SendFlags::empty(), &SocketAddr::new(peer, 0));
            }
            thread::sleep(PAUSE);
        }
    }
    Ok(())
}

fn bare_ack(DeadConnection { own, peer, sequence, acknowledged }: &DeadConnection) -> Option<Vec<u8>> {
    let header = match (own.ip(), peer.ip()) {
        (IpAddr::V4(from), IpAddr::V4(to)) => PacketBuilder::ipv4(from.octets(), to.octets(), HOP_LIMIT),
        (IpAddr::V6(from), IpAddr::V6(to)) => PacketBuilder::ipv6(from.octets(), to.octets(), HOP_LIMIT),
        (IpAddr::V4(_), IpAddr::V6(_)) | (IpAddr::V6(_), IpAddr::V4(_)) => return None,
    };
    let mut packet = Vec::new();
    header.tcp(own.port(), peer.port(), *sequence, WINDOW).ack(*acknowledged).write(&mut packet, &[]).ok()?;
    Some(packet)
}
