//! Background task that finds out which settings users chose before an upgrade. Saved states of
//! older versions do not record that. The leader therefore reads the log once, and reports the
//! result to the log.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use log_format::disk::StdDisk;
use log_format::event::{Feature, Kind};
use projections::access::{Caller, HOUSEKEEPING};
use projections::inventory::{Choice, Report};
use projections::model::{CommandBody, ComputeCommand};
use tokio::task::spawn_blocking;

use crate::audit::StoredLog;
use crate::runtime::handle::HostHandle;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};

const POLL_INTERVAL: Duration = Duration::from_secs(10);
const RETRY_DELAY: Duration = Duration::from_secs(60);
/// The interval between runs once nothing is left to do.
const IDLE_INTERVAL: Duration = Duration::from_secs(86_400);

pub(crate) struct EarlierChoices {
    host: Arc<HostHandle>,
}

impl EarlierChoices {
    pub(crate) const fn new(host: Arc<HostHandle>) -> Self {
        Self { host }
    }

    fn is_done(&self) -> bool {
        let views = self.host.views();
        Feature::ChosenSettings.is_enabled_at(views.level())
            && !views.compute.copies().lacks_earlier_choices()
    }

    fn is_due(&self) -> bool {
        let is_leader = self.host.is_leader();
        let views = self.host.views();
        // A cluster's first defaults may leave nothing to find.
        is_leader
            && views.compute.copies().defaults().is_some()
            && views.compute.copies().lacks_earlier_choices()
    }

    async fn submit_choices(&self) -> anyhow::Result<()> {
        let host = Arc::clone(&self.host);
        let choices = spawn_blocking(move || choices_in_log(&host)).await?;
        let choices = choices.context("look in the log for the settings that were chosen")?;
        let body = CommandBody::compute(ComputeCommand::Report(Report::EarlierChoices(choices)));
        // Ignore a failure: the next run submits the report again.
        drop(self.host.submit(HOUSEKEEPING, Caller::SYSTEM, body).await);
        Ok(())
    }
}

fn choices_in_log(host: &HostHandle) -> anyhow::Result<BTreeSet<Choice>> {
    let applied = host.views().applied();
    let history = host.history();
    let log = StoredLog::applied(
        &StdDisk,
        &host.data,
        &history,
        host.identity.cluster,
        applied,
    )?;
    let mut choices = BTreeSet::new();
    log.for_each_entry_of_kinds(
        |kind| matches!(kind, Kind::SettingsChanged | Kind::ServerChanged),
        |_, envelope| {
            choices.extend(
                envelope
                    .events
                    .iter()
                    .filter_map(|recorded| Choice::made_by(&recorded.event)),
            );
        },
    )?;
    Ok(choices)
}

impl BackgroundTask for EarlierChoices {
    const NAME: &'static str = "earlier_choices";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        if self.is_due()
            && let Err(error) = self.submit_choices().await
        {
            return BackgroundTaskOutcome::failed(Next::After(RETRY_DELAY), format!("{error:#}"));
        }
        BackgroundTaskOutcome::ok(if self.is_done() {
            Next::After(IDLE_INTERVAL)
        } else {
            Next::OnLogOrAfter(POLL_INTERVAL)
        })
    }
}
