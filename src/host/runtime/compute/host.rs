//! Access to this host's engine service (the root process that runs servers) for background
//! tasks, the API and other hosts.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use actuators::fetch::Outside;
use api::ports::{Engines, GuestSession, Secrets, SubmitError};
use bytes::Bytes;
use config::Config;
use consensus::rt::bulk::{BulkClient, RawStream, StreamRequest};
use engine_protocol::session::SessionRequest;
use engine_protocol::{
    ArchiveRequest, EngineRequest, EngineResponse, HealthCheck, HealthCheckResult, HealthProbe,
    PortVisits, Progress, Space, StoredServer, TransferRequest, Usage,
};
use engines::{Client, since_boot, streams};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use log_format::event::{
    HostCapabilities, HostRole, Mac, PoolRef, PortRange, Problem, ProblemCode, Rate, TestCall,
    Transfer,
};
use log_format::ids::{HostId, ServerId, TaskId};
use projections::access::{Caller, HOUSEKEEPING};
use projections::common::Rejection;
use projections::failover::plan::effects::Effect;
use projections::inventory::Report;
use projections::model::{CommandBody, ComputeCommand};
use projections::networks::ProbeVerdict;
use projections::tasks::plan::reconciler::Reconciler;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::sync::{Semaphore, watch};
use tokio::time::timeout;

use super::customer_sessions::CustomerSessions;
use crate::runtime::handle::HostHandle;
use crate::runtime::peer_request::{PeerEngineRequest, PeerRequest};
use crate::runtime::sensing::sensor::SensorState;

/// The first byte of a raw stream that carries a session. A transfer begins with another one.
pub(super) const SESSION_STREAM_BYTE: u8 = b'S';
/// How long an API request waits for live data from a host, such as progress or disk usage.
const LIVE_DATA_TIMEOUT: Duration = Duration::from_secs(4);
/// How long a host may take to probe addresses. Probes wait for its rate limit for ARP.
const PROBE_TIMEOUT: Duration = Duration::from_secs(25);
/// The timeout for a quick request to the engine service, such as a query or a lease renewal.
pub(super) const ENGINE_QUERY_TIMEOUT: Duration = Duration::from_secs(20);
/// How long another host may take to say what its raw stream is for.
const FIRST_BYTE_TIMEOUT: Duration = Duration::from_secs(300);
/// How long a host may take to list the servers stored in a pool.
const STORED_SERVERS_TIMEOUT: Duration = Duration::from_secs(120);
/// The most snapshots that this host receives at once. The sender of a further one tries again.
const MAX_INCOMING_TRANSFERS: usize = 16;

/// This host's client for its engine service. It also transfers snapshots.
pub(crate) struct EngineHost {
    pub(super) host: Arc<HostHandle>,
    pub(super) client: Client,
    pub(super) secrets: Arc<dyn Secrets>,
    /// The settings for outgoing requests, such as those to a repository or a CA. They name the
    /// private networks that may be reached, and the certificates to trust.
    pub(super) outside: Outside,
    lease_seconds: u32,
    pub(super) long_lease_seconds: u32,
    /// When this process began, by the boot clock.
    pub(super) started: Duration,
    /// The sensors, which count the calls of servers. They are set later, since they start after
    /// this client.
    pub(crate) sensors: OnceLock<Arc<SensorState>>,
    /// The ports on which this host listens for its peers, and for console and API.
    pub(super) own_ports: (u16, u16),
    /// The ports of SIP over TCP and TLS that this host's configuration names.
    pub(super) own_sip_ports: Vec<PortRange>,
    /// The port at which this host receives mirrored SIP from other machines.
    pub(super) hep_port: Option<u16>,
    incoming_transfers: Semaphore,
    pub(super) customer_sessions: CustomerSessions,
    /// The progress of the task steps that this host is running, by task id.
    progress: Mutex<BTreeMap<TaskId, Progress>>,
    /// The running updates whose command this process is still permitted to start.
    pub(super) permitted_commands: Mutex<BTreeSet<TaskId>>,
    /// The running updates whose server answered a health check from outside before their command
    /// ran.
    pub(super) reached_before_update: Mutex<BTreeSet<TaskId>>,
    /// Serialises capability queries, so that an old result is never reported after a newer one.
    capability_query_lock: tokio::sync::Mutex<()>,
    /// The networks whose bridge has had an uplink. The lock is held while bridges are reported.
    pub(super) networks_with_uplink: tokio::sync::Mutex<BTreeSet<String>>,
    /// The fence agent's latest verdict on each network's gateway.
    pub(super) probe_verdicts: Mutex<BTreeMap<String, ProbeVerdict>>,
    /// The reconciler, with its effects that have yet to be carried out.
    pub(super) reconciler: Mutex<(Reconciler, Vec<Effect>)>,
    /// Changes whenever the reconciler has received a result.
    pub(super) result_signal: watch::Sender<()>,
}

