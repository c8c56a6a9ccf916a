//! Who is calling: a cookie session of the console, or the local token of this host's command line.
//!
//! There is one administrator, who signs in with a one-time password that the host prints. No route
//! is open by default.

mod back_off;
mod cross_site;
mod names;
mod one_time;
mod secret;
mod sessions;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use http::HeaderMap;
use http::header::{AUTHORIZATION, COOKIE};
use log_format::event::{Actor, Credential, CredentialKind, SignedIn, Text};
use log_format::ids::{CredentialId, HostId};
use log_format::time::Timestamp;
use projections::decide::Caller;
use tokio::time::Instant;

use self::back_off::BackOff;
pub(crate) use self::cross_site::{check_origin, check_token};
pub(crate) use self::names::ServerNames;
use self::one_time::OneTimePasswords;
pub use self::secret::{LocalToken, NotALocalToken};
pub(crate) use self::secret::{digest, random_text};
pub(crate) use self::sessions::{LONGEST, LoginSession, SessionKey, Sessions};
use crate::error::{ApiError, Code};
use crate::ports::{NoRandomness, Random};

/// The name in the log of a user who signed in with a one-time password.
pub(crate) const ADMINISTRATOR: &str = "administrator";
/// The name in the log of this host's command line.
pub(crate) const LOCAL: &str = "local";

/// An authenticated caller.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Principal {
    /// A user of the console.
    Session {
        /// Where the session is kept.
        key: SessionKey,
        /// The session as it was when the request came.
        session: LoginSession,
    },
    /// The command line on this host.
    LocalToken,
}

impl Principal {
    /// The name in the log.
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::Session { .. } => ADMINISTRATOR,
            Self::LocalToken => LOCAL,
        }
    }
}

/// Sessions, pending password and local token of one host.
pub(crate) struct Auth {
    sessions: Mutex<Sessions>,
    back_off: Mutex<BackOff>,
    passwords: OneTimePasswords,
    token: LocalToken,
    /// The public name of `token`.
    token_id: CredentialId,
    /// Opens `/metrics` alone.
    metrics_token: LocalToken,
    cookie: Cookie,
    random: Random,
}

impl Auth {
    /// Starts without sessions and without a pending password.
    pub(crate) fn new(
        [token, metrics_token]: [LocalToken; 2],
        cookie: Cookie,
        random: Random,
    ) -> Result<Self, NoRandomness> {
        Ok(Self {
            sessions: Mutex::new(Sessions::default()),
            back_off: Mutex::new(BackOff::default()),
            passwords: OneTimePasswords::new(&random)?,
            token,
            token_id: draw_id(&random)?,
            metrics_token,
            cookie,
            random,
        })
    }

    /// Finds the caller. With a wrong bearer token a valid cookie does not count.
    pub(crate) fn identify(&self, headers: &HeaderMap, now: Instant) -> Option<Principal> {
        if headers.contains_key(AUTHORIZATION) {
            return self.token.is(bearer(headers)?).then_some(Principal::LocalToken);
        }
        let key = SessionKey::of(self.cookie.find(headers)?);
        let session = lock(&self.sessions).touch(&key, now)?;
        Some(Principal::Session { key, session })
    }

    /// The caller as commands name it.
    pub(crate) fn caller(&self, principal: &Principal, address: IpAddr) -> Caller {
        let (kind, id) = match principal {
            Principal::Session { session, .. } => (CredentialKind::Session, session.record.session),
            Principal::LocalToken => (CredentialKind::LocalToken, self.token_id),
        };
        Caller { actor: actor(principal.name()), credential: Some(Credential { kind, id, address }) }
    }

    /// The kind of cookie, which follows the transport.
    pub(crate) const fn cookie(&self) -> Cookie {
        self.cookie
    }

    /// Whether the request has the token of monitoring.
    pub(crate) fn is_monitoring(&self, headers: &HeaderMap) -> bool {
        bearer(headers).is_some_and(|token| self.metrics_token.is(token))
    }

    /// Notes the address from which a session was used.
    pub(crate) fn used_from(&self, key: &SessionKey, source: IpAddr) {
        lock(&self.sessions).used_from(key, source);
    }

    /// The addresses from which live sessions were used last.
    pub(crate) fn sources(&self, now: Instant) -> BTreeSet<IpAddr> {
        lock(&self.sessions).sources(now)
    }

    /// Whether a session is live; does not count as its use.
    pub(crate) fn is_live(&self, key: &SessionKey, now: Instant) -> bool {
        lock(&self.sessions).is_live(key, now)
    }

