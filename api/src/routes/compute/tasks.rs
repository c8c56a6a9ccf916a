//! Routes for the tasks that create, copy and move virtual servers. The separate route `/tasks`
//! lists the background tasks of the host process.

use http::StatusCode;
use log_format::event::Privilege;
use log_format::ids::JobId;
use projections::decide::{ComputeCommand, Job, Refused, Rights, SYSTEM};
use serde::Deserialize;
use warp::reply::Response;

use super::{find_by_prefix, find_vps, listed, progress};
use crate::dto::compute::ComputeView;
use crate::dto::page;
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::route::Route;
use crate::routes::users::present;

pub(in crate::routes) const ROUTES: &[Route] = &[
    Route::get("/vps-tasks", |call| Box::pin(list(call))).may(Privilege::VpsRead),
    Route::get("/vps-tasks/{task}", |call| Box::pin(show(call))).may(Privilege::VpsRead),
    // The cancel command also checks for the privilege that was needed to start the task.
    Route::post("/vps-tasks/{task}/cancel", |call| Box::pin(cancel(call))).may(Privilege::VpsOperate),
];

fn is_visible(job: &Job, rights: &Rights) -> bool {
    rights.reaches(job.subject.as_ref().map_or(SYSTEM, |subject| &subject.partition))
}

fn find(call: &Call) -> Result<JobId, ApiError> {
    let (views, rights) = (call.app.ports.reads.views(), call.rights()?);
    let own = views.compute.jobs().filter(|job| is_visible(job, rights));
    find_by_prefix("task", own.map(|job| job.id), call.path_value("task"))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Query {
    vps: Option<String>,
    page: Option<usize>,
    per: Option<usize>,
}

async fn list(mut call: Call) -> Result<Response, ApiError> {
    let context = present(&mut call).await?;
    let Query { vps, page, per } = call.query()?;
    let (page, rights, app) = (page::parse(page, per)?, call.rights()?.clone(), call.app.clone());
    let vps = vps.map(|typed| context.view(|views| find_vps(views, &rights, &typed))).transpose()?;
    let is_shown =
        |job: &Job| is_visible(job, &rights) && (vps.is_none() || [job.vps(), job.reads()].contains(&vps));
    let (progress, now) = (progress(&app, is_shown).await, context.now());
    context.json(&context.view(|views| {
        let shown = ComputeView { progress: &progress, ..ComputeView::new(views, now) };
        listed(shown, views.compute.jobs().filter(|job| is_shown(job)).collect(), page, |job| shown.task(job))
    }))
}

async fn show(mut call: Call) -> Result<Response, ApiError> {
    let context = present(&mut call).await?;
    let (id, app) = (find(&call)?, call.app.clone());
    let (progress, now) = (progress(&app, |job| job.id == id).await, context.now());
    let task = context.view(|views| {
        views
            .compute
            .job(id)
            .map(|job| ComputeView { progress: &progress, ..ComputeView::new(views, now) }.task(job))
    });
    context.json(&task.ok_or_else(|| Refused::NotFound("task", id.to_string()))?)
}

async fn cancel(mut call: Call) -> Result<Response, ApiError> {
    call.catch_up().await;
    let id = find(&call)?;
    call.submit_compute(StatusCode::OK, ComputeCommand::Cancel(id)).await
}
