//! Writes messages as a capture file. Each becomes one UDP datagram, whatever its transport was.

use std::net::{IpAddr, SocketAddr};

use api_types::compute::TracedMessage;
use etherparse::PacketBuilder;

/// The magic number, version 2.4, two unused words, the longest packet, and the link type Ethernet.
const FILE_HEADER: [u32; 6] = [0xa1b2_c3d4, 0x0004_0002, 0, 0, 65_535, 1];
const HOP_LIMIT: u8 = 64;

pub(super) fn file(messages: &[TracedMessage]) -> Vec<u8> {
    let mut file = FILE_HEADER.map(u32::to_le_bytes).concat();
    for (micros, frame) in messages
        .iter()
        .filter_map(|message| Some((message.micros, frame(message)?)))
    {
        let header = [
            micros / 1_000_000,
            micros % 1_000_000,
            frame.len() as u64,
            frame.len() as u64,
        ];
        file.extend(
            header
                .into_iter()
                .flat_map(|word| (word as u32).to_le_bytes())
                .chain(frame),
        );
    }
    file
}

fn frame(message: &TracedMessage) -> Option<Vec<u8>> {
    let from: SocketAddr = message.source.parse().ok()?;
    let to: SocketAddr = message.destination.parse().ok()?;
    let ethernet = PacketBuilder::ethernet2([0; 6], [0; 6]);
    let mut frame = Vec::new();
    let ipv6_octets = |address| match address {
        IpAddr::V4(v4) => v4.to_ipv6_mapped().octets(),
        IpAddr::V6(ipv6_octets) => ipv6_octets.octets(),
    };
    let packet = match (from.ip(), to.ip()) {
        (IpAddr::V4(from), IpAddr::V4(to)) => ethernet.ipv4(from.octets(), to.octets(), HOP_LIMIT),
        (from, to) => ethernet.ipv6(ipv6_octets(from), ipv6_octets(to), HOP_LIMIT),
    };
    packet
        .udp(from.port(), to.port())
        .write(&mut frame, message.text.as_bytes())
        .ok()
        .map(|()| frame)
}
