//! How fresh a read is: what the caller asks for, and what the answer says of itself.
//!
//! | asked | the answer shows |
//! |---|---|
//! | nothing, `consistency=local` | what this host has applied |
//! | `min_index=N` | at least entry N: a write's `log_index`, read back on any host |
//! | `consistency=linearizable` | everything that was acknowledged, anywhere in the cluster, before the question |
//! | `at=N`, `at=TIME` | what there was then ([`super::read_context`]) |
//!
//! Every answer has these headers:
//!
//! | header | value |
//! |---|---|
//! | `X-Log-Index` | the last entry that this host has applied |
//! | `X-Staleness-Ms` | the time since it last heard a leader |
//! | `X-Leader` | the leader's id, if one is known |
//! | `X-Behind` | how many entries it lacks, or `unknown`; absent once it has caught up |

use std::sync::atomic::Ordering;
use std::time::Duration;

use http::HeaderMap;
use http::header::{HeaderName, HeaderValue};
use log_format::ids::LogIndex;
use percent_encoding::percent_decode_str;

use super::past;
use crate::app::App;
use crate::dto::page::Behind;
use crate::error::{ApiError, Code};
use crate::ports::{ClusterView, IndexOrTime};
use crate::request::Request;

pub(super) const LOG_INDEX: HeaderName = HeaderName::from_static("x-log-index");
const STALENESS: HeaderName = HeaderName::from_static("x-staleness-ms");
const LEADER: HeaderName = HeaderName::from_static("x-leader");
const BEHIND: HeaderName = HeaderName::from_static("x-behind");

/// How long a read of blocks waits for a host that has just started: longer than a few elections.
const CATCH_UP_AFTER_START: Duration = Duration::from_secs(2);
/// After this much silence another host may lead, and may have committed entries that this one
/// lacks.
const LEADER_SILENCE_LIMIT: Duration = Duration::from_secs(5);

/// How fresh a read must be.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
struct Freshness {
    min_index: Option<LogIndex>,
    is_linearizable: bool,
    at: Option<IndexOrTime>,
}

/// Removes the consistency parameters from the query, and waits until this host is as up to date as
/// they demand. Returns the position in the past, if the request names one.
pub(super) async fn wait_for_freshness(
    app: &App,
    request: &mut Request,
) -> Result<Option<IndexOrTime>, ApiError> {
    let (freshness, rest) = split_freshness_parameters(&request.query)?;
    request.query = rest;
    if freshness.is_linearizable && app.ports.reads.confirm().await.is_none() {
        let advice = "no majority of hosts confirmed this read in time; try again, or read without consistency";
        return Err(ApiError::new(Code::NotConfirmed, advice).retry_soon());
    }
    if let Some(index) = freshness.min_index {
        wait_for_index(app, index).await?;
    }
    Ok(freshness.at)
}

/// Splits the shared parameters from the endpoint's own.
fn split_freshness_parameters(query: &str) -> Result<(Freshness, String), ApiError> {
    let mut freshness = Freshness::default();
    let mut rest = Vec::new();
    for pair in query.split('&') {
        match pair.split_once('=') {
            Some(("min_index", value)) => {
                let index = value.parse().map_err(|_| {
                    ApiError::invalid_parameter(
                        "min_index",
                        "send the log_index that a write answered",
                    )
                })?;
                freshness.min_index = freshness.min_index.max(Some(LogIndex::new(index)));
            }
            Some(("at", value)) => {
                freshness.at = Some(past::parse_at(
                    "at",
                    &percent_decode_str(value).decode_utf8_lossy(),
                )?)
            }
            Some(("consistency", "linearizable")) => freshness.is_linearizable = true,
            Some(("consistency", "local")) => {}
            Some(("consistency", _)) => {
                return Err(ApiError::invalid_parameter(
                    "consistency",
                    "send local or linearizable",
                ));
            }
            Some(_) | None => rest.push(pair),
        }
    }
    Ok((freshness, rest.join("&")))
}

