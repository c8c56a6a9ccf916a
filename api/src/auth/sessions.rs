//! Login sessions: in memory only, bounded in number, age and idle time.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use log_format::event::{CredentialKind, SignedIn};
use log_format::ids::CredentialId;
use projections::decide::MAX_SESSIONS;
use tokio::time::Instant;

use super::secret::digest;

/// A session ends this long after sign-in, even if it is in use.
pub(crate) const LONGEST: Duration = Duration::from_secs(12 * 60 * 60);
/// A session ends when unused for this long.
pub(crate) const LONGEST_IDLE: Duration = Duration::from_secs(60 * 60);

/// Sessions of one user at a host, so that no user displaces those of the others.
const MOST_OF_USER: usize = 16;
/// Sessions of the provider at a host, with those of one-time passwords.
const MOST_OF_PROVIDER: usize = 256;
/// Sessions of all customers at a host.
const MOST_OF_CUSTOMERS: usize = MAX_SESSIONS - MOST_OF_PROVIDER;

/// The key of a session: the hash of the id in its cookie. Only the browser has the id itself.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SessionKey([u8; 32]);

impl SessionKey {
    /// The key for a cookie's id. The time of looking up a hash reveals nothing about the id.
    pub(crate) fn of(id: &str) -> Self {
        Self(digest(&[b"session", id.as_bytes()]))
    }
}

impl fmt::Debug for SessionKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SessionKey(…)")
    }
}

/// A user's session.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct LoginSession {
    /// Whether a user or a one-time password opened it.
    pub(crate) kind: CredentialKind,
    /// Its public name, user and beginning, as the log gets them.
    pub(crate) record: SignedIn,
    /// Every write must repeat it in a header, so that other sites cannot write.
    pub(crate) csrf_token: String,
    began: Instant,
    used: Instant,
    /// The address from which it was used last.
    source: Option<IpAddr>,
    /// The customer's partition for which it counts; `None`: it is the provider's.
    partition: Option<String>,
}

impl LoginSession {
    /// A session that begins now.
    pub(crate) const fn new(
        kind: CredentialKind,
        record: SignedIn,
        csrf_token: String,
        now: Instant,
    ) -> Self {
        Self { kind, record, csrf_token, began: now, used: now, source: None, partition: None }
    }

    /// How long it lasts from `now` on if it is used.
    pub(crate) fn remaining(&self, now: Instant) -> Duration {
        LONGEST.saturating_sub(now.saturating_duration_since(self.began))
    }

    fn is_live(&self, now: Instant) -> bool {
        !self.remaining(now).is_zero() && now.saturating_duration_since(self.used) < LONGEST_IDLE
    }
}

impl fmt::Debug for LoginSession {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LoginSession").field("record", &self.record).finish_non_exhaustive()
    }
}

/// Every session of this host.
#[derive(Debug, Default)]
pub(crate) struct Sessions {
    by_key: BTreeMap<SessionKey, LoginSession>,
}

impl Sessions {
    /// Adds a session, which counts for the least busy of a customer's `partitions`. Another
    /// session ends if there are too many.
    pub(crate) fn open(
        &mut self,
        key: SessionKey,
        mut session: LoginSession,
        partitions: &[String],
        now: Instant,
    ) {
        self.by_key.retain(|_, session| session.is_live(now));
        let counts = self.counts();
        session.partition = partitions.iter().min_by_key(|name| counts.get(&Some(name.as_str()))).cloned();
        if let Some(displaced) = self.displaced_by(&session) {
            self.by_key.remove(&displaced);
        }
        self.by_key.insert(key, session);
    }

    /// The number of sessions of each partition, and of the provider.
    fn counts(&self) -> BTreeMap<Option<&str>, usize> {
        let mut counts = BTreeMap::new();
        for session in self.by_key.values() {
            *counts.entry(session.partition.as_deref()).or_default() += 1;
        }
        counts
    }

    /// The session that must end for a new one: that unused for longest, of the same user or else
    /// of the partition with the most. Provider and customers never displace each other.
    fn displaced_by(&self, new: &LoginSession) -> Option<SessionKey> {
        let of_user = self.by_key.iter().filter(|(_, other)| {
            other.kind == CredentialKind::UserSession && other.record.by == new.record.by
        });
        if MOST_OF_USER <= of_user.clone().count() {
            return of_user.min_by_key(|(_, other)| other.used).map(|(key, _)| key.clone());
        }
        let is_customer = new.partition.is_some();
        let rivals = self.by_key.iter().filter(|(_, other)| other.partition.is_some() == is_customer);
        let most = if is_customer { MOST_OF_CUSTOMERS } else { MOST_OF_PROVIDER };
        if rivals.clone().count() < most {
            return None;
        }
        let mut counts = self.counts();
        *counts.entry(new.partition.as_deref()).or_default() += 1;
        let displaced = rivals
            .max_by_key(|(_, other)| (counts.get(&other.partition.as_deref()).copied(), Reverse(other.used)));
        displaced.map(|(key, _)| key.clone())
    }

