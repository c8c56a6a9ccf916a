//! The engine service's main loop: it accepts connections, starts threads, and shuts down.
//!
//! `Service` holds the shared state, and the submodules add its handlers. A request that changes a
//! server carries an *epoch token*, and is refused if the service has seen a later epoch. A *run*
//! lasts from a server's start to its end, a *draft* is a volume that is still being filled, and a
//! *session* is a request after which the connection carries frames.
//!
//! ```text
//! socket ─> connection ─> checks ─> epochs ─> locks ─> requests ─> engines, stores
//!           one thread each                   leases ─> deadlines, watchdog
//! ```

mod agent;
mod alone;
mod announcer;
mod archives;
mod audio;
mod busiest;
mod capacity;
mod certificates;
mod changes;
mod checks;
mod connection;
mod counters;
mod deadlines;
mod epochs;
mod exec;
mod fencing;
mod files;
mod filters;
mod floods;
mod gauges;
mod health;
mod health_checks;
mod hooks;
mod image_cache;
mod images;
mod leases;
mod leftovers;
mod limits;
mod liveness;
mod locks;
mod migration;
mod output;
pub(crate) mod prefetch;
mod preflight;
mod renewals;
mod repository;
mod requests;
mod rollback;
mod routing;
mod runs;
mod screen;
mod serial;
pub(crate) mod session;
mod session_limits;
mod shared;
mod shares;
mod shutdown;
mod sip_reports;
mod snapshot_folder;
mod test_boot;
mod test_call;
mod toll_fraud;
mod undoing;
mod usage;
mod volumes;
mod wake;
mod watchdog;

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use data_encoding::HEXLOWER;
use log_format::event::{EngineKind, Problem};
use log_format::ids::ServerId;
use rustix::event::{PollFd, PollFlags, Timespec, poll};

use self::archives::Imports;
use self::busiest::Busiest;
use self::counters::VolumeMeasuringLock;
use self::deadlines::Deadlines;
pub use self::deadlines::set_port_deadline;
use self::epochs::Epochs;
use self::filters::Filters;
use self::floods::Floods;
use self::health_checks::{PrivateLinks, RunningChecks};
use self::leases::Leases;
use self::liveness::PoolChecks;
use self::locks::ServerLocks;
use self::renewals::Renewals;
use self::routing::Router;
use self::runs::Runs;
use self::session_limits::OpenSessions;
use self::shares::Shares;
use self::shutdown::Shutdown;
use self::usage::Meters;
use crate::engine::{Guest, ServerDir, ServerEngine};
use crate::folder;
use crate::lxc::Lxc;
use crate::network::dhcp;
use crate::network::guard::GuardTables;
use crate::network::nat::Nat;
use crate::problem::IoContext;
use crate::qemu::{self, Qemu};
use crate::records::held;
use crate::stores::Pools;
use crate::supervisor::WatchdogFeeder;
use crate::user::User;

/// The maximum number of open connections. A host needs a few, and a long-lived one for each task.
const MAX_CONNECTIONS: usize = 256;
/// The time without a request after which the service is idle. A running host polls every 2 s.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);
/// The pause after a connection could not be accepted.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);
const SWEEP_INTERVAL: Duration = Duration::from_secs(3_600);
/// How often the service checks that no other program has removed its NAT rules, or stopped its
/// DHCP servers.
const NAT_CHECK_INTERVAL: Duration = Duration::from_secs(30);
/// The grace period for stopping a server at the host's shutdown, unless its lease sets one.
const DEFAULT_GRACE_PERIOD: Duration = Duration::from_secs(60);
const ENGINES: [(EngineKind, &dyn ServerEngine); 2] =
    [(EngineKind::Lxc, &Lxc), (EngineKind::Qemu, &Qemu)];

/// When the service ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lifetime {
    /// The service runs until a signal ends it.
    Endless,
    /// The service also ends once no request has come for 15 s and no leased server runs.
    UntilIdle,
}