/// Waits until this host has applied an index that the caller saw elsewhere.
pub(super) async fn wait_for_index(app: &App, index: LogIndex) -> Result<(), ApiError> {
    let mut applied = app.ports.reads.subscribe();
    let reached = applied.wait_for(|applied| index <= *applied);
    match tokio::time::timeout(app.limits.catch_up_time, reached).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(_)) | Err(_) => {
            let detail = format!(
                "this host has not applied index {index} yet; try again, or ask another host"
            );
            Err(ApiError::new(Code::NotCaughtUp, detail).retry_soon())
        }
    }
}

/// Waits briefly for a host that has just started to catch up, since its blocks may be out of date.
pub(super) async fn catch_up_after_start(app: &App) {
    if app.has_caught_up.load(Ordering::Relaxed) {
        return;
    }
    if let Ok(Some(_)) = tokio::time::timeout(CATCH_UP_AFTER_START, app.ports.reads.confirm()).await
    {
        app.has_caught_up.store(true, Ordering::Relaxed);
    }
}

/// How far this host is behind (`None` if it is not, as far as it can know), and the headers about
/// freshness. Call this before building the answer, so that the headers never claim too much.
pub(super) fn lag_and_freshness_headers(app: &App) -> (Option<Behind>, HeaderMap) {
    let view = app.ports.reads.cluster();
    let applied = *app.ports.reads.subscribe().borrow();
    let behind = lag_behind_leader(app, &view);
    let mut headers = HeaderMap::new();
    headers.insert(LOG_INDEX, HeaderValue::from(applied.get()));
    headers.insert(STALENESS, HeaderValue::from(milliseconds(view.staleness)));
    if let Some(leader) = view.leader {
        headers.insert(LEADER, HeaderValue::from(leader.get()));
    }
    if let Some(Behind { entries, .. }) = behind {
        let unknown = HeaderValue::from_static("unknown");
        headers.insert(BEHIND, entries.map_or(unknown, HeaderValue::from));
    }
    (behind, headers)
}

fn lag_behind_leader(app: &App, view: &ClusterView) -> Option<Behind> {
    let leader = view.hosts.iter().find(|host| Some(host.id) == view.leader);
    // Right after its start a leader has not reported on itself yet.
    let commit_as_leader = (view.leader == Some(view.this_host)).then_some(view.commit);
    let committed = leader
        .and_then(|leader| leader.commit)
        .max(commit_as_leader)
        .map(|commit| commit.max(view.commit));
    let entries = committed.map(|commit| commit.get().saturating_sub(view.applied.get()));
    let staleness_ms = milliseconds(view.staleness);
    if view.staleness >= LEADER_SILENCE_LIMIT {
        // Once a leader is back, this host may have as much to catch up as after a start.
        app.has_caught_up.store(false, Ordering::Relaxed);
        return Some(Behind {
            entries: None,
            staleness_ms,
        });
    }
    let is_behind = entries != Some(0) && !app.has_caught_up.load(Ordering::Relaxed);
    is_behind.then_some(Behind {
        entries,
        staleness_ms,
    })
}

fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use log_format::time::Timestamp;

    use super::*;

    #[test]
    fn shared_parameters_are_split_from_an_endpoints_own() {
        let (freshness, rest) =
            split_freshness_parameters("q=a%26b&min_index=7&consistency=linearizable&at=3&page=2")
                .unwrap();
        let at = Some(IndexOrTime::Index(LogIndex::new(3)));
        assert_eq!(
            freshness,
            Freshness {
                min_index: Some(LogIndex::new(7)),
                is_linearizable: true,
                at
            }
        );
        assert_eq!(rest, "q=a%26b&page=2");
        assert_eq!(
            split_freshness_parameters("").unwrap(),
            (Freshness::default(), String::new())
        );
        assert!(split_freshness_parameters("min_index=x").is_err());
        assert!(split_freshness_parameters("consistency=strong").is_err());
        let time = Timestamp::from_seconds(1_767_322_800);
        assert_eq!(
            split_freshness_parameters("at=2026-01-02T03%3A00:00Z")
                .unwrap()
                .0
                .at,
            Some(IndexOrTime::Time(time))
        );
        assert!(split_freshness_parameters("at=yesterday").is_err());
    }
}
