//! The list of alerts, their silences and their dismissal.

use std::collections::BTreeMap;

use api_types::List;
use api_types::access::Written;
use api_types::cluster::{ClusterAlert, PutSilence};
use api_types::routes::{self, AlertListQuery, JsonBody, UrlQuery};
use http::StatusCode;
use log_format::event::{Alert, AlertDismissed, AlertSilenced, SubjectKind};
use log_format::ids::{HostId, ServerId};
use projections::access::Rights;
use projections::common::{AlertKind, Refused, quoted};
use projections::model::{CommandBody, ReadModels};

use super::call::Call;
use super::compute::{find_host, find_server};
use super::failover::readiness::as_parameter_error;
use super::read_context::ReadContext;
use super::respond::{self, Reply};
use super::route::{Binding, bind};
use crate::dto::compute::ComputeView;
use crate::dto::page;
use crate::error::ApiError;
use crate::ports::BackgroundTaskView;

pub(super) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_ALERTS, list),
    bind!(routes::SILENCE_ALERT, silence),
    bind!(routes::UNSILENCE_ALERT, |call| set_silence(call, 0)),
    bind!(routes::DISMISS_ALERT, dismiss),
];

/// The shortest prefix of an id that names an alert.
const MIN_ID_PREFIX_LENGTH: usize = 4;
/// Each page evaluates the whole cluster again, so one page must fit an alert about every server.
const MAX_ALERTS_PER_PAGE: usize = 5_000;

/// Refuses a parameter that names no kind of alert.
pub(super) fn check_kind(parameter: &str, kind: &str) -> Result<(), ApiError> {
    let advice = || {
        format!(
            "{} is no kind of alert; use one such as server-silent",
            quoted(kind)
        )
    };
    AlertKind::from_name(kind)
        .map(drop)
        .ok_or_else(|| ApiError::invalid_parameter(parameter, advice()))
}

/// The host of each server that the caller has named and may see; `None` if none was named.
fn named_servers(
    views: &ReadModels,
    rights: &Rights,
    server_names: &str,
) -> Option<BTreeMap<ServerId, HostId>> {
    let servers = server_names.split(',').filter_map(|name| {
        views
            .compute
            .inventory()
            .server(find_server(views, rights, name).ok()?)
    });
    (!server_names.is_empty()).then(|| {
        servers
            .map(|server| (server.id, server.place.host))
            .collect()
    })
}

/// Whether an alert is about this host or one of its pools.
fn is_about_host(alert: &Alert, host: HostId) -> bool {
    alert.host == Some(host) && matches!(alert.subject.kind, SubjectKind::Host | SubjectKind::Pool)
}

