//! A host whose sensor sees the messages that a test sends.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use log_format::ids::ServerId;
use log_format::outcomes::{Outcomes, Part};
use sensors::service::{Arrival, Summary, TrackedServer, Tracker, TrunkState};
use sensors::{LocalNetworks, Policy};
use sip::builder::{Request, Response};

use crate::connections::{ACK, SYN, tcp_packet};
use crate::wire::{Ends, PBX, Wire};

/// A caller's address and user number.
pub(super) type Caller = (SocketAddrV4, u16);

pub(super) const SYSTEM: [IpAddr; 1] = [IpAddr::V4(*PBX.ip())];
pub(super) const TLS: SocketAddrV4 = SocketAddrV4::new(*PBX.ip(), 5061);
pub(super) const CARRIER: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(192, 0, 2, 9), 5060);

/// A request with its sender and receiver.
pub(super) struct Sent {
    pub(super) bytes: Vec<u8>,
    pub(super) from: SocketAddrV4,
    pub(super) to: SocketAddrV4,
}

/// A host with one sensor and one server.
pub(super) struct Host {
    pub(super) wire: Wire,
    pub(super) tracker: Tracker,
    pub(super) messages: u64,
    has_two_sensors: bool,
    /// The next sequence number in each direction.
    connections: BTreeMap<(SocketAddrV4, SocketAddrV4), u32>,
}

pub(super) fn desk_address(number: u16) -> SocketAddrV4 {
    SocketAddrV4::new(
        Ipv4Addr::new(203, 0, 113, 1 + (number % 3) as u8),
        10_000 + number,
    )
}

pub(super) fn contact(number: u16) -> String {
    format!("<sip:{number}@{}>", desk_address(number))
}

impl Host {
    /// The server has just been created.
    pub(super) fn new() -> Self {
        let local_networks = LocalNetworks {
            addresses: SYSTEM.to_vec(),
            networks: vec!["198.51.100.0/24".parse().unwrap()],
        };
        let wire = Wire::new(Policy {
            followed: vec![SYSTEM[0].into()],
            local_networks,
            ..Policy::default()
        });
        let mut host = Self {
            tracker: Tracker::new(wire.now),
            wire,
            messages: 0,
            has_two_sensors: false,
            connections: BTreeMap::new(),
        };
        host.place_server(1, true);
        host
    }

    pub(super) fn place_server(&mut self, id: u8, is_new: bool) {
        let created_here = is_new.then_some(self.wire.now);
        let server = TrackedServer {
            id: ServerId::new([id; 16]),
            customer: "acme".to_owned(),
            addresses: SYSTEM.to_vec(),
            created_here,
        };
        self.tracker.set_followed(&[server], &[], self.wire.now);
    }

    pub(super) fn summary(&mut self) -> Summary {
        let activities = self.wire.engine.drain_activity();
        if self.has_two_sensors {
            self.tracker.ingest(activities.clone(), self.wire.now);
        }
        self.tracker.ingest(activities, self.wire.now);
        self.tracker
            .note_coverage(&self.wire.engine.drain_coverage(), self.wire.now);
        self.tracker.summary(&SYSTEM, self.wire.now)
    }

    pub(super) fn summary_after(&mut self, seconds: u64) -> Summary {
        self.summary();
        for step in (0..seconds).step_by(60) {
            self.wire.wait(Duration::from_secs(60.min(seconds - step)));
            self.summary();
        }
        self.summary()
    }

    pub(super) fn restart_palisade(&mut self, seconds: u64) {
        self.summary();
        let saved = self.tracker.save().unwrap();
        self.wire.wait(Duration::from_secs(seconds));
        self.tracker = Tracker::restore(&saved, self.wire.now).unwrap();
        self.place_server(1, false);
    }

    /// Sends a request with these headers, and the usual ones for those that are missing.
    pub(super) fn send_request(
        &mut self,
        ends: Ends,
        method: &str,
        headers: &[(&str, &str)],
    ) -> Sent {
        self.send_request_to_uri(&format!("sip:{}", ends.1.ip()), ends, method, headers)
    }

