//! The login sessions that this host has seen, bounded in number, age and idle time. One that it
//! has not seen, or has forgotten in a restart, is resumed from the log.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use log_format::event::{CredentialKind, SignedIn};
use log_format::ids::{CredentialId, HostId};
use log_format::time::Timestamp;
use projections::access::MAX_SESSIONS;
use tokio::time::Instant;

use super::secret::digest;

/// A session ends this long after sign-in, even if it is in use.
pub(crate) const MAX_SESSION_AGE: Duration = Duration::from_secs(12 * 60 * 60);
/// A session ends when unused for this long.
pub(crate) const MAX_IDLE_TIME: Duration = Duration::from_secs(60 * 60);

/// The maximum number of sessions of one user at a host, so that no user displaces the others.
const MAX_USER_SESSIONS: usize = 16;
/// The maximum number of the provider's sessions at a host, including those of one-time passwords.
const MAX_PROVIDER_SESSIONS: usize = 256;
/// The maximum number of all customers' sessions at a host.
const MAX_CUSTOMER_SESSIONS: usize = MAX_SESSIONS - MAX_PROVIDER_SESSIONS;

/// A use is reported once the last use in the log is this old. Other hosts may therefore end an
/// idle session up to this much too early.
const REPORT_USE_AFTER: Duration = Duration::from_secs(5 * 60);
/// The maximum number of cached sessions that other hosts have opened. The least recently used one
/// is evicted, but not ended.
const MAX_CACHED_SESSIONS: usize = MAX_SESSIONS;
/// The maximum number of ended sessions that are remembered until the log records their end.
const MAX_CLOSED_SESSIONS: usize = 4 * MAX_SESSIONS;

/// The values derived from the secret in a cookie. Only the browser has the secret itself.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct SessionKey {
    /// The session's public id: 128 bits of the secret's hash.
    pub(crate) id: CredentialId,
    /// Every write must send this token in a header, so that other sites cannot write.
    pub(crate) csrf_token: String,
}

impl SessionKey {
    /// Derives the key from a cookie's secret. Sessions are looked up by hash, so timing reveals
    /// nothing about the secret.
    pub(crate) fn of(secret: &str) -> Self {
        let [hash, csrf] =
            [&b"session"[..], b"csrf"].map(|purpose| digest(&[purpose, secret.as_bytes()]));
        let id = CredentialId::new(hash.first_chunk().copied().unwrap_or_default());
        Self {
            id,
            csrf_token: URL_SAFE_NO_PAD.encode(csrf),
        }
    }
}

impl fmt::Debug for SessionKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SessionKey")
            .field("id", &self.id)
            .finish_non_exhaustive()
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LoginSession {
    /// Whether the session was opened by a user or with a one-time password.
    pub(crate) kind: CredentialKind,
    /// The session's public id, user and start time, as the log records them.
    pub(crate) record: SignedIn,
    /// When the session ends even if it is in use.
    expires_at: Instant,
    /// When the session ends unless it is used.
    idle_deadline: Instant,
    /// The last use that was recorded in the log or queued for it.
    last_reported_use: Timestamp,
    /// The address from which the session was last used.
    source: Option<IpAddr>,
    /// The customer against whose share the session counts; `None` for the provider.
    customer: Option<String>,
}

impl LoginSession {
    /// A session that begins now.
    pub(crate) fn new(kind: CredentialKind, record: SignedIn, now: Instant) -> Self {
        let expires_at = now + MAX_SESSION_AGE;
        let idle_deadline = now + MAX_IDLE_TIME;
        let reported = record.at;
        Self {
            kind,
            record,
            expires_at,
            idle_deadline,
            last_reported_use: reported,
            source: None,
            customer: None,
        }
    }

    /// Rebuilds a session from the log. `wall_clock` is the wall-clock time at `now`.
    pub(crate) fn from_log(
        kind: CredentialKind,
        record: SignedIn,
        used_at: Timestamp,
        wall_clock: Timestamp,
        now: Instant,
    ) -> Self {
        let expires_at = now + MAX_SESSION_AGE.saturating_sub(wall_clock.since(record.at));
        let idle_deadline = now + MAX_IDLE_TIME.saturating_sub(wall_clock.since(used_at));
        Self {
            kind,
            record,
            expires_at,
            idle_deadline,
            last_reported_use: used_at,
            source: None,
            customer: None,
        }
    }

    /// The time from `now` until the session expires even if it is in use.
    pub(crate) fn remaining(&self, now: Instant) -> Duration {
        self.expires_at.saturating_duration_since(now)
    }

    pub(crate) fn is_live(&self, now: Instant) -> bool {
        now < self.expires_at.min(self.idle_deadline)
    }
}

/// The sessions that this host has seen.
#[derive(Debug, Default)]
pub(crate) struct Sessions {
    by_id: BTreeMap<CredentialId, LoginSession>,
    /// Sessions that have ended here, the oldest first. The log may still have them open.
    closed: VecDeque<CredentialId>,
    /// Sessions whose use is not reported yet.
    used: BTreeSet<CredentialId>,
}

impl Sessions {
    /// Adds a session of this host, and counts it against the least busy of `customers`. Another
    /// session of this host ends if there are too many.
    pub(crate) fn open(&mut self, mut session: LoginSession, customers: &[String], now: Instant) {
        self.by_id.retain(|_, session| session.is_live(now));
        let counts = self.counts_by_customer(session.record.host);
        session.customer = customers
            .iter()
            .min_by_key(|name| counts.get(&Some(name.as_str())))
            .cloned();
        if let Some(displaced) = self.displaced_by(&session) {
            self.close(|id| id == displaced);
        }
        self.by_id.insert(session.record.session, session);
    }

