//! Reads TCP connections: SIP messages, and signs of attackers, such as another protocol, a refused
//! WebSocket or an unused TLS session.
//!
//! ```text
//! SYN ──> half open ──client acknowledges the server's SYN──> settled: proven, a share each source
//!                                                               ^
//! data without that ──> unsettled ──other end acknowledges it──┘
//! ```
//!
//! A SYN, or data from the middle of a connection, can have a forged source. Until it is answered,
//! it stays in tables of its own, so that a flood evicts no honest connection. Connections over the
//! share of their source stay there too.
//!
//! A segment proves its sender's address if it acknowledges the other end's SYN, or if the other
//! end acknowledged its data. From then on, segments with other sequence numbers are ignored.

mod connection;
mod framer;
mod order;

use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr};

use log_format::event::PortRange;

use crate::keyed::Key;
use crate::table::{Fill, Table};
use crate::transaction::Path;
use connection::{Connection, Ends, Half, HalfOpen, Side, end_at, ends_of};
use framer::{Framer, Service};
use order::{MAX_DISTANCE, Order, Placed, length_of};

/// Maximum number of connections without an answer. At 250,000 SYNs a second, each stays for an
/// eighth of a second, and an honest one needs one round trip. Takes about 4 MiB.
const MAX_HALF_OPEN: usize = 32_768;
/// Maximum number of connections with data that are not proven, or over the share of their source.
const MAX_UNSETTLED: usize = 4_096;
/// Maximum number of proven connections: twice those of a large registrar with phones over TCP.
const MAX_SETTLED: usize = 16_384;
/// Maximum number of proven connections of one source, enough for a large office.
const MAX_SETTLED_OF_A_SOURCE: u32 = 1_024;
/// Maximum number of buffered bytes of all proven connections. The longest silent ones are dropped
/// first.
const MAX_SETTLED_BYTES: usize = 8 << 20;
/// Maximum number of buffered bytes of all other connections.
const MAX_UNSETTLED_BYTES: usize = 2 << 20;
/// Maximum number of buffered bytes of one source's proven connections: sixteen half-received
/// messages of maximum length.
const MAX_BYTES_OF_A_SOURCE: usize = 512 << 10;

const FIN: u8 = 0x01;
const SYN: u8 = 0x02;
const RST: u8 = 0x04;
const ACK: u8 = 0x10;

/// A TCP segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Segment<'a> {
    pub(crate) source: IpAddr,
    pub(crate) source_port: u16,
    pub(crate) destination: IpAddr,
    pub(crate) destination_port: u16,
    pub(crate) sequence: u32,
    pub(crate) acknowledged: u32,
    pub(crate) flags: u8,
    pub(crate) payload: &'a [u8],
    /// The segment came through a tunnel, so it may be forged and proves nothing.
    pub(crate) is_tunnelled: bool,
}

/// One direction of a connection: source and its port, destination and its port.
pub(crate) type Direction = (IpAddr, u16, IpAddr, u16);

impl Segment<'_> {
    /// Client and server, if the sender is the client.
    pub(crate) const fn path(&self) -> Path {
        Path {
            source: self.source,
            victim: self.destination,
            victim_port: self.destination_port,
        }
    }

    /// Client and server, if the sender is the server.
    pub(crate) const fn path_back(&self) -> Path {
        Path {
            source: self.destination,
            victim: self.source,
            victim_port: self.source_port,
        }
    }

    pub(crate) const fn direction(&self) -> Direction {
        (
            self.source,
            self.source_port,
            self.destination,
            self.destination_port,
        )
    }

    /// Whether the sender closes or resets the connection.
    pub(crate) const fn is_closing(&self) -> bool {
        self.has_flag(FIN | RST)
    }

    /// Whether the segment is part of the handshake.
    pub(crate) const fn is_opening(&self) -> bool {
        self.has_flag(SYN)
    }

    const fn has_flag(&self, flag: u8) -> bool {
        self.flags & flag != 0
    }

    /// Sequence number of the first payload byte.
    const fn begin(&self) -> u32 {
        if self.has_flag(SYN) {
            self.sequence.wrapping_add(1)
        } else {
            self.sequence
        }
    }
}

