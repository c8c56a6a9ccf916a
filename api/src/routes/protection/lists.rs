//! Routes for the manually maintained allowlist and denylist.

use std::net::IpAddr;
use std::sync::Arc;

use api_types::access::Written;
use api_types::protection::{AddressListPage, PostListed, PostRemoved, PostRemovedItem, PutListed};
use api_types::routes::{self, AddressListQuery, JsonBody, RemoveListedQuery, UrlQuery};
use http::StatusCode;
use ipnet::IpNet;
use log_format::event::AddressList;
use log_format::ids::LogIndex;
use projections::common::{Found, TextFilter};
use projections::model::{CommandBody, ReadModels};
use projections::protection::{
    Expiry, ListItem, ListQuery, ListRow, ListSearch, ListSort, ListSource, MAX_BATCH, page_of,
};

use super::lock_out;
use crate::app::App;
use crate::dto::list_entry::{
    is_same_expiry, listed, parse_network, parse_posted_item, parse_put_item,
};
use crate::dto::page::{self, List};
use crate::error::{ApiError, Code};
use crate::routes::call::Call;
use crate::routes::read_context::ReadContext;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};
use crate::routes::{harm, respond};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::SHOW_LIST, show),
    bind!(routes::ADD_TO_LIST, add),
    bind!(routes::CHANGE_LISTED, change),
    bind!(routes::REMOVE_FROM_LIST, remove),
    bind!(routes::REMOVE_SEVERAL_FROM_LIST, remove_several),
];

const SORTS: [(&str, ListSort); 3] = [
    ("since", ListSort::Since),
    ("expires", ListSort::Expires),
    ("network", ListSort::Network),
];

async fn show(
    mut call: Call,
    query: UrlQuery<AddressListQuery>,
) -> Result<Reply<AddressListPage>, ApiError> {
    let context = Arc::new(ReadContext::begin(&mut call).await?);
    let list = parse_list(&call)?;
    let AddressListQuery {
        q,
        sort,
        page,
        per,
        as_of,
    } = call.query(query)?;
    let page = page::parse(page, per)?;
    let text = q.as_deref().and_then(TextFilter::new);
    let (sort, order) = page::parse_sort(sort.as_deref(), "-since", &SORTS)?;
    context.catch_up(as_of.map(LogIndex::new)).await?;
    let now = context.now();
    let as_of = as_of.map_or_else(|| context.view(|views| views.applied()), LogIndex::new);
    let to_rows = |views: &ReadModels, found: &Found<IpNet>| {
        let rows = views.denylist.rows_of_networks(list, found, now).items;
        let items = rows
            .iter()
            .map(|row| listed(row, views.denylist.overriding_entry(list, row, now)));
        (items.collect(), found.total)
    };
    let newest = context.view(|views| {
        let query = ListQuery {
            text: text.as_ref(),
            sort,
            order,
            as_of,
            page,
        };
        views
            .denylist
            .find_newest_listed(list, &query, now)
            .map(|found| to_rows(views, &found))
    });
    let (items, total) = match newest {
        Some(newest) => newest,
        None => {
            let cache_key = format!("{list:?} {as_of} {text:?} {sort:?} {order:?}");
            let search = move |context: &ReadContext| {
                let query = ListQuery {
                    text: text.as_ref(),
                    sort,
                    order,
                    as_of,
                    page,
                };
                let mut search = ListSearch::default();
                while context.view(|views| {
                    views
                        .denylist
                        .search_next_list_chunk(list, &query, &mut search, now)
                }) {}
                search.hits.sorted(order)
            };
            let found = page_of(
                &context
                    .search(|app| &app.searches.lists, cache_key, search)
                    .await?,
                page,
            );
            context.view(|views| to_rows(views, &found))
        }
    };
    context.json(&AddressListPage {
        list: List {
            items,
            total,
            as_of: as_of.get(),
            now: now.to_string(),
        },
    })
}

async fn add(mut call: Call, body: JsonBody<PostListed>) -> Result<Reply<Written>, ApiError> {
    let list = parse_list(&call)?;
    let PostListed { items, confirm } = call.json(body).await?;
    check_length(items.len(), "import them as a file")?;
    let items = items
        .iter()
        .enumerate()
        .map(|(position, posted)| parse_posted_item(posted, &format!("items[{position}].")));
    let mut items = items.collect::<Result<Vec<ListItem>, ApiError>>()?;
    keep_existing_notes(&call.app.clone(), list, &mut items).await;
    if !confirm && list == AddressList::Deny {
        let networks: Vec<IpNet> = items.iter().map(|item| item.network).collect();
        check_denial(&call, &networks)?;
    }
    let command = CommandBody::ListNetworks { list, items };
    respond::written(StatusCode::CREATED, call.submit(command).await?)
}

/// An entry that is added again without a note keeps the one that it has.
async fn keep_existing_notes(app: &App, list: AddressList, items: &mut [ListItem]) {
    if items.iter().all(|item| !item.note.is_empty()) {
        return;
    }
    // Another host may just have written the note.
    app.ports.reads.confirm().await;
    let now = app.ports.reads.now();
    let views = app.ports.reads.views();
    for item in items.iter_mut().filter(|item| item.note.is_empty()) {
        let existing = views.denylist.list_entry(list, item.network, now);
        item.note = existing
            .and_then(|row| row.note)
            .cloned()
            .unwrap_or_default();
    }
}

