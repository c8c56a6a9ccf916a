//! Routing: from a request to its answer.
//!
//! warp takes a request apart, and [`table`] finds its [`Binding`]. warp's own routing is not used,
//! since its competing rejections give wrong status codes as routes grow. A handler gets a
//! `Call`, and none runs before its caller is authorized.

mod access;
mod alerts;
mod audit;
mod call;
mod cluster;
mod compute;
mod consistency;
mod copies;
mod customers;
mod dispatch;
mod failover;
mod harm;
mod mail;
mod merging;
mod networks;
mod past;
mod protection;
mod read_context;
mod respond;
mod route;
mod servers;
mod sites;
mod table;
mod tasks;
mod waiting;

use std::sync::{Arc, PoisonError};

use api_types::routes::Permission;
use http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, HeaderName, HeaderValue};
use http::{HeaderMap, Method};
use warp::Filter;
use warp::reply::Response;

use self::dispatch::dispatch;
pub(crate) use self::route::Binding;
#[cfg(test)]
pub(crate) use self::table::routes;
use crate::app::App;
use crate::authorize::{authenticate, check_permission};
use crate::error::{ApiError, Code};
use crate::request::{Body, Connection, Request, RequestId};
use crate::{console, metrics};

/// The routes of each resource's module.
const RESOURCES: [&[Binding]; 75] = [
    access::session::ROUTES,
    access::sessions::ROUTES,
    access::me::ROUTES,
    access::users::ROUTES,
    access::roles::ROUTES,
    customers::ROUTES,
    customers::new_customer::ROUTES,
    customers::lifecycle::ROUTES,
    customers::protection::ROUTES,
    customers::usage::ROUTES,
    access::api_tokens::ROUTES,
    audit::ROUTES,
    cluster::summary::ROUTES,
    alerts::ROUTES,
    protection::block_list::ROUTES,
    protection::blocks::ROUTES,
    protection::lists::ROUTES,
    protection::import::ROUTES,
    protection::attacks::ROUTES,
    protection::stats::ROUTES,
    protection::endpoints::ROUTES,
    protection::partners::ROUTES,
    protection::explain::ROUTES,
    protection::feeds::ROUTES,
    servers::server_list::ROUTES,
    servers::server::ROUTES,
    networks::addresses::ROUTES,
    networks::forwards::ROUTES,
    networks::ports::ROUTES,
    servers::test_call::ROUTES,
    networks::certificates::ROUTES,
    servers::phones::ROUTES,
    servers::calls::ROUTES,
    servers::metrics::ROUTES,
    servers::exec::ROUTES,
    servers::screen::ROUTES,
    servers::root_password::ROUTES,
    servers::files::ROUTES,
    copies::snapshots::ROUTES,
    servers::images::ROUTES,
    failover::switch::ROUTES,
    failover::host_servers::ROUTES,
    failover::readiness::ROUTES,
    servers::overview::ROUTES,
    tasks::batches::ROUTES,
    tasks::ROUTES,
    failover::outages::ROUTES,
    servers::storage::ROUTES,
    customers::quotas::ROUTES,
    networks::definition::ROUTES,
    copies::schedules::ROUTES,
    copies::backups::ROUTES,
    copies::repositories::ROUTES,
    servers::archives::ROUTES,
    servers::adoption::ROUTES,
    servers::deleted::ROUTES,
    sites::ROUTES,
    sites::servers::ROUTES,
    cluster::hosts::ROUTES,
    cluster::membership::ROUTES,
    cluster::license::ROUTES,
    cluster::projections::ROUTES,
    cluster::background_tasks::ROUTES,
    cluster::processes::ROUTES,
    protection::settings::ROUTES,
    mail::ROUTES,
    mail::notifications::ROUTES,
    mail::outbox::ROUTES,
    cluster::setup::ROUTES,
    protection::preview::ROUTES,
    protection::geo::ROUTES,
    protection::selftest::ROUTES,
    audit::log::ROUTES,
    audit::events::ROUTES,
    cluster::openapi::ROUTES,
];

const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");

