//! Routes that suspend, resume and remove a customer.

use api_types::access::Written;
use api_types::compute::{CustomerChanged, PostSuspension};
use api_types::routes::{self, JsonBody, RemoveCustomerQuery, UrlQuery};
use http::StatusCode;
use log_format::event::CustomerRemoved;
use projections::access::SYSTEM;
use projections::common::short_name;
use projections::customers::CustomerCommand;
use projections::inventory::{Server, ServerPhase};
use projections::model::{CommandBody, ComputeCommand, ReadModels};

use crate::dto::compute::ComputeView;
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::compute::has_settled_power_state;
use crate::routes::harm;
use crate::routes::respond::{self, Reply};
use crate::routes::route::{Binding, bind};
use crate::routes::waiting;

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::SUSPEND_CUSTOMER, suspend),
    bind!(routes::RESUME_CUSTOMER, |call| submit_and_wait(
        call,
        CustomerCommand::Resume
    )),
    bind!(routes::REMOVE_CUSTOMER, remove),
];

async fn suspend(
    mut call: Call,
    body: JsonBody<PostSuspension>,
) -> Result<Reply<CustomerChanged>, ApiError> {
    let PostSuspension { reason } = call.optional_json(body).await?;
    let name = short_name(call.path_value("partition"));
    // The rules refuse any other customer, and the caller must learn nothing of its phones.
    if name != SYSTEM && call.rights()?.has_access_to(&name) {
        let now = call.app.ports.reads.now();
        let harm = harm::of_suspension(&call.app.ports.reads.views(), &name, now);
        harm::check(harm, call.is_confirmed)?;
    }
    submit_and_wait(call, CustomerCommand::Suspend(reason.trim().to_owned())).await
}

async fn remove(
    call: Call,
    query: UrlQuery<RemoveCustomerQuery>,
) -> Result<Reply<Written>, ApiError> {
    // For compatibility, this route ignores unknown parameters.
    let has_options = ["contents", "purge"]
        .iter()
        .any(|name| call.request.query.contains(name));
    match has_options.then(|| call.query(query)).transpose()? {
        Some(RemoveCustomerQuery {
            contents: true,
            purge,
        }) => {
            let command = if purge {
                CustomerCommand::Purge(None)
            } else {
                CustomerCommand::Remove
            };
            return Ok(submit_and_wait(call, command).await?.into_other_answer());
        }
        Some(RemoveCustomerQuery { purge: true, .. }) => {
            return Err(ApiError::invalid_field(
                "purge",
                "it erases all that a partition has; add contents=true",
            ));
        }
        Some(_) | None => {}
    }
    let removed = CustomerRemoved {
        customer: short_name(call.path_value("partition")),
    };
    respond::written(
        StatusCode::OK,
        call.submit(CommandBody::account(removed)).await?,
    )
}

async fn submit_and_wait(
    call: Call,
    command: CustomerCommand,
) -> Result<Reply<CustomerChanged>, ApiError> {
    let name = short_name(call.path_value("partition"));
    let app = call.app.clone();
    let max_wait = call.wait();
    let is_removal = matches!(command, CustomerCommand::Remove | CustomerCommand::Purge(_));
    let index = call
        .submit(CommandBody::compute(ComputeCommand::Customer {
            name: name.clone(),
            command,
        }))
        .await?;
    let is_done = |views: &ReadModels| match is_removal {
        true => !views.accounts.has_customer(&name),
        false => servers_of(views, &name).all(|server| has_settled_power_state(views, server)),
    };
    waiting::until(&app, max_wait, is_done).await;
    let views = app.ports.reads.views();
    let names = |matches_phase: &dyn Fn(ServerPhase) -> bool| {
        let matching = servers_of(&views, &name)
            .filter(|server| matches_phase(views.compute.inventory().state_of(server)));
        matching.map(|server| server.profile.name.clone()).collect()
    };
    let changed = CustomerChanged {
        log_index: index.get(),
        state: ComputeView::new(&views, views.last_accepted_at()).customer_state(&name),
        running: names(&|state| state == ServerPhase::Running),
        pending: names(&|state| !matches!(state, ServerPhase::Running | ServerPhase::Stopped)),
    };
    let mut response = respond::json(
        if is_removal {
            StatusCode::ACCEPTED
        } else {
            StatusCode::OK
        },
        &changed,
    )?;
    if is_removal && let Ok(location) = format!("/api/v1/partitions/{name}").parse() {
        response
            .headers_mut()
            .insert(http::header::LOCATION, location);
    }
    Ok(response)
}

fn servers_of<'a>(views: &'a ReadModels, customer: &'a str) -> impl Iterator<Item = &'a Server> {
    views
        .compute
        .inventory()
        .servers()
        .filter(move |server| server.profile.customer == customer)
}
