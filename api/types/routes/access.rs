//! The routes of sessions, users, roles and API tokens.

use log_format::event::Privilege;
use serde::Deserialize;

use super::{
    Audit, ErrorCase, JsonBody, NoBody, NoContent, NoQuery, Parameter, Permission, Route, UrlQuery,
};
use crate::List;
use crate::access::{
    AccessExplained, ApiTokenCreated, ApiTokenList, Me, OneTimePassword, OpenSession,
    PasswordChosen, PostApiToken, PostPassword, PostRole, PostSession, PostTotpRemoval, PostUser,
    PutPassword, PutRole, PutTotp, PutUser, RecoveryCodes, Role, Session, SessionsEnded, TotpOffer,
    User, UserWritten, Written,
};

routes! {
    /// Signs in as a user, or with a one-time password; the answer sets the session cookie.
    pub const SIGN_IN: Route<NoQuery, JsonBody<PostSession>, Session> = Route::post("/session")
        .needs(Permission::Public)
        .audited(Audit::HostLog)
        .answers(200, "Signed in.")
        .answer_header(
            "Set-Cookie",
            "__Host-session over TLS, palisade-session on plain loopback.",
        )
        .errors(&[
            ErrorCase::Described(401, "wrong_password, second_factor_required, wrong_code."),
            ErrorCase::Never(404),
            ErrorCase::Described(409, "Users cannot sign in at this host: sensor_only."),
            ErrorCase::Never(422),
            ErrorCase::Described(
                503,
                "Try again after Retry-After: busy, no_leader, secret_unavailable.",
            ),
        ]);

    /// Shows the current session.
    pub const SHOW_SESSION: Route<NoQuery, NoBody, Session> = Route::get("/session")
        .needs(Permission::SignedIn)
        .answers(200, "Signed in.")
        .errors(&[ErrorCase::Never(400), ErrorCase::Never(503)]);

    /// Ends the session and its event streams.
    pub const SIGN_OUT: Route<NoQuery, NoBody, NoContent> = Route::delete("/session")
        .needs(Permission::SignedIn)
        .audited(Audit::HostLog)
        .answers(204, "The session has ended.")
        .errors(&[
            ErrorCase::Never(400),
            ErrorCase::Never(409),
            ErrorCase::Never(422),
            ErrorCase::Never(429),
            ErrorCase::Never(503),
        ]);

    /// Makes a password for one sign-in at this host within 15 minutes.
    pub const ISSUE_PASSWORD: Route<NoQuery, NoBody, OneTimePassword> =
        Route::post("/one-time-passwords")
        .needs(Permission::UseHostShell)
        .audited(Audit::HostLog)
        .answers(201, "The password.")
        .errors(&[
            ErrorCase::Never(400),
            ErrorCase::Never(404),
            ErrorCase::Never(409),
            ErrorCase::Never(422),
            ErrorCase::Never(429),
            ErrorCase::Never(503),
        ]);

    /// The open sessions of all hosts.
    pub const LIST_SESSIONS: Route<NoQuery, NoBody, List<OpenSession>> = Route::get("/sessions")
        .needs(Permission::SignedIn)
        .reads_present()
        .answers(200, "All of them, the newest first.");

    /// Ends the sessions of all hosts, except the caller's own.
    pub const END_OTHER_SESSIONS: Route<NoQuery, NoBody, SessionsEnded> =
        Route::delete("/sessions")
        .needs(Permission::SignedIn)
        .answers(200, "Ended.")
        .errors(&[ErrorCase::Never(507)]);

    /// Ends a session, at any host.
    pub const END_SESSION: Route<NoQuery, NoBody, SessionsEnded> =
        Route::delete("/sessions/{session}")
        .needs(Permission::SignedIn)
        .parameters(&[Parameter::Path("session", "32 hexadecimal digits.")])
        .answers(200, "Ended.")
        .errors(&[
            ErrorCase::Described(404, "No open session has this id: not_found."),
            ErrorCase::Never(507),
        ]);

    /// The caller, and what the caller may do.
    pub const SHOW_ME: Route<NoQuery, NoBody, Me> = Route::get("/me")
        .needs(Permission::SignedIn)
        .reads_present();

    /// Changes the caller's password, and ends the caller's other sessions.
    pub const CHANGE_PASSWORD: Route<NoQuery, JsonBody<PutPassword>, Written> =
        Route::put("/me/password")
        .needs(Permission::SignedIn);

    /// Draws a seed for an authenticator. Nothing changes until PUT confirms it.
    pub const OFFER_SECOND_FACTOR: Route<NoQuery, NoBody, TotpOffer> = Route::post("/me/totp")
        .needs(Permission::SignedIn)
        .audited(Audit::Nothing)
        .parameters(&[Parameter::Shared("IdempotencyKey")])
        .errors(&[ErrorCase::Shared(507, "DiskLow")]);

    /// Turns the second factor on.
    pub const SET_UP_SECOND_FACTOR: Route<NoQuery, JsonBody<PutTotp>, RecoveryCodes> =
        Route::put("/me/totp")
        .needs(Permission::SignedIn);

    /// Turns the second factor off.
    pub const REMOVE_SECOND_FACTOR: Route<NoQuery, JsonBody<PostTotpRemoval>, Written> =
        Route::post("/me/totp/remove")
        .needs(Permission::SignedIn);

    /// Sets a password through a link, and ends the sessions of its user.
    pub const SET_PASSWORD: Route<NoQuery, JsonBody<PostPassword>, PasswordChosen> =
        Route::post("/password")
        .needs(Permission::Public)
        .audited(Audit::HostLog)
        .parameters(&[Parameter::Shared("CsrfToken"), Parameter::Shared("IdempotencyKey")])
        .errors(&[
            ErrorCase::Shared(403, "ForbiddenOrCrossSite"),
            ErrorCase::Shared(507, "DiskLow"),
        ]);

    /// The users in the caller's partitions, by e-mail address.
    pub const LIST_USERS: Route<UrlQuery<UserListQuery>, NoBody, List<User>> = Route::get("/users")
        .paged()
        .may(Privilege::UserRead)
        .reads_past();

    /// Adds a user, who can sign in at once.
    pub const ADD_USER: Route<NoQuery, JsonBody<PostUser>, UserWritten> = Route::post("/users")
        .may(Privilege::UserEdit)
        .answers(201, "Done.");

    /// One user.
    pub const SHOW_USER: Route<NoQuery, NoBody, User> = Route::get("/users/{user}")
        .may(Privilege::UserRead)
        .reads_past();

    /// Changes the given fields. Suspension ends all sessions and tokens.
    pub const CHANGE_USER: Route<NoQuery, JsonBody<PutUser>, UserWritten> =
        Route::put("/users/{user}")
        .may(Privilege::UserEdit)
        .merges();

    /// Removes a user with sessions, tokens and secrets.
    pub const REMOVE_USER: Route<NoQuery, NoBody, Written> = Route::delete("/users/{user}")
        .may(Privilege::UserEdit);

    /// Makes a link to set a password: for 24 hours, or 15 minutes if the user has one.
    pub const ISSUE_PASSWORD_LINK: Route<NoQuery, NoBody, UserWritten> =
        Route::post("/users/{user}/password-link")
        .may(Privilege::UserEdit)
        .answers(201, "Done.");

    /// Removes the second factor of another user.
    pub const RESET_SECOND_FACTOR: Route<NoQuery, NoBody, Written> =
        Route::delete("/users/{user}/totp")
        .may(Privilege::UserEdit);

    /// Built-in and custom roles.
    pub const LIST_ROLES: Route<NoQuery, NoBody, List<Role>> = Route::get("/roles")
        .needs(Permission::SignedIn)
        .reads_past();

    /// Adds a custom role.
    pub const ADD_ROLE: Route<NoQuery, JsonBody<PostRole>, Written> = Route::post("/roles")
        .may(Privilege::RoleEdit)
        .answers(201, "Done.");

    /// One role.
    pub const SHOW_ROLE: Route<NoQuery, NoBody, Role> = Route::get("/roles/{role}")
        .needs(Permission::SignedIn)
        .reads_past();

    /// Changes a custom role, for all its users at once.
    pub const CHANGE_ROLE: Route<NoQuery, JsonBody<PutRole>, Written> = Route::put("/roles/{role}")
        .may(Privilege::RoleEdit)
        .merges();

    /// Removes a custom role that no user has.
    pub const REMOVE_ROLE: Route<NoQuery, NoBody, Written> = Route::delete("/roles/{role}")
        .may(Privilege::RoleEdit);

    /// Why a user may do something, or may not.
    pub const EXPLAIN_ACCESS: Route<UrlQuery<ExplainAccessQuery>, NoBody, AccessExplained> =
        Route::get("/access/explain")
        .needs(Permission::SignedIn)
        .reads_present();

    /// The active API tokens of the caller.
    pub const LIST_OWN_TOKENS: Route<UrlQuery<TokenListQuery>, NoBody, ApiTokenList> =
        Route::get("/me/tokens")
        .paged()
        .needs(Permission::SignedIn)
        .reads_past();

    /// Creates an API token for the caller. A token cannot do that.
    pub const CREATE_OWN_TOKEN: Route<NoQuery, JsonBody<PostApiToken>, ApiTokenCreated> =
        Route::post("/me/tokens")
        .needs(Permission::SignedIn)
        .answers(201, "Done.");

    /// Revokes all API tokens of the caller.
    pub const REVOKE_OWN_TOKENS: Route<NoQuery, NoBody, Written> = Route::delete("/me/tokens")
        .needs(Permission::SignedIn);

    /// Revokes an API token of the caller.
    pub const REVOKE_OWN_TOKEN: Route<NoQuery, NoBody, Written> =
        Route::delete("/me/tokens/{token}")
        .needs(Permission::SignedIn);

    /// The active API tokens of a user.
    pub const LIST_USER_TOKENS: Route<UrlQuery<TokenListQuery>, NoBody, ApiTokenList> =
        Route::get("/users/{user}/tokens")
        .paged()
        .may(Privilege::TokenAdmin)
        .reads_past();

    /// Creates an API token for a user. A token cannot do that.
    pub const CREATE_USER_TOKEN: Route<NoQuery, JsonBody<PostApiToken>, ApiTokenCreated> =
        Route::post("/users/{user}/tokens")
        .may(Privilege::TokenAdmin)
        .answers(201, "Done.");

    /// Revokes all API tokens of a user.
    pub const REVOKE_USER_TOKENS: Route<NoQuery, NoBody, Written> =
        Route::delete("/users/{user}/tokens")
        .may(Privilege::TokenAdmin);

    /// The active API tokens of all users in the caller's partitions.
    pub const LIST_TOKENS: Route<UrlQuery<TokenListQuery>, NoBody, ApiTokenList> =
        Route::get("/tokens")
        .paged()
        .may(Privilege::TokenAdmin)
        .reads_past();

    /// Revokes an API token of any user.
    pub const REVOKE_ANY_TOKEN: Route<NoQuery, NoBody, Written> = Route::delete("/tokens/{token}")
        .may(Privilege::TokenAdmin);
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct UserListQuery {
    #[serde(default)]
    #[cfg_attr(feature = "schemas", schemars(extend("shared" = "UserSearch")))]
    pub q: String,
    /// Only users who name this partition.
    #[serde(rename = "partition")]
    pub customer: Option<String>,
    /// Only users with this role.
    pub role: Option<String>,
    pub page: Option<usize>,
    pub per: Option<usize>,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ExplainAccessQuery {
    /// The user's id or e-mail address.
    pub user: String,
    /// A privilege.
    #[cfg_attr(
        feature = "schemas",
        schemars(extend("enum" = ["sip.read", "sip.block", "sip.lists", "settings.edit",
            "mail.edit", "host.read", "host.operate", "host.edit", "host.members", "vps.read",
            "vps.operate", "vps.edit", "vps.takeover", "vps.takeover.force", "storage.edit",
            "replication.edit", "log.read", "user.read", "user.edit", "role.edit",
            "partition.edit", "token.admin", "audit.read", "audit.export", "audit.edit"]))
    )]
    pub action: String,
    /// A partition; system by default.
    pub target: Option<String>,
    /// The id of one of the user's tokens.
    pub token: Option<String>,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct TokenListQuery {
    #[serde(default)]
    #[cfg_attr(feature = "schemas", schemars(extend("shared" = "UserSearch")))]
    pub q: String,
    pub page: Option<usize>,
    pub per: Option<usize>,
}
