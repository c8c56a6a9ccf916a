//! Who may call what: the one place that checks a caller's permission.

use crate::app::App;
use crate::auth::{self, Principal};
use crate::error::{ApiError, Code};
use crate::request::{Request, is_proxied};

/// What a caller needs for a route. The administrator and this host's command line have every
/// permission but [`Permission::UseHostShell`], which only the command line has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Permission {
    /// None: signing in needs no credentials.
    Public,
    /// Read and change everything.
    Administer,
    /// Make one-time passwords, as the user of this host's command line.
    UseHostShell,
    /// Read the published blocklist; networks of the configuration need no credentials for it.
    ReadPublishedFeed,
    /// Read `/metrics`, for which monitoring has a token of its own.
    ReadMetrics,
}

/// Finds the caller and checks that he has the permission. `None`: the route needs no credentials
/// of this caller.
pub(crate) fn authorize(
    app: &App,
    permission: Permission,
    request: &Request,
) -> Result<Option<Principal>, ApiError> {
    let is_write = !request.method.is_safe();
    if is_write {
        auth::check_origin(&request.headers, app.auth.cookie())?;
    }
    if is_open(app, permission, request) {
        return Ok(None);
    }
    let caller = app.auth.identify(&request.headers, app.clock());
    let caller = caller.ok_or_else(|| ApiError::new(Code::Unauthenticated, advice(permission)))?;
    // Every backup of a running host holds its local token.
    if caller == Principal::LocalToken && (!request.connection.is_local || is_proxied(&request.headers)) {
        let advice =
            "the local token works only on the host itself, and through no proxy; sign in at /api/v1/session";
        return Err(ApiError::new(Code::Unauthenticated, advice));
    }
    if let Principal::Session { key, session } = &caller {
        if app.ports.reads.views().sessions.has_ended(session.record.session) {
            return Err(ApiError::new(Code::Unauthenticated, "this session was ended; sign in again"));
        }
        if is_write {
            auth::check_token(&request.headers, session)?;
        }
        app.auth.used_from(key, request.address());
        if permission == Permission::UseHostShell {
            return Err(ApiError::new(Code::LocalOnly, "run the palisade command on the host itself"));
        }
    }
    Ok(Some(caller))
}

/// Whether the route needs no session or local token of this caller.
fn is_open(app: &App, permission: Permission, request: &Request) -> bool {
    match permission {
        Permission::Public => true,
        Permission::ReadPublishedFeed => {
            let address = request.address();
            app.subscribers.iter().any(|network| network.contains(&address))
        }
        Permission::ReadMetrics => app.auth.is_monitoring(&request.headers),
        Permission::Administer | Permission::UseHostShell => false,
    }
}

fn advice(permission: Permission) -> &'static str {
    match permission {
        Permission::ReadMetrics => {
            "send the text of the file metrics-token in this host's data directory as a bearer token"
        }
        Permission::Public
        | Permission::Administer
        | Permission::UseHostShell
        | Permission::ReadPublishedFeed => {
            "sign in at /api/v1/session, or send this host's local token as a bearer token"
        }
    }
}
