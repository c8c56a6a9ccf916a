//! The audit log: page by page, as a file, and how long it is kept.

mod entry_filter;
pub(super) mod events;
mod export;
pub(super) mod log;
mod search;

use api_types::access::{AuditRecordList, AuditRetention, OldEvents, PutAuditRetention, Written};
use api_types::routes::{self, AuditListQuery, JsonBody, UrlQuery};
use http::StatusCode;
use log_format::event::{Actor, AuditRetentionSet, OldEventsExpire};
use log_format::ids::LogIndex;
use projections::audit::{Found, Query};
use projections::model::CommandBody;
use projections::protection::SortOrder;

use super::call::Call;
use super::read_context::ReadContext;
use super::respond::Reply;
use super::route::{Binding, bind};
use super::{past, respond};
use crate::dto::page;
use crate::error::ApiError;

pub(super) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_AUDIT, list),
    bind!(routes::EXPORT_AUDIT, export::open),
    bind!(routes::SHOW_AUDIT_RETENTION, retention),
    bind!(routes::SET_AUDIT_RETENTION, set_retention),
    bind!(routes::SHOW_OLD_EVENTS, old_events),
    bind!(routes::EXPIRE_OLD_EVENTS, expire_old_events),
];

async fn list(
    mut call: Call,
    url_query: UrlQuery<AuditListQuery>,
) -> Result<Reply<AuditRecordList>, ApiError> {
    let (context, query) = search::take_search_parameters(&mut call).await?;
    let AuditListQuery { per } = call.query(url_query)?;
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

async fn retention(mut call: Call) -> Result<Reply<AuditRetention>, ApiError> {
    let context =
        ReadContext::begin_present_only(&mut call, "GET /audit lists the changes of this time")
            .await?;
    context.json(&AuditRetention {
        days: context.view(|views| views.accounts.audit_days()),
    })
}

async fn old_events(mut call: Call) -> Result<Reply<OldEvents>, ApiError> {
    let context =
        ReadContext::begin_present_only(&mut call, "GET /audit lists the changes of this time")
            .await?;
    context.json(&OldEvents {
        expire: context.view(|views| views.accounts.do_old_events_expire()),
    })
}

async fn expire_old_events(call: Call) -> Result<Reply<Written>, ApiError> {
    let index = call
        .submit(CommandBody::account(OldEventsExpire { by: Actor::System }))
        .await?;
    respond::written(StatusCode::OK, index)
}

async fn set_retention(
    mut call: Call,
    body: JsonBody<PutAuditRetention>,
) -> Result<Reply<Written>, ApiError> {
    let PutAuditRetention { days } = call.json(body).await?;
    let index = call
        .submit(CommandBody::account(AuditRetentionSet {
            days,
            before: None,
        }))
        .await?;
    respond::written(StatusCode::OK, index)
}
