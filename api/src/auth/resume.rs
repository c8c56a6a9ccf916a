//! Resumes sessions from the log: those opened by another host, or by this one before a restart.

use std::time::Duration;

use log_format::event::{CredentialKind, HostRole};
use log_format::ids::{CredentialId, HostId};
use projections::access::rate_limited_customers;
use projections::model::ReadModels;

use super::LoginSession;
use crate::app::App;

/// How long a host waits for the log entry of a session that another host may just have opened.
const NEW_SESSION_WAIT: Duration = Duration::from_secs(2);
/// The maximum number of unknown cookies that are checked with the leader at once. Anyone can send
/// one, and each check takes a slot in the queue of the host's node.
pub(crate) const MAX_UNKNOWN_COOKIES: usize = 4;

/// Finds the live session with this id, and counts this as a use of it.
pub(crate) async fn find_and_touch(app: &App, id: CredentialId) -> Option<LoginSession> {
    let touch = || {
        let wall_clock = app.ports.reads.now();
        app.auth.sessions().touch(id, wall_clock, app.clock())
    };
    if let Some(session) = touch() {
        return Some(session);
    }
    let this_host = app.ports.reads.cluster().this_host;
    let opener = {
        let views = app.ports.reads.views();
        if views.sessions.has_ended(id) {
            return None;
        }
        views.sessions.get(id).map(|(sign_in, _)| sign_in.host)
    };
    // A host without a leader may have missed the end of another host's session.
    if opener != Some(this_host) {
        let catch_up = async {
            let _permit = if opener.is_none() {
                app.auth.unknown_cookies.acquire().await.ok()
            } else {
                None
            };
            app.ports.reads.confirm().await
        };
        tokio::time::timeout(NEW_SESSION_WAIT, catch_up)
            .await
            .ok()
            .flatten()?;
    }
    resume(app, [id], this_host);
    touch()
}

/// Loads these sessions from the log.
pub(crate) fn resume(app: &App, ids: impl IntoIterator<Item = CredentialId>, this_host: HostId) {
    let wall_clock = app.ports.reads.now();
    let now = app.clock();
    for id in ids {
        let views = app.ports.reads.views();
        let Some((sign_in, used_at)) = views
            .sessions
            .get(id)
            .filter(|(sign_in, _)| is_valid_at(&views, sign_in.host, this_host))
        else {
            continue;
        };
        let user = views.sessions.user_of(id);
        let kind = user.map_or(CredentialKind::Session, |_| CredentialKind::UserSession);
        let user = user.and_then(|user| views.accounts.user(user));
        let customers = user
            .map(|user| rate_limited_customers(&user.profile.customers))
            .unwrap_or_default();
        let session = LoginSession::from_log(kind, sign_in.clone(), used_at, wall_clock, now);
        app.auth
            .sessions()
            .resume(session, customers, this_host, now);
    }
}

/// Whether a session that `opener` has opened is valid at this host. A sensor-only host may be run
/// by a third party, so its sessions are valid nowhere else. It accepts no other sessions either,
/// since it could not end them.
fn is_valid_at(views: &ReadModels, opener: HostId, this_host: HostId) -> bool {
    let is_trusted = |host| {
        views
            .hosts
            .get(host)
            .is_some_and(|row| row.role != HostRole::SensorOnly)
    };
    opener == this_host || is_trusted(opener) && is_trusted(this_host)
}
