//! The shell around the node: owns sockets, timers, threads and the disk, and drives `node.rs`.
//!
//! ```text
//!  sensors (processes) ──provisional─────────────────────────> firewall thread ──> its process
//!        └──observation──> ┌────────┐ ──changes, plans───────────────^
//!  API (tokio) ──command──>│ driver │ ──writes──> WAL writer ──> disk
//!  peers (tokio) ─────────>│ thread │ ──messages──> peers (tokio)
//!                          └────────┘ ──views, overview, applied──> API (tokio)
//! ```
//!
//! A thread that must not end takes the process with it: a supervisor starts it again, and the log
//! has everything that was acknowledged.

#![expect(
    clippy::disallowed_methods,
    reason = "this is the shell: it reads files, draws randomness and starts threads"
)]

mod api_backend;
mod api_server;
mod audit_log;
pub(crate) mod background_tasks;
mod clocks;
mod cluster_view;
mod compute;
pub mod confinement;
mod driver;
mod firewall;
mod handle;
mod hangups;
mod health;
mod identity;
mod inbox;
mod license_server;
mod listeners;
mod locks;
mod machine;
mod metrics;
pub mod notify;
mod peer_request;
mod peers;
mod priority_spawner;
mod recent_registrations;
mod reload;
mod resource_metrics;
mod restore;
mod runner;
pub(crate) mod secrets;
mod selftest;
mod sensing;
mod start;
mod state;
pub mod storage;
mod supervisor;
mod twin;
mod workers;

use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context, bail};
use config::{Config, ConsoleSecurity, LOCAL_TOKEN};
use consensus::core::Role;
use engines::supervisor::WatchdogFeeder;
use log_format::ids::HostId;
use node::{HostOverview, Input};
use tokio::runtime::Runtime;

pub use self::firewall::layout::{adapt_to_bridges, layout as firewall_layout};
use self::hangups::{Hangup, Hangups};
use self::priority_spawner::PrioritySpawner;
use self::reload::Reloader;
pub use self::sensing::coverage::no_report_text;
use self::start::Host;
use self::storage::data_dir::DataDirectory;
use self::workers::role::WorkerRole;
pub use self::workers::worker::COMMAND as WORKER;
use self::workers::{Workers, launcher};
use crate::panics;

/// The number of Tokio's worker threads.
const ASYNC_THREADS: usize = 2;
/// How often a running host checks that its threads run.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// How often the host returns free memory to the system.
const FREE_INTERVAL: Duration = Duration::from_secs(5);
/// How often a stopping host checks whether another host leads.
const HAND_OVER_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How many times a stopping host checks for a new leader. The checks take one second in all, less
/// than an election.
const HAND_OVER_POLLS: u32 = 20;
/// How long the API may take to finish its responses when the process stops.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(3);

/// Runs this host until a signal ends it. `announce` is called with the console's address and
/// its server, `reopen_log` at each SIGHUP.
pub fn run(
    config: &Config,
    log_file: Option<&Path>,
    files: api::ConsoleFiles,
    announce: impl FnOnce(&str, &api::HttpServer) -> anyhow::Result<()>,
    reopen_log: impl Fn(),
) -> anyhow::Result<()> {
    let engine_companion = compute::background_tasks::start_engine_service(&config.engines);
    confinement::harden_process()?;
    sensing::sensor::check_configuration(config)?;
    let workers = Workers::launch(config).context("start the launcher of workers")?;
    let rights = confinement::host::rights(config, log_file);
    let (priority_spawner, process) =
        PrioritySpawner::start_confined(|| confinement::confine("host".to_owned(), &rights))?;
    workers.register_process(process);
    let tokio = start_tokio()?;
    // SIGHUP would end the process, so it is caught before the start, which may take long.
    let hangups = Hangups::listen(&tokio)?;
    let reloader = Reloader::new(config);
    let watchdog_feeder =
        WatchdogFeeder::start().context("start the thread that feeds the watchdog")?;
    supervisor::report_status("reading the log");
    let engine_companion = engine_companion.map(|engine_companion| tokio.spawn(engine_companion));
    let mut host = Host::start(config, &tokio, &workers, priority_spawner, files)?;
    engine_companion.inspect(tokio::task::JoinHandle::abort);
    let scheme = match config.console.security {
        ConsoleSecurity::PlainOnLoopback => "http",
        ConsoleSecurity::HostCertificate | ConsoleSecurity::Files { .. } => "https",
    };
    let console = format!("{scheme}://{}", host.http_server.address());
    announce(&console, &host.http_server)?;
    supervisor::report_ready(&console);
    tracing::info!(host = %config.host, name = config.name, "serves");
    let run_result =
        tokio.block_on(
            host.wait_for_end(hangups, &workers, &watchdog_feeder, |host| {
                reopen_log();
                reloader.reload(host);
            }),
        );
    watchdog_feeder.disarm();
    let stop_result = host.stop(tokio);
    workers.end();
    stop_result.and(run_result)
}

/// Builds the Tokio runtime. Tokio starts its worker threads first, so all later threads run
/// blocking work and get the name for that.
fn start_tokio() -> io::Result<Runtime> {
    let started = AtomicUsize::new(0);
    let name = move || {
        if started.fetch_add(1, Ordering::Relaxed) < ASYNC_THREADS {
            "tasks"
        } else {
            panics::BLOCKING_THREAD
        }
    };
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    builder
        .worker_threads(ASYNC_THREADS)
        .thread_name_fn(move || name().to_owned())
        .enable_all()
        .build()
}

