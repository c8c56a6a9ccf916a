//! Whether servers and pools are alive, and whether a server answers.

use std::fmt;

use log_format::event::HealthCheckSetting;
use log_format::ids::ServerId;
use serde::{Deserialize, Serialize};

use crate::NicConfig;

/// The state of a host's servers and pools.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Liveness {
    /// Every server that is running or has exited unexpectedly.
    pub servers: Vec<ServerLiveness>,
    pub pools: Vec<PoolLiveness>,
}

/// The current run of a server, and its unrequested exits.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerLiveness {
    #[serde(rename = "vps")]
    pub server: ServerId,
    /// The time since this run began; `None` without a process. A reboot from inside begins a new
    /// run.
    pub run_millis: Option<u64>,
    /// Why the server is paused, if it is. The freeze for a snapshot is no pause.
    pub pause: Option<PauseReason>,
    /// The last ten unrequested exits, oldest first. A stop or a wipe clears them.
    pub endings: Vec<RunExit>,
    /// The number of unrequested exits since the last stop.
    pub ending_count: u32,
    /// The last five lines of output before the last exit. They come from the guest, so they are
    /// untrusted.
    pub last_output: Vec<String>,
    /// The latest measurements of the current run.
    #[serde(default)]
    pub gauges: Gauges,
    /// The name that the PBX gave in its last answer of this run. It is untrusted.
    #[serde(default)]
    pub pbx: Option<String>,
    /// The programs of this run that were killed for lack of memory.
    #[serde(default)]
    pub memory_kills: Option<MemoryKills>,
}

/// The kernel has killed programs of a container for lack of memory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemoryKills {
    /// The name of the last killed program. The guest chooses it.
    pub program: String,
    /// The time since the last kill.
    pub ago_millis: u64,
}

/// Whether a running server is on the network, and how near it is to its limits. `None`: unknown.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gauges {
    /// Whether the server is on the network, as far as its own port shows.
    pub connection: Option<Connection>,
    /// The bytes in a container's volume.
    pub disk: Option<LimitUsage>,
    /// A container's processes and threads.
    pub processes: Option<LimitUsage>,
    /// A problem that the last snapshot has left in the guest; `None` also if there is none.
    #[serde(default)]
    pub snapshot: Option<SnapshotTrouble>,
    /// Whether the server's output shows that systemd has booted into emergency mode.
    #[serde(default)]
    pub is_in_emergency: Option<bool>,
    /// Whether the server has inbound rules that the kernel does not enforce.
    #[serde(default)]
    pub lacks_port_rules: Option<bool>,
}

/// What has gone wrong in a guest around a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum SnapshotTrouble {
    /// A machine's file systems are not thawed yet.
    StillFrozen,
    /// A container's hook fails with `after`.
    HookFails,
    /// A machine's agent has not frozen its file systems, so the snapshot is as after a power cut.
    NotFrozen,
}

/// Whether a running server is on the network.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Connection {
    /// The server is on the network, or has none.
    Connected,
    /// The server's lease has ended, so the kernel passes nothing.
    LeaseEnded,
    /// A port is out of its bridge, or the guest has set its NIC down.
    PortUnplugged,
    /// A container's NIC lacks its address.
    AddressMissing,
}

/// How much of a limit is used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LimitUsage {
    pub used: u64,
    pub limit: u64,
}

impl LimitUsage {
    /// Whether at least `percent` of the limit is used.
    pub fn is_at_least_percent(self, percent: u8) -> bool {
        u128::from(self.limit) * u128::from(percent) <= u128::from(self.used) * 100
    }
}

/// Why a server is paused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PauseReason {
    /// A write to a machine's disk has failed.
    PoolFull,
    /// A container was frozen, or a machine was paused for another reason.
    Other,
}

/// An exit of a server that was not requested.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunExit {
    /// The time since the run ended.
    pub ago_millis: u64,
    /// How long the run lasted.
    pub ran_millis: u64,
    pub cause: ExitCause,
}

/// What ended a container's first process, or QEMU.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ExitCause {
    /// The kernel killed the process for lack of memory.
    OutOfMemory,
    /// The process exited with this code. A guest that powers itself off has the code 0.
    Exit(i32),
    /// This signal killed the process.
    Signal(i32),
    /// The guest rebooted within seconds of its last reboot.
    Reboot,
    /// Nothing recorded the cause.
    Unknown,
}

impl fmt::Display for ExitCause {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OutOfMemory => out.write_str("killed for lack of memory"),
            Self::Exit(code) => write!(out, "exit code {code}"),
            Self::Signal(number) => write!(out, "killed by signal {number}"),
            Self::Reboot => out.write_str("rebooted from inside"),
            Self::Unknown => out.write_str("unknown cause"),
        }
    }
}

