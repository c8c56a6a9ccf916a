//! Implements the API's ports. Commands go to the driver. Answers come from the read models, the
//! cluster's overview and the log.

use std::net::IpAddr;
use std::sync::{Arc, PoisonError, RwLockReadGuard};
use std::time::Duration;

use api::ports::{
    Accepted, BackgroundTaskView, Backtested, ClusterView, EntriesFound, EntryQuery, ExemptNetwork,
    FeedListing, GeoDatabase, GeoSource, IndexOrTime, LicenseFetchError, MachineView,
    MonitoringCounters, OnSuspiciousDatabase, Past, PastError, ProcessView, ProjectionView, Reads,
    RebuildEnd, RebuildView, StateHash, Submit, SubmitError, Tail, TestStep,
};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use log_format::event::Country;
use log_format::ids::{CommandId, HostId, LogIndex};
use log_format::time::Timestamp;
use node::Input;
use node::wire::TestRequest;
use projections::access::Caller;
use projections::cluster::host_status::ProtectionTest;
use projections::common::{Refusal, RefusalText};
use projections::model::backtest::Backtest;
use projections::model::projection::Progress;
use projections::model::{CommandBody, ReadModels};
use projections::protection::PanicOpened;
use tokio::sync::watch;

use super::background_tasks::geoip::DatabaseValidator;
use super::compute::host::EngineHost;
use super::handle::HostHandle;
use super::health::reports::HealthReports;
use super::license_server::LicenseServer;
use super::machine::{Machine, Survey};
use super::notify::notifier::Notifier;
use super::peers::bulk;
use super::peers::enrolment::EnrolmentService;
use super::resource_metrics::reports::MetricsReports;
use super::secrets::vault::Vault;
use super::selftest::SelfTest;
use super::state::{CheckpointStatus, EndedRebuild, naming};
use super::storage::checkpoints;
use super::storage::history::HistoryCache;
use super::storage::log_search::LogSearch;
use super::workers::Workers;
use crate::exemptions::exemption_of;

/// How long the driver may take to hash the state.
const DRIVER_ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// The host's side of the API.
pub(crate) struct ApiBackend {
    pub(crate) host: Arc<HostHandle>,
    pub(crate) checkpoints: checkpoints::CheckpointHandle,
    pub(crate) enrolment: Arc<EnrolmentService>,
    pub(crate) geo: DatabaseValidator,
    pub(crate) license_server: LicenseServer,
    /// Rebuilds earlier states from the log.
    pub(crate) past: HistoryCache,
    /// Searches the log, and replays entries with other settings.
    pub(crate) log_search: LogSearch,
    pub(crate) selftest: Arc<SelfTest>,
    pub(crate) machine: Machine,
    pub(crate) survey: Arc<Survey>,
    pub(crate) workers: Arc<Workers>,
    pub(crate) vault: Vault,
    pub(crate) notifier: Arc<Notifier>,
    pub(crate) engines: Arc<EngineHost>,
    pub(crate) health: Arc<HealthReports>,
    pub(crate) metrics: Arc<MetricsReports>,
}

