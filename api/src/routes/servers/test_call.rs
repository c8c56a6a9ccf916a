//! Routes that make a test call, show the last ones, and choose their account.

use api_types::access::Written;
use api_types::compute::{PutServerTestCall, ServerTestCalls, TestCall, TestCallMode};
use api_types::routes::{self, JsonBody};
use http::StatusCode;
use log_format::event::{ProblemCode, TestAccount, TestCallOccasion, TestCallSetting};
use log_format::ids::{HostId, ServerId};
use projections::common::{RefusalText, Refused, quoted};
use projections::inventory::{RecordedTestCall, ServerPhase};
use projections::model::{CommandBody, ComputeCommand};
use projections::servers::{TestCallCommand, check_test_account};

use super::server_access::api_error;
use crate::app::App;
use crate::dto::compute::{server_test_calls, test_call};
use crate::error::ApiError;
use crate::ports::TEST_ACCOUNT_PASSWORD;
use crate::routes::access::users::read_present;
use crate::routes::call::Call;
use crate::routes::compute::find_server;
use crate::routes::respond::{self, Reply};
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::SHOW_SERVER_TEST_CALLS, show),
    bind!(routes::MAKE_SERVER_TEST_CALL, place_test_call),
    bind!(routes::SET_SERVER_TEST_CALL, set),
];

const MAX_PASSWORD_BYTES: usize = 256;

async fn show(mut call: Call) -> Result<Reply<ServerTestCalls>, ApiError> {
    let context = read_present(&mut call).await?;
    let rights = call.rights()?;
    let id = context.view(|views| find_server(views, rights, call.path_value("vps")))?;
    context.json(&context.view(|views| server_test_calls(views.compute.servers().test_calls(id))))
}

async fn place_test_call(mut call: Call) -> Result<Reply<TestCall>, ApiError> {
    let id = call.server().await?;
    let write = call.idempotent_write()?;
    let ports = &call.app.ports;
    let result = ports
        .engines
        .test_call(host_to_call_from(&call.app, id)?, id)
        .await
        .map_err(|problem| {
            if matches!(problem.code, ProblemCode::Missing | ProblemCode::Invalid) {
                return Refused::conflict(
                    "no_test_call",
                    RefusalText::from_plain_text(problem.detail),
                )
                .into();
            }
            api_error(problem)
        })?;
    let record = ComputeCommand::TestCall {
        server: id,
        command: TestCallCommand::Record(result),
    };
    write.submit(ports, CommandBody::compute(record)).await?;
    let recorded = RecordedTestCall {
        at: ports.reads.now(),
        occasion: TestCallOccasion::Request,
        call: result,
    };
    respond::json(StatusCode::OK, &test_call(recorded))
}

fn host_to_call_from(app: &App, id: ServerId) -> Result<HostId, Refused> {
    let compute = &app.ports.reads.views().compute;
    let server = compute
        .inventory()
        .server(id)
        .ok_or_else(|| Refused::NotFound("virtual server", id.to_string()))?;
    if let Some(missing) = compute.servers().why_no_test_call(server) {
        return Err(Refused::conflict("no_test_call", missing));
    }
    if compute.inventory().state_of(server) != ServerPhase::Running {
        return Err(Refused::conflict(
            "no_test_call",
            format!("{} does not run", server.profile.name),
        ));
    }
    Ok(server.place.host)
}

async fn set(
    mut call: Call,
    body: JsonBody<PutServerTestCall>,
) -> Result<Reply<Written>, ApiError> {
    let id = call.server().await?;
    let form = call.secret_json(body).await?;
    let setting = parse_setting(&call.app, form).await?;
    call.submit_compute(
        StatusCode::OK,
        ComputeCommand::TestCall {
            server: id,
            command: TestCallCommand::Set(setting),
        },
    )
    .await
}

/// Builds the new setting. Each change needs the password, so that no user can dial another number
/// with the stored one.
async fn parse_setting(app: &App, form: PutServerTestCall) -> Result<TestCallSetting, ApiError> {
    let PutServerTestCall {
        mode,
        account,
        password,
        echo_number,
    } = form;
    let without_account = match mode {
        TestCallMode::Template => Some(TestCallSetting::Template),
        TestCallMode::Off => Some(TestCallSetting::Off),
        TestCallMode::Account => None,
        TestCallMode::Other(typed) => {
            let advice = format!(
                "{} is not known; use template, account or off",
                quoted(&typed)
            );
            return Err(ApiError::invalid_field("mode", advice));
        }
    };
    if let Some(setting) = without_account {
        let members = [
            ("account", &account),
            ("password", &password),
            ("echo_number", &echo_number),
        ];
        return match members.into_iter().find(|(_, value)| value.is_some()) {
            Some((field, _)) => Err(ApiError::invalid_field(
                field,
                "it is only for the mode account; leave it out",
            )),
            None => Ok(setting),
        };
    }
    let name = account.unwrap_or_default().trim().to_owned();
    let echo_number = echo_number.unwrap_or_default().trim().to_owned();
    check_test_account(&name, &echo_number)?;
    let password = password.unwrap_or_default();
    if !(1..=MAX_PASSWORD_BYTES).contains(&password.len()) || password.contains(char::is_control) {
        return Err(ApiError::invalid_field(
            "password",
            "give the account's password: one line of up to 256 bytes",
        ));
    }
    let password = app
        .ports
        .secrets
        .seal(password.into_bytes(), TEST_ACCOUNT_PASSWORD.to_owned())
        .await?;
    Ok(TestCallSetting::Account(TestAccount {
        name,
        password,
        echo_number,
    }))
}
