//! Signing in and out: as a user, or with a host's one-time password.

use std::sync::Arc;

use api_types::access::{OneTimePassword, PostSession, Session};
use api_types::routes::{self, JsonBody};
use http::StatusCode;
use http::header::{HeaderMap, HeaderValue, SET_COOKIE};
use log_format::event::{
    CallerIdentified, Credential, CredentialKind, RequestNoted, SessionEnd, Text, UserSignedIn,
};
use projections::access::{User, rate_limited_customers};
use projections::common::Refused;
use projections::model::CommandBody;
use warp::reply::Response;

use super::sessions::end_local_sessions;
use crate::app::App;
use crate::auth::{LoginSession, OpenedSession, SignInOrigin};
use crate::authorize::{Principal, VerifiedCredential};
use crate::credentials;
use crate::dto::user::me;
use crate::error::{ApiError, Code};
use crate::routes::call::Call;
use crate::routes::respond;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::SIGN_IN, sign_in),
    bind!(routes::SHOW_SESSION, show),
    bind!(routes::SIGN_OUT, sign_out),
    bind!(routes::ISSUE_PASSWORD, issue_password),
];

async fn sign_in(mut call: Call, body: JsonBody<PostSession>) -> Result<Reply<Session>, ApiError> {
    let PostSession {
        email,
        password,
        code,
    } = call.secret_json(body).await?;
    let app = Arc::clone(&call.app);
    let address = call.request.address();
    let origin = SignInOrigin {
        address,
        host: app.ports.reads.cluster().this_host,
        at: app.ports.reads.now(),
    };
    let opened = match &email {
        Some(email) => sign_in_as_user(&app, email, password, code, origin).await,
        None => app.auth.sign_in(password, origin).await,
    };
    let OpenedSession {
        cookie,
        key,
        session,
    } = opened
        .inspect_err(|error| record_failed_sign_in(&call, email.as_deref(), origin, error))?;
    match email {
        Some(_) => app.sign_ins().accepted += 1,
        None => app.sign_ins().record_success(session.record.clone()),
    }
    let credential = Credential {
        kind: session.kind,
        id: session.record.session,
        address,
    };
    let caller = VerifiedCredential {
        credential,
        session: Some((key, session)),
    }
    .into_principal(&app)?;
    let mut reply = respond::json(StatusCode::OK, &describe_session(&app, &caller))?;
    set_cookie(reply.headers_mut(), &cookie)?;
    Ok(reply)
}

/// Signs a user in. Password and code come in one request, so there is no second step to skip.
async fn sign_in_as_user(
    app: &App,
    email: &str,
    password: String,
    code: Option<String>,
    origin: SignInOrigin,
) -> Result<OpenedSession, ApiError> {
    let find = || {
        app.ports
            .reads
            .views()
            .accounts
            .user_by_email(email)
            .cloned()
    };
    // Guesses from elsewhere must not keep a user from signing in at the usual address.
    let is_usual_address = find()
        .and_then(|user| user.signed_in)
        .is_some_and(|(_, from)| from == origin.address);
    let account = format!(
        "{} {}",
        if is_usual_address { "usual" } else { "other" },
        email.trim()
    );
    app.auth.admit_attempt(origin.address, Some(&account))?;
    credentials::ensure_can_check_credentials(app).await?;
    let user = find();
    let key = credentials::check_password(app, user.as_ref(), password).await?;
    let (user, password) = user.zip(key).ok_or(Refused::WrongPassword)?;
    // The leader limits wrong codes.
    credentials::reset_back_off(app, &user, origin.address, Some(&account));
    let factor = credentials::check_factor(app, &user, code).await?;
    let customers = rate_limited_customers(&user.profile.customers);
    // Open the session first: one that the log has and this host lacks is reported as expired.
    let opened = app.auth.open_session(
        CredentialKind::UserSession,
        &user.profile.email,
        customers,
        origin,
    )?;
    let signed = UserSignedIn {
        user: user.person(),
        began: opened.session.record.clone(),
        password,
        factor,
    };
    let reported = credentials::submit_as_system(app, CommandBody::account(signed)).await;
    reported.inspect_err(|_| {
        app.auth
            .close_sessions(|id| id == opened.session.record.session)
    })?;
    Ok(opened)
}

/// Records a failed sign-in. The e-mail address is recorded only for a known user, since an unknown
/// one may be a mistyped password.
fn record_failed_sign_in(call: &Call, email: Option<&str>, origin: SignInOrigin, error: &ApiError) {
    let app = &call.app;
    let SignInOrigin { address, host, at } = origin;
    if error.code() == Code::SecondFactorRequired.text() {
        return;
    }
    app.sign_ins().record_failure(host, address, at);
    let user = email.and_then(|email| {
        app.ports
            .reads
            .views()
            .accounts
            .user_by_email(email)
            .map(User::person)
    });
    if user.is_some() && error.status() == StatusCode::UNAUTHORIZED {
        let caller = CallerIdentified {
            user,
            token_name: None,
            request: Some(Box::new((*call.audit_request).clone())),
        };
        let status = error.status().as_u16();
        let code = Text::new(error.code().as_bytes());
        app.audit_queue().push(
            RequestNoted {
                at,
                address,
                requested: None,
                caller,
                status,
                code,
                left_out: 0,
            },
            app.clock(),
        );
    }
}

async fn show(call: Call) -> Result<Reply<Session>, ApiError> {
    respond::json(StatusCode::OK, &describe_session(&call.app, call.caller()?))
}

async fn sign_out(call: Call) -> Result<Response, ApiError> {
    let mut response = Response::new(Vec::new().into());
    *response.status_mut() = StatusCode::NO_CONTENT;
    let Some((_, session)) = &call.caller()?.verified_credential.session else {
        return Ok(response);
    };
    end_local_sessions(&call, &[session.record.session], SessionEnd::SignedOut)?;
    let cookie = call.app.auth.cookie().clear_cookie_header();
    set_cookie(response.headers_mut(), &cookie)?;
    Ok(response)
}

async fn issue_password(call: Call) -> Result<Reply<OneTimePassword>, ApiError> {
    let app = Arc::clone(&call.app);
    let issued = tokio::task::spawn_blocking(move || app.auth.issue_password()).await;
    let password =
        issued.map_err(|_| ApiError::new(Code::Internal, "the password could not be made"))??;
    respond::json(StatusCode::CREATED, &OneTimePassword { password })
}

/// Describes the caller's session, also for a caller with a token, who has none.
fn describe_session(app: &App, caller: &Principal) -> Session {
    let now = app.ports.reads.now();
    let session = caller
        .verified_credential
        .session
        .as_ref()
        .map(|(_, session)| session);
    let expires = |session: &LoginSession| now.after(session.remaining(app.clock())).into();
    Session {
        name: caller.name.clone(),
        csrf_token: caller
            .verified_credential
            .session
            .as_ref()
            .map(|(key, _)| key.csrf_token.clone()),
        expires_at: session.map(expires),
        host: app.host_name.clone(),
        version: app.version.clone(),
        me: me(
            &caller.name,
            &caller.rights,
            &app.ports.reads.views().accounts,
            now,
        ),
    }
}

fn set_cookie(headers: &mut HeaderMap, cookie: &str) -> Result<(), ApiError> {
    let value = HeaderValue::from_str(cookie)
        .map_err(|_| ApiError::new(Code::Internal, "the cookie is not valid"))?;
    headers.insert(SET_COOKIE, value);
    Ok(())
}
