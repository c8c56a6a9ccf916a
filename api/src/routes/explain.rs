//! Why an address is blocked, or why not.

use log_format::event::{Privilege, RuleMode};
use projections::read::LocalFacts;
use serde::Deserialize;
use warp::reply::Response;

use super::blocks::parse_address;
use super::call::Call;
use super::read_context::ReadContext;
use super::route::Route;
use crate::dto::block::Surroundings;
use crate::dto::explanation::{Explained, Naming};
use crate::error::ApiError;
use crate::offline;

pub(super) const ROUTES: &[Route] =
    &[Route::get("/ip/{address}", |call| Box::pin(show(call))).may(Privilege::SipRead)];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Query {
    /// Explain this port of the address as well.
    port: Option<u16>,
}

async fn show(mut call: Call) -> Result<Response, ApiError> {
    let context = ReadContext::of_settled_host(&mut call).await?;
    let Query { port } = call.query()?;
    let address = parse_address("address", call.path_value("address"))?;
    let now = context.now();
    if let Some(views) = context.past() {
        return context.json(&offline::explanation(views, (address, port), now));
    }
    let reads = &call.app.ports.reads;
    let (cluster, named) = (reads.cluster(), reads.named_by(address));
    let (country, opened) = (reads.country_of(address), reads.opened());
    let (is_partner, spared) = (reads.has_registered(address), reads.spared(address));
    let explained = context.view(|views| {
        let settings = views.settings.current();
        let enforced: Vec<_> = named.iter().filter(|named| named.mode == RuleMode::Enforce).collect();
        let quorum = usize::try_from(settings.feed_quorum).unwrap_or(usize::MAX);
        let feeds = enforced.first().filter(|_| quorum <= enforced.len()).map(|named| named.network);
        let exclusion = views.hosts.get(cluster.this).and_then(|row| row.exclusion.clone());
        let here = LocalFacts { feeds, country, is_partner, opened, exclusion };
        let around = Surroundings { threshold: settings.block_threshold, view: &cluster };
        let explanation = views.explain_with((address, port), here, now);
        let explained = (&explanation, spared, Naming::By(named));
        Explained::new(explained, views, around).by_host(context.behind())
    });
    context.json(&explained)
}