    /// Finds a live session and counts this as its use.
    pub(crate) fn touch(&mut self, key: &SessionKey, now: Instant) -> Option<LoginSession> {
        if !self.is_live(key, now) {
            self.by_key.remove(key);
            return None;
        }
        let session = self.by_key.get_mut(key)?;
        session.used = now;
        Some(session.clone())
    }

    /// Whether a session is live.
    pub(crate) fn is_live(&self, key: &SessionKey, now: Instant) -> bool {
        self.by_key.get(key).is_some_and(|session| session.is_live(now))
    }

    /// Notes the address from which a session was used.
    pub(crate) fn used_from(&mut self, key: &SessionKey, source: Option<IpAddr>) {
        if let Some(session) = self.by_key.get_mut(key) {
            session.source = source;
        }
    }

    /// The addresses from which live sessions were used last.
    pub(crate) fn sources(&self, now: Instant) -> BTreeSet<IpAddr> {
        let live = self.by_key.values().filter(|session| session.is_live(now));
        live.filter_map(|session| session.source).collect()
    }

    /// The live sessions.
    pub(crate) fn live(&self, now: Instant) -> Vec<SignedIn> {
        let live = self.by_key.values().filter(|session| session.is_live(now));
        live.map(|session| session.record.clone()).collect()
    }

    /// Ends the chosen sessions.
    pub(crate) fn close(&mut self, is_chosen: impl Fn(CredentialId) -> bool) {
        self.by_key.retain(|_, session| !is_chosen(session.record.session));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn session(now: Instant) -> LoginSession {
        let (session, host, at) = Default::default();
        let record =
            SignedIn { session, host, address: [192, 0, 2, 1].into(), at, by: crate::auth::actor("ana") };
        LoginSession::new(CredentialKind::Session, record, "token".to_owned(), now)
    }

    #[test]
    fn a_session_has_a_source_as_long_as_it_lives() {
        let (mut sessions, start) = (Sessions::default(), Instant::now());
        let key = SessionKey::of("id");
        sessions.open(key.clone(), session(start), &[], start);
        assert_eq!(sessions.sources(start), BTreeSet::new(), "the session was not used yet");
        let (one, two) = (IpAddr::from([192, 0, 2, 1]), IpAddr::from([192, 0, 2, 2]));
        sessions.used_from(&key, Some(one));
        sessions.used_from(&key, Some(two));
        assert_eq!(sessions.sources(start), BTreeSet::from([two]));
        assert_eq!(sessions.sources(start + LONGEST_IDLE), BTreeSet::new());
    }

    #[test]
    fn a_session_ends_after_an_hour_without_use() {
        let (mut sessions, start) = (Sessions::default(), Instant::now());
        let key = SessionKey::of("id");
        sessions.open(key.clone(), session(start), &[], start);
        let used = start + LONGEST_IDLE - Duration::from_secs(1);
        assert!(sessions.touch(&key, used).is_some());
        assert!(sessions.touch(&key, used + LONGEST_IDLE - Duration::from_secs(1)).is_some());
        assert!(sessions.touch(&key, used + LONGEST_IDLE * 2).is_none());
    }

    #[test]
    fn a_session_ends_after_twelve_hours_of_use() {
        let (mut sessions, start) = (Sessions::default(), Instant::now());
        let key = SessionKey::of("id");
        sessions.open(key.clone(), session(start), &[], start);
        let step = Duration::from_secs(30 * 60);
        for half_hours in 1..24 {
            assert!(sessions.touch(&key, start + step * half_hours).is_some(), "{half_hours} half hours");
        }
        assert!(sessions.touch(&key, start + step * 24).is_none());
    }

    #[test]
    fn the_session_unused_for_longest_makes_room() {
        let (mut sessions, start) = (Sessions::default(), Instant::now());
        let key = |number: u32| SessionKey::of(&number.to_string());
        for number in 0..=u32::try_from(MOST_OF_PROVIDER).unwrap() {
            let now = start + Duration::from_secs(u64::from(number));
            sessions.open(key(number), session(now), &[], now);
        }
        assert_eq!(sessions.by_key.len(), MOST_OF_PROVIDER);
        let now = start + Duration::from_secs(300);
        assert!(!sessions.is_live(&key(0), now));
        assert!(sessions.is_live(&key(1), now));
    }

    #[test]
    fn customers_displace_neither_the_provider_nor_a_quieter_customer() {
        let (mut sessions, start, mut opened) = (Sessions::default(), Instant::now(), 0);
        let mut open = |partitions: &[String]| {
            opened += 1;
            let (key, now) = (SessionKey::of(&opened.to_string()), start + Duration::from_millis(opened));
            sessions.open(key.clone(), session(now), partitions, now);
            key
        };
        let oldest = [open(&[]), open(&["quiet".to_owned()])];
        for number in 0..MAX_SESSIONS {
            open(&[format!("loud-{}", number % 50), "loud-0".to_owned()]);
        }
        assert!(oldest.iter().all(|key| sessions.is_live(key, start)));
        assert_eq!(sessions.by_key.len(), MOST_OF_CUSTOMERS + 1);
    }
}
