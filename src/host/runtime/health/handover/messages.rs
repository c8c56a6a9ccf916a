//! The response to a request for a server's files.

use calls::{MissingCalls, Part};
use log_format::ids::{HostId, ServerId};
use serde::{Deserialize, Serialize};

use crate::runtime::resource_metrics::ring::History;

/// The parts of a server's files that the requester lacks.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct FilesResponse {
    #[serde(rename = "vps")]
    pub(super) server: ServerId,
    /// The customer who owns the calls. The two hosts may briefly disagree on that.
    #[serde(rename = "partition")]
    pub(super) customer: String,
    pub(super) revision: u64,
    pub(super) parts: Vec<Part<String>>,
    #[serde(rename = "figures")]
    pub(super) metrics: History,
    /// Whether the responder has anything that the requester lacked.
    #[serde(rename = "has_news")]
    pub(super) has_changes: bool,
    /// Whether this response contains everything that the requester lacked.
    pub(super) is_whole: bool,
    /// Whether the responder has stopped recording the server.
    #[serde(rename = "has_let_go")]
    pub(super) has_stopped_recording: bool,
    /// Up to when the responder's calls are a copy of those on the server's host.
    pub(super) copied: Option<Copied>,
    /// The periods for which the responder itself lacks calls.
    pub(super) lacks: Vec<MissingCalls>,
}

/// Up to when a host's calls of a server were copied, in microseconds since 1970.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct Copied {
    pub(super) host: HostId,
    pub(super) until: u64,
    /// The start of the oldest call that was still open at that time; 0 if none was open.
    pub(super) open_since: u64,
}
