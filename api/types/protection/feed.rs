//! Feeds: blocklists of others that the cluster follows.

use serde::{Deserialize, Serialize};

use super::RuleMode;
use crate::Time;

/// A blocklist of others that the cluster follows.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Feed {
    pub name: String,
    /// The scheme and host of its URL; `/***` stands for the rest, which is sealed.
    pub url: String,
    /// How long a file stays valid without a new one.
    pub lasts_seconds: u64,
    /// What happens to the addresses that it lists.
    pub mode: RuleMode,
    /// Who subscribed to it, or changed it last.
    pub by: String,
    /// The last accepted file.
    pub file: Option<FeedFile>,
    /// Why the last download failed.
    pub failure: Option<FeedFailure>,
    /// When it is fetched next; null while it is off. RFC 3339 in UTC.
    pub next_fetch: Option<Time>,
}

/// The last accepted file.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(inline))]
#[serde(default)]
pub struct FeedFile {
    /// Addresses and networks in it.
    pub entries: u32,
    /// Lines that are unreadable, too wide, or of addresses that are never blocked.
    pub left_out: u32,
    /// When it was fetched. RFC 3339 in UTC.
    pub at: Time,
    /// When it expires. RFC 3339 in UTC.
    pub until: Time,
    /// Whether the file is in use.
    pub holds: bool,
}

/// Why the last download failed.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(inline))]
#[serde(default)]
pub struct FeedFailure {
    /// Since when. RFC 3339 in UTC.
    pub since: Time,
    pub reason: String,
}

/// A feed to follow, or a change of one.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostFeed {
    #[cfg_attr(feature = "schemas", schemars(regex(pattern = "^[a-z0-9-]{1,32}$")))]
    pub name: String,
    /// It is stored sealed. For a change, the shortened form that is shown is enough. {key} stands
    /// for the server's key in outside.feed_keys.
    #[cfg_attr(feature = "schemas", schemars(length(max = 255)))]
    pub url: String,
    /// How long a file stays valid without a new one; by default 86400.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(
        feature = "schemas",
        schemars(with = "u64", range(min = 60, max = 2_592_000))
    )]
    pub lasts_seconds: Option<u64>,
    /// What happens to the addresses that it lists; by default enforce.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "RuleMode"))]
    pub mode: Option<RuleMode>,
}
