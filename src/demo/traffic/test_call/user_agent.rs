//! The SIP of a test call: one request at a time, each with at most one challenge.

use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use sip::builder::{Request, Response};
use sip::{Message, digest};

use super::{Caller, receive, send};
use crate::prng::Prng;
use crate::wire::{header_values, text};
use crate::{clock, sdp};

/// The first wait for a response (RFC 3261, T1). It doubles with each repetition.
const FIRST_WAIT: Duration = Duration::from_millis(500);
/// The size of the receive buffer. A longer message is truncated.
const MAX_MESSAGE_BYTES: usize = 8_192;
const USER_AGENT: &str = "Palisade test call";

pub(super) struct UserAgent<'a> {
    caller: &'a Caller<'a>,
    socket: UdpSocket,
    own_address: SocketAddr,
    audio: SocketAddr,
    user: &'a str,
    domain: String,
    prng: Prng,
    /// The registration keeps one Call-ID, so that the registrar recognises the request that ends
    /// it.
    registration: Dialog,
}

/// What the requests of a call, or of a registration, have in common.
#[derive(Clone, Default)]
pub(super) struct Dialog {
    id: String,
    to: String,
    target: String,
    routes: Vec<String>,
    cseq: u32,
    branch: u64,
    /// The ACK of the call's answer, which is repeated if the answer is.
    ack: Option<Vec<u8>>,
    /// Whether the server has sent BYE.
    pub(super) has_ended: bool,
}

/// A final response.
pub(super) struct Answer {
    pub(super) status: u16,
    pub(super) body: String,
}

impl Answer {
    pub(super) const fn is_success(&self) -> bool {
        self.status < 300
    }
}

impl<'a> UserAgent<'a> {
    pub(super) fn new(caller: &'a Caller<'a>, audio: SocketAddr) -> io::Result<Self> {
        let socket = clock::bind_udp(SocketAddr::new(caller.from, 0))?;
        let own_address = socket.local_addr()?;
        let mut prng = clock::prng()?;
        let (user, domain) = match caller.account.split_once('@') {
            Some((user, domain)) => (user, domain.to_owned()),
            None => (caller.account, host_of(caller.server)),
        };
        let registration = Dialog {
            id: prng.hex_32(),
            to: format!("<sip:{user}@{domain}>"),
            target: format!("sip:{domain}"),
            ..Dialog::default()
        };
        Ok(Self {
            caller,
            socket,
            own_address,
            audio,
            user,
            domain,
            prng,
            registration,
        })
    }

    pub(super) const fn server(&self) -> SocketAddr {
        self.caller.server
    }

    /// Registers for this many seconds, and returns the status. With 0 it removes its own contact.
    pub(super) fn register(&mut self, seconds: u32, limit: Duration) -> io::Result<Option<u16>> {
        let mut dialog = self.registration.clone();
        let contact = self.contact();
        let complete = |request: Request| {
            request
                .header("Contact", &contact)
                .header("Expires", seconds.to_string())
        };
        let answer = self.request_with_authentication(&mut dialog, "REGISTER", &complete, limit)?;
        self.registration = dialog;
        Ok(answer.map(|answer| answer.status))
    }

    pub(super) fn dialog_with_echo(&mut self) -> Dialog {
        let target = format!(
            "sip:{}@{}",
            self.caller.echo_number.replace('#', "%23"),
            self.domain
        );
        Dialog {
            id: self.prng.hex_32(),
            to: format!("<{target}>"),
            target,
            ..Dialog::default()
        }
    }

    pub(super) fn invite(
        &mut self,
        dialog: &mut Dialog,
        limit: Duration,
    ) -> io::Result<Option<Answer>> {
        let contact = self.contact();
        let offer = sdp::offer_g711(self.audio);
        let complete = |request: Request| {
            request
                .header("Contact", &contact)
                .header("Content-Type", "application/sdp")
                .body(&offer)
        };
        let answer = self.request_with_authentication(dialog, "INVITE", &complete, limit)?;
        if answer.is_none() {
            // A number that is no echo must not go on ringing.
            self.send(&self.request(dialog, "CANCEL").build())?;
        }
        Ok(answer)
    }

    pub(super) fn hang_up(&mut self, dialog: &mut Dialog, limit: Duration) -> io::Result<()> {
        if !dialog.has_ended {
            self.request_with_authentication(dialog, "BYE", &|request| request, limit)?;
        }
        Ok(())
    }

    /// Answers a message that has come during the call. It does not wait for one.
    pub(super) fn answer_pending_message(&self, dialog: &mut Dialog) -> io::Result<()> {
        let mut buffer = [0; MAX_MESSAGE_BYTES];
        let datagram = receive(
            &self.socket,
            &mut buffer,
            self.server().ip(),
            Duration::ZERO,
        )?;
        let message = datagram.and_then(|datagram| sip::parse(datagram).ok());
        message.map_or(Ok(()), |message| self.handle_unsolicited(dialog, &message))
    }

    /// Sends a request, and once more with credentials if it is challenged.
    fn request_with_authentication(
        &mut self,
        dialog: &mut Dialog,
        method: &str,
        complete: &dyn Fn(Request) -> Request,
        limit: Duration,
    ) -> io::Result<Option<Answer>> {
        let deadline = Instant::now() + limit;
        let mut credentials: Option<(&str, String)> = None;
        loop {
            dialog.cseq += 1;
            dialog.branch = self.prng.next_u64();
            let mut request = complete(self.request(dialog, method));
            if let Some((name, value)) = &credentials {
                request = request.header(name, value);
            }
            let Some(datagram) = self.transact(dialog, &request.build(), deadline)? else {
                return Ok(None);
            };
            let Ok(response) = sip::parse(&datagram) else {
                return Ok(None);
            };
            let answer = Answer {
                status: response.status().unwrap_or_default(),
                body: text(Some(response.body())),
            };
            if method == "INVITE" {
                self.acknowledge(dialog, &response, answer.is_success())?;
            }
            if credentials.is_some() || ![401, 407].contains(&answer.status) {
                return Ok(Some(answer));
            }
            credentials = self.credentials(&response, method, &dialog.target);
            if credentials.is_none() {
                return Ok(Some(answer));
            }
        }
    }

