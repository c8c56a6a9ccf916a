//! Protection self-tests: another host sends requests to telephone systems, and the tested host
//! must drop them.

use api_types::protection::{PostSelfTest, SelfTest};
use api_types::routes::{self, JsonBody, SelfTestQuery, UrlQuery};
use http::StatusCode;
use log_format::ids::HostId;

use crate::app::App;
use crate::dto::selftest::self_test;
use crate::error::ApiError;
use crate::ports::TestStep;
use crate::routes::call::Call;
use crate::routes::cluster::membership::parse_host;
use crate::routes::respond;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::START_SELF_TEST, start),
    bind!(routes::SHOW_SELF_TEST, show),
];

/// Starts a test and answers at once.
async fn start(mut call: Call, body: JsonBody<PostSelfTest>) -> Result<Reply<SelfTest>, ApiError> {
    let PostSelfTest { host } = call.json(body).await?;
    respond::json(
        StatusCode::ACCEPTED,
        &run_test_step(&call.app, host, TestStep::Start).await?,
    )
}

/// The running test, or the last one.
async fn show(call: Call, query: UrlQuery<SelfTestQuery>) -> Result<Reply<SelfTest>, ApiError> {
    let SelfTestQuery { host } = call.query(query)?;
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
