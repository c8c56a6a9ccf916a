//! Requests that guests of a watched bridge send to the outside, such as registrations at their
//! carriers. They are not attacks on this host's systems, whatever the responses are.
//!
//! A guest is identified by its MAC address. It can use any source address, so the exemption
//! applies only to the pair of source and destination, and never at one of our own systems.

use std::net::IpAddr;
use std::time::Duration;

use log_format::time::Timestamp;

use crate::frame::{Frame, LinkType};
use crate::keyed::Key;
use crate::servers::mac_as_u64;
use crate::table::{Fill, Table};

/// How long after a request its responses may come: a phone may ring for three minutes.
const RESPONSE_WINDOW: Duration = Duration::from_secs(200);
/// Maximum number of pairs. A guest sends requests to its carriers and to each of its phones.
const CAPACITY: usize = 16_384;

/// Pairs of source and destination for which a guest has lately sent a packet.
pub(crate) struct Outbound {
    pairs: Table<(IpAddr, IpAddr), Timestamp>,
}

impl Outbound {
    pub(crate) fn new(key: Key) -> Self {
        Self {
            pairs: Table::new(CAPACITY, key),
        }
    }

    pub(crate) fn record_request(&mut self, guest: IpAddr, destination: IpAddr, now: Timestamp) {
        if let Some(at) = self.pairs.entry((guest, destination)) {
            *at = now;
        }
    }

    /// Whether a guest has lately sent a request from this address to that one.
    #[inline]
    pub(crate) fn has_recent_request(
        &self,
        guest: IpAddr,
        destination: IpAddr,
        now: Timestamp,
    ) -> bool {
        self.pairs.len() != 0
            && self
                .pairs
                .get(&(guest, destination))
                .is_some_and(|at| now.since(*at) < RESPONSE_WINDOW)
    }

    pub(crate) fn fill(&self) -> Fill {
        self.pairs.fill()
    }
}

/// Whether the frame goes from one of these guests, which are sorted, to another machine. Packets
/// that a guest forwards as a router do not count; they are recognised by their reduced hop limit.
#[inline(never)]
pub(crate) fn is_outbound_from_guest(frame: &Frame<'_>, guests: &[[u8; 6]]) -> bool {
    let is_guest = |mac: &[u8; 6]| {
        guests
            .binary_search_by_key(&mac_as_u64(*mac), |guest| mac_as_u64(*guest))
            .is_ok()
    };
    let Some((to, rest)) = frame.bytes.split_first_chunk() else {
        return false;
    };
    let Some((from, rest)) = rest.split_first_chunk() else {
        return false;
    };
    let rest = if let [0x81, 0, _, _, tagged @ ..] = rest {
        tagged
    } else {
        rest
    };
    let hop_limit = match rest {
        [0x08, 0, packet @ ..] => packet.get(8),
        [0x86, 0xdd, packet @ ..] => packet.get(7),
        _ => None,
    };
    frame.link == LinkType::Ethernet
        && matches!(hop_limit, Some(64 | 128 | 255))
        && is_guest(from)
        && !is_guest(to)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_guests_own_packets_to_other_machines_leave() {
        let leaves_with = |(from, to): (u8, u8), tag: &[u8], hops: u8| {
            let bytes = [
                &[to; 6][..],
                &[from; 6],
                tag,
                &[8, 0, 0x45, 0, 0, 0, 0, 0, 0, 0, hops],
            ]
            .concat();
            let frame = Frame {
                at: Timestamp::ZERO,
                link: LinkType::Ethernet,
                bytes: &bytes,
                original_length: 0,
                number: 1,
            };
            is_outbound_from_guest(&frame, &[[2; 6], [4; 6]])
        };
        assert!(leaves_with((2, 9), &[], 64) && leaves_with((4, 9), &[0x81, 0, 0, 7], 128));
        assert!(!leaves_with((2, 9), &[], 63), "the guest is a router");
        assert!(!leaves_with((9, 2), &[], 64) && !leaves_with((2, 4), &[], 64));
    }
}
