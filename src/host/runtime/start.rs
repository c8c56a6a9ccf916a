//! Starts a host's services in this order: log and read models, sockets, the kernel's firewall,
//! peers, the API, and last the sensors, since an attack can only be stopped once the firewall
//! runs.

use std::collections::BTreeSet;
use std::net::{IpAddr, TcpListener, UdpSocket};
use std::sync::{Arc, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use actuators::fetch::Fetcher;
use actuators::firewall::Layout;
use actuators::geo::Geo;
use actuators::system::{StopSignals, kernel_release, random};
use anyhow::Context;
use api::HttpServer;
use config::secret_files::SecretFiles;
use config::{Config, HostConfig};
use consensus::rt::transport::{Instance, PeerMessage, Services, Transport, TransportConfig};
use consensus::rt::writer::Writer;
use log_format::disk::StdDisk;
use log_format::ids::LogIndex;
use log_format::wal::Wal;
use node::HaltReason;
use tokio::runtime::Runtime;
use tokio::sync::watch;

use super::api_backend::ApiBackend;
use super::background_tasks::addresses::AddressReporter;
use super::background_tasks::alerts::AlertTask;
use super::background_tasks::country_blocks::CountryBlocks;
use super::background_tasks::earlier_choices::EarlierChoices;
use super::background_tasks::feed_downloads::FeedDownloadTask;
use super::background_tasks::feeds::FeedTask;
use super::background_tasks::geoip::{DatabaseValidator, GeoIpTask};
use super::background_tasks::host_status::StatusReporter;
use super::background_tasks::log_maintenance::LogMaintenance;
use super::background_tasks::members::MemberList;
use super::background_tasks::sensor_policy::SensorPolicy;
use super::background_tasks::sign_ins::SignInTask;
use super::background_tasks::support::SupportNotes;
use super::background_tasks::syslog::Syslog;
use super::background_tasks::time_zone::DefaultTimeZone;
use super::background_tasks::url_sealing::UrlSealingTask;
use super::background_tasks::versions::VersionReporter;
use super::clocks::Clocks;
use super::compute::alone::AloneTask;
use super::compute::background_tasks::{CapabilityReportTask, LeaseTask, ScheduleTask};
use super::compute::bridges::BridgeTask;
use super::compute::certificates::console::ConsoleCertificateTask;
use super::compute::certificates::guests::GuestCertificateTask;
use super::compute::certificates::orders::CertificateOrderTask;
use super::compute::certificates::revocations::RevocationTask;
use super::compute::certificates::windows::RenewalWindowTask;
use super::compute::host::EngineHost;
use super::compute::isolation::IsolationTask;
use super::compute::manifests::ManifestTask;
use super::compute::points::{LostSnapshotCheckTask, SnapshotSizeTask};
use super::compute::reconciler::ReconcilerTask;
use super::compute::routing::RoutingTask;
use super::compute::sip_reports::SipReportTask;
use super::compute::sites::{SiteHandler, SiteTask};
use super::compute::state_backup::StateBackupTask;
use super::compute::test_calls::TestCallTask;
use super::compute::watch::WatchTask;
use super::driver::{self, OutputSinks};
use super::firewall::commands::FirewallHandle;
use super::firewall::enforced::BlockFeed;
use super::firewall::exemptions::Exemptions;
use super::firewall::layout::layout;
use super::firewall::status::FirewallStatus;
use super::firewall::warnings::{WarningReceiver, Warnings};
use super::firewall::worker;
use super::handle::HostHandle;
use super::health::alerts::AlertListTask;
use super::health::call_task::CallTask;
use super::health::conflicts::ConflictTask;
use super::health::handover::background_task::HandoverTask;
use super::health::monitor::ServiceMonitor;
use super::health::reports::HealthReports;
use super::identity::{Addresses, CertificateFiles};
use super::inbox::Inbox;
use super::license_server::LicenseServer;
use super::listeners::Listeners;
use super::machine::{Machine, Survey};
use super::notify::background_tasks::{MailTask, WebhookTask};
use super::notify::direct::DirectAlertTask;
use super::notify::notifier::Notifier;
use super::peers::authority::KeyFile;
use super::peers::bulk;
use super::peers::ca_key::CaKeyTask;
use super::peers::certificates::{CertificateTask, POLL_INTERVAL_URGENT};
use super::peers::enrolment::EnrolmentService;
use super::peers::file_sync::FileSyncTask;
use super::peers::paths::PathTracker;
use super::peers::temporary_signer::{EnrolmentHandler, TemporarySigner};
use super::priority_spawner::PrioritySpawner;
use super::resource_metrics::reports::MetricsReports;
use super::resource_metrics::sampler::SamplerTask;
use super::resource_metrics::usage::UsageTask;
use super::restore::RestoredHost;
use super::runner::{self, BackgroundTask};
use super::secrets::maintenance::SecretKeyTask;
use super::secrets::vault::Vault;
use super::selftest::{DailySelfTest, SelfTest};
use super::sensing::partners::Partners;
use super::sensing::{relay, sensor};
use super::state::SharedState;
use super::storage::log_search::LogSearch;
use super::storage::{chapters, checkpoints, disk_space, history, spool};
use super::workers::Workers;
use super::{api_server, twin};
use crate::exemptions::networks;
use crate::runtime::sensing::policy::{SensorServers, connection_ports, policy_of};
use crate::shared_files::SharedFiles;

/// How long the sensors' start waits for the kernel to enforce the log's blocks. That is ten times
/// what a million blocks take.
const KERNEL_TIMEOUT: Duration = Duration::from_secs(60);

/// A running host.
pub(crate) struct Host {
    pub(crate) handle: Arc<HostHandle>,
    pub(crate) driver: JoinHandle<Result<(), HaltReason>>,
    pub(crate) firewall: JoinHandle<()>,
    pub(crate) firewall_handle: FirewallHandle,
    pub(crate) sensors: Arc<sensor::SensorState>,
    pub(crate) transport: Transport,
    pub(crate) http_server: HttpServer,
    /// Stops the API's HTTP server when it turns true.
    pub(crate) stop: watch::Sender<bool>,
    pub(crate) signals: StopSignals,
    pub(crate) exemptions: Exemptions,
    pub(crate) engines: Arc<EngineHost>,
}

impl Host {
    pub(crate) fn start(
        config: &Config,
        tokio: &Runtime,
        workers: &Arc<Workers>,
        priority_spawner: PrioritySpawner,
        files: api::ConsoleFiles,
    ) -> anyhow::Result<Self> {
        let clocks = Clocks::start();
        let layout = layout(&config.firewall).context("firewall configuration")?;
        let restored = RestoredHost::open(config, &clocks, tokio)?;
        let RestoredHost {
            identity,
            wal,
            spool,
            node,
            checkpoints,
            saved,
        } = restored;
        let instance = twin::instance(config)?;
        let (inbox, messages) = Inbox::new();
        let host = Arc::new(HostHandle {
            identity,
            data: config.data.clone(),
            addresses: Addresses::new(config),
            paths: Arc::default(),
            certificate: CertificateFiles::new(&config.cluster),
            inbox,
            state: SharedState::of(&node),
            views: node.views(),
            log: wal.reader(),
            clocks,
        });
        let startup = Startup {
            config,
            tokio,
            host: &host,
            workers,
            priority_spawner,
        };
        let Listeners {
            peers,
            console,
            reports,
        } = Listeners::bind(config)?;
        let (firewall, firewall_thread) =
            startup.start_firewall(layout, node.consensus().commit)?;
        let firewall_handle = firewall.firewall_handle.clone();
        let exemptions = firewall.exemptions.clone();
        let services = startup.start_services(&firewall_handle);
        let transport = startup.start_transport(peers, instance, &services, &firewall_handle)?;
        let writer = start_writer(wal, &transport, &host.inbox)?;
        let durable = writer.durable_commit();
        let (checkpoint_handle, checkpoint_commands) = checkpoints::channel();
        let sinks = OutputSinks {
            writer,
            spool: spool::start(spool, host.inbox.clone()).context("start the spool's thread")?,
            peers: transport.sender(),
            actuator: firewall_handle.clone(),
            chapters: chapters::start(
                Arc::clone(&host),
                checkpoint_commands.clone(),
                tokio.handle().clone(),
            )?,
            checkpoints: checkpoint_commands.clone(),
            host: Arc::clone(&host),
            tokio: tokio.handle().clone(),
        };
        let checkpoint_setup = checkpoints::CheckpointSetup {
            checkpoints,
            saved,
            host: Arc::clone(&host),
            durable,
        };
        checkpoints::start(checkpoint_handle, checkpoint_setup)?;
        let driver = driver::start(node, messages, sinks)?;
        let backend = startup.api_backend(&services, checkpoint_commands)?;
        startup.start_external_tasks(&services, &firewall_handle);
        startup.start_compute(&services);
        let (stop, stopped) = watch::channel(false);
        let signals = StopSignals::listen(tokio).context("listen for signals")?;
        let http_server =
            startup.inside_tokio(|| api_server::start(config, console, files, backend, stopped))?;
        startup.start_certificate_renewal(&services, &transport, &http_server)?;
        let warnings = Warnings::start(tokio, transport.sender());
        let sensors = startup.start_sensors(&firewall, &services.geo, warnings, reports)?;
        let engines = startup.start_server_monitoring(&services, &sensors);
        startup.start_reports(firewall, services, &sensors, &http_server)?;
        Ok(Self {
            handle: host,
            driver,
            firewall: firewall_thread,
            firewall_handle,
            sensors,
            transport,
            http_server,
            stop,
            signals,
            exemptions,
            engines,
        })
    }
}

/// What every service needs at its start.
struct Startup<'a> {
    config: &'a Config,
    tokio: &'a Runtime,
    host: &'a Arc<HostHandle>,
    workers: &'a Arc<Workers>,
    priority_spawner: PrioritySpawner,
}

