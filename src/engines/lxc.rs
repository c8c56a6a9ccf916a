//! The engine `lxc`: unprivileged containers.
//!
//! ```text
//! volume/launch.json    command, environment, stop signal; the container cannot reach it
//! volume/written.json   what the service last wrote into files such as /etc/hosts
//! volume/rootfs/        the container's files
//! ```
//! `lxc-start` leaves a monitor behind, whose child is the container's first process. The service
//! finds both through the monitor's PID file, and the cgroups through the monitor's own mounts. So
//! it needs no namespace in common with the service that started them.

pub(crate) mod attach;
mod audio;
mod cgroup;
pub(crate) mod changes;
mod config;
mod groups;
pub(crate) mod hang_up;
pub(crate) mod invocation;
pub(crate) mod limits;
mod live;
pub(crate) mod log;
mod lxcfs;
mod mounts;
pub(crate) mod network_losses;
pub(crate) mod report_socket;
mod seccomp;
pub(crate) mod user_limits;

use std::fs::{self, File};
use std::os::fd::OwnedFd;
use std::path::Path;
use std::time::{Duration, Instant};

use engine_protocol::{NicConfig, RunConfig};
use log_format::event::{Cpus, EngineKind, Mac, MissingPrerequisite, Problem};
use log_format::ids::RecoveryPointId;

use self::cgroup::Cgroups;
pub(crate) use self::cgroup::is_frozen;
use self::groups::FirstProcess;
use crate::context::CallContext;
use crate::engine::{
    Guest, KILL_TIMEOUT, Load, MainProcess, ServerDir, ServerEngine, State, VolumeSource,
};
use crate::network::netlink::{self, Link};
use crate::network::sip::private_link;
use crate::network::{self, announcements, filter, ports};
use crate::nic_names::NicNames;
use crate::problem::{IoContext, failed, invalid};
use crate::process::{Process, wait_for};
use crate::program::{self, first_missing_program};
use crate::stores::{Pause, VolumeStore, has_subvolumes};
use crate::volume::ROOTFS;
use crate::volume::launch::{self, Launch};
use crate::{console, images, records};

/// How long a new container may take to install its signal handlers or to get a usable address.
const READY_TIMEOUT: Duration = Duration::from_secs(3);

pub(crate) struct Lxc;

struct Container {
    server_dir: ServerDir,
    monitor: Process,
}

impl ServerEngine for Lxc {
    fn missing_prerequisite(&self) -> Option<MissingPrerequisite> {
        first_missing_program(&[
            ("lxc-start", "lxc"),
            ("ip", "iproute2"),
            ("unshare", "util-linux"),
        ])
    }

    fn admit(&self, _: &RunConfig) -> Result<(), Problem> {
        Ok(())
    }

    fn fill(
        &self,
        draft: &Path,
        source: &VolumeSource<'_>,
        context: &CallContext,
    ) -> Result<(), Problem> {
        images::fill(draft, source, context)
    }

    fn check_snapshot(&self, folder: &Path) -> Result<(), Problem> {
        check_volume(folder).map(drop)
    }