impl Submit for ApiBackend {
    fn submit(
        &self,
        id: CommandId,
        caller: Caller,
        body: CommandBody,
    ) -> BoxFuture<'_, Result<Accepted, SubmitError>> {
        self.host.submit(id, caller, body).boxed()
    }

    fn prepare_geo_database(
        &self,
        source: GeoSource,
        on_suspicious: OnSuspiciousDatabase,
    ) -> BoxFuture<'_, Result<GeoDatabase, Refusal>> {
        self.geo.prepare(source, on_suspicious).boxed()
    }

    fn fetch_license(&self, key: String) -> BoxFuture<'_, Result<Vec<u8>, LicenseFetchError>> {
        self.license_server.fetch(&self.host, key).boxed()
    }

    fn test_protection(
        &self,
        host: HostId,
        step: TestStep,
    ) -> BoxFuture<'_, Result<ProtectionTest, Refusal>> {
        async move {
            match (host == self.host.identity.host, step) {
                (true, TestStep::Start) => self.selftest.start(),
                (true, TestStep::Show) => Ok(self.selftest.current_report()),
                (false, TestStep::Start) => {
                    self.selftest
                        .request_from_host(host, &TestRequest::Start)
                        .await
                }
                (false, TestStep::Show) => {
                    self.selftest
                        .request_from_host(host, &TestRequest::Show)
                        .await
                }
            }
        }
        .boxed()
    }

    fn rebuild(&self) -> u64 {
        self.checkpoints.rebuild(&self.host.state)
    }

    fn rotate_authority(&self, caller: Caller) -> BoxFuture<'_, Result<[u8; 32], SubmitError>> {
        async move {
            let leader = self
                .host
                .leader()
                .ok_or(SubmitError::NoLeader { hint: None })?;
            let refused = |detail| {
                let code = "authority_not_rotated".to_owned();
                // The protocol of joining, which carries this refusal, has a text alone.
                SubmitError::Rejected(Refusal::new(code, RefusalText::from_plain_text(detail)))
            };
            if leader == self.host.identity.host {
                return self.enrolment.rotate(caller).await.map_err(refused);
            }
            let address = self.host.address_of(leader).ok_or(SubmitError::Busy)?;
            let result = bulk::request_new_authority(&self.host, leader, address, &caller).await;
            result.map_err(|error| refused(format!("{error:#}")))
        }
        .boxed()
    }
}

