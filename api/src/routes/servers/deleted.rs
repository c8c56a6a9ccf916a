//! Routes that list deleted servers and removed customers, bring them back, or erase their data.

use std::cmp::Reverse;

use api_types::List;
use api_types::access::Written;
use api_types::compute::{
    CustomerUndeleted, DeletedServer, PostUndelete, RemovedCustomer, StartedTask,
};
use api_types::routes::{self, JsonBody, PageQuery, PurgeQuery, UrlQuery};
use http::StatusCode;
use log_format::ids::ServerId;
use projections::access::Rights;
use projections::common::{Refused, short_name};
use projections::customers::{CustomerCommand, CustomerStage, KeptCustomer};
use projections::model::{CommandBody, ComputeCommand, ReadModels};

use crate::dto::compute::ComputeView;
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::compute::{
    find_by_prefix, has_settled_power_state, paginate, requested_page, require_all_customers,
};
use crate::routes::read_context::ReadContext;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};
use crate::routes::{respond, waiting};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_DELETED_SERVERS, list_servers),
    bind!(routes::UNDELETE_SERVER, undelete_server),
    bind!(routes::PURGE_DELETED_SERVER, purge_server),
    bind!(routes::LIST_REMOVED_CUSTOMERS, list_customers),
    bind!(routes::UNDELETE_CUSTOMER, undelete_customer),
    bind!(routes::PURGE_REMOVED_CUSTOMER, purge_customer),
];

/// Whether the request asks to erase the data too. For compatibility, these routes ignore unknown
/// parameters.
pub(super) fn is_purge(call: &Call, query: UrlQuery<PurgeQuery>) -> Result<bool, ApiError> {
    Ok(call.request.query.contains("purge") && call.query(query)?.purge)
}

/// Finds the last deleted server of a name, or else one by the first digits of its id.
fn find_server(
    views: &ReadModels,
    rights: &Rights,
    name_or_id: &str,
) -> Result<ServerId, ApiError> {
    let visible = || {
        views
            .compute
            .customers()
            .kept_servers()
            .filter(|kept| rights.has_access_to(&kept.server.profile.customer))
    };
    let last = visible()
        .filter(|kept| kept.server.profile.name == name_or_id)
        .max_by_key(|kept| kept.deleted_at);
    let by_id = || {
        find_by_prefix(
            "deleted server",
            visible().map(|kept| kept.server.id),
            name_or_id,
        )
    };
    last.map_or_else(by_id, |kept| Ok(kept.server.id))
}

async fn server_in_path(call: &mut Call) -> Result<ServerId, ApiError> {
    call.catch_up_with_log().await;
    find_server(
        &call.app.ports.reads.views(),
        call.rights()?,
        call.path_value("vps"),
    )
}

async fn list_servers(
    mut call: Call,
    query: UrlQuery<PageQuery>,
) -> Result<Reply<List<DeletedServer>>, ApiError> {
    let context = ReadContext::begin_with_past_for_provider(&mut call).await?;
    let page = requested_page(&call, query)?;
    let rights = call.rights()?;
    let now = context.now();
    context.json(&context.view(|views| {
        let visible = views
            .compute
            .customers()
            .kept_servers()
            .filter(|kept| rights.has_access_to(&kept.server.profile.customer));
        let mut kept_servers = Vec::from_iter(visible);
        let compute_view = ComputeView::new(views, now);
        kept_servers.sort_by_key(|kept| Reverse(kept.deleted_at));
        Ok::<_, ApiError>(
            paginate(&call.pages, compute_view, kept_servers, page, |kept| {
                kept.server.id
            })
            .map(|kept| compute_view.deleted_server(kept)),
        )
    })?)
}

async fn undelete_server(
    mut call: Call,
    body: JsonBody<PostUndelete>,
) -> Result<Reply<StartedTask>, ApiError> {
    let server = server_in_path(&mut call).await?;
    let PostUndelete { name } = call.optional_json(body).await?;
    call.submit_task(ComputeCommand::Undelete {
        server,
        new_name: name,
    })
    .await
}

async fn purge_server(mut call: Call) -> Result<Reply<Written>, ApiError> {
    let server = server_in_path(&mut call).await?;
    call.submit_compute(StatusCode::OK, ComputeCommand::Purge(server))
        .await
}

