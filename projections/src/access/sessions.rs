//! The sessions of all hosts. A session's public name is a hash of its cookie, so every host can
//! check a cookie against the log. The host that opened a session ends it when it expires.

use std::collections::BTreeMap;

use log_format::event::{
    AccessEvent, AccountEvent, Event, HostEvent, SessionsEnded, SessionsUsed, SignInsFailed,
    SignedIn,
};
use log_format::ids::{CredentialId, HostId, LogIndex, Origin, UserId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::cluster::{Hosts, require_own_report};
use crate::common::Rejection;

/// The maximum number of open sessions of one host, those of the provider and of all customers
/// together.
pub const MAX_SESSIONS: usize = 1_024;
/// The number of sessions that are remembered for one host. Ended ones are kept, so that a host
/// which is behind cannot use them.
const MAX_REMEMBERED_SESSIONS: usize = 2 * MAX_SESSIONS;

/// Open and recently ended sessions.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Sessions {
    by_id: BTreeMap<CredentialId, Session>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Session {
    began: SignedIn,
    /// `None` if a one-time password opened the session.
    user: Option<UserId>,
    is_open: bool,
    /// The last use that a host has reported.
    used_at: Timestamp,
    /// The entry that opened or ended the session.
    changed: LogIndex,
}

impl Sessions {
    /// The sessions that have not ended.
    pub fn open_sessions(&self) -> impl Iterator<Item = &SignedIn> {
        self.by_id
            .values()
            .filter(|session| session.is_open)
            .map(|session| &session.began)
    }

    /// The beginning and the last reported use of an open session.
    pub fn get(&self, id: CredentialId) -> Option<(&SignedIn, Timestamp)> {
        let session = self.by_id.get(&id).filter(|session| session.is_open)?;
        Some((&session.began, session.used_at))
    }

    /// Records the use of sessions, ignoring those that are not open. A time in the future is
    /// replaced by `now`, since it would keep a session open for longer.
    pub(super) fn record_uses(
        &self,
        SessionsUsed { mut sessions, at }: SessionsUsed,
        now: Timestamp,
    ) -> Vec<Event> {
        sessions.retain(|id| self.get(*id).is_some());
        sessions.truncate(MAX_SESSIONS);
        Vec::from_iter((!sessions.is_empty()).then(|| {
            SessionsUsed {
                sessions,
                at: at.min(now),
            }
            .into()
        }))
    }

    /// Whether the log has ended this session.
    pub fn has_ended(&self, id: CredentialId) -> bool {
        self.by_id.get(&id).is_some_and(|session| !session.is_open)
    }

    /// The user of an open session.
    pub fn user_of(&self, id: CredentialId) -> Option<UserId> {
        self.by_id.get(&id).filter(|session| session.is_open)?.user
    }

    pub(crate) fn evolve(&mut self, event: &AccessEvent, index: LogIndex) {
        match event {
            AccessEvent::SignedIn(began) => self.add(began, None, index),
            AccessEvent::SessionsEnded(SessionsEnded { sessions, .. }) => {
                for id in sessions {
                    if let Some(session) = self.by_id.get_mut(id) {
                        session.is_open = false;
                        session.changed = index;
                    }
                }
            }
            AccessEvent::SignInsFailed(_) | AccessEvent::ChangeRequested(_) => {}
        }
    }

    pub(crate) fn evolve_account(&mut self, event: &AccountEvent, index: LogIndex) {
        if let AccountEvent::UserSignedIn(signed) = event {
            self.add(&signed.began, Some(signed.user.id), index);
        } else if let AccountEvent::SessionsUsed(SessionsUsed { sessions, at }) = event {
            for id in sessions {
                self.by_id
                    .entry(*id)
                    .and_modify(|session| session.used_at = session.used_at.max(*at));
            }
        }
    }

    fn add(&mut self, began: &SignedIn, user: Option<UserId>, changed: LogIndex) {
        self.evict_if_full(began.host);
        self.by_id.insert(
            began.session,
            Session {
                began: began.clone(),
                user,
                is_open: true,
                used_at: began.at,
                changed,
            },
        );
    }

    /// Forgets the sessions of a removed host.
    pub(crate) fn evolve_host(&mut self, event: &HostEvent) {
        if let HostEvent::Removed(removed) = event {
            self.by_id
                .retain(|_, session| session.began.host != removed.host);
        }
    }

    /// Forgets the host's session that ended first, or else its oldest one.
    fn evict_if_full(&mut self, host: HostId) {
        let host_sessions = || {
            self.by_id
                .values()
                .filter(|session| session.began.host == host)
        };
        if host_sessions().count() >= MAX_REMEMBERED_SESSIONS
            && let Some(oldest) =
                host_sessions().min_by_key(|session| (session.is_open, session.changed))
        {
            let id = oldest.began.session;
            self.by_id.remove(&id);
        }
    }
}

/// Records a sign-in. A repeated report does not open an ended session again.
pub(crate) fn record_sign_in(
    sessions: &Sessions,
    hosts: &Hosts,
    origin: &Origin,
    sign_in: SignedIn,
) -> Result<Vec<Event>, Rejection> {
    require_own_report(hosts, origin, sign_in.host)?;
    Ok(if sessions.by_id.contains_key(&sign_in.session) {
        Vec::new()
    } else {
        vec![sign_in.into()]
    })
}

/// Records failed sign-ins.
pub(crate) fn record_failed_sign_ins(
    hosts: &Hosts,
    origin: &Origin,
    mut failed: SignInsFailed,
) -> Result<Vec<Event>, Rejection> {
    require_own_report(hosts, origin, failed.host)?;
    failed.addresses.truncate(SignInsFailed::MAX_ADDRESSES);
    Ok(vec![failed.into()])
}

/// Ends the given sessions if they are open. A sensor-only host may end only its own sessions, and
/// therefore accepts no sessions of other hosts.
pub(crate) fn end_sessions(
    sessions: &Sessions,
    hosts: &Hosts,
    host: HostId,
    mut ended: SessionsEnded,
) -> Result<Vec<Event>, Rejection> {
    ended.sessions.retain(|id| {
        sessions
            .by_id
            .get(id)
            .is_some_and(|session| session.is_open)
    });
    let is_foreign = |id| {
        sessions
            .by_id
            .get(id)
            .is_some_and(|session| session.began.host != host)
    };
    if hosts.is_sensor_only(host) && ended.sessions.iter().any(is_foreign) {
        return Err(Rejection::SensorOnly { host });
    }
    Ok(if ended.sessions.is_empty() {
        Vec::new()
    } else {
        vec![ended.into()]
    })
}
