//! Every request and answer of the HTTP API. The server writes these types and the command line
//! reads them, so a wrong member does not compile. Their names and shapes are a promise
//! (`api/golden/released.txt`).
//!
//! A client may be older or newer than its host. So an answer ignores unknown members and has a
//! default for missing ones, a state has a case for unknown words (`words!`), and a request leaves
//! out the members that are not set.
//!
//! A doc comment is the description in the OpenAPI document: run `make openapi` after a change.

#[macro_use]
mod options;
#[macro_use]
mod words;

pub mod access;
mod audit_format;
pub mod cluster;
pub mod compute;
pub mod csv;
pub mod protection;
pub mod routes;
pub mod token_text;

use log_format::ids::LogIndex;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

pub use self::audit_format::AuditFormat;

/// How often a change is tried, by a host or by the command line, while others change the same
/// thing. In each round one of them wins, so this many can come at once.
pub const MAX_CHANGE_ROUNDS: usize = 64;

/// One page of a list.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(
    feature = "schemas",
    derive(schemars::JsonSchema),
    schemars(rename = "{T}List")
)]
pub struct List<T> {
    #[serde(default = "Vec::<T>::new")]
    pub items: Vec<T>,
    /// Rows on all pages.
    #[serde(default)]
    pub total: usize,
    /// The log index at which this is true.
    #[serde(default)]
    pub as_of: u64,
    /// This host's clock, for counting down. RFC 3339 in UTC.
    #[cfg_attr(feature = "schemas", schemars(extend("format" = "date-time")))]
    #[serde(default)]
    pub now: String,
}

impl<T> List<T> {
    /// A list that fits on one page.
    pub fn whole(items: Vec<T>, as_of: LogIndex, now: Timestamp) -> Self {
        Self {
            total: items.len(),
            items,
            as_of: as_of.get(),
            now: now.to_string(),
        }
    }
}

/// A time: RFC 3339 in UTC.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(
    feature = "schemas",
    derive(schemars::JsonSchema),
    schemars(inline, description = "", extend("format" = "date-time"))
)]
#[serde(transparent)]
pub struct Time(pub String);

impl From<Timestamp> for Time {
    fn from(at: Timestamp) -> Self {
        Self(at.to_string())
    }
}

impl<T> List<T> {
    /// The same list with other rows.
    pub fn map<R>(self, row: impl FnMut(T) -> R) -> List<R> {
        let Self {
            items,
            total,
            as_of,
            now,
        } = self;
        List {
            items: items.into_iter().map(row).collect(),
            total,
            as_of,
            now,
        }
    }
}