    /// Repeats a request until its final response comes, and returns that.
    fn transact(
        &self,
        dialog: &mut Dialog,
        request: &[u8],
        deadline: Instant,
    ) -> io::Result<Option<Vec<u8>>> {
        let branch = format!("z9hG4bK{:x}", dialog.branch);
        let mut buffer = [0; MAX_MESSAGE_BYTES];
        let mut wait = FIRST_WAIT;
        let mut resend_at = Instant::now();
        loop {
            let now = Instant::now();
            if deadline <= now {
                return Ok(None);
            }
            if resend_at <= now {
                self.send(request)?;
                resend_at = now + wait;
                wait *= 2;
            }
            let timeout = resend_at.min(deadline).saturating_duration_since(now);
            let Some(datagram) = receive(&self.socket, &mut buffer, self.server().ip(), timeout)?
            else {
                continue;
            };
            let Ok(message) = sip::parse(datagram) else {
                continue;
            };
            if message.status().is_some_and(|status| status >= 200)
                && message.branch() == Some(branch.as_bytes())
            {
                return Ok(Some(datagram.to_vec()));
            }
            self.handle_unsolicited(dialog, &message)?;
        }
    }

    /// Sends the ACK. Only that of a refusal belongs to the transaction of its INVITE (RFC 3261,
    /// 17.1.1.3).
    fn acknowledge(
        &mut self,
        dialog: &mut Dialog,
        response: &Message<'_>,
        is_success: bool,
    ) -> io::Result<()> {
        let to = [header_values(response, "To"), header_values(response, "t")]
            .concat()
            .concat();
        if !is_success {
            return self.send(
                &self
                    .request(
                        &Dialog {
                            to,
                            ..dialog.clone()
                        },
                        "ACK",
                    )
                    .build(),
            );
        }
        dialog.to = to;
        if let Some(contact) = response.contact() {
            dialog.target = text(Some(contact.uri));
        }
        dialog.routes = header_values(response, "Record-Route")
            .into_iter()
            .rev()
            .collect();
        dialog.branch = self.prng.next_u64();
        let ack = self.request(dialog, "ACK").build();
        self.send(dialog.ack.insert(ack))
    }

    /// Handles an unsolicited message. A server checks a new contact with OPTIONS, sends NOTIFY,
    /// and may renew or end the call.
    fn handle_unsolicited(&self, dialog: &mut Dialog, message: &Message<'_>) -> io::Result<()> {
        let is_of_dialog = message.call_id() == Some(dialog.id.as_bytes());
        let Some(method) = message.method() else {
            let is_answer =
                is_of_dialog && message.cseq().is_some_and(|cseq| cseq.method == b"INVITE");
            return match &dialog.ack {
                Some(ack) if is_answer => self.send(ack),
                _ => Ok(()),
            };
        };
        let response = match method {
            b"ACK" => return Ok(()),
            b"INVITE" if !is_of_dialog => Response::to(message, 486, "Busy Here"),
            b"INVITE" => Response::to(message, 200, "OK")
                .header("Contact", self.contact())
                .header("Content-Type", "application/sdp")
                .body(sdp::offer_g711(self.audio)),
            _ => Response::to(message, 200, "OK"),
        };
        dialog.has_ended |= is_of_dialog && method == b"BYE";
        self.send(&response.build())
    }

    /// The header that answers a challenge. A server may offer other digests before MD5.
    fn credentials(
        &mut self,
        response: &Message<'_>,
        method: &str,
        uri: &str,
    ) -> Option<(&'static str, String)> {
        let challenge = response.all_challenges().find(|challenge| {
            challenge
                .algorithm
                .is_none_or(|name| name.eq_ignore_ascii_case(b"MD5"))
        })?;
        let cnonce = self.prng.hex_32();
        let password = self.caller.password;
        let answer = digest::Answer {
            username: self.user,
            password,
            method,
            uri,
            nc: 1,
            cnonce: &cnonce,
        };
        let name = if response.status() == Some(407) {
            "Proxy-Authorization"
        } else {
            "Authorization"
        };
        Some((name, digest::authorization(&challenge, &answer)))
    }

    fn request(&self, dialog: &Dialog, method: &str) -> Request {
        let Dialog {
            id,
            to,
            target,
            routes,
            cseq,
            branch,
            ..
        } = dialog;
        let request = Request::new(method, target)
            .header(
                "Via",
                format!(
                    "SIP/2.0/UDP {};branch=z9hG4bK{branch:x};rport",
                    self.own_address
                ),
            )
            .header(
                "From",
                format!("<sip:{}@{}>;tag={id:.8}", self.user, self.domain),
            )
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
        format!("<sip:{}@{}>", self.user, self.own_address)
    }

    fn send(&self, datagram: &[u8]) -> io::Result<()> {
        send(&self.socket, datagram, self.server())
    }
}

/// Formats the address for a URI.
fn host_of(server: SocketAddr) -> String {
    if server.is_ipv4() {
        server.ip().to_string()
    } else {
        format!("[{}]", server.ip())
    }
}
