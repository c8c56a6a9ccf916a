//! Signing in and out, and the one-time password for it.

use std::sync::Arc;

use http::StatusCode;
use http::header::{HeaderValue, SET_COOKIE};
use log_format::event::SessionEnd;
use warp::reply::Response;

use super::call::Call;
use super::respond;
use super::route::{Audit, Route};
use super::sessions::end_here;
use crate::app::App;
use crate::auth::{self, LoginSession, Principal};
use crate::authorize::Permission;
use crate::dto::session::{OneTimePassword, PostSession, Session};
use crate::error::{ApiError, Code};

pub(super) const ROUTES: &[Route] = &[
    Route::post("/session", |call| Box::pin(sign_in(call))).needs(Permission::Public).audited(Audit::HostLog),
    Route::get("/session", |call| Box::pin(show(call))),
    Route::delete("/session", |call| Box::pin(sign_out(call))).audited(Audit::HostLog),
    Route::post("/one-time-passwords", |call| Box::pin(issue_password(call)))
        .needs(Permission::UseHostShell)
        .audited(Audit::HostLog),
];

async fn sign_in(mut call: Call) -> Result<Response, ApiError> {
    let PostSession { password } = call.json().await?;
    let (app, from) = (&call.app, call.request.address());
    let (host, at) = (app.ports.reads.cluster().this, app.ports.reads.now());
    let opened = app.auth.sign_in(password, from, host, at).await;
    let opened = opened.inspect_err(|_| app.sign_ins().fail(host, from, at))?;
    app.sign_ins().accept(opened.session.record.clone());
    let response = respond::json(StatusCode::OK, &describe(&call.app, Some(&opened.session)))?;
    with_cookie(response, &opened.cookie)
}

async fn show(call: Call) -> Result<Response, ApiError> {
    let session = match call.caller()? {
        Principal::Session { session, .. } => Some(session),
        Principal::LocalToken => None,
    };
    respond::json(StatusCode::OK, &describe(&call.app, session))
}

async fn sign_out(call: Call) -> Result<Response, ApiError> {
    let mut response = Response::new(Vec::new().into());
    *response.status_mut() = StatusCode::NO_CONTENT;
    match call.caller()? {
        Principal::Session { session, .. } => {
            end_here(&call, &[session.record.session], SessionEnd::SignedOut)?;
            with_cookie(response, &call.app.auth.cookie().clear())
        }
        Principal::LocalToken => Ok(response),
    }
}

async fn issue_password(call: Call) -> Result<Response, ApiError> {
    let app = Arc::clone(&call.app);
    let issued = tokio::task::spawn_blocking(move || app.auth.issue_password()).await;
    let password = issued
        .map_err(|_| ApiError::new(Code::Internal, "the password could not be made"))?
        .map_err(auth::no_randomness)?;
    respond::json(StatusCode::CREATED, &OneTimePassword { password })
}

/// A session, or the command line, which has none.
fn describe(app: &App, session: Option<&LoginSession>) -> Session {
    let expires = |session: &LoginSession| app.ports.reads.now().after(session.remaining(app.clock()));
    Session {
        name: session.map_or(auth::LOCAL, |_| auth::ADMINISTRATOR).to_owned(),
        csrf_token: session.map(|session| session.csrf_token.clone()),
        expires_at: session.map(|session| expires(session).to_string()),
        host: app.host_name.clone(),
        version: app.version.clone(),
    }
}

fn with_cookie(mut response: Response, cookie: &str) -> Result<Response, ApiError> {
    let value = HeaderValue::from_str(cookie)
        .map_err(|_| ApiError::new(Code::Internal, "the cookie is not valid"))?;
    response.headers_mut().insert(SET_COOKIE, value);
    Ok(response)
}
