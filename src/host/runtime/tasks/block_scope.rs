//! Background task that gives an upgraded cluster the scope of blocks that a new one has, unless
//! the scope was ever set. No saved state says whether it was, so the leader reads the log.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use log_format::disk::StdDisk;
use log_format::event::{BlockScope, Feature, Kind, SettingChange};
use log_format::ids::LogIndex;
use projections::decide::{Caller, CommandBody, HOUSEKEEPING, sets_block_scope};
use tokio::task::spawn_blocking;

use crate::audit::StoredLog;
use crate::runtime::handle::HostHandle;
use crate::runtime::runner::{BackgroundTask, Next, TaskOutcome};

const LOOK_INTERVAL: Duration = Duration::from_secs(10);
const RETRY_DELAY: Duration = Duration::from_secs(60);
/// Between two runs once nothing is left to do.
const REST: Duration = Duration::from_secs(86_400);

pub(crate) struct DefaultBlockScope {
    host: Arc<HostHandle>,
    /// Whether the log is known to have an event that sets the scope.
    was_set: bool,
}

impl DefaultBlockScope {
    pub(crate) const fn new(host: Arc<HostHandle>) -> Self {
        Self { host, was_set: false }
    }

    /// The last applied entry and the settings' version there, if the log has to be read now.
    fn due(&mut self) -> Option<(LogIndex, u64)> {
        let is_leader = self.host.is_leader();
        let views = self.host.views();
        let settings = views.settings.current();
        self.was_set |= settings.block_scope != BlockScope::Signalling;
        // The entry with a cluster's first defaults may set the scope too.
        let is_ready = Feature::ChosenSettings.is_in(views.level()) && views.compute.defaults().is_some();
        (is_leader && is_ready && !self.was_set).then(|| (views.applied(), settings.version))
    }

    async fn apply(&mut self) -> anyhow::Result<()> {
        let Some((applied, expected_version)) = self.due() else { return Ok(()) };
        let host = Arc::clone(&self.host);
        let found = spawn_blocking(move || has_set_scope(&host, applied)).await?;
        self.was_set = found.context("look in the log for a choice of the scope of blocks")?;
        if !self.was_set {
            let changes = vec![SettingChange::BlockScope(BlockScope::Servers)];
            let body = CommandBody::ChangeSettings { expected_version, changes };
            // It is refused if another change has come between, which the next run reads.
            drop(self.host.submit(HOUSEKEEPING, Caller::SYSTEM, body).await);
        }
        Ok(())
    }
}

fn has_set_scope(host: &HostHandle, applied: LogIndex) -> anyhow::Result<bool> {
    let history = host.history();
    let log = StoredLog::applied(&StdDisk, &host.data, &history, host.identity.cluster, applied)?;
    let mut was_set = false;
    log.each_of_kinds(
        |kind| kind == Kind::SettingsChanged,
        |_, envelope| was_set |= envelope.events.iter().any(|recorded| sets_block_scope(&recorded.event)),
    )?;
    Ok(was_set)
}

impl BackgroundTask for DefaultBlockScope {
    const NAME: &'static str = "block_scope";

    async fn run_once(&mut self) -> TaskOutcome {
        match self.apply().await {
            Ok(()) if self.was_set => TaskOutcome::ok(Next::After(REST)),
            Ok(()) => TaskOutcome::ok(Next::OnLogOrAfter(LOOK_INTERVAL)),
            Err(error) => TaskOutcome::failed(Next::After(RETRY_DELAY), format!("{error:#}")),
        }
    }
}
