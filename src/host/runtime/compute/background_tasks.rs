//! The small background tasks for servers: they report the host's capabilities and the
//! state of its leases, and advance schedules.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use api::ports::RunsOn;
use engine_protocol::EngineRequest;
use engines::{Client, since_boot};
use log_format::event::ProblemCode;
use projections::inventory::Report;
use tokio::time::{sleep, timeout};

use super::host::{ENGINE_QUERY_TIMEOUT, EngineHost};
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};

/// How often the engine service is asked for its capabilities.
const CAPABILITY_QUERY_INTERVAL: Duration = Duration::from_secs(10);
/// How often the capability query is retried while the engine service does not answer.
const CAPABILITY_RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// How many capability queries in a row may fail before the log records the engine service as down.
/// A quick restart of the service is thus not recorded.
const MAX_FAILED_CAPABILITY_QUERIES: u32 = 5;
/// How often the task's status is updated with the result of the last lease renewal.
const LEASE_POLL_INTERVAL: Duration = Duration::from_secs(2);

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
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        let answer = runtime.block_on(async {
            timeout(ENGINE_QUERY_TIMEOUT, client.execute(EngineRequest::Observe)).await
        });
        if matches!(answer, Ok(Ok(_))) {
            return Ok(None);
        }
        Ok(Some(engines::spawn_child(
            &std::env::current_exe()?,
            &client,
            0,
        )?))
    };
    let service =
        start().inspect_err(|error| tracing::warn!("cannot start the engine service: {error:#}"));
    Some(async move {
        if let Ok(Some(mut service)) = service {
            std::thread::spawn(move || service.wait());
        }
        loop {
            drop(client.execute(EngineRequest::Observe).await);
            sleep(CAPABILITY_QUERY_INTERVAL / 2).await;
        }
    })
}

/// Records the capabilities of this host's engine service in the log. A host that never had an
/// engine service records nothing.
pub(crate) struct CapabilityReportTask {
    pub(crate) engines: Arc<EngineHost>,
    pub(crate) failed_queries: u32,
}

impl BackgroundTask for CapabilityReportTask {
    const NAME: &'static str = "engine_survey";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let query_start = since_boot();
        let mut refresh_result = self.engines.refresh_capabilities().await;
        let was_slow = query_start + ENGINE_QUERY_TIMEOUT <= since_boot();
        self.failed_queries = if refresh_result == Ok(false) {
            self.failed_queries.saturating_add(1)
        } else {
            0
        };
        // A service that still renews leases is only slow. A frozen service makes each query time
        // out, so counting failed queries alone would take minutes.
        let is_down = match self
            .engines
            .reconcile(|reconciler, _, _| reconciler.leases.last_outcome().cloned())
        {
            Some(Ok(())) => false,
            Some(Err(problem)) if problem.code == ProblemCode::EnginesUnreachable && was_slow => {
                self.failed_queries > 0
            }
            Some(Err(_)) | None => self.failed_queries >= MAX_FAILED_CAPABILITY_QUERIES,
        };
        if is_down
            && self
                .engines
                .host
                .views()
                .compute
                .inventory()
                .host(self.engines.local_host_id())
                .is_some()
        {
            let reported = self.engines.report_capabilities(None).await;
            refresh_result = reported.and(Err("the engine service does not answer".to_owned()));
        }
        match refresh_result {
            Ok(has_answered) => BackgroundTaskOutcome::ok(Next::After(if has_answered {
                CAPABILITY_QUERY_INTERVAL
            } else {
                CAPABILITY_RETRY_INTERVAL
            })),
            Err(problem) => {
                BackgroundTaskOutcome::failed(Next::After(CAPABILITY_RETRY_INTERVAL), problem)
            }
        }
    }
}

/// Shows among the background tasks whether the reconciler can renew the leases of this host's
/// servers.
pub(crate) struct LeaseTask(pub(crate) Arc<EngineHost>);

impl BackgroundTask for LeaseTask {
    const NAME: &'static str = "vps_leases";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let local_host = self.0.local_host_id();
        let problem = self.0.reconcile(|reconciler, context, _| {
            let has_servers = context
                .failover
                .inventory()
                .servers()
                .any(|server| server.place.host == local_host);
            if !has_servers {
                return None;
            }
            reconciler.leases.last_outcome()?.clone().err()
        });
        let next = Next::After(LEASE_POLL_INTERVAL);
        problem.map_or_else(
            || BackgroundTaskOutcome::ok(next),
            |problem| BackgroundTaskOutcome::failed(next, problem.detail),
        )
    }
}

/// Triggers the leader's timed work: starting scheduled runs, a run's next copy or a drain's
/// next move, and ending or reassigning the tasks of unreachable hosts.
pub(crate) struct ScheduleTask {
    pub(crate) engines: Arc<EngineHost>,
    /// The state's revision and the monotonic time at which `Report::Due` was last submitted.
    pub(crate) last_due_report: (u64, Duration),
    /// The state's revision and the monotonic time of the last poll of the schedules and tasks.
    pub(crate) last_poll: (u64, Duration),
}

impl BackgroundTask for ScheduleTask {
    const NAME: &'static str = "schedules";
    const RUNS_ON: RunsOn = RunsOn::LeaderOnly;
    const PAUSE: Duration = Duration::from_millis(5);

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let now = self.engines.host.clocks.now();
        let second = Duration::from_secs(1);
        let (revision, may_be_due) = {
            let compute = &self.engines.host.views().compute;
            // Most entries of the log are about attacks, and need no poll.
            if compute.inventory().revision() == self.last_poll.0
                && now.monotonic < self.last_poll.1 + second / 2
            {
                return BackgroundTaskOutcome::ok(Next::OnLogOrAfter(second / 2));
            }
            (
                compute.inventory().revision(),
                compute.tasks().may_be_due(now.wall),
            )
        };
        self.last_poll = (revision, now.monotonic);
        if !may_be_due {
            return BackgroundTaskOutcome::ok(Next::OnLogOrAfter(second / 2));
        }
        let next = Next::OnLogOrAfter(second);
        if revision == self.last_due_report.0 && now.monotonic < self.last_due_report.1 + second {
            return BackgroundTaskOutcome::ok(next);
        }
        self.last_due_report = (revision, now.monotonic);
        self.engines.submit_report(Report::Due).await.map_or_else(
            |problem| BackgroundTaskOutcome::failed(next, problem),
            |()| BackgroundTaskOutcome::ok(next),
        )
    }
}