/// Sets one entry. Nothing is written if the list already has the same entry.
async fn change(mut call: Call, body: JsonBody<PutListed>) -> Result<Reply<Written>, ApiError> {
    let list = parse_list(&call)?;
    let network = parse_network("network", call.path_value("network"))?;
    let put: PutListed = call.json(body).await?;
    let item = parse_put_item(&put, network)?;
    let reads = &call.app.ports.reads;
    let now = reads.now();
    let existing_index = {
        let views = reads.views();
        let row = views
            .denylist
            .list_entry(list, network, now)
            .filter(|row| row_equals_item(row, &item));
        row.map(|row| row.log_index)
    };
    if let Some(index) = existing_index {
        return respond::written(StatusCode::OK, index);
    }
    if !put.confirm && list == AddressList::Deny {
        check_denial(&call, &[network])?;
    }
    let command = CommandBody::ListNetworks {
        list,
        items: vec![item],
    };
    respond::written(StatusCode::OK, call.submit(command).await?)
}

/// Whether the row already equals this item.
fn row_equals_item(row: &ListRow<'_>, item: &ListItem) -> bool {
    let until = match item.expiry {
        Expiry::Never => None,
        Expiry::At(until) => Some(until),
        Expiry::After(_) => return false,
    };
    row.source == ListSource::Manual
        && is_same_expiry(row.until, until)
        && row.note == Some(&item.note)
}

async fn remove(
    call: Call,
    query: UrlQuery<RemoveListedQuery>,
) -> Result<Reply<Written>, ApiError> {
    let RemoveListedQuery { confirm } = call.query(query)?;
    let list = parse_list(&call)?;
    let network = parse_network("network", call.path_value("network"))?;
    if !confirm && list == AddressList::Allow {
        check_lock_out(&call.app, call.request.address(), list, &[network])?;
    }
    let command = CommandBody::DelistNetworks {
        list,
        networks: vec![network],
    };
    respond::written(StatusCode::OK, call.submit(command).await?)
}

async fn remove_several(
    mut call: Call,
    body: JsonBody<PostRemoved>,
) -> Result<Reply<Written>, ApiError> {
    let list = parse_list(&call)?;
    let PostRemoved { items, confirm } = call.json(body).await?;
    check_length(items.len(), "remove them in several requests")?;
    let read = |(position, item): (usize, &PostRemovedItem)| {
        parse_network(&format!("items[{position}].network"), &item.network)
    };
    let networks = items
        .iter()
        .enumerate()
        .map(read)
        .collect::<Result<Vec<IpNet>, ApiError>>()?;
    if !confirm && list == AddressList::Allow {
        check_lock_out(&call.app, call.request.address(), list, &networks)?;
    }
    let command = CommandBody::DelistNetworks { list, networks };
    respond::written(StatusCode::OK, call.submit(command).await?)
}

fn check_length(length: usize, instead: &str) -> Result<(), ApiError> {
    if length <= MAX_BATCH {
        return Ok(());
    }
    let reason = format!("{length} entries are more than {MAX_BATCH}; {instead}");
    Err(ApiError::invalid_field("items", reason))
}

/// Refuses denials that would cut off the caller, a server, working phones or a trunk.
fn check_denial(call: &Call, networks: &[IpNet]) -> Result<(), ApiError> {
    if call.is_confirmed {
        return Ok(());
    }
    let now = call.app.ports.reads.now();
    let harm = harm::of_dropping(&call.app.ports.reads.views(), networks, &[], now);
    let checked = check_lock_out(
        &call.app,
        call.request.address(),
        AddressList::Deny,
        networks,
    );
    harm::check_with_lock_out(harm, call.is_confirmed, checked)
}

/// Refuses a change that would block the caller's own address or a server: these networks
/// denied, or no longer allowed.
fn check_lock_out(
    app: &App,
    remote: IpAddr,
    list: AddressList,
    networks: &[IpNet],
) -> Result<(), ApiError> {
    let now = app.ports.reads.now();
    let views = app.ports.reads.views();
    let is_locked_out = views.would_drop(remote, list, networks, now);
    let cause = networks
        .iter()
        .find(|network| is_locked_out && network.contains(&remote));
    let change = match list {
        AddressList::Allow => "removing",
        AddressList::Deny => "denying",
    };
    let harm =
        |network| format!("{change} {network} would block {remote}, from which you are connected");
    let caller_lock_out = cause.map(|network| (remote, harm(network)));
    lock_out::check(
        caller_lock_out,
        lock_out::dropped_server(&views, list, networks, now),
        "do it",
    )
}

/// The list in the path.
pub(in crate::routes) fn parse_list(call: &Call) -> Result<AddressList, ApiError> {
    let name = call.path_value("list");
    AddressList::from_name(name).ok_or_else(|| {
        ApiError::new(
            Code::NotFound,
            format!("there is no list '{name}'; choose allow or deny"),
        )
    })
}
