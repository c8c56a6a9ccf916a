//! The list of servers: searched, filtered, sorted and counted here, so that a client needs one
//! page.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use api_types::compute::{
    self as dto, ServerCounts, ServerList, ServerName, ServerState, ServerTrouble,
};
use api_types::routes::{self, ServerListQuery, UrlQuery};
use log_format::ids::ServerId;
use projections::access::Rights;
use projections::common::Page;
use projections::inventory::Server;
use projections::protection::SortOrder;
use serde::Serialize;

use super::phones::FetchedHealth;
use super::server::visible_health_check;
use crate::dto::compute::{ComputeView, ServerRow};
use crate::dto::page::{self, List, NameSearch, sort_rows};
use crate::error::ApiError;
use crate::pages::Pages;
use crate::routes::alerts::check_kind;
use crate::routes::call::Call;
use crate::routes::compute::{find_host, paginate};
use crate::routes::failover::readiness::as_parameter_error;
use crate::routes::read_context::ReadContext;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_SERVERS, |call, query| list(
        call,
        query,
        page_of_servers
    )),
    bind!(routes::LIST_SERVER_NAMES, |call, query| list(
        call, query, all_names
    )),
];

type Filter = fn(&ServerRow<'_>) -> bool;
type Sort = fn(ComputeView<'_>, &mut [ServerRow<'_>], SortOrder);

/// The values of `only`, in the order of their counts.
const FILTERS: [(&str, Filter); 5] = [
    ("trouble", |row| {
        row.troubles
            .iter()
            .any(|trouble| *trouble < ServerTrouble::NoCopy)
    }),
    ("down", |row| row.has_trouble(&ServerTrouble::Down)),
    ("no_copy", |row| row.has_trouble(&ServerTrouble::NoCopy)),
    ("no_backup", |row| row.has_trouble(&ServerTrouble::NoBackup)),
    ("stopped", |row| !row.server.is_on),
];

const SORTS: [(&str, Sort); 12] = [
    ("name", |_, rows, order| {
        sort_rows(rows, order, |row| &row.server.profile.name)
    }),
    ("trouble", |_, rows, order| {
        sort_rows(rows, order, |row| {
            (
                row.troubles.is_empty(),
                row.troubles.first().cloned(),
                !row.server.is_on,
            )
        })
    }),
    ("state", |_, rows, order| {
        sort_rows(rows, order, |row| {
            (!row.has_trouble(&ServerTrouble::Down), row.state.clone())
        })
    }),
    ("partition", |shown, rows, order| {
        sort_rows(rows, order, |row| {
            shown.sorting_name(&row.server.profile.customer)
        })
    }),
    ("host", |shown, rows, order| {
        sort_rows(rows, order, |row| shown.host_name(row.server.place.host))
    }),
    ("address", |_, rows, order| {
        sort_rows(rows, order, |row| {
            row.server
                .profile
                .addresses()
                .next()
                .map(|address| address.address)
        })
    }),
    ("phones", |_, rows, order| {
        sort_rows(rows, order, ServerRow::phones)
    }),
    ("calls", |_, rows, order| {
        sort_rows(rows, order, |row| {
            row.service.and_then(|service| service.calls)
        })
    }),
    ("pbx", |_, rows, order| sort_rows(rows, order, pbx_of)),
    ("memory", |_, rows, order| {
        sort_rows(rows, order, |row| row.server.profile.memory_bytes)
    }),
    ("copy", |_, rows, order| {
        sort_rows(rows, order, |row| Reverse(row.copied_at))
    }),
    ("backup", |shown, rows, order| {
        sort_rows(rows, order, |row| {
            Reverse(
                shown
                    .backups(row.server)
                    .next_back()
                    .map(|point| point.taken_at),
            )
        })
    }),
];

/// The servers that a request asks for, in its order.
struct MatchingServers<'a> {
    compute_view: ComputeView<'a>,
    rows: Vec<ServerRow<'a>>,
    counts: ServerCounts,
    page: Page,
    pages: &'a Pages,
}