    /// Loads an open session from the log, unless it has ended here.
    pub(crate) fn resume(
        &mut self,
        from_log: LoginSession,
        customers: &[String],
        this_host: HostId,
        now: Instant,
    ) {
        let id = from_log.record.session;
        if let Some(cached) = self.by_id.get_mut(&id) {
            if cached.last_reported_use < from_log.last_reported_use {
                cached.last_reported_use = from_log.last_reported_use;
                cached.idle_deadline = cached.idle_deadline.max(from_log.idle_deadline);
            }
            return;
        }
        if self.closed.contains(&id) || !from_log.is_live(now) {
            return;
        }
        if from_log.record.host == this_host {
            self.open(from_log, customers, now);
        } else {
            let others = self
                .by_id
                .values()
                .filter(|session| session.record.host != this_host);
            let least_recently_used = others
                .clone()
                .min_by_key(|session| session.idle_deadline)
                .map(|session| session.record.session);
            if let Some(least_recently_used) = least_recently_used
                && others.count() >= MAX_CACHED_SESSIONS
            {
                self.by_id.remove(&least_recently_used);
            }
            self.by_id.insert(id, from_log);
        }
    }

    fn opened_by(&self, host: HostId) -> impl Iterator<Item = &LoginSession> + Clone {
        self.by_id
            .values()
            .filter(move |session| session.record.host == host)
    }

    /// Counts a host's sessions by customer; the key `None` is the provider.
    fn counts_by_customer(&self, host: HostId) -> BTreeMap<Option<&str>, usize> {
        let mut counts = BTreeMap::new();
        for session in self.opened_by(host) {
            *counts.entry(session.customer.as_deref()).or_default() += 1;
        }
        counts
    }

    /// The session that must end to admit a new one: the least recently used one of the same user,
    /// or else of the customer with the most. Provider and customers never displace each other.
    fn displaced_by(&self, new: &LoginSession) -> Option<CredentialId> {
        let host_sessions = self.opened_by(new.record.host);
        let user_sessions = host_sessions.clone().filter(|other| {
            other.kind == CredentialKind::UserSession && other.record.by == new.record.by
        });
        if user_sessions.clone().count() >= MAX_USER_SESSIONS {
            return user_sessions
                .min_by_key(|other| other.idle_deadline)
                .map(|other| other.record.session);
        }
        let is_customer = new.customer.is_some();
        let same_pool = host_sessions.filter(|other| other.customer.is_some() == is_customer);
        let limit = if is_customer {
            MAX_CUSTOMER_SESSIONS
        } else {
            MAX_PROVIDER_SESSIONS
        };
        if same_pool.clone().count() < limit {
            return None;
        }
        let mut counts = self.counts_by_customer(new.record.host);
        *counts.entry(new.customer.as_deref()).or_default() += 1;
        let displaced = same_pool.max_by_key(|other| {
            (
                counts.get(&other.customer.as_deref()).copied(),
                Reverse(other.idle_deadline),
            )
        });
        displaced.map(|other| other.record.session)
    }

    /// Finds a live session and records a use of it. `wall_clock` is the wall-clock time at `now`.
    pub(crate) fn touch(
        &mut self,
        id: CredentialId,
        wall_clock: Timestamp,
        now: Instant,
    ) -> Option<LoginSession> {
        let session = self
            .by_id
            .get_mut(&id)
            .filter(|session| session.is_live(now))?;
        session.idle_deadline = now + MAX_IDLE_TIME;
        if wall_clock.since(session.last_reported_use) >= REPORT_USE_AFTER
            && self.used.len() < MAX_SESSIONS
        {
            session.last_reported_use = wall_clock;
            self.used.insert(id);
        }
        Some(session.clone())
    }

    /// Takes the sessions whose use has yet to be reported to the log.
    pub(crate) fn take_used(&mut self) -> Vec<CredentialId> {
        std::mem::take(&mut self.used).into_iter().collect()
    }

    pub(crate) fn is_live(&self, id: CredentialId, now: Instant) -> bool {
        self.by_id
            .get(&id)
            .is_some_and(|session| session.is_live(now))
    }

    /// Notes the address from which a session was used.
    pub(crate) fn used_from(&mut self, id: CredentialId, source: Option<IpAddr>) {
        if let Some(session) = self.by_id.get_mut(&id) {
            session.source = source;
        }
    }

    /// The addresses from which live sessions were used last.
    pub(crate) fn sources(&self, now: Instant) -> BTreeSet<IpAddr> {
        let live = self.by_id.values().filter(|session| session.is_live(now));
        live.filter_map(|session| session.source).collect()
    }

    /// The live sessions that a host has opened.
    pub(crate) fn live_sessions(&self, host: HostId, now: Instant) -> Vec<SignedIn> {
        let live = self.opened_by(host).filter(|session| session.is_live(now));
        live.map(|session| session.record.clone()).collect()
    }

    /// Ends the chosen sessions.
    pub(crate) fn close(&mut self, is_chosen: impl Fn(CredentialId) -> bool) {
        self.closed
            .extend(self.by_id.keys().copied().filter(|id| is_chosen(*id)));
        self.closed
            .drain(..self.closed.len().saturating_sub(MAX_CLOSED_SESSIONS));
        self.by_id.retain(|id, _| !is_chosen(*id));
    }
}

#[cfg(test)]
mod tests;
