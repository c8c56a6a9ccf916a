//! The only module that authenticates a request's caller and checks the route's permission.

use std::time::Duration;

use api_types::routes::Permission;
use http::HeaderMap;
use log_format::event::{Credential, CredentialKind, Privilege};
use projections::access::{Accounts, ApiToken, Caller, Rights};
use projections::common::Refused;
use subtle::ConstantTimeEq;

use crate::app::App;
use crate::auth::{self, LoginSession, PresentedSecret, SessionKey, api_token};
use crate::error::{ApiError, Code};
use crate::request::{Request, is_proxied};

/// How long a host waits for the log entry of a token that another host may just have created.
const NEW_TOKEN_WAIT: Duration = Duration::from_secs(2);
/// After this long without a leader, a host may have missed the revocation of a credential.
const STALE_AFTER: Duration = Duration::from_secs(5);
/// The routes that show people or servers, although their permission does not say so.
const PERSONAL_PATHS: [&str; 7] = [
    "/access",
    "/me/tokens",
    "/partitions",
    "/roles",
    "/schedules",
    "/sessions",
    "/sites",
];

/// A credential whose secret was checked. A stream keeps it, to notice when its rights end.
#[derive(Debug, Clone)]
pub(crate) struct VerifiedCredential {
    pub(crate) credential: Credential,
    pub(crate) session: Option<(SessionKey, LoginSession)>,
}

/// An authenticated caller.
#[derive(Debug, Clone)]
pub(crate) struct Principal {
    /// The name under which the log records the caller.
    pub(crate) name: String,
    pub(crate) verified_credential: VerifiedCredential,
    /// The rights at the time when the request arrived.
    pub(crate) rights: Rights,
}

impl VerifiedCredential {
    /// The rights that the credential grants now; `None` if it is no longer valid.
    pub(crate) fn rights(&self, app: &App) -> Option<Rights> {
        let is_live = self
            .session
            .as_ref()
            .is_none_or(|(key, _)| app.auth.is_live(key, app.clock()));
        let principal = self.clone().into_principal(app).ok()?;
        is_live.then_some(principal.rights)
    }

    /// Looks up the credential's user and rights in the read models.
    pub(crate) fn into_principal(self, app: &App) -> Result<Principal, ApiError> {
        if self.credential.kind == CredentialKind::LocalToken {
            return Ok(Principal {
                name: auth::LOCAL.to_owned(),
                verified_credential: self,
                rights: Rights::all(),
            });
        }
        let now = app.ports.reads.now();
        let views = app.ports.reads.views();
        let rights = views
            .accounts
            .rights(&views.sessions, &self.credential, now)?;
        let user = rights.user.and_then(|id| views.accounts.user(id));
        let name = user
            .map_or(auth::ADMINISTRATOR, |user| &user.profile.email)
            .to_owned();
        Ok(Principal {
            name,
            verified_credential: self,
            rights,
        })
    }
}

impl Principal {
    /// The caller as commands name it.
    pub(crate) fn caller(&self) -> Caller {
        Caller {
            credential: Some(self.verified_credential.credential),
            ..auth::actor(&self.name).into()
        }
    }
}

/// Authenticates the caller. Returns `None` if this request needs no credentials.
pub(crate) async fn authenticate(
    app: &App,
    permission: Permission,
    request: &mut Request,
) -> Result<Option<Principal>, ApiError> {
    let is_write = !request.method.is_safe();
    let address = request.address();
    if is_write {
        auth::check_origin(&request.headers, app.auth.cookie())?;
    }
    if needs_no_credentials(app, permission, request) {
        return Ok(None);
    }
    let unauthenticated =
        || ApiError::new(Code::Unauthenticated, authentication_advice(permission));
    let (kind, id, session) = match app
        .auth
        .identify(&request.headers)
        .ok_or_else(unauthenticated)?
    {
        // The local token is only accepted locally, since every backup of a running host holds it.
        PresentedSecret::LocalToken(_)
            if !request.connection.is_local || is_proxied(&request.headers) =>
        {
            let advice = "the local token works only on the host itself, and through no proxy; use an API token";
            return Err(ApiError::new(Code::Unauthenticated, advice));
        }
        PresentedSecret::LocalToken(id) => (CredentialKind::LocalToken, id, None),
        PresentedSecret::Session(key) => {
            let session = auth::resume::find_and_touch(app, key.id)
                .await
                .ok_or_else(unauthenticated)?;
            (session.kind, key.id, Some((key, session)))
        }
        PresentedSecret::ApiToken(id, hash) => {
            let is_known = || {
                let views = app.ports.reads.views();
                views
                    .accounts
                    .token(id)
                    .is_some_and(|token| token.hash.ct_eq(&hash).into())
            };
            if !is_known() {
                _ = tokio::time::timeout(NEW_TOKEN_WAIT, app.ports.reads.confirm()).await;
                is_known().then_some(()).ok_or(Refused::TokenEnded)?;
            }
            (CredentialKind::ApiToken, id.credential(), None)
        }
    };
    let caller = VerifiedCredential {
        credential: Credential { kind, id, address },
        session,
    }
    .into_principal(app)?;
    if let Some((key, _)) = &caller.verified_credential.session {
        if is_write {
            auth::check_token(&request.headers, key)?;
        }
        // The firewall exempts this address, so the user must be one who could unblock it anyway.
        let may_unblock = caller.rights.has(Privilege::SipBlock);
        app.auth
            .record_source_address(key, may_unblock.then_some(address));
    }
    Ok(Some(caller))
}

