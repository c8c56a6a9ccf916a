//! Routes that ask for the same work on many servers, and follow it.

use std::collections::BTreeMap;

use api_types::compute::{PostVpsBatch, PostWhenIdle};
use http::StatusCode;
use log_format::event::{BatchAction, BatchWork, Privilege};
use log_format::ids::{BatchId, VpsId};
use projections::decide::{BatchCommand, CommandBody, ComputeCommand, MAX_BATCH_SERVERS, Refused, SYSTEM};
use projections::read::{Page, ReadModels};
use warp::reply::Response;

use super::idle::idle_deadline;
use super::{
    find_by_prefix, find_host, find_vps, is_auto, parse_choice, request_missing_bridge_reports,
    requested_page,
};
use crate::dto::compute::ComputeView;
use crate::dto::page::{self, List};
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::respond;
use crate::routes::route::Route;
use crate::routes::users::present;

// The two commands check for the privilege that the batch's action needs.
pub(in crate::routes) const ROUTES: &[Route] = &[
    Route::get("/vps-batches", |call| Box::pin(list(call))).may(Privilege::VpsRead),
    Route::post("/vps-batches", |call| Box::pin(order(call))).may(Privilege::VpsRead),
    Route::get("/vps-batches/{id}", |call| Box::pin(show(call))).paged().may(Privilege::VpsRead),
    Route::post("/vps-batches/{id}/cancel", |call| Box::pin(cancel(call))).may(Privilege::VpsRead),
];

/// Room for the ids of the largest batch, each on a line of its own.
const MAX_BODY_BYTES: usize = 64 * MAX_BATCH_SERVERS;

fn find_servers(call: &Call, typed: &[String]) -> Result<Vec<VpsId>, ApiError> {
    if !(1..=MAX_BATCH_SERVERS).contains(&typed.len()) {
        let advice = format!(
            "it has {} servers; name 1 to {MAX_BATCH_SERVERS}, as in [\"pbx1\", \"pbx2\"]",
            typed.len()
        );
        return Err(ApiError::invalid_field("vps", advice));
    }
    let (rights, views) = (call.rights()?, call.app.ports.reads.views());
    let own = views.compute.servers().filter(|vps| rights.reaches(&vps.profile.partition));
    let named = BTreeMap::from_iter(own.map(|vps| (&vps.profile.name, vps.id)));
    typed
        .iter()
        .map(|typed| named.get(typed).copied().map_or_else(|| find_vps(&views, rights, typed), Ok))
        .collect()
}

async fn order(mut call: Call) -> Result<Response, ApiError> {
    call.request.body.allow(MAX_BODY_BYTES);
    let PostVpsBatch { action, vps, to, when_idle, deadline_seconds } = call.json().await?;
    call.catch_up_with_log().await;
    let to = to.filter(|typed| !is_auto(&call.app, typed));
    let work = BatchWork {
        action: parse_choice("action", action.as_str(), &BatchAction::ALL, BatchAction::name)?,
        to: to.map(|typed| find_host(&call.app, "to", &typed)).transpose()?,
        idle_seconds: idle_deadline(PostWhenIdle { when_idle, deadline_seconds })?,
    };
    let (servers, write, app) = (find_servers(&call, &vps)?, call.write()?, call.app.clone());
    // A customer pays as for a request about each server.
    if !call.rights()?.reaches(SYSTEM) {
        servers.iter().skip(1).try_for_each(|_| call.take_record())?;
    } else if work.action == BatchAction::Move {
        request_missing_bridge_reports(&app).await;
    }
    write
        .submit(&app.ports, CommandBody::compute(ComputeCommand::Batch(BatchCommand::Order(work, servers))))
        .await?;
    let (now, views) = (app.ports.reads.now(), app.ports.reads.views());
    let batch = views.compute.batches().rfind(|batch| batch.command == write.id);
    let batch = batch.ok_or_else(|| Refused::NotFound("batch of the request", write.id.to_string()))?;
    respond::json(
        StatusCode::ACCEPTED,
        &ComputeView::new(&views, now).batch(batch, (&Default::default(), page::parse(None, None)?)),
    )
}

async fn list(mut call: Call) -> Result<Response, ApiError> {
    let context = present(&mut call).await?;
    let (rights, now) = (call.rights()?, context.now());
    context.json(&context.view(|views| {
        let own = views.compute.batches().rev().filter(|batch| batch.is_shown_to(rights));
        let rows = own.map(|batch| {
            ComputeView::new(views, now).batch(batch, (&Default::default(), Page { skip: 0, take: 0 }))
        });
        List::whole(rows.collect(), views.applied(), now)
    }))
}

fn batch_from_path(call: &Call, views: &ReadModels) -> Result<BatchId, ApiError> {
    let rights = call.rights()?;
    let own = views.compute.batches().filter(|batch| batch.is_shown_to(rights));
    find_by_prefix("batch", own.map(|batch| batch.order.batch), call.path_value("id"))
}

async fn show(mut call: Call) -> Result<Response, ApiError> {
    let context = present(&mut call).await?;
    let (page, now) = (requested_page(&call)?, context.now());
    context.json(&context.view(|views| {
        let batch = views.compute.batch(batch_from_path(&call, views)?);
        Ok::<_, ApiError>(batch.map(|batch| ComputeView::new(views, now).batch(batch, (&call.pages, page))))
    })?)
}

async fn cancel(mut call: Call) -> Result<Response, ApiError> {
    call.catch_up_with_log().await;
    let id = batch_from_path(&call, &call.app.ports.reads.views())?;
    call.submit_compute(StatusCode::OK, ComputeCommand::Batch(BatchCommand::Cancel(id))).await
}