/// Runs a worker of a host: `palisade worker ROLE`, or `palisade worker launcher ROLE...`.
pub fn worker_main(arguments: &[String]) -> anyhow::Result<()> {
    let is_closed = |error: &io::Error| {
        [ErrorKind::BrokenPipe, ErrorKind::UnexpectedEof].contains(&error.kind())
    };
    match run_worker(arguments) {
        // The host has closed the channel because it no longer needs this worker.
        Err(error) if error.downcast_ref().is_some_and(is_closed) => Ok(()),
        result => result,
    }
}

fn run_worker(arguments: &[String]) -> anyhow::Result<()> {
    let role = |argument: &String| {
        WorkerRole::from_argument(argument).context("only `palisade serve` starts workers")
    };
    match arguments {
        [name, roles @ ..] if name == launcher::NAME => {
            launcher::run(&roles.iter().map(role).collect::<Result<Vec<_>, _>>()?)
        }
        other => match role(&other.join(" "))? {
            WorkerRole::Sensor(device) => sensing::process::watch(&device),
            WorkerRole::Bridge(_) => sensing::process::watch_bridge(),
            WorkerRole::Playback => sensing::process::play_back(),
            WorkerRole::Reports => sensing::process::listen(),
            WorkerRole::Selftest(device) => selftest::watch::report_requests(&device),
            WorkerRole::Firewall(table) => firewall::process::serve(&table),
            WorkerRole::Flows => firewall::conntrack::serve(),
            WorkerRole::Survey => machine::run_survey_worker(),
        },
    }
}

impl Host {
    /// Waits for a signal, or for the end of an essential thread. The watchdog is fed while both
    /// this loop and the node's loop keep running.
    async fn wait_for_end(
        &mut self,
        mut hangups: Hangups,
        workers: &Workers,
        watchdog_feeder: &WatchdogFeeder,
        reload: impl Fn(&Self),
    ) -> anyhow::Result<()> {
        watchdog_feeder.beat();
        let mut check = tokio::time::interval(CHECK_INTERVAL);
        let mut free = tokio::time::interval(FREE_INTERVAL);
        free.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                () = self.signals.next() => return Ok(()),
                hangup = hangups.next() => match hangup {
                    Hangup::Reload => reload(self),
                    Hangup::TerminalClosed => return Ok(()),
                },
                _ = free.tick() => actuators::system::return_free_memory(),
                _ = check.tick() => {
                    if self.driver.is_finished() || self.firewall.is_finished() {
                        bail!("a thread that must not end has ended");
                    }
                    if workers.have_ended() {
                        bail!("the launcher of workers has ended");
                    }
                    if self.handle.state.has_iterated.swap(false, Ordering::Relaxed) {
                        watchdog_feeder.beat();
                    }
                }
            }
        }
    }

    /// If this host is the leader, returns another host that could take over.
    fn successor(&self) -> Option<HostId> {
        let overview = self
            .handle
            .overview()
            .clone()
            .filter(|overview| overview.leader == Some(overview.host))?;
        let views = self.handle.views();
        let is_successor =
            |host: &&HostOverview| host.host != overview.host && host.role == Some(Role::Follower);
        overview
            .hosts
            .iter()
            .filter(is_successor)
            .map(|host| host.host)
            .find(|host| !views.hosts.is_witness(*host))
    }

    /// Hands leadership to a host that answers, so that a planned stop costs the others no
    /// election.
    async fn hand_over_leadership(&self) {
        let Some(successor) = self.successor() else {
            return;
        };
        let _ = self.handle.inbox.offer(Input::Transfer { to: successor }); // Otherwise the others elect a leader, which takes longer.
        let mut poll = tokio::time::interval(HAND_OVER_POLL_INTERVAL);
        for _ in 0..HAND_OVER_POLLS {
            poll.tick().await;
            if self.successor().is_none() {
                return;
            }
        }
    }

    fn stop(self, tokio: Runtime) -> anyhow::Result<()> {
        tracing::info!("stops");
        supervisor::report_stopping();
        tokio.block_on(self.engines.prepare_for_stop());
        tokio.block_on(self.hand_over_leadership());
        self.sensors.stop();
        self.stop.send_replace(true);
        DataDirectory::open(&self.handle.data).remove(LOCAL_TOKEN);
        let driver_result = tokio.block_on(async {
            let _ = tokio::time::timeout(DRAIN_TIMEOUT, self.http_server.join()).await; // Open connections are closed then.
            self.handle.inbox.stop();
            self.transport.shutdown().await;
            tokio::task::spawn_blocking(|| self.driver.join()).await
        });
        self.firewall_handle.stop();
        let _ = self.firewall.join(); // It logs its errors itself.
        tokio.shutdown_timeout(DRAIN_TIMEOUT);
        match driver_result {
            Ok(Ok(result)) => result.map_err(|reason| twin::halt_error(reason, &self.handle.data)),
            Ok(Err(_)) | Err(_) => bail!("the driver's thread panicked"),
        }
    }
}