impl EngineHost {
    pub(crate) fn new(config: &Config, host: Arc<HostHandle>, secrets: Arc<dyn Secrets>) -> Self {
        let sip_ports = [
            &config.network_hints.tcp_ports,
            &config.network_hints.tls_ports,
        ];
        Self {
            own_sip_ports: sip_ports.into_iter().flatten().flatten().copied().collect(),
            reconciler: Mutex::new((
                Reconciler::new(host.identity.host, since_boot()),
                Vec::new(),
            )),
            result_signal: watch::Sender::new(()),
            host,
            client: Client::at(config.engines.clone()),
            secrets,
            outside: config.outside.clone(),
            lease_seconds: config.lease_seconds,
            long_lease_seconds: config.long_lease_seconds,
            started: since_boot(),
            probe_verdicts: Mutex::default(),
            sensors: OnceLock::new(),
            own_ports: (config.cluster.listen.port(), config.console.listen.port()),
            hep_port: config.hep.as_ref().map(|hep| hep.listen.port()),
            incoming_transfers: Semaphore::new(MAX_INCOMING_TRANSFERS),
            customer_sessions: CustomerSessions::default(),
            progress: Mutex::default(),
            reached_before_update: Mutex::default(),
            permitted_commands: Mutex::default(),
            capability_query_lock: tokio::sync::Mutex::default(),
            networks_with_uplink: tokio::sync::Mutex::default(),
        }
    }

    pub(super) fn local_host_id(&self) -> HostId {
        self.host.identity.host
    }

    /// Whether a host is sensor-only, and so may do nothing with servers.
    pub(super) fn is_sensor_only(&self, host: HostId) -> bool {
        self.host
            .views()
            .hosts
            .get(host)
            .is_none_or(|row| row.role == HostRole::SensorOnly)
    }

    pub(super) fn progress(&self) -> MutexGuard<'_, BTreeMap<TaskId, Progress>> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sends a quick request to the engine service, with a timeout.
    pub(super) async fn query(
        &self,
        engine_request: EngineRequest,
    ) -> Result<EngineResponse, Problem> {
        let timeout_problem = || {
            Problem::new(
                ProblemCode::EnginesUnreachable,
                "the engine service does not answer in time",
            )
        };
        timeout(ENGINE_QUERY_TIMEOUT, self.client.execute(engine_request))
            .await
            .unwrap_or_else(|_| Err(timeout_problem()))
    }

    /// Runs a health check on one of this host's servers.
    pub(super) async fn check_health(
        &self,
        server: ServerId,
        probe: Option<HealthProbe>,
    ) -> HealthCheckResult {
        let Some(probe) = probe else {
            return HealthCheckResult::Unknown;
        };
        match self
            .query(EngineRequest::CheckHealth(vec![HealthCheck {
                server,
                probe,
            }]))
            .await
        {
            Ok(EngineResponse::HealthCheckResults(replies)) => replies
                .first()
                .map_or(HealthCheckResult::Unknown, |(_, result)| *result),
            Ok(_) | Err(_) => HealthCheckResult::Unknown,
        }
    }

