//! Authentication: the secrets that callers present. They are a session's cookie, an API token, or
//! the *local token*, which this host's command line reads from a file.
//!
//! [`Auth`] holds one host's sessions, one-time passwords and back-offs, and keeps secrets only as
//! hashes. What a caller may do is decided in [`crate::authorize`].

pub(crate) mod api_token;
mod back_off;
mod cross_site;
mod names;
mod one_time;
pub(crate) mod password;
pub(crate) mod resume;
mod secret;
mod sessions;
#[cfg(test)]
mod tests;
pub(crate) mod totp;

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use http::HeaderMap;
use http::header::{AUTHORIZATION, COOKIE};
use log_format::event::{Actor, ApiTokenId, CredentialKind, SignedIn, Text};
use log_format::ids::{CredentialId, HostId};
use log_format::time::Timestamp;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use self::back_off::BackOff;
pub(crate) use self::cross_site::{check_origin, check_token};
pub(crate) use self::names::AllowedHosts;
use self::one_time::OneTimePasswords;
pub(crate) use self::one_time::generate_password;
pub use self::secret::{LocalToken, NotALocalToken};
pub(crate) use self::secret::{digest, generate, random_text};
pub(crate) use self::sessions::{LoginSession, MAX_SESSION_AGE, SessionKey, Sessions};
use crate::error::{ApiError, Code};
use crate::ports::{NoRandomness, Random};

/// The name in the log of a user who signed in with a one-time password.
pub(crate) const ADMINISTRATOR: &str = "administrator";
/// The name in the log of this host's command line.
pub(crate) const LOCAL: &str = "local";

/// The credential of a request.
pub(crate) enum PresentedSecret {
    /// A cookie, which is not checked yet.
    Session(SessionKey),
    /// The token of this host's command line, by its public id.
    LocalToken(CredentialId),
    /// A text with the form of an API token, and its hash, which is not checked yet.
    ApiToken(ApiTokenId, [u8; 32]),
}

/// From where, at which host and when a client signs in.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SignInOrigin {
    pub(crate) address: IpAddr,
    pub(crate) host: HostId,
    pub(crate) at: Timestamp,
}

/// The sessions, pending one-time passwords and local token of one host.
pub(crate) struct Auth {
    sessions: Mutex<Sessions>,
    /// Limits how many unknown cookies are checked with the leader at once.
    unknown_cookies: Semaphore,
    back_off: Mutex<BackOff>,
    /// Separate, so that guesses at users' passwords do not delay sign-ins with a one-time
    /// password.
    one_time_back_off: Mutex<BackOff>,
    passwords: OneTimePasswords,
    /// Hashes users' passwords. One-time passwords have a separate hasher, so they never wait
    /// behind guesses.
    pub(crate) hasher: password::Hasher,
    token: LocalToken,
    /// The public id of `token`.
    token_id: CredentialId,
    /// Grants access to `/metrics` only.
    metrics_token: LocalToken,
    cookie: Cookie,
    random: Random,
}

impl Auth {
    pub(crate) fn new(
        [token, metrics_token]: [LocalToken; 2],
        cookie: Cookie,
        random: Random,
    ) -> Result<Self, NoRandomness> {
        Ok(Self {
            sessions: Mutex::new(Sessions::default()),
            unknown_cookies: Semaphore::new(resume::MAX_UNKNOWN_COOKIES),
            back_off: Mutex::new(BackOff::default()),
            one_time_back_off: Mutex::default(),
            passwords: OneTimePasswords::new(&random)?,
            hasher: password::Hasher::default(),
            token,
            token_id: CredentialId::new(generate(&random)?),
            metrics_token,
            cookie,
            random,
        })
    }

    /// Extracts the request's credential. If a bearer token is wrong, a valid cookie is ignored.
    pub(crate) fn identify(&self, headers: &HeaderMap) -> Option<PresentedSecret> {
        if headers.contains_key(AUTHORIZATION) {
            let text = bearer(headers)?;
            let api_token = api_token::id_of(text)
                .map(|id| PresentedSecret::ApiToken(id, api_token::hash(text)));
            return api_token.or_else(|| {
                self.token
                    .matches(text)
                    .then_some(PresentedSecret::LocalToken(self.token_id))
            });
        }
        Some(PresentedSecret::Session(SessionKey::of(
            self.cookie.find(headers)?,
        )))
    }

