//! The audit log: page by page, as a file, and how long it is kept.

mod export;
mod search;

use api_types::access::{AuditRecordList, AuditRetention, OldEvents, PutAuditRetention};
use http::StatusCode;
use log_format::event::{Actor, AuditRetentionSet, OldEventsExpire, Privilege};
use log_format::ids::LogIndex;
use projections::audit::{Found, Query};
use projections::decide::CommandBody;
use projections::read::SortOrder;
use serde::Deserialize;
use warp::reply::Response;

use super::call::Call;
use super::read_context::ReadContext;
use super::route::{Audit, Route};
use super::{past, respond};
use crate::dto::page;
use crate::error::ApiError;

pub(super) const ROUTES: &[Route] = &[
    Route::get("/audit", |call| Box::pin(list(call))).may(Privilege::AuditRead),
    Route::get("/audit/export", |call| Box::pin(export::open(call)))
        .may(Privilege::AuditExport)
        .audited(Audit::HostLog),
    Route::get("/audit/retention", |call| Box::pin(retention(call))).may(Privilege::AuditRead),
    Route::put("/audit/retention", |call| Box::pin(set_retention(call))).may(Privilege::AuditEdit),
    Route::get("/audit/old-events", |call| Box::pin(old_events(call))).may(Privilege::AuditRead),
    Route::delete("/audit/old-events", |call| {
        Box::pin(expire_old_events(call))
    })
    .may(Privilege::AuditEdit),
];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ListQuery {
    per: Option<usize>,
}

async fn list(mut call: Call) -> Result<Response, ApiError> {
    let (context, query) = search::take_search_parameters(&mut call).await?;
    let ListQuery { per } = call.query()?;
    let query = Query {
        order: SortOrder::Descending,
        max_records: page::parse(None, per)?.take,
        ..query
    };
    let found = call.app.ports.audit.records(query).await;
    let Found {
        records,
        next,
        sealed_upto,
        as_of,
    } = found.map_err(past::past_error)?;
    context.json(&AuditRecordList {
        items: records
            .iter()
            .map(|record| crate::audit::to_api_record(record, sealed_upto))
            .collect(),
        next: next.map(LogIndex::get),
        sealed_upto: sealed_upto.get(),
        as_of: as_of.get(),
        now: context.now().into(),
    })
}

async fn retention(mut call: Call) -> Result<Response, ApiError> {
    let context =
        ReadContext::begin_present_only(&mut call, "GET /audit lists the changes of this time")
            .await?;
    context.json(&AuditRetention {
        days: context.view(|views| views.accounts.audit_days()),
    })
}

async fn old_events(mut call: Call) -> Result<Response, ApiError> {
    let context =
        ReadContext::begin_present_only(&mut call, "GET /audit lists the changes of this time")
            .await?;
    context.json(&OldEvents {
        expire: context.view(|views| views.accounts.do_old_events_expire()),
    })
}

async fn expire_old_events(call: Call) -> Result<Response, ApiError> {
    let index = call
        .submit(CommandBody::account(OldEventsExpire { by: Actor::System }))
        .await?;
    respond::written(StatusCode::OK, index)
}

async fn set_retention(mut call: Call) -> Result<Response, ApiError> {
    let PutAuditRetention { days } = call.json().await?;
    let index = call
        .submit(CommandBody::account(AuditRetentionSet {
            days,
            before: None,
        }))
        .await?;
    respond::written(StatusCode::OK, index)
}