    pub(super) async fn submit_report(&self, report: Report) -> Result<(), String> {
        let body = CommandBody::compute(ComputeCommand::Report(report));
        match self.host.submit(HOUSEKEEPING, Caller::SYSTEM, body).await {
            Ok(_) => Ok(()),
            Err(SubmitError::Rejected(refusal)) => Err(refusal.detail),
            Err(SubmitError::NoLeader { .. } | SubmitError::Busy | SubmitError::Unknown) => {
                Err("the cluster takes no report now".to_owned())
            }
        }
    }

    /// Queries the engine service's capabilities and reports changes to the log. Returns whether
    /// the service answered.
    pub(super) async fn refresh_capabilities(&self) -> Result<bool, String> {
        let _guard = self.capability_query_lock.lock().await;
        let Ok(EngineResponse::Capabilities(capabilities)) =
            self.query(EngineRequest::Capabilities).await
        else {
            return Ok(false);
        };
        self.report_capabilities(Some(capabilities)).await?;
        self.refresh_capacity().await.map(|()| true)
    }

    /// Reports the host's memory and the free space in its pools, if they differ markedly from the
    /// log's.
    async fn refresh_capacity(&self) -> Result<(), String> {
        let gateways = Vec::from_iter(
            self.host
                .views()
                .compute
                .networks()
                .all()
                .map(|network| network.gateway),
        );
        let Ok(EngineResponse::Capacity(capacity)) =
            self.query(EngineRequest::Capacity(gateways)).await
        else {
            return Ok(());
        };
        let has_changed = self
            .host
            .views()
            .compute
            .inventory()
            .is_capacity_unrecorded(self.local_host_id(), &capacity);
        if has_changed {
            self.submit_report(Report::Capacity(capacity)).await
        } else {
            Ok(())
        }
    }

    pub(super) async fn report_capabilities(
        &self,
        capabilities: Option<HostCapabilities>,
    ) -> Result<(), String> {
        let lease_seconds = self.wanted_lease_seconds();
        if self.host.views().compute.inventory().has_capabilities(
            self.local_host_id(),
            capabilities.as_ref(),
            lease_seconds,
        ) {
            return Ok(());
        }
        // Start the leases first: once this report is in the log, other hosts rely on them.
        if capabilities.is_some()
            && lease_seconds > 0
            && !self
                .host
                .views()
                .compute
                .inventory()
                .has_leases(self.local_host_id())
        {
            let since = since_boot();
            let renewal =
                self.wait_for_reconciler(|reconciler| reconciler.leases.renewal_since(since));
            let renewal = timeout(ENGINE_QUERY_TIMEOUT, renewal)
                .await
                .map_err(|_| "no lease was renewed")?;
            renewal.map_err(|problem| problem.detail)?;
        }
        self.submit_report(Report::Capabilities {
            capabilities,
            lease_seconds,
        })
        .await
    }

    /// The lease duration in seconds: the configured one, or 0 (no leases) with two voters or
    /// fewer. There, the failure of another host ends the majority, which must not stop this host's
    /// servers.
    pub(super) fn wanted_lease_seconds(&self) -> u32 {
        let has_few_voters = self
            .host
            .overview()
            .as_ref()
            .is_some_and(|overview| overview.voters.len() <= 2);
        if has_few_voters {
            0
        } else {
            self.lease_seconds
        }
    }

    /// The client for the heavy steps of a task.
    pub(super) fn client_with_priority_of(&self, task: TaskId) -> Client {
        self.client
            .with_priority(projections::tasks::plan::transfers::priority_of(
                self.host.views().compute.tasks(),
                task,
            ))
    }

    pub(super) async fn send_snapshot(
        &self,
        transfer: &TransferRequest,
    ) -> Result<Transfer, Problem> {
        let report_progress = |progress| {
            self.progress().insert(transfer.task, progress);
        };
        let client = self.client_with_priority_of(transfer.task);
        let sent = if transfer.to_host == self.local_host_id() {
            streams::copy(&client, transfer, report_progress).await
        } else {
            streams::ship(
                &client,
                || self.open_stream_to(transfer.to_host),
                transfer,
                report_progress,
            )
            .await
        };
        // The engine service knows only host ids, so add the target's name to the error.
        sent.map_err(|problem| match problem.detail.strip_prefix("the target") {
            Some(rest) => Problem::new(
                problem.code,
                format!("target {}{rest}", self.host_name(transfer.to_host)),
            ),
            None => problem,
        })
    }