/// The transport of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Transport {
    /// RFC 3261, 18.
    Tcp,
    /// RFC 7118.
    WebSocket,
}

/// A part of a stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum StreamItem {
    /// A whole message.
    Message {
        bytes: Vec<u8>,
        /// The sender's address is proven.
        is_proven: bool,
        transport: Transport,
    },
    /// The client's first line on a SIP port is not SIP. `line` has at most its first 128 bytes.
    /// Reported once for each connection.
    NotSip { line: Vec<u8>, is_proven: bool },
    /// The client begins a TLS session. Once for each connection.
    TlsClientHello { is_proven: bool },
    /// The server refused SIP over WebSocket with this status. Its direction is the server's: the
    /// client is the destination.
    UpgradeRefused { status: u16, is_proven: bool },
    /// A TLS session ended. Its direction is that of the end that closed it.
    TlsEnded(TlsEnded),
}

/// A TLS session that ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TlsEnded {
    pub(crate) client: (IpAddr, u16),
    pub(crate) server: (IpAddr, u16),
    /// The client's address is proven.
    pub(crate) is_proven: bool,
    /// The client sent data.
    pub(crate) has_data: bool,
    /// One end aborted the handshake.
    pub(crate) has_failed: bool,
    /// The client aborted the handshake after the server had sent its certificate.
    pub(crate) is_refused_by_client: bool,
}

#[cfg(test)]
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct StreamMessage {
    pub(crate) bytes: Vec<u8>,
    /// The sender's address is proven.
    pub(crate) is_proven: bool,
}

/// Proven connections of a source, and their bytes.
#[derive(Default)]
struct Share {
    connections: u32,
    bytes: usize,
}

/// The connections.
pub(crate) struct Streams {
    half_open: Table<Ends, HalfOpen>,
    unsettled: Table<Ends, Connection>,
    settled: Table<Ends, Connection>,
    shares: HashMap<IpAddr, Share, Key>,
    unsettled_bytes: usize,
    settled_bytes: usize,
    websocket_ports: Vec<PortRange>,
    /// The session that the last segment ended.
    ended: Option<TlsEnded>,
    lost: u64,
}

impl Streams {
    pub(crate) fn new(key: Key) -> Self {
        Self {
            half_open: Table::new(MAX_HALF_OPEN, key),
            unsettled: Table::new(MAX_UNSETTLED, key),
            settled: Table::new(MAX_SETTLED, key),
            shares: HashMap::with_hasher(key),
            unsettled_bytes: 0,
            settled_bytes: 0,
            websocket_ports: Vec::new(),
            ended: None,
            lost: 0,
        }
    }

    /// Sets the ports of HTTP. Other traffic than SIP over WebSocket is ignored there. Applies to
    /// new connections.
    pub(crate) fn set_websocket_ports(&mut self, ports: Vec<PortRange>) {
        self.websocket_ports = ports;
    }

    /// Fill levels of the connection tables: half-open, unsettled and settled ones; then the bytes
    /// held by the last two.
    pub(crate) fn fill(&self) -> [Fill; 5] {
        let bytes = |held, capacity| Fill { held, capacity };
        [
            self.half_open.fill(),
            self.unsettled.fill(),
            self.settled.fill(),
            bytes(self.unsettled_bytes, MAX_UNSETTLED_BYTES),
            bytes(self.settled_bytes, MAX_SETTLED_BYTES),
        ]
    }

    /// Connections with data that were evicted, and gaps that were skipped.
    pub(crate) const fn lost(&self) -> u64 {
        self.lost
    }

