//! Writes SIP traffic into frames and sends them to an engine.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use log_format::event::AuthFailureDelta;
use log_format::time::Timestamp;
use sensors::hep::{self, Report, Transport};
use sensors::{Duplicates, Engine, Finding, Frame, LinkType, Note, Policy, Verdict};
use sip::builder::{Request, Response};
use sip::digest::{self, Answer};
use sip::{Challenge, Message};

/// The sender and the receiver.
pub(crate) type Ends = (SocketAddrV4, SocketAddrV4);

pub(crate) const PBX: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(198, 51, 100, 10), 5060);
pub(crate) const PASSWORD: &str = "right";

/// A test fixture: an engine with simulated traffic and a simulated clock.
pub(crate) struct Wire {
    pub(crate) engine: Engine,
    pub(crate) now: Timestamp,
    pub(crate) verdicts: Vec<Verdict>,
    pub(crate) notes: Vec<Note>,
    /// Captured bytes of each frame.
    pub(crate) snap_length: usize,
    /// Source addresses with their MAC addresses. If there are any, frames have Ethernet headers.
    pub(crate) nics: Vec<([u8; 4], [u8; 6])>,
    /// The source address of the frames that a port filter marks as forged.
    pub(crate) marked: Option<[u8; 4]>,
    frames: u64,
    identifiers: u64,
}

/// A user agent at an address.
#[derive(Clone)]
pub(crate) struct Phone {
    pub(crate) at: SocketAddrV4,
    pub(crate) user: String,
    pub(crate) agent: &'static str,
}

/// How the registrar responds to credentials.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Registrar {
    /// 200 for the right password, 401 for a wrong one.
    Checks,
    /// 403 for a wrong password.
    Forbids,
    /// 401 with `stale=true`, whatever the password.
    FindsNonceStale,
    /// Never answers.
    IsSilent,
}

impl Wire {
    pub(crate) fn new(policy: Policy) -> Self {
        Self {
            engine: Engine::new(policy, [9; 16]),
            now: Timestamp::from_seconds(1_700_000_000),
            verdicts: Vec::new(),
            notes: Vec::new(),
            snap_length: usize::MAX,
            nics: Vec::new(),
            marked: None,
            frames: 0,
            identifiers: 0,
        }
    }

    pub(crate) fn wait(&mut self, time: Duration) {
        self.now = self.now.after(time);
    }

    pub(crate) fn send(&mut self, from: SocketAddrV4, to: SocketAddrV4, payload: &[u8]) {
        self.frame(&ipv4(from, to, payload));
    }

    /// Puts a packet on the wire.
    pub(crate) fn frame(&mut self, bytes: &[u8]) {
        self.frames += 1;
        let is_from = |source: &[u8; 4]| bytes.get(12..16) == Some(&source[..]);
        let is_marked = self.marked.as_ref().is_some_and(is_from);
        let mac = self
            .nics
            .iter()
            .find(|(source, _)| is_from(source))
            .map_or([4; 6], |(_, mac)| *mac);
        let ethernet =
            (!self.nics.is_empty()).then(|| [&[4; 6][..], &mac, &[8, 0], bytes].concat());
        let bytes = ethernet.as_deref().unwrap_or(bytes);
        let frame = Frame {
            at: self.now,
            link: if ethernet.is_some() {
                LinkType::Ethernet
            } else {
                LinkType::RawIp
            },
            bytes: &bytes[..bytes.len().min(self.snap_length)],
            original_length: u32::try_from(bytes.len()).unwrap(),
            number: self.frames,
        };
        let mut findings = Vec::new();
        if is_marked {
            self.engine.process_marked_frame(&frame, &mut findings);
        } else {
            self.engine.process_frame(&frame, &mut findings);
        }
        self.take(findings);
    }

