//! The question about a server's files, and its answer.

use calls::{Held, MissingCalls, Part};
use log_format::ids::{HostId, ServerId};
use serde::{Deserialize, Serialize};

use crate::runtime::resource_metrics::ring::{Gaps, History};

/// What a host has of a server's files.
#[derive(Serialize, Deserialize)]
pub(crate) struct FilesRequest {
    #[serde(rename = "vps")]
    pub(super) server: ServerId,
    /// `None` if it only wants to know whether they have changed.
    pub(super) calls: Option<Held>,
    /// `None` if it wants none now.
    #[serde(rename = "figures")]
    pub(super) metrics: Option<Gaps>,
}

/// What another host has beyond that.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct FilesResponse {
    #[serde(rename = "vps")]
    pub(super) server: ServerId,
    /// Whose the calls are. The two hosts may differ on that for a moment.
    #[serde(rename = "partition")]
    pub(super) customer: String,
    pub(super) revision: u64,
    pub(super) parts: Vec<Part<String>>,
    #[serde(rename = "figures")]
    pub(super) metrics: History,
    /// Whether it has anything that the question lacked, and whether all of that is here.
    #[serde(rename = "has_news")]
    pub(super) has_changes: bool,
    pub(super) is_whole: bool,
    /// Whether it has stopped recording the server.
    #[serde(rename = "has_let_go")]
    pub(super) has_stopped_recording: bool,
    /// How far its calls are those of the server's host.
    pub(super) copied: Option<Copied>,
    pub(super) lacks: Vec<MissingCalls>,
}

/// Up to when a host's calls of a server were copied, in microseconds since 1970.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct Copied {
    pub(super) host: HostId,
    pub(super) until: u64,
    /// When the oldest call began that went on then; 0 if none did.
    pub(super) open_since: u64,
}
