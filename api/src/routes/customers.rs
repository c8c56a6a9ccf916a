//! The list of customers. The routes about one customer are in `compute`.

pub(super) mod lifecycle;
pub(super) mod new_customer;
pub(super) mod protection;
pub(super) mod quotas;
pub(super) mod usage;

use std::cmp::Reverse;
use std::collections::BTreeMap;

use api_types::compute::{Customer, CustomerCounts, CustomerList, Health, HealthState};
use api_types::routes::{self, CustomerListQuery, UrlQuery};
use log_format::event::Privilege;
use projections::access::Rights;
use projections::protection::SortOrder;

use super::call::Call;
use super::read_context::ReadContext;
use super::respond::Reply;
use super::route::{Binding, bind};
use super::servers::phones::FetchedHealth;
use crate::dto::compute::{ComputeView, ServerRow, health_of_rows};
use crate::dto::page::{self, NameSearch, sort_rows};
use crate::error::ApiError;
use crate::ports::ClusterView;

pub(super) const ROUTES: &[Binding] = &[bind!(routes::LIST_CUSTOMERS, list)];

type Filter = fn(&Health) -> bool;
type Sort = fn(&mut [Customer], SortOrder);

/// The values of `only`, in the order of their counts.
const FILTERS: [(&str, Filter); 2] = [("trouble", has_trouble), ("unsafe", |health| !health.safe)];

/// The sort orders, each with a flag for whether it needs health data. The rows start out sorted by
/// name.
const SORTS: [(&str, (bool, Sort)); 8] = [
    (
        "name",
        (false, |rows, order| {
            if order == SortOrder::Descending {
                rows.reverse()
            }
        }),
    ),
    (
        "state",
        (false, |rows, order| {
            sort_rows(rows, order, |row| row.state.clone())
        }),
    ),
    (
        "servers",
        (false, |rows, order| {
            sort_rows(rows, order, |row| row.servers)
        }),
    ),
    (
        "users",
        (false, |rows, order| sort_rows(rows, order, |row| row.users)),
    ),
    (
        "trouble",
        (true, |rows, order| {
            sort_rows(rows, order, |row| row.health.as_ref().map(trouble_sort_key))
        }),
    ),
    (
        "phones",
        (true, |rows, order| {
            sort_rows(rows, order, |row| {
                row.health.as_ref().map(|health| health.phones)
            })
        }),
    ),
    (
        "calls",
        (true, |rows, order| {
            sort_rows(rows, order, |row| {
                row.health.as_ref().map(|health| health.calls)
            })
        }),
    ),
    (
        "alerts",
        (true, |rows, order| {
            sort_rows(rows, order, |row| {
                row.health.as_ref().map(|health| health.alerts)
            })
        }),
    ),
];

fn has_trouble(health: &Health) -> bool {
    health.state < HealthState::Ok || health.alerts > 0 || health.bad_calls > 0
}

fn trouble_sort_key(health: &Health) -> impl Ord + use<> {
    (
        Reverse((health.down, health.failing, health.alerts, health.bad_calls)),
        health.safe,
        health.state.clone(),
    )
}

async fn list(
    mut call: Call,
    query: UrlQuery<CustomerListQuery>,
) -> Result<Reply<CustomerList>, ApiError> {
    let context = ReadContext::begin_with_past_for_provider(&mut call).await?;
    let CustomerListQuery {
        q,
        state,
        only,
        sort,
        health,
        page,
        per,
    } = call.query(query)?;
    let rights = call.rights()?;
    let page = page::parse_or_all(page, per)?;
    let search = NameSearch::new(&q);
    let is_sorted = sort.is_some();
    let ((sorts_by_health, sort), order) = page::parse_sort(sort.as_deref(), "name", &SORTS)?;
    let only = page::parse_word("only", only.as_deref(), &FILTERS.map(|(name, _)| name))?;
    let state = page::parse_word(
        "state",
        state.as_deref(),
        &["active", "suspended", "removing"],
    )?;
    let has_health =
        (health || sorts_by_health || only.is_some()) && rights.has(Privilege::ServerRead);
    let fetched_health = FetchedHealth::fetch_for_servers(&call.app, &context, |server| {
        has_health && rights.has_access_to(&server.profile.customer)
    })
    .await;
    let cluster = context.cluster();
    context.json(&fetched_health.view(&context, |compute_view| {
        let mut rows = customers(compute_view, rights);
        rows.retain(|row| {
            state.is_none_or(|state| row.state.as_str() == state)
                && (compute_view.customer_matches(&search, &row.name)
                    || row.contact.iter().any(|contact| search.matches(contact)))
        });
        let counts = has_health.then(|| add_health(compute_view, &cluster, &mut rows));
        for (_, predicate) in FILTERS.iter().filter(|(name, _)| only == Some(*name)) {
            rows.retain(|row| row.health.as_ref().is_some_and(predicate));
        }
        if is_sorted {
            rows.sort_by_cached_key(|row| compute_view.sorting_name(&row.name));
            sort(&mut rows, order);
        }
        let list = call
            .pages
            .page(compute_view.views, compute_view.now, rows, page, |row| {
                row.name.clone()
            });
        CustomerList {
            items: list.items,
            total: list.total,
            as_of: list.as_of,
            now: compute_view.now.into(),
            counts,
        }
    }))
}

fn customers(compute_view: ComputeView<'_>, rights: &Rights) -> Vec<Customer> {
    let mut servers = BTreeMap::<&str, usize>::new();
    for server in compute_view.compute.inventory().servers() {
        *servers.entry(&server.profile.customer).or_default() += 1;
    }
    let row = |name: &str| Customer {
        name: name.to_owned(),
        display_name: compute_view.display_name(name),
        contact: compute_view.description_text(name, |described| &described.contact),
        health: None,
        users: compute_view.views.accounts.member_count(name),
        servers: servers.get(name).copied().unwrap_or(0),
        state: compute_view.customer_state(name),
    };
    compute_view
        .views
        .accounts
        .customers()
        .filter(|name| rights.has_access_to(name))
        .map(row)
        .collect()
}

fn add_health(
    compute_view: ComputeView<'_>,
    cluster: &ClusterView,
    rows: &mut [Customer],
) -> CustomerCounts {
    let mut servers_by_customer: BTreeMap<String, Vec<ServerRow<'_>>> = rows
        .iter()
        .map(|row| (row.name.clone(), Vec::new()))
        .collect();
    let servers = compute_view.server_rows(
        compute_view
            .compute
            .inventory()
            .servers()
            .filter(|server| servers_by_customer.contains_key(&server.profile.customer)),
    );
    let failing_over = compute_view.servers_that_would_fail_over(&servers, cluster);
    for server in servers {
        if let Some(items) = servers_by_customer.get_mut(&server.server.profile.customer) {
            items.push(server);
        }
    }
    for row in rows.iter_mut() {
        row.health = servers_by_customer
            .get(&row.name)
            .map(|servers_by_customer| health_of_rows(servers_by_customer, &failing_over));
    }
    let [trouble, not_safe] = FILTERS.map(|(_, predicate)| {
        rows.iter()
            .filter(|row| row.health.as_ref().is_some_and(predicate))
            .count()
    });
    CustomerCounts {
        all: rows.len(),
        trouble,
        not_safe,
    }
}
