//! Feeds: blocklists of others that the cluster follows.

use log_format::event::Text;
use log_format::time::Timestamp;
use projections::decide::{self, FeedFile};
use serde::{Deserialize, Serialize};

use super::block::actor_name;
use super::shown;

/// A feed.
#[derive(Debug, Serialize)]
pub(crate) struct Feed {
    name: String,
    url: String,
    lasts_seconds: u64,
    mode: &'static str,
    by: String,
    /// The last accepted file.
    file: Option<File>,
    /// Why the last download failed.
    failure: Option<Failure>,
    /// When it is fetched next; `None` while it is off.
    next_fetch: Option<String>,
}

#[derive(Debug, Serialize)]
struct File {
    entries: u32,
    left_out: u32,
    at: String,
    until: String,
    /// Whether the file has not expired and the feed is not off.
    holds: bool,
}

#[derive(Debug, Serialize)]
struct Failure {
    since: String,
    reason: String,
}

/// `POST /feeds`.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PostFeed {
    pub(crate) name: String,
    pub(crate) url: String,
    #[serde(default)]
    pub(crate) lasts_seconds: Option<u64>,
    /// `enforce` (the default), `observe` or `off`.
    #[serde(default)]
    pub(crate) mode: Option<String>,
}

impl Feed {
    pub(crate) fn new((name, feed): (&Text, &decide::Feed), now: Timestamp) -> Self {
        let file = |file: &FeedFile| File {
            entries: file.entries,
            left_out: file.left_out,
            at: file.at.to_string(),
            until: feed.until(file).to_string(),
            holds: feed.live(now).is_some(),
        };
        let failure =
            |(since, reason): &(Timestamp, Text)| Failure { since: since.to_string(), reason: shown(reason) };
        Self {
            name: shown(name),
            url: shown(&feed.url),
            lasts_seconds: feed.lasts.as_secs(),
            mode: feed.mode.name(),
            by: actor_name(&feed.by),
            file: feed.file.as_ref().map(file),
            failure: feed.failure.as_ref().map(failure),
            next_fetch: feed.due(None, now).map(|due| due.to_string()),
        }
    }
}