pub(crate) struct Service {
    server_dirs: ServerDirs,
    user: User,
    pools: Pools,
    epochs: Epochs,
    leases: Arc<Leases>,
    deadlines: Deadlines,
    fence_agent: fencing::FenceAgent,
    announcer: announcer::Announcer,
    alone: alone::Alone,
    renewals: Renewals,
    shutdown: Shutdown,
    locks: ServerLocks,
    runs: Arc<Runs>,
    pool_checks: PoolChecks,
    readings: gauges::Readings,
    audio: audio::Audio,
    pending_undos: undoing::PendingUndos,
    test_calls: test_call::RunningCalls,
    checks: RunningChecks,
    private_links: PrivateLinks,
    check_traffic: health_checks::CheckTraffic,
    meters: Meters,
    disk_counts: VolumeMeasuringLock,
    busiest: Busiest,
    shares: Shares,
    nat: Nat,
    guard: GuardTables,
    router: Router,
    filters: Filters,
    floods: Floods,
    sessions: OpenSessions,
    imports: Imports,
    manifests: shared::WaitingManifests,
    activity: Mutex<Activity>,
}

/// The folders and names of the servers that this service manages.
#[derive(Clone)]
struct ServerDirs {
    directory: PathBuf,
    /// A hash of the service's folder. It keeps server names unique among the machine's services.
    tag: String,
}

struct Activity {
    connections: usize,
    last: Instant,
}

/// Raises the limit of open files up to the hard limit. Each server needs a few descriptors.
fn raise_open_files_limit() {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    const OPEN_FILES: u64 = 16_384;
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let current = current.map(|current| current.max(OPEN_FILES).min(maximum.unwrap_or(u64::MAX)));
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current, maximum }) {
        tracing::warn!(%error, "cannot raise the limit of open files");
    }
}

/// Runs the engine service in `directory`, for a host that runs as `user`. A service that already
/// runs there is ended first. The process must exit when this function returns.
pub fn serve(directory: &Path, user: User, lifetime: Lifetime) -> Result<(), Problem> {
    raise_open_files_limit();
    crate::lxc::user_limits::lift();
    let watchdog_feeder = WatchdogFeeder::start().failed_to("start a thread")?;
    let directory = folder::prepare(directory, user)?;
    let _lock = folder::replace_running_service(&directory)?;
    let server_dirs = ServerDirs::new(&directory);
    let leases = Arc::new(Leases::open(&directory)?);
    let runs = Arc::new(Runs::open(&server_dirs)?);
    // Start the lease watchdog first, since pools can take long to open.
    watchdog::start(server_dirs.clone(), Arc::clone(&leases), Arc::clone(&runs))?;
    server_dirs.recover();
    let service = Arc::new(Service {
        nat: Nat::new(&directory, &server_dirs.tag),
        guard: GuardTables::open(&directory, &server_dirs.tag),
        router: Router::open(&server_dirs),
        filters: Filters::new(&server_dirs),
        floods: Floods::open()?,
        deadlines: Deadlines::new(&server_dirs, &leases)?,
        fence_agent: fencing::FenceAgent::open(&directory)?,
        announcer: announcer::Announcer::default(),
        alone: alone::Alone::open(&directory),
        renewals: Renewals::default(),
        shutdown: Shutdown::open(&directory)?,
        server_dirs,
        user,
        epochs: Epochs::new(directory.join(folder::EPOCHS)),
        leases,
        pools: Pools::open(&directory)?,
        locks: ServerLocks::default(),
        runs,
        pool_checks: PoolChecks::default(),
        readings: gauges::Readings::default(),
        audio: audio::Audio::default(),
        pending_undos: undoing::PendingUndos::default(),
        test_calls: test_call::RunningCalls::default(),
        checks: RunningChecks::default(),
        private_links: PrivateLinks::default(),
        check_traffic: health_checks::CheckTraffic::default(),
        meters: Meters::default(),
        disk_counts: VolumeMeasuringLock::default(),
        busiest: Busiest::default(),
        shares: Shares::default(),
        sessions: OpenSessions::default(),
        imports: Imports::default(),
        manifests: shared::WaitingManifests::default(),
        activity: Mutex::new(Activity {
            connections: 0,
            last: Instant::now(),
        }),
    });
    service.wipe_temporary_drafts();
    service.remove_archive_leftovers();
    service.sweep_image_caches();
    service.settle_arrivals();
    service.clean_up_leftovers()?;
    service.initialize_liveness();
    let listener = folder::listen(&directory, user)?;
    start_threads(&service)?;
    tracing::info!(directory = %directory.display(), "the engine service takes orders");
    while lifetime == Lifetime::Endless || !service.is_idle() {
        watchdog_feeder.beat();
        service.accept(&listener);
    }
    tracing::info!("the engine service is idle, and ends");
    fs::remove_file(crate::wire::socket_path(&directory)).failed_to("remove the socket")
}

