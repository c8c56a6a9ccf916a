//! API responses built without a running host, for example from read models that a command has
//! rebuilt from a log file.

pub(crate) mod changes;
mod hosting;

use std::net::IpAddr;

use api_types::protection::{Backtested, Explanation};
use log_format::time::Timestamp;
use projections::cluster::{HostRow, HostState};
use projections::model::ReadModels;
use projections::model::backtest::{Backtest, Penalties};
use projections::protection::{AllowedRow, AttackFilter, AttackOrder};
use serde::Serialize;
use serde_json::{Value, json};

pub use self::changes::{Change, ChangedItem, Changes, ListChanges, changes};
use crate::dto::attack::attack;
use crate::dto::backtest;
use crate::dto::block::{BlockContext, BlockData, actor_name, address_text, block};
use crate::dto::endpoint::endpoint;
use crate::dto::explanation::{FeedListings, explanation, note};
use crate::dto::host::excluded;
use crate::dto::membership::join_token;
use crate::dto::settings::firewall_settings;
use crate::dto::shown;
use crate::dto::summary::summary;
use crate::ports::ClusterView;

/// The names that [`view`] accepts.
pub const VIEWS: [&str; 18] = [
    "summary",
    "blocks",
    "allowed",
    "attacks",
    "notes",
    "history",
    "hosts",
    "settings",
    "endpoints",
    "join-tokens",
    "servers",
    "tasks",
    "jobs",
    "runs",
    "points",
    "alerts",
    "users",
    "tokens",
];

/// One read model as it was at `now`: an object, or `items` of a list; `None` if no read model has
/// this name.
pub fn view(name: &str, views: &ReadModels, now: Timestamp) -> Option<serde_json::Result<Value>> {
    let cluster = ClusterView::from_log(&views.hosts, views.applied());
    let threshold = views.settings.current().block_threshold;
    let context = BlockContext {
        threshold,
        view: &cluster,
    };
    Some(match name {
        "summary" => serde_json::to_value(summary(views, &cluster, now)),
        "blocks" => list_json(
            views
                .denylist
                .rows(now)
                .map(|row| block(BlockData::from_row(&row), context)),
        ),
        "allowed" => list_json(
            views
                .denylist
                .allowed(now)
                .map(|(network, row)| allowance_json(network, row)),
        ),
        "attacks" => {
            let newest = views
                .attacks
                .clone()
                .into_rows(AttackFilter::kept_at(now), AttackOrder::Newest);
            list_json(
                newest.map(|row| attack(&row, &cluster, &views.endpoints, &views.attack_context)),
            )
        }
        "notes" => list_json(views.notes.newest_first(now).map(|row| note(row, &cluster))),
        "history" => list_json(views.history.counts().map(|count| {
            let day = count.day.to_string();
            let host = count.host.to_string();
            json!({ "day": day, "host": host, "type": count.attack.name(), "count": count.count })
        })),
        "hosts" => list_json(views.hosts.rows().map(host_json)),
        "settings" => serde_json::to_value(firewall_settings(
            views.settings.current(),
            views.settings.is_chosen(),
            now,
        )),
        "endpoints" => list_json(views.endpoints.iter().map(endpoint)),
        "join-tokens" => list_json(
            views
                .join_tokens
                .valid_at(now)
                .map(|(token, open)| join_token(token, open)),
        ),
        _ => return hosting::view(name, views, now),
    })
}

/// Why an address was blocked at `now`, or why not, like `GET /ip/{address}?at=`.
pub fn explain(
    views: &ReadModels,
    address: IpAddr,
    port: Option<u16>,
    now: Timestamp,
) -> Explanation {
    let cluster = ClusterView::from_log(&views.hosts, views.applied());
    let context = BlockContext {
        threshold: views.settings.current().block_threshold,
        view: &cluster,
    };
    let feeds = if views
        .feeds
        .iter()
        .any(|(_, feed)| feed.valid_file(now).is_some())
    {
        FeedListings::Forgotten
    } else {
        FeedListings::By(Vec::new())
    };
    explanation(
        &views.explain(address, port, now),
        None,
        feeds,
        views,
        context,
    )
}

/// The sources that other settings treat differently, like `POST /settings/firewall/preview`, but
/// without registrations.
pub fn backtested(
    actual: &Penalties,
    simulated: &Backtest,
    since: Timestamp,
    until: Timestamp,
) -> Backtested {
    backtest::compare_penalties(actual, simulated, since, until, None)
}

fn list_json<T: Serialize>(items: impl Iterator<Item = T>) -> serde_json::Result<Value> {
    let items = items
        .map(serde_json::to_value)
        .collect::<Result<Vec<_>, _>>()?;
    Ok(json!({ "total": items.len(), "items": items }))
}

fn allowance_json(network: ipnet::IpNet, row: &AllowedRow) -> Value {
    let AllowedRow {
        since,
        until,
        by,
        note,
        log_index,
    } = row;
    json!({
        "address": address_text(network),
        "since": since.to_string(),
        "until": until.map(|until| until.to_string()),
        "by": actor_name(by),
        "note": shown(note),
        "log_index": log_index.get(),
    })
}

/// A host as the log has it, without the state that hosts report.
fn host_json(row: &HostRow) -> Value {
    let HostRow {
        host,
        name,
        addresses,
        peer,
        role,
        token: _,
        state,
        since,
        log_index,
        tests: _,
        exclusion,
    } = row;
    let status = match state {
        HostState::Active => "active",
        HostState::Inactive { .. } => "inactive",
        HostState::Removed => "removed",
    };
    json!({
        "id": host.to_string(),
        "name": shown(name),
        "address": peer.map(|peer| peer.to_string()),
        "own_addresses": addresses,
        "role": role.name(),
        "status": status,
        "since": since.to_string(),
        "log_index": log_index.get(),
        "excluded": exclusion.as_ref().map(excluded),
    })
}
