//! Routes that list and remove the known sources of telephone systems.

use api_types::access::Written;
use api_types::protection::Standing;
use api_types::routes::{self, PartnerListQuery, UrlQuery};
use http::StatusCode;
use log_format::event::KnownSourceRemoved;
use log_format::ids::LogIndex;
use projections::common::TextFilter;
use projections::model::CommandBody;
use projections::protection::{KnownSourceKind, KnownSourceQuery};

use super::blocks::parse_address;
use crate::dto::known_sources::known_sources;
use crate::dto::page::{self, List};
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::read_context::ReadContext;
use crate::routes::respond;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_PARTNERS, list),
    bind!(routes::REMOVE_PARTNER, remove),
];

async fn list(
    mut call: Call,
    query: UrlQuery<PartnerListQuery>,
) -> Result<Reply<List<Standing>>, ApiError> {
    let context = ReadContext::begin(&mut call).await?;
    let PartnerListQuery {
        q,
        kind,
        page,
        per,
        as_of,
    } = call.query(query)?;
    let page = page::parse(page, per)?;
    let text = q.as_deref().and_then(TextFilter::new);
    let kind = kind
        .as_deref()
        .filter(|name| !name.is_empty())
        .map(parse_kind)
        .transpose()?;
    // A report replaces its row, so leaving out newer rows would hide pairs that were there before.
    context.catch_up(as_of.map(LogIndex::new)).await?;
    let now = context.now();
    context.json(&context.view(|views| {
        let found = views.find_known_sources(
            KnownSourceQuery {
                text: text.as_ref(),
                kind,
                page,
            },
            now,
        );
        List {
            items: found
                .items
                .iter()
                .map(|row| known_sources(row, &views.endpoints))
                .collect(),
            total: found.total,
            as_of: views.applied().get(),
            now: now.to_string(),
        }
    }))
}

fn parse_kind(name: &str) -> Result<KnownSourceKind, ApiError> {
    match name {
        "accounts" => Ok(KnownSourceKind::Accounts),
        "trunk" => Ok(KnownSourceKind::Trunk),
        "partner" => Ok(KnownSourceKind::Partner),
        "removed" => Ok(KnownSourceKind::Removed),
        _ => {
            let advice = format!(
                "'{name}' is not a kind of known source; use accounts, trunk, partner or removed"
            );
            Err(ApiError::invalid_parameter("kind", advice))
        }
    }
}

async fn remove(call: Call) -> Result<Reply<Written>, ApiError> {
    let source = parse_address("address", call.path_value("address"))?;
    let removed = KnownSourceRemoved {
        source,
        by: call.actor()?,
    };
    respond::written(
        StatusCode::OK,
        call.submit(CommandBody::RemoveKnownSource(removed)).await?,
    )
}
