//! Passes the messages of followed telephone systems to the [`crate::service`] module, together
//! with what the engine knows about their senders.

use std::net::{IpAddr, SocketAddr};

use sip::Message;

use super::prepared::Origin;
use super::{Engine, PacketContext};
use crate::packet::Datagram;
use crate::service::Activity;
use crate::service::reader::{MessageInTransit, Sent, Source};
use crate::signalling::recorder::Trust;
use crate::signalling::{Hop, Signals, Transport};
use crate::streams::Segment;

impl Engine {
    /// What the followed telephone systems have done since the last call.
    pub fn drain_activity(&mut self) -> Vec<Activity> {
        self.service.drain()
    }

    /// The messages of the followed systems' phones and trunks since the last call, if there are
    /// `at_least` this many.
    pub fn drain_signals(&mut self, at_least: usize) -> Option<Signals> {
        self.recorder.drain(at_least)
    }

    fn record(
        &mut self,
        in_transit: &MessageInTransit<'_, '_>,
        bytes: &[u8],
        is_sent: bool,
        seen: PacketContext,
    ) {
        let (system, peer) = if is_sent {
            (in_transit.from, in_transit.to)
        } else {
            (in_transit.to, in_transit.from)
        };
        let transport = match in_transit.origin {
            Source::Datagram => Transport::Udp,
            Source::Connection => Transport::Tcp,
            Source::ReportedConnection | Source::Other => Transport::Reported,
        };
        let is_known = self.protected.knows(peer.ip(), system.ip(), seen.now)
            || self.prepared.is_allowed(peer.ip())
            || self.prepared.is_listed_for(peer.ip(), system.ip());
        let hop = Hop {
            at: seen.at,
            system,
            peer,
            is_sent,
            transport,
        };
        let is_own_number = |user: &[u8]| self.service.is_own_number(system.ip(), user);
        self.recorder.take(
            in_transit.message,
            bytes,
            hop,
            seen.now,
            Trust {
                is_known,
                is_own_number,
            },
        );
    }

    /// A provisional response is worth parsing only if a followed system sends or gets it.
    #[inline(never)]
    pub(super) fn follow_provisional(
        &mut self,
        datagram: &Datagram<'_>,
        origin: Origin,
        seen: PacketContext,
    ) {
        if (self.service.follows(datagram.source) || self.service.follows(datagram.destination))
            && let Ok(message) = &sip::parse(datagram.payload)
        {
            self.follow_service(message, datagram, origin, seen);
        }
    }

    #[inline(never)]
    pub(super) fn follow_service(
        &mut self,
        message: &Message<'_>,
        datagram: &Datagram<'_>,
        origin: Origin,
        seen: PacketContext,
    ) {
        if seen.is_tunnelled {
            return;
        }
        let in_transit = MessageInTransit {
            message,
            from: SocketAddr::new(datagram.source, datagram.source_port),
            to: SocketAddr::new(datagram.destination, datagram.destination_port),
            sender: if matches!(origin, Origin::Report { .. }) {
                0
            } else {
                self.sender
            },
            origin: match origin {
                Origin::Datagram => Source::Datagram,
                Origin::Connection { .. } => Source::Connection,
                Origin::Report { is_proven: false } => Source::Other,
                Origin::Report { is_proven: true } => Source::ReportedConnection,
            },
        };
        if self.service.follows(datagram.source) && self.is_genuine(&in_transit, origin, seen) {
            let is_known_source = || {
                self.protected
                    .knows(datagram.destination, datagram.source, seen.now)
                    || self
                        .prepared
                        .is_listed_for(datagram.destination, datagram.source)
            };
            let is_from_sip_port = self.prepared.ports(origin).has(datagram.source_port);
            self.service
                .sent(&in_transit, is_from_sip_port, is_known_source);
            self.record(&in_transit, datagram.payload, true, seen);
        }
        if self.service.follows(datagram.destination) {
            let is_known_source = || {
                self.protected
                    .knows(datagram.source, datagram.destination, seen.now)
                    || self
                        .prepared
                        .is_listed_for(datagram.source, datagram.destination)
            };
            self.service.received(&in_transit, is_known_source);
            self.record(&in_transit, datagram.payload, false, seen);
        }
    }

    /// Notes a TCP segment that a followed system sends. A phone's segment could be forged.
    #[inline(never)]
    pub(super) fn follow_segment(&mut self, segment: &Segment<'_>, seen: PacketContext) {
        let Segment {
            source,
            destination,
            sequence,
            acknowledged,
            payload,
            ..
        } = *segment;
        if seen.is_tunnelled || segment.is_opening() || !self.service.follows(source) {
            return;
        }
        let is_genuine = match seen.nic {
            Some(nic) => self.servers.addresses_of(nic).contains(&source),
            None => self.service.has_sender(source, self.sender) || !self.is_near(destination),
        };
        if !is_genuine {
            return;
        }
        let system = (source, segment.source_port).into();
        let peer = (destination, segment.destination_port).into();
        let sent = if segment.is_closing() {
            self.service.closed(
                system,
                peer,
                self.protected.knows(destination, source, seen.now),
            );
            Sent::Close
        } else if payload.is_empty() {
            Sent::Ack { acknowledged }
        } else {
            Sent::Data {
                sequence: sequence.wrapping_add(payload.len() as u32),
                acknowledged,
            }
        };
        self.service.segment(system, peer, sent);
    }

    /// Whether a message with a system's source address was really sent by that system. A packet
    /// that is forged outside is addressed to us and has the router's MAC address.
    fn is_genuine(
        &mut self,
        in_transit: &MessageInTransit<'_, '_>,
        origin: Origin,
        seen: PacketContext,
    ) -> bool {
        if origin.is_proven() || in_transit.sender == 0 {
            return true;
        }
        match seen.nic {
            Some(nic) => self
                .servers
                .addresses_of(nic)
                .contains(&in_transit.from.ip()),
            None => self.service.is_own_sender(in_transit) || !self.is_near(in_transit.to.ip()),
        }
    }

    /// Whether packets from outside to this address may pass the watched device.
    fn is_near(&self, address: IpAddr) -> bool {
        let local_networks = &self.prepared.policy.local_networks;
        self.prepared.is_protected(address)
            || self.service.follows(address)
            || local_networks
                .networks
                .iter()
                .any(|network| network.contains(&address))
            || self.prepared.is_decoy(address, &[])
    }
}
