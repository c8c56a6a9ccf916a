//! The shell of [`projections::failover::plan::watch`]: sends the fence agent its orders, and
//! reports the agent's findings to the log.

use std::sync::Arc;
use std::time::Duration;

use engine_protocol::fencing::{FenceKey, Orders, WatchMode};
use engine_protocol::{EngineRequest, EngineResponse};
use engines::since_boot;
use futures_util::future::join_all;
use log_format::event::ProblemCode;
use log_format::ids::HostId;
use projections::failover::plan::watch::{SUSPECT_AFTER, Watch};
use projections::inventory::{FencingReport, Report};
use tokio::time::timeout;

use super::host::EngineHost;
use crate::runtime::locks::lock;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};

/// The purpose under which the cluster's fence key is encrypted.
const FENCE_KEY_PURPOSE: &str = "fence key";
/// How often the pings are checked, and how often the agent is asked while it watches a server.
const BUSY_INTERVAL: Duration = Duration::from_millis(200);
/// How often the agent is asked while it watches no server, or only servers in the mode `Replace`.
const QUIET_INTERVAL: Duration = Duration::from_secs(2);
/// How long the reports of one round may take. The next round repeats those that are lost.
const REPORT_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) struct WatchTask {
    engines: Arc<EngineHost>,
    watch: Watch,
    key: Option<FenceKey>,
    /// The revision of the state and the overdue hosts for which the last orders were made.
    last_inputs: (u64, Vec<HostId>),
    /// The last orders, when they were sent, and why they failed.
    last_sent: (Orders, Duration, Option<String>),
}

impl BackgroundTask for WatchTask {
    const NAME: &'static str = "vps_fencing";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        if let Some(orders) = self.due_orders() {
            let problem = self.send_orders_and_report(orders.clone()).await.err();
            self.last_sent = (orders, since_boot(), problem);
        }
        let next = Next::After(if self.last_sent.0.networks.is_empty() {
            QUIET_INTERVAL / 2
        } else {
            BUSY_INTERVAL
        });
        self.last_sent.2.clone().map_or_else(
            || BackgroundTaskOutcome::ok(next),
            |problem| BackgroundTaskOutcome::failed(next, problem),
        )
    }
}

impl WatchTask {
    pub(crate) fn new(engines: Arc<EngineHost>) -> Self {
        let watch = Watch::new(engines.local_host_id());
        Self {
            engines,
            watch,
            key: None,
            last_inputs: Default::default(),
            last_sent: Default::default(),
        }
    }

    fn due_orders(&mut self) -> Option<Orders> {
        let unheard = self.engines.hosts_heard_within(SUSPECT_AFTER).1;
        let now = since_boot();
        let compute = &self.engines.host.views().compute;
        compute.inventory().host(self.engines.local_host_id())?;
        let (last_orders, sent_at, _) = &self.last_sent;
        let is_busy = last_orders
            .watched
            .iter()
            .any(|server| server.mode != WatchMode::Replace);
        let is_due = is_busy || *sent_at + QUIET_INTERVAL <= now;
        let inputs = (compute.inventory().revision(), unheard);
        (is_due || inputs != self.last_inputs).then_some(())?;
        let orders = self.watch.orders(compute.failover(), &inputs.1, now);
        self.last_inputs = inputs;
        let is_needed = !orders.networks.is_empty() || !last_orders.networks.is_empty();
        (is_needed && (is_due || orders != *last_orders)).then_some(orders)
    }

    async fn send_orders_and_report(&mut self, orders: Orders) -> Result<(), String> {
        let Some(key) = self.key().await? else {
            return Ok(());
        };
        let findings = match self
            .engines
            .query(EngineRequest::Watch(Orders {
                key,
                ..orders.clone()
            }))
            .await
        {
            Ok(EngineResponse::Findings(findings)) => Ok(findings),
            // Another alert reports an engine service that is down.
            Err(problem) if problem.code != ProblemCode::EnginesUnreachable => Err(problem.detail),
            Ok(_) | Err(_) => Ok(Default::default()),
        };
        let reports = {
            let compute = &self.engines.host.views().compute;
            let no_findings = Default::default();
            self.watch.reports(
                compute.failover(),
                &orders,
                findings.as_ref().unwrap_or(&no_findings),
                since_boot(),
            )
        };
        lock(&self.engines.probe_verdicts).clone_from(self.watch.verdicts());
        if self.engines.host.leader().is_some() {
            let reporting = join_all(
                reports
                    .into_iter()
                    .map(|report| self.engines.submit_report(report)),
            );
            drop(timeout(REPORT_TIMEOUT, reporting).await);
        }
        findings.map(drop)
    }

    /// The cluster's fence key; `None` if it has none yet. The first key that a host proposes is
    /// used.
    async fn key(&mut self) -> Result<Option<FenceKey>, String> {
        let sealed = self
            .engines
            .host
            .views()
            .compute
            .networks()
            .frame_key()
            .cloned();
        let secrets = &self.engines.secrets;
        match sealed {
            _ if self.key.is_some() => {}
            Some(sealed) => {
                let opened = secrets
                    .open(sealed, FENCE_KEY_PURPOSE.to_owned())
                    .await
                    .map_err(|error| error.0)?;
                self.key = Some(FenceKey(
                    opened
                        .try_into()
                        .map_err(|_| "the key for fencing is damaged")?,
                ));
            }
            None if self.engines.host.leader().is_some() => {
                let mut key = FenceKey::default();
                getrandom::fill(&mut key.0).map_err(|error| error.to_string())?;
                let sealed = secrets
                    .seal(key.0.to_vec(), FENCE_KEY_PURPOSE.to_owned())
                    .await
                    .map_err(|error| error.0)?;
                self.engines
                    .submit_report(Report::Fencing(FencingReport::Key(sealed)))
                    .await?;
            }
            None => {}
        }
        Ok(self.key)
    }
}
