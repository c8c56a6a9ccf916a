//! Reassembles IP fragments, so that messages longer than a frame are analysed too.
//!
//! ```text
//!  fragment ──> incomplete packet ──> whole packet
//!                 │ within bytes that have come: the fragment is ignored
//!                 │ overlapping or contradictory: the packet is discarded (RFC 5722)
//!                 └ TIMEOUT, or too many other fragments meanwhile: the packet is dropped
//! ```
//!
//! Each of these choices is that of Linux. Wherever the sensor chose otherwise, a guesser could
//! show it another packet than the one that the telephone system gets.

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::Duration;

use log_format::time::Timestamp;

use crate::keyed::Key;
use crate::table::{Fill, Table};
use crate::tunnel::Tunnel;

/// Linux drops an incomplete packet after this time. A longer wait would read packets that the
/// victim does not.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum number of incomplete packets: as many as a thousand hosts send at once.
const MAX_INCOMPLETE: usize = 1_024;
/// A packet is dropped when its sender has sent this many other fragments without continuing it, as
/// with Linux's `ipfrag_max_dist`. That also bounds the incomplete packets of one sender.
const MAX_DISTANCE: u32 = 64;
/// Maximum total size of incomplete packets.
const MAX_BYTES: usize = 4 << 20;
/// The longest payload of an IP packet.
const MAX_LENGTH: usize = 65_535;
/// The length of all fragments but the last is a multiple of this (RFC 791; RFC 8200, 4.5).
const FRAGMENT_UNIT: usize = 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Fragment<'a> {
    pub(crate) source: IpAddr,
    pub(crate) destination: IpAddr,
    /// The protocol of the whole packet, or of its first extension header after the fragment
    /// header.
    pub(crate) protocol: u8,
    pub(crate) identification: u32,
    /// The fragment's offset in the packet, in bytes.
    pub(crate) offset: usize,
    pub(crate) is_last: bool,
    pub(crate) bytes: &'a [u8],
    /// The tunnel that the fragment came through.
    pub(crate) tunnel: Option<Tunnel>,
}

/// A reassembled packet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ReassembledPacket {
    pub(crate) source: IpAddr,
    pub(crate) destination: IpAddr,
    pub(crate) protocol: u8,
    pub(crate) bytes: Vec<u8>,
    /// The tunnel that all fragments came through.
    pub(crate) tunnel: Option<Tunnel>,
}

/// Source, destination, protocol, identification and tunnel. Fragments of different tunnels never
/// mix. Otherwise an attacker could corrupt the packets of an honest source.
type PacketKey = (IpAddr, IpAddr, u8, u32, Option<Tunnel>);

/// The incomplete packets.
pub(crate) struct Fragments {
    incomplete: Table<PacketKey, PartialPacket>,
    /// The senders that have an incomplete packet, by source and destination.
    senders: HashMap<(IpAddr, IpAddr), Sender, Key>,
    bytes: usize,
    lost: u64,
}

#[derive(Default)]
struct Sender {
    fragments: u32,
    /// The sender's incomplete packets, each with the number of its last fragment; the earliest
    /// first.
    packets: Vec<(PacketKey, u32)>,
}

#[derive(Default)]
struct PartialPacket {
    began: Timestamp,
    bytes: Vec<u8>,
    /// Begin and end of the received parts, in order and without overlap, so one for each eight
    /// bytes at most. Only a fragment that continues the last part is joined to it.
    parts: Vec<(usize, usize)>,
    /// The highest end of a fragment.
    length: usize,
    /// The total size of all parts in bytes.
    received_bytes: usize,
    has_last: bool,
}

/// What a fragment does to its packet.
enum AddOutcome {
    Incomplete,
    Complete,
    Contradictory,
}

impl Fragments {
    pub(crate) fn new(key: Key) -> Self {
        Self {
            incomplete: Table::new(MAX_INCOMPLETE, key),
            senders: HashMap::with_hasher(key),
            bytes: 0,
            lost: 0,
        }
    }

    /// Fill levels: incomplete packets, and their bytes.
    pub(crate) fn fill(&self) -> [Fill; 2] {
        [
            self.incomplete.fill(),
            Fill {
                held: self.bytes,
                capacity: MAX_BYTES,
            },
        ]
    }

    /// Packets that were dropped incomplete.
    pub(crate) const fn lost(&self) -> u64 {
        self.lost
    }

