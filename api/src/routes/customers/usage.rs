//! The routes that show what servers have used in a month, and choose where months begin.

use std::collections::BTreeMap;

use api_types::access::Written;
use api_types::compute::{MonthUsage, PutUsageTimeZone};
use api_types::routes::{self, JsonBody, UrlQuery, UsageQuery};
use futures_util::future::join_all;
use http::StatusCode;
use log_format::event::ServerUsage;
use log_format::ids::HostId;
use projections::common::quoted;
use projections::customers::Month;
use projections::customers::meter::OpenDays;
use projections::model::ComputeCommand;

use crate::app::App;
use crate::dto::compute::{ComputeView, with_rows};
use crate::error::ApiError;
use crate::routes::access::users::read_present;
use crate::routes::call::Call;
use crate::routes::respond::{self, Reply};
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::SHOW_USAGE, show),
    bind!(routes::SET_USAGE_TIME_ZONE, set_time_zone),
];

async fn set_time_zone(
    mut call: Call,
    body: JsonBody<PutUsageTimeZone>,
) -> Result<Reply<Written>, ApiError> {
    crate::routes::compute::require_all_customers(call.rights()?)?;
    let PutUsageTimeZone { time_zone } = call.json(body).await?;
    call.submit_compute(StatusCode::OK, ComputeCommand::SetBillingZone(time_zone))
        .await
}

async fn show(mut call: Call, query: UrlQuery<UsageQuery>) -> Result<Reply<MonthUsage>, ApiError> {
    let context = read_present(&mut call).await?;
    let UsageQuery {
        month,
        customer,
        format,
    } = call.query(query)?;
    if !matches!(format.as_deref(), None | Some("json" | "csv")) {
        return Err(ApiError::invalid_parameter("format", "choose json or csv"));
    }
    let app = call.app.clone();
    let rights = call.rights()?.clone();
    let now = context.now();
    let current_month = context.view(|views| views.compute.customers().usage().month_at(now));
    let month = month.as_deref().map_or(Ok(current_month), |typed| {
        let advice = || format!("{} is not a month such as {current_month}", quoted(typed));
        Month::parse(typed).ok_or_else(|| ApiError::invalid_parameter("month", advice()))
    })?;
    // A host that is behind would show a closed month without its last day.
    if app.ports.reads.confirm().await.is_none() {
        return Err(crate::authorize::no_leader_error());
    }
    let is_open =
        context.view(|views| views.compute.customers().usage().first_open_month(now) <= month);
    let open_days = if is_open {
        fetch_open_days(&app).await
    } else {
        BTreeMap::new()
    };
    let customer = customer.as_deref().map(projections::common::short_name);
    let report = context.view(|views| {
        let book = views.compute.customers().usage();
        let accounts = &views.accounts;
        if book.has_forgotten(month) {
            return Err(ApiError::invalid_parameter(
                "month",
                "is more than three years ago; only the log has it",
            ));
        }
        let days = open_days
            .iter()
            .flat_map(|(host, days)| days.unrecorded(*host, book));
        let unrecorded_rows = days
            .filter(|(day, _)| book.month_for(*day, now) == month)
            .flat_map(|(_, rows)| rows.to_vec());
        let mut rows = book.month_with(month, unrecorded_rows);
        // A name refers to the last customer that had it. The provider finds earlier ones in the
        // unfiltered list.
        let is_visible = |ServerUsage { subject, .. }: &ServerUsage| {
            let name = &subject.customer;
            let ids = [book.customer_of(subject), book.customer_named(name)]
                .map(|found| found.map(|customer| customer.id));
            let is_last = matches!(ids, [owner_id, last] if owner_id == last);
            match &customer {
                None if rights.has_access_to_all() => true,
                requested => {
                    is_last
                        && rights.has_access_to(name)
                        && requested.as_ref().is_none_or(|requested| requested == name)
                }
            }
        };
        rows.retain(is_visible);
        if let Some(name) = customer.clone().filter(|name| {
            rows.is_empty() && !(accounts.has_customer(name) && rights.has_access_to(name))
        }) {
            return Err(projections::common::Refused::NotFound("customer", name).into());
        }
        let closed = month < book.first_open_month(now);
        let mut hosts = views
            .compute
            .inventory()
            .servers()
            .filter(|server| rights.has_access_to(&server.profile.customer))
            .map(|server| server.place.host);
        let complete = closed || hosts.all(|host| open_days.contains_key(&host));
        Ok(with_rows(
            &views.compute,
            month,
            now,
            MonthUsage {
                month: month.to_string(),
                closed,
                complete,
                ..MonthUsage::default()
            },
            &rows,
        ))
    })?;
    match format.as_deref() {
        Some("csv") => {
            let csv = respond::with_body("text/csv; charset=utf-8", report.to_csv());
            Ok(Reply::in_other_form(context.add_freshness_headers(csv)))
        }
        _ => context.json(&report),
    }
}

/// Fetches each host's days of usage that the log lacks, in the newest version that any host has.
async fn fetch_open_days(app: &App) -> BTreeMap<HostId, OpenDays> {
    let hosts = {
        let views = app.ports.reads.views();
        let compute_view = ComputeView::new(&views, views.last_accepted_at());
        let voters = views
            .hosts
            .rows()
            .filter(|row| row.role != log_format::event::HostRole::SensorOnly);
        Vec::from_iter(
            voters
                .map(|row| row.host)
                .filter(|host| compute_view.is_active(*host)),
        )
    };
    let answers = join_all(
        hosts
            .into_iter()
            .map(|host| app.ports.resource_metrics.open_usage(host)),
    )
    .await;
    let mut reports = Vec::from_iter(answers.into_iter().flatten().flatten());
    reports.sort_by_key(|(_, days)| days.until);
    let mut newest = BTreeMap::new();
    newest.extend(reports);
    newest
}
