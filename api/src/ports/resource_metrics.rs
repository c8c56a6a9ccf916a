//! What hosts measure of themselves and of their servers. None of it is in the log.

use std::collections::BTreeMap;
use std::sync::Arc;

pub use api_types::compute::HistoryStep;
use futures_util::future::BoxFuture;
use log_format::ids::{HostId, ServerId};
use projections::alerts::readiness_report::HostMemory;
use projections::customers::meter::OpenDays;

use crate::dto::compute::{HostLoad, ServerFigures};

/// What a host has measured in the last minute.
#[derive(Debug, Clone, Default)]
pub struct LatestMetrics {
    /// The load of the machine, without the list of processes.
    pub host: HostLoad,
    /// The metrics of the host's servers.
    pub servers: BTreeMap<ServerId, ServerFigures>,
}

/// Fetches metrics from the cluster's hosts. The implementation applies a timeout.
pub trait ResourceMetrics: Send + Sync + 'static {
    /// This host's latest metrics; empty if they are minutes old.
    fn latest(&self) -> Arc<LatestMetrics>;

    /// The history that a host keeps of a server, the oldest first; `None` if it does not answer.
    fn history(
        &self,
        host: HostId,
        server: ServerId,
        step: HistoryStep,
    ) -> BoxFuture<'_, Option<Vec<ServerFigures>>>;

    /// The history of a host itself, the oldest first; `None` if it does not answer.
    fn host_history(
        &self,
        host: HostId,
        step: HistoryStep,
    ) -> BoxFuture<'_, Option<Vec<ServerFigures>>>;

    /// A host's recent load without its processes, so that it need not take a new sample; `None` if
    /// it does not answer.
    fn recent_load(&self, host: HostId) -> BoxFuture<'_, Option<HostLoad>>;

    /// The memory that a host and its servers use; `None` if it does not answer.
    fn memory(&self, host: HostId) -> BoxFuture<'_, Option<HostMemory>>;

    /// The usage that a host knows of and the log does not have yet: the host's own, and that of
    /// hosts whose copies it keeps. `None` if it does not answer.
    fn open_usage(&self, host: HostId) -> BoxFuture<'_, Option<Vec<(HostId, OpenDays)>>>;

    /// A host's load now, or else as it was last known.
    fn load(&self, host: HostId) -> BoxFuture<'_, HostLoad>;
}
