//! The small background tasks for virtual servers: they report the host's capabilities, renew
//! leases, and advance schedules.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use api::ports::RunsOn;
use engine_protocol::EngineRequest;
use engines::Client;
use projections::decide::Report;
use tokio::time::{sleep, timeout};

use super::host::{ENGINE_QUERY_TIMEOUT, EngineHost};
use crate::runtime::runner::{BackgroundTask, Next, TaskOutcome};

/// How often the engine service is asked for its capabilities.
const CAPABILITY_QUERY_INTERVAL: Duration = Duration::from_secs(10);
/// How often the capability query is retried while the engine service does not answer.
const CAPABILITY_RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// How many capability queries in a row may fail before the log records the engine service as down.
/// A quick restart of the service is thus not recorded.
const MAX_FAILED_CAPABILITY_QUERIES: u32 = 5;
/// How often leases are renewed. Several renewals may fail before the shortest lease expires, so a
/// short outage stops no server.
const LEASE_RENEWAL_INTERVAL: Duration = Duration::from_secs(2);

/// Starts the engine service for a host that root runs without the systemd unit, if `storage init`
/// has created the service's folder and the service is not running. Call this before the process
/// drops its privileges.
///
/// A service started this way exits when idle, and reading the log at startup may take long. The
/// returned future keeps the service alive with a request every few seconds.
pub(crate) fn start_engine_service(folder: &Path) -> Option<impl Future<Output = ()> + use<>> {
    let client = Client::at(folder.to_owned());
    if !rustix::process::geteuid().is_root() || !client.directory().exists() {
        return None;
    }
    let start = || -> anyhow::Result<_> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let answer = runtime
            .block_on(async { timeout(ENGINE_QUERY_TIMEOUT, client.order(EngineRequest::Observe)).await });
        if matches!(answer, Ok(Ok(_))) {
            return Ok(None);
        }
        Ok(Some(engines::spawn_child(&std::env::current_exe()?, &client, 0)?))
    };
    let service = start().inspect_err(|error| tracing::warn!("cannot start the engine service: {error:#}"));
    Some(async move {
        if let Ok(Some(mut service)) = service {
            std::thread::spawn(move || service.wait());
        }
        loop {
            drop(client.order(EngineRequest::Observe).await);
            sleep(CAPABILITY_QUERY_INTERVAL / 2).await;
        }
    })
}

/// Records the capabilities of this host's engine service in the log. A host that never had an
/// engine service records nothing.
pub(crate) struct CapabilityReportTask {
    pub(crate) engines: Arc<EngineHost>,
    pub(crate) misses: u32,
}

impl BackgroundTask for CapabilityReportTask {
    const NAME: &'static str = "engine_survey";

    async fn run_once(&mut self) -> TaskOutcome {
        let mut surveyed = self.engines.refresh_capabilities().await;
        self.misses = if surveyed == Ok(false) { self.misses.saturating_add(1) } else { 0 };
        if MAX_FAILED_CAPABILITY_QUERIES <= self.misses
            && self.engines.host.views().compute.host(self.engines.local_host_id()).is_some()
        {
            let reported = self.engines.report_capabilities(None).await;
            surveyed = reported.and(Err("the engine service does not answer".to_owned()));
        }
        match surveyed {
            Ok(answers) => TaskOutcome::ok(Next::After(if answers {
                CAPABILITY_QUERY_INTERVAL
            } else {
                CAPABILITY_RETRY_INTERVAL
            })),
            Err(problem) => TaskOutcome::failed(Next::After(CAPABILITY_RETRY_INTERVAL), problem),
        }
    }
}

/// Renews the leases of this host's replicated servers while it reaches a majority. On a host that
/// is cut off they expire, so the servers stop before another host takes them over.
pub(crate) struct LeaseTask(pub(crate) Arc<EngineHost>);

impl BackgroundTask for LeaseTask {
    const NAME: &'static str = "vps_leases";

    async fn run_once(&mut self) -> TaskOutcome {
        let has_servers =
            self.0.host.views().compute.servers().any(|vps| vps.place.host == self.0.local_host_id());
        let is_due = has_servers && !self.0.are_all_leases_released().await;
        let renewed = if is_due { self.0.renew_leases().await } else { Ok(()) };
        let next = Next::After(LEASE_RENEWAL_INTERVAL);
        renewed.map_or_else(|problem| TaskOutcome::failed(next, problem.detail), |()| TaskOutcome::ok(next))
    }
}

/// Triggers the leader's timed work: starting scheduled runs, starting a run's next copy, and
/// ending or reassigning the tasks of unreachable hosts.
pub(crate) struct ScheduleTask {
    pub(crate) engines: Arc<EngineHost>,
    /// The state's revision and the monotonic time at which `Report::Due` was last submitted.
    pub(crate) asked: (u64, Duration),
}

impl BackgroundTask for ScheduleTask {
    const NAME: &'static str = "schedules";
    const RUNS_ON: RunsOn = RunsOn::LeaderOnly;
    const PAUSE: Duration = Duration::from_millis(100);

    async fn run_once(&mut self) -> TaskOutcome {
        let (now, second) = (self.engines.host.clocks.now(), Duration::from_secs(1));
        let (revision, may_be_due) = {
            let views = self.engines.host.views();
            (views.compute.revision(), views.compute.may_be_due(now.wall))
        };
        if !may_be_due {
            return TaskOutcome::ok(Next::After(second / 2));
        }
        let next = Next::OnLogOrAfter(second);
        if revision == self.asked.0 && now.monotonic < self.asked.1 + second {
            return TaskOutcome::ok(next);
        }
        self.asked = (revision, now.monotonic);
        self.engines
            .report(Report::Due)
            .await
            .map_or_else(|problem| TaskOutcome::failed(next, problem), |()| TaskOutcome::ok(next))
    }
}