    fn start(
        &self,
        server_dir: &ServerDir,
        definition: &RunConfig,
        volume: &Path,
    ) -> Result<Box<dyn Guest>, Problem> {
        let launch = check_volume(volume)?;
        let rootfs = volume.join(ROOTFS);
        let names = NicNames::choose(&crate::guest::former_nics(volume), definition);
        names.write(&server_dir.folder)?;
        crate::guest::update(volume, definition, &names);
        seccomp::write(server_dir, volume)?;
        let first_process = FirstProcess::of(&launch)?;
        let port_lines = filter::lxc_lines(&server_dir.name, definition);
        let config = config::render(
            &server_dir.name,
            definition,
            &names,
            &first_process.launch,
            &config::Machine::probe(),
        ) + &config::to_config_text(
            &[
                first_process.config_lines,
                lxcfs::config_lines(),
                limits::config_lines(server_dir),
                port_lines,
            ]
            .concat(),
        );
        let json =
            serde_json::to_string(&launch).failed_to("describe the container's first process")?;
        for (file, text) in [
            (launch::FILE, json),
            ("config", config),
            (
                mounts::FILE,
                mounts::render(&server_dir.name, &mounts::Machine::probe()),
            ),
        ] {
            records::write_if_changed(&server_dir.folder.join(file), text.as_bytes())?;
        }
        records::remove(&server_dir.folder.join(live::FILE))
            .failed_to("remove a file of the last run")?;
        console::mark_start(&server_dir.folder);
        let mut command = program::command("unshare");
        if definition
            .nic
            .as_ref()
            .is_some_and(|nic| nic.bridge.is_none())
        {
            // Without a bridge, the host's end of the veth pair goes into an empty network
            // namespace.
            command.arg("--net");
        }
        command.args([
            "--mount",
            "--propagation",
            "slave",
            "sh",
            "-c",
            include_str!("lxc/start.sh"),
            "start",
        ]);
        command
            .arg(&server_dir.name)
            .arg(&server_dir.folder)
            .arg(&rootfs)
            .args(&first_process.arguments);
        let started = program::run(&mut command, &CallContext::default());
        Container::find(server_dir)
            .filter(|container| container.init_process().is_some())
            .map_or_else(
                || Err(why_not_running(server_dir, started.err())),
                |container| Ok(Box::new(container) as Box<dyn Guest>),
            )
    }

    fn find(&self, server_dir: &ServerDir) -> Option<Box<dyn Guest>> {
        Some(Box::new(Container::find(server_dir)?))
    }

    fn snapshot(
        &self,
        server_dir: &ServerDir,
        store: &dyn VolumeStore,
        point: RecoveryPointId,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let container = Container::find(server_dir);
        let Some(cgroups) = container.as_ref().and_then(Container::cgroups) else {
            return store.snapshot(server_dir.server, point, None, context);
        };
        // Snapshots of several subvolumes are consistent only if nothing writes between them.
        let volume = store.volume(server_dir.server)?;
        let may_skip_freeze = !volume.as_deref().is_some_and(has_subvolumes);
        let audio_detector = audio::AudioDetector::default();
        let has_call = || {
            may_skip_freeze
                && container
                    .as_ref()
                    .and_then(Container::init_process)
                    .is_some_and(|init| audio_detector.has_traffic(&init))
        };
        if has_call() {
            return store.snapshot(server_dir.server, point, None, context);
        }
        // Flush before the freeze: writing cached data takes most of a snapshot's time.
        if let Some(volume) = volume {
            File::open(volume)
                .and_then(|volume_file| Ok(rustix::fs::syncfs(volume_file)?))
                .failed_to("flush the pool")?;
        }
        // Check again, since a phone call may have begun during the flush.
        let pause: Pause<'_> = &|take_snapshot| {
            if has_call() {
                take_snapshot()
            } else {
                cgroups.while_frozen(take_snapshot)
            }
        };
        store.snapshot_paused(server_dir.server, point, pause, context)
    }

    /// Removes the NICs that were added after the start, since LXC removes only those that it has
    /// made. Such a NIC would answer for its addresses until the kernel frees the container's
    /// network, while the server starts elsewhere.
    fn clean_up(&self, server_dir: &ServerDir) {
        let links = netlink::links().unwrap_or_default();
        for port in filter::PortFiles(&server_dir.folder).ports(&links) {
            // The kernel may remove the port by itself meanwhile.
            let _ = ports::remove(port);
        }
    }

    fn boot_limit(&self) -> Duration {
        Duration::from_secs(10)
    }
}

/// Returns a volume's launch settings. Fails unless the volume holds a container.
fn check_volume(volume: &Path) -> Result<Launch, Problem> {
    let launch = Launch::read(volume)?;
    if !fs::symlink_metadata(volume.join(ROOTFS)).is_ok_and(|metadata| metadata.is_dir()) {
        return Err(invalid(format!("the volume has no folder {ROOTFS}")));
    }
    Ok(launch)
}

