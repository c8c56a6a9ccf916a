//! The route that lists the outages of servers.

use api_types::List;
use api_types::compute::{Outage, OutageCause};
use api_types::routes::{self, OutageListQuery, UrlQuery};
use log_format::ids::ServerId;
use log_format::time::Timestamp;
use projections::common::quoted;
use projections::servers::OutageRecord;

use crate::dto::compute::ComputeView;
use crate::dto::page;
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::compute::{find_server, paginate};
use crate::routes::read_context::ReadContext;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};
use crate::visibility::Viewer;

pub(in crate::routes) const ROUTES: &[Binding] = &[bind!(routes::LIST_OUTAGES, list)];

fn parse_time(name: &str, text: Option<String>) -> Result<Option<Timestamp>, ApiError> {
    let advice = |text| {
        format!(
            "{} is not a time such as 2026-01-02T03:04:05Z",
            quoted(text)
        )
    };
    let read = |text| {
        Timestamp::parse(text).ok_or_else(|| ApiError::invalid_parameter(name, advice(text)))
    };
    text.as_deref().map(read).transpose()
}

async fn list(
    mut call: Call,
    query: UrlQuery<OutageListQuery>,
) -> Result<Reply<List<Outage>>, ApiError> {
    let context = ReadContext::begin_with_past_for_provider(&mut call).await?;
    let OutageListQuery {
        server,
        since,
        until,
        planned,
        page,
        per,
    } = call.query(query)?;
    let since = parse_time("since", since)?;
    let until = parse_time("until", until)?;
    let page = page::parse(page, per)?;
    let rights = call.rights()?;
    let now = context.now();
    context.json(&context.view(|views| {
        let viewer = Viewer { rights, views };
        let compute_view = ComputeView::new(views, now);
        let server_id = server.as_deref().map(|typed| {
            ServerId::parse(typed).map_or_else(|| find_server(views, rights, typed), Ok)
        });
        let mut outages = Vec::from_iter(views.compute.servers().outages().all().filter(
            |OutageRecord { outage, .. }| {
                viewer.sees_customer(&outage.subject.customer, outage.from)
                    && match &server_id {
                        Some(Ok(id)) => outage.subject.id == *id,
                        Some(Err(_)) => Some(&outage.subject.name) == server.as_ref(),
                        None => true,
                    }
            },
        ));
        // A removed server can still be found through its outages.
        if outages.is_empty() {
            server_id.transpose()?;
        }
        outages.retain(|record| {
            since.is_none_or(|since| since <= record.until.unwrap_or(now))
                && until.is_none_or(|until| record.outage.from <= until)
                && planned.is_none_or(|planned| planned == record.outage.cause.is_planned())
        });
        outages.sort_by_key(|record| std::cmp::Reverse(record.outage.from));
        let list = paginate(&call.pages, compute_view, outages, page, |record| {
            (record.outage.subject.id, record.outage.from.nanos())
        });
        Ok::<_, ApiError>(list.map(|record| row(compute_view, record)))
    })?)
}

fn row(compute_view: ComputeView<'_>, record: &OutageRecord) -> Outage {
    let OutageRecord {
        outage,
        until,
        calls_cut,
        phones,
    } = record;
    let customer_then = outage.subject.customer.as_str();
    Outage {
        server: outage.subject.name.clone(),
        server_id: outage.subject.id.to_string(),
        customer: compute_view
            .compute
            .customers()
            .returned_as(customer_then, outage.from)
            .unwrap_or(customer_then)
            .to_owned(),
        host: compute_view.host(outage.host),
        from: outage.from.into(),
        until: until.map(Into::into),
        seconds: record.length(compute_view.now).as_secs().max(1),
        cause: if outage.is_observed {
            outage.cause.name().into()
        } else {
            OutageCause::Unknown
        },
        planned: outage.cause.is_planned(),
        task: outage.task.map(|task| task.to_string()),
        lost_since: outage.lost_since.map(Into::into),
        lost_seconds: outage
            .lost_since
            .map(|since| outage.from.since(since).as_secs()),
        calls_cut: *calls_cut,
        phones: phones.as_ref().map(|count| count.phones),
        phones_back: phones.as_ref().map(|count| count.back),
        phones_missing: phones.as_ref().map(|count| count.missing()),
    }
}
