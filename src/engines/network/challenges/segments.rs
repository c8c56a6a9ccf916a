//! The three TCP segments with which a host answers an ACME challenge: SYN-ACK, the response, and a
//! reset.
//!
//! The host keeps no connection state. Each reply follows from the segment that it answers, and a
//! client whose reply is lost sends that segment again.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::net::IpAddr;
use std::time::Duration;

use etherparse::{
    NetSlice, PacketBuilder, SlicedPacket, TcpOptionElement, TcpSlice, TransportSlice,
};
use ipnet::IpNet;

/// The client's address and the server's.
type AddressPair = (IpAddr, IpAddr);

/// The start of a request for a challenge.
pub(super) const REQUEST_PREFIX: &str = "GET /.well-known/acme-challenge/";
const PORT: u16 = 80;
/// A SYN that is seen again after this time is a retransmission. Before that, it has only passed a
/// second device.
const REPEATED_AFTER: Duration = Duration::from_millis(300);
/// The maximum number of remembered SYNs. At the limit, all are forgotten.
const MAX_SYNS: usize = 65_536;
const HOP_LIMIT: u8 = 64;
const WINDOW: u16 = 8_192;
/// The length of each of the two MAC addresses at the start of a frame.
const MAC_BYTES: usize = 6;

pub(super) struct Answers {
    addresses: Vec<IpNet>,
    /// The key authorizations. Each is a token, a dot, and the thumbprint of the account's key.
    key_authorizations: Vec<String>,
    /// When each SYN was first seen.
    syns: BTreeMap<u64, Duration>,
}

enum Reply {
    Accept(u32),
    Respond(String),
    Reset,
}

impl Answers {
    pub(super) const fn new(addresses: Vec<IpNet>, all: Vec<String>) -> Self {
        Self {
            addresses,
            key_authorizations: all,
            syns: BTreeMap::new(),
        }
    }

    /// Returns the reply to `frame`; `None` if the host need not reply.
    pub(super) fn reply(
        &mut self,
        frame: &[u8],
        has_ethernet: bool,
        now: Duration,
    ) -> Option<Vec<u8>> {
        let packet = if has_ethernet {
            SlicedPacket::from_ethernet(frame)
        } else {
            SlicedPacket::from_ip(frame)
        }
        .ok()?;
        let Some(TransportSlice::Tcp(tcp)) = &packet.transport else {
            return None;
        };
        let (client, server, ip_header_start, builder): (IpAddr, IpAddr, _, _) = match packet.net? {
            NetSlice::Ipv4(slice) => {
                let from = slice.header().source();
                let to = slice.header().destination();
                (
                    from.into(),
                    to.into(),
                    slice.header().slice().as_ptr(),
                    PacketBuilder::ipv4(to, from, HOP_LIMIT),
                )
            }
            NetSlice::Ipv6(slice) => {
                let from = slice.header().source();
                let to = slice.header().destination();
                (
                    from.into(),
                    to.into(),
                    slice.header().slice().as_ptr(),
                    PacketBuilder::ipv6(to, from, HOP_LIMIT),
                )
            }
            NetSlice::Arp(_) => return None,
        };
        let is_ours = tcp.destination_port() == PORT
            && self
                .addresses
                .iter()
                .any(|network| network.contains(&server));
        let reply = is_ours.then(|| self.choose_reply((client, server), tcp, now))??;

        let link_header =
            frame.get(..ip_header_start.addr().checked_sub(frame.as_ptr().addr())?)?;
        let mut bytes = link_header.to_vec();
        if let Some(macs) = bytes.get_mut(..2 * MAC_BYTES) {
            macs.rotate_left(MAC_BYTES);
        }
        let acknowledged_bytes =
            u32::try_from(tcp.payload().len()).ok()? + u32::from(tcp.syn() || tcp.fin());
        let segment = |number| {
            builder
                .tcp(PORT, tcp.source_port(), number, WINDOW)
                .ack(tcp.sequence_number().wrapping_add(acknowledged_bytes))
        };
        match reply {
            Reply::Accept(number) => segment(number).syn().write(&mut bytes, &[]),
            Reply::Reset => segment(tcp.acknowledgment_number())
                .rst()
                .write(&mut bytes, &[]),
            Reply::Respond(text) => {
                // Where a web server has agreed on timestamps, a client may drop a segment without
                // them.
                let echo = tcp.options_iterator().flatten().find_map(|option| {
                    let TcpOptionElement::Timestamp(theirs, ours) = option else {
                        return None;
                    };
                    Some(TcpOptionElement::Timestamp(ours, theirs))
                });
                let final_segment = segment(tcp.acknowledgment_number()).psh().fin();
                final_segment
                    .options(echo.as_slice())
                    .ok()?
                    .write(&mut bytes, text.as_bytes())
            }
        }
        .ok()?;
        Some(bytes)
    }