/// Checks that a caller has a route's permission.
pub(crate) fn check_permission(permission: Permission, caller: &Principal) -> Result<(), ApiError> {
    let privilege = match permission {
        Permission::UseHostShell
            if caller.verified_credential.credential.kind != CredentialKind::LocalToken =>
        {
            return Err(ApiError::new(
                Code::LocalOnly,
                "run the palisade command on the host itself",
            ));
        }
        Permission::Public | Permission::SignedIn | Permission::UseHostShell => return Ok(()),
        Permission::Has(privilege) | Permission::HasInOwn(privilege) => privilege,
        Permission::ReadPublishedFeed => Privilege::SipRead,
        Permission::ReadMetrics => Privilege::HostRead,
    };
    if caller.rights.lacks_second_factor {
        return Err(ApiError::new(
            Code::SecondFactorMissing,
            "your role needs a second factor; set it up under Account",
        ));
    }
    let is_in_own = matches!(permission, Permission::HasInOwn(_));
    if is_in_own {
        caller.rights.require_for_own_customers(privilege)
    } else {
        caller.rights.require(privilege)
    }?;
    Ok(())
}

/// Refuses a token if this host may have missed its revocation and the route shows users or
/// servers.
pub(crate) fn check_freshness(
    app: &App,
    permission: Permission,
    path: &str,
    caller: &Principal,
) -> Result<(), ApiError> {
    use Privilege::{AuditExport, AuditRead, LogRead, ServerRead, TokenAdmin, UserRead};
    let is_personal = matches!(
        permission,
        Permission::Has(UserRead | TokenAdmin | AuditRead | AuditExport | LogRead | ServerRead)
    ) || (matches!(permission, Permission::HasInOwn(_))
        && !caller.rights.has_access_to(projections::access::SYSTEM))
        || PERSONAL_PATHS.iter().any(|prefix| path.starts_with(prefix));
    if is_personal
        && caller.rights.token.is_some()
        && app.ports.reads.cluster().staleness >= STALE_AFTER
    {
        return Err(no_leader_error());
    }
    Ok(())
}

/// The token of a refused request, if its secret was correct but it has expired or is restricted to
/// other networks.
pub(crate) fn refused_token<'a>(
    accounts: &'a Accounts,
    headers: &HeaderMap,
) -> Option<&'a ApiToken> {
    let text = auth::bearer(headers)?;
    accounts
        .token(api_token::id_of(text)?)
        .filter(|token| token.hash.ct_eq(&api_token::hash(text)).into())
}

/// The error of a host without a leader, which cannot know a user's current rights.
pub(crate) fn no_leader_error() -> ApiError {
    let advice = "this host reaches no leader, so it cannot check users; use another host, or a one-time password";
    ApiError::new(Code::NoLeader, advice).retry_soon()
}

/// Whether the route needs no session or token of this caller.
fn needs_no_credentials(app: &App, permission: Permission, request: &Request) -> bool {
    match permission {
        Permission::Public => true,
        Permission::ReadPublishedFeed => {
            let address = request.address();
            app.subscribers
                .iter()
                .any(|network| network.contains(&address))
        }
        Permission::ReadMetrics => app.auth.is_monitoring(&request.headers),
        Permission::SignedIn
        | Permission::Has(_)
        | Permission::HasInOwn(_)
        | Permission::UseHostShell => false,
    }
}

fn authentication_advice(permission: Permission) -> &'static str {
    if permission == Permission::ReadMetrics {
        "send the text of the file metrics-token in this host's data directory as a bearer token"
    } else {
        "sign in at /api/v1/session, or send an API token or this host's local token as a bearer token"
    }
}
