//! Runs a request's checks and its handler, and audits requests that leave no log entry of their
//! own.

use std::sync::Arc;

use api_types::routes::{self, Audit, Permission};
use http::StatusCode;
use http::header::{AUTHORIZATION, ETAG};
use log_format::event::{
    CallerIdentified, ChangeRequested, HttpRequest, RequestNoted, Text, TokenUse,
};
use projections::access::User;
use warp::reply::Response;

use super::call::{Call, PathValues};
use super::consistency::LOG_INDEX;
use super::route::{Binding, Unsuccessful};
use super::{merging, table};
use crate::app::App;
use crate::auth::{self, api_token};
use crate::authorize::{Principal, authenticate, check_freshness, check_permission, refused_token};
use crate::error::{ApiError, Code};
use crate::request::Request;

const SESSION_PATH: &str = routes::SIGN_IN.info.path;

/// The maximum stored length, in bytes, of the name of the client that uses a token.
const MAX_CLIENT_NAME_BYTES: usize = 32;

#[expect(
    clippy::disallowed_methods,
    reason = "a request must get its note even if its client leaves"
)]
pub(super) async fn dispatch(app: Arc<App>, request: Request) -> Result<Response, ApiError> {
    let (route, path_values) = table::find(&request.method, &request.path)?;
    let answer = authenticate_and_handle(app, route, path_values, request);
    if !is_audited_only_by_note(route) {
        return answer.await;
    }
    tokio::spawn(answer)
        .await
        .map_err(|_| ApiError::new(Code::Internal, "the request was not completed"))?
}

/// Whether a route needs a privilege but writes no log entry that names its caller, so that an
/// audit note is its only record.
fn is_audited_only_by_note(route: &Binding) -> bool {
    route.audit == Audit::HostLog && matches!(route.permission, Permission::Has(_))
}

async fn authenticate_and_handle(
    app: Arc<App>,
    route: &Binding,
    path_values: PathValues,
    mut request: Request,
) -> Result<Response, ApiError> {
    let audit_request = Arc::new(describe_for_audit(route, &request));
    let caller = authenticate(&app, route.permission, &mut request).await;
    let principal = caller.as_ref().ok().and_then(Option::as_ref);
    let name = principal.map(|caller| caller.name.clone());
    let mut note = begin_note(&app, principal, &request, &audit_request);
    // A browser whose session is over is refused, too, and that is not worth a record.
    let has_credential = principal.is_some() || request.headers.contains_key(AUTHORIZATION);
    let request_id = request.id.clone();
    let admitted = match caller {
        Ok(caller) => {
            authorize_call(
                route,
                Call::new(
                    Arc::clone(&app),
                    request,
                    caller,
                    path_values,
                    Arc::clone(&audit_request),
                ),
            )
            .await
        }
        Err(error) => Err(error),
    };
    let is_refused = has_credential && admitted.is_err();
    let answer = match admitted {
        Ok(call) if route.method.is_safe() => (route.handler)(call).await.map(with_etag),
        Ok(call) if route.merges => merging::run_with_retries(route, call).await,
        Ok(call) => (route.handler)(call).await,
        Err(error) => Err(error),
    };
    let (status, code) = match &answer {
        Ok(answer) => (
            answer.status(),
            answer
                .extensions()
                .get::<Unsuccessful>()
                .map_or("", |unsuccessful| unsuccessful.0),
        ),
        Err(error) => (error.status(), error.code()),
    };
    log_request(route, request_id.as_str(), name.as_deref(), &note, code);
    let needs_audit_note = match status {
        // Clients retry after a 503, and the change may still take effect with an entry of its own.
        StatusCode::SERVICE_UNAVAILABLE => is_audited_only_by_note(route),
        StatusCode::FORBIDDEN => true,
        _ if route.path == SESSION_PATH => is_refused,
        _ if answer.is_ok() => route.audit == Audit::HostLog,
        _ => is_refused || route.audit != Audit::Nothing,
    };
    if needs_audit_note {
        note.caller.request = Some(Box::new(Arc::unwrap_or_clone(audit_request)));
        let note = RequestNoted {
            status: status.as_u16(),
            code: Text::new(code.as_bytes()),
            ..note
        };
        app.audit_queue().push(note, app.clock());
    }
    answer
}