    /// Adds a segment. Call [`Streams::next_item`] afterwards.
    pub(crate) fn add(&mut self, segment: &Segment<'_>) {
        let (ends, side) = ends_of(&segment.direction());
        if segment.has_flag(RST) {
            return self.handle_reset(&ends, side, segment.sequence);
        }
        if segment.has_flag(SYN) {
            self.handle_syn(&ends, side, segment);
        } else if segment.has_flag(ACK) && !segment.is_tunnelled {
            self.note_acknowledged(&ends, side, segment);
        }
        if !segment.payload.is_empty() || segment.has_flag(FIN) {
            self.add_payload(&ends, side, segment);
        }
    }

    /// The next part of a stream. Call it after each segment until it returns `None`.
    pub(crate) fn next_item(&mut self, direction: &Direction) -> Option<StreamItem> {
        if let Some(ended) = self.ended.take() {
            return Some(StreamItem::TlsEnded(ended));
        }
        let (ends, side) = ends_of(direction);
        let connection = self.connection_mut(&ends)?;
        let bytes_before = connection.buffered_bytes();
        let item = connection.next_item(side);
        self.update_byte_totals(&ends, bytes_before);
        if item.is_none() {
            return self
                .close_if_finished(&ends, side)
                .map(StreamItem::TlsEnded);
        }
        item
    }

    /// Whether the sender is proven, and has sent data in a TLS session.
    pub(crate) fn has_tls_data(&mut self, direction: &Direction) -> bool {
        let (ends, side) = ends_of(direction);
        let half = self
            .connection_mut(&ends)
            .map(|connection| connection.half_mut(side));
        half.is_some_and(|half| {
            half.is_proven && half.framer.tls().is_some_and(|records| records.has_data())
        })
    }

    /// Whether the sender is the client of a connection, and its address is proven.
    pub(crate) fn is_proven_client(&mut self, direction: &Direction) -> bool {
        let (ends, side) = ends_of(direction);
        self.connection_mut(&ends)
            .is_some_and(|known| known.client == side && known.half_mut(side).is_proven)
    }

    /// The next message of a stream, or the line that is not SIP. Skips everything else.
    #[cfg(test)]
    pub(crate) fn next_message(&mut self, direction: &Direction) -> Option<StreamMessage> {
        loop {
            match self.next_item(direction)? {
                StreamItem::Message {
                    bytes,
                    is_proven,
                    transport: _,
                }
                | StreamItem::NotSip {
                    line: bytes,
                    is_proven,
                } => {
                    return Some(StreamMessage { bytes, is_proven });
                }
                StreamItem::TlsClientHello { .. }
                | StreamItem::UpgradeRefused { .. }
                | StreamItem::TlsEnded(_) => {}
            }
        }
    }

    /// A SYN may be forged, so it does not affect an existing connection on the same ports. Only
    /// its answer does.
    fn handle_syn(&mut self, ends: &Ends, side: Side, segment: &Segment<'_>) {
        let Segment {
            sequence,
            acknowledged,
            ..
        } = *segment;
        if segment.has_flag(ACK) {
            let opened = acknowledged.wrapping_sub(1);
            match self.half_open.get_mut(ends) {
                Some(known) if known.client != side && known.opened == opened => {
                    known.syn_ack_sequence = Some(sequence);
                }
                // While the client's own SYN is stored, any other answer is forged.
                Some(_) => {}
                None => {
                    let client = side.other();
                    self.half_open.insert(
                        *ends,
                        HalfOpen {
                            client,
                            opened,
                            syn_ack_sequence: Some(sequence),
                        },
                    );
                }
            }
            return;
        }
        let is_repeated = self
            .half_open
            .get(ends)
            .is_some_and(|known| known.client == side && known.opened == sequence);
        if !is_repeated {
            self.half_open.insert(
                *ends,
                HalfOpen {
                    client: side,
                    opened: sequence,
                    syn_ack_sequence: None,
                },
            );
        }
    }

