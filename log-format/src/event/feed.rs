//! Blocklists of other publishers: which ones the cluster follows, and the results of fetching
//! them.

use serde::{Deserialize, Serialize};

use super::{Actor, FeedEvent, Fields, RuleMode, SharedFile, Text};

/// A feed was added or its subscription changed, or it is to be fetched at once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeedSubscribed {
    /// The feed's name in this cluster.
    pub feed: Text,
    pub url: Text,
    /// How long each fetched file stays in force, in seconds.
    pub lasts_seconds: u64,
    /// What happens to the addresses that the feed lists.
    pub mode: RuleMode,
    pub by: Actor,
}

impl FeedSubscribed {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self {
            feed,
            url,
            lasts_seconds,
            mode,
            by,
        } = self;
        out.text("feed", feed);
        out.text("url", url);
        out.word("lasts_seconds", lasts_seconds);
        out.word("mode", mode.name());
        out.actor(by);
    }
}

/// The cluster no longer follows a feed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeedUnsubscribed {
    pub feed: Text,
    pub by: Actor,
}

impl FeedUnsubscribed {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self { feed, by } = self;
        out.text("feed", feed);
        out.actor(by);
    }
}

/// A feed was fetched.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeedRefreshed {
    pub feed: Text,
    /// The shared file with the feed's entries.
    pub file: SharedFile,
    /// The number of addresses and networks in the file.
    pub entries: u32,
    /// Lines of the feed that are not in the file: unreadable, too wide, or addresses that are
    /// never blocked.
    pub left_out: u32,
}

impl FeedRefreshed {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self {
            feed,
            file: SharedFile { digest, size },
            entries,
            left_out,
        } = self;
        out.text("feed", feed);
        out.word("file", digest);
        out.word("size", size);
        out.word("entries", entries);
        out.word("left_out", left_out);
    }
}

/// A feed was not fetched, or its new file is suspicious.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeedFailed {
    pub feed: Text,
    pub reason: Text,
}

impl FeedFailed {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self { feed, reason } = self;
        out.text("feed", feed);
        out.text("reason", reason);
    }
}

impl FeedEvent {
    /// The name of the feed.
    pub const fn feed(&self) -> &Text {
        match self {
            Self::Subscribed(event) => &event.feed,
            Self::Unsubscribed(event) => &event.feed,
            Self::Refreshed(event) => &event.feed,
            Self::Failed(event) => &event.feed,
        }
    }
}
