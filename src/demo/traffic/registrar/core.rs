//! What the registrar answers. No clock, no socket.
//!
//! ```text
//! REGISTER ─> account known? ─no──> 404, or as a wrong password
//!                │yes
//!             credentials? ─no──> 401 and a nonce
//!                │yes
//!             digest right? ─no──> 401 and a nonce, or 403       rejected
//!                │yes
//!             nonce fresh? ─no──> 401 stale=true and a nonce
//!                │yes
//!               200
//! ```
//! Nonce counts are not checked: a retransmission repeats its count, and the tools that this
//! registrar is for count in ways of their own.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use log_format::time::Timestamp;
use sip::builder::{Request, Response};
use sip::{Credentials, Message, digest};

use super::super::prng::Prng;
use super::super::{sdp, wire};
use super::nonces::{NonceState, Nonces};
use super::{Incident, MAX_ACCOUNTS, RegistrarOptions, RegistrarStats, UnknownUser, WrongPassword};

/// The maximum number of sources whose rejections are counted; later ones are not. A demo has a few
/// dozen.
const MAX_SOURCES: usize = 65_536;
/// The maximum number of contacts of one account, such as a person with several phones.
const MAX_CONTACTS: usize = 16;
/// The longest expiry that a phone is granted.
const LONGEST_BINDING: Duration = Duration::from_secs(3_600);
/// The name in the Server header.
const SERVER: &str = "palisade demo registrar";
/// Methods that are answered.
const ALLOW: &str = "REGISTER, OPTIONS, INVITE, ACK, BYE, CANCEL";

/// The registrar's state.
#[derive(Debug)]
pub struct Registrar {
    options: RegistrarOptions,
    nonces: Nonces,
    bindings: BTreeMap<String, BTreeMap<String, Binding>>,
    rejections: BTreeMap<IpAddr, u64>,
    stats: RegistrarStats,
    prng: Prng,
    next_qualify: Timestamp,
}

#[derive(Debug, Clone, Copy)]
struct Binding {
    /// The source of the contact's REGISTER. Behind NAT, the phone can be reached only there.
    source: SocketAddr,
    /// The registrar's address to which the REGISTER was sent.
    local: SocketAddr,
    until: Timestamp,
}

/// The result of handling one datagram.
#[derive(Debug, Default)]
pub struct Handled {
    /// The response to send back to the source.
    pub answer: Option<Vec<u8>>,
    /// An incident to report.
    pub incident: Option<Incident>,
    /// The phone to which this call is to be connected. The answer is sent only if that fails.
    pub callee: Option<SocketAddr>,
}

/// A request of the registrar's own.
#[derive(Debug)]
pub struct OwnRequest {
    /// The address to send from.
    pub local: SocketAddr,
    /// The phone.
    pub target: SocketAddr,
    pub datagram: Vec<u8>,
}

/// The source, the local address and the time of a datagram.
#[derive(Debug, Clone, Copy)]
pub struct Arrival {
    pub source: SocketAddr,
    /// The local address that received the datagram.
    pub local: SocketAddr,
    pub at: Timestamp,
}

/// The result of authenticating a request.
enum AuthResult {
    Right(String),
    Stale,
    Wrong { account: String },
    NoCredentials,
}

impl Registrar {
    /// A registrar without bindings.
    pub fn new(mut options: RegistrarOptions, prng: Prng) -> Self {
        while options.accounts.len() > MAX_ACCOUNTS {
            options.accounts.pop_last();
        }
        Self {
            nonces: Nonces::new(options.nonce_lifetime),
            options,
            bindings: BTreeMap::new(),
            rejections: BTreeMap::new(),
            stats: RegistrarStats::default(),
            prng,
            next_qualify: Timestamp::ZERO,
        }
    }

    /// Statistics since the start.
    pub const fn stats(&self) -> RegistrarStats {
        self.stats
    }

    /// How many contacts are bound at this time.
    pub fn bound_contact_count(&self, now: Timestamp) -> usize {
        self.bindings
            .values()
            .flat_map(BTreeMap::values)
            .filter(|binding| now < binding.until)
            .count()
    }

    /// Handles one datagram.
    pub fn handle(&mut self, arrival: Arrival, datagram: &[u8]) -> Handled {
        self.stats.received += 1;
        if datagram
            .iter()
            .all(|byte| matches!(byte, b'\r' | b'\n' | 0))
        {
            self.stats.keep_alives += 1;
            return Handled::default();
        }
        let Ok(message) = sip::parse(datagram) else {
            self.stats.unreadable += 1;
            return Handled::default();
        };
        let Some(method) = message.method() else {
            self.stats.alive += u64::from(message.status() == Some(200));
            return Handled::default();
        };
        if message.via().is_none() || message.to().is_none() || message.cseq().is_none() {
            self.stats.unreadable += 1;
            return Handled::default();
        }
        let mut handled = match method {
            b"REGISTER" => self.register(arrival, &message),
            b"INVITE" => self.invite(arrival, &message),
            b"OPTIONS" => self.options(&message),
            b"ACK" => Handled::default(),
            b"BYE" | b"CANCEL" => plain_response(&message, 481, "Call/Transaction Does Not Exist"),
            _ => Handled::answer(
                Response::to(&message, 405, "Method Not Allowed").header("Allow", ALLOW),
            ),
        };
        handled.answer = handled
            .answer
            .map(|answer| wire::with_return_path(answer, arrival.source));
        handled
    }

