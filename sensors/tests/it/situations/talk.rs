//! Building blocks of the situations: phones, systems and calls.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use log_format::event::Sanction;
use sensors::Verdict;
use sip::builder::Response;

use super::Address;
use crate::catalogue::{initial_request, request};
use crate::wire::{PASSWORD, PBX, Phone, Wire, challenged, phone};

/// Sender and receiver.
pub(super) type Way = (SocketAddrV4, SocketAddrV4);

/// The SIP port of an address.
pub(super) const fn sip_at([a, b, c, d]: Address) -> SocketAddrV4 {
    SocketAddrV4::new(Ipv4Addr::new(a, b, c, d), 5060)
}

/// Consecutive addresses.
pub(super) const fn consecutive_addresses<const N: usize>(from: Address) -> [Address; N] {
    let mut addresses = [from; N];
    let mut index = 1;
    while index < N {
        addresses[index][3] = addresses[index - 1][3] + 1;
        index += 1;
    }
    addresses
}

/// Phones behind one address, each with its own port.
pub(super) fn office(address: Address, port: u16, user: u16, count: u16) -> Vec<Phone> {
    (0..count)
        .map(|number| phone(address, port + number, &(user + number).to_string()))
        .collect()
}

/// Lets time pass, with the engine's regular work once a second.
pub(super) fn rest(wire: &mut Wire, seconds: u64) {
    for _ in 0..seconds {
        wire.idle(Duration::from_secs(1));
    }
}

/// The response of a telephone system.
pub(super) fn answer(request: &[u8], status: u16) -> Vec<u8> {
    let reason = match status {
        100 => "Trying",
        180 => "Ringing",
        183 => "Session Progress",
        200 => "OK",
        202 => "Accepted",
        403 => "Forbidden",
        404 => "Not Found",
        407 => return proxy_challenge(request, "next"),
        480 => "Temporarily Unavailable",
        486 => "Busy Here",
        _ => panic!("no reason for {status}"),
    };
    Response::to(&sip::parse(request).unwrap(), status, reason).build()
}

/// The challenge of a telephone system to a call without credentials.
pub(super) fn proxy_challenge(request: &[u8], nonce: &str) -> Vec<u8> {
    let value = format!("Digest realm=\"pbx.example.net\", nonce=\"{nonce}\", qop=\"auth\"");
    Response::to(
        &sip::parse(request).unwrap(),
        407,
        "Proxy Authentication Required",
    )
    .header("Proxy-Authenticate", value)
    .build()
}

/// A request and its response.
pub(super) fn ask(wire: &mut Wire, ends: Way, request: &[u8], answer: &[u8]) {
    let (from, to) = ends;
    wire.send(from, to, request);
    wire.wait(Duration::from_millis(15));
    wire.send(to, from, answer);
    wire.wait(Duration::from_millis(15));
}

/// An OPTIONS request, as from monitoring or another telephone system.
pub(super) fn options(wire: &mut Wire, ends: Way, user: &str, status: u16) {
    let options = initial_request("OPTIONS", ends.0, (ends.1, user), wire.fresh_number());
    ask(wire, ends, &options, &answer(&options, status));
}

/// A registration at any system: challenged first, then accepted or rejected by the password.
pub(crate) fn register_at(wire: &mut Wire, phone: &Phone, at: SocketAddrV4, password: &str) {
    let ends = (phone.at, at);
    let nonce = format!("{:08x}", wire.fresh_number().wrapping_mul(0x9e37_79b9));
    let plain = wire.register(phone, None);
    ask(
        wire,
        ends,
        &plain,
        &challenged(&sip::parse(&plain).unwrap(), &nonce, ""),
    );
    let authorization = wire.authorize(phone, password, &nonce);
    let signed = wire.register(phone, Some(&authorization));
    let status = if password == PASSWORD { 200 } else { 403 };
    ask(wire, ends, &signed, &answer(&signed, status));
}

