//! A connection with both directions.

use std::net::IpAddr;

use super::framer::{Framed, Framer};
use super::order::Order;
use super::{Direction, StreamItem, TlsEnded, Transport};

pub(super) type End = (IpAddr, u16);

/// Both ends, the lower one first, so that both directions have the same key.
pub(super) type Ends = (End, End);

/// One of the two ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Side {
    Low,
    High,
}

impl Side {
    pub(super) const fn other(self) -> Self {
        match self {
            Self::Low => Self::High,
            Self::High => Self::Low,
        }
    }
}

/// A connection without an answer.
#[derive(Clone, Copy)]
pub(super) struct HalfOpen {
    pub(super) client: Side,
    /// Sequence numbers of both SYNs.
    pub(super) opened: u32,
    pub(super) syn_ack_sequence: Option<u32>,
}

pub(super) struct Connection {
    pub(super) client: Side,
    pub(super) low: Half,
    pub(super) high: Half,
    /// The connection counts towards its client's share.
    pub(super) is_settled: bool,
    pub(super) is_tls_reported: bool,
}

/// One direction of a connection.
#[derive(Default)]
pub(super) struct Half {
    pub(super) order: Order,
    pub(super) framer: Framer,
    /// Sequence number of its SYN.
    pub(super) opened: Option<u32>,
    pub(super) is_proven: bool,
}

impl Connection {
    pub(super) fn buffered_bytes(&self) -> usize {
        let buffered_bytes = |half: &Half| half.order.held() + half.framer.held();
        buffered_bytes(&self.low) + buffered_bytes(&self.high)
    }

    pub(super) const fn is_proven(&self) -> bool {
        self.low.is_proven || self.high.is_proven
    }

    pub(super) const fn half_mut(&mut self, side: Side) -> &mut Half {
        match side {
            Side::Low => &mut self.low,
            Side::High => &mut self.high,
        }
    }

    /// The half of this side, and the other one.
    pub(super) const fn halves_mut(&mut self, side: Side) -> (&mut Half, &mut Half) {
        match side {
            Side::Low => (&mut self.low, &mut self.high),
            Side::High => (&mut self.high, &mut self.low),
        }
    }

    /// Drops all buffered bytes.
    pub(super) fn clear_buffers(&mut self) {
        for half in [&mut self.low, &mut self.high] {
            half.order.drop_early();
            half.framer.skip_gap();
        }
    }

    /// The next part that this side sent.
    pub(super) fn next_item(&mut self, side: Side) -> Option<StreamItem> {
        let is_client = self.client == side;
        let (sender, other) = self.halves_mut(side);
        loop {
            let is_proven = sender.is_proven;
            let message = |bytes, transport| StreamItem::Message {
                bytes,
                is_proven,
                transport,
            };
            return Some(match sender.framer.next_part(sender.order.is_over())? {
                Framed::Message(bytes) => message(bytes, Transport::Tcp),
                Framed::WebSocketMessage(bytes) => message(bytes, Transport::WebSocket),
                Framed::NotSip(line) if is_client => StreamItem::NotSip { line, is_proven },
                Framed::ClientHello if is_client => StreamItem::TlsClientHello { is_proven },
                // The client began with that protocol, so the server is not to blame.
                Framed::NotSip(_) | Framed::ClientHello => continue,
                Framed::UpgradeAsked => {
                    other.framer.expect_upgrade_response();
                    continue;
                }
                Framed::UpgradeRefused(status) => {
                    other.framer.start_over();
                    StreamItem::UpgradeRefused {
                        status,
                        is_proven: other.is_proven,
                    }
                }
            });
        }
    }

    /// The TLS session that ends now. Returned once.
    pub(super) fn take_tls_end(&mut self, ends: &Ends) -> Option<TlsEnded> {
        let client = self.client;
        let server = self.client.other();
        let (client_half, other) = self.halves_mut(client);
        let records = client_half.framer.tls()?;
        let is_proven = client_half.is_proven;
        let server_has_alert = other
            .framer
            .tls()
            .is_some_and(|records| records.has_fatal_alert());
        let has_data = records.has_data();
        let has_failed = server_has_alert || records.has_fatal_alert();
        let is_refused_by_client = records.has_fatal_alert() && !server_has_alert;
        let is_reported = std::mem::replace(&mut self.is_tls_reported, true);
        let client = end_at(ends, client);
        let server = end_at(ends, server);
        (!is_reported).then_some(TlsEnded {
            client,
            server,
            is_proven,
            has_data,
            has_failed,
            is_refused_by_client,
        })
    }
}

pub(super) fn ends_of(direction: &Direction) -> (Ends, Side) {
    let source = (direction.0, direction.1);
    let destination = (direction.2, direction.3);
    if source <= destination {
        ((source, destination), Side::Low)
    } else {
        ((destination, source), Side::High)
    }
}

pub(super) const fn end_at(ends: &Ends, side: Side) -> End {
    match side {
        Side::Low => ends.0,
        Side::High => ends.1,
    }
}
