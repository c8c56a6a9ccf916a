//! Converts feeds: third-party blocklists to which the cluster subscribes.

use api_types::Time;
use api_types::protection::{Feed, FeedFailure, FeedFile};
use log_format::event::Text;
use log_format::readers::without_secrets;
use log_format::time::Timestamp;
use projections::common::url::shortened;

use super::block::actor_name;
use super::shown;

/// A feed's name and the feed.
type FeedEntry<'a> = (&'a Text, &'a projections::lists::Feed);

pub(crate) fn feed(entry: FeedEntry<'_>, now: Timestamp) -> Feed {
    let (name, feed) = entry;
    let file = |file: &projections::lists::FeedFile| FeedFile {
        entries: file.entries,
        left_out: file.left_out,
        at: file.at.into(),
        until: feed.expiry_of(file).into(),
        holds: feed.valid_file(now).is_some(),
    };
    let failure = |(since, reason): &(Timestamp, Text)| FeedFailure {
        since: (*since).into(),
        reason: without_secrets(&shown(reason)),
    };
    Feed {
        name: shown(name),
        url: shown(&shortened(&feed.url)),
        lasts_seconds: feed.lasts.as_secs(),
        mode: feed.mode.name().into(),
        by: actor_name(&feed.by),
        file: feed.file.as_ref().map(file),
        failure: feed.failure.as_ref().map(failure),
        next_fetch: feed.next_fetch_at(None, now).map(Time::from),
    }
}
