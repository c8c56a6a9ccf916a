//! Routes for calls, their messages and their quality.
//!
//! Call records are not in the log, but in a store on each host. A handler therefore asks the hosts
//! (`fan_out`), and reports what they lack as *gaps*.

mod fan_out;
mod pcap;
mod settings;

use std::collections::BTreeMap;

use api_types::compute::{
    CallFilter, CallList, CallQuality, CallRecord, CallTrace, QualityPoint, QualitySeries,
};
use api_types::routes::{self, CallListQuery, QualityQuery, TraceQuery, UrlQuery};
use http::StatusCode;
use projections::common::Refused;
use warp::reply::Response;

use self::fan_out::{Scope, query_calls};
use super::files::with_file_name;
use crate::error::ApiError;
use crate::ports::CallQuestion;
use crate::routes::call::Call;
use crate::routes::past::parse_instant;
use crate::routes::respond::{self, Reply};
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_CALLS, list),
    bind!(routes::GET_CALL_TRACE, show_trace),
    bind!(routes::GET_CALL_CAPTURE, download_trace),
    bind!(routes::GET_CALL_QUALITY, show_quality),
    bind!(routes::GET_CALL_SETTINGS, settings::show),
    bind!(routes::SET_CALL_SETTINGS, settings::change),
    bind!(routes::GET_CUSTOMER_CALL_SETTINGS, settings::show),
    bind!(routes::SET_CUSTOMER_CALL_SETTINGS, settings::change),
    bind!(
        routes::GET_CUSTOMER_TOLLS,
        settings::show_toll_fraud_settings
    ),
    bind!(
        routes::SET_CUSTOMER_TOLLS,
        settings::set_toll_fraud_settings
    ),
    bind!(routes::GET_HOME, settings::show_home),
    bind!(routes::SET_HOME, settings::set_home),
    bind!(routes::GET_CUSTOMER_HOME, settings::show_home),
    bind!(routes::SET_CUSTOMER_HOME, settings::set_home),
    bind!(routes::ALLOW_SERVER_CALLS, settings::allow_calls),
];

/// The default number of calls on a page.
const DEFAULT_CALLS: usize = 50;
const MAX_CALLS: usize = 200;
/// The maximum number of calls in an exported file.
const MAX_EXPORTED: usize = 10_000;
/// The longest account, number or Call-ID to look for.
const MAX_TEXT_BYTES: usize = 256;
const HOUR_MICROS: u64 = 3_600_000_000;
/// Two hosts that see the same system record each of its messages at most this far apart.
const DUPLICATE_WINDOW_MICROS: u64 = 150_000;

fn parse_text_parameter(
    parameter: &str,
    value: Option<String>,
) -> Result<Option<String>, ApiError> {
    match value
        .as_deref()
        .map(str::trim)
        .filter(|text| !text.is_empty())
    {
        Some(text) if text.len() > MAX_TEXT_BYTES || text.contains(char::is_control) => {
            Err(ApiError::invalid_parameter(
                parameter,
                format!("is not one line of up to {MAX_TEXT_BYTES} bytes, such as 104"),
            ))
        }
        text => Ok(text.map(str::to_owned)),
    }
}

fn parse_time_as_micros(parameter: &str, value: Option<String>) -> Result<Option<u64>, ApiError> {
    let Some(value) = value else { return Ok(None) };
    let advice = format!("{value:?} is not a time; use one such as 2026-03-01T08:00:00Z");
    let time =
        parse_instant(&value).ok_or_else(|| ApiError::invalid_parameter(parameter, advice))?;
    Ok(Some(time.nanos() / 1_000))
}

async fn list(mut call: Call, query: UrlQuery<CallListQuery>) -> Result<Reply<CallList>, ApiError> {
    let CallListQuery {
        server,
        system,
        account,
        number,
        failed,
        bad,
        since,
        until,
        before,
        limit,
        format,
    } = call.query(query)?;
    let (is_csv, default_limit, max_limit) = match format.as_deref() {
        None | Some("json") => (false, DEFAULT_CALLS, MAX_CALLS),
        Some("csv") => (true, MAX_EXPORTED, MAX_EXPORTED),
        Some(other) => {
            return Err(ApiError::invalid_parameter(
                "format",
                format!("{other:?} is neither json nor csv"),
            ));
        }
    };
    let limit = limit.unwrap_or(default_limit);
    if !(1..=max_limit).contains(&limit) {
        return Err(ApiError::invalid_parameter(
            "limit",
            format!("{limit} is not from 1 to {max_limit}"),
        ));
    }
    let after_until =
        parse_time_as_micros("until", until)?.map(|until| CallRecord::id_prefix(until + 1_000));
    let filter = CallFilter {
        call: None,
        account: parse_text_parameter("account", account)?,
        number: parse_text_parameter("number", number)?,
        failed,
        bad,
        since_micros: parse_time_as_micros("since", since)?.unwrap_or(0),
        before: parse_text_parameter("before", before)?
            .into_iter()
            .chain(after_until)
            .min(),
        limit: limit + 1,
    };
    let answer = query_calls(
        &mut call,
        Scope { server, system },
        CallQuestion::List(filter),
    )
    .await?;
    if is_csv {
        let mut text = CallRecord::CSV_HEADING.to_owned();
        for (_, call) in &answer.calls {
            call.push_csv(&mut text);
        }
        let csv = respond::with_body("text/csv; charset=utf-8", text);
        return Ok(Reply::in_other_form(with_file_name(csv, "calls.csv")));
    }
    let items = answer.calls.into_iter().map(|(_, call)| call).collect();
    respond::json(
        StatusCode::OK,
        &CallList {
            items,
            more: answer.more,
            gaps: answer.gaps,
        },
    )
}