    fn choose_reply(
        &mut self,
        ends: AddressPair,
        tcp: &TcpSlice<'_>,
        now: Duration,
    ) -> Option<Reply> {
        // All hosts of an ACME order choose the same sequence number, which cannot be guessed
        // without the tokens.
        let flow = BuildHasherDefault::<DefaultHasher>::default().hash_one((
            &self.key_authorizations,
            ends,
            tcp.source_port(),
        ));
        let initial_sequence = flow as u32;
        if tcp.rst() || tcp.syn() == tcp.ack() {
            return None;
        } else if tcp.syn() {
            if self.syns.len() >= MAX_SYNS {
                self.syns.clear();
            }
            let seen_at = *self
                .syns
                .entry(flow ^ u64::from(tcp.sequence_number()))
                .or_insert(now);
            return (now.saturating_sub(seen_at) >= REPEATED_AFTER)
                .then_some(Reply::Accept(initial_sequence));
        }
        let requested_path = tcp
            .payload()
            .strip_prefix(REQUEST_PREFIX.as_bytes())
            .unwrap_or_default();
        let is_requested = |(token, _): (&str, &str)| {
            requested_path
                .strip_prefix(token.as_bytes())
                .is_some_and(|rest| rest.starts_with(b" "))
        };
        if let Some(body) = self
            .key_authorizations
            .iter()
            .find(|answer| answer.split_once('.').is_some_and(is_requested))
        {
            let head = format!(
                "HTTP/1.1 200 OK\r\nContent-Length: {}\r\nConnection: close",
                body.len()
            );
            return Some(Reply::Respond(format!("{head}\r\n\r\n{body}")));
        }
        // Reset any other client that the host has accepted in place of a closed port.
        (tcp.acknowledgment_number() == initial_sequence.wrapping_add(1)
            && !tcp.payload().is_empty())
        .then_some(Reply::Reset)
    }
}

#[cfg(test)]
mod tests {
    use etherparse::{PacketHeaders, TcpHeader, VlanId};

    use super::*;

    const SERVER: [u8; 4] = [192, 0, 2, 20];
    const LATER: Duration = Duration::from_secs(1);

    fn answers() -> Answers {
        Answers::new(
            vec![IpAddr::from(SERVER).into()],
            vec!["abc.key".to_owned(), "def.key".to_owned()],
        )
    }

    /// A SYN, or else a request that acknowledges `ack_number`.
    fn frame(to: [u8; 4], ack_number: Option<u32>, request: &str) -> Vec<u8> {
        let link =
            PacketBuilder::ethernet2([2; 6], [4; 6]).single_vlan(VlanId::try_new(7).unwrap());
        let segment = link
            .ipv4([203, 0, 113, 80], to, 50)
            .tcp(40_000, 80, 1_000, 500);
        let mut bytes = Vec::new();
        match ack_number {
            Some(number) => segment
                .ack(number)
                .write(&mut bytes, request.as_bytes())
                .unwrap(),
            None => segment.syn().write(&mut bytes, &[]).unwrap(),
        }
        bytes
    }

    fn read(reply: &[u8]) -> (TcpHeader, String) {
        assert_eq!(
            reply[..16],
            [2, 2, 2, 2, 2, 2, 4, 4, 4, 4, 4, 4, 0x81, 0, 0, 7],
            "back, in the same VLAN"
        );
        let packet = PacketHeaders::from_ethernet_slice(reply).unwrap();
        (
            packet.transport.unwrap().tcp().unwrap(),
            String::from_utf8_lossy(packet.payload.slice()).into_owned(),
        )
    }

    #[test]
    fn only_a_whole_token_at_an_address_of_the_order_gets_its_answer() {
        let get = |to, token| {
            answers().reply(
                &frame(to, Some(77), &format!("{REQUEST_PREFIX}{token} HTTP/1.1")),
                true,
                LATER,
            )
        };
        let (header, text) = read(&get(SERVER, "def").unwrap());
        assert!(text.ends_with("\r\n\r\ndef.key") && header.fin && header.sequence_number == 77);
        assert!(
            ["", "ab", "abcd", "abc.key"]
                .iter()
                .all(|token| get(SERVER, token).is_none())
        );
        assert_eq!(get([192, 0, 2, 21], "def"), None);
    }

    #[test]
    fn only_a_repeated_syn_is_accepted_and_any_other_request_is_then_reset() {
        let mut answers = answers();
        let syn = frame(SERVER, None, "");
        assert_eq!(
            [0, 50].map(|ms| answers.reply(&syn, true, Duration::from_millis(ms))),
            [None, None]
        );
        let (accepted, _) = read(&answers.reply(&syn, true, LATER).unwrap());
        assert!(accepted.syn && accepted.acknowledgment_number == 1_001);
        let page = |ack_number| frame(SERVER, Some(ack_number), "GET / HTTP/1.1");
        assert!(
            read(
                &answers
                    .reply(&page(accepted.sequence_number + 1), true, LATER)
                    .unwrap()
            )
            .0
            .rst
        );
        assert_eq!(
            answers.reply(&page(77), true, LATER),
            None,
            "a web server has accepted that one"
        );
    }

    #[test]
    fn no_cut_or_changed_frame_is_a_panic() {
        let whole = frame(SERVER, Some(77), &format!("{REQUEST_PREFIX}def HTTP/1.1"));
        for at in 0..whole.len() {
            assert_eq!(answers().reply(&whole[..at], true, LATER), None);
            for byte in [0, 0x45, 0x60, 0xff] {
                let changed = [&whole[..at], &[byte], &whole[at + 1..]].concat();
                assert!(
                    answers()
                        .reply(&changed, at % 2 == 0, LATER)
                        .is_none_or(|reply| reply.len() < 300)
                );
            }
        }
    }
}
