//! Blocklists of other publishers: which ones the cluster follows, and the results of fetching
//! them.

use serde::{Deserialize, Serialize};

use super::{Actor, FeedEvent, ListFields, RuleMode, SharedFile, Text};

/// A feed was added or its subscription changed, or it is to be fetched at once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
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

/// The cluster no longer follows a feed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct FeedUnsubscribed {
    pub feed: Text,
    pub by: Actor,
}

/// A feed was fetched.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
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

/// A feed was not fetched, or its new file is suspicious.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct FeedFailed {
    pub feed: Text,
    pub reason: Text,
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
