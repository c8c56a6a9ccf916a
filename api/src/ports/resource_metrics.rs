//! What hosts measure of themselves and of their servers. None of it is in the log.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use log_format::ids::{HostId, ServerId};
use projections::plan::meter::OpenDays;
use projections::readiness::HostMemory;
use serde::{Deserialize, Serialize};

use crate::dto::compute::{HostLoad, ServerFigures};

/// The resolution of a history.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum HistoryStep {
    /// A day by the minute.
    #[default]
    Minute,
    /// 90 days by the hour.
    Hour,
}

impl HistoryStep {
    /// The length of one step.
    pub const fn seconds(self) -> u32 {
        match self {
            Self::Minute => 60,
            Self::Hour => 3_600,
        }
    }
}

/// What a host has measured in the last minute.
#[derive(Debug, Clone, Default)]
pub struct LatestMetrics {
    /// Its machine, without processes.
    pub host: HostLoad,
    /// Its own servers.
    pub servers: BTreeMap<ServerId, ServerFigures>,
}

/// Asks the cluster's hosts. The implementation limits the time.
pub trait ResourceMetrics: Send + Sync + 'static {
    /// What this host has last measured; nothing if that was minutes ago.
    fn latest(&self) -> Arc<LatestMetrics>;

    /// The history that a host keeps of a server, the oldest first; `None` if it does not answer.
    fn history(&self, host: HostId, server: ServerId, step: HistoryStep) -> BoxFuture<'_, Option<Vec<ServerFigures>>>;

    /// The history of a host itself, the oldest first; `None` if it does not answer.
    fn host_history(&self, host: HostId, step: HistoryStep) -> BoxFuture<'_, Option<Vec<ServerFigures>>>;

    /// A host's load without its processes, for which it need not take a sample; `None` if it does
    /// not answer.
    fn recent_load(&self, host: HostId) -> BoxFuture<'_, Option<HostLoad>>;

    /// The memory that a host and its servers use; `None` if it does not answer.
    fn memory(&self, host: HostId) -> BoxFuture<'_, Option<HostMemory>>;

    /// The usage that the log lacks, as far as a host knows it: its own, and that of hosts whose
    /// copies it keeps; `None` if it does not answer.
    fn open_usage(&self, host: HostId) -> BoxFuture<'_, Option<Vec<(HostId, OpenDays)>>>;

    /// A host's load now, or else as it was last known.
    fn load(&self, host: HostId) -> BoxFuture<'_, HostLoad>;
}
