//! Routes that list phones, and the reports of hosts that other routes add to their answers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use api_types::compute::{FailingAccount, Phone, PhoneList};
use api_types::routes::{self, PageQuery, PhoneListQuery, UrlQuery};
use futures_util::future::join_all;
use log_format::event::Privilege;
use log_format::ids::HostId;
use projections::access::Rights;
use projections::cluster::HostState;
use projections::common::Page;
use projections::inventory::Server;
use projections::model::ReadModels;

use crate::app::App;
use crate::dto::compute::ComputeView;
use crate::dto::list_entry::parse_network;
use crate::dto::page;
use crate::error::ApiError;
use crate::ports::{HostHealth, PhoneQuery};
use crate::routes::access::users::read_present;
use crate::routes::call::Call;
use crate::routes::compute::{find_server, requested_page};
use crate::routes::read_context::ReadContext;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_SERVER_PHONES, list_of_server),
    bind!(routes::FIND_PHONES, search),
];

/// The maximum number of phones that a search fetches from one host.
const MAX_PHONES_OF_A_HOST: usize = 2_000;
/// The longest text to search for. No account is longer.
const MAX_SEARCH_BYTES: usize = 256;

/// The hosts that are reachable from this one, and active according to the log.
pub(in crate::routes) fn answering_hosts(app: &App) -> Vec<HostId> {
    let cluster = app.ports.reads.cluster();
    let views = app.ports.reads.views();
    let is_active = |host| {
        views
            .hosts
            .get(host)
            .is_some_and(|row| row.state == HostState::Active)
    };
    let reachable = cluster
        .hosts
        .iter()
        .filter(|host| host.unknown_since.is_none());
    reachable
        .map(|host| host.id)
        .filter(|host| *host == cluster.this_host || is_active(*host))
        .collect()
}

/// Fetches the health reports of the wanted hosts. Hosts that do not answer are left out.
pub(in crate::routes) async fn fetch_health(
    app: &App,
    is_wanted: impl Fn(&HostId) -> bool,
) -> Vec<(HostId, Arc<HostHealth>)> {
    let hosts = Vec::from_iter(answering_hosts(app).into_iter().filter(is_wanted));
    let reports = join_all(hosts.iter().map(|host| app.ports.health.report(*host))).await;
    hosts
        .into_iter()
        .zip(reports)
        .filter_map(|(host, report)| Some((host, report?)))
        .collect()
}

/// The health reports of some servers' hosts. A read of the past has none.
#[derive(Default)]
pub(in crate::routes) struct FetchedHealth {
    health: Vec<(HostId, Arc<HostHealth>)>,
    staleness: Duration,
}

impl FetchedHealth {
    /// Asks all hosts, since any of them may watch a telephone system outside the cluster's
    /// servers.
    pub(in crate::routes) async fn fetch_all(app: &App) -> Self {
        Self {
            health: fetch_health(app, |_| true).await,
            staleness: app.ports.reads.cluster().staleness,
        }
    }

    pub(in crate::routes) async fn fetch_for_servers(
        app: &App,
        context: &ReadContext,
        is_wanted: impl Fn(&Server) -> bool,
    ) -> Self {
        let hosts: BTreeSet<HostId> = context.view(|views| {
            views
                .compute
                .inventory()
                .servers()
                .filter(|server| is_wanted(server))
                .map(|server| server.place.host)
                .collect()
        });
        let fetch = async {
            let health = fetch_health(app, |host| hosts.contains(host)).await;
            Self {
                health,
                staleness: app.ports.reads.cluster().staleness,
            }
        };
        context.fetch_unless_past(fetch).await
    }

