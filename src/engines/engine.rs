//! Engines run servers. They know nothing of epochs, leases or the order of requests.

use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use engine_protocol::{Contents, GuestSetup, NicConfig, Password, RunConfig};
use log_format::event::{EngineKind, Mac, MissingPrerequisite, Problem, Stop};
use log_format::ids::{RecoveryPointId, ServerId};

use crate::context::CallContext;
use crate::network::netlink::Link;
use crate::process::{Process, millis};
use crate::stores::VolumeStore;
use crate::user::User;

/// The host's user id to which root of every container is mapped. The id range is the same on all
/// hosts, so that a snapshot runs anywhere. It lies above the ranges that `useradd` and systemd
/// use.
pub(crate) const FIRST_ID: u32 = 0x7000_0000;
/// How many user ids and group ids a container has.
pub(crate) const IDS: u32 = 65_536;
/// How long a killed server may take to exit, since its last writes may wait for a busy disk.
pub(crate) const KILL_TIMEOUT: Duration = Duration::from_secs(120);

/// The folder and the name under which a server is defined on this host.
#[derive(Debug, Clone)]
pub(crate) struct ServerDir {
    pub(crate) server: ServerId,
    /// Holds what the engine writes: configuration, PID file, sockets, logs.
    pub(crate) folder: PathBuf,
    /// The name for LXC or QEMU. It is unique on the machine, even if several engine services have
    /// the same server.
    pub(crate) name: String,
}

/// The inputs for filling a draft, which is a volume that is still being created.
pub(crate) struct VolumeSource<'a> {
    /// The template, image or snapshot. The store has already copied a snapshot into the draft.
    pub(crate) contents: &'a Contents,
    pub(crate) password: Option<&'a Password>,
    pub(crate) setup: &'a GuestSetup,
    /// An image is read with the rights of this user.
    pub(crate) reader: User,
    /// The folder that caches templates that take long to build.
    pub(crate) cache: &'a Path,
}

/// The memory use and the busiest processes of a running server.
#[derive(Debug, Clone, Default)]
pub(crate) struct Load {
    pub(crate) memory_bytes: Option<u64>,
    pub(crate) processes: Vec<engine_protocol::Process>,
}

/// The state of a running server, as its engine reports it.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct State {
    /// The MAC address that the server's primary NIC has now.
    pub(crate) mac: Option<Mac>,
    pub(crate) pause: Option<Pause>,
    /// Whether a reboot has undone the changes made by [`Guest::reconfigure`].
    pub(crate) is_outdated: bool,
}

/// The process that lives as long as a server runs: a container's first process, or QEMU.
pub(crate) struct MainProcess {
    pub(crate) engine: EngineKind,
    /// The PID and the start time, by the boot clock.
    pub(crate) identity: (u32, Duration),
    /// Becomes readable when the process exits.
    pub(crate) pidfd: OwnedFd,
    /// The files that show whether a container is frozen.
    pub(crate) freezer_files: Vec<PathBuf>,
}

impl MainProcess {
    /// Returns `None` if the process has ended.
    pub(crate) fn of(
        engine: EngineKind,
        process: &Process,
        freezer_files: Vec<PathBuf>,
    ) -> Option<Self> {
        Some(Self {
            engine,
            identity: (process.id(), process.started()?),
            pidfd: process.pidfd()?,
            freezer_files,
        })
    }
}

/// The reason why a virtual machine is paused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Pause {
    /// A write to the machine's disk failed, usually because the pool is full.
    Write,
    Other,
}

/// Creates and starts one kind of server: LXC containers or QEMU machines.
pub(crate) trait ServerEngine: Send + Sync {
    /// The first program that this engine needs and that is not installed, if any.
    fn missing_prerequisite(&self) -> Option<MissingPrerequisite>;

    /// Refuses a server that this host's processor cannot run.
    fn admit(&self, definition: &RunConfig) -> Result<(), Problem>;

    /// Writes all files that a server needs into `draft`, the folder of its unfinished volume.
    fn fill(
        &self,
        draft: &Path,
        source: &VolumeSource<'_>,
        context: &CallContext,
    ) -> Result<(), Problem>;

    /// Fails unless a server could start from a snapshot with the files in this folder.
    fn check_snapshot(&self, folder: &Path) -> Result<(), Problem>;