    /// Serves a raw stream of another host: a session, or the transfer of a snapshot.
    pub(crate) async fn serve_stream(self: Arc<Self>, from: HostId, request: StreamRequest) {
        let Ok(mut stream) = request.accept().await.map(BufReader::new) else {
            return;
        };
        let Ok(Ok(start)) = timeout(FIRST_BYTE_TIMEOUT, stream.fill_buf()).await else {
            return;
        };
        if start.first() == Some(&SESSION_STREAM_BYTE) {
            if let Err(error) = self.serve_session(from, stream).await {
                tracing::debug!(%from, %error, "a session of another host was cut");
            }
        } else if let Ok(_permit) = self.incoming_transfers.try_acquire() {
            self.receive_snapshot(from, stream).await;
        } else {
            tracing::info!(%from, "refused a transfer, since {MAX_INCOMING_TRANSFERS} are at work");
        }
    }

    /// Receives a snapshot from another host, but only if a running task in the log expects exactly
    /// this transfer.
    async fn receive_snapshot(&self, from: HostId, stream: BufReader<RawStream>) {
        let engines = self;
        let host = &self.host;
        let admit = |offered: &TransferRequest| {
            let offered = offered.clone();
            async move {
                let unconfirmed = || {
                    Problem::new(
                        ProblemCode::TargetUnreachable,
                        "the target hears no majority",
                    )
                };
                host.catch_up_with_leader().await.ok_or_else(unconfirmed)?;
                // Report lost snapshots first, or the new recovery point could displace the only
                // intact one.
                engines
                    .report_lost_snapshots(offered.epoch_token.server)
                    .await?;
                let views = host.views();
                let expected = projections::tasks::plan::transfers::expected_transfer(
                    views.compute.tasks(),
                    from,
                    offered.task,
                    offered.epoch_token.server,
                );
                // Ignore the expected base snapshot: it changes if recovery points were removed
                // meanwhile.
                let expected = expected.map(|expected| TransferRequest {
                    expected_base: offered.expected_base,
                    ..expected
                });
                let priority = projections::tasks::plan::transfers::priority_of(
                    views.compute.tasks(),
                    offered.task,
                );
                let is_expected =
                    offered.to_host == host.identity.host && expected == Some(offered);
                let refused = || {
                    Problem::new(
                        ProblemCode::Fenced,
                        "the target's log has no such transfer any more",
                    )
                };
                is_expected.then_some(priority).ok_or_else(refused)
            }
        };
        if let Err(problem) = streams::receive(&self.client, stream, admit).await {
            tracing::info!(%from, %problem, "a transfer to this host ended early");
        }
    }

    pub(super) fn host_name(&self, host: HostId) -> String {
        self.host
            .views()
            .hosts
            .get(host)
            .map_or_else(|| host.to_string(), |row| row.name.visible())
    }

    fn unreachable_problem(&self, host: HostId, error: &anyhow::Error) -> Problem {
        let name = self.host_name(host);
        Problem::new(
            ProblemCode::TargetUnreachable,
            format!("target {name} unreachable: {}", error.root_cause()),
        )
    }

    async fn connect(&self, host: HostId) -> anyhow::Result<BulkClient> {
        let address = self
            .host
            .address_of(host)
            .ok_or_else(|| anyhow::anyhow!("it is no member"))?;
        self.host.connect(host, address).await
    }

    pub(super) async fn open_stream_to(&self, host: HostId) -> Result<RawStream, Problem> {
        let opening = async { anyhow::Ok(self.connect(host).await?.into_stream().await?) };
        opening
            .await
            .map_err(|error| self.unreachable_problem(host, &error))
    }

