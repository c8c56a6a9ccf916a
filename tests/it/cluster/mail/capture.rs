//! A recording of two attacks, for a host to play back.

use std::fs;
use std::path::Path;

/// A user agent that tries to inject content into the mail's page and header.
pub(super) const AGENT: &str =
    "friendly-scanner <img src=x onerror=alert(1)>\r\n Bcc: thief@example.org \u{202e}\u{1b}[2J";

/// A scanner at 203.0.113.66 and a thief of TFTP files at 203.0.113.67 attack 198.51.100.10.
pub(super) fn write_attack_pcap(path: &Path) {
    let scan = format!(
        "OPTIONS sip:100@198.51.100.10 SIP/2.0\r\nVia: SIP/2.0/UDP 203.0.113.66:40000;branch=z9hG4bK-1\r\n\
         From: <sip:100@203.0.113.66>;tag=1\r\nTo: <sip:100@198.51.100.10>\r\nCall-ID: 1\r\nCSeq: 1 OPTIONS\r\n\
         Max-Forwards: 70\r\nUser-Agent: {AGENT}\r\nContent-Length: 0\r\n\r\n"
    );
    let reads = (0..30).map(|phone| {
        packet(
            67,
            69,
            format!("\0\x010015650000{phone:02}.cfg\0octet\0").as_bytes(),
        )
    });
    // The header of a pcap file: version 2.4, with Ethernet frames.
    let mut file: Vec<u8> = [0xa1b2_c3d4, 0x0004_0002, 0, 0, 65_535, 1]
        .into_iter()
        .flat_map(u32::to_le_bytes)
        .collect();
    for (number, frame) in (0..).zip([packet(66, 5060, scan.as_bytes())].into_iter().chain(reads)) {
        let length = u32::try_from(frame.len()).unwrap();
        file.extend(
            [1_767_323_045, number * 1_000, length, length]
                .into_iter()
                .flat_map(u32::to_le_bytes),
        );
        file.extend(frame);
    }
    fs::write(path, file).unwrap();
}

/// A UDP datagram from 203.0.113.`source`, without checksums.
fn packet(source: u8, port: u16, payload: &[u8]) -> Vec<u8> {
    let length = |headers: usize| {
        u16::try_from(headers + payload.len())
            .unwrap()
            .to_be_bytes()
    };
    let ethernet = [2, 0, 0, 0, 0, 1, 2, 0, 0, 0, 0, 2, 8, 0];
    let ip = [
        0, 0, 0, 0, 64, 17, 0, 0, 203, 0, 113, source, 198, 51, 100, 10,
    ];
    let ports = [40_000_u16.to_be_bytes(), port.to_be_bytes()].concat();
    [
        &ethernet[..],
        &[0x45, 0],
        &length(28),
        &ip,
        &ports,
        &length(8),
        &[0, 0],
        payload,
    ]
    .concat()
}
