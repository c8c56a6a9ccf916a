//! The parameters that the list and the export of the audit log share.

use log_format::ids::LogIndex;
use projections::audit::{Filter, Outcome, Query, Reader, SearchTerm, kept_since};
use projections::common::normalise_email;
use serde::Deserialize;

use crate::error::ApiError;
use crate::ports::IndexOrTime;
use crate::routes::audit::entry_filter::find_subject;
use crate::routes::call::Call;
use crate::routes::past::parse_at;
use crate::routes::read_context::ReadContext;

/// The parameter names of the fields of [`SearchParameters`].
const NAMES: [&str; 6] = ["user", "q", "since", "until", "result", "automatic"];

#[derive(Deserialize)]
struct SearchParameters {
    user: Option<String>,
    q: Option<String>,
    since: Option<String>,
    until: Option<String>,
    result: Option<String>,
    automatic: Option<bool>,
}

/// Takes the shared parameters out of the request. The query finds only records that are kept and
/// that the caller may see.
pub(super) async fn take_search_parameters(
    call: &mut Call,
) -> Result<(ReadContext, Query), ApiError> {
    let context =
        ReadContext::begin_present_only(call, "send until for the records up to a time").await?;
    let subject = call
        .take_parameter("customer")
        .map(|name| format!("customer:{name}"))
        .or_else(|| call.take_parameter("of"));
    let SearchParameters {
        user,
        q,
        since,
        until,
        result,
        automatic,
    } = call.request.query()?;
    let is_other = |pair: &&str| !NAMES.contains(&pair.split('=').next().unwrap_or_default());
    call.request.query = call
        .request
        .query
        .split('&')
        .filter(is_other)
        .collect::<Vec<_>>()
        .join("&");
    let non_empty = |text: Option<String>| {
        text.map(|text| text.trim().to_owned())
            .filter(|text| !text.is_empty())
    };
    let rights = call.rights()?;
    let filter = Filter {
        reader: context.view(|views| Reader::subject(rights, &views.accounts)),
        audience: rights.audience(),
        user: non_empty(user).as_deref().map(normalise_email),
        search_term: non_empty(q).as_deref().map(SearchTerm::parse),
        of: subject
            .map(|typed| context.view(|views| find_subject(views, rights, &typed)))
            .transpose()?,
        result: result.as_deref().map(parse_result).transpose()?,
        is_without_automatic: automatic == Some(false),
        since: kept_since(
            context.view(|views| views.accounts.audit_days()),
            context.now(),
        ),
        until: None,
        recovered_at: context.view(|views| views.compute.copies().recovered_at()),
    };
    let mut query = Query::oldest_first_from(LogIndex::new(1), filter);
    match since.map(|text| parse_at("since", &text)).transpose()? {
        Some(IndexOrTime::Index(index)) => query.from = index,
        Some(IndexOrTime::Time(time)) => query.keep_since(time),
        None => {}
    }
    match until.map(|text| parse_at("until", &text)).transpose()? {
        Some(IndexOrTime::Index(index)) => query.upto = index,
        Some(IndexOrTime::Time(time)) => query.filter.until = Some(time),
        None => {}
    }
    Ok((context, query))
}

fn parse_result(text: &str) -> Result<Outcome, ApiError> {
    Outcome::ALL
        .into_iter()
        .find(|result| result.name() == text)
        .ok_or_else(|| {
            ApiError::invalid_parameter(
                "result",
                format!("'{text}' is not a result; use success, denied or error"),
            )
        })
}
