//! Sends packets in a server's name: SIP requests that end calls, and bare ACKs. The peer of a dead
//! connection answers such an ACK, and the server's kernel then resets that connection.
//!
//! The packets leave through the server's own port, so its filter and its lease apply to them.

use std::net::{IpAddr, SocketAddr};
use std::os::fd::{AsFd, OwnedFd};
use std::thread;
use std::time::Duration;

use engine_protocol::{DeadConnection, NicConfig};
use etherparse::{IpHeaders, PacketBuilder, PacketBuilderStep};
use log_format::event::{Mac, Problem};
use rustix::net::{self, AddressFamily, SendFlags, SocketFlags, SocketType, ipproto};
use rustix::thread::{ThreadNameSpaceType, move_into_thread_name_spaces};

use super::sip::private_link::new_namespace;
use crate::context::CallContext;
use crate::problem::{IoContext, failed};
use crate::program;

/// This many packets are sent between two pauses. That spreads the phones' handshakes, and keeps
/// the queue short while the gateway's MAC address is unknown.
const BURST: usize = 20;
const PAUSE: Duration = Duration::from_millis(20);
/// How long the namespace that stands in for a VM waits for the MAC addresses of its neighbours.
const LINGER: Duration = Duration::from_millis(300);
/// The name that `wake.sh` gives the stand-in's interface.
pub(crate) const STAND_IN_NIC: &str = "wake";
const HOP_LIMIT: u8 = 64;
const WINDOW: u16 = 1_024;

/// An IP packet, with its destination.
pub(crate) type Packet = (Vec<u8>, IpAddr);

/// Sends packets from the network namespace of a container's process.
pub(crate) fn send_from_container(process: &OwnedFd, packets: &[Packet]) -> Result<(), Problem> {
    in_namespace(process, || send(packets))
}

/// Sends packets through a VM's port, with the VM's addresses as their source.
pub(crate) fn send_from_port(
    port: &str,
    nic: &NicConfig,
    mac: Mac,
    packets: &[Packet],
) -> Result<(), Problem> {
    as_guest(port, nic, mac, || {
        let result = send(packets);
        thread::sleep(LINGER);
        result
    })
}

/// Runs `work` in a network namespace that stands in for a guest, with its address and MAC address.
/// Its interface is [`STAND_IN_NIC`].
pub(crate) fn as_guest<T: Send>(
    port: &str,
    nic: &NicConfig,
    mac: Mac,
    work: impl FnOnce() -> Result<T, Problem> + Send,
) -> Result<T, Problem> {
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
        command.args([
            nic.gateway.to_string(),
            nic.address.to_string(),
            mac.to_string(),
        ]);
        program::run(&mut command, &CallContext::default()).map(drop)
    };
    in_namespace(&new_namespace()?.into(), || {
        let outcome = script("connect").and_then(|()| work());
        let disconnected = script("disconnect");
        outcome.and_then(|value| disconnected.map(|()| value))
    })
}

/// Runs `work` on a thread of its own in a network namespace, or in that of a process.
pub(super) fn in_namespace<T: Send>(
    network: &OwnedFd,
    work: impl FnOnce() -> Result<T, Problem> + Send,
) -> Result<T, Problem> {
    let enter_and_work = || {
        move_into_thread_name_spaces(network.as_fd(), ThreadNameSpaceType::NETWORK)
            .failed_to("enter a network")?;
        work()
    };
    thread::scope(|scope| scope.spawn(enter_and_work).join())
        .unwrap_or_else(|_| Err(failed("a thread failed")))
}

fn send(packets: &[Packet]) -> Result<(), Problem> {
    for (family, is_ipv4) in [(AddressFamily::INET, true), (AddressFamily::INET6, false)] {
        let of_family =
            Vec::from_iter(packets.iter().filter(|(_, peer)| peer.is_ipv4() == is_ipv4));
        if of_family.is_empty() {
            continue;
        }
        let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
        let socket = net::socket_with(family, SocketType::RAW, flags, Some(ipproto::RAW))
            .failed_to("open a raw socket")?;
        for burst in of_family.chunks(BURST) {
            for (packet, peer) in burst {
                // The guest may have no route to one peer, or drop the packet itself.
                let _ = net::sendto(
                    &socket,
                    packet,
                    SendFlags::empty(),
                    &SocketAddr::new(*peer, 0),
                );
            }
            thread::sleep(PAUSE);
        }
    }
    Ok(())
}

pub(crate) fn bare_ack(
    DeadConnection {
        own: local,
        peer,
        sequence,
        acknowledged,
    }: &DeadConnection,
) -> Option<Packet> {
    let segment =
        ip_header(local.ip(), peer.ip())?.tcp(local.port(), peer.port(), *sequence, WINDOW);
    let mut packet = Vec::new();
    segment.ack(*acknowledged).write(&mut packet, &[]).ok()?;
    Some((packet, peer.ip()))
}

pub(crate) fn datagram(from: SocketAddr, to: SocketAddr, text: &str) -> Option<Packet> {
    let mut packet = Vec::new();
    ip_header(from.ip(), to.ip())?
        .udp(from.port(), to.port())
        .write(&mut packet, text.as_bytes())
        .ok()?;
    Some((packet, to.ip()))
}

fn ip_header(from: IpAddr, to: IpAddr) -> Option<PacketBuilderStep<IpHeaders>> {
    match (from, to) {
        (IpAddr::V4(from), IpAddr::V4(to)) => {
            Some(PacketBuilder::ipv4(from.octets(), to.octets(), HOP_LIMIT))
        }
        (IpAddr::V6(from), IpAddr::V6(to)) => {
            Some(PacketBuilder::ipv6(from.octets(), to.octets(), HOP_LIMIT))
        }
        (IpAddr::V4(_), IpAddr::V6(_)) | (IpAddr::V6(_), IpAddr::V4(_)) => None,
    }
}