    fn take(&mut self, findings: Vec<Finding>) {
        for finding in findings {
            match finding {
                Finding::Attack(verdict) => self.verdicts.push(verdict),
                Finding::Note(note) => self.notes.push(note),
            }
        }
    }

    /// Lets time pass in which nothing is sent.
    pub(crate) fn idle(&mut self, time: Duration) {
        self.wait(time);
        let mut findings = Vec::new();
        self.engine.on_idle(self.now, &mut findings);
        self.take(findings);
    }

    /// The failed authentications that are sent to the cluster at this time.
    pub(crate) fn auth_failures(&mut self, now: Timestamp) -> Vec<AuthFailureDelta> {
        Duplicates::new([9; 16]).sum_new_rejections(0, &self.engine.drain_auth_failures(now), now)
    }

    /// Ends the recording.
    pub(crate) fn end(&mut self) {
        let mut findings = Vec::new();
        self.engine.finish_recording(&mut findings);
        self.take(findings);
    }

    /// Sends a datagram in two fragments.
    pub(crate) fn send_in_fragments(
        &mut self,
        from: SocketAddrV4,
        to: SocketAddrV4,
        payload: &[u8],
    ) {
        const FIRST: usize = 1_200;
        let whole = ipv4(from, to, payload);
        let (header, rest) = whole.split_at(20);
        self.identifiers += 1;
        for (part, offset, is_last) in [(&rest[..FIRST], 0, false), (&rest[FIRST..], FIRST, true)] {
            let mut bytes = [header, part].concat();
            let flags = u16::try_from(offset / 8).unwrap() | if is_last { 0 } else { 0x2000 };
            bytes[2..4].copy_from_slice(&u16::try_from(part.len() + 20).unwrap().to_be_bytes());
            bytes[4..6].copy_from_slice(&u16::try_from(self.identifiers).unwrap().to_be_bytes());
            bytes[6..8].copy_from_slice(&flags.to_be_bytes());
            self.frame(&bytes);
        }
    }

    /// Reports a message over TLS with this timestamp. The report is encoded and parsed like a
    /// received one.
    pub(crate) fn report_tls(&mut self, at: Option<Timestamp>, ends: Ends, payload: &[u8]) {
        let (from, to) = ends;
        let report = Report {
            source: (*from.ip()).into(),
            source_port: from.port(),
            destination: (*to.ip()).into(),
            destination_port: to.port(),
            transport: Transport::Tls,
            at,
            agent: 1,
            key: b"",
            correlation: b"",
            payload,
        };
        let datagram = hep::encode(&report).unwrap();
        self.report(&hep::parse(&datagram).unwrap());
    }

    /// Passes a HEP report to the engine.
    pub(crate) fn report(&mut self, report: &Report<'_>) {
        let mut findings = Vec::new();
        self.engine
            .process_hep_report(report, self.now, &mut findings);
        self.take(findings);
    }

    /// A number that was not used before.
    pub(crate) fn fresh_number(&mut self) -> u64 {
        self.identifiers += 1;
        self.identifiers
    }

    /// A REGISTER of the phone with a new branch.
    pub(crate) fn register(&mut self, phone: &Phone, authorization: Option<&str>) -> Vec<u8> {
        let number = self.fresh_number();
        let mut request = Request::new("REGISTER", "sip:pbx.example.net")
            .header(
                "Via",
                format!("SIP/2.0/UDP {};branch=z9hG4bK-{number};rport", phone.at),
            )
            .header(
                "From",
                format!("<sip:{}@pbx.example.net>;tag=t{number}", phone.user),
            )
            .header("To", format!("<sip:{}@pbx.example.net>", phone.user))
            .header("Call-ID", format!("{number}@{}", phone.at.ip()))
            .header("CSeq", format!("{number} REGISTER"))
            .header("Contact", format!("<sip:{}@{}>", phone.user, phone.at))
            .header("User-Agent", phone.agent);
        if let Some(authorization) = authorization {
            request = request.header("Authorization", authorization);
        }
        request.build()
    }

