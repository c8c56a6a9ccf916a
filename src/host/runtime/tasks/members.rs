//! Background task that saves the list of members beside the log: a host with a damaged log needs
//! it to know which hosts to ask.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use log_format::ids::HostId;

use crate::runtime::handle::HostHandle;
use crate::runtime::runner::{BackgroundTask, Next, TaskOutcome};
use crate::runtime::storage::data_dir::DataDirectory;

pub(crate) struct MemberList {
    pub(crate) host: Arc<HostHandle>,
    /// The last saved list; `None` before the first run.
    pub(crate) written: Option<BTreeMap<HostId, SocketAddr>>,
}

impl BackgroundTask for MemberList {
    const NAME: &'static str = "member_list";

    async fn run_once(&mut self) -> TaskOutcome {
        let members = Some(self.host.peers());
        if self.written == members {
            return TaskOutcome::ok(Next::OnLog);
        }
        self.written = members;
        let data = DataDirectory::open(&self.host.data);
        match self.written.as_ref().map(|members| data.remember_members(members)) {
            Some(Err(error)) => {
                tracing::warn!(%error, "cannot save the list of members; with a damaged log this host would ask only the configured hosts");
                TaskOutcome::failed(Next::OnLog, format!("{:#}", anyhow::Error::from(error)))
            }
            Some(Ok(())) | None => TaskOutcome::ok(Next::OnLog),
        }
    }
}
