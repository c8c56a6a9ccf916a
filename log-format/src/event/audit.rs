//! What the audit log needs beside the changes themselves.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::{ChangeRequested, Fields, Person, Text};
use crate::time::Timestamp;

/// A request to the API, without its query and its body.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HttpRequest {
    /// The request's id in the response and in the host's log.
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

impl HttpRequest {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self {
            id,
            method,
            route,
            path,
            user_agent,
        } = self;
        out.text("request", id);
        out.text("method", method);
        out.text("route", route);
        out.text("path", path);
        out.text("user_agent", user_agent);
    }
}

/// Completes the [`ChangeRequested`] of its entry.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct CallerIdentified {
    /// The owner of the session or token; `None` for a host's own administrator.
    pub user: Option<Person>,
    /// The name of the API token.
    pub token_name: Option<String>,
    /// The request, if the host that received it has passed it on.
    pub request: Option<Box<HttpRequest>>,
}

impl CallerIdentified {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self {
            user,
            token_name,
            request,
        } = self;
        if let Some(user) = user {
            user.list_fields(out);
        }
        if let Some(name) = token_name {
            out.string("token_name", name);
        }
        if let Some(request) = request {
            request.list_fields(out);
        }
    }
}

/// A request that has no entry of its own: it was refused, changed only one host, or was an export.
/// The entry names the host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestNoted {
    /// The time by the host's clock. Without a leader, the entry is written later.
    pub at: Timestamp,
    /// The client's address.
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

impl RequestNoted {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self {
            at,
            address,
            requested,
            caller,
            status,
            code,
            left_out,
        } = self;
        out.word("at", at);
        out.word("from", address);
        if let Some(requested) = requested {
            requested.list_fields(out);
        }
        caller.list_fields(out);
        out.word("status", status);
        out.text("code", code);
        out.word("left_out", left_out);
    }
}

/// An administrator set how long audit records are kept.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditRetentionSet {
    /// The new retention; `None`: for ever.
    pub days: Option<u32>,
    /// The previous retention.
    pub before: Option<u32>,
}

impl AuditRetentionSet {
    pub(super) fn list_fields(&self, out: &mut Fields) {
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
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OldEventsExpire {
    pub by: super::Actor,
}

impl OldEventsExpire {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.actor(&self.by);
    }
}