    /// The requests of the registrar's own that are due.
    pub fn due_requests(&mut self, now: Timestamp) -> Vec<OwnRequest> {
        for contacts in self.bindings.values_mut() {
            contacts.retain(|_, binding| now < binding.until);
        }
        self.bindings.retain(|_, contacts| !contacts.is_empty());
        let Some(interval) = self.options.qualify else {
            return Vec::new();
        };
        if now < self.next_qualify {
            return Vec::new();
        }
        self.next_qualify = now.after(interval);
        let prng = &mut self.prng;
        let bound = self.bindings.values().flatten();
        bound
            .map(|(contact, binding)| qualify(contact, *binding, prng))
            .collect()
    }

    fn options(&mut self, message: &Message<'_>) -> Handled {
        self.stats.options += 1;
        Handled::answer(
            Response::to(message, 200, "OK")
                .header("Allow", ALLOW)
                .header("Server", SERVER),
        )
    }

    fn register(&mut self, arrival: Arrival, message: &Message<'_>) -> Handled {
        let account = wire::text(message.to().map(|to| to.parsed_uri().user));
        if !self.exists(&account) && self.options.unknown_user == UnknownUser::NotFound {
            return self.not_found(arrival, message, account);
        }
        match self.authenticate(message, arrival.at) {
            // Another account's password is not valid for this one.
            AuthResult::Right(user) if user != account => self.reject(arrival, message, user),
            AuthResult::Right(_) => self.bind(arrival, message, account),
            AuthResult::Stale => self.challenge_stale_nonce(arrival, message),
            AuthResult::Wrong { account } => self.reject(arrival, message, account),
            AuthResult::NoCredentials => self.first_challenge(arrival, message),
        }
    }

    fn invite(&mut self, arrival: Arrival, message: &Message<'_>) -> Handled {
        let callee = wire::text(message.to().map(|to| to.parsed_uri().user));
        match self.authenticate(message, arrival.at) {
            AuthResult::Right(_) if self.bindings.contains_key(&callee) => {
                let phones = self
                    .bindings
                    .get(&callee)
                    .into_iter()
                    .flat_map(BTreeMap::values);
                let newest = phones
                    .filter(|phone| phone.local == arrival.local && phone.source != arrival.source)
                    .max_by_key(|phone| phone.until);
                let callee = sdp::audio_port(message)
                    .and(newest)
                    .map(|phone| phone.source);
                Handled {
                    callee,
                    ..plain_response(message, 480, "Temporarily Unavailable")
                }
            }
            AuthResult::Right(_) => {
                self.stats.not_found += 1;
                plain_response(message, 404, "Not Found")
            }
            AuthResult::Stale => self.challenge_stale_nonce(arrival, message),
            AuthResult::Wrong { account } => self.reject(arrival, message, account),
            AuthResult::NoCredentials
                if !self.exists(&callee) && self.options.unknown_user == UnknownUser::NotFound =>
            {
                self.not_found(arrival, message, callee)
            }
            AuthResult::NoCredentials => self.first_challenge(arrival, message),
        }
    }

    fn exists(&self, account: &str) -> bool {
        self.options.accounts.contains_key(account)
    }

    fn authenticate(&self, message: &Message<'_>, now: Timestamp) -> AuthResult {
        let Some(credentials) = message.credentials() else {
            return AuthResult::NoCredentials;
        };
        let account = wire::text(credentials.username);
        if !self.has_right_password(&credentials, &account, message.method()) {
            return AuthResult::Wrong { account };
        }
        match self.nonces.state_of(&wire::text(credentials.nonce), now) {
            NonceState::Fresh => AuthResult::Right(account),
            NonceState::Stale => AuthResult::Stale,
        }
    }

    fn has_right_password(
        &self,
        credentials: &Credentials<'_>,
        account: &str,
        method: Option<&[u8]>,
    ) -> bool {
        let realm_is_ours = credentials.realm == Some(self.options.realm.as_bytes());
        let password = self.options.accounts.get(account);
        realm_is_ours
            && password.is_some_and(|password| {
                digest::matches_password(credentials, password, &wire::text(method))
            })
    }