/// Everything that the server answers, as one warp filter.
pub(crate) fn filter(
    app: Arc<App>,
) -> impl Filter<Extract = (Response,), Error = warp::Rejection> + Clone {
    let limits = app.limits;
    let query = warp::query::raw().or(warp::any().map(String::new)).unify();
    warp::any()
        .map(move || Arc::clone(&app))
        .and(warp::ext::get::<Connection>())
        .and(warp::method())
        .and(warp::path::full())
        .and(query)
        .and(warp::header::headers_cloned())
        .and(warp::ext::optional::<hyper::upgrade::OnUpgrade>())
        .and(warp::body::stream().map(move |stream| Body::new(stream, &limits)))
        .then(
            |app: Arc<App>,
             connection,
             method,
             path: warp::path::FullPath,
             query,
             headers,
             upgrade,
             body| {
                let id = app.ids.next();
                let path = path.as_str().to_owned();
                answer(
                    app,
                    Request {
                        id,
                        method,
                        path,
                        query,
                        headers,
                        connection,
                        body,
                        upgrade,
                    },
                )
            },
        )
        .boxed()
}

async fn answer(app: Arc<App>, request: Request) -> Response {
    let id = request.id.clone();
    let is_api = request.path == "/api" || request.path.starts_with("/api/");
    let is_metrics = request.path == metrics::PATH;
    // Monitoring may use any `Host` name, since a web page has no way to get its token.
    let is_monitoring = is_metrics && app.auth.is_monitoring(&request.headers);
    let names = || app.names.read().unwrap_or_else(PoisonError::into_inner);
    let host_check = if is_monitoring {
        Ok(())
    } else {
        names().check(&request.headers, &app.certificates)
    };
    let result = match check_spare_slot(&app, &request).and(host_check) {
        Err(error) => Err(error),
        Ok(()) if is_api => dispatch(app, request).await,
        Ok(()) if !matches!(request.method, Method::GET | Method::HEAD) => Err(ApiError::new(
            Code::MethodNotAllowed,
            "files can only be read",
        )
        .with_allowed_methods("GET, HEAD".to_owned())),
        Ok(()) if is_metrics => show_metrics(&app, request).await,
        Ok(()) => console::answer(app.console, &request.path, &request.headers),
    };
    let is_problem = result.is_err();
    let mut response = result.unwrap_or_else(|error| problem_response(error, &id));
    if is_api || is_metrics || is_problem {
        add_api_headers(response.headers_mut());
    }
    if let Ok(value) = HeaderValue::from_str(id.as_str()) {
        response.headers_mut().insert(REQUEST_ID, value);
    }
    response
}

/// A spare connection slot serves only the command line and the monitoring of this machine.
fn check_spare_slot(app: &App, request: &Request) -> Result<(), ApiError> {
    let Some(spare_slot) = &request.connection.spare_slot else {
        return Ok(());
    };
    if app.auth.is_command_line(&request.headers) || app.auth.is_monitoring(&request.headers) {
        spare_slot.keep();
        return Ok(());
    }
    let advice = "too many connections from this machine are open; close some, or try again";
    Err(ApiError::new(Code::Busy, advice)
        .retry_soon()
        .with_connection_close())
}

fn problem_response(error: ApiError, id: &RequestId) -> Response {
    tracing::debug!(request_id = %id, code = error.code(), "request refused");
    error.into_response(id.as_str())
}

/// Adds the headers that keep an API answer from being cached or rendered as a page.
fn add_api_headers(headers: &mut HeaderMap) {
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(
        http::header::X_CONTENT_TYPE_OPTIONS,
        HeaderValue::from_static("nosniff"),
    );
    headers.insert(
        http::header::REFERRER_POLICY,
        HeaderValue::from_static("no-referrer"),
    );
    let policy = HeaderValue::from_static("default-src 'none'; frame-ancestors 'none'");
    headers.insert(CONTENT_SECURITY_POLICY, policy);
}

async fn show_metrics(app: &App, mut request: Request) -> Result<Response, ApiError> {
    if let Some(caller) = authenticate(app, Permission::ReadMetrics, &mut request).await? {
        check_permission(Permission::ReadMetrics, &caller)?;
    }
    Ok(metrics::show(app))
}
