//! Routes for the retention of call records and the protection from toll fraud.

use api_types::access::Written;
use api_types::compute::{
    CallSettings, Home, PatchCallSettings, PutHome, PutTollSettings, TollSettings,
};
use api_types::routes::JsonBody;
use http::StatusCode;
use log_format::event::{CallRetention, CustomerTollFraudSet, HomeCountrySet, RuleMode};
use projections::common::{Refused, normalise_name};
use projections::customers::RetentionChange;
use projections::model::{CommandBody, ComputeCommand};

use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::compute::parse_choice;
use crate::routes::respond::Reply;
use crate::routes::servers::options::{parse_always_called, parse_home};
use crate::routes::{harm, respond};

fn current_settings(call: &Call) -> Result<CallSettings, ApiError> {
    let views = call.app.ports.reads.views();
    let rights = call.rights()?;
    let customer = Some(call.path_value("partition"))
        .filter(|typed| !typed.is_empty())
        .map(normalise_name);
    let limits = match &customer {
        None => CallRetention::LONGEST,
        Some(name) if views.accounts.has_customer(name) && rights.has_access_to(name) => {
            views.compute.customers().call_retention(None)
        }
        Some(name) => return Err(Refused::NotFound("customer", name.clone()).into()),
    };
    let CallRetention {
        message_days,
        summary_days,
    } = views
        .compute
        .customers()
        .call_retention(customer.as_deref());
    Ok(CallSettings {
        size_bytes: customer
            .is_none()
            .then(|| views.compute.customers().call_store_bytes()),
        customer,
        message_days,
        summary_days,
        max_message_days: limits.message_days,
        max_summary_days: limits.summary_days,
    })
}

pub(super) async fn show(mut call: Call) -> Result<Reply<CallSettings>, ApiError> {
    crate::routes::access::users::read_present(&mut call)
        .await?
        .json(&current_settings(&call)?)
}

pub(super) async fn change(
    mut call: Call,
    body: JsonBody<PatchCallSettings>,
) -> Result<Reply<CallSettings>, ApiError> {
    let PatchCallSettings {
        message_days,
        summary_days,
        size_bytes,
    } = call.json(body).await?;
    call.catch_up_with_log().await;
    let change = RetentionChange {
        customer: current_settings(&call)?.customer,
        message_days,
        summary_days,
        size_bytes,
    };
    let harm = harm::of_call_retention(&call.app.ports.reads.views(), &change);
    harm::check(harm, call.is_confirmed)?;
    call.submit(CommandBody::compute(ComputeCommand::KeepCalls(change)))
        .await?;
    respond::json(StatusCode::OK, &current_settings(&call)?)
}

/// The customer in the path, with its settings against toll fraud.
fn toll_fraud_settings(call: &Call) -> Result<(String, TollSettings), ApiError> {
    let customer = current_settings(call)?.customer.unwrap_or_default();
    let views = call.app.ports.reads.views();
    let settings = views
        .compute
        .customers()
        .toll_fraud_response(&customer)
        .cloned()
        .unwrap_or_default();
    let always_call = settings
        .always_call
        .0
        .iter()
        .map(ToString::to_string)
        .collect();
    Ok((
        customer,
        TollSettings {
            mode: settings.mode.map(|mode| mode.name().into()),
            always_call,
        },
    ))
}

pub(super) async fn show_toll_fraud_settings(
    mut call: Call,
) -> Result<Reply<TollSettings>, ApiError> {
    crate::routes::access::users::read_present(&mut call)
        .await?
        .json(&toll_fraud_settings(&call)?.1)
}

pub(super) async fn set_toll_fraud_settings(
    mut call: Call,
    body: JsonBody<PutTollSettings>,
) -> Result<Reply<TollSettings>, ApiError> {
    let PutTollSettings { mode, always_call } = call.json(body).await?;
    let mode = mode
        .map(|typed| parse_choice("mode", typed.as_str(), &RuleMode::ALL, RuleMode::name))
        .transpose()?;
    call.catch_up_with_log().await;
    let set = CustomerTollFraudSet {
        customer: toll_fraud_settings(&call)?.0,
        mode,
        always_call: parse_always_called(&always_call)?,
    };
    call.submit(CommandBody::compute(ComputeCommand::SetTollFraudSettings(
        set,
    )))
    .await?;
    respond::json(StatusCode::OK, &toll_fraud_settings(&call)?.1)
}

fn home(call: &Call) -> Result<Home, ApiError> {
    let customer = current_settings(call)?.customer;
    let country = call
        .app
        .ports
        .reads
        .views()
        .compute
        .inventory()
        .configured_home_country(customer.as_deref());
    Ok(Home {
        country: country.map(|country| country.to_string()),
    })
}

pub(super) async fn show_home(mut call: Call) -> Result<Reply<Home>, ApiError> {
    crate::routes::access::users::read_present(&mut call)
        .await?
        .json(&home(&call)?)
}

pub(super) async fn set_home(
    mut call: Call,
    body: JsonBody<PutHome>,
) -> Result<Reply<Home>, ApiError> {
    let PutHome { country } = call.json(body).await?;
    let country = parse_home("country", &country)?;
    call.catch_up_with_log().await;
    let set = HomeCountrySet {
        customer: current_settings(&call)?.customer,
        country,
    };
    call.submit(CommandBody::compute(ComputeCommand::SetHome(set)))
        .await?;
    respond::json(StatusCode::OK, &home(&call)?)
}

pub(super) async fn allow_calls(mut call: Call) -> Result<Reply<Written>, ApiError> {
    let id = call.server().await?;
    call.submit_compute(StatusCode::OK, ComputeCommand::AllowTollCalls(id))
        .await
}