    fn send_request_to_uri(
        &mut self,
        uri: &str,
        ends: Ends,
        method: &str,
        headers: &[(&str, &str)],
    ) -> Sent {
        let (from, to) = ends;
        let fresh = self.wire.fresh_number();
        let default_headers = [
            ("Via", format!("SIP/2.0/UDP {from};branch=z9hG4bK{fresh}")),
            ("From", "<sip:0@pbx>;tag=caller".to_owned()),
            ("To", "<sip:0@pbx>".to_owned()),
            ("Call-ID", format!("id{fresh}")),
            ("CSeq", format!("1 {method}")),
            ("Max-Forwards", "70".to_owned()),
        ];
        let default_headers = default_headers
            .iter()
            .filter(|(name, _)| headers.iter().all(|(given, _)| given != name));
        let all = default_headers
            .map(|(name, value)| (*name, value.as_str()))
            .chain(headers.iter().copied());
        let request = Request::new(method, uri);
        let bytes = all
            .fold(request, |request, (name, value)| {
                request.header(name, value)
            })
            .build();
        self.send(ends, &bytes);
        Sent { bytes, from, to }
    }

    pub(super) fn answer(&mut self, sent: &Sent, status: u16, headers: &[(&str, &str)]) {
        let response = Response::to(&sip::parse(&sent.bytes).unwrap(), status, "So");
        let response = headers.iter().fold(response, |response, (name, value)| {
            response.header(name, value)
        });
        self.send((sent.to, sent.from), &response.build());
    }

    pub(super) fn ask_to_register(&mut self, number: u16, seconds: u32) -> Sent {
        let record = format!("<sip:{number}@pbx>");
        let seconds = seconds.to_string();
        let from = format!("{record};tag=t");
        let contact = contact(number);
        let headers = [
            ("From", &*from),
            ("To", &record),
            ("Contact", &contact),
            ("Expires", &seconds),
            ("User-Agent", "Desk 1"),
        ];
        self.send_request((desk_address(number), PBX), "REGISTER", &headers)
    }

    pub(super) fn register(&mut self, number: u16, seconds: u32) {
        let sent = self.ask_to_register(number, seconds);
        self.answer(
            &sent,
            200,
            &[("Contact", &format!("{};expires={seconds}", contact(number)))],
        );
    }

    pub(super) fn invite(&mut self, ends: Ends, call: &str) -> Sent {
        self.send_request(ends, "INVITE", &[("Call-ID", call)])
    }

    pub(super) fn call(&mut self, call: &str, headers: &[(&str, &str)]) -> Sent {
        let sent = self.invite((desk_address(0), PBX), call);
        self.answer(&sent, 200, headers);
        sent
    }

    /// A request in a call of a phone, from the system or to it.
    pub(super) fn in_call(&mut self, call: &str, method: &str, is_from_system: bool) -> Sent {
        let caller = "<sip:0@pbx>;tag=caller";
        let callee = "<sip:0@pbx>;tag=callee";
        if is_from_system {
            self.send_request(
                (PBX, desk_address(0)),
                method,
                &[("Call-ID", call), ("From", callee), ("To", caller)],
            )
        } else {
            self.send_request(
                (desk_address(0), PBX),
                method,
                &[("Call-ID", call), ("From", caller), ("To", callee)],
            )
        }
    }

    pub(super) fn register_trunk(&mut self, statuses: &[u16]) {
        for status in statuses {
            let sent = self.send_register_to_carrier(&[]);
            self.answer(&sent, *status, &[("Contact", "<sip:s@pbx>;expires=600")]);
        }
    }

    pub(super) fn send_register_to_carrier(&mut self, headers: &[(&str, &str)]) -> Sent {
        self.send_request(
            (PBX, CARRIER),
            "REGISTER",
            &[&[("Contact", "<sip:s@pbx>")], headers].concat(),
        )
    }