/// Updates the name servers, addresses and time zone in a running container's files. The host name
/// stays that of the last start, as it does in the container's kernel.
pub(crate) fn update_files(server_dir: &ServerDir, volume: &Path, definition: &RunConfig) {
    let config = fs::read_to_string(server_dir.folder.join("config")).unwrap_or_default();
    let name = config::host_name_in(&config)
        .unwrap_or(&definition.name)
        .to_owned();
    crate::guest::update(
        volume,
        &RunConfig {
            name,
            ..definition.clone()
        },
        &NicNames::read(&server_dir.folder),
    );
}

/// Limits a running container's LXC monitor to 2% of a CPU, or lifts that limit. With the limit the
/// monitor writes about a megabyte of console output a second.
pub(crate) fn set_monitor_throttle(server_dir: &ServerDir, is_slow: bool) {
    if let Some(Err(error)) = Container::find(server_dir)
        .and_then(|container| cgroup::limit_monitor(&container.monitor, is_slow.then_some(Cpus(2))))
    {
        tracing::warn!("vps" = %server_dir.server, "cannot limit the rate of a container's output: {error}");
    }
}

fn why_not_running(server_dir: &ServerDir, problem: Option<Problem>) -> Problem {
    match (log::first_error(&server_dir.folder), problem) {
        (Some(cause), _) => failed(format!("LXC cannot start the container: {cause}")),
        (None, Some(problem)) => problem,
        (None, None) => failed(format!(
            "the container ended at once: {}",
            console::last_output(&server_dir.folder)
        )),
    }
}

impl Container {
    fn find(server_dir: &ServerDir) -> Option<Self> {
        let monitor =
            Process::from_pid_file(&server_dir.folder.join("pid"), &server_dir.name, |user| {
                user == 0
            })?;
        Some(Self {
            server_dir: server_dir.clone(),
            monitor,
        })
    }

    /// The container's first process. A container that reboots gets a new one.
    fn init_process(&self) -> Option<Process> {
        self.monitor
            .children()
            .into_iter()
            .find(|child| child.namespace_pids().last() == Some(&1))
    }

    fn nic_names(&self) -> NicNames {
        NicNames::read(&self.server_dir.folder)
    }

    fn cgroups(&self) -> Option<Cgroups<'_>> {
        Cgroups::of(&self.monitor, &self.init_process()?)
    }

    fn in_network<T: Send>(
        &self,
        work: impl FnOnce() -> Result<T, Problem> + Send,
    ) -> Result<T, Problem> {
        self.init_process()
            .ok_or_else(|| failed("the container has ended"))?
            .in_network(work)
    }

    fn stop_signal(&self, init: &Process) -> i32 {
        let launch = Launch::read(&self.server_dir.folder).ok();
        let by_name =
            || launch::usual_stop_signal(&init.stat().map(|stat| stat.name).unwrap_or_default());
        launch
            .and_then(|launch| launch.stop_signal)
            .unwrap_or_else(by_name)
    }
}

/// Whether the container's init is ready for a signal. Linux drops a signal to PID 1 unless that
/// process handles or blocks it.
fn is_ready_for_signal(init: &Process, signal: i32) -> bool {
    let has_signal_in = |set| {
        let bits = init
            .status_field(set)
            .and_then(|bits| u64::from_str_radix(&bits, 16).ok());
        bits.is_some_and(|bits| bits >> (signal - 1) & 1 == 1)
    };
    has_signal_in("SigCgt")
        || has_signal_in("SigBlk")
        || init.age().is_none_or(|age| age >= READY_TIMEOUT)
}

impl Guest for Container {
    fn state(&self) -> State {
        let primary = self
            .in_network(|| network::nics(&self.nic_names()))
            .ok()
            .and_then(|nics| nics.into_iter().next());
        State {
            mac: primary.map(|(_, mac)| mac),
            pause: None,
            is_outdated: self.is_outdated(),
        }
    }

