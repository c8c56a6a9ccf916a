//! Conversations with a system that answers as Asterisk's PJSIP does: 401 to all that it does not
//! accept, with the request's branch as its tag.

use std::net::SocketAddrV4;
use std::time::Duration;

use log_format::event::{Sanction, Scope};
use sensors::Policy;

use crate::wire::{PBX, Wire};

/// The source under test.
pub(crate) const TESTED_SOURCE: [u8; 4] = [203, 0, 113, 44];

/// Something that happens on a wire.
pub(crate) type Scenario = fn(&mut Wire);

/// A request, to be changed field by field.
#[derive(Clone)]
pub(crate) struct RequestSpec {
    pub(crate) from: SocketAddrV4,
    pub(crate) to: SocketAddrV4,
    pub(crate) method: &'static str,
    pub(crate) user: String,
    /// The called user; if empty, the request's own user.
    pub(crate) called: String,
    pub(crate) host: &'static str,
    /// Further parameters of the Via.
    pub(crate) via: &'static str,
    /// The realm of the response.
    pub(crate) realm: &'static str,
    pub(crate) headers: Vec<String>,
}

/// A wire on which five customers have registered.
pub(crate) fn wire_with_customers() -> Wire {
    let mut wire = Wire::new(Policy::default());
    register_customers(&mut wire, PBX);
    wire
}

pub(crate) fn register_customers(wire: &mut Wire, system: SocketAddrV4) {
    for last in 1..=5 {
        let from = SocketAddrV4::new([192, 0, 2, last].into(), 6_000);
        RequestSpec {
            from,
            to: system,
            ..request_spec("REGISTER", 0, last)
        }
        .authenticate(wire, 200);
    }
}

/// A request from a port of [`TESTED_SOURCE`] about its own user.
pub(crate) fn request_spec(method: &'static str, port: u16, user: impl ToString) -> RequestSpec {
    let from = SocketAddrV4::new(TESTED_SOURCE.into(), port);
    let user = user.to_string();
    let called = String::new();
    let headers = Vec::new();
    RequestSpec {
        from,
        to: PBX,
        method,
        user,
        called,
        host: "pbx.example.net",
        via: "",
        realm: "pbx",
        headers,
    }
}

impl RequestSpec {
    /// This request with credentials.
    pub(crate) fn with_credentials(
        mut self,
        wire: &mut Wire,
        realm: &str,
        nonce: &str,
        count: u32,
    ) -> Self {
        let user = &self.user;
        let response = wire.fresh_number();
        self.headers.push(format!(
            "Authorization: Digest username=\"{user}\", realm=\"{realm}\", nonce=\"{nonce}\", \
             response=\"{response:032x}\", nc={count:08x}"
        ));
        self
    }

    pub(crate) fn message_bytes(
        &self,
        first_line: &str,
        number: u64,
        tag: &str,
        extra_headers: &[String],
    ) -> Vec<u8> {
        let Self {
            from,
            method,
            user,
            host,
            via,
            ..
        } = self;
        let called = if self.called.is_empty() {
            user
        } else {
            &self.called
        };
        let method = if first_line.starts_with("ACK") {
            "ACK"
        } else {
            method
        };
        let extra_headers: String = extra_headers
            .iter()
            .flat_map(|line| [line, "\r\n"])
            .collect();
        format!(
            "{first_line}\r\nVia: SIP/2.0/UDP {from};branch=z9hG4bK{number:06}{via}\r\n\
             From: <sip:{user}@{host}>;tag=f\r\nTo: <sip:{called}@{host}>{tag}\r\n\
             Call-ID: c{number}\r\nCSeq: 1 {method}\r\n{extra_headers}\r\n"
        )
        .into_bytes()
    }

    /// Sends the request with the branch of this number.
    pub(crate) fn send_request(&self, wire: &mut Wire, number: u64) {
        let first_line = format!("{} sip:{}@{} SIP/2.0", self.method, self.called, self.host);
        wire.send(
            self.from,
            self.to,
            &self.message_bytes(&first_line, number, "", &self.headers),
        );
        wire.wait(Duration::from_millis(2));
    }

    /// Sends the response, and the ACK of a call. Returns the nonce.
    pub(crate) fn respond(&self, wire: &mut Wire, number: u64, status: u16) -> String {
        let nonce = format!(
            "{:016x}",
            wire.fresh_number().wrapping_mul(0x9e37_79b9_7f4a_7c15)
        );
        let challenge = [format!(
            "WWW-Authenticate: Digest realm=\"{}\",nonce=\"{nonce}\"",
            self.realm
        )];
        let (tag, extra_headers) = match status {
            401 => (format!(";tag=z9hG4bK{number:06}"), &challenge[..]),
            _ => (format!(";tag={nonce}"), &[][..]),
        };
        wire.send(
            self.to,
            self.from,
            &self.message_bytes(
                &format!("SIP/2.0 {status} Response"),
                number,
                &tag,
                extra_headers,
            ),
        );
        if self.method == "INVITE" {
            wire.send(
                self.from,
                self.to,
                &self.message_bytes("ACK sip:pbx.example.net SIP/2.0", number, &tag, &[]),
            );
        }
        wire.wait(Duration::from_millis(2));
        nonce
    }

    /// The request and its response. Returns the nonce.
    pub(crate) fn exchange(&self, wire: &mut Wire, status: u16) -> String {
        let number = wire.fresh_number();
        self.send_request(wire, number);
        self.respond(wire, number, status)
    }

    /// The request with credentials for the challenge that it gets without them.
    pub(crate) fn answering_challenge(&self, wire: &mut Wire) -> Self {
        let nonce = self.exchange(wire, 401);
        self.clone().with_credentials(wire, self.realm, &nonce, 1)
    }

    /// A challenge, credentials, and this response.
    pub(crate) fn authenticate(&self, wire: &mut Wire, status: u16) {
        self.answering_challenge(wire).exchange(wire, status);
    }
}

/// What is dropped of [`TESTED_SOURCE`].
pub(crate) fn drops_of_source(wire: &Wire) -> Vec<(Scope, Sanction)> {
    let of_source = wire
        .verdicts
        .iter()
        .map(|verdict| &verdict.observed)
        .filter(|observed| observed.source == std::net::IpAddr::from(TESTED_SOURCE));
    of_source
        .filter(|observed| Sanction::SoftBlock <= observed.sanction)
        .map(|observed| (observed.scope, observed.sanction))
        .collect()
}