    /// Runs `read` on the read models together with these reports.
    pub(in crate::routes) fn view<T>(
        &self,
        context: &ReadContext,
        read: impl FnOnce(ComputeView<'_>) -> T,
    ) -> T {
        let now = context.now();
        let Self { health, staleness } = self;
        context.view(|views| {
            read(ComputeView {
                health,
                staleness: *staleness,
                ..context.compute_view(views, now)
            })
        })
    }
}

async fn list_of_server(
    mut call: Call,
    query: UrlQuery<PageQuery>,
) -> Result<Reply<PhoneList>, ApiError> {
    let context = read_present(&mut call).await?;
    let rights = call.rights()?;
    let Page { skip, take } = requested_page(&call, query)?;
    let (id, host) = context.view(|views| {
        let id = find_server(views, rights, call.path_value("vps"))?;
        Ok::<_, ApiError>((
            id,
            views
                .compute
                .inventory()
                .server(id)
                .map(|server| server.place.host),
        ))
    })?;
    let query = PhoneQuery {
        servers: vec![id],
        skip,
        take,
        ..PhoneQuery::default()
    };
    let list = match host.filter(|host| answering_hosts(&call.app).contains(host)) {
        Some(host) => call.app.ports.health.phones(host, query).await,
        None => None,
    };
    context.json(&list.unwrap_or_default())
}

async fn search(
    mut call: Call,
    query: UrlQuery<PhoneListQuery>,
) -> Result<Reply<PhoneList>, ApiError> {
    let context = read_present(&mut call).await?;
    let PhoneListQuery {
        q,
        system,
        page,
        per,
    } = call.query(query)?;
    let Page { skip, take } = page::parse(page, per)?;
    let rights = call.rights()?;
    let refusal =
        |text| format!("{text:?} is not an address or a network; use one such as 192.0.2.10");
    let read = |text: String| {
        parse_network("system", &text)
            .map_err(|_| ApiError::invalid_parameter("system", refusal(text)))
    };
    let system = system.map(read).transpose()?;
    if q.len() > MAX_SEARCH_BYTES {
        return Err(ApiError::invalid_parameter(
            "q",
            "is longer than any account; give a part of one, or an address",
        ));
    }
    let hosts = answering_hosts(&call.app);
    let base_query = PhoneQuery {
        text: q.trim().to_owned(),
        take: skip.saturating_add(take).min(MAX_PHONES_OF_A_HOST),
        ..PhoneQuery::default()
    };
    let queries = context.view(|views| queries_by_host(views, rights, system, &hosts, &base_query));
    let ask = |(host, query)| {
        let health = &call.app.ports.health;
        let is_answering = hosts.contains(&host);
        async move {
            if is_answering {
                health.phones(host, query).await
            } else {
                None
            }
        }
    };
    let lists = join_all(queries.into_iter().map(ask)).await;
    let complete = lists
        .iter()
        .all(|list| list.as_ref().is_some_and(|list| list.complete));
    let total: usize = lists.iter().flatten().map(|list| list.total).sum();
    let mut failing = Vec::new();
    if skip == 0 {
        failing.extend(lists.iter().flatten().flat_map(|list| list.failing.clone()));
    }
    let rank = |account: &FailingAccount| {
        (
            account.stranger,
            account.system.clone(),
            account.account.clone(),
            account.address.clone(),
        )
    };
    failing.sort_by_cached_key(rank);
    failing.dedup_by_key(|account| rank(account));
    failing.truncate(MAX_PHONES_OF_A_HOST);
    let mut items = Vec::from_iter(lists.into_iter().flatten().flat_map(|list| list.items));
    // Several hosts may see the traffic of one named system, and a phone may have a lapsed contact
    // too.
    let fetched = items.len();
    items.sort_by_cached_key(|phone: &Phone| (phone.rank(), !phone.registered));
    items.dedup_by(|one, other| one.rank() == other.rank());
    let total = total.saturating_sub(fetched - items.len());
    context.json(&PhoneList {
        items: items.into_iter().skip(skip).take(take).collect(),
        total,
        complete,
        failing,
    })
}

/// Builds each host's query, with only the servers and systems that the caller may see.
fn queries_by_host(
    views: &ReadModels,
    rights: &Rights,
    system: Option<ipnet::IpNet>,
    hosts: &[HostId],
    base_query: &PhoneQuery,
) -> BTreeMap<HostId, PhoneQuery> {
    let is_wanted = |server: &&Server| {
        rights.has_access_to(&server.profile.customer)
            && system.is_none_or(|system| {
                server
                    .profile
                    .addresses()
                    .any(|address| system.contains(&address.address))
            })
    };
    let mut queries = BTreeMap::new();
    for server in views.compute.inventory().servers().filter(is_wanted) {
        queries
            .entry(server.place.host)
            .or_insert_with(|| base_query.clone())
            .servers
            .push(server.id);
    }
    if !rights.has(Privilege::SipRead) {
        return queries;
    }
    let named = views.endpoints.iter().map(|(network, _)| network);
    let systems =
        Vec::from_iter(named.filter(|named| system.is_none_or(|system| named.contains(&system))));
    if systems.is_empty() {
        return queries;
    }
    for host in hosts {
        queries
            .entry(*host)
            .or_insert_with(|| base_query.clone())
            .systems
            .clone_from(&systems);
    }
    queries
}
