//! A phone's calls, one at a time. No clock, no socket.
//!
//! ```text
//! caller: INVITE ─401, 407─> INVITE with credentials ─200─> ACK, audio ─> BYE ─> a pause, the next number
//! callee: INVITE ─> 180, 200, audio ─> BYE
//! ```

use std::net::SocketAddr;
use std::ops::Range;
use std::time::Duration;

use log_format::time::Timestamp;
use sip::Message;
use sip::builder::{Request, Response};

use super::super::prng::Prng;
use super::super::rtp::{self, PACKET_TIME};
use super::super::sdp;
use super::super::wire::{header_values, text};
use super::{FIRST_WAIT, MAX_TRANSMISSIONS, Nonce, PhoneOptions, USER_AGENT};

/// How much longer than planned a callee talks if no BYE comes.
const OVERTIME: Duration = Duration::from_secs(5);

/// The calls of an office: its first phone calls the others in turn.
#[derive(Debug, Clone, Copy)]
pub struct Calls {
    /// How long a call lasts.
    pub talk: Duration,
    /// The time before each call.
    pub pause: Duration,
    /// The percentage of its audio that every second phone loses, as on bad Wi-Fi.
    pub loss_percent: u32,
}

/// What a line sends to its telephone system.
#[derive(Debug)]
pub(super) enum Outgoing {
    Sip(Vec<u8>),
    /// A packet of RTP for this port.
    Audio(u16, Vec<u8>),
}

#[derive(Debug)]
pub(super) struct Line {
    phone: PhoneOptions,
    plan: Calls,
    audio: SocketAddr,
    /// The numbers to dial; none if the phone only answers.
    numbers: std::iter::Cycle<Range<u32>>,
    next_call: Timestamp,
    prng: Prng,
    dialog: Dialog,
    pending: Option<PendingRequest>,
    audio_stream: Option<AudioStream>,
    /// The number of calls that have reached the phone.
    pub(super) rings: u64,
}

/// The last call (RFC 3261, 12). A callee sends no requests, so it needs only the id.
#[derive(Debug, Default)]
struct Dialog {
    id: String,
    to: String,
    target: String,
    routes: Vec<String>,
    cseq: u32,
    branch: u64,
}

/// A request that waits for its final response.
#[derive(Debug)]
struct PendingRequest {
    datagram: Vec<u8>,
    sent: u32,
    again_at: Timestamp,
}

#[derive(Debug)]
struct AudioStream {
    port: u16,
    source: u32,
    packets: u16,
    next: Timestamp,
    until: Timestamp,
}

impl Line {
    pub(super) fn new(phone: PhoneOptions, plan: Calls, audio: SocketAddr, prng: Prng) -> Self {
        Self {
            phone,
            plan,
            audio,
            numbers: (0..0).cycle(),
            next_call: Timestamp::ZERO,
            prng,
            dialog: Dialog::default(),
            pending: None,
            audio_stream: None,
            rings: 0,
        }
    }

    /// Makes the phone call these numbers in turn, beginning a pause after `from`.
    pub(super) fn start_calling(&mut self, numbers: Range<u32>, from: Timestamp) {
        self.numbers = numbers.cycle();
        self.next_call = from.after(self.plan.pause);
    }

    /// When the next packet of audio is due. All else can wait for the phone's next poll.
    pub(super) fn next_packet(&self) -> Option<Timestamp> {
        self.audio_stream.as_ref().map(|voice| voice.next)
    }

    /// Does the next thing that is due.
    pub(super) fn poll(&mut self, now: Timestamp) -> Option<Outgoing> {
        if self.pending.is_none() && self.audio_stream.is_none() {
            return if self.next_call <= now {
                self.dial(now)
            } else {
                None
            };
        }
        self.next_call = now.after(self.plan.pause);
        if let Some(mut pending) = self.pending.take_if(|pending| pending.again_at <= now) {
            pending.again_at = now.after(FIRST_WAIT * pending.sent);
            pending.sent += 1;
            self.pending = (pending.sent <= MAX_TRANSMISSIONS).then_some(pending);
            return self
                .pending
                .as_ref()
                .map(|pending| Outgoing::Sip(pending.datagram.clone()));
        }
        if self
            .audio_stream
            .take_if(|voice| voice.until <= voice.next)
            .is_some()
        {
            let is_caller = self.dialog.cseq > 0;
            return is_caller.then(|| self.start_request("BYE", None, now));
        }
        let packet = self
            .audio_stream
            .as_mut()
            .filter(|voice| voice.next <= now)?
            .next_audio_packet();
        (self.plan.loss_percent <= self.prng.next_u32() % 100).then_some(packet)
    }

    /// Processes a datagram and returns those to send; `None` if it is not about a call.
    pub(super) fn receive(&mut self, datagram: &[u8], now: Timestamp) -> Option<Vec<Outgoing>> {
        let message = sip::parse(datagram).ok()?;
        let cseq = message
            .cseq()
            .filter(|cseq| matches!(cseq.method, b"INVITE" | b"ACK" | b"BYE"))?;
        let is_own = message.call_id()? == self.dialog.id.as_bytes();
        Some(match (message.status(), cseq.method) {
            (None, b"INVITE") => self.answer(&message, now),
            (None, b"BYE") => {
                self.audio_stream.take_if(|_| is_own);
                vec![Outgoing::Sip(Response::to(&message, 200, "OK").build())]
            }
            (Some(200..), method) if is_own && cseq.number == self.dialog.cseq => {
                self.pending = None;
                if method == b"INVITE" {
                    self.acknowledge(&message, now)
                } else {
                    Vec::new()
                }
            }
            _ => Vec::new(),
        })
    }