    /// A whole registration: challenge, credentials and response, 10 ms apart.
    pub(crate) fn try_to_register(&mut self, phone: &Phone, password: &str, registrar: Registrar) {
        let nonce = format!("nonce-{}", self.fresh_number());
        let plain = self.register(phone, None);
        self.exchange(phone.at, &plain, |request| challenged(request, &nonce, ""));
        let authorization = self.authorize(phone, password, &nonce);
        let signed = self.register(phone, Some(&authorization));
        if registrar == Registrar::IsSilent {
            self.send(phone.at, PBX, &signed);
            return;
        }
        self.exchange(phone.at, &signed, |request| match registrar {
            Registrar::Checks if has_right_password(request) => {
                Response::to(request, 200, "OK").build()
            }
            Registrar::Checks | Registrar::IsSilent => challenged(request, "another", ""),
            Registrar::Forbids => Response::to(request, 403, "Forbidden").build(),
            Registrar::FindsNonceStale => challenged(request, "another", ", stale=true"),
        });
    }

    /// A request and its response.
    pub(crate) fn exchange(
        &mut self,
        from: SocketAddrV4,
        request: &[u8],
        answer: impl Fn(&Message<'_>) -> Vec<u8>,
    ) {
        self.send(from, PBX, request);
        self.wait(Duration::from_millis(10));
        let answer = answer(&sip::parse(request).unwrap());
        self.send(PBX, from, &answer);
        self.wait(Duration::from_millis(10));
    }

    /// The Authorization header with which a phone answers a nonce.
    pub(crate) fn authorize(&self, phone: &Phone, password: &str, nonce: &str) -> String {
        let challenge = Challenge {
            realm: b"pbx.example.net",
            nonce: nonce.as_bytes(),
            qop: Some(b"auth"),
            ..Challenge::default()
        };
        let answer = Answer {
            username: &phone.user,
            password,
            method: "REGISTER",
            uri: "sip:pbx.example.net",
            nc: 1,
            cnonce: "c",
        };
        digest::authorization(&challenge, &answer)
    }
}

pub(crate) fn phone(address: [u8; 4], port: u16, user: &str) -> Phone {
    Phone {
        at: SocketAddrV4::new(address.into(), port),
        user: user.to_owned(),
        agent: "Yealink SIP-T46S 66.86.0.15",
    }
}

pub(crate) fn challenged(request: &Message<'_>, nonce: &str, extra_parameters: &str) -> Vec<u8> {
    let value = format!(
        "Digest realm=\"pbx.example.net\", nonce=\"{nonce}\", qop=\"auth\"{extra_parameters}"
    );
    Response::to(request, 401, "Unauthorized")
        .header("WWW-Authenticate", value)
        .build()
}

fn has_right_password(request: &Message<'_>) -> bool {
    request
        .credentials()
        .is_some_and(|credentials| digest::matches_password(&credentials, PASSWORD, "REGISTER"))
}

/// A datagram in an IPv4 packet.
pub(crate) fn ipv4(from: SocketAddrV4, to: SocketAddrV4, payload: &[u8]) -> Vec<u8> {
    let udp_length = u16::try_from(payload.len() + 8).unwrap();
    let mut bytes = vec![0x45, 0];
    bytes.extend_from_slice(&(udp_length + 20).to_be_bytes());
    bytes.extend_from_slice(&[0, 1, 0x40, 0, 64, 17, 0, 0]);
    bytes.extend_from_slice(&from.ip().octets());
    bytes.extend_from_slice(&to.ip().octets());
    bytes.extend_from_slice(&from.port().to_be_bytes());
    bytes.extend_from_slice(&to.port().to_be_bytes());
    bytes.extend_from_slice(&udp_length.to_be_bytes());
    bytes.extend_from_slice(&[0, 0]);
    bytes.extend_from_slice(payload);
    bytes
}