    fn main_process(&self) -> Option<MainProcess> {
        let init = self
            .init_process()
            .filter(|init| init.stat().is_some_and(|stat| stat.has_called_exec))?;
        MainProcess::of(
            EngineKind::Lxc,
            &init,
            Cgroups::of(&self.monitor, &init)?.freezer_files(),
        )
    }

    fn ports<'a>(&self, links: &'a [Link]) -> Result<Vec<&'a Link>, Problem> {
        let init = self
            .init_process()
            .ok_or_else(|| failed("the container has ended"))?;
        ports::of_namespace(
            links,
            &init
                .open_network_namespace()
                .failed_to("find the container's network")?,
        )
    }

    fn has_live_changes(&self, definition: &RunConfig) -> bool {
        self.needs_reconfiguration(definition)
    }

    fn reconfigure(&self, definition: &RunConfig) -> Result<(), Problem> {
        self.apply_definition(definition)
    }

    fn resume(&self) -> Result<(), Problem> {
        Ok(())
    }

    fn announce_macs(&self) -> Result<(), Problem> {
        self.in_network(|| announcements::announce_macs(&network::nics(&self.nic_names())?))
    }

    fn announce(&self) -> Result<(), Problem> {
        self.in_network(|| announcements::announce_addresses(&self.nic_names()))
    }

    fn set_mac(&self, mac: Mac) -> Result<(), Problem> {
        self.watch_for_reboot()?;
        self.in_network(|| {
            let primary = network::nics(&self.nic_names())?.into_iter().next();
            announcements::announce_macs(&[(
                primary
                    .ok_or_else(|| failed("the server has no interface"))?
                    .0,
                mac,
            )])
        })
    }

    fn shut_down(&self, grace: Duration) -> bool {
        let start = Instant::now();
        let Some(init) = self.init_process() else {
            return true;
        };
        wait_for(grace, || {
            is_ready_for_signal(&init, self.stop_signal(&init))
        });
        init.signal(self.stop_signal(&init));
        wait_for(grace.saturating_sub(start.elapsed()), || init.has_ended())
    }

    fn kill(&self) -> Result<(), Problem> {
        // The monitor ends by itself, after it has removed the cgroups and the NIC.
        let has_ended = wait_for(KILL_TIMEOUT, || {
            if let Some(init) = self.init_process() {
                init.kill();
                self.recover();
            }
            self.monitor.has_ended()
        });
        if has_ended {
            Ok(())
        } else {
            Err(failed(
                "the container was killed, but its processes have not ended",
            ))
        }
    }

    fn has_ended(&self) -> bool {
        self.monitor.has_ended()
    }

    fn open_isolated_network(&self, nic: &NicConfig) -> Result<OwnedFd, Problem> {
        self.monitor.in_network(|| {
            let links = netlink::links().failed_to("list the server's ports")?;
            let port = self.ports(&links)?.into_iter().next();
            private_link::open_isolated(
                &port
                    .ok_or_else(|| failed("the server has no interface"))?
                    .name,
                nic,
            )
        })?;
        self.monitor
            .open_network_namespace()
            .map(OwnedFd::from)
            .failed_to("find the container's network")
    }

    fn restore_network(&self) -> Result<(), Problem> {
        self.restore_addresses_and_routes()
    }

    fn processor_time(&self) -> Option<Duration> {
        self.cgroups()?.processor_time()
    }

    fn memory_bytes(&self) -> Option<u64> {
        self.cgroups()?.memory_bytes()
    }

    fn pressure(&self) -> Option<engine_protocol::audio::ResourcePressure> {
        let cgroups = self.cgroups()?;
        let init = self.init_process()?;
        Some(crate::pressure::of_container(
            |controller| cgroups.folder(controller),
            &init.path("net/snmp"),
        ))
    }

    fn lower_priority(&self) {
        self.cgroups().inspect(Cgroups::lower_weights);
    }

    fn load(&self) -> Load {
        self.cgroups()
            .map(|cgroups| cgroups.sample_load())
            .unwrap_or_default()
    }

    fn recover(&self) {
        if let Some(cgroups) = self.cgroups() {
            cgroups.thaw();
        }
    }
}
