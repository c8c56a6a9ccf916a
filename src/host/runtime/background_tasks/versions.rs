//! Background task that records this host's versions in the log, so that an attack's record can
//! show the versions that were running.

use std::sync::Arc;

use log_format::event::{HostVersionsReported, Text};
use projections::access::{Caller, HOUSEKEEPING};
use projections::model::CommandBody;

use crate::runtime::handle::HostHandle;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};

/// The pause between two attempts, and between two checks once the log has the versions.
const PAUSE: std::time::Duration = std::time::Duration::from_secs(1);

pub(crate) struct VersionReporter {
    pub(crate) host: Arc<HostHandle>,
    pub(crate) kernel: String,
}

impl BackgroundTask for VersionReporter {
    const NAME: &'static str = "versions";
    const PAUSE: std::time::Duration = PAUSE;

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let [version, kernel] =
            [env!("CARGO_PKG_VERSION"), &self.kernel].map(|text| Text::new(text.as_bytes()));
        let host = self.host.identity.host;
        let versions = (version, kernel);
        let is_due = {
            let views = self.host.views();
            views.hosts.get(host).is_some()
                && views.attack_context.versions(host, views.applied()) != Some(&versions)
        };
        if !is_due {
            return BackgroundTaskOutcome::ok(Next::OnLog);
        }
        let body = CommandBody::ReportVersions(HostVersionsReported {
            host,
            version: versions.0,
            kernel: versions.1,
        });
        // Ignore a failure: another alert reports a cluster that accepts no entries.
        drop(self.host.submit(HOUSEKEEPING, Caller::SYSTEM, body).await);
        BackgroundTaskOutcome::ok(Next::After(PAUSE))
    }
}