    /// Opens a session for a pending password. A wrong password takes as long as the right one.
    pub(crate) async fn sign_in(
        &self,
        password: String,
        from: IpAddr,
        host: HostId,
        at: Timestamp,
    ) -> Result<Opened, ApiError> {
        let now = Instant::now();
        lock(&self.back_off).admit(from, now).map_err(too_many)?;
        if !self.passwords.spend(password, now).await? {
            return Err(ApiError::new(
                Code::WrongPassword,
                "ask this host for a new one-time password: palisade user one-time-password",
            ));
        }
        lock(&self.back_off).forgive(from);
        let id = secret::random_text(&self.random).map_err(no_randomness)?;
        let csrf_token = secret::random_text(&self.random).map_err(no_randomness)?;
        let session = draw_id(&self.random).map_err(no_randomness)?;
        let record = SignedIn { session, host, address: from, at, by: actor(ADMINISTRATOR) };
        let session = LoginSession::new(record, csrf_token, now);
        let key = SessionKey::of(&id);
        let mut sessions = lock(&self.sessions);
        sessions.open(key.clone(), session.clone(), now);
        sessions.used_from(&key, from);
        drop(sessions);
        Ok(Opened { cookie: self.cookie.set(&id), session })
    }

    /// The live sessions of this host.
    pub(crate) fn live(&self, now: Instant) -> Vec<SignedIn> {
        lock(&self.sessions).live(now)
    }

    /// Ends the chosen sessions.
    pub(crate) fn close(&self, is_chosen: impl Fn(CredentialId) -> bool) {
        lock(&self.sessions).close(is_chosen);
    }

    /// Makes a new pending password.
    pub(crate) fn issue_password(&self) -> Result<String, NoRandomness> {
        self.passwords.issue(&self.random, Instant::now())
    }
}

/// A session just opened.
#[derive(Debug)]
pub(crate) struct Opened {
    /// The `Set-Cookie` header.
    pub(crate) cookie: String,
    /// The session.
    pub(crate) session: LoginSession,
}

/// Name and attributes of the session cookie.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cookie {
    /// Over TLS: `__Host-` makes the browser insist on Secure, on this host alone and on the whole
    /// path.
    Secure,
    /// Over plain HTTP on loopback, where browsers refuse Secure cookies.
    Loopback,
}

impl Cookie {
    const fn name(self) -> &'static str {
        match self {
            Self::Secure => "__Host-session",
            Self::Loopback => "palisade-session",
        }
    }

    const fn attributes(self) -> &'static str {
        match self {
            Self::Secure => "Path=/; HttpOnly; Secure; SameSite=Strict",
            Self::Loopback => "Path=/; HttpOnly; SameSite=Strict",
        }
    }

    fn find(self, headers: &HeaderMap) -> Option<&str> {
        let texts = headers.get_all(COOKIE).iter().filter_map(|value| value.to_str().ok());
        let mut pairs = texts.flat_map(|text| text.split(';')).filter_map(|pair| pair.trim().split_once('='));
        pairs.find(|(name, _)| *name == self.name()).map(|(_, value)| value)
    }

    fn set(self, id: &str) -> String {
        let seconds = LONGEST.as_secs();
        format!("{}={id}; {}; Max-Age={seconds}", self.name(), self.attributes())
    }

    /// The header that makes a browser forget the cookie.
    pub(crate) fn clear(self) -> String {
        format!("{}=; {}; Max-Age=0", self.name(), self.attributes())
    }
}

fn actor(name: &str) -> Actor {
    Actor::Administrator(Text::new(name.as_bytes()))
}

fn draw_id(random: &Random) -> Result<CredentialId, NoRandomness> {
    let mut id = [0; 16];
    random(&mut id)?;
    Ok(CredentialId::new(id))
}

/// The token of an `Authorization` header.
fn bearer(headers: &HeaderMap) -> Option<&str> {
    headers.get(AUTHORIZATION)?.to_str().ok()?.strip_prefix("Bearer ")
}

fn too_many(wait: Duration) -> ApiError {
    let seconds = wait.as_secs().max(1);
    ApiError::new(Code::TooManyAttempts, format!("wait {seconds} s and try again")).retry_after(wait)
}

pub(crate) fn no_randomness(error: NoRandomness) -> ApiError {
    tracing::error!(error = &error as &dyn std::error::Error, "the operating system gives no random bytes");
    ApiError::new(Code::Internal, "this host cannot draw random numbers; see its log")
}

/// Ignores poisoning: no critical section here leaves its state half changed.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