    /// The sessions that this host has seen. Lock order: the read models first, then this mutex.
    pub(crate) fn sessions(&self) -> MutexGuard<'_, Sessions> {
        lock(&self.sessions)
    }

    /// The kind of cookie, which depends on whether TLS is used.
    pub(crate) const fn cookie(&self) -> Cookie {
        self.cookie
    }

    /// Whether the request carries the token for `/metrics`.
    pub(crate) fn is_monitoring(&self, headers: &HeaderMap) -> bool {
        bearer(headers).is_some_and(|token| self.metrics_token.matches(token))
    }

    /// Whether a request has the token of this host's command line.
    pub(crate) fn is_command_line(&self, headers: &HeaderMap) -> bool {
        bearer(headers).is_some_and(|token| self.token.matches(token))
    }

    /// Notes the address from which a session was used.
    pub(crate) fn record_source_address(&self, key: &SessionKey, source: Option<IpAddr>) {
        lock(&self.sessions).used_from(key.id, source);
    }

    /// The addresses from which live sessions were used last.
    pub(crate) fn session_addresses(&self, now: Instant) -> BTreeSet<IpAddr> {
        lock(&self.sessions).sources(now)
    }

    /// Whether a session is live; does not count as its use.
    pub(crate) fn is_live(&self, key: &SessionKey, now: Instant) -> bool {
        lock(&self.sessions).is_live(key.id, now)
    }

    /// Opens a session with a one-time password. A wrong password takes as long as the right one.
    pub(crate) async fn sign_in(
        &self,
        password: String,
        origin: SignInOrigin,
    ) -> Result<OpenedSession, ApiError> {
        lock(&self.one_time_back_off)
            .admit(origin.address, Instant::now())
            .map_err(too_many_attempts_error)?;
        if !self.passwords.consume(password, Instant::now()).await? {
            return Err(ApiError::new(
                Code::WrongPassword,
                "ask this host for a new one-time password: palisade user one-time-password",
            ));
        }
        lock(&self.one_time_back_off).reset(origin.address, None);
        let opened = self.open_session(CredentialKind::Session, ADMINISTRATOR, &[], origin)?;
        self.record_source_address(&opened.key, Some(origin.address));
        Ok(opened)
    }

    /// Counts an attempt of an address at an account, or says how long to wait.
    pub(crate) fn admit_attempt(
        &self,
        from: IpAddr,
        account: Option<&str>,
    ) -> Result<(), ApiError> {
        let mut back_off = lock(&self.back_off);
        let now = Instant::now();
        back_off.admit(from, now).map_err(too_many_attempts_error)?;
        account
            .map_or(Ok(()), |account| back_off.admit_account(account, now))
            .map_err(too_many_attempts_error)
    }

    /// Resets the back-off after a correct password.
    pub(crate) fn reset_back_off(&self, from: IpAddr, account: Option<&str>) {
        lock(&self.back_off).reset(from, account);
    }

    /// Opens a session. `customers` is empty for a user of the provider.
    pub(crate) fn open_session(
        &self,
        kind: CredentialKind,
        name: &str,
        customers: &[String],
        origin: SignInOrigin,
    ) -> Result<OpenedSession, NoRandomness> {
        let SignInOrigin { address, host, at } = origin;
        let now = Instant::now();
        let secret = random_text(&self.random)?;
        let key = SessionKey::of(&secret);
        let session = LoginSession::new(
            kind,
            SignedIn {
                session: key.id,
                host,
                address,
                at,
                by: actor(name),
            },
            now,
        );
        lock(&self.sessions).open(session.clone(), customers, now);
        Ok(OpenedSession {
            cookie: self.cookie.set_cookie_header(&secret),
            key,
            session,
        })
    }

    /// Ends the chosen sessions.
    pub(crate) fn close_sessions(&self, is_chosen: impl Fn(CredentialId) -> bool) {
        lock(&self.sessions).close(is_chosen);
    }

    /// Issues a new one-time password.
    pub(crate) fn issue_password(&self) -> Result<String, NoRandomness> {
        self.passwords.issue(&self.random, Instant::now())
    }
}

#[derive(Debug)]
pub(crate) struct OpenedSession {
    /// The `Set-Cookie` header.
    pub(crate) cookie: String,
    pub(crate) key: SessionKey,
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
        let texts = headers
            .get_all(COOKIE)
            .iter()
            .filter_map(|value| value.to_str().ok());
        let mut pairs = texts
            .flat_map(|text| text.split(';'))
            .filter_map(|pair| pair.trim().split_once('='));
        pairs
            .find(|(name, _)| *name == self.name())
            .map(|(_, value)| value)
    }

    fn set_cookie_header(self, id: &str) -> String {
        let seconds = MAX_SESSION_AGE.as_secs();
        format!(
            "{}={id}; {}; Max-Age={seconds}",
            self.name(),
            self.attributes()
        )
    }

    /// The header that makes a browser forget the cookie.
    pub(crate) fn clear_cookie_header(self) -> String {
        format!("{}=; {}; Max-Age=0", self.name(), self.attributes())
    }
}

pub(crate) fn actor(name: &str) -> Actor {
    Actor::Administrator(Text::new(name.as_bytes()))
}

/// The token of an `Authorization` header.
pub(crate) fn bearer(headers: &HeaderMap) -> Option<&str> {
    headers
        .get(AUTHORIZATION)?
        .to_str()
        .ok()?
        .strip_prefix("Bearer ")
}

fn too_many_attempts_error(wait: Duration) -> ApiError {
    let seconds = wait.as_secs().max(1);
    ApiError::new(
        Code::TooManyAttempts,
        format!("wait {seconds} s and try again"),
    )
    .retry_after(wait)
}

/// Ignores poisoning: no critical section here leaves its state half changed.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
