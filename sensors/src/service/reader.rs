//! The sensor's half of following a service: matches requests with responses, and notes what a
//! followed system confirms. An unanswered request from an unknown source only ever takes a slot in
//! a table that evicts its oldest entry.

mod indicators;
mod numbers;
mod visitors;

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;
use sip::{HeaderName, Message, StartLine, Uri};

pub(crate) use super::activity::Sent;
use super::activity::{Activity, CallStep, Fact, TrunkStep};
use super::bindings::{self, Request, RequestedBinding};
use super::ids::{self, Id};
use crate::keyed::Key;
use crate::table::Table;
use indicators::{MAX_INDICATORS, Probe};
pub(super) use indicators::{MAX_PEERS, MAX_REQUESTERS, MAX_SEGMENTS};
use numbers::Numbers;
use visitors::Visitors;

/// The maximum number of addresses of named networks that are followed besides the single
/// addresses.
pub(super) const MAX_MEMBERS: usize = 1_024;
/// The maximum number of requests that wait, in each of four tables.
const MAX_WAITING: usize = 8_192;
/// The maximum number of facts between two reports: of one system, and of all.
const MAX_FACTS: usize = 8_192;
const MAX_FACTS_IN_ALL: usize = 32_768;
/// The limits for facts that anybody can provoke: of one system, and of all. Such facts never
/// displace others.
const MAX_PROVOKED: usize = 256;
const MAX_PROVOKED_IN_ALL: usize = 4_096;
/// The maximum number of facts of all kinds in the report about one system.
pub(super) const MAX_REPORTED: usize = MAX_FACTS + MAX_PROVOKED + MAX_INDICATORS;

/// A system's address and a transaction.
type Waiting<V> = Table<(IpAddr, Id), V>;

/// How the sensor has learnt of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MessageSource {
    Datagram,
    Connection,
    ReportedConnection,
    Other,
}

/// A message with its path and origin.
pub(crate) struct MessageInTransit<'m, 'b> {
    pub(crate) message: &'m Message<'b>,
    pub(crate) from: SocketAddr,
    pub(crate) to: SocketAddr,
    /// The MAC address that sent the message; 0 if that is not known.
    pub(crate) sender: u64,
    pub(crate) origin: MessageSource,
}

/// A request of the system itself.
#[derive(Clone, Copy)]
enum OwnRequest {
    Register(Id, RequestedBinding),
    Call,
    InDialog,
    Answered,
}

struct Followed {
    activity: Activity,
    /// The system is followed as part of a network.
    is_network_member: bool,
    /// The MAC address from which the system answers; 0 if that is not known.
    sender: u64,
    /// The slots that are in use in the system's report.
    facts: usize,
    provoked: usize,
    indicators: usize,
}

impl Followed {
    const fn new(address: IpAddr, is_member: bool) -> Self {
        Self {
            activity: Activity::new(address),
            is_network_member: is_member,
            sender: 0,
            facts: 0,
            provoked: 0,
            indicators: 0,
        }
    }

    const fn has_room_for_provoked(&self, in_all: usize) -> bool {
        self.provoked < MAX_PROVOKED && in_all < MAX_PROVOKED_IN_ALL
    }
}

/// Turns the messages of followed systems into their activity.
pub(crate) struct Reader {
    systems: BTreeMap<IpAddr, Followed>,
    networks: Vec<IpNet>,
    members: usize,
    registers: Waiting<Request>,
    /// INVITEs to a system that open a call, each with whether it has credentials.
    invites: Waiting<bool>,
    numbers: Numbers,
    own_requests: Waiting<OwnRequest>,
    probes: Waiting<Probe>,
    visitors: Visitors,
    /// The slots that are in use in the reports of all systems.
    facts: usize,
    provoked: usize,
    indicators: usize,
    peers: usize,
    segments: usize,
}

impl Reader {
    pub(crate) fn new(followed: &[IpNet], key: Key) -> Self {
        let mut reader = Self {
            systems: BTreeMap::new(),
            networks: Vec::new(),
            members: 0,
            registers: Table::new(MAX_WAITING, key),
            invites: Table::new(MAX_WAITING, key),
            numbers: Numbers::new(key),
            own_requests: Table::new(MAX_WAITING, key),
            probes: Table::new(MAX_WAITING, key),
            visitors: Visitors::new(key),
            facts: 0,
            provoked: 0,
            indicators: 0,
            peers: 0,
            segments: 0,
        };
        reader.set_followed(followed);
        reader
    }

