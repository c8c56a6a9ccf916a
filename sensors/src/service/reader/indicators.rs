//! Notes the indicators of whether a system's service works. They have their own slots in a report,
//! of which unknown sources get only a few.

use std::net::{IpAddr, SocketAddr};

use log_format::time::Timestamp;
use sip::{Message, Uri};

use super::numbers::is_number;
use super::{Followed, MessageInTransit, Reader, is_relayed};
use crate::service::activity::{Attempt, Fact, Indicator, Peer, Purpose, Sent, Target};
use crate::service::bindings::{self, Request};
use crate::service::ids;
use crate::service::incoming::Response;

/// The maximum number of indicators between two reports: of one system, and of all.
pub(in crate::service) const MAX_INDICATORS: usize = 4_096;
const MAX_INDICATORS_IN_ALL: usize = 16_384;
/// The maximum number of addresses in a report that have sent a request or got a response: of one
/// system, and of all.
pub(in crate::service) const MAX_PEERS: usize = 2_048;
const MAX_PEERS_IN_ALL: usize = 16_384;
/// An unknown source gets a slot only while fewer than this are in use: of one system, and of all.
const MAX_UNKNOWN_SOURCES: usize = 16;
const MAX_UNKNOWN_SOURCES_IN_ALL: usize = 4_096;
/// The maximum number of senders of unanswered requests at one address.
pub(in crate::service) const MAX_REQUESTERS: usize = 16;
/// The maximum number of connections in a report: of one system, and of all. Segments without data,
/// which anybody can provoke, get only half of the slots.
pub(in crate::service) const MAX_SEGMENTS: usize = 4_096;
const MAX_SEGMENTS_IN_ALL: usize = 16_384;

/// A request of the system that shows whether its receiver works.
pub(super) struct Probe {
    target: Target,
    has_credentials: bool,
    has_response: bool,
}

impl Reader {
    /// The entry of an address in a system's report.
    pub(super) fn peer_entry(
        &mut self,
        system: IpAddr,
        address: IpAddr,
        is_known_source: impl Fn() -> bool,
    ) -> Option<&mut Peer> {
        let peers = &mut self.systems.get_mut(&system)?.activity.peers;
        if !peers.contains_key(&address) {
            let has_room_for_unknown =
                peers.len() < MAX_UNKNOWN_SOURCES && self.peers < MAX_UNKNOWN_SOURCES_IN_ALL;
            if !(has_room_for_unknown
                || (peers.len() < MAX_PEERS && self.peers < MAX_PEERS_IN_ALL && is_known_source()))
            {
                return None;
            }
            self.peers += 1;
        }
        Some(peers.entry(address).or_default())
    }

    /// Notes the sender of a request, unless its address has had a response.
    pub(super) fn note_requester(
        &mut self,
        transit: &MessageInTransit<'_, '_>,
        is_known_source: impl Fn() -> bool,
    ) {
        if let Some(Peer {
            requesters,
            has_response: false,
        }) = self.peer_entry(transit.to.ip(), transit.from.ip(), is_known_source)
            && requesters.len() < MAX_REQUESTERS
        {
            let user = transit
                .message
                .from()
                .map(|from| from.user())
                .unwrap_or_default();
            let requester = (transit.from.port(), ids::user(user));
            if !requesters.contains(&requester) {
                requesters.push(requester);
            }
        }
    }

    /// Notes that the system has answered a REGISTER with 300 or more.
    pub(super) fn note_not_registered(
        &mut self,
        transit: &MessageInTransit<'_, '_>,
        request: &Request,
        status: u16,
        is_known_source: impl Fn() -> bool,
    ) {
        let message = transit.message;
        let is_refusal = match status {
            401 | 407 => request.has_credentials && !is_stale(message),
            _ => status >= 400 && status != 423,
        };
        if is_refusal {
            self.note_indicator(transit.from.ip(), is_known_source(), || {
                let id = ids::transaction(message);
                let record = ids::address_of_record(message.to()?.parsed_uri());
                Some(Indicator::NotRegistered {
                    id,
                    record,
                    source: request.source.ip(),
                    status,
                })
            });
        }
    }

    /// Notes the system's response to an INVITE that opens a call.
    pub(super) fn note_incoming_call(
        &mut self,
        transit: &MessageInTransit<'_, '_>,
        status: u16,
        is_known_source: bool,
    ) {
        let message = transit.message;
        let system = transit.from.ip();
        let lacks_callee = Response::of(status) == Response::NoCallee;
        let is_to_other_number = lacks_callee
            && message
                .to()
                .is_some_and(|to| self.numbers.is_unknown_number(system, to.user()));
        self.note_indicator(system, is_known_source, || {
            let from = message.from()?;
            let to = message.to()?.parsed_uri();
            Some(Indicator::Called(Attempt {
                id: ids::transaction(message),
                call: ids::call(message),
                cseq: message.cseq()?.number,
                source: transit.to,
                caller: ids::user(from.user()),
                callee: ids::user(to.user),
                record: ids::address_of_record(to),
                status,
                is_known_source,
                is_to_other_number,
            }))
        });
    }

    /// Notes an INVITE with credentials that opens a call to a system.
    pub(super) fn note_credentials(
        &mut self,
        transit: &MessageInTransit<'_, '_>,
        is_known_source: bool,
    ) {
        self.note_indicator(transit.to.ip(), is_known_source, || {
            Some(Indicator::Authenticates {
                call: ids::call(transit.message),
                cseq: transit.message.cseq()?.number,
            })
        });
    }