    /// Notes an acknowledgement. A segment proves its sender's address if it acknowledges a number
    /// that only the other end could have revealed.
    fn note_acknowledged(&mut self, ends: &Ends, side: Side, segment: &Segment<'_>) {
        let Segment {
            sequence,
            acknowledged,
            ..
        } = *segment;
        if let Some(half_open) = self.half_open.get(ends).copied()
            && half_open.client == side
            && half_open
                .syn_ack_sequence
                .is_some_and(|answered| answered.wrapping_add(1) == acknowledged)
            && sequence.wrapping_sub(half_open.opened) <= MAX_DISTANCE
        {
            self.half_open.remove(ends);
            self.remove(ends);
            let mut connection = self.connection_from_handshake(ends, half_open);
            connection.half_mut(side).is_proven = true;
            self.insert_unsettled(ends, connection);
            self.promote_to_settled(ends);
            return;
        }
        let Some(connection) = self.connection_mut(ends) else {
            return;
        };
        let (sender, other) = connection.halves_mut(side);
        let acknowledges_data = other.order.acknowledges_captured_data(acknowledged);
        let acknowledges_syn = other
            .opened
            .is_some_and(|opened| other.order.acknowledges_syn_or_later(opened, acknowledged));
        let is_newly_proven =
            acknowledges_data && !other.is_proven || acknowledges_syn && !sender.is_proven;
        other.is_proven |= acknowledges_data;
        sender.is_proven |= acknowledges_syn;
        // The sender received more than the sensor saw: the capture lost segments.
        let is_behind = sender.is_proven
            && other.is_proven
            && sender.order.is_near(sequence)
            && other.order.is_behind(acknowledged);
        if is_behind {
            let bytes_before = connection.buffered_bytes();
            let (_, other) = connection.halves_mut(side);
            other.order.forget();
            other.framer.skip_gap();
            self.update_byte_totals(ends, bytes_before);
            self.lost += 1;
        }
        if is_newly_proven {
            self.promote_to_settled(ends);
        }
    }

    /// Adds the payload of a segment to its stream.
    fn add_payload(&mut self, ends: &Ends, side: Side, segment: &Segment<'_>) {
        let begin = segment.begin();
        self.begin(ends, side, segment);
        let Some(connection) = self.connection_mut(ends) else {
            return;
        };
        let bytes_before = connection.buffered_bytes();
        let half = connection.half_mut(side);
        if half.is_proven && !half.order.is_near(begin) {
            // The segment may be forged.
            return;
        }
        let placed = half.order.place(begin, segment.payload, &mut half.framer);
        if segment.has_flag(FIN) {
            half.order
                .set_end(begin.wrapping_add(length_of(segment.payload)));
        }
        self.lost += u64::from(placed == Placed::AfterGap);
        self.update_byte_totals(ends, bytes_before);
        self.refresh(ends);
        self.make_room(ends);
    }

    /// Makes sure that there is a connection for data.
    fn begin(&mut self, ends: &Ends, side: Side, segment: &Segment<'_>) {
        let half_open = self.half_open.get(ends).copied();
        let matching_handshake = half_open.filter(|half_open| {
            let number = if half_open.client == side {
                Some(half_open.opened)
            } else {
                half_open.syn_ack_sequence
            };
            number.is_some_and(|number| {
                segment.begin().wrapping_sub(number).wrapping_sub(1) <= MAX_DISTANCE
            })
        });
        match (self.connection_mut(ends), matching_handshake) {
            (Some(connection), Some(half_open)) if !connection.is_proven() => {
                // The capture shows only one direction, or lost the answer: this is another
                // connection on the same ports.
                if !connection
                    .half_mut(half_open.client)
                    .order
                    .is_near(segment.begin())
                {
                    self.remove(ends);
                    self.insert_unsettled(ends, self.connection_from_handshake(ends, half_open));
                }
            }
            (Some(_), _) => {}
            (None, Some(half_open)) => {
                self.insert_unsettled(ends, self.connection_from_handshake(ends, half_open))
            }
            (None, None) if segment.payload.is_empty() => {}
            (None, None) => {
                // The start was not captured. Servers usually have the lower port.
                let client = if segment.source_port < segment.destination_port {
                    side.other()
                } else {
                    side
                };
                self.insert_unsettled(ends, self.new_connection(ends, client));
            }
        }
    }