    /// Answers another host's request about engines.
    pub(crate) async fn answer_peer_request(
        &self,
        from: HostId,
        request: PeerEngineRequest,
    ) -> Result<Bytes, String> {
        let is_denied_to_sensors = matches!(
            request,
            PeerEngineRequest::Measure(_)
                | PeerEngineRequest::StoredServers(_)
                | PeerEngineRequest::TestCall(_)
                | PeerEngineRequest::ForeignMachines(..)
        );
        if is_denied_to_sensors && self.is_sensor_only(from) {
            return Err(Rejection::SensorOnly { host: from }.to_string());
        }
        self.handle_request(from, request).await
    }

    async fn handle_request(
        &self,
        from: HostId,
        request: PeerEngineRequest,
    ) -> Result<Bytes, String> {
        let json = match request {
            PeerEngineRequest::Progress => {
                serde_json::to_vec(&Vec::from_iter(self.progress().clone()))
            }
            PeerEngineRequest::Space => serde_json::to_vec(
                &self
                    .query(EngineRequest::Space)
                    .await
                    .map_err(|problem| problem.detail)?,
            ),
            PeerEngineRequest::Usage(server) => serde_json::to_vec(
                &self
                    .query(EngineRequest::Inspect(server))
                    .await
                    .map_err(|problem| problem.detail)?,
            ),
            PeerEngineRequest::Visits(server) => serde_json::to_vec(
                &self
                    .query(EngineRequest::Visits(server))
                    .await
                    .map_err(|problem| problem.detail)?,
            ),
            PeerEngineRequest::TestCall(server) => {
                // Catch up with the log: the requesting host may have just changed the account.
                self.host.catch_up_with_leader().await;
                serde_json::to_vec(&self.call_echo(server).await)
            }
            PeerEngineRequest::Capabilities => {
                serde_json::to_vec(&self.refresh_capabilities().await?)
            }
            PeerEngineRequest::Bridges => {
                // Catch up with the log: the requesting host may have just added a network.
                self.host.catch_up_with_leader().await;
                serde_json::to_vec(&self.report_bridge_states().await?)
            }
            PeerEngineRequest::StoredServers(pool) => serde_json::to_vec(
                &self
                    .client
                    .execute(EngineRequest::Archive(ArchiveRequest::StoredServers(pool)))
                    .await,
            ),
            PeerEngineRequest::Promise(seconds, servers) => serde_json::to_vec(
                &self.reconcile(|reconciler, at, _| reconciler.promise(at, from, seconds, servers)),
            ),
            PeerEngineRequest::Borrowed => serde_json::to_vec(&self.borrowed_servers().await),
            PeerEngineRequest::ForeignMachines(network, addresses) => {
                let found = self.foreign_machines_in(&network, addresses).await;
                serde_json::to_vec(&found.map_err(|problem| problem.detail)?)
            }
            PeerEngineRequest::Measure(to) => {
                let measuring = async { streams::measure(self.open_stream_to(to).await?).await };
                serde_json::to_vec(&measuring.await.map_err(|problem| problem.detail)?)
            }
        };
        json.map(Bytes::from).map_err(|error| error.to_string())
    }

    pub(super) async fn request_from_host<T: DeserializeOwned>(
        &self,
        host: HostId,
        peer_request: PeerEngineRequest,
    ) -> Result<T, String> {
        let answer = if host == self.local_host_id() {
            self.handle_request(host, peer_request).await?
        } else {
            let exchange = async {
                let mut client = self.connect(host).await?;
                PeerRequest::Engines(peer_request).send(&mut client).await
            };
            exchange.await.map_err(|error| format!("{error:#}"))?
        };
        serde_json::from_slice(&answer).map_err(|error| error.to_string())
    }