/// The removed customers, the most recent first.
fn removed_customers(views: &ReadModels) -> impl Iterator<Item = &KeptCustomer> {
    views
        .compute
        .customers()
        .kept_customers()
        .rev()
        .filter(|customer| customer.stage == CustomerStage::Removed)
}

/// Finds the last removed customer of a name, or else one by its id.
fn find_customer(views: &ReadModels, name_or_id: &str) -> Option<KeptCustomer> {
    let name = short_name(name_or_id);
    let by_id = || {
        removed_customers(views)
            .find(|customer| customer.removed_at.nanos().to_string() == name_or_id)
    };
    removed_customers(views)
        .find(|customer| customer.name == name)
        .or_else(by_id)
        .cloned()
}

async fn customer_in_path(call: &mut Call) -> Result<KeptCustomer, ApiError> {
    require_all_customers(call.rights()?)?;
    call.catch_up_with_log().await;
    let typed = call.path_value("partition");
    let found = find_customer(&call.app.ports.reads.views(), typed);
    Ok(found.ok_or_else(|| Refused::NotFound("removed customer", typed.to_owned()))?)
}

async fn list_customers(
    mut call: Call,
    query: UrlQuery<PageQuery>,
) -> Result<Reply<List<RemovedCustomer>>, ApiError> {
    let context = ReadContext::begin_with_past_for_provider(&mut call).await?;
    let page = requested_page(&call, query)?;
    let rights = call.rights()?;
    let now = context.now();
    context.json(&context.view(|views| {
        let customers = if rights.has_access_to_all() {
            removed_customers(views).collect()
        } else {
            Vec::new()
        };
        let compute_view = ComputeView::new(views, now);
        Ok::<_, ApiError>(
            paginate(
                &call.pages,
                compute_view,
                customers,
                page,
                |customer: &&KeptCustomer| customer.removed_at.nanos(),
            )
            .map(|customer| compute_view.removed_customer(customer)),
        )
    })?)
}

async fn undelete_customer(
    mut call: Call,
    body: JsonBody<PostUndelete>,
) -> Result<Reply<CustomerUndeleted>, ApiError> {
    let kept_customer = customer_in_path(&mut call).await?;
    let PostUndelete { name } = call.optional_json(body).await?;
    let name = name.map_or_else(|| kept_customer.name.clone(), |typed| short_name(&typed));
    let app = call.app.clone();
    let max_wait = call.wait();
    let undelete = CustomerCommand::Undelete {
        removed_at: kept_customer.removed_at,
        new_name: Some(name.clone()),
    };
    let index = call
        .submit(CommandBody::compute(ComputeCommand::Customer {
            name: kept_customer.name,
            command: undelete,
        }))
        .await?;
    let is_done = |views: &ReadModels| {
        views
            .compute
            .customers()
            .kept_customers()
            .all(|customer| customer.removed_at != kept_customer.removed_at)
            && kept_customer
                .servers
                .keys()
                .filter_map(|id| views.compute.inventory().server(*id))
                .all(|server| has_settled_power_state(views, server))
    };
    waiting::until(&app, max_wait, is_done).await;
    let views = app.ports.reads.views();
    let restored_servers = kept_customer
        .servers
        .keys()
        .filter_map(|id| views.compute.inventory().server(*id));
    let left_out = kept_customer
        .servers
        .keys()
        .filter_map(|id| views.compute.copies().kept_server(*id));
    let answer = CustomerUndeleted {
        log_index: index.get(),
        suspended: views.accounts.suspension(&name).is_some(),
        name,
        complete: is_done(&views),
        servers: restored_servers
            .map(|server| server.profile.name.clone())
            .collect(),
        left_out: left_out
            .map(|kept_customer| kept_customer.server.profile.name.clone())
            .collect(),
    };
    respond::json(StatusCode::ACCEPTED, &answer)
}

fn purge_command(kept: KeptCustomer) -> CommandBody {
    CommandBody::compute(ComputeCommand::Customer {
        name: kept.name,
        command: CustomerCommand::Purge(Some(kept.removed_at)),
    })
}

async fn purge_customer(mut call: Call) -> Result<Reply<Written>, ApiError> {
    let kept = customer_in_path(&mut call).await?;
    respond::written(StatusCode::OK, call.submit(purge_command(kept)).await?)
}
