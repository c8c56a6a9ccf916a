//! Routes that show and set the texts and quotas of a customer, and the capacity of the hosts.

use api_types::access::Written;
use api_types::compute::{ClusterCapacity, CustomerQuotas, PatchCustomer, PutCapacity};
use api_types::routes::{self, JsonBody};
use http::StatusCode;
use log_format::event::{Privilege, Resource, ServerOption, Swap};
use projections::access::SYSTEM;
use projections::common::{Refused, short_name};
use projections::customers::{CustomerCommand, DescriptionChange};
use projections::inventory::Server;
use projections::model::ComputeCommand;

use crate::dto::compute::{ComputeView, health_of_rows};
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::read_context::ReadContext;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};
use crate::routes::servers::phones::FetchedHealth;

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::SHOW_CUSTOMER, show_quotas),
    bind!(routes::SET_QUOTAS, set_quotas),
    bind!(routes::SHOW_CAPACITY, show_capacity),
    bind!(routes::SET_OVERBOOKING, set_overbooking),
];

/// The highest quota for processors: those of a thousand large hosts.
const MAX_CPUS: f64 = 1_000_000.0;

async fn show_quotas(mut call: Call) -> Result<Reply<CustomerQuotas>, ApiError> {
    let context = ReadContext::begin_with_past_for_provider(&mut call).await?;
    let rights = call.rights()?;
    let name = short_name(call.path_value("partition"));
    let cluster = context.cluster();
    let is_own = |server: &Server| server.profile.customer == name && rights.has_access_to(&name);
    let health = FetchedHealth::fetch_for_servers(&call.app, &context, is_own).await;
    let view = health.view(&context, |view| {
        (view.views.accounts.has_customer(&name) && rights.has_access_to(&name)).then_some(())?;
        let is_provider = rights.has(Privilege::CustomerEdit)
            || (rights.has_access_to_all() && rights.has(Privilege::UserRead));
        let rows = view.server_rows(
            view.compute
                .inventory()
                .servers()
                .filter(|server| is_own(server)),
        );
        Some(CustomerQuotas {
            health: health_of_rows(&rows, &view.servers_that_would_fail_over(&rows, &cluster)),
            note: if rights.has_access_to(SYSTEM) {
                view.description_text(&name, |described| &described.note)
            } else {
                None
            },
            ..if is_provider {
                view.customer(&name)
            } else {
                view.quotas(&name)
            }
        })
    });
    context.json(&view.ok_or(Refused::NotFound("customer", name))?)
}

/// Parses the quotas that the request sets.
pub(super) fn parse_quotas(form: PatchCustomer) -> Result<Vec<(Resource, Option<u64>)>, ApiError> {
    let PatchCustomer {
        servers,
        memory_bytes,
        cpus,
        disk_bytes,
        addresses,
        users,
        roles,
        ..
    } = form;
    if let Some(Some(cpus)) =
        cpus.filter(|cpus| cpus.is_some_and(|cpus| !(0.0..=MAX_CPUS).contains(&cpus)))
    {
        let advice = format!(
            "{:.20} is no number of processors; use one such as 8 or 1.5",
            cpus.to_string()
        );
        return Err(ApiError::invalid_field("cpus", advice));
    }
    let quotas = [
        (Resource::Servers, servers),
        (Resource::Memory, memory_bytes),
        (
            Resource::Cpus,
            cpus.map(|cpus| cpus.map(|cpus| (cpus * 100.0).round() as u64)),
        ),
        (Resource::Disk, disk_bytes),
        (Resource::Addresses, addresses),
        (Resource::Users, users),
        (Resource::Roles, roles),
    ];
    let given = quotas
        .into_iter()
        .filter_map(|(resource, amount)| Some((resource, amount?)));
    Ok(given.collect())
}

async fn set_quotas(
    mut call: Call,
    body: JsonBody<PatchCustomer>,
) -> Result<Reply<Written>, ApiError> {
    let form: PatchCustomer = call.json(body).await?;
    let customer = short_name(call.path_value("partition"));
    let texts = description_command(&customer, &form)?;
    let mut changes = Vec::from_iter(limits_command(&customer, &form));
    let quotas = parse_quotas(form)?;
    if !quotas.is_empty() || texts.is_none() {
        changes.push(ComputeCommand::SetQuotas { customer, quotas });
    }
    changes.extend(texts);
    call.submit_together(StatusCode::OK, changes).await
}

/// The command for the texts that are given, if any is.
pub(super) fn description_command(
    customer: &str,
    form: &PatchCustomer,
) -> Result<Option<ComputeCommand>, Refused> {
    let [display_name, contact, note] =
        [&form.display_name, &form.contact, &form.note].map(|text| {
            text.as_ref()
                .map(|text| text.trim().replace("\r\n", "\n").replace('\t', " "))
        });
    let change = DescriptionChange {
        display_name,
        contact,
        note,
    };
    change.check()?;
    Ok(
        (change != DescriptionChange::default()).then(|| ComputeCommand::Customer {
            name: customer.to_owned(),
            command: CustomerCommand::Describe(change),
        }),
    )
}

/// The command for the limits that are given, if any is.
pub(super) fn limits_command(customer: &str, form: &PatchCustomer) -> Option<ComputeCommand> {
    let limits = [
        form.processes
            .map(|limit| ServerOption::Processes(limit.unwrap_or(0))),
        form.swap_bytes.map(|limit| ServerOption::Swap(Swap(limit))),
        form.io_mbps
            .map(|limit| ServerOption::Io(limit.unwrap_or(0))),
        form.bandwidth_mbps
            .map(|limit| ServerOption::Bandwidth(limit.unwrap_or(0))),
    ];
    let limits = Vec::from_iter(limits.into_iter().flatten());
    (!limits.is_empty()).then(|| ComputeCommand::Customer {
        name: customer.to_owned(),
        command: CustomerCommand::SetLimits(limits),
    })
}

async fn show_capacity(mut call: Call) -> Result<Reply<ClusterCapacity>, ApiError> {
    let context = ReadContext::begin_with_past_for_provider(&mut call).await?;
    let now = context.now();
    context.json(&context.view(|views| ComputeView::new(views, now).capacity()))
}

async fn set_overbooking(
    mut call: Call,
    body: JsonBody<PutCapacity>,
) -> Result<Reply<Written>, ApiError> {
    let PutCapacity { memory_percent } = call.json(body).await?;
    call.submit_compute(
        StatusCode::OK,
        ComputeCommand::SetOverbooking {
            percent: memory_percent,
        },
    )
    .await
}
