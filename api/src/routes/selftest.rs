//! Protection self-tests: another host sends requests to telephone systems, and the tested host
//! must drop them.

use api_types::protection::{PostSelfTest, SelfTest};
use http::StatusCode;
use log_format::event::Privilege;
use log_format::ids::HostId;
use serde::Deserialize;
use warp::reply::Response;

use super::call::Call;
use super::membership::parse_host;
use super::respond;
use super::route::{Audit, Route};
use crate::app::App;
use crate::dto::selftest::self_test;
use crate::error::ApiError;
use crate::ports::TestStep;

pub(super) const ROUTES: &[Route] = &[
    Route::post("/selftest", |call| Box::pin(start(call)))
        .may(Privilege::HostOperate)
        .audited(Audit::HostLog),
    Route::get("/selftest", |call| Box::pin(show(call))).may(Privilege::HostRead),
];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Query {
    host: Option<String>,
}

/// Starts a test and answers at once.
async fn start(mut call: Call) -> Result<Response, ApiError> {
    let PostSelfTest { host } = call.json().await?;
    respond::json(
        StatusCode::ACCEPTED,
        &run_test_step(&call.app, host, TestStep::Start).await?,
    )
}

/// The running test, or the last one.
async fn show(call: Call) -> Result<Response, ApiError> {
    let Query { host } = call.query()?;
    respond::json(
        StatusCode::OK,
        &run_test_step(&call.app, host, TestStep::Show).await?,
    )
}

async fn run_test_step(
    app: &App,
    host: Option<String>,
    step: TestStep,
) -> Result<SelfTest, ApiError> {
    let host: Option<HostId> = host.map(|host| parse_host("host", &host)).transpose()?;
    let host = host.unwrap_or_else(|| app.ports.reads.cluster().this_host);
    let test = app.ports.submit.test_protection(host, step).await;
    test.map(|test| self_test(host, test))
        .map_err(|refusal| ApiError::rejected(&refusal))
}
