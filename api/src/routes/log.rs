//! The log itself, entry by entry.

use std::collections::BTreeSet;

use api_types::cluster::EntryList;
use http::StatusCode;
use http::header::HeaderValue;
use ipnet::IpNet;
use log_format::event::{Kind, Privilege};
use log_format::ids::{CommandId, HostId, LogIndex};
use projections::read::EntryFilter;
use serde::Deserialize;
use warp::reply::Response;

use super::call::Call;
use super::consistency::{self, LOG_INDEX};
use super::route::Route;
use super::{past, respond};
use crate::dto::entry::entry;
use crate::dto::list_entry::read_network;
use crate::dto::page;
use crate::error::ApiError;
use crate::ports::{EntriesFound, EntryQuery};
use crate::visibility::Viewer;

pub(super) const ROUTES: &[Route] =
    &[Route::get("/log", |call| Box::pin(list(call))).may(Privilege::LogRead)];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Query {
    kind: Option<String>,
    source: Option<String>,
    host: Option<String>,
    command: Option<String>,
    since: Option<String>,
    until: Option<String>,
    sort: Option<String>,
    per: Option<usize>,
    #[serde(default)]
    only_matching: bool,
}

/// `at` only bounds the entries here: no read model is needed.
async fn list(mut call: Call) -> Result<Response, ApiError> {
    let at = consistency::wait(&call.app, &mut call.request).await?;
    let Query { kind, source, host, command, since, until, sort, per, only_matching } = call.query()?;
    let page = page::parse(None, per)?;
    let ((), order) = page::parse_sort(sort.as_deref(), "-index", &[("index", ())])?;
    let filter = EntryFilter {
        kinds: kind.as_deref().map(kinds).transpose()?.unwrap_or_default(),
        source: source.as_deref().map(parse_source).transpose()?,
        host: host.as_deref().map(parse_host).transpose()?,
        command: command.as_deref().map(parse_command).transpose()?,
    };
    let place = |name, text: Option<String>| text.map(|text| past::parse_at(name, &text)).transpose();
    let (since, until) = (place("since", since)?, place("until", until)?);
    let reads = &call.app.ports.reads;
    let now = reads.now().into();
    let query = EntryQuery { since, until, at, order, most: page.take, filter: filter.clone() };
    let EntriesFound { mut entries, next, as_of } = reads.entries(query).await.map_err(past::problem)?;
    let items = {
        let views = reads.views();
        let viewer = Viewer { rights: call.rights()?, views: &views };
        entries.retain_mut(|(_, envelope)| {
            let was_empty = envelope.events.is_empty();
            viewer.hide_events(envelope);
            let is_shown = filter.fits(envelope) && (was_empty || !envelope.events.is_empty());
            if only_matching {
                envelope.events.retain(|recorded| filter.fits_event(&recorded.event));
            }
            is_shown
        });
        entries.iter().map(|(index, envelope)| entry(*index, envelope, &views.hosts)).collect()
    };
    let entries = EntryList { items, next: next.map(LogIndex::get), as_of: as_of.get(), now };
    let mut response = respond::json(StatusCode::OK, &entries)?;
    response.headers_mut().insert(LOG_INDEX, HeaderValue::from(as_of.get()));
    Ok(response)
}

fn kinds(text: &str) -> Result<BTreeSet<Kind>, ApiError> {
    let known = |name: &str| Kind::ALL.into_iter().find(|kind| kind.name() == name);
    let unknown = |name: &str| {
        let names = Kind::ALL.map(Kind::name).join(", ");
        let advice = format!("'{name}' is not a kind of event; use some of {names}, separated by commas");
        ApiError::invalid_parameter("kind", advice)
    };
    text.split(',').map(|name| known(name).ok_or_else(|| unknown(name))).collect()
}

fn parse_source(text: &str) -> Result<IpNet, ApiError> {
    read_network(text).ok_or_else(|| {
        let advice = format!("'{text}' is not an IP address or network; use one such as 2001:db8::/32");
        ApiError::invalid_parameter("source", advice)
    })
}

fn parse_host(text: &str) -> Result<HostId, ApiError> {
    text.parse().map(HostId::new).map_err(|_| {
        let advice = format!("'{text}' is not the id of a host; GET /hosts lists them");
        ApiError::invalid_parameter("host", advice)
    })
}

fn parse_command(text: &str) -> Result<CommandId, ApiError> {
    let is_hex = text.len() == 32 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    let number = u128::from_str_radix(text, 16).ok().filter(|_| is_hex);
    number.map(|number| CommandId::new(number.to_be_bytes())).ok_or_else(|| {
        let advice =
            format!("'{text}' is not the id of a command; use the 32 hexadecimal digits of an entry");
        ApiError::invalid_parameter("command", advice)
    })
}