    /// Replaces the systems that are followed, and keeps what is known of those that stay.
    pub(crate) fn set_followed(&mut self, followed: &[IpNet]) {
        let (singles, networks): (Vec<IpNet>, Vec<IpNet>) = followed
            .iter()
            .partition(|network| network.prefix_len() == network.max_prefix_len());
        let mut old_systems = std::mem::take(&mut self.systems);
        for address in singles.iter().map(IpNet::addr) {
            let existing_or_new = || {
                old_systems
                    .remove(&address)
                    .unwrap_or(Followed::new(address, false))
            };
            self.systems
                .entry(address)
                .or_insert_with(existing_or_new)
                .is_network_member = false;
        }
        old_systems.retain(|address, system| {
            system.is_network_member && networks.iter().any(|network| network.contains(address))
        });
        self.members = old_systems.len();
        self.networks = networks;
        self.systems.append(&mut old_systems);
    }

    #[inline(always)]
    pub(crate) fn is_on(&self) -> bool {
        !self.systems.is_empty() || !self.networks.is_empty()
    }

    pub(crate) fn follows(&self, address: IpAddr) -> bool {
        self.systems.contains_key(&address)
            || self
                .networks
                .iter()
                .any(|network| network.contains(&address))
    }

    /// Whether a user is a telephone number that the system has taken calls to, or has shown to a
    /// carrier as its own.
    pub(crate) fn is_own_number(&self, system: IpAddr, user: &[u8]) -> bool {
        numbers::is_number(user) && self.numbers.has(system, user)
    }

    /// Whether a message has the MAC address of the system that is its source. The system's MAC
    /// address is learnt when it answers a REGISTER from another one: a forger has only the
    /// router's for both.
    pub(crate) fn check_and_learn_sender(&mut self, transit: &MessageInTransit<'_, '_>) -> bool {
        let message = transit.message;
        let address = transit.from.ip();
        if self.has_mac_address(address, transit.sender) {
            return true;
        }
        let is_answer = message.status().is_some()
            && method_of(message) == b"REGISTER"
            && (self.registers.get(&(address, ids::transaction(message)))).is_some_and(|request| {
                request.source.ip() == transit.to.ip() && request.sender_mac != transit.sender
            });
        if is_answer && let Some(system) = self.entry_or_insert(address) {
            system.sender = transit.sender;
        }
        is_answer
    }

    fn entry_or_insert(&mut self, address: IpAddr) -> Option<&mut Followed> {
        if self.members < MAX_MEMBERS && !self.systems.contains_key(&address) {
            self.members += 1;
            self.systems.insert(address, Followed::new(address, true));
        }
        self.systems.get_mut(&address)
    }

    /// Reads a message that a followed system has sent.
    pub(crate) fn on_sent(
        &mut self,
        transit: &MessageInTransit<'_, '_>,
        is_from_sip_port: bool,
        is_known_source: impl Fn() -> bool,
    ) {
        let Some(Followed { activity, .. }) = self.entry_or_insert(transit.from.ip()) else {
            return;
        };
        activity.has_sent = true;
        activity.has_reported |= transit.origin == MessageSource::ReportedConnection;
        match transit.message.start {
            StartLine::Request { method, uri, .. } => self.on_own_request(transit, method, uri),
            StartLine::Response { status, .. } => {
                // The host's health checks use UDP, so a UDP port is the most useful one to report.
                if is_from_sip_port
                    && (transit.origin == MessageSource::Datagram || activity.served_on.is_none())
                {
                    activity.served_on = Some(transit.from.port());
                }
                if let Some(peer) =
                    self.peer_entry(transit.from.ip(), transit.to.ip(), &is_known_source)
                {
                    peer.requesters.clear();
                    peer.has_response = true;
                }
                self.on_own_response(transit, status, is_known_source);
            }
        }
    }

