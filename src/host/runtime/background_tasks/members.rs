//! Background task that saves the list of members beside the log: a host with a damaged log needs
//! it to know which hosts to ask. It also updates the additional addresses at which the hosts can
//! be reached.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use log_format::ids::HostId;

use crate::runtime::handle::HostHandle;
use crate::runtime::peers::paths::{POLL_INTERVAL, PathTracker};
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};
use crate::runtime::storage::data_dir::DataDirectory;

pub(crate) struct MemberList {
    pub(crate) host: Arc<HostHandle>,
    /// The last saved list; `None` before the first run.
    pub(crate) last_saved: Option<BTreeMap<HostId, SocketAddr>>,
    pub(crate) paths: PathTracker,
}

impl BackgroundTask for MemberList {
    const NAME: &'static str = "member_list";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let next = Next::OnLogOrAfter(POLL_INTERVAL);
        match self.save_members().and(self.paths.poll()) {
            Ok(()) => BackgroundTaskOutcome::ok(next),
            Err(error) => BackgroundTaskOutcome::failed(next, format!("{error:#}")),
        }
    }
}

impl MemberList {
    fn save_members(&mut self) -> anyhow::Result<()> {
        let members = self.host.peers();
        if self.last_saved.as_ref() == Some(&members) {
            return Ok(());
        }
        let saved =
            DataDirectory::open(&self.host.data).remember_members(self.last_saved.insert(members));
        Ok(saved.inspect_err(|error| {
            tracing::warn!(%error, "cannot save the list of members; with a damaged log this host would ask only the configured hosts");
        })?)
    }
}
