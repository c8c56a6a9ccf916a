//! What each host can run, its pools, and the catalogue of templates.

use engine_protocol::Space;
use futures_util::future::join_all;
use log_format::event::{HostCapabilities, HostRole, PoolSite, Privilege, StoreKind, Virtualization};
use log_format::ids::HostId;
use projections::decide::{ComputeCommand, HostState};
use projections::read::ReadModels;
use serde::Deserialize;
use serde_json::{Value, json};
use warp::reply::Response;

use super::{chosen, host_or_this};
use crate::dto::compute::{ComputeView, lack, visible};
use crate::dto::page::List;
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::route::Route;
use crate::routes::users::present;

pub(in crate::routes) const ROUTES: &[Route] = &[
    Route::get("/storage", |call| Box::pin(list(call))).may(Privilege::HostRead),
    Route::post("/storage/pools", |call| Box::pin(make_pool(call))).may(Privilege::StorageEdit),
    Route::get("/templates", |call| Box::pin(templates(call))).may(Privilege::VpsRead),
];

/// The hosts that could run virtual servers.
pub(super) fn members(views: &ReadModels) -> impl Iterator<Item = HostId> {
    let rows =
        views.hosts.rows().filter(|row| row.state != HostState::Removed && row.role != HostRole::SensorOnly);
    rows.map(|row| row.host)
}

async fn list(mut call: Call) -> Result<Response, ApiError> {
    let context = present(&mut call).await?;
    let (now, app) = (context.now(), call.app.clone());
    let asked: Vec<HostId> = context.view(|views| {
        let answers = |host: &HostId| {
            ComputeView::new(views, now).is_active(*host) && views.compute.survey_of(*host).is_ok()
        };
        members(views).filter(answers).collect()
    });
    let spaces = join_all(asked.iter().map(|host| app.ports.engines.space(*host))).await;
    context.json(&context.view(|views| {
        let space = |host| {
            asked.iter().zip(&spaces).find(|(asked, _)| **asked == host).map(|(_, space)| space.as_slice())
        };
        let rows = members(views)
            .map(|host| row(ComputeView::new(views, now), host, space(host).unwrap_or_default()));
        List::whole(rows.collect(), views.applied(), now)
    }))
}

fn row(shown: ComputeView<'_>, host: HostId, spaces: &[Space]) -> Value {
    let survey = shown.compute.host(host).map(|known| &known.survey);
    let pools = survey.into_iter().flat_map(|survey| &survey.pools).map(|pool| {
        let space = spaces.iter().find(|space| space.pool == pool.name);
        json!({
            "name": visible(&pool.name),
            "kind": pool.kind.name(),
            "location": visible(&pool.location),
            "total_bytes": space.map(|space| space.total_bytes),
            "free_bytes": space.map(|space| space.free_bytes),
            "missing": lack(pool.lack.as_ref()),
        })
    });
    let engines =
        survey.into_iter().flat_map(|survey| &survey.engines).map(|(kind, lacks)| (kind.name(), lacks));
    let stores =
        survey.into_iter().flat_map(|survey| &survey.stores).map(|(kind, lacks)| (kind.name(), lacks));
    let able = |(name, lacks): (&str, &Option<_>)| json!({ "name": name, "missing": lack(lacks.as_ref()) });
    let warning = |survey: &HostCapabilities| {
        (survey.virtualization != Virtualization::Active).then(|| {
            let (name, reason) = (shown.host_name(host), visible(&survey.virtualization.to_string()));
            format!(
                "Hardware-assisted virtualization is not active on host {name}: {reason}. The KVM engine is disabled \
                 for VPSs on this host."
            )
        })
    };
    json!({
        "host": shown.host(host),
        "active": shown.is_active(host),
        "missing": lack(shown.compute.lack_of(host).as_ref()),
        "virtualization": survey.map(|survey| visible(&survey.virtualization.to_string())),
        "virtualization_warning": survey.and_then(warning),
        "engines": Vec::from_iter(engines.map(able)),
        "stores": Vec::from_iter(stores.map(able)),
        "pools": Vec::from_iter(pools),
        "servers": shown.compute.servers().filter(|vps| vps.place.host == host).count(),
    })
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PostPool {
    host: Option<String>,
    name: Option<String>,
    kind: Option<String>,
    loop_bytes: Option<u64>,
    path: Option<String>,
}

async fn make_pool(mut call: Call) -> Result<Response, ApiError> {
    let PostPool { host, name, kind, loop_bytes, path } = call.json().await?;
    let kind =
        kind.map_or(Ok(StoreKind::Btrfs), |typed| chosen("kind", &typed, &StoreKind::ALL, StoreKind::name))?;
    let site = match (loop_bytes, path) {
        (None, None) => PoolSite::Default,
        (Some(bytes), None) => PoolSite::Loop(bytes),
        (None, Some(path)) => PoolSite::Existing(path),
        (Some(_), Some(_)) => {
            return Err(ApiError::invalid_field("path", "give a size for a loop file or a path, not both"));
        }
    };
    let app = call.app.clone();
    let host = host_or_this(&app, host.as_deref())?;
    app.ports.engines.refresh(host).await;
    call.start(ComputeCommand::MakePool {
        host,
        name: name.unwrap_or_else(|| kind.name().to_owned()),
        kind,
        site,
    })
    .await
}

async fn templates(mut call: Call) -> Result<Response, ApiError> {
    let context = present(&mut call).await?;
    let (now, this) = (context.now(), context.cluster().this);
    context.json(&context.view(|views| {
        let surveys = members(views).filter_map(|host| views.compute.survey_of(host).ok());
        let mut all: Vec<_> = surveys.flat_map(|survey| &survey.templates).collect();
        // A template lacks something only if it does on every host.
        all.sort_by_key(|template| (&template.name, template.engine, template.lack.is_some()));
        all.dedup_by_key(|template| (template.name.clone(), template.engine));
        let items = all.into_iter().map(|template| {
            let (name, about) = (visible(&template.name), visible(&template.about));
            json!({ "name": name, "engine": template.engine.name(), "about": about, "missing": lack(template.lack.as_ref()) })
        });
        let is_ready = members(views).any(|host| views.compute.lack_of(host).is_none());
        let missing = lack(views.compute.lack_of(this).filter(|_| !is_ready).as_ref());
        let List { items, total, as_of, now } = List::whole(items.collect(), views.applied(), now);
        json!({ "items": items, "total": total, "as_of": as_of, "now": now, "missing": missing })
    }))
}