    fn dial(&mut self, now: Timestamp) -> Option<Outgoing> {
        let target = format!("sip:{}@{}", self.numbers.next()?, self.phone.domain);
        self.dialog = Dialog {
            id: self.prng.hex_32(),
            to: format!("<{target}>"),
            target,
            ..Dialog::default()
        };
        Some(self.start_request("INVITE", None, now))
    }

    fn answer(&mut self, invite: &Message<'_>, now: Timestamp) -> Vec<Outgoing> {
        let id = text(invite.call_id());
        if id != self.dialog.id {
            self.dialog = Dialog {
                id,
                ..Dialog::default()
            };
            self.pending = None;
            self.rings += 1;
            self.start_audio(invite, now, self.plan.talk + OVERTIME);
        }
        let respond = |status, reason| {
            let response = Response::to(invite, status, reason).header("Contact", self.contact());
            header_values(invite, "Record-Route").iter().fold(
                response.header("User-Agent", USER_AGENT),
                |response, route| response.header("Record-Route", route),
            )
        };
        let accepted = respond(200, "OK")
            .header("Content-Type", "application/sdp")
            .body(sdp::describe(self.audio));
        [respond(180, "Ringing"), accepted]
            .map(|response| Outgoing::Sip(response.build()))
            .into()
    }

    fn acknowledge(&mut self, response: &Message<'_>, now: Timestamp) -> Vec<Outgoing> {
        self.dialog.to = header_values(response, "To").concat();
        if response.status() == Some(200) && self.audio_stream.is_none() {
            self.dialog.target = text(response.contact().map(|contact| contact.uri));
            self.dialog.routes = header_values(response, "Record-Route")
                .into_iter()
                .rev()
                .collect();
            // Only the ACK of a refusal belongs to the transaction of its INVITE.
            self.dialog.branch = self.prng.next_u64();
            self.start_audio(response, now, self.plan.talk);
        }
        let mut outgoing = vec![Outgoing::Sip(self.request("ACK").build())];
        if self.dialog.cseq == 1
            && let Some(challenge) = response.challenge()
        {
            let name = if response.status() == Some(407) {
                "Proxy-Authorization"
            } else {
                "Authorization"
            };
            let authorization = Nonce::of(&challenge).authorization_header(
                &self.phone,
                "INVITE",
                &self.dialog.target,
                &mut self.prng,
            );
            self.dialog.to = format!("<{}>", self.dialog.target);
            outgoing.push(self.start_request("INVITE", Some((name, authorization)), now));
        }
        outgoing
    }

    fn start_audio(&mut self, peer_message: &Message<'_>, now: Timestamp, duration: Duration) {
        let source = self.prng.next_u32();
        let until = now.after(duration);
        let next = now.after(PACKET_TIME);
        self.audio_stream = sdp::audio_port(peer_message).map(|port| AudioStream {
            port,
            source,
            packets: 0,
            next,
            until,
        });
    }

    fn start_request(
        &mut self,
        method: &str,
        credentials: Option<(&str, String)>,
        now: Timestamp,
    ) -> Outgoing {
        self.dialog.cseq += 1;
        self.dialog.branch = self.prng.next_u64();
        let mut request = self.request(method);
        if let Some((name, value)) = credentials {
            request = request.header(name, value);
        }
        if method == "INVITE" {
            request = request
                .header("Contact", self.contact())
                .header("Content-Type", "application/sdp")
                .body(sdp::describe(self.audio));
        }
        let datagram = request.build();
        self.pending = Some(PendingRequest {
            datagram: datagram.clone(),
            sent: 1,
            again_at: now.after(FIRST_WAIT),
        });
        Outgoing::Sip(datagram)
    }

    fn request(&self, method: &str) -> Request {
        let Dialog {
            id,
            to,
            target,
            routes,
            cseq,
            branch,
        } = &self.dialog;
        let PhoneOptions {
            account,
            domain,
            contact,
            ..
        } = &self.phone;
        let request = Request::new(method, target)
            .header(
                "Via",
                format!("SIP/2.0/UDP {contact};branch=z9hG4bK{branch:x};rport"),
            )
            .header("From", format!("<sip:{account}@{domain}>;tag={id:.8}"))
            .header("To", to)
            .header("Call-ID", id)
            .header("CSeq", format!("{cseq} {method}"))
            .header("Max-Forwards", "70")
            .header("User-Agent", USER_AGENT);
        routes
            .iter()
            .fold(request, |request, route| request.header("Route", route))
    }

    fn contact(&self) -> String {
        format!("<sip:{}@{}>", self.phone.account, self.phone.contact)
    }
}

impl AudioStream {
    fn next_audio_packet(&mut self) -> Outgoing {
        self.packets = self.packets.wrapping_add(1);
        self.next = self.next.after(PACKET_TIME);
        Outgoing::Audio(self.port, rtp::tone(rtp::PCMU, self.packets, self.source))
    }
}