fn start_threads(service: &Arc<Service>) -> Result<(), Problem> {
    spawn_background(service, Service::sweep_periodically)?;
    spawn_background(service, Service::watch_runs)?;
    spawn_background(service, Service::watch_pool_faults)?;
    spawn_background(service, Service::watch_limits)?;
    spawn_background(service, Service::watch_gauges)?;
    spawn_background(service, Service::retry_undos)?;
    spawn_background(service, Service::watch_output)?;
    spawn_background(service, |service| service.watch_pools(false))?;
    spawn_background(service, |service| service.watch_pools(true))?;
    spawn_background(service, Service::watch_images)?;
    spawn_background(service, Service::watch_networks)?;
    spawn_background(service, Service::watch_routing)?;
    spawn_background(service, Service::watch_claims)?;
    spawn_background(service, Service::supervise_fence_agent)?;
    spawn_background(service, Service::keep_announcing)?;
    spawn_background(service, Service::start_without_host)?;
    spawn_background(service, |service| service.filters.watch())
}

/// Terminates the service in `directory`, and stops all its servers gracefully and in parallel.
pub fn stop_servers(directory: &Path) -> Result<(), Problem> {
    if !directory.exists() {
        return Ok(());
    }
    let directory = folder::prepare(directory, User::ROOT)?;
    let _lock = folder::replace_running_service(&directory)?;
    let server_dirs = ServerDirs::new(&directory);
    let leases = Leases::open(&directory).ok();
    server_dirs.recover();
    let stop = |server_dir: &ServerDir| {
        let grace = leases
            .as_ref()
            .and_then(|leases| leases.grace(server_dir.server))
            .unwrap_or(DEFAULT_GRACE_PERIOD);
        runs::remove_record(server_dir);
        let result = find_guest(server_dir)
            .map(|guest| guest.stop(grace))
            .transpose();
        clean_up(server_dir);
        result.map(drop)
    };
    let all_dirs = server_dirs.all();
    let result: Result<(), Problem> = thread::scope(|scope| {
        let stops: Vec<_> = all_dirs
            .iter()
            .map(|server_dir| scope.spawn(|| stop(server_dir)))
            .collect();
        stops
            .into_iter()
            .filter_map(|stop| stop.join().ok())
            .collect()
    });
    let result = result
        .and(Pools::disconnect_images(&directory))
        .and(crate::fence_agent::terminate_agent(&directory));
    // Remove NAT last, since a telephone system unregisters from its carrier while it stops.
    let nat_removed = Nat::new(&directory, &server_dirs.tag)
        .remove()
        .and(Router::open(&server_dirs).remove());
    // A server that could not be stopped keeps its filter.
    let result = result.and_then(|()| GuardTables::open(&directory, &server_dirs.tag).remove());
    result
        .and_then(|()| Filters::new(&server_dirs).remove())
        .and(nat_removed)
        .and(server_dirs.serve_dhcp())
}

impl Service {
    fn accept(self: &Arc<Self>, listener: &UnixListener) {
        let one_second = Timespec {
            tv_sec: 1,
            tv_nsec: 0,
        };
        if poll(
            &mut [PollFd::new(listener, PollFlags::IN)],
            Some(&one_second),
        ) != Ok(1)
        {
            return;
        }
        let Ok((stream, _)) = listener.accept() else {
            // Probably out of file descriptors; running requests will close some.
            return thread::sleep(ACCEPT_RETRY_DELAY);
        };
        if !connection::is_from_user_or_root(&stream, self.user) {
            return;
        }
        let mut activity = held(&self.activity);
        if activity.connections >= MAX_CONNECTIONS {
            return connection::reject_as_overloaded(&stream);
        }
        let started = spawn_background(self, move |service| {
            connection::serve(service, stream);
            let mut activity = held(&service.activity);
            *activity = Activity {
                connections: activity.connections - 1,
                last: Instant::now(),
            };
        });
        activity.connections += usize::from(started.is_ok());
    }

