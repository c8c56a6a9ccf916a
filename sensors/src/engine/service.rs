//! Gives the messages of followed telephone systems to the reader of their service, with what the
//! engine knows of their senders.

use std::net::{IpAddr, SocketAddr};

use sip::Message;

use super::setting::Origin;
use super::{Engine, Seen};
use crate::packet::Datagram;
use crate::service::Activity;
use crate::service::reader::{Passage, Source};

impl Engine {
    /// What the followed telephone systems have done since the last call.
    pub fn drain_activity(&mut self) -> Vec<Activity> {
        self.service.drain()
    }

    /// Of the provisional responses, only a followed system's ringing is worth parsing.
    #[inline(never)]
    pub(super) fn follow_provisional(&mut self, datagram: &Datagram<'_>, origin: Origin, seen: Seen) {
        if datagram.payload.starts_with(b"SIP/2.0 18")
            && self.service.follows(datagram.source)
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
        seen: Seen,
    ) {
        if seen.is_tunnelled {
            return;
        }
        let passage = Passage {
            message,
            from: SocketAddr::new(datagram.source, datagram.source_port),
            to: SocketAddr::new(datagram.destination, datagram.destination_port),
            sender: if matches!(origin, Origin::Report { .. }) { 0 } else { self.sender },
            origin: match origin {
                Origin::Datagram => Source::Datagram,
                Origin::Connection { .. } | Origin::Report { is_proven: false } => Source::Other,
                Origin::Report { is_proven: true } => Source::ReportedConnection,
            },
        };
        if self.service.follows(datagram.source) && self.is_genuine(&passage, origin, seen) {
            let has_standing = || self.protected.knows(datagram.destination, datagram.source, seen.now);
            let listens = self.setting.ports(origin).has(datagram.source_port);
            self.service.sent(&passage, listens, has_standing);
        }
        if self.service.follows(datagram.destination) {
            self.service.received(&passage);
        }
    }

    /// Whether the system whose address a message has as its source has sent it. A packet that is
    /// forged outside is addressed to us and has the router's MAC address.
    fn is_genuine(&mut self, passage: &Passage<'_, '_>, origin: Origin, seen: Seen) -> bool {
        if origin.is_proven() || passage.sender == 0 {
            return true;
        }
        match seen.card {
            Some(card) => self.servers.addresses_of(card).contains(&passage.from.ip()),
            None => self.service.is_own_sender(passage) || !self.is_near(passage.to.ip()),
        }
    }

    /// Whether packets from outside to this address may pass the watched device.
    fn is_near(&self, address: IpAddr) -> bool {
        let vicinity = &self.setting.policy.vicinity;
        self.setting.is_protected(address)
            || self.service.follows(address)
            || vicinity.networks.iter().any(|network| network.contains(&address))
            || self.setting.is_decoy(address, &[])
    }
}