    /// Notes that the system has sent or repeated a request outside a dialog.
    pub(super) fn note_probe(
        &mut self,
        transit: &MessageInTransit<'_, '_>,
        method: &[u8],
        uri: &[u8],
    ) {
        let message = transit.message;
        let system = transit.from.ip();
        let uri = Uri::read(uri);
        let purpose = match (method, is_relayed(message)) {
            (b"INVITE", is_relayed) => Purpose::Call { is_relayed },
            (b"OPTIONS", false) => Purpose::Check,
            (b"REGISTER", false) => Purpose::Registration,
            _ => return,
        };
        let id = ids::transaction(message);
        let target = Target {
            id,
            purpose,
            address: transit.to,
            host: bindings::truncated_name(uri.host),
            user: ids::user(uri.user),
            has_user: !uri.user.is_empty(),
            is_number: is_number(uri.user),
        };
        if self
            .probes
            .get(&(system, id))
            .is_some_and(|probe| probe.has_response)
        {
            return;
        }
        let own_number = match purpose {
            Purpose::Registration => message.contact().map(|contact| Uri::user_of(contact.uri)),
            Purpose::Call { is_relayed: false } if target.is_number => {
                message.from().map(|from| from.user())
            }
            Purpose::Call { .. } | Purpose::Check => None,
        };
        if let Some(user) = own_number {
            self.numbers.record_caller_id(system, user);
        }
        if purpose != Purpose::Registration {
            self.note_indicator(system, true, || Some(Indicator::Asked(target.clone())));
        }
        let probe = Probe {
            target,
            has_credentials: message.has_credentials(),
            has_response: false,
        };
        self.probes.insert((system, id), probe);
    }

    /// Records a response to a system, if it repeats the branch of the system's request.
    pub(super) fn note_reply(&mut self, transit: &MessageInTransit<'_, '_>, status: u16) {
        let message = transit.message;
        let system = transit.to.ip();
        let Some(probe) = self.probes.get_mut(&(system, ids::transaction(message))) else {
            return;
        };
        if std::mem::replace(&mut probe.has_response, true) && status < 200 {
            return;
        }
        let is_challenge =
            matches!(status, 401 | 407) && (!probe.has_credentials || is_stale(message));
        let indicator = Indicator::Replied(
            probe.target.clone(),
            if is_challenge {
                Indicator::CHALLENGED_STATUS
            } else {
                status
            },
        );
        self.note_indicator(system, true, || Some(indicator));
    }

    /// Whether this MAC address is known as that of the system.
    pub(crate) fn has_mac_address(&self, system: IpAddr, sender: u64) -> bool {
        self.systems
            .get(&system)
            .is_some_and(|system| system.sender == sender)
    }

    /// Notes that a system has closed or reset a connection.
    pub(crate) fn note_closed_connection(
        &mut self,
        system: SocketAddr,
        peer: SocketAddr,
        is_known_source: bool,
    ) {
        self.note_indicator(system.ip(), is_known_source, || {
            Some(Indicator::Closed {
                peer,
                port: system.port(),
            })
        });
    }

    /// Notes a TCP segment that a system has sent.
    pub(crate) fn note_segment(&mut self, system: SocketAddr, peer: SocketAddr, sent: Sent) {
        let Some(Followed { activity, .. }) = self.systems.get_mut(&system.ip()) else {
            return;
        };
        let ends = (system.port(), peer);
        let connections = &mut activity.connections;
        let divisor = if matches!(sent, Sent::Data { .. }) {
            1
        } else {
            2
        };
        let has_room = connections.len() < MAX_SEGMENTS / divisor
            && self.segments < MAX_SEGMENTS_IN_ALL / divisor;
        match (connections.get_mut(&ends), sent) {
            (
                Some(Sent::Data { acknowledged, .. }),
                Sent::Ack {
                    acknowledged: later,
                },
            ) => *acknowledged = later,
            (Some(Sent::Close), Sent::Ack { .. }) => {}
            (Some(known), _) => *known = sent,
            (None, _) if has_room => {
                self.segments += 1;
                connections.insert(ends, sent);
            }
            (None, _) => {}
        }
    }

    /// Notes that a client has sent data in a TLS session with a followed system.
    pub(crate) fn note_tls_visit(&mut self, system: IpAddr, client: SocketAddr, now: Timestamp) {
        if self.visitors.record_visit(system, client, now)
            && let Some(Followed { activity, .. }) = self.entry_or_insert(system)
        {
            activity.has_tls_client = true;
        }
    }

    fn note_indicator(
        &mut self,
        address: IpAddr,
        is_known: bool,
        indicator: impl FnOnce() -> Option<Indicator>,
    ) {
        let Some(system) = self.systems.get_mut(&address) else {
            return;
        };
        if !is_known {
            if system.has_room_for_provoked(self.provoked)
                && let Some(indicator) = indicator()
            {
                self.push_fact(address, Fact::Indicator(indicator), true);
            }
        } else if system.indicators < MAX_INDICATORS && self.indicators < MAX_INDICATORS_IN_ALL {
            system.indicators += 1;
            self.indicators += 1;
            system
                .activity
                .facts
                .extend(indicator().map(Fact::Indicator));
        } else {
            system.activity.has_lost_indicators = true;
        }
    }
}

fn is_stale(response: &Message<'_>) -> bool {
    response.all_challenges().any(|challenge| challenge.stale)
}