    pub(super) fn trunks_after(&mut self, seconds: u64) -> Vec<TrunkState> {
        self.summary_after(seconds)
            .trunks
            .iter()
            .map(|trunk| trunk.state)
            .collect()
    }
}

/// A phone with its own account.
#[derive(Clone, Copy)]
pub(super) struct Device {
    pub(super) user: u16,
    pub(super) at: SocketAddrV4,
    pub(super) agent: &'static str,
}

/// The phones of the office with this number.
pub(super) fn office<const PHONES: usize>(number: u8) -> [Device; PHONES] {
    std::array::from_fn(|index| {
        let user = 100 * u16::from(number) + index as u16;
        Device {
            user,
            at: SocketAddrV4::new(Ipv4Addr::new(203, 0, 113, number), 10_000 + user),
            agent: "Desk 1",
        }
    })
}

pub(super) const CREDENTIALS: (&str, &str) = (
    "Authorization",
    r#"Digest username="a", realm="pbx", nonce="n", uri="sip:pbx", response="0""#,
);

impl Host {
    /// Two sensors report everything.
    pub(super) fn with_two_sensors() -> Self {
        Self {
            has_two_sensors: true,
            ..Self::new()
        }
    }

    pub(super) fn outcomes_after(&mut self, seconds: u64) -> Outcomes {
        self.summary_after(seconds).outcomes
    }

    pub(super) fn dismiss(&mut self, part: Part) {
        self.summary();
        self.tracker.dismiss(&SYSTEM, part, self.wire.now);
    }

    /// The host to which the server moves, after this time. It has not imported the bytes yet.
    pub(super) fn successor(&mut self, seconds: u64) -> (Self, Vec<u8>) {
        self.summary();
        let mut next = Self::new();
        next.wire.now = self.wire.now.after(Duration::from_secs(seconds));
        next.tracker = Tracker::new(next.wire.now);
        next.place_server(1, false);
        (next, self.tracker.export(&SYSTEM).unwrap())
    }

    pub(super) fn import(&mut self, bytes: &[u8]) {
        self.summary();
        self.tracker
            .import(ServerId::new([1; 16]), Arrival::Cold, bytes, self.wire.now);
    }

    pub(super) fn move_to_new_host(&mut self, seconds: u64) -> Self {
        let (mut next, bytes) = self.successor(seconds);
        next.import(&bytes);
        next
    }

    /// A REGISTER without a response.
    pub(super) fn send_register(
        &mut self,
        phone: Device,
        seconds: u32,
        extra_headers: &[(&str, &str)],
    ) -> Sent {
        let record = format!("<sip:{}@pbx>", phone.user);
        let from = format!("{record};tag=t");
        let contact = format!("<sip:{}@{}>", phone.user, phone.at);
        let seconds = seconds.to_string();
        let headers = [
            ("From", &*from),
            ("To", &record),
            ("Contact", &contact),
            ("Expires", &seconds),
            ("User-Agent", phone.agent),
        ];
        self.send_request(
            (phone.at, PBX),
            "REGISTER",
            &[&headers, extra_headers].concat(),
        )
    }

    pub(super) fn register_phones(&mut self, phones: &[Device], seconds: u32) {
        for phone in phones {
            let sent = self.send_register(*phone, seconds, &[CREDENTIALS]);
            self.answer(&sent, 200, &[]);
        }
    }

    pub(super) fn refuse_registrations(&mut self, phones: &[Device], status: u16) {
        for phone in phones {
            let sent = self.send_register(*phone, 600, &[CREDENTIALS]);
            self.answer(&sent, status, &[]);
        }
    }

    /// A call to the system, and its response.
    pub(super) fn dial(&mut self, calling: Caller, callee: u32, status: u16) -> Sent {
        let (source, caller) = calling;
        let from = format!("<sip:{caller}@pbx>;tag=t");
        let to = format!("<sip:{callee}@pbx>");
        let sent = self.send_request((source, PBX), "INVITE", &[("From", &from), ("To", &to)]);
        self.answer(&sent, status, &[]);
        sent
    }

