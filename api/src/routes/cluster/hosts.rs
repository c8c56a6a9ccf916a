//! The cluster's hosts, as this one sees them.

use api_types::access::Written;
use api_types::cluster::{Cluster, Host, PutHostMode};
use api_types::routes::{self, ClusterQuery, JsonBody, UrlQuery};
use http::StatusCode;
use log_format::event::HostModeSet;
use projections::cluster::HostState;
use projections::model::CommandBody;

use super::membership::parse_host;
use crate::dto::compute::ComputeView;
use crate::dto::host;
use crate::dto::page::List;
use crate::dto::settings::{parse_mode, parse_text};
use crate::error::{ApiError, Code};
use crate::routes::call::Call;
use crate::routes::read_context::ReadContext;
use crate::routes::respond;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_HOSTS, list),
    bind!(routes::SET_HOST_MODE, set_mode),
    bind!(routes::SHOW_CLUSTER, cluster),
];

async fn list(mut call: Call) -> Result<Reply<List<Host>>, ApiError> {
    let context = ReadContext::begin(&mut call).await?;
    let mut view = context.cluster();
    if let Some(views) = context.past() {
        let is_member = |host| {
            views
                .hosts
                .get(host)
                .is_some_and(|row| row.state != HostState::Removed)
        };
        view.hosts.retain(|host| is_member(host.id));
    }
    let applied = view.applied;
    let now = context.now();
    let hosts = context.view(|views| host::hosts(view, ComputeView::new(views, now)));
    context.json(&List::whole(hosts, applied, now))
}

/// Excludes a host from protection, or includes it again.
async fn set_mode(mut call: Call, body: JsonBody<PutHostMode>) -> Result<Reply<Written>, ApiError> {
    let host = parse_host("host", call.path_value("host"))?;
    let PutHostMode { mode, note } = call.json(body).await?;
    let mode = parse_mode(mode.as_str())?;
    let note = parse_text("note", &note)?;
    let by = call.actor()?;
    let order = HostModeSet {
        host,
        mode,
        by,
        note,
    };
    let index = call.submit(CommandBody::SetHostMode(order)).await?;
    respond::written(StatusCode::OK, index)
}

async fn cluster(
    mut call: Call,
    query: UrlQuery<ClusterQuery>,
) -> Result<Reply<Cluster>, ApiError> {
    let instead =
        "no log has what hosts reported at that time; GET /hosts?at= lists the hosts of the past";
    let context = ReadContext::begin_present_only(&mut call, instead).await?;
    let ClusterQuery { state_hash } = call.query(query)?;
    let reads = &call.app.ports.reads;
    let state_hash = match state_hash {
        Some(true) => Some(reads.state_hash().await.ok_or_else(|| {
            ApiError::new(
                Code::Busy,
                "this host did not hash its state in time; try again",
            )
            .retry_soon()
        })?),
        Some(false) | None => None,
    };
    let view = reads.cluster();
    let now = context.now();
    context.json(&Cluster {
        cluster_id: view.cluster.to_string(),
        leader: view.leader.map(|leader| leader.to_string()),
        removed: view.is_removed,
        authorities: view.authorities.iter().map(host::hex).collect(),
        term: view.term.get(),
        commit: view.commit.get(),
        applied: view.applied.get(),
        state_hash: state_hash.map(host::state_hash),
        diverged: reads.diverged(),
        as_of: view.applied.get(),
        now: now.into(),
        hosts: context.view(|views| host::hosts(view, ComputeView::new(views, now))),
    })
}