    fn connection_from_handshake(&self, ends: &Ends, half_open: HalfOpen) -> Connection {
        let mut connection = self.new_connection(ends, half_open.client);
        // The client chooses its own port, so only the server's identifies the service.
        let server = if half_open.client == Side::Low {
            ends.1
        } else {
            ends.0
        };
        let service = self.service(&(server, server));
        let numbers = [
            (half_open.client, Some(half_open.opened)),
            (half_open.client.other(), half_open.syn_ack_sequence),
        ];
        for (side, number) in numbers {
            let Some(number) = number else { continue };
            let order = Order::after_syn(number);
            let framer = Framer::new(service, true);
            *connection.half_mut(side) = Half {
                order,
                framer,
                opened: Some(number),
                is_proven: false,
            };
        }
        connection
    }

    fn new_connection(&self, ends: &Ends, client: Side) -> Connection {
        let half = || Half {
            framer: Framer::new(self.service(ends), false),
            ..Half::default()
        };
        Connection {
            client,
            low: half(),
            high: half(),
            is_settled: false,
            is_tls_reported: false,
        }
    }

    fn service(&self, ends: &Ends) -> Service {
        let is_web = |port: u16| {
            self.websocket_ports
                .iter()
                .any(|range| (range.first..=range.last).contains(&port))
        };
        if is_web(ends.0.1) || is_web(ends.1.1) {
            Service::Web
        } else {
            Service::Sip
        }
    }

    /// Only the exact sequence number resets a connection (RFC 5961), since others may be forged.
    fn handle_reset(&mut self, ends: &Ends, side: Side, sequence: u32) {
        let Some(connection) = self.connection_mut(ends) else {
            return;
        };
        if connection.half_mut(side).order.is_next(sequence) {
            self.ended = connection.take_tls_end(ends);
            self.remove(ends);
        }
    }

    /// Ends this direction, or the whole connection, once all of it was read.
    fn close_if_finished(&mut self, ends: &Ends, side: Side) -> Option<TlsEnded> {
        let connection = self.connection_mut(ends)?;
        let (sender, other) = connection.halves_mut(side);
        if !sender.order.is_over() {
            return None;
        }
        let is_over = other.order.is_over() || other.order.is_unseen();
        let ended = connection.take_tls_end(ends);
        if is_over {
            self.remove(ends);
        }
        ended
    }

    fn connection_mut(&mut self, ends: &Ends) -> Option<&mut Connection> {
        // Most segments belong to settled connections.
        if self.settled.get(ends).is_some() {
            return self.settled.get_mut(ends);
        }
        self.unsettled.get_mut(ends)
    }

    fn refresh(&mut self, ends: &Ends) {
        self.settled.refresh(ends);
        self.unsettled.refresh(ends);
    }

    fn insert_unsettled(&mut self, ends: &Ends, connection: Connection) {
        self.half_open.remove(ends);
        if self.unsettled.len() >= MAX_UNSETTLED {
            self.lost += u64::from(self.remove_oldest_unsettled());
        }
        self.unsettled_bytes += connection.buffered_bytes();
        self.unsettled.insert(*ends, connection);
    }

    /// Moves a proven connection to the settled ones, unless its source has used up its share.
    fn promote_to_settled(&mut self, ends: &Ends) {
        let Some(connection) = self.unsettled.get(ends) else {
            return;
        };
        let source = share_key(end_at(ends, connection.client).0);
        let share = self
            .shares
            .get(&source)
            .map_or(0, |share| share.connections);
        if share >= MAX_SETTLED_OF_A_SOURCE {
            return;
        }
        let Some(mut connection) = self.unsettled.remove(ends) else {
            return;
        };
        if self.settled.len() >= MAX_SETTLED {
            let oldest = self.settled.oldest().map(|(oldest, _)| *oldest);
            self.lost += u64::from(oldest.is_some_and(|oldest| self.remove(&oldest)));
        }
        let buffered_bytes = connection.buffered_bytes();
        self.unsettled_bytes = self.unsettled_bytes.saturating_sub(buffered_bytes);
        self.settled_bytes += buffered_bytes;
        let share = self.shares.entry(source).or_default();
        share.connections += 1;
        share.bytes += buffered_bytes;
        connection.is_settled = true;
        self.settled.insert(*ends, connection);
    }