async fn list(
    mut call: Call,
    query: UrlQuery<AlertListQuery>,
) -> Result<Reply<List<ClusterAlert>>, ApiError> {
    let context = ReadContext::begin_with_past_for_provider(&mut call).await?;
    let AlertListQuery {
        all,
        ended,
        kind,
        host,
        server,
        page,
        per,
    } = call.query(query)?;
    let page = page::parse_up_to(MAX_ALERTS_PER_PAGE, page, per)?;
    let rights = call.rights()?;
    if server.split(',').nth(page::MAX_PER_PAGE).is_some() {
        return Err(ApiError::invalid_parameter(
            "vps",
            format!("name at most {} servers", page::MAX_PER_PAGE),
        ));
    }
    (!kind.is_empty())
        .then(|| check_kind("kind", &kind))
        .transpose()?;
    let host = (!host.is_empty())
        .then(|| find_host(&call.app, "host", &host))
        .transpose()
        .map_err(as_parameter_error)?;
    let cluster = context.cluster();
    let background_tasks = call.app.ports.reads.background_tasks();
    let now = context.now();
    context.json(&context.view(|views| {
        let compute_view = ComputeView::new(views, now);
        let servers = named_servers(views, rights, &server);
        let ids = Vec::from_iter(servers.iter().flat_map(BTreeMap::keys).copied());
        let is_narrowed =
            servers.is_some() || host.is_some() || kind == AlertKind::HostInactive.name();
        let open = match context.past() {
            _ if ended => Vec::new(),
            Some(past) => projections::alerts::recorded_alerts(past),
            None => projections::alerts::open_alerts_about(
                views,
                &cluster,
                &BackgroundTaskView::failing(&background_tasks),
                is_narrowed.then_some(&ids),
                now,
            ),
        };
        let is_named = |id| {
            servers
                .as_ref()
                .is_none_or(|servers| servers.contains_key(&id))
        };
        let matches_query = |&(alert, end): &(&Alert, _)| {
            (kind.is_empty() || alert.kind == kind)
                && host.is_none_or(|host| is_about_host(alert, host))
                && servers.as_ref().is_none_or(|servers| {
                    (alert.subject.kind == SubjectKind::Server
                        && alert.servers.iter().any(|subject| is_named(subject.id)))
                        || servers.values().any(|host| is_about_host(alert, *host))
                })
                && compute_view.sees_alert(alert, end, rights)
        };
        let mut ended_alerts = Vec::new();
        if all || ended {
            ended_alerts.extend(
                views
                    .mail
                    .alerts
                    .ended()
                    .rev()
                    .map(|(alert, at)| (alert, Some(*at))),
            );
        }
        let found = Vec::from_iter(
            open.iter()
                .map(|alert| (alert, None))
                .chain(ended_alerts)
                .filter(matches_query),
        );
        let list = call.pages.page(views, now, found, page, |(alert, end)| {
            (alert.id.clone(), end.map(|end| end.nanos()))
        });
        list.map(|(alert, end)| compute_view.alert(alert, end, rights, is_named))
    }))
}

async fn silence(mut call: Call, body: JsonBody<PutSilence>) -> Result<Reply<Written>, ApiError> {
    let PutSilence { seconds } = call.json(body).await?;
    set_silence(call, seconds).await
}

/// Silences an alert. One that has ended can be silenced too, in case it returns.
async fn set_silence(call: Call, seconds: u32) -> Result<Reply<Written>, ApiError> {
    let (alert, kind) = find_path_alert(&call)?;
    respond::written(
        StatusCode::OK,
        call.submit(CommandBody::mail(AlertSilenced {
            alert,
            kind,
            seconds,
        }))
        .await?,
    )
}

async fn dismiss(call: Call) -> Result<Reply<Written>, ApiError> {
    let (alert, kind) = find_path_alert(&call)?;
    respond::written(
        StatusCode::OK,
        call.submit(CommandBody::mail(AlertDismissed { alert, kind }))
            .await?,
    )
}

/// The id and the kind of the open or ended alert that the path names.
fn find_path_alert(call: &Call) -> Result<(String, String), ApiError> {
    let reads = &call.app.ports.reads;
    let id_prefix = call.path_value("alert");
    let rights = call.rights()?;
    let cluster = reads.cluster();
    let background_tasks = reads.background_tasks();
    let now = reads.now();
    let mut found = {
        let views = reads.views();
        let compute_view = ComputeView::new(&views, now);
        let open = projections::alerts::open_alerts(
            &views,
            &cluster,
            &BackgroundTaskView::failing(&background_tasks),
            now,
        );
        let all = open
            .iter()
            .chain(views.mail.alerts.ended().map(|(alert, _)| alert));
        let matching = all.filter(|alert| {
            id_prefix.len() >= MIN_ID_PREFIX_LENGTH && alert.id.starts_with(id_prefix)
        });
        let visible = matching.filter(|alert| compute_view.sees_alert(alert, None, rights));
        Vec::from_iter(visible.map(|alert| (alert.id.clone(), alert.kind.clone())))
    };
    found.dedup();
    let only = if found.len() == 1 { found.pop() } else { None };
    Ok(only.ok_or_else(|| Refused::NotFound("alert", id_prefix.to_owned()))?)
}
