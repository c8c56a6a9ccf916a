//! Counts of attacks, over any time and any search.

use std::time::Duration;

use api_types::protection::{CountryCount, CustomerCount, EndpointCount, RateBucket};
use log_format::event::{Privilege, Text};
use projections::decide::Endpoints;
use projections::read::{Bucket, Dimension, GroupValue};
use serde::{Deserialize, Serialize};
use warp::reply::Response;

use super::attack_query::AttackQuery;
use super::call::Call;
use super::route::Route;
use crate::dto::endpoint::EndpointLabel;
use crate::dto::{page, shown};
use crate::error::ApiError;

/// The default length of a bucket, in seconds.
const DEFAULT_BUCKET_SECONDS: u64 = 3_600;

pub(super) const ROUTES: &[Route] = &[
    Route::get("/stats/endpoints", |call| Box::pin(endpoints(call)))
        .may_in_own(Privilege::SipRead)
        .by_customer(),
    Route::get("/stats/customers", |call| Box::pin(customers(call)))
        .may_in_own(Privilege::SipRead)
        .by_customer(),
    Route::get("/stats/countries", |call| Box::pin(countries(call)))
        .may_in_own(Privilege::SipRead)
        .by_customer(),
    Route::get("/stats/rate", |call| Box::pin(rate(call)))
        .may_in_own(Privilege::SipRead)
        .by_customer(),
];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Query {
    page: Option<usize>,
    per: Option<usize>,
}

async fn endpoints(call: Call) -> Result<Response, ApiError> {
    count_attacks_by(call, Dimension::Endpoint, |(shared, attacks), endpoints| {
        let endpoint = shared.endpoint()?;
        let EndpointLabel { name, customer } = EndpointLabel::new(endpoints.of(endpoint));
        Some(EndpointCount {
            endpoint: endpoint.to_string(),
            attacks,
            name,
            customer,
        })
    })
    .await
}

async fn countries(call: Call) -> Result<Response, ApiError> {
    count_attacks_by(
        call,
        Dimension::Country,
        |(shared, attacks), _| match shared {
            GroupValue::Country(country) => Some(CountryCount {
                country: country.map(|country| country.to_string()),
                attacks,
            }),
            GroupValue::Endpoint(_)
            | GroupValue::Kind(_)
            | GroupValue::Host(_)
            | GroupValue::Rule(_)
            | GroupValue::UserAgent(_) => None,
        },
    )
    .await
}

async fn count_attacks_by<T: Serialize>(
    mut call: Call,
    by: Dimension,
    show: fn((GroupValue, usize), &Endpoints) -> Option<T>,
) -> Result<Response, ApiError> {
    let context = AttackQuery::begin_read(&mut call).await?;
    let attacks = AttackQuery::take_from_call(&context, &mut call).await?;
    let Query { page, per } = call.query()?;
    let page = page::parse(page, per)?;
    let counts = attacks
        .search_blocking(move |log, filter| log.count_by(filter, by, usize::MAX))
        .await?;
    let total = counts.len();
    let page_counts = counts.into_iter().skip(page.skip).take(page.take);
    context.json(&attacks.list(
        page_counts.filter_map(|count| show(count, &attacks.endpoints)),
        total,
    ))
}

async fn customers(mut call: Call) -> Result<Response, ApiError> {
    let context = AttackQuery::begin_read(&mut call).await?;
    let attacks = AttackQuery::take_from_call(&context, &mut call).await?;
    let Query { page, per } = call.query()?;
    let page = page::parse(page, per)?;
    let endpoints = attacks.endpoints.clone();
    let counts = attacks.search_blocking(move |log, filter| {
        let counts = log
            .count_by(filter, Dimension::Endpoint, usize::MAX)
            .into_iter();
        endpoints
            .sum_by_customer(counts.filter_map(|(shared, count)| Some((shared.endpoint()?, count))))
    });
    let counts = counts.await?;
    let total = counts.len();
    let show = |(customer, attacks): (Option<Text>, usize)| CustomerCount {
        customer: customer.as_ref().map(shown),
        attacks,
    };
    context.json(&attacks.list(
        counts.into_iter().skip(page.skip).take(page.take).map(show),
        total,
    ))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RateQuery {
    seconds: Option<u64>,
}

async fn rate(mut call: Call) -> Result<Response, ApiError> {
    let context = AttackQuery::begin_read(&mut call).await?;
    let attacks = AttackQuery::take_from_call(&context, &mut call).await?;
    let RateQuery { seconds } = call.query()?;
    let seconds = seconds.unwrap_or(DEFAULT_BUCKET_SECONDS);
    if seconds == 0 {
        return Err(ApiError::invalid_parameter("seconds", "use 1 or more"));
    }
    let buckets = attacks
        .search_blocking(move |log, filter| {
            log.count_per_bucket(filter, Duration::from_secs(seconds))
        })
        .await?;
    let total = buckets.len();
    let show = |Bucket { since, attacks }| RateBucket {
        since: since.into(),
        attacks,
    };
    context.json(&attacks.list(buckets.into_iter().map(show), total))
}