    /// A request of the system for this user.
    pub(super) fn send_from_system(
        &mut self,
        to: SocketAddrV4,
        method: &str,
        user: u32,
        extra_headers: &[(&str, &str)],
    ) -> Sent {
        self.send_request_to_uri(
            &format!("sip:{user}@{}", to.ip()),
            (PBX, to),
            method,
            extra_headers,
        )
    }

    /// A call of the system to its carrier, and the response.
    pub(super) fn dial_out(&mut self, number: u32, status: u16) {
        let sent = self.send_from_system(CARRIER, "INVITE", 1_632_960_000 + number, &[CREDENTIALS]);
        self.answer(&sent, status, &[]);
    }

    /// The system sends OPTIONS to these phones, and they answer.
    pub(super) fn check_phones(&mut self, phones: &[Device]) {
        for phone in phones {
            let sent = self.send_from_system(phone.at, "OPTIONS", phone.user.into(), &[]);
            self.answer(&sent, 200, &[]);
        }
    }

    /// The system sends OPTIONS to these phones twice without an answer, and twelve seconds pass.
    pub(super) fn check_unanswered(&mut self, phones: &[Device]) -> Summary {
        let ask =
            |phone: &Device| self.send_from_system(phone.at, "OPTIONS", phone.user.into(), &[]);
        let sent = Vec::from_iter(phones.iter().map(ask));
        self.summary_after(2);
        for sent in sent.iter() {
            self.retransmit(sent);
        }
        self.summary_after(10)
    }

    pub(super) fn retransmit(&mut self, sent: &Sent) {
        self.send((sent.from, sent.to), &sent.bytes);
    }

    pub(super) fn send(&mut self, ends: Ends, bytes: &[u8]) {
        self.messages += 1;
        if self.connections.contains_key(&ends) {
            self.segment(ends, ACK, bytes);
        } else {
            self.wire.send(ends.0, ends.1, bytes);
        }
    }

    /// Opens a connection, over which all messages between its ends go from now on.
    pub(super) fn connect(&mut self, client: SocketAddrV4, server: SocketAddrV4) {
        self.connections
            .extend([((client, server), 100), ((server, client), 900)]);
        self.segment((client, server), SYN, b"");
        self.segment((server, client), SYN | ACK, b"");
        self.segment((client, server), ACK, b"");
    }

    /// The sequence number and the acknowledgement of the next segment.
    pub(super) fn sequence_numbers(&self, from: SocketAddrV4, to: SocketAddrV4) -> (u32, u32) {
        let next = |ends| self.connections.get(&ends).copied().unwrap_or(0);
        (next((from, to)), next((to, from)))
    }

    pub(super) fn segment(&mut self, ends: Ends, flags: u8, payload: &[u8]) {
        let (from, to) = ends;
        let end = |end: SocketAddrV4| (end.ip().octets(), end.port());
        let numbers = self.sequence_numbers(from, to);
        self.wire
            .frame(&tcp_packet((end(from), end(to)), numbers, flags, payload));
        let length = payload.len() as u32 + u32::from(flags & SYN != 0);
        self.connections
            .entry(ends)
            .and_modify(|next| *next += length);
    }

    /// A client opens a TLS session, and sends data.
    pub(super) fn visit(&mut self, client: SocketAddrV4) {
        self.connect(client, TLS);
        self.segment(
            (client, TLS),
            ACK,
            &[&[0x16, 3, 1, 0, 80, 1][..], &[7; 79]].concat(),
        );
        self.send_record(client, 100);
        self.send_record(client, 100);
    }

    pub(super) fn send_record(&mut self, client: SocketAddrV4, length: u8) {
        self.segment(
            (client, TLS),
            ACK,
            &[vec![0x17, 3, 3, 0, length], vec![7; length.into()]].concat(),
        );
    }
}
