//! The attack log: page by page, by source, and as a file.

use api_types::List;
use api_types::protection::{Attack, AttackSource};
use api_types::routes::{self, AttackExportQuery, AttackListQuery, PageQuery, UrlQuery};
use projections::common::Found;
use projections::protection::AttackOrder;
use warp::reply::Response;

use super::attack_query::AttackQuery;
use crate::dto::attack::{CSV_HEADING, attack, attack_source, write_csv};
use crate::dto::page;
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::respond;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

/// The number of attacks in one chunk of an export, which is about a quarter of a megabyte.
const ROWS_PER_CHUNK: usize = 512;

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_ATTACKS, list),
    bind!(routes::LIST_ATTACK_SOURCES, sources),
    bind!(routes::EXPORT_ATTACKS, export),
];

async fn list(
    mut call: Call,
    query: UrlQuery<AttackListQuery>,
) -> Result<Reply<List<Attack>>, ApiError> {
    let context = AttackQuery::begin_read(&mut call).await?;
    let attacks = AttackQuery::take_from_call(&context, &mut call).await?;
    let AttackListQuery { sort, page, per } = call.query(query)?;
    let page = page::parse(page, per)?;
    let order = parse_order(sort.as_deref())?;
    let search = attacks
        .search_blocking(move |log, filter| (log.find(filter, order, page), log.count(filter)));
    let (rows, total) = search.await?;
    context.json(&attacks.list(
        rows.iter().map(|row| {
            attack(
                row,
                &attacks.cluster,
                &attacks.endpoints,
                &attacks.attack_context,
            )
        }),
        total,
    ))
}

async fn sources(
    mut call: Call,
    query: UrlQuery<PageQuery>,
) -> Result<Reply<List<AttackSource>>, ApiError> {
    let context = AttackQuery::begin_read(&mut call).await?;
    let attacks = AttackQuery::take_from_call(&context, &mut call).await?;
    let PageQuery { page, per } = call.query(query)?;
    let page = page::parse(page, per)?;
    let Found { items, total } = attacks
        .search_blocking(move |log, filter| log.by_source(filter, page))
        .await?;
    context.json(&attacks.list(items.iter().map(attack_source), total))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Format {
    Csv,
    Json,
}

/// Exports the attacks as of the start of the request, however long the client takes to read them.
async fn export(mut call: Call, query: UrlQuery<AttackExportQuery>) -> Result<Response, ApiError> {
    let context = AttackQuery::begin_read(&mut call).await?;
    let AttackQuery {
        attacks,
        filter,
        cluster,
        endpoints,
        attack_context,
        ..
    } = AttackQuery::take_from_call(&context, &mut call).await?;
    let AttackExportQuery { format, sort } = call.query(query)?;
    let (format, media_type) = match format.as_deref() {
        None | Some("csv") => (Format::Csv, "text/csv; charset=utf-8"),
        Some("json") => (Format::Json, "application/json"),
        Some(_) => return Err(ApiError::invalid_parameter("format", "choose csv or json")),
    };
    let rows = attacks.into_rows(filter, parse_order(sort.as_deref())?);
    let attacks = rows.map(move |row| attack(&row, &cluster, &endpoints, &attack_context));
    Ok(context.add_freshness_headers(respond::file(media_type, chunks(format, attacks))))
}

fn chunks(format: Format, attacks: impl Iterator<Item = Attack>) -> impl Iterator<Item = String> {
    let mut attacks = attacks.peekable();
    let mut has_written_heading = false;
    std::iter::from_fn(move || {
        let mut text = String::new();
        if !has_written_heading {
            text.push_str(if format == Format::Csv {
                CSV_HEADING
            } else {
                "["
            });
            has_written_heading = true;
        } else if attacks.peek().is_none() {
            return None;
        }
        for _ in 0..ROWS_PER_CHUNK {
            let Some(attack) = attacks.next() else { break };
            match format {
                Format::Csv => write_csv(&attack, &mut text),
                Format::Json => text.push_str(&serde_json::to_string(&attack).unwrap_or_default()),
            }
            let has_comma = format == Format::Json && attacks.peek().is_some();
            text.push_str(if has_comma { ",\n" } else { "\n" });
        }
        if format == Format::Json && attacks.peek().is_none() {
            text.push_str("]\n");
        }
        Some(text)
    })
}

fn parse_order(text: Option<&str>) -> Result<AttackOrder, ApiError> {
    match text {
        None | Some("" | "-at") => Ok(AttackOrder::Newest),
        Some("at") => Ok(AttackOrder::Oldest),
        Some(_) => Err(ApiError::invalid_parameter(
            "sort",
            "choose at, or -at for the newest first",
        )),
    }
}
