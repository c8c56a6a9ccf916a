//! Fuzzes the whole engine with datagrams and a fixed policy.
//!
//! The input is cut into datagrams: a byte selects sender and receiver, two bytes give the length.
//! This produces requests, responses, retransmissions and proofs. No input may stop the engine, and
//! its counters must not exceed the input.

use std::net::Ipv4Addr;

use sensors::{Engine, FilterSize, Finding, Frame, LinkType, Policy, Statistics};

const PBX: Ipv4Addr = Ipv4Addr::new(198, 51, 100, 10);
const SIP: u16 = 5060;
/// The smallest filter: it fills quickly, and each input needs a new one.
const NONCES: usize = 64;

/// Sends the datagrams to a new engine.
pub(crate) fn run(bytes: &[u8]) {
    let mut engine =
        Engine::with_filter(Policy::default(), [7; 16], FilterSize::for_nonces(NONCES));
    let mut findings = Vec::new();
    let mut traffic = SentTraffic::default();
    let mut rest = bytes;
    while let Some(([route, high, low], after)) = rest.split_first_chunk() {
        let length = usize::from(u16::from_be_bytes([*high, *low]));
        let (payload, after) = after.split_at_checked(length).unwrap_or((after, &[]));
        rest = after;
        traffic.send(&mut engine, *route, payload, &mut findings);
    }
    traffic.check(&engine.statistics(), &findings);
}

#[derive(Default)]
struct SentTraffic {
    datagrams: u64,
    nanos: u64,
}

impl SentTraffic {
    /// The lowest bit of `route` is the direction, the next five are the client, and the highest
    /// two the time since the last datagram.
    fn send(
        &mut self,
        engine: &mut Engine,
        route: u8,
        payload: &[u8],
        findings: &mut Vec<Finding>,
    ) {
        let client = Ipv4Addr::new(192, 0, 2, 1 + (route >> 1 & 0x1f));
        let (source, target) = if route & 1 == 0 {
            (client, PBX)
        } else {
            (PBX, client)
        };
        self.datagrams += 1;
        self.nanos +=
            [1_000_000, 1_000_000_000, 40_000_000_000, 400_000_000_000][usize::from(route >> 6)];
        let bytes = udp(source, target, payload);
        engine.process_frame(
            &Frame {
                at: log_format::time::Timestamp::from_nanos(self.nanos),
                link: LinkType::RawIp,
                bytes: &bytes,
                original_length: u32::try_from(bytes.len()).unwrap_or(u32::MAX),
                number: self.datagrams,
            },
            findings,
        );
    }

    /// Checks that the engine's statistics match the input.
    fn check(&self, statistics: &Statistics, findings: &[Finding]) {
        assert_eq!(statistics.packets, self.datagrams);
        assert_eq!(
            statistics.datagrams, self.datagrams,
            "every datagram is on a SIP port"
        );
        let Statistics {
            sip_messages,
            malformed,
            not_sip,
            keepalives,
            ..
        } = *statistics;
        assert_eq!(
            sip_messages + malformed + not_sip + keepalives,
            self.datagrams,
            "each is one of four"
        );
        assert!(statistics.sources <= 32, "there are 32 clients");
        assert!(
            statistics.auth_failures <= sip_messages && statistics.enumerations <= sip_messages
        );
        assert!(
            findings.len() as u64 <= self.datagrams * MAX_FINDINGS_PER_DATAGRAM,
            "{} findings",
            findings.len()
        );
    }
}

/// An upper bound on the findings that one datagram can cause. One finding for each rule would
/// already be many.
const MAX_FINDINGS_PER_DATAGRAM: u64 = 16;

fn udp(source: Ipv4Addr, target: Ipv4Addr, payload: &[u8]) -> Vec<u8> {
    let length = |headers: usize| {
        u16::try_from(payload.len() + headers)
            .unwrap_or(u16::MAX)
            .to_be_bytes()
    };
    let mut packet = vec![0x45, 0];
    packet.extend_from_slice(&length(28));
    packet.extend_from_slice(&[0, 0, 0x40, 0, 64, 17, 0, 0]);
    packet.extend_from_slice(&source.octets());
    packet.extend_from_slice(&target.octets());
    packet.extend_from_slice(&[SIP.to_be_bytes(), SIP.to_be_bytes(), length(8), [0, 0]].concat());
    packet.extend_from_slice(payload);
    packet
}
