//! The log itself, entry by entry.

use api_types::cluster::EntryList;
use api_types::routes::{self, LogQuery, UrlQuery};
use http::StatusCode;
use http::header::HeaderValue;
use log_format::ids::LogIndex;

use super::entry_filter;
use crate::dto::page;
use crate::error::ApiError;
use crate::ports::{EntriesFound, EntryQuery};
use crate::routes::call::Call;
use crate::routes::consistency;
use crate::routes::consistency::LOG_INDEX;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};
use crate::routes::{past, respond};
use crate::visibility::Viewer;

pub(in crate::routes) const ROUTES: &[Binding] = &[bind!(routes::LIST_ENTRIES, list)];

/// Lists entries. Here `at` is only an upper bound, so no past read model is built.
async fn list(mut call: Call, query: UrlQuery<LogQuery>) -> Result<Reply<EntryList>, ApiError> {
    let at = consistency::wait_for_freshness(&call.app, &mut call.request).await?;
    let filter = entry_filter::take_from_call(&mut call)?;
    let LogQuery {
        since,
        until,
        sort,
        per,
        only_matching,
    } = call.query(query)?;
    let page = page::parse(None, per)?;
    let ((), order) = page::parse_sort(sort.as_deref(), "-index", &[("index", ())])?;
    let position =
        |name, text: Option<String>| text.map(|text| past::parse_at(name, &text)).transpose();
    let since = position("since", since)?;
    let until = position("until", until)?;
    let reads = &call.app.ports.reads;
    let now = reads.now().into();
    let query = EntryQuery {
        since,
        until,
        at,
        order,
        limit: page.take,
        filter: filter.clone(),
    };
    let EntriesFound {
        entries,
        next,
        as_of,
    } = reads.entries(query).await.map_err(past::past_error)?;
    let items = {
        let views = reads.views();
        let viewer = Viewer {
            rights: call.rights()?,
            views: &views,
        };
        entries
            .into_iter()
            .filter_map(|(index, envelope)| {
                viewer.visible_entry(index, envelope, &filter, only_matching)
            })
            .collect()
    };
    let entries = EntryList {
        items,
        next: next.map(LogIndex::get),
        as_of: as_of.get(),
        now,
    };
    let mut response = respond::json(StatusCode::OK, &entries)?;
    response
        .headers_mut()
        .insert(LOG_INDEX, HeaderValue::from(as_of.get()));
    Ok(response)
}