/// The firewall, for the services that use it.
struct Firewall {
    firewall_handle: FirewallHandle,
    status: Arc<FirewallStatus>,
    /// The last committed entry at the start.
    decided: LogIndex,
    block_feed: BlockFeed,
    exemptions: Exemptions,
}

/// The services that other hosts and users call.
struct HostServices {
    enrolment: Arc<EnrolmentService>,
    files: Arc<SharedFiles>,
    geo: Geo,
    selftest: Arc<SelfTest>,
    vault: Vault,
    notifier: Arc<Notifier>,
    engines: Arc<EngineHost>,
    health: Arc<HealthReports>,
    metrics: Arc<MetricsReports>,
}

impl Startup<'_> {
    fn start_firewall(
        &self,
        layout: Layout,
        decided: LogIndex,
    ) -> anyhow::Result<(Firewall, JoinHandle<()>)> {
        let exemptions = Exemptions::new(self.config, self.host.clocks.clone());
        *self
            .host
            .state
            .exempt_networks
            .write()
            .unwrap_or_else(PoisonError::into_inner) = exemptions.current([]);
        if let Some(resolve) = exemptions.resolve(&self.config.data) {
            self.start_background_task(resolve);
        }
        let setup = worker::Setup {
            workers: Arc::clone(self.workers),
            layout,
            connection_ports: connection_ports(&self.config.network_hints),
            never_block: networks(&exemptions.current([])),
        };
        let block_feed = BlockFeed::default();
        let started = worker::start(
            self.config,
            Arc::clone(self.host),
            setup,
            block_feed.clone(),
            &self.priority_spawner,
        );
        let (firewall_handle, status, thread) = started.context("start the firewall's thread")?;
        Ok((
            Firewall {
                firewall_handle,
                status,
                decided,
                block_feed,
                exemptions,
            },
            thread,
        ))
    }

    /// Starts the services that other hosts and users call.
    fn start_services(&self, firewall_handle: &FirewallHandle) -> HostServices {
        let host = || Arc::clone(self.host);
        let files = Arc::new(SharedFiles::open(&self.config.data));
        self.start_background_task(FileSyncTask::new(host(), Arc::clone(&files)));
        let countries = GeoIpTask::start(self.config, Arc::clone(&files), host());
        let geo = countries.geo();
        self.start_background_task(countries);
        let vault = Vault::new(self.config, host());
        self.start_background_task(SecretKeyTask::new(vault.clone()));
        HostServices {
            enrolment: Arc::new(EnrolmentService::new(&self.config.cluster, host())),
            files,
            selftest: SelfTest::new(
                self.config,
                host(),
                Arc::clone(self.workers),
                firewall_handle.clone(),
            ),
            health: Arc::new(HealthReports::new(host(), geo.clone())),
            geo,
            metrics: Arc::new(MetricsReports::new(self.config, host())),
            notifier: Arc::new(Notifier::new(
                self.config,
                host(),
                self.fetcher(),
                vault.clone(),
            )),
            engines: Arc::new(EngineHost::new(
                self.config,
                host(),
                Arc::new(vault.clone()),
            )),
            vault,
        }
    }

    fn start_transport(
        &self,
        listener: TcpListener,
        instance: Instance,
        services: &HostServices,
        firewall_handle: &FirewallHandle,
    ) -> anyhow::Result<Transport> {
        let host = || Arc::clone(self.host);
        let ca_key = KeyFile(self.config.cluster.ca_key.clone());
        let source = bulk::BulkService {
            history: self.host.history(),
            ca_key: self.config.cluster.ca_key.clone(),
            host: host(),
            enrolment: Arc::clone(&services.enrolment),
            shared_files: Arc::clone(&services.files),
            selftest: Arc::clone(&services.selftest),
            vault: services.vault.clone(),
            engines: Arc::clone(&services.engines),
            health: Arc::clone(&services.health),
            metrics: Arc::clone(&services.metrics),
            tokio: self.tokio.handle().clone(),
        };
        self.host
            .certificate
            .finish_replacement()
            .context("finish a renewal of the certificate")?;
        let setup = TransportConfig {
            identity: self.host.identity,
            instance,
            peers: self.host.addresses.peers(&self.host.state.members.borrow()),
            tls: self.host.certificate.tls()?,
            build: env!("CARGO_PKG_VERSION").to_owned(),
            services: Services {
                bulk: Some(Arc::new(source)),
                join_handler: Some(Arc::new(EnrolmentHandler {
                    enrolment: Arc::clone(&services.enrolment),
                    temporary_signer: TemporarySigner {
                        host: host(),
                        ca_key: ca_key.clone(),
                    },
                })),
                paths: Arc::clone(&self.host.paths),
                datagrams: Some(Arc::new(WarningReceiver(firewall_handle.clone()))),
                pairings: Some(Arc::new(SiteHandler::new(
                    Arc::clone(&services.engines),
                    Arc::clone(&services.files),
                ))),
            },
        };
        let paths = PathTracker::start(&self.config.cluster, host());
        self.start_background_task(MemberList {
            host: host(),
            last_saved: None,
            paths,
        });
        self.start_background_task(CaKeyTask {
            host: host(),
            ca_key,
        });
        let started = Transport::start(
            self.tokio.handle(),
            setup,
            listener,
            self.host.inbox.clone(),
        );
        started.context("speak with peers (cluster.ca, cluster.certificate, cluster.key)")
    }

    fn api_backend(
        &self,
        services: &HostServices,
        checkpoints: checkpoints::CheckpointHandle,
    ) -> anyhow::Result<Arc<ApiBackend>> {
        let host = || Arc::clone(self.host);
        let past = history::start(host());
        Ok(Arc::new(ApiBackend {
            host: host(),
            checkpoints,
            enrolment: Arc::clone(&services.enrolment),
            geo: DatabaseValidator {
                geo: services.geo.clone(),
                files: Arc::clone(&services.files),
                fetcher: self.fetcher(),
                url: self.config.geo.url.clone(),
                host: host(),
            },
            license_server: LicenseServer {
                fetcher: self.fetcher(),
                url: self.config.license_url.clone(),
            },
            past: past.context("start the thread that folds the past")?,
            log_search: LogSearch::new(host()),
            selftest: Arc::clone(&services.selftest),
            machine: Machine::new(self.config),
            survey: Arc::new(Survey::new(Arc::clone(self.workers))),
            workers: Arc::clone(self.workers),
            vault: services.vault.clone(),
            notifier: Arc::clone(&services.notifier),
            engines: Arc::clone(&services.engines),
            health: Arc::clone(&services.health),
            metrics: Arc::clone(&services.metrics),
        }))
    }

    /// Starts the background tasks that connect to servers outside the cluster.
    fn start_external_tasks(&self, services: &HostServices, firewall_handle: &FirewallHandle) {
        let host = || Arc::clone(self.host);
        self.start_background_task(FeedTask {
            host: host(),
            files: Arc::clone(&services.files),
            firewall: firewall_handle.clone(),
            applied: None,
        });
        let vault = || services.vault.clone();
        self.start_background_task(FeedDownloadTask::new(
            host(),
            Arc::clone(&services.files),
            vault(),
            self.config,
        ));
        self.start_background_task(UrlSealingTask {
            host: host(),
            vault: vault(),
        });
        self.start_background_task(MailTask::new(Arc::clone(&services.notifier)));
        self.start_background_task(WebhookTask::new(Arc::clone(&services.notifier)));
        self.start_background_task(DirectAlertTask::new(
            Arc::clone(&services.notifier),
            self.config.alert_delay,
        ));
        self.start_background_task(AlertListTask::new(host(), self.config.alert_delay));
        if let Some(syslog) = &self.config.syslog {
            self.start_background_task(Syslog::new(
                host(),
                syslog.clone(),
                self.config.name.clone(),
            ));
        }
    }

    /// Starts the background tasks for servers. They are idle on a host without an engine service.
    fn start_compute(&self, services: &HostServices) {
        let engines = || Arc::clone(&services.engines);
        self.start_background_task(CapabilityReportTask {
            engines: engines(),
            failed_queries: 0,
        });
        self.start_background_task(LeaseTask(engines()));
        self.start_background_task(ReconcilerTask::new(engines()));
        self.start_background_task(BridgeTask(engines()));
        self.start_background_task(WatchTask::new(engines()));
        self.start_background_task(AloneTask::new(engines()));
        self.start_background_task(IsolationTask::new(engines()));
        self.start_background_task(RoutingTask::new(engines()));
        self.start_background_task(LostSnapshotCheckTask(engines()));
        self.start_background_task(SnapshotSizeTask::new(engines()));
        self.start_background_task(ManifestTask::new(engines()));
        self.start_background_task(SiteTask::new(engines()));
        self.start_background_task(CertificateOrderTask(engines()));
        self.start_background_task(RenewalWindowTask::new(engines()));
        self.start_background_task(RevocationTask::new(engines()));
        self.start_background_task(GuestCertificateTask::new(engines()));
        let vault = services.vault.clone();
        let files = Arc::clone(&services.files);
        self.start_background_task(StateBackupTask {
            engines: engines(),
            vault,
            files,
        });
        self.start_background_task(ScheduleTask {
            engines: engines(),
            last_due_report: (0, Duration::ZERO),
            last_poll: (0, Duration::ZERO),
        });
    }

    /// Starts the tasks that watch servers, which need the sensors. Returns the client of
    /// the engine service, which counts calls from now on.
    fn start_server_monitoring(
        &self,
        services: &HostServices,
        sensors: &Arc<sensor::SensorState>,
    ) -> Arc<EngineHost> {
        services.engines.sensors.get_or_init(|| Arc::clone(sensors));
        self.start_background_task(SipReportTask::new(&services.engines, sensors));
        self.start_background_task(TestCallTask::new(&services.engines));
        self.start_background_task(ServiceMonitor::new(
            self.config,
            Arc::clone(&services.health),
            Arc::clone(sensors),
        ));
        self.start_background_task(ConflictTask::new(
            Arc::clone(&services.health),
            services.engines.clone(),
        ));
        self.start_background_task(CallTask::new(
            self.config,
            Arc::clone(self.host),
            Arc::clone(sensors),
        ));
        self.start_background_task(SamplerTask::new(
            Arc::clone(&services.metrics),
            services.health.clone(),
        ));
        self.start_background_task(HandoverTask::new(
            &services.health,
            sensors,
            &services.metrics,
        ));
        self.start_background_task(UsageTask::new(
            self.config,
            Arc::clone(&services.metrics),
            services.health.clone(),
        ));
        Arc::clone(&services.engines)
    }

    fn inside_tokio<T>(&self, start: impl FnOnce() -> T) -> T {
        let _runtime_guard = self.tokio.enter();
        start()
    }

    fn start_background_task(&self, task: impl BackgroundTask) {
        self.tokio.spawn(runner::run(task, Arc::clone(self.host)));
    }

    fn fetcher(&self) -> Fetcher {
        Fetcher::new(self.config.outside.clone(), self.hosts_addresses())
    }

    /// Every address of the configured hosts.
    fn hosts_addresses(&self) -> Vec<IpAddr> {
        self.config
            .cluster
            .hosts
            .values()
            .flat_map(HostConfig::addresses)
            .collect()
    }

    fn start_certificate_renewal(
        &self,
        services: &HostServices,
        transport: &Transport,
        http_server: &HttpServer,
    ) -> anyhow::Result<()> {
        let renewal = CertificateTask {
            host: Arc::clone(self.host),
            enrolment: Arc::clone(&services.enrolment),
            peers: transport.sender(),
            console: config::console_certificate::has_host_key(self.config)
                .then(|| http_server.certificate_setter()),
            ca_key: KeyFile(self.config.cluster.ca_key.clone()),
            trust: self.host.state.trust.subscribe(),
            next_check_at: self.host.clocks.now().monotonic + POLL_INTERVAL_URGENT,
            address: None,
        };
        // Update the trusted CAs now: the log may have other CAs than the files, and browsers and
        // peers must see the right ones.
        renewal
            .update_trust_from_log()
            .context("trust the authorities that the log names")?;
        self.start_background_task(renewal);
        self.start_background_task(ConsoleCertificateTask::new(
            Arc::clone(&services.engines),
            http_server.certificate_setter(),
        ));
        Ok(())
    }

    /// Starts the sensors once the kernel drops what the log has blocked.
    fn start_sensors(
        &self,
        firewall: &Firewall,
        geo: &Geo,
        warnings: Warnings,
        reports: Option<UdpSocket>,
    ) -> anyhow::Result<Arc<sensor::SensorState>> {
        let decided = firewall.decided;
        if !firewall.status.wait_until_enforced(decided, KERNEL_TIMEOUT) {
            tracing::warn!(%decided, "the kernel does not hold all blocks yet; starting the sensors anyway");
        }
        let settings = self.host.views().settings.current().clone();
        let never_block = networks(&firewall.exemptions.current([]));
        let network_hints = &self.config.network_hints;
        let policy = policy_of(
            &settings,
            &self.hosts_addresses(),
            &never_block,
            network_hints,
        );
        let policy = SensorServers::of(&self.host.views().compute, &self.hosts_addresses())
            .add_to_policy(policy);
        let sensors = Arc::new(sensor::SensorState::new(policy));
        let tools = relay::SensorTools {
            workers: Arc::clone(self.workers),
            shared: Arc::clone(&sensors),
            host: Arc::clone(self.host),
            firewall: firewall.firewall_handle.clone(),
            warnings,
            block_feed: firewall.block_feed.clone(),
            geo: geo.clone(),
            secret: random()?,
        };
        relay::start(self.config, reports, &tools, &self.priority_spawner)
            .context("start the sensors")?;
        Ok(sensors)
    }

    /// Starts the tasks that keep node, sensors and firewall informed of each other.
    fn start_reports(
        &self,
        firewall: Firewall,
        services: HostServices,
        sensors: &Arc<sensor::SensorState>,
        http_server: &HttpServer,
    ) -> anyhow::Result<()> {
        let Firewall {
            firewall_handle,
            status,
            exemptions,
            ..
        } = firewall;
        let HostServices { geo, selftest, .. } = services;
        let host = || Arc::clone(self.host);
        self.start_background_task(CountryBlocks::new(
            host(),
            geo.clone(),
            firewall_handle.clone(),
        ));
        self.start_background_task(SensorPolicy {
            host: host(),
            sensors: Arc::clone(sensors),
            firewall_handle: firewall_handle.clone(),
            known_sources: Partners::new(self.host.state.registered.clone()),
            host_addresses: self.hosts_addresses(),
            protected: self.config.selftest.protected(),
            network_hints: self.config.network_hints.clone(),
            servers: SensorServers::default(),
            passes: Default::default(),
            local_networks: Default::default(),
            guests: Default::default(),
        });
        self.start_background_task(StatusReporter {
            host: host(),
            reports: self.config.hep.as_ref().map(|hep| hep.listen),
            sensors: Arc::clone(sensors),
            firewall: status,
            firewall_handle,
            source: sensor::describe_packet_source(self.config),
            kernel: kernel_release(),
            space: disk_space::watch(&self.config.data)
                .context("start the thread that watches the disk")?,
            geo,
            exemptions,
            signed_in: http_server.session_sources(),
        });
        self.start_background_task(VersionReporter {
            host: host(),
            kernel: kernel_release(),
        });
        if let Some(config) = self.config.cluster.hosts.get(&self.config.host) {
            self.start_background_task(AddressReporter::new(host(), config.clone()));
        }
        self.start_background_task(LogMaintenance { host: host() });
        self.start_background_task(EarlierChoices::new(host()));
        self.start_background_task(DefaultTimeZone { host: host() });
        self.start_background_task(SupportNotes { host: host() });
        self.start_background_task(SignInTask {
            host: host(),
            reporter: http_server.sign_in_reporter(),
        });
        self.start_background_task(AlertTask {
            host: host(),
            secrets: SecretFiles::of(self.config),
            reports: self.config.hep.as_ref().map(|hep| hep.listen),
            sensors: Arc::clone(sensors),
            fetcher: self.fetcher(),
            logged: BTreeSet::new(),
        });
        selftest.set_sensors(Arc::clone(sensors));
        if self.config.selftest.is_daily {
            self.start_background_task(DailySelfTest {
                selftest,
                is_due: false,
            });
        }
        Ok(())
    }
}

/// Starts the thread that writes the log and then sends Raft's messages.
fn start_writer(wal: Wal<StdDisk>, transport: &Transport, inbox: &Inbox) -> anyhow::Result<Writer> {
    let peers = transport.sender();
    let waker = inbox.clone();
    let output = move |to, message| {
        let _ = peers.send(to, PeerMessage::Raft(message)); // Raft repeats lost messages.
    };
    Ok(Writer::start(wal, output, move || waker.wake())?)
}
