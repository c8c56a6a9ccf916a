//! What the audit log needs beside the changes themselves.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::{ChangeRequested, Fields, ListFields, Person, Text};
use crate::time::Timestamp;

/// A request to the API, without its query and its body.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct HttpRequest {
    /// The request's id in the response and in the host's log.
    #[field(name = "request")]
    pub id: Text,
    /// Such as `DELETE`.
    pub method: Text,
    /// Such as `/blocks/{address}`.
    pub route: Text,
    /// Such as `/api/v1/blocks/192.0.2.1`.
    pub path: Text,
    /// The client's User-Agent.
    pub user_agent: Text,
}

/// Completes the [`ChangeRequested`] of its entry.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ListFields)]
pub struct CallerIdentified {
    /// The owner of the session or token; `None` for a host's own administrator.
    pub user: Option<Person>,
    /// The name of the API token.
    pub token_name: Option<String>,
    /// The request, if the host that received it has passed it on.
    pub request: Option<Box<HttpRequest>>,
}

/// A request that has no entry of its own: it was refused, changed only one host, or was an export.
/// The entry names the host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct RequestNoted {
    /// The time by the host's clock. Without a leader, the entry is written later.
    pub at: Timestamp,
    /// The client's address.
    #[field(name = "from")]
    pub address: IpAddr,
    /// Caller and credential; `None` without a valid one.
    pub requested: Option<ChangeRequested>,
    /// The request and its user. Without `requested`: the user whose sign-in or token failed.
    pub caller: CallerIdentified,
    /// The HTTP status of the answer.
    pub status: u16,
    /// The code of the problem; empty after a success.
    pub code: Text,
    /// The requests since the last recorded one that were not recorded, because they came too
    /// often.
    pub left_out: u64,
}

/// An administrator set how long audit records are kept.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditRetentionSet {
    /// The new retention; `None`: for ever.
    pub days: Option<u32>,
    /// The previous retention.
    pub before: Option<u32>,
}

impl ListFields for AuditRetentionSet {
    fn list_fields(&self, out: &mut Fields) {
        let Self { days, before } = self;
        for (name, days) in [("days", days), ("before", before)] {
            out.word(
                name,
                days.map_or_else(|| "for-ever".to_owned(), |days| days.to_string()),
            );
        }
    }
}

/// An administrator allowed the routine events and automatic blocks written by version 0.2.0 and
/// earlier to expire. This cannot be undone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct OldEventsExpire {
    pub by: super::Actor,
}