    /// Reads a message to a followed system.
    pub(crate) fn on_received(
        &mut self,
        transit: &MessageInTransit<'_, '_>,
        is_known_source: impl Fn() -> bool,
    ) {
        let message = transit.message;
        let system = transit.to.ip();
        let method = match message.start {
            StartLine::Request { method, .. } => method,
            StartLine::Response { status, .. } => return self.on_peer_response(transit, status),
        };
        if method == b"REGISTER"
            && let Some(request) = Request::of(message, transit.from, transit.sender)
        {
            let key = (system, ids::transaction(message));
            // A second capture of the same packet may have another MAC address.
            if self.registers.get(&key).is_none() {
                self.registers.insert(key, request);
            }
        } else if method == b"INVITE" && !is_in_dialog(message) {
            self.invites.insert(
                (system, ids::transaction(message)),
                message.has_credentials(),
            );
            if message.has_credentials() {
                self.note_credentials(transit, is_known_source());
            }
        }
        if method != b"ACK" {
            self.note_requester(transit, is_known_source);
        }
    }

    fn on_own_request(&mut self, transit: &MessageInTransit<'_, '_>, method: &[u8], uri: &[u8]) {
        let message = transit.message;
        let system = transit.from.ip();
        if !is_in_dialog(message) {
            self.note_probe(transit, method, uri);
        }
        let own_request = match method {
            // A proxy passes on an unknown source's BYE, too.
            b"BYE" => {
                return self.push_fact(
                    system,
                    Fact::Call(ids::dialog(message), CallStep::Ended),
                    is_relayed(message),
                );
            }
            b"INVITE" if !is_in_dialog(message) => OwnRequest::Call,
            b"INVITE" | b"UPDATE" => OwnRequest::InDialog,
            b"REGISTER" if !is_relayed(message) => {
                let (Some(requested), Some(to)) = (RequestedBinding::of(message), message.to())
                else {
                    return;
                };
                OwnRequest::Register(ids::of(&[Uri::read(uri).host, to.user()]), requested)
            }
            _ => return,
        };
        let key = (system, ids::transaction(message));
        // A system that repeats an answered REGISTER has not got the answer, so the next one
        // counts.
        if self.own_requests.get(&key).is_some_and(|known| {
            !matches!(
                (known, own_request),
                (OwnRequest::Answered, OwnRequest::Register(..))
            )
        }) {
            return;
        }
        self.own_requests.insert(key, own_request);
        if let OwnRequest::Register(trunk, requested) = own_request {
            let asked = || TrunkStep::Asked {
                registrar: bindings::truncated_name(Uri::read(uri).host),
                account: bindings::truncated_name(
                    message.to().map(|to| to.user()).unwrap_or_default(),
                ),
            };
            let step = if requested.is_removal() {
                TrunkStep::Withdrawn
            } else {
                asked()
            };
            self.push_fact(system, Fact::Trunk(trunk, step), false);
        }
    }

    fn on_own_response(
        &mut self,
        transit: &MessageInTransit<'_, '_>,
        status: u16,
        is_known_source: impl Fn() -> bool,
    ) {
        let message = transit.message;
        let system = transit.from.ip();
        let key = || (system, ids::transaction(message));
        let method = method_of(message);
        let opening = match (status, method) {
            (180..=189, b"INVITE") => self.invites.get(&key()).copied(),
            (200.., b"INVITE") => self.invites.remove(&key()),
            _ => None,
        };
        if let Some(has_credentials) = opening {
            if status < 300
                && !has_credentials
                && let Some(to) = message.to()
            {
                self.numbers.called(system, to.user());
            }
            self.note_incoming_call(transit, status, is_known_source());
        }
        let opens_call = opening.is_some();
        let (step, is_provoked) = match (status, method) {
            (200..=299, b"REGISTER") => {
                let is_connected = matches!(
                    transit.origin,
                    MessageSource::Connection | MessageSource::ReportedConnection
                );
                let port = is_connected.then_some(transit.from.port());
                let accepted = self
                    .registers
                    .remove(&key())
                    .and_then(|request| request.registration_from(message, port));
                if let Some(registration) = accepted {
                    self.push_fact(system, Fact::Registration(Box::new(registration)), false);
                }
                return;
            }
            (300.., b"REGISTER") => {
                if let Some(request) = self.registers.remove(&key()) {
                    self.note_not_registered(transit, &request, status, is_known_source);
                }
                return;
            }
            (401 | 407, b"INVITE") => return,
            (180..=189, b"INVITE") if opens_call => (CallStep::Ringing, false),
            (200..=299, b"INVITE") if opens_call => (
                CallStep::Answered {
                    timer: message.session_expires(),
                },
                false,
            ),
            (200..=299, b"INVITE") => (
                CallStep::Accepted {
                    timer: message.session_expires(),
                },
                false,
            ),
            (200..=299, b"UPDATE") => (
                CallStep::Refreshed {
                    timer: message.session_expires(),
                },
                false,
            ),
            (200..=299, b"BYE") => (CallStep::Ended, false),
            (481, b"BYE" | b"INVITE" | b"UPDATE") => (CallStep::Ended, true),
            (300.., b"INVITE") => {
                let is_known_source = is_known_source();
                (
                    CallStep::Refused {
                        status,
                        is_known: opens_call && is_known_source,
                    },
                    !is_known_source,
                )
            }
            _ => return,
        };
        self.push_fact(system, Fact::Call(ids::dialog(message), step), is_provoked);
    }

