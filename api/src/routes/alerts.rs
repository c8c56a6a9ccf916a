//! The list of alerts, their silences and their dismissal.

use api_types::cluster::PutSilence;
use http::StatusCode;
use log_format::event::{AlertDismissed, AlertSilenced, Privilege};
use projections::alerts;
use projections::decide::{CommandBody, Refused};
use serde::Deserialize;
use warp::reply::Response;

use super::call::Call;
use super::read_context::ReadContext;
use super::respond;
use super::route::Route;
use crate::authorize::Permission::SignedIn;
use crate::dto::compute::ComputeView;
use crate::dto::page::{self, List};
use crate::error::ApiError;
use crate::ports::TaskView;

pub(super) const ROUTES: &[Route] = &[
    Route::get("/alerts", |call| Box::pin(list(call))).needs(SignedIn).by_partition(),
    Route::put("/alerts/{alert}/silence", |call| Box::pin(silence(call))).may(Privilege::HostOperate),
    Route::delete("/alerts/{alert}/silence", |call| Box::pin(set_silence(call, 0)))
        .may(Privilege::HostOperate),
    Route::post("/alerts/{alert}/dismissal", |call| Box::pin(dismiss(call))).may(Privilege::HostOperate),
];

/// The shortest beginning of an id that names an alert.
const MIN_ID_PREFIX_LENGTH: usize = 4;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Query {
    #[serde(default)]
    all: bool,
    page: Option<usize>,
    per: Option<usize>,
}

async fn list(mut call: Call) -> Result<Response, ApiError> {
    let context = ReadContext::of_provider(&mut call).await?;
    let Query { all, page, per } = call.query()?;
    let (page, rights) = (page::parse(page, per)?, call.rights()?);
    let (cluster, tasks, now) = (context.cluster(), call.app.ports.reads.tasks(), context.now());
    context.json(&context.view(|views| {
        let open = context
            .past()
            .map_or_else(|| alerts::open(views, &cluster, &TaskView::failing(&tasks), now), alerts::recorded);
        let shown = ComputeView::new(views, now);
        let ended = views.mail.alerts.ended().rev().filter(|_| all).map(|(alert, at)| (alert, Some(*at)));
        let alerts = open.iter().map(|alert| (alert, None)).chain(ended);
        let alerts = Vec::from_iter(alerts.filter_map(|(alert, end)| shown.alert(alert, end, rights)));
        let total = alerts.len();
        let items = alerts.into_iter().skip(page.skip).take(page.take).collect();
        List { total, ..List::whole(items, views.applied(), now) }
    }))
}

async fn silence(mut call: Call) -> Result<Response, ApiError> {
    let PutSilence { seconds } = call.json().await?;
    set_silence(call, seconds).await
}

/// An alert that has ended can be silenced too, for the case that it comes back.
async fn set_silence(call: Call, seconds: u32) -> Result<Response, ApiError> {
    let (alert, kind) = named_alert(&call)?;
    respond::written(
        StatusCode::OK,
        call.submit(CommandBody::mail(AlertSilenced { alert, kind, seconds })).await?,
    )
}

async fn dismiss(call: Call) -> Result<Response, ApiError> {
    let (alert, kind) = named_alert(&call)?;
    respond::written(StatusCode::OK, call.submit(CommandBody::mail(AlertDismissed { alert, kind })).await?)
}

/// The id and the kind of the open or ended alert that the path names.
fn named_alert(call: &Call) -> Result<(String, String), ApiError> {
    let (reads, typed, rights) = (&call.app.ports.reads, call.path_value("alert"), call.rights()?);
    let (cluster, tasks, now) = (reads.cluster(), reads.tasks(), reads.now());
    let mut found = {
        let views = reads.views();
        let (shown, open) =
            (ComputeView::new(&views, now), alerts::open(&views, &cluster, &TaskView::failing(&tasks), now));
        let all = open.iter().chain(views.mail.alerts.ended().map(|(alert, _)| alert));
        let named = all.filter(|alert| MIN_ID_PREFIX_LENGTH <= typed.len() && alert.id.starts_with(typed));
        let seen = named.filter(|alert| shown.alert(alert, None, rights).is_some());
        Vec::from_iter(seen.map(|alert| (alert.id.clone(), alert.kind.clone())))
    };
    found.dedup();
    let only = found.pop().filter(|_| found.is_empty());
    Ok(only.ok_or_else(|| Refused::NotFound("alert", typed.to_owned()))?)
}
