//! Passes the messages of followed telephone systems to the [`crate::service`] module, together
//! with what the engine knows about their senders.

use std::net::{IpAddr, SocketAddr};

use sip::Message;

use super::prepared::Origin;
use super::{Engine, PacketContext};
use crate::packet::Datagram;
use crate::service::Activity;
use crate::service::reader::{MessageInTransit, MessageSource, Sent};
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

    fn record_signalling(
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
            MessageSource::Datagram => Transport::Udp,
            MessageSource::Connection => Transport::Tcp,
            MessageSource::ReportedConnection | MessageSource::Other => Transport::Reported,
        };
        let is_known = self
            .protected
            .is_known_source(peer.ip(), system.ip(), seen.now)
            || self.prepared.is_allowed(peer.ip())
            || self.prepared.is_allowlisted_for(peer.ip(), system.ip());
        let hop = Hop {
            at: seen.at,
            system,
            peer,
            is_sent,
            transport,
        };
        let is_own_number = |user: &[u8]| self.service.is_own_number(system.ip(), user);
        self.recorder.record(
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
    pub(super) fn pass_provisional_to_service(
        &mut self,
        datagram: &Datagram<'_>,
        origin: Origin,
        seen: PacketContext,
    ) {
        if (self.service.follows(datagram.source) || self.service.follows(datagram.destination))
            && let Ok(message) = &sip::parse(datagram.payload)
        {
            self.pass_message_to_service(message, datagram, origin, seen);
        }
    }

    #[inline(never)]
    pub(super) fn pass_message_to_service(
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
                self.sender_mac
            },
            origin: match origin {
                Origin::Datagram => MessageSource::Datagram,
                Origin::Connection { .. } => MessageSource::Connection,
                Origin::Report { is_proven: false } => MessageSource::Other,
                Origin::Report { is_proven: true } => MessageSource::ReportedConnection,
            },
        };
        if self.service.follows(datagram.source) && self.is_genuine(&in_transit, origin, seen) {
            let is_known_source = || {
                self.protected
                    .is_known_source(datagram.destination, datagram.source, seen.now)
                    || self
                        .prepared
                        .is_allowlisted_for(datagram.destination, datagram.source)
            };
            let is_from_sip_port = self.prepared.ports(origin).contains(datagram.source_port);
            self.service
                .on_sent(&in_transit, is_from_sip_port, is_known_source);
            self.record_signalling(&in_transit, datagram.payload, true, seen);
        }
        if self.service.follows(datagram.destination) {
            let is_known_source = || {
                self.protected
                    .is_known_source(datagram.source, datagram.destination, seen.now)
                    || self
                        .prepared
                        .is_allowlisted_for(datagram.source, datagram.destination)
            };
            self.service.on_received(&in_transit, is_known_source);
            self.record_signalling(&in_transit, datagram.payload, false, seen);
        }
    }

    /// Notes a TCP segment that a followed system sends. A phone's segment could be forged.
    #[inline(never)]
    pub(super) fn pass_segment_to_service(&mut self, segment: &Segment<'_>, seen: PacketContext) {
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
            None => {
                self.service.has_mac_address(source, self.sender_mac)
                    || !self.is_behind_watched_device(destination)
            }
        };
        if !is_genuine {
            return;
        }
        let system = (source, segment.source_port).into();
        let peer = (destination, segment.destination_port).into();
        let sent = if segment.is_closing() {
            self.service.note_closed_connection(
                system,
                peer,
                self.protected
                    .is_known_source(destination, source, seen.now),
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
        self.service.note_segment(system, peer, sent);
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
            None => {
                self.service.check_and_learn_sender(in_transit)
                    || !self.is_behind_watched_device(in_transit.to.ip())
            }
        }
    }

    /// Whether packets from outside to this address may pass the watched device.
    fn is_behind_watched_device(&self, address: IpAddr) -> bool {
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
