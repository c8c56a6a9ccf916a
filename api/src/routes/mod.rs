//! From a request to its answer.
//!
//! warp takes a request apart, and [`table`] finds its handler: warp's own way, rejections that
//! compete for the answer, gives wrong status codes as routes grow. No handler runs before its
//! caller is authorized.

mod attack_query;
mod attacks;
mod block_list;
mod blocks;
mod call;
mod consistency;
mod endpoints;
mod events;
mod explain;
mod feeds;
mod geo;
mod hosts;
mod import;
mod lists;
mod log;
mod membership;
mod openapi;
mod past;
mod preview;
mod projections;
mod read_context;
mod respond;
mod route;
mod selftest;
mod session;
mod sessions;
mod settings;
mod setup;
mod stats;
mod summary;
mod table;
mod tasks;

use std::net::IpAddr;
use std::sync::Arc;

use http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, HeaderName, HeaderValue};
use http::{HeaderMap, Method};
use warp::Filter;
use warp::reply::Response;

use self::call::Call;
use self::route::Audit;
pub(crate) use self::route::Route;
#[cfg(test)]
pub(crate) use self::table::{PREFIX, routes};
use crate::app::App;
use crate::auth::Principal;
use crate::authorize::{Permission, authorize};
use crate::error::{ApiError, Code};
use crate::request::{Body, Connection, Request, RequestId};
use crate::{console, metrics};

/// The files with endpoints.
const RESOURCES: [&[Route]; 24] = [
    session::ROUTES,
    sessions::ROUTES,
    summary::ROUTES,
    block_list::ROUTES,
    blocks::ROUTES,
    lists::ROUTES,
    import::ROUTES,
    attacks::ROUTES,
    stats::ROUTES,
    endpoints::ROUTES,
    explain::ROUTES,
    feeds::ROUTES,
    hosts::ROUTES,
    membership::ROUTES,
    projections::ROUTES,
    tasks::ROUTES,
    settings::ROUTES,
    setup::ROUTES,
    preview::ROUTES,
    geo::ROUTES,
    selftest::ROUTES,
    log::ROUTES,
    events::ROUTES,
    openapi::ROUTES,
];

const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");

/// Everything that the server answers, as one warp filter.
pub(crate) fn filter(app: Arc<App>) -> impl Filter<Extract = (Response,), Error = warp::Rejection> + Clone {
    let limits = app.limits;
    let query = warp::query::raw().or(warp::any().map(String::new)).unify();
    warp::any()
        .map(move || Arc::clone(&app))
        .and(warp::ext::get::<Connection>())
        .and(warp::method())
        .and(warp::path::full())
        .and(query)
        .and(warp::header::headers_cloned())
        .and(warp::body::stream().map(move |stream| Body::new(stream, &limits)))
        .then(|app: Arc<App>, connection, method, path: warp::path::FullPath, query, headers, body| {
            let id = app.ids.next();
            let path = path.as_str().to_owned();
            answer(app, Request { id, method, path, query, headers, connection, body })
        })
        .boxed()
}

async fn answer(app: Arc<App>, request: Request) -> Response {
    let id = request.id.clone();
    let is_api = request.path == "/api" || request.path.starts_with("/api/");
    let is_metrics = request.path == metrics::PATH;
    // Monitoring uses names of its own, and a page has no way to get its token.
    let is_monitoring = is_metrics && app.auth.is_monitoring(&request.headers);
    let named = if is_monitoring { Ok(()) } else { app.names.check(&request.headers) };
    let result = match named {
        Err(error) => Err(error),
        Ok(()) if is_api => dispatch(app, request).await,
        Ok(()) if !matches!(request.method, Method::GET | Method::HEAD) => {
            Err(ApiError::new(Code::MethodNotAllowed, "files can only be read")
                .allowing("GET, HEAD".to_owned()))
        }
        Ok(()) if is_metrics => {
            authorize(&app, Permission::ReadMetrics, &request).map(|_| metrics::show(&app))
        }
        Ok(()) => console::answer(&request.path, &request.headers),
    };
    let is_problem = result.is_err();
    let mut response = result.unwrap_or_else(|error| problem(error, &id));
    if is_api || is_metrics || is_problem {
        seal(response.headers_mut());
    }
    if let Ok(value) = HeaderValue::from_str(id.as_str()) {
        response.headers_mut().insert(REQUEST_ID, value);
    }
    response
}

fn problem(error: ApiError, id: &RequestId) -> Response {
    tracing::debug!(request_id = %id, code = error.code(), "request refused");
    error.into_response(id.as_str())
}

/// Answers of the API are for this client only, out of date at once, and never pages.
fn seal(headers: &mut HeaderMap) {
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(http::header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(http::header::REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    let policy = HeaderValue::from_static("default-src 'none'; frame-ancestors 'none'");
    headers.insert(CONTENT_SECURITY_POLICY, policy);
}

async fn dispatch(app: Arc<App>, request: Request) -> Result<Response, ApiError> {
    let (route, path_values) = table::find(&request.method, &request.path)?;
    let (request_id, from) = (request.id.clone(), request.address());
    let caller = authorize(&app, route.permission, &request);
    let name = caller.as_ref().ok().and_then(Option::as_ref).map_or("anonymous", Principal::name);
    let answer = match caller {
        Ok(caller) => (route.handler)(Call::new(app, request, caller, path_values)).await,
        Err(error) => Err(error),
    };
    record(route, &request_id, name, from, answer.as_ref().map_or_else(ApiError::code, |_| "accepted"));
    answer
}

fn record(row: &Route, request_id: &RequestId, caller: &str, from: IpAddr, outcome: &str) {
    let (method, route) = (row.method.as_str(), row.path);
    // A stranger can repeat other refusals without limit, and would fill the disk with them.
    let is_bounded = caller != "anonymous"
        || ["accepted", Code::WrongPassword.text(), Code::LocalOnly.text()].contains(&outcome);
    match row.audit {
        Audit::Nothing => tracing::trace!(%request_id, method, route, caller, outcome, "read"),
        Audit::HostLog if is_bounded => {
            tracing::info!(%request_id, method, route, caller, %from, outcome, "access to this host");
        }
        Audit::HostLog | Audit::Event => {
            tracing::debug!(%request_id, method, route, caller, outcome, "write")
        }
    }
}