async fn list<T: Serialize>(
    mut call: Call,
    query: UrlQuery<ServerListQuery>,
    answer: fn(MatchingServers<'_>, &Rights) -> T,
) -> Result<Reply<T>, ApiError> {
    let context = ReadContext::begin_with_past_for_provider(&mut call).await?;
    let ServerListQuery {
        q,
        host,
        state,
        alert,
        only,
        pbx,
        sort,
        page,
        per,
    } = call.query(query)?;
    let rights = call.rights()?;
    let page = page::parse(page, per)?;
    let search = NameSearch::new(&q);
    let (sort, order) = page::parse_sort(sort.as_deref(), "name", &SORTS)?;
    let only = page::parse_word("only", only.as_deref(), &FILTERS.map(|(name, _)| name))?;
    let state = page::parse_word("state", state.as_deref(), ServerState::WORDS)?;
    let host = host
        .filter(|typed| !typed.is_empty())
        .map(|typed| find_host(&call.app, "host", &typed));
    let host = host.transpose().map_err(as_parameter_error)?;
    let alerted = alert
        .filter(|kind| !kind.is_empty())
        .map(|kind| servers_with_alert(&context, rights, &kind))
        .transpose()?;
    let matches_query = |server: &Server| {
        rights.has_access_to(&server.profile.customer)
            && host.is_none_or(|host| server.place.host == host)
            && alerted.as_ref().is_none_or(|ids| ids.contains(&server.id))
    };
    let health = FetchedHealth::fetch_for_servers(&call.app, &context, matches_query).await;
    context.json(&health.view(&context, |compute_view| {
        let mut rows =
            compute_view.server_rows(compute_view.compute.inventory().servers().filter(|server| {
                matches_query(server) && matches_search(compute_view, &search, server)
            }));
        rows.retain(|row| state.is_none_or(|state| row.state.as_str() == state));
        let pbx_filter = pbx.trim().to_lowercase();
        rows.retain(|row| {
            pbx_of(row)
                .unwrap_or_default()
                .to_lowercase()
                .contains(&pbx_filter)
        });
        let [trouble, down, no_copy, no_backup, stopped] =
            FILTERS.map(|(_, predicate)| rows.iter().filter(|row| predicate(row)).count());
        let counts = ServerCounts {
            all: rows.len(),
            trouble,
            down,
            no_copy,
            no_backup,
            stopped,
        };
        for (_, predicate) in FILTERS.iter().filter(|(name, _)| only == Some(*name)) {
            rows.retain(predicate);
        }
        rows.sort_by_key(|row| &row.server.profile.name);
        sort(compute_view, &mut rows, order);
        answer(
            MatchingServers {
                compute_view,
                rows,
                counts,
                page,
                pages: &call.pages,
            },
            rights,
        )
    }))
}

fn pbx_of<'a>(row: &ServerRow<'a>) -> Option<&'a str> {
    row.service?.pbx.as_deref()
}

fn matches_search(compute_view: ComputeView<'_>, search: &NameSearch, server: &Server) -> bool {
    let Server { profile, place, .. } = server;
    search.matches(&profile.name)
        || compute_view
            .health_of(server)
            .and_then(|health| health.service.pbx.as_ref())
            .is_some_and(|pbx| search.matches(pbx))
        || compute_view.customer_matches(search, &profile.customer)
        || search.matches(&compute_view.host_name(place.host))
        || profile.addresses().any(|address| {
            search.matches(&address.network) || search.matches(&address.address.to_string())
        })
        || profile
            .nics
            .iter()
            .any(|nic| search.matches(&nic.mac.to_string()))
}

/// The servers that the caller's open alerts of a kind name.
fn servers_with_alert(
    context: &ReadContext,
    rights: &Rights,
    kind: &str,
) -> Result<BTreeSet<ServerId>, ApiError> {
    check_kind("alert", kind)?;
    let cluster = context.cluster();
    let now = context.now();
    Ok(context.view(|views| {
        let open = context.past().map_or_else(
            || projections::alerts::open_alerts(views, &cluster, &[], now),
            projections::alerts::recorded_alerts,
        );
        let visible = open.iter().filter(|alert| {
            alert.kind == kind
                && context
                    .compute_view(views, now)
                    .sees_alert(alert, None, rights)
        });
        visible
            .flat_map(|alert| &alert.servers)
            .map(|server| server.id)
            .collect()
    }))
}

fn page_of_servers(
    MatchingServers {
        compute_view: shown,
        rows,
        counts,
        page,
        pages,
    }: MatchingServers<'_>,
    rights: &Rights,
) -> ServerList {
    let List {
        items,
        total,
        as_of,
        ..
    } = paginate(pages, shown, rows, page, |row| row.server.id).map(
        |ServerRow { server, .. }| dto::Server {
            check: visible_health_check(rights, server),
            safety: shown.safety(server, rights.has_access_to_all()),
            ..shown.server(server)
        },
    );
    ServerList {
        items,
        total,
        as_of,
        now: shown.now.into(),
        counts,
    }
}

fn all_names(
    MatchingServers {
        compute_view: shown,
        rows,
        ..
    }: MatchingServers<'_>,
    _: &Rights,
) -> List<ServerName> {
    let names = rows
        .iter()
        .map(|row| ServerName::new(row.server.id, &row.server.profile.name));
    List::whole(names.collect(), shown.views.applied(), shown.now)
}