    /// Removes a connection. Returns whether it existed.
    fn remove(&mut self, ends: &Ends) -> bool {
        if let Some(connection) = self.unsettled.remove(ends) {
            self.unsettled_bytes = self
                .unsettled_bytes
                .saturating_sub(connection.buffered_bytes());
            return true;
        }
        let Some(connection) = self.settled.remove(ends) else {
            return false;
        };
        let buffered_bytes = connection.buffered_bytes();
        self.settled_bytes = self.settled_bytes.saturating_sub(buffered_bytes);
        let source = share_key(end_at(ends, connection.client).0);
        if let Some(share) = self.shares.get_mut(&source) {
            share.connections = share.connections.saturating_sub(1);
            share.bytes = share.bytes.saturating_sub(buffered_bytes);
            if share.connections == 0 {
                self.shares.remove(&source);
            }
        }
        true
    }

    fn remove_oldest_unsettled(&mut self) -> bool {
        let oldest = self.unsettled.oldest().map(|(oldest, _)| *oldest);
        oldest.is_some_and(|oldest| self.remove(&oldest))
    }

    /// Updates the total for a connection that held `before` bytes.
    fn update_byte_totals(&mut self, ends: &Ends, before: usize) {
        let Some(connection) = self.connection_mut(ends) else {
            return;
        };
        let buffered_bytes = connection.buffered_bytes();
        let is_settled = connection.is_settled;
        let source = share_key(end_at(ends, connection.client).0);
        if !is_settled {
            self.unsettled_bytes = (self.unsettled_bytes + buffered_bytes).saturating_sub(before);
        } else if buffered_bytes != before {
            self.settled_bytes = (self.settled_bytes + buffered_bytes).saturating_sub(before);
            if let Some(share) = self.shares.get_mut(&source) {
                share.bytes = (share.bytes + buffered_bytes).saturating_sub(before);
            }
        }
    }

    /// Drops the buffer of a connection that exceeds its source's share, and the oldest connections
    /// if there are too many.
    fn make_room(&mut self, ends: &Ends) {
        let Some(connection) = self.connection_mut(ends) else {
            return;
        };
        let bytes_before = connection.buffered_bytes();
        let source = share_key(end_at(ends, connection.client).0);
        let is_settled = connection.is_settled;
        let share = self.shares.get(&source).map_or(0, |share| share.bytes);
        if is_settled && share > MAX_BYTES_OF_A_SOURCE {
            if let Some(connection) = self.settled.get_mut(ends) {
                connection.clear_buffers();
            }
            self.update_byte_totals(ends, bytes_before);
            self.lost += 1;
        }
        while self.settled_bytes > MAX_SETTLED_BYTES
            && let Some(oldest) = self.settled.oldest().map(|(oldest, _)| *oldest)
            && oldest != *ends
        {
            self.lost += u64::from(self.remove(&oldest));
        }
        while self.unsettled_bytes > MAX_UNSETTLED_BYTES
            && self
                .unsettled
                .oldest()
                .is_some_and(|(oldest, _)| oldest != ends)
        {
            self.lost += u64::from(self.remove_oldest_unsettled());
        }
    }
}

/// The source whose share a connection counts towards: an IPv4 address, or an IPv6 /64.
fn share_key(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V4(_) => address,
        IpAddr::V6(v6) => Ipv6Addr::from(u128::from(v6) & !u128::from(u64::MAX)).into(),
    }
}

#[cfg(test)]
#[path = "streams_tests.rs"]
mod tests;

#[cfg(test)]
#[path = "streams_items_tests.rs"]
mod items_tests;