    /// Handles a peer's response. It counts only if it repeats the branch of the system's request,
    /// which no third party knows.
    fn on_peer_response(&mut self, transit: &MessageInTransit<'_, '_>, status: u16) {
        let message = transit.message;
        let system = transit.to.ip();
        self.note_reply(transit, status);
        if status < 200 || !matches!(method_of(message), b"REGISTER" | b"INVITE" | b"UPDATE") {
            return;
        }
        let Some(own_request) = self
            .own_requests
            .get_mut(&(system, ids::transaction(message)))
        else {
            return;
        };
        let call = |step| Fact::Call(ids::dialog(message), step);
        let fact = match (std::mem::replace(own_request, OwnRequest::Answered), status) {
            (OwnRequest::Register(_, requested), _) if requested.is_removal() => return,
            (OwnRequest::Register(trunk, requested), 200..=299) => Fact::Trunk(
                trunk,
                TrunkStep::Accepted {
                    seconds: requested.granted_contact(message, transit.to).1,
                },
            ),
            (OwnRequest::Register(trunk, _), _) => {
                Fact::Trunk(trunk, TrunkStep::Refused { status })
            }
            (OwnRequest::Call, 200..=299) => call(CallStep::Connected {
                timer: message.session_expires(),
            }),
            (OwnRequest::InDialog, 200..=299) => call(CallStep::Refreshed {
                timer: message.session_expires(),
            }),
            (OwnRequest::InDialog, 408 | 481) => call(CallStep::Ended),
            (OwnRequest::Call | OwnRequest::InDialog | OwnRequest::Answered, _) => return,
        };
        self.push_fact(system, fact, false);
    }

    fn push_fact(&mut self, address: IpAddr, fact: Fact, is_provoked: bool) {
        let Some(system) = self.systems.get_mut(&address) else {
            return;
        };
        if is_provoked {
            if system.has_room_for_provoked(self.provoked) {
                system.provoked += 1;
                self.provoked += 1;
                system.activity.facts.push(fact);
            }
        } else if system.facts < MAX_FACTS && self.facts < MAX_FACTS_IN_ALL {
            system.facts += 1;
            self.facts += 1;
            system.activity.facts.push(fact);
        } else {
            system.activity.has_lost = true;
        }
    }

    /// The activity since the last call.
    pub(crate) fn drain(&mut self) -> Vec<Activity> {
        if self.members >= MAX_MEMBERS {
            self.systems.retain(|_, system| {
                !system.is_network_member
                    || system.activity != Activity::new(system.activity.system)
            });
            self.members = self
                .systems
                .values()
                .filter(|system| system.is_network_member)
                .count();
        }
        self.facts = 0;
        self.provoked = 0;
        self.indicators = 0;
        self.peers = 0;
        self.segments = 0;
        let taken = self.systems.iter_mut().filter_map(|(address, system)| {
            system.facts = 0;
            system.provoked = 0;
            system.indicators = 0;
            let idle = Activity::new(*address);
            (system.activity != idle).then(|| std::mem::replace(&mut system.activity, idle))
        });
        taken.collect()
    }
}

fn method_of<'b>(response: &Message<'b>) -> &'b [u8] {
    response.cseq().map_or(&[], |cseq| cseq.method)
}

fn is_in_dialog(request: &Message<'_>) -> bool {
    request.to().is_some_and(|to| to.tag().is_some())
}

/// Whether a request names more than one hop.
pub(crate) fn is_relayed(message: &Message<'_>) -> bool {
    let hops = message
        .headers()
        .filter(|header| HeaderName::read(header.name) == HeaderName::Via);
    hops.flat_map(|header| header.value.split(|byte| *byte == b','))
        .nth(1)
        .is_some()
}