async fn fetch_trace(
    request: &mut Call,
    query: UrlQuery<TraceQuery>,
) -> Result<CallTrace, ApiError> {
    let TraceQuery {
        server,
        system,
        call,
        account,
        after,
    } = request.query(query)?;
    let id = parse_text_parameter("call", call)?;
    let question = match (id.clone(), parse_text_parameter("account", account)?) {
        (Some(id), None) => CallQuestion::Call(id, after),
        (None, Some(account)) => CallQuestion::Account(account, after),
        _ => {
            return Err(ApiError::invalid_parameter(
                "call",
                "give either the id of a call or an account",
            ));
        }
    };
    let answer = query_calls(request, Scope { server, system }, question).await?;
    let call = answer.calls.into_iter().next().map(|(_, call)| call);
    let mut messages = answer.messages;
    // With a gap in the records the call may exist, so "not found" would be wrong.
    if let Some(id) = id
        && call.is_none()
        && answer.gaps.is_empty()
    {
        return Err(Refused::NotFound("call", id).into());
    }
    messages.sort_by_key(|message| message.micros);
    let mut seen = BTreeMap::new();
    messages.retain(|message| {
        seen.insert((message.inbound, message.text.clone()), message.micros)
            .is_none_or(|at| message.micros - at >= DUPLICATE_WINDOW_MICROS)
    });
    Ok(CallTrace {
        call,
        messages,
        more: answer.more,
        gaps: answer.gaps,
    })
}

async fn show_trace(
    mut call: Call,
    query: UrlQuery<TraceQuery>,
) -> Result<Reply<CallTrace>, ApiError> {
    respond::json(StatusCode::OK, &fetch_trace(&mut call, query).await?)
}

async fn download_trace(mut call: Call, query: UrlQuery<TraceQuery>) -> Result<Response, ApiError> {
    let CallTrace { call, messages, .. } = fetch_trace(&mut call, query).await?;
    let name = call
        .map(|call| call.id)
        .or(messages.first().map(|first| first.account.clone()))
        .unwrap_or_default();
    Ok(with_file_name(
        respond::with_body("application/vnd.tcpdump.pcap", pcap::file(&messages)),
        &format!("trace-{name}.pcap"),
    ))
}

async fn show_quality(
    mut call: Call,
    query: UrlQuery<QualityQuery>,
) -> Result<Reply<CallQuality>, ApiError> {
    let QualityQuery {
        server,
        system,
        step,
    } = call.query(query)?;
    let (step, steps) = match step.as_deref() {
        None | Some("hour") => (HOUR_MICROS, 48),
        Some("day") => (24 * HOUR_MICROS, 30),
        Some(other) => {
            return Err(ApiError::invalid_parameter(
                "step",
                format!("{other:?} is neither hour nor day"),
            ));
        }
    };
    let since =
        (call.app.ports.reads.now().nanos() / 1_000 / step + 1).saturating_sub(steps) * step;
    let answer = query_calls(
        &mut call,
        Scope { server, system },
        CallQuestion::Quality { since, step },
    )
    .await?;
    let mut peers = BTreeMap::<_, BTreeMap<_, QualityPoint>>::new();
    for QualitySeries {
        side,
        address,
        points,
    } in answer.series
    {
        let sums = peers.entry((side, address)).or_default();
        for point in points.iter() {
            sums.entry(point.at.0.clone()).or_default().add(point);
        }
    }
    let to_point = |(at, sum): (_, QualityPoint)| QualityPoint {
        at: api_types::Time(at),
        mos: sum.mos.map(|mos| (mos * 100.0).round() / 100.0),
        ..sum
    };
    let series = peers
        .into_iter()
        .map(|((side, address), sums)| QualitySeries {
            side,
            address,
            points: sums.into_iter().map(to_point).collect(),
        });
    let mut series = Vec::from_iter(series);
    QualitySeries::keep_worst(&mut series);
    respond::json(
        StatusCode::OK,
        &CallQuality {
            series,
            gaps: answer.gaps,
        },
    )
}