    /// Adds a fragment. Returns the packet if it is now complete.
    pub(crate) fn add(
        &mut self,
        fragment: &Fragment<'_>,
        now: Timestamp,
    ) -> Option<ReassembledPacket> {
        self.drop_oldest(|partial, _| now.since(partial.began) >= TIMEOUT);
        let Fragment {
            source,
            destination,
            protocol,
            identification,
            bytes,
            tunnel,
            ..
        } = *fragment;
        let packet_key = (source, destination, protocol, identification, tunnel);
        self.count_for_sender(packet_key);
        if self.incomplete.get(&packet_key).is_none() {
            self.begin_packet(packet_key, now);
        }
        let partial = self.incomplete.get_mut(&packet_key)?;
        let before = partial.bytes.len();
        let added = partial.add(fragment);
        self.bytes = (self.bytes + partial.bytes.len()).saturating_sub(before);
        match added {
            AddOutcome::Complete => {
                let bytes = self.remove(&packet_key)?.bytes;
                return Some(ReassembledPacket {
                    source,
                    destination,
                    protocol,
                    bytes,
                    tunnel,
                });
            }
            AddOutcome::Contradictory => self.drop_packet(&packet_key),
            AddOutcome::Incomplete if self.bytes + bytes.len() > MAX_BYTES => {
                self.drop_oldest(|_, buffered_bytes| buffered_bytes > MAX_BYTES);
            }
            AddOutcome::Incomplete => {}
        }
        None
    }

    /// Counts a fragment for its sender, and drops the packet that has waited too long for one.
    fn count_for_sender(&mut self, packet_key: PacketKey) {
        let sender = self
            .senders
            .entry((packet_key.0, packet_key.1))
            .or_default();
        sender.fragments = sender.fragments.wrapping_add(1);
        sender.packets.retain(|(known, _)| *known != packet_key);
        sender.packets.push((packet_key, sender.fragments));
        if let Some((earliest, number)) = sender.packets.first().copied()
            && sender.fragments.wrapping_sub(number) >= MAX_DISTANCE
        {
            self.drop_packet(&earliest);
        }
    }

    fn begin_packet(&mut self, packet_key: PacketKey, now: Timestamp) {
        if self.incomplete.len() >= MAX_INCOMPLETE
            && let Some(oldest) = self.incomplete.oldest().map(|(packet_key, _)| *packet_key)
        {
            self.drop_packet(&oldest);
        }
        self.incomplete.insert(
            packet_key,
            PartialPacket {
                began: now,
                ..PartialPacket::default()
            },
        );
    }

    fn drop_packet(&mut self, packet_key: &PacketKey) {
        self.lost += u64::from(self.remove(packet_key).is_some());
    }

    /// Drops the oldest packets while `is_due` returns true for the oldest one and the total
    /// buffered bytes.
    fn drop_oldest(&mut self, is_due: impl Fn(&PartialPacket, usize) -> bool) {
        while let Some((packet_key, partial)) = self.incomplete.oldest()
            && is_due(partial, self.bytes)
        {
            let packet_key = *packet_key;
            self.drop_packet(&packet_key);
        }
    }

    fn remove(&mut self, packet_key: &PacketKey) -> Option<PartialPacket> {
        let partial = self.incomplete.remove(packet_key)?;
        self.bytes = self.bytes.saturating_sub(partial.bytes.len());
        if let Some(sender) = self.senders.get_mut(&(packet_key.0, packet_key.1)) {
            sender.packets.retain(|(known, _)| known != packet_key);
            if sender.packets.is_empty() {
                self.senders.remove(&(packet_key.0, packet_key.1));
            }
        }
        Some(partial)
    }
}

impl PartialPacket {
    fn add(&mut self, fragment: &Fragment<'_>) -> AddOutcome {
        let excess_bytes = if fragment.is_last {
            0
        } else {
            fragment.bytes.len() % FRAGMENT_UNIT
        };
        // IPv4 cuts such a fragment to whole units, and IPv6 refuses it.
        if excess_bytes != 0 && fragment.source.is_ipv6() {
            return AddOutcome::Incomplete;
        }
        let bytes = fragment
            .bytes
            .get(..fragment.bytes.len() - excess_bytes)
            .unwrap_or_default();
        let begin = fragment.offset;
        let end = fragment.offset.saturating_add(bytes.len());
        let contradicts =
            (fragment.is_last && end < self.length) || (self.has_last && self.length < end);
        if contradicts || begin == end || end > MAX_LENGTH {
            return AddOutcome::Contradictory;
        }
        self.length = self.length.max(end);
        self.has_last = self.has_last || fragment.is_last;
        let index = self
            .parts
            .partition_point(|(_, part_end)| *part_end <= begin);
        match self.parts.get(index) {
            Some((from, to)) if *from <= begin && end <= *to => return AddOutcome::Incomplete,
            Some((from, _)) if *from < end => return AddOutcome::Contradictory,
            Some(_) => self.parts.insert(index, (begin, end)),
            None => match self.parts.last_mut() {
                Some((_, to)) if *to == begin => *to = end,
                Some(_) | None => self.parts.push((begin, end)),
            },
        }
        if self.bytes.len() < end {
            self.bytes.resize(end, 0);
        }
        if let Some(target) = self.bytes.get_mut(begin..end) {
            target.copy_from_slice(bytes);
        }
        self.received_bytes += bytes.len();
        if self.has_last && self.received_bytes == self.length {
            AddOutcome::Complete
        } else {
            AddOutcome::Incomplete
        }
    }
}

#[cfg(test)]
#[path = "fragments_tests.rs"]
mod tests;