/// Adds an `ETag` to an answer from the read models: a log index that the answer includes.
fn with_etag(mut response: Response) -> Response {
    let index = response
        .headers()
        .get(LOG_INDEX)
        .and_then(|index| index.to_str().ok());
    if let Some(tag) = index.and_then(|index| format!("\"{index}\"").parse().ok()) {
        response.headers_mut().entry(ETAG).or_insert(tag);
    }
    response
}

async fn authorize_call(route: &Binding, mut call: Call) -> Result<Call, ApiError> {
    if call.caller().is_err() {
        return Ok(call); // The route is open.
    }
    let is_write = !route.method.is_safe() && route.audit != Audit::Nothing;
    if is_write && is_audited_only_by_note(route) {
        call.revalidate_caller().await?;
    }
    if call.check_path().is_err() {
        // Another host may just have created what the path names.
        call.app.ports.reads.confirm().await;
        call.check_path()?;
    }
    check_permission(route.permission, call.caller()?)?;
    check_freshness(&call.app, route.permission, route.path, call.caller()?)?;
    call.take_shared_parameters(route)?;
    if is_write {
        call.rights()?.require_write_access()?;
    }
    if route.takes_if_match() {
        call.take_if_match().await?;
    }
    if route.audit != Audit::Nothing && route.path != SESSION_PATH {
        call.charge_audit_record()?;
    }
    Ok(call)
}

fn describe_for_audit(route: &Binding, request: &Request) -> HttpRequest {
    let agent = request.header("user-agent").unwrap_or_default();
    let [id, method, route] = [request.id.as_str(), route.method.as_str(), route.path]
        .map(|text| Text::new(text.as_bytes()));
    // The path and the user agent come from the client, which may have put a token there.
    let [path, user_agent] =
        [&request.path, agent].map(|text| Text::new(api_token::before_token(text).as_bytes()));
    HttpRequest {
        id,
        method,
        route,
        path,
        user_agent,
    }
}

/// Starts a request's audit note, still without the request and its outcome. Also records the use
/// of a token.
fn begin_note(
    app: &App,
    caller: Option<&Principal>,
    request: &Request,
    audit_request: &HttpRequest,
) -> RequestNoted {
    let at = app.ports.reads.now();
    let address = request.address();
    let token = caller.and_then(|caller| caller.rights.token);
    if let Some(token) = token {
        let product_name = audit_request
            .user_agent
            .as_bytes()
            .iter()
            .copied()
            .take_while(|byte| !b"/ ".contains(byte));
        let client = Text::new(
            &product_name
                .take(MAX_CLIENT_NAME_BYTES)
                .collect::<Vec<u8>>(),
        );
        app.audit_queue().record_token_use(TokenUse {
            token,
            at,
            address,
            client,
        });
    }
    let mut identified = CallerIdentified::default();
    if caller.is_none_or(|caller| caller.rights.user.is_some()) {
        let accounts = &app.ports.reads.views().accounts;
        let token = token.map_or_else(
            || refused_token(accounts, &request.headers),
            |id| accounts.token(id),
        );
        let user = caller.map_or(token.map(|token| token.user), |caller| caller.rights.user);
        identified.user = user.and_then(|id| accounts.user(id)).map(User::person);
        identified.token_name = token.map(|token| token.name.clone());
    }
    let requested = caller.map(|caller| ChangeRequested {
        by: auth::actor(&caller.name),
        credential: caller.verified_credential.credential,
    });
    RequestNoted {
        at,
        address,
        requested,
        caller: identified,
        status: 0,
        code: Text::default(),
        left_out: 0,
    }
}

/// Writes a line into this host's own log.
fn log_request(
    route_row: &Binding,
    request_id: &str,
    caller: Option<&str>,
    note: &RequestNoted,
    code: &str,
) {
    let method = route_row.method.as_str();
    let route = route_row.path;
    let from = note.address;
    // An anonymous client can repeat other refusals without limit, and would fill the disk with
    // them.
    let is_bounded = caller.is_some()
        || ["", Code::WrongPassword.text(), Code::WrongFactor.text()].contains(&code);
    let caller = caller.unwrap_or("anonymous");
    let outcome = if code.is_empty() { "accepted" } else { code };
    match route_row.audit {
        Audit::Nothing => tracing::trace!(%request_id, method, route, caller, outcome, "read"),
        Audit::HostLog if is_bounded => {
            tracing::info!(%request_id, method, route, caller, %from, outcome, "access to this host");
        }
        Audit::HostLog | Audit::Event => {
            tracing::debug!(%request_id, method, route, caller, outcome, "write")
        }
    }
}