    pub(super) async fn stored_servers_of(
        &self,
        pool_ref: PoolRef,
    ) -> Result<Vec<StoredServer>, Problem> {
        let request = self.request_from_host(
            pool_ref.host,
            PeerEngineRequest::StoredServers(pool_ref.pool),
        );
        let answer = timeout(STORED_SERVERS_TIMEOUT, request)
            .await
            .unwrap_or_else(|_| Err("it does not answer in time".to_owned()));
        let unreachable_problem = |why| {
            Problem::new(
                ProblemCode::TargetUnreachable,
                format!("host {}: {why}", self.host_name(pool_ref.host)),
            )
        };
        let answer: Result<EngineResponse, Problem> = answer.map_err(unreachable_problem)?;
        Ok(
            if let EngineResponse::StoredServers(stored_servers) = answer? {
                stored_servers
            } else {
                Vec::new()
            },
        )
    }

    async fn fetch_live_data<T: DeserializeOwned>(
        &self,
        host: HostId,
        request: PeerEngineRequest,
    ) -> Option<T> {
        timeout(LIVE_DATA_TIMEOUT, self.request_from_host(host, request))
            .await
            .ok()?
            .ok()
    }
}

impl Engines for EngineHost {
    fn open_session(
        &self,
        host: HostId,
        request: SessionRequest,
        is_provider: bool,
    ) -> BoxFuture<'_, Result<GuestSession, Problem>> {
        self.open_session_for(host, request, is_provider).boxed()
    }

    fn progress(&self, host: HostId) -> BoxFuture<'_, Vec<(TaskId, Progress)>> {
        self.fetch_live_data(host, PeerEngineRequest::Progress)
            .map(Option::unwrap_or_default)
            .boxed()
    }

    fn space(&self, host: HostId) -> BoxFuture<'_, Vec<Space>> {
        let answer = self.fetch_live_data(host, PeerEngineRequest::Space);
        answer
            .map(|answer| {
                if let Some(EngineResponse::Space(space)) = answer {
                    space
                } else {
                    Vec::new()
                }
            })
            .boxed()
    }

    fn usage(&self, host: HostId, server: ServerId) -> BoxFuture<'_, Option<Usage>> {
        let answer = self.fetch_live_data(host, PeerEngineRequest::Usage(server));
        answer
            .map(|answer| {
                if let Some(EngineResponse::Usage(usage)) = answer {
                    Some(usage)
                } else {
                    None
                }
            })
            .boxed()
    }

    fn port_visits(&self, host: HostId, server: ServerId) -> BoxFuture<'_, Option<PortVisits>> {
        let answer = self.fetch_live_data(host, PeerEngineRequest::Visits(server));
        answer
            .map(|answer| {
                if let Some(EngineResponse::Visits(visits)) = answer {
                    visits
                } else {
                    None
                }
            })
            .boxed()
    }

    fn test_call(
        &self,
        host: HostId,
        server: ServerId,
    ) -> BoxFuture<'_, Result<TestCall, Problem>> {
        let unreachable_error = move |why| {
            Err(Problem::new(
                ProblemCode::TargetUnreachable,
                format!("host {}: {why}", self.host_name(host)),
            ))
        };
        let answer = self.request_from_host(host, PeerEngineRequest::TestCall(server));
        answer
            .map(move |answer| answer.unwrap_or_else(unreachable_error))
            .boxed()
    }

    fn refresh(&self, host: HostId) -> BoxFuture<'_, ()> {
        self.request_from_host::<bool>(host, PeerEngineRequest::Capabilities)
            .map(drop)
            .boxed()
    }

    fn report_bridges(&self, host: HostId) -> BoxFuture<'_, ()> {
        self.fetch_live_data::<()>(host, PeerEngineRequest::Bridges)
            .map(drop)
            .boxed()
    }

    fn find_foreign_machines(
        &self,
        host: HostId,
        network: String,
        addresses: Vec<IpAddr>,
    ) -> BoxFuture<'_, Option<Vec<(IpAddr, Mac)>>> {
        let request =
            self.request_from_host(host, PeerEngineRequest::ForeignMachines(network, addresses));
        async move { timeout(PROBE_TIMEOUT, request).await.ok()?.ok() }.boxed()
    }

    fn measure(&self, from: HostId, to: HostId) -> BoxFuture<'_, Result<Rate, String>> {
        self.request_from_host(from, PeerEngineRequest::Measure(to))
            .boxed()
    }
}