/// Phones register at the telephone system, one after the other.
pub(super) fn register_phones(wire: &mut Wire, phones: &[Phone]) {
    for phone in phones {
        register_at(wire, phone, PBX, PASSWORD);
    }
}

/// A wrong password at the telephone system.
pub(super) fn guess(wire: &mut Wire, from: Address, user: &str) {
    let guess = format!("guess-{}", wire.fresh_number());
    register_at(wire, &phone(from, 5060, user), PBX, &guess);
}

/// The verdicts that drop packets.
pub(super) fn blocks(wire: &Wire) -> impl Iterator<Item = &Verdict> {
    wire.verdicts
        .iter()
        .filter(|verdict| Sanction::SoftBlock <= verdict.observed.sanction)
}

/// Whether any source was blocked.
pub(crate) fn is_blocked(wire: &Wire) -> bool {
    blocks(wire).next().is_some()
}

/// A call in progress.
pub(super) struct Call {
    way: Way,
    user: String,
    number: u64,
    invite: Vec<u8>,
}

impl Call {
    pub(super) fn place(wire: &mut Wire, way: Way, user: &str) -> Self {
        let number = wire.fresh_number();
        let invite = initial_request("INVITE", way.0, (way.1, user), number);
        ask(wire, way, &invite, &answer(&invite, 100));
        Self {
            way,
            user: user.to_owned(),
            number,
            invite,
        }
    }

    /// A call with credentials, after a challenge.
    pub(super) fn place_with_credentials(
        wire: &mut Wire,
        caller: &Phone,
        user: &str,
        password: &str,
    ) -> Self {
        let way = (caller.at, PBX);
        let nonce = format!("call-{}", wire.fresh_number());
        let plain = initial_request("INVITE", way.0, (PBX, user), wire.fresh_number());
        ask(wire, way, &plain, &proxy_challenge(&plain, &nonce));
        let number = wire.fresh_number();
        let invite = request("INVITE", way.0, (PBX, user), number)
            .header("To", format!("<sip:{user}@{}>", PBX.ip()))
            .header(
                "Proxy-Authorization",
                wire.authorize(caller, password, &nonce),
            )
            .build();
        ask(wire, way, &invite, &answer(&invite, 100));
        Self {
            way,
            user: user.to_owned(),
            number,
            invite,
        }
    }

    /// The call rings, or an announcement is played.
    pub(super) fn hear(&self, wire: &mut Wire, status: u16) {
        wire.send(self.way.1, self.way.0, &answer(&self.invite, status));
    }

    /// The call is answered or refused, and the caller acknowledges it.
    pub(super) fn end(&self, wire: &mut Wire, status: u16) {
        let answer = answer(&self.invite, status);
        wire.send(self.way.1, self.way.0, &answer);
        let response = sip::parse(&answer).unwrap();
        let tag = String::from_utf8(response.to().unwrap().tag().unwrap().to_vec()).unwrap();
        let to = format!("<sip:{}@{}>;tag={tag}", self.user, self.way.1.ip());
        let ack = request("ACK", self.way.0, (self.way.1, &self.user), self.number)
            .header("To", to)
            .build();
        wire.wait(Duration::from_millis(20));
        wire.send(self.way.0, self.way.1, &ack);
    }

    /// The caller hangs up before an answer, which the system confirms.
    pub(super) fn cancel(&self, wire: &mut Wire, status: u16) {
        let cancel = initial_request("CANCEL", self.way.0, (self.way.1, &self.user), self.number);
        ask(wire, self.way, &cancel, &answer(&cancel, 200));
        self.end(wire, status);
    }
}

/// A call that is answered or refused after some seconds.
pub(super) fn call(wire: &mut Wire, ends: Way, user: &str, ring_seconds: u64, status: u16) {
    let call = Call::place(wire, ends, user);
    if ring_seconds > 0 {
        call.hear(wire, 180);
        rest(wire, ring_seconds);
    }
    call.end(wire, status);
}