    fn bind(&mut self, arrival: Arrival, message: &Message<'_>, account: String) -> Handled {
        self.stats.registered += 1;
        let contacts = self.bindings.entry(account.clone()).or_default();
        contacts.retain(|_, binding| arrival.at < binding.until);
        let expiry = wire::requested_expiry(message).min(LONGEST_BINDING);
        let contact = message
            .contact()
            .map(|contact| wire::text(Some(contact.uri)));
        match contact {
            Some(wildcard) if wildcard == "*" => contacts.clear(),
            Some(uri) if expiry.is_zero() => drop(contacts.remove(&uri)),
            Some(uri) if contacts.len() < MAX_CONTACTS || contacts.contains_key(&uri) => {
                let Arrival { source, local, at } = arrival;
                contacts.insert(
                    uri,
                    Binding {
                        source,
                        local,
                        until: at.after(expiry),
                    },
                );
            }
            // A request without a contact asks for the list; a phone beyond the limit is not bound.
            Some(_) | None => {}
        }
        let mut answer = Response::to(message, 200, "OK").header("Server", SERVER);
        for (uri, binding) in &*contacts {
            let seconds_left = binding.until.since(arrival.at).as_secs();
            answer = answer.header("Contact", format!("<{uri}>;expires={seconds_left}"));
        }
        let incident = Incident::Registered {
            source: arrival.source.ip(),
            account,
            at: arrival.at,
        };
        Handled {
            incident: Some(incident),
            ..Handled::answer(answer)
        }
    }

    fn first_challenge(&mut self, arrival: Arrival, message: &Message<'_>) -> Handled {
        self.stats.challenged += 1;
        Handled::answer(self.challenge(message, "", arrival.at))
    }

    fn challenge_stale_nonce(&mut self, arrival: Arrival, message: &Message<'_>) -> Handled {
        self.stats.stale += 1;
        Handled::answer(self.challenge(message, ", stale=true", arrival.at))
    }

    fn not_found(&mut self, arrival: Arrival, message: &Message<'_>, account: String) -> Handled {
        self.stats.not_found += 1;
        let incident = message
            .has_credentials()
            .then(|| self.count_rejection(arrival, account, 404));
        Handled {
            incident,
            ..plain_response(message, 404, "Not Found")
        }
    }

    fn reject(&mut self, arrival: Arrival, message: &Message<'_>, account: String) -> Handled {
        let (status, answer) = match self.options.wrong_password {
            WrongPassword::Challenge if message.method() == Some(b"INVITE") => {
                (407, self.challenge(message, "", arrival.at))
            }
            WrongPassword::Challenge => (401, self.challenge(message, "", arrival.at)),
            WrongPassword::Forbid => (
                403,
                Response::to(message, 403, "Forbidden").header("Server", SERVER),
            ),
        };
        let incident = self.count_rejection(arrival, account, status);
        Handled {
            incident: Some(incident),
            ..Handled::answer(answer)
        }
    }

    fn count_rejection(&mut self, arrival: Arrival, account: String, status: u16) -> Incident {
        self.stats.rejected += 1;
        let source = arrival.source.ip();
        let has_room = self.rejections.len() < MAX_SOURCES || self.rejections.contains_key(&source);
        let count = if has_room {
            let count = self.rejections.entry(source).or_default();
            *count += 1;
            *count
        } else {
            0
        };
        Incident::Rejected {
            source,
            account,
            status,
            count,
            at: arrival.at,
        }
    }

    fn challenge(&mut self, message: &Message<'_>, extra: &str, now: Timestamp) -> Response {
        let realm = &self.options.realm;
        let nonce = self.nonces.issue(&mut self.prng, now);
        let value = format!(
            "Digest realm=\"{realm}\", nonce=\"{nonce}\", qop=\"auth\", algorithm=MD5{extra}"
        );
        let (status, reason, header) = if message.method() == Some(b"INVITE") {
            (407, "Proxy Authentication Required", "Proxy-Authenticate")
        } else {
            (401, "Unauthorized", "WWW-Authenticate")
        };
        Response::to(message, status, reason)
            .header(header, value)
            .header("Server", SERVER)
    }
}

impl Handled {
    fn answer(answer: Response) -> Self {
        Self {
            answer: Some(answer.build()),
            ..Self::default()
        }
    }
}

fn plain_response(message: &Message<'_>, status: u16, reason: &str) -> Handled {
    Handled::answer(Response::to(message, status, reason).header("Server", SERVER))
}

/// Asks a phone whether it is alive, as PBXs do to keep a NAT binding open.
fn qualify(contact: &str, binding: Binding, prng: &mut Prng) -> OwnRequest {
    let Binding {
        source: target,
        local,
        until: _,
    } = binding;
    let datagram = Request::new("OPTIONS", contact)
        .header(
            "Via",
            format!(
                "SIP/2.0/UDP {local};branch=z9hG4bK{:016x};rport",
                prng.next_u64()
            ),
        )
        .header("Max-Forwards", "70")
        .header(
            "From",
            format!("<sip:ping@{local}>;tag={:08x}", prng.next_u32()),
        )
        .header("To", format!("<{contact}>"))
        .header("Call-ID", prng.hex_32())
        .header("CSeq", "1 OPTIONS")
        .header("User-Agent", SERVER)
        .build();
    OwnRequest {
        local,
        target,
        datagram,
    }
}

#[cfg(test)]
#[path = "core_tests.rs"]
mod tests;