    /// Starts a stopped server. The caller has created its bridges. The volume is untrusted input.
    fn start(
        &self,
        server_dir: &ServerDir,
        definition: &RunConfig,
        volume: &Path,
    ) -> Result<Box<dyn Guest>, Problem>;

    /// Returns a handle to the server if it is running.
    fn find(&self, server_dir: &ServerDir) -> Option<Box<dyn Guest>>;

    /// Takes a point-in-time snapshot, even if the server starts or stops meanwhile.
    fn snapshot(
        &self,
        server_dir: &ServerDir,
        store: &dyn VolumeStore,
        point: RecoveryPointId,
        context: &CallContext,
    ) -> Result<(), Problem>;

    /// Removes what a stopped server left outside its folder, such as tap interfaces.
    fn clean_up(&self, server_dir: &ServerDir);

    /// How long a server may take from its start to its first SIP answer.
    fn boot_limit(&self) -> Duration;
}

/// A handle to one run of a server. After a restart it does not refer to the new run.
pub(crate) trait Guest: Send + Sync {
    /// The server's current state; the default if the server does not answer within a few seconds.
    fn state(&self) -> State;

    /// `None` while a container starts, reboots or ends.
    fn main_process(&self) -> Option<MainProcess>;

    /// The host-side interfaces (veth or tap) of the server's NICs, in NIC order.
    fn ports<'a>(&self, links: &'a [Link]) -> Result<Vec<&'a Link>, Problem>;

    /// Whether `definition` has changed addresses or options that can be applied without a restart.
    fn has_live_changes(&self, definition: &RunConfig) -> bool;

    /// Applies changed addresses and options to the running server. Its bridges must exist.
    fn reconfigure(&self, definition: &RunConfig) -> Result<(), Problem>;

    /// Resumes the server if it is paused.
    fn resume(&self) -> Result<(), Problem>;

    /// Makes the switches learn the port of the server's MAC addresses, without sending ARP.
    fn announce_macs(&self) -> Result<(), Problem>;

    /// Announces the server's addresses once by gratuitous ARP. The caller has already waited until
    /// the rate limit allows the first frame.
    fn announce(&self) -> Result<(), Problem>;

    /// Changes the MAC address of the server's primary NIC.
    fn set_mac(&self, mac: Mac) -> Result<(), Problem>;

    /// Asks the server to shut down, and returns whether it has done so within `grace`.
    fn shut_down(&self, grace: Duration) -> bool;

    /// Kills the server, and waits until it has ended.
    fn kill(&self) -> Result<(), Problem>;

    fn has_ended(&self) -> bool;

    /// Prepares a server that is on no bridge for health checks. Returns the network namespace that
    /// holds its port.
    fn open_isolated_network(&self, nic: &NicConfig) -> Result<OwnedFd, Problem>;

    /// Restores the configured addresses and default routes that a container's NICs have lost.
    fn restore_network(&self) -> Result<(), Problem>;

    /// The CPU time that the server has used since its start.
    fn processor_time(&self) -> Option<Duration>;

    /// The memory that the server uses now.
    fn memory_bytes(&self) -> Option<u64>;

    /// The counters of the server's lack of resources so far: waiting times and dropped datagrams.
    fn pressure(&self) -> Option<engine_protocol::audio::ResourcePressure>;

    /// Lowers the server's priority below that of the other servers, for the rest of this run.
    fn lower_priority(&self);

    /// Samples the server's memory use and processes. On a busy host that can take long.
    fn load(&self) -> Load;

    /// Cleans up after a snapshot that a killed service left unfinished: thaws a container, or
    /// closes the files that QEMU still holds open.
    fn recover(&self);

    /// Asks the server to shut down, and kills it after the grace period.
    fn stop(&self, grace: Duration) -> Result<Stop, Problem> {
        self.kill_after(grace, &|| self.shut_down(grace))
    }

    /// Calls `wait` unless `grace` is zero, and then kills whatever is left of the server. `wait`
    /// returns whether the server has exited within the grace period.
    fn kill_after(&self, grace: Duration, wait: &dyn Fn() -> bool) -> Result<Stop, Problem> {
        let start = Instant::now();
        let is_graceful = !grace.is_zero() && wait();
        self.kill()?;
        let grace_seconds = grace.as_secs().try_into().unwrap_or(u32::MAX);
        Ok(Stop {
            is_graceful,
            grace_seconds,
            took_millis: millis(start.elapsed()),
        })
    }
}