    fn is_idle(&self) -> bool {
        let is_quiet = {
            let activity = held(&self.activity);
            activity.connections <= self.sessions.sip_report_count()
                && activity.last.elapsed() >= IDLE_TIMEOUT
        };
        is_quiet
            && !self
                .leases
                .leased_servers()
                .into_iter()
                .any(|server| find_guest(&self.server_dirs.of(server)).is_some())
    }

    fn watch_networks(self: &Arc<Self>) {
        loop {
            if let Err(problem) = self.guard.repair() {
                tracing::warn!(
                    "cannot restore the rules that keep guests from the hosts: {problem}"
                );
            }
            if let Err(problem) = self.nat.repair() {
                tracing::warn!("cannot restore the rules for NAT: {problem}");
            }
            if let Err(problem) = self.server_dirs.serve_dhcp() {
                tracing::debug!("cannot serve DHCP: {problem}");
            }
            thread::sleep(NAT_CHECK_INTERVAL);
        }
    }

    fn sweep_periodically(self: &Arc<Self>) {
        loop {
            thread::sleep(SWEEP_INTERVAL);
            self.sweep_image_caches();
            self.pools.sweep();
        }
    }
}

impl ServerDirs {
    fn new(directory: &Path) -> Self {
        let hash = ring::digest::digest(
            &ring::digest::SHA256,
            directory.as_os_str().as_encoded_bytes(),
        );
        Self {
            directory: directory.to_owned(),
            tag: HEXLOWER.encode(hash.as_ref()).chars().take(12).collect(),
        }
    }

    fn of(&self, server: ServerId) -> ServerDir {
        let folder = self
            .directory
            .join(folder::SERVERS)
            .join(server.to_string());
        ServerDir {
            server,
            folder,
            name: format!("palisade-{}-{server}", self.tag),
        }
    }

    fn all(&self) -> Vec<ServerDir> {
        let entries = fs::read_dir(self.directory.join(folder::SERVERS))
            .into_iter()
            .flatten()
            .flatten();
        let ids: BTreeSet<_> = entries
            .filter_map(|entry| ServerId::parse(entry.file_name().to_str()?))
            .collect();
        ids.into_iter().map(|server| self.of(server)).collect()
    }

    /// Serves DHCP to the machines that run now.
    fn serve_dhcp(&self) -> Result<(), Problem> {
        dhcp::reconcile(&self.directory, || {
            self.all()
                .iter()
                .filter_map(qemu::hardware::started_with)
                .collect()
        })
    }

    /// Updates DHCP after a server has started or stopped. A failure is not fatal, since most
    /// machines know their address without DHCP.
    fn update_dhcp(&self, server_dir: &ServerDir) {
        if qemu::hardware::is_recorded(server_dir)
            && let Err(problem) = self.serve_dhcp()
        {
            tracing::warn!("vps" = %server_dir.server, "cannot serve DHCP: {problem}");
        }
    }

    /// Cleans up after the requests that were running when an earlier service was killed.
    fn recover(&self) {
        for server_dir in self.all() {
            qemu::reader::recover(&server_dir);
            let Some(guest) = find_guest(&server_dir) else {
                continue;
            };
            guest.recover();
            health::remove_empty_bridge_record(&server_dir);
            if test_boot::is_test_boot(&server_dir)
                && let Err(problem) = guest.kill()
            {
                tracing::warn!("vps" = %server_dir.server, "cannot end a trial: {problem}");
            }
        }
    }
}

fn engine(kind: EngineKind) -> &'static dyn ServerEngine {
    match kind {
        EngineKind::Lxc => &Lxc,
        EngineKind::Qemu => &Qemu,
    }
}

/// The running container or virtual machine of a server; `None` if the server does not run.
fn find_guest(server_dir: &ServerDir) -> Option<Box<dyn Guest>> {
    ENGINES
        .iter()
        .find_map(|(_, engine)| engine.find(server_dir))
}

fn clean_up(server_dir: &ServerDir) {
    for (_, engine) in ENGINES.iter() {
        engine.clean_up(server_dir);
    }
}

fn spawn_background(
    service: &Arc<Service>,
    work: impl FnOnce(&Arc<Service>) + Send + 'static,
) -> Result<(), Problem> {
    let service = Arc::clone(service);
    thread::Builder::new()
        .spawn(move || work(&service))
        .map(drop)
        .failed_to("start a thread")
}