/// The state of a pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PoolLiveness {
    pub pool: String,
    /// The fault that the last poll of the pool found.
    pub fault: Option<PoolFault>,
    /// Whether one of its disks is missing or has had errors; `None` if that is not known.
    #[serde(default)]
    pub has_failing_disk: Option<bool>,
    /// The problems of the pool's disks, valid only if `has_failing_disk` is `Some`. Version 0.2.0
    /// reports none.
    #[serde(default)]
    pub flaws: Vec<PoolFlaw>,
}

impl PoolLiveness {
    /// `flaws` is `None` if the state of the disks is unknown.
    pub fn new(pool: String, fault: Option<PoolFault>, flaws: Option<Vec<PoolFlaw>>) -> Self {
        let is_disk = |flaw: &PoolFlaw| matches!(flaw, PoolFlaw::FailingDisk(_));
        let has_failing_disk = flaws.as_ref().map(|flaws| flaws.iter().any(is_disk));
        Self {
            pool,
            fault,
            has_failing_disk,
            flaws: flaws.unwrap_or_default(),
        }
    }
}

/// The word that a user types to refer to a missing disk.
pub const MISSING_DISK: &str = "missing";
/// The label of a btrfs that `palisade setup` has made.
pub const POOL_LABEL: &str = "palisade";

/// Why a pool that works may lose data, or stop.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PoolFlaw {
    /// This disk has errors; `None`: a disk is missing.
    FailingDisk(Option<String>),
    /// A part of a mirror has one good copy only.
    Unmirrored,
    /// Metadata runs out of space, although the pool has free space.
    LacksMetadata,
    /// The last scrub found blocks without a good copy. These files use them.
    Damaged(Vec<DamagedFile>),
    /// The scrub that was due has failed, for this reason.
    Unscrubbed(String),
}

/// A file that cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DamagedFile {
    #[serde(rename = "vps")]
    pub server: ServerId,
    /// The file's path, which the guest has chosen.
    pub path: String,
    /// Whether the file is in the server's newest snapshot on this host, rather than in its volume.
    pub is_copy: bool,
}

/// Why a pool cannot be used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PoolFault {
    /// The pool accepts no writes.
    ReadOnly,
    /// The pool is not mounted, or its file or dataset is missing.
    Gone,
    /// Ceph does not complete the host's writes.
    CephStalled,
    /// Ceph accepts no writes, since it is full or the pool has reached its quota.
    CephFull,
}

/// A check of one server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HealthCheck {
    #[serde(rename = "vps")]
    pub server: ServerId,
    #[serde(rename = "ask")]
    pub probe: HealthProbe,
}

/// How a server is checked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum HealthProbe {
    /// An OPTIONS request, over UDP and then TCP. Any SIP response counts.
    Sip {
        /// The address to ask, which for a machine must be on its first NIC; `None` for a
        /// container's loopback address.
        #[serde(rename = "card")]
        nic: Option<NicConfig>,
        port: u16,
    },
    /// A line for `/bin/sh -c` in a container, which must exit with 0.
    Command(String),
    /// Whether the gateway of this NIC answers a container's ARP or neighbour discovery.
    Gateway(NicConfig),
}

impl HealthProbe {
    /// The probe for a health check setting; `None` if the setting names none.
    pub fn from_setting(check: HealthCheckSetting, nic: Option<NicConfig>) -> Option<Self> {
        match check {
            HealthCheckSetting::Sip(port) => Some(Self::Sip { nic, port }),
            HealthCheckSetting::Command(line) => Some(Self::Command(line)),
            HealthCheckSetting::Auto | HealthCheckSetting::Off => None,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum HealthCheckResult {
    /// The server has answered. SIP has taken the route of a phone: through the server's port, from
    /// outside its subnet.
    Answered,
    /// The server has not answered in time, or its command has failed.
    Silent,
    /// The server could not be checked: it does not run, or this host cannot send the probe.
    Unknown,
    /// The PBX has answered SIP only from nearby: a container from its own address, a machine from
    /// that of its gateway. It may drop unknown sources, or no phone may reach it.
    Nearby,
    /// A container has answered only from its own address, and its gateway does not answer. A
    /// network whose phones are all in its subnet may have no gateway.
    WithoutGateway,
}

impl crate::EngineResponse {
    /// The result of a test boot, or of a snapshot, whose server has given this reply.
    pub const fn from_health_check(reply: HealthCheckResult) -> Self {
        match reply {
            HealthCheckResult::Answered => Self::Reached,
            HealthCheckResult::Nearby | HealthCheckResult::WithoutGateway => {
                Self::TestBooted { answers_sip: true }
            }
            HealthCheckResult::Silent | HealthCheckResult::Unknown => {
                Self::TestBooted { answers_sip: false }
            }
        }
    }
}

impl HealthCheckResult {
    /// Whether the server has answered on any route.
    pub const fn is_alive(self) -> bool {
        matches!(self, Self::Answered) || self.is_only_nearby()
    }

    /// Whether the server has answered, but not on the route that phones take.
    pub const fn is_only_nearby(self) -> bool {
        matches!(self, Self::Nearby | Self::WithoutGateway)
    }
}
