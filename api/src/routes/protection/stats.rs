//! Counts of attacks, over any time and any search.

use std::time::Duration;

use api_types::List;
use api_types::protection::{CountryCount, CustomerCount, EndpointCount, RateBucket};
use api_types::routes::{self, PageQuery, RateQuery, UrlQuery};
use log_format::event::Text;
use projections::inventory::Endpoints;
use projections::protection::{Bucket, Dimension, GroupValue, sum_by_customer};
use serde::Serialize;

use super::attack_query::AttackQuery;
use crate::dto::endpoint::EndpointLabel;
use crate::dto::{page, shown};
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

/// The default length of a bucket, in seconds.
const DEFAULT_BUCKET_SECONDS: u64 = 3_600;

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::COUNT_ENDPOINTS, endpoints),
    bind!(routes::COUNT_CUSTOMERS, customers),
    bind!(routes::COUNT_COUNTRIES, countries),
    bind!(routes::SHOW_RATE, rate),
];

async fn endpoints(
    call: Call,
    query: UrlQuery<PageQuery>,
) -> Result<Reply<List<EndpointCount>>, ApiError> {
    count_attacks_by(
        call,
        query,
        Dimension::Endpoint,
        |(shared, attacks), endpoints| {
            let endpoint = shared.endpoint()?;
            let EndpointLabel { name, customer } = EndpointLabel::new(endpoints.of(endpoint));
            Some(EndpointCount {
                endpoint: endpoint.to_string(),
                attacks,
                name,
                customer,
            })
        },
    )
    .await
}

async fn countries(
    call: Call,
    query: UrlQuery<PageQuery>,
) -> Result<Reply<List<CountryCount>>, ApiError> {
    count_attacks_by(
        call,
        query,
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
    query: UrlQuery<PageQuery>,
    by: Dimension,
    show: fn((GroupValue, usize), &Endpoints) -> Option<T>,
) -> Result<Reply<List<T>>, ApiError> {
    let context = AttackQuery::begin_read(&mut call).await?;
    let attacks = AttackQuery::take_from_call(&context, &mut call).await?;
    let PageQuery { page, per } = call.query(query)?;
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

async fn customers(
    mut call: Call,
    query: UrlQuery<PageQuery>,
) -> Result<Reply<List<CustomerCount>>, ApiError> {
    let context = AttackQuery::begin_read(&mut call).await?;
    let attacks = AttackQuery::take_from_call(&context, &mut call).await?;
    let PageQuery { page, per } = call.query(query)?;
    let page = page::parse(page, per)?;
    let endpoints = attacks.endpoints.clone();
    let counts = attacks.search_blocking(move |log, filter| {
        let counts = log
            .count_by(filter, Dimension::Endpoint, usize::MAX)
            .into_iter();
        sum_by_customer(
            &endpoints,
            counts.filter_map(|(shared, count)| Some((shared.endpoint()?, count))),
        )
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

async fn rate(
    mut call: Call,
    query: UrlQuery<RateQuery>,
) -> Result<Reply<List<RateBucket>>, ApiError> {
    let context = AttackQuery::begin_read(&mut call).await?;
    let attacks = AttackQuery::take_from_call(&context, &mut call).await?;
    let RateQuery { seconds } = call.query(query)?;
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