impl Reads for ApiBackend {
    fn views(&self) -> RwLockReadGuard<'_, ReadModels> {
        self.host.views()
    }

    fn past(&self, at: IndexOrTime) -> BoxFuture<'_, Result<Past, PastError>> {
        self.past.find(at).boxed()
    }

    fn entries(&self, query: EntryQuery) -> BoxFuture<'_, Result<EntriesFound, PastError>> {
        self.log_search.find(query).boxed()
    }

    fn backtest(
        &self,
        tests: [Backtest; 2],
        since: IndexOrTime,
    ) -> BoxFuture<'_, Result<Backtested, PastError>> {
        self.log_search.backtest(tests, since).boxed()
    }

    fn has_registered(&self, address: IpAddr) -> bool {
        self.host
            .state
            .registered
            .has(projections::common::canonical(address), self.now())
    }

    fn listening_port(
        &self,
        protocol: log_format::event::Protocol,
        ports: log_format::event::PortRange,
    ) -> Option<u16> {
        engines::listening_ports(protocol)
            .into_iter()
            .find(|port| ports.contains(*port))
    }

    fn is_own_address(&self, address: IpAddr) -> bool {
        address.is_loopback() || actuators::fetch::is_own(address)
    }

    fn cluster(&self) -> ClusterView {
        self.host.cluster()
    }

    fn exemption_of(&self, address: IpAddr) -> Option<ExemptNetwork> {
        let exempt = self
            .host
            .state
            .exempt_networks
            .read()
            .unwrap_or_else(PoisonError::into_inner);
        let (network, reason) = exemption_of(&exempt, projections::common::canonical(address))?;
        Some(ExemptNetwork {
            network,
            by: reason.clone(),
        })
    }

    fn panic_opened(&self) -> Option<PanicOpened> {
        self.host.active_panic_open()
    }

    fn feeds_listing(&self, address: IpAddr) -> Vec<FeedListing> {
        naming(
            &self
                .host
                .state
                .feeds
                .read()
                .unwrap_or_else(PoisonError::into_inner),
            address,
        )
    }

    fn country_of(&self, address: IpAddr) -> Option<Country> {
        self.geo.geo.country_of(address)
    }

    fn subscribe(&self) -> watch::Receiver<LogIndex> {
        self.host.state.applied.subscribe()
    }

    fn events_after(&self, after: LogIndex, max: usize) -> Tail {
        self.host.events_after(after, max)
    }

    fn state_hash(&self) -> BoxFuture<'_, Option<StateHash>> {
        async move {
            let (ticket, hash) = self.host.state.expect_hash();
            if self.host.inbox.offer(Input::StateHash { ticket }).is_err() {
                self.host.state.cancel_ticket(ticket);
                return None;
            }
            let (index, hash) = tokio::time::timeout(DRIVER_ANSWER_TIMEOUT, hash)
                .await
                .ok()?
                .ok()?;
            Some(StateHash { index, hash })
        }
        .boxed()
    }

    fn projections(&self) -> BoxFuture<'_, Option<Vec<ProjectionView>>> {
        async move {
            let (ticket, progress) = self.host.state.expect_progress();
            if self.host.inbox.offer(Input::Progress { ticket }).is_err() {
                self.host.state.cancel_ticket(ticket);
                return None;
            }
            let progress = tokio::time::timeout(DRIVER_ANSWER_TIMEOUT, progress)
                .await
                .ok()?
                .ok()?;
            let cluster = self.cluster();
            let lag = cluster.commit.get().saturating_sub(cluster.applied.get());
            let status = self
                .host
                .state
                .checkpoint_status
                .lock()
                .unwrap_or_else(PoisonError::into_inner);
            let view = |progress| projection_view(progress, status.saved, lag, &status);
            Some(progress.into_iter().map(view).collect())
        }
        .boxed()
    }

    fn diverged(&self) -> Vec<String> {
        let status = self
            .host
            .state
            .checkpoint_status
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        status.diverged.keys().cloned().collect()
    }

    fn confirm(&self) -> BoxFuture<'_, Option<LogIndex>> {
        self.host.catch_up_with_leader().boxed()
    }

    fn monitoring_counters(&self) -> MonitoringCounters {
        self.host
            .state
            .monitoring_counters
            .read(self.host.clocks.now())
    }

    fn background_tasks(&self) -> Vec<BackgroundTaskView> {
        let background_tasks = self
            .host
            .state
            .background_tasks
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        background_tasks.values().cloned().collect()
    }

    fn processes(&self) -> Vec<ProcessView> {
        self.workers.processes()
    }

    fn machine(&self) -> BoxFuture<'_, MachineView> {
        let machine = self.machine.clone();
        let sip_ports = self.views().settings.current().sip_ports.clone();
        let survey = Arc::clone(&self.survey);
        async move {
            let inspect = move || machine.inspect(&sip_ports, |sockets| survey.programs(&sockets));
            let inspected = tokio::task::spawn_blocking(inspect).await;
            inspected.unwrap_or_default()
        }
        .boxed()
    }

    fn now(&self) -> Timestamp {
        self.host.clocks.now().wall
    }
}

fn projection_view(
    progress: Progress,
    saved: LogIndex,
    lag: u64,
    status: &CheckpointStatus,
) -> ProjectionView {
    let name = progress.to_string();
    ProjectionView {
        progress,
        lag,
        checkpoint: (saved != LogIndex::default()).then_some(saved),
        rebuild: status.rebuild.map(|folded| RebuildView {
            number: status.rebuilds,
            folded,
        }),
        last_rebuild: status
            .last
            .as_ref()
            .map(|ended| (ended.number, rebuild_end(ended, &name))),
        diverged_at: status.diverged.get(&name).copied(),
    }
}

fn rebuild_end(
    EndedRebuild {
        number: _,
        index,
        differed,
        failure,
    }: &EndedRebuild,
    name: &str,
) -> RebuildEnd {
    match (
        failure.is_empty(),
        differed.iter().any(|other| other == name),
    ) {
        (false, _) => RebuildEnd::Failed {
            detail: failure.clone(),
        },
        (true, true) => RebuildEnd::Differed { index: *index },
        (true, false) => RebuildEnd::Equal { index: *index },
    }
}
