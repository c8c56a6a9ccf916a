//! A virtual server, its network cards and its use of resources.

use log_format::ids::ServerId;
use serde::{Deserialize, Serialize};

use super::{
    AddressFilter, FilteredPackets, OffNetwork, PoolKind, ServerBackup, ServerEndings,
    ServerExposure, ServerFailover, ServerProblem, ServerSafety, ServerSurvival, Service, Trunks,
};
use crate::Time;
use crate::cluster::HostName;
pub use crate::protection::RuleMode;

/// A virtual server (a container or a virtual machine), with its settings and its state.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "Vps", default)]
pub struct Server {
    /// The server's id, which does not change when the server is renamed or moved.
    pub id: String,
    pub name: String,
    #[serde(rename = "partition")]
    pub customer: String,
    #[serde(rename = "partition_display_name")]
    pub customer_display_name: Option<String>,
    /// What is wrong with it, the worst first. `bad_calls` is about the last hour. A pool that
    /// another host shares counts as a copy.
    pub troubles: Vec<super::ServerTrouble>,
    /// The server's state. `unknown` means that its host or the host's engine service does not
    /// answer. A server whose service is checked is `starting` until its first answer.
    pub state: ServerState,
    pub unreachable: Option<super::Unreachable>,
    pub forwards: Vec<super::ServerForward>,
    pub ports: super::ServerPortRules,
    /// The names of its certificate.
    pub certificate_names: Vec<String>,
    pub lost: Option<super::LostReachability>,
    pub move_warnings: Vec<super::MoveWarning>,
    /// Why the state is off_network.
    pub off_network: Option<OffNetwork>,
    pub since: Time,
    pub wanted: WantedState,
    /// Whether the server's host has reported the result of the last start, stop or change.
    pub settled: bool,
    pub problem: Option<ServerProblem>,
    /// Whether the server's engine has started it, whatever its service does.
    pub booted: bool,
    pub service: Service,
    /// How its host checks the service: auto, off, sip:PORT or command:LINE.
    pub check: String,
    pub restart_when_silent: bool,
    pub trunks: Trunks,
    /// The country in which its calls are at home, as set or learned; null if that is not known.
    pub home_country: Option<String>,
    /// The countries that it may always call, without those of its customer.
    pub always_call: Vec<String>,
    #[serde(rename = "tolls")]
    pub toll_fraud: super::TollFraudProtection,
    /// The server's place in a failover, a drain and a boot of its host: a higher one comes first.
    pub priority: u32,
    /// How a virtual machine boots: bios or uefi. Null for a container.
    pub firmware: Option<Firmware>,
    /// The processor that was chosen for a virtual machine. Null: it keeps that of its first start.
    pub cpu_model: Option<String>,
    /// The name or the path of the ISO in a virtual machine's drive.
    pub iso: Option<String>,
    /// Set while the server's host is down, its failover is automatic, and no takeover is at work.
    pub failover: Option<ServerFailover>,
    /// `gateway`: it stays on the network while its host hears the gateway. `majority`: it leaves
    /// when its host loses the majority and its standbys. Null: it has no lease.
    pub fence: Option<super::Fence>,
    /// Why its fence is `majority`.
    pub fence_reason: Option<super::FenceReason>,
    /// That in words.
    pub fence_detail: Option<String>,
    /// Whether it answers its standbys on the phones' network. They ask while its host is down.
    pub answers_standbys: Option<bool>,
    /// The site that has taken the server over. It cannot start here until its failback.
    pub taken_over_by: Option<String>,
    /// The source from which this cluster has taken the server over.
    pub from_site: Option<String>,
    pub endings: Option<ServerEndings>,
    pub host: HostName,
    pub former_host: Option<HostName>,
    pub epoch: u64,
    pub pool: String,
    pub engine: EngineKind,
    /// The template's name, or the image's name or path, from which the server was created.
    pub template: String,
    pub memory_bytes: u64,
    /// The server's CPU limit, as a number of processors. Null means no limit.
    pub cpus: Option<f64>,
    /// The most that a container's files may take. Null: as much as its pool can spare.
    pub disk_bytes: Option<u64>,
    /// The most processes and threads of a container. Null for a virtual machine.
    pub processes: Option<u32>,
    /// The swap that a container may use. Null for a virtual machine.
    pub swap_bytes: Option<u64>,
    /// The most megabytes a second that the server reads, and that it writes. Null: no limit.
    pub io_mbps: Option<u32>,
    /// The most megabits a second that each card sends, and that it receives. Null: no limit.
    pub bandwidth_mbps: Option<u32>,
    /// What happens to packets that the server sends with an address that is not its own.
    pub address_filter: AddressFilter,
    /// The further IP addresses, ranges and MAC addresses with which the server may send.
    pub allowed_addresses: Vec<String>,
    pub filtered: Vec<FilteredPackets>,
    /// The time zone that a container gets at each start. Null: the guest has its own.
    pub time_zone: Option<String>,
    pub allow_emulation: bool,
    pub grace_seconds: u32,
    /// The name of the network that contains the server's primary address.
    pub network: Option<String>,
    /// The primary IP address: the first address of the first network card.
    pub address: Option<String>,
    /// The configured MAC address of the first network card.
    pub mac: Option<String>,
    pub nics: Vec<ServerNic>,
    /// The MAC address that the running server uses. If `mac` differs, it applies at the next
    /// start.
    pub running_mac: Option<String>,
    pub last_stop: Option<ServerStop>,
    /// The protection rules whose mode for this server overrides the cluster's, by rule name.
    #[serde(with = "as_object")]
    #[cfg_attr(
        feature = "schemas",
        schemars(with = "std::collections::BTreeMap<String, RuleMode>")
    )]
    pub rules: Vec<(String, RuleMode)>,
    pub bad_registrations_per_minute: Option<u32>,
    pub exclude_from_backup: BackupExclusion,
    pub safety: ServerSafety,
    pub replication_jobs: Vec<String>,
    pub backup_jobs: Vec<String>,
    pub recovery: Option<ServerRecovery>,
    /// If its pool is shared: the other hosts that have the pool. A takeover there loses no write.
    pub shared_with: Option<Vec<HostName>>,
    pub backup: Option<ServerBackup>,
    /// Set if the server is not fully covered by replication or backups.
    pub exposure: Option<ServerExposure>,
    pub drilled_at: Option<Time>,
    /// The id of the newest running task on this server.
    pub task: Option<String>,
    pub created_at: Time,
}

/// A network card of a virtual server.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsNic", default)]
pub struct ServerNic {
    /// The interface name inside a container, such as eth0.
    pub name: String,
    pub mac: String,
    pub bridge: Option<String>,
    pub addresses: Vec<ServerAddress>,
}

/// An address of a virtual server.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsAddress", default)]
pub struct ServerAddress {
    pub network: String,
    pub address: String,
}

/// How a virtual server has stopped.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsStop", default)]
pub struct ServerStop {
    /// Whether the server shut down within its grace period, without being killed.
    pub graceful: bool,
    pub grace_seconds: u32,
    pub took_ms: u64,
}

/// The age of a server's newest recovery point, and the highest acceptable age.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsRecovery", default)]
pub struct ServerRecovery {
    /// When the newest recovery point on another host was taken.
    pub taken_at: Option<Time>,
    /// The host that stores the server's newest recovery point.
    pub host: Option<HostName>,
    /// The site that stores it, if the server is replicated to no host of this cluster.
    pub site: Option<String>,
    /// The sites that get the server's next copies.
    pub copied_to_sites: Vec<String>,
    /// The hosts that get the server's next copies. After a move they may differ from the targets
    /// of its jobs.
    pub copied_to: Vec<HostName>,
    /// The age of the newest recovery point on another host.
    pub age_seconds: Option<u64>,
    /// The age above which the recovery point is late: two replication intervals plus a margin of
    /// up to an hour.
    pub goal_seconds: Option<u64>,
    pub late: bool,
}

/// A virtual server with its current storage, memory and CPU usage, as its host reports them.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsWithUsage", default)]
pub struct ServerWithUsage {
    #[serde(flatten)]
    pub server: Server,
    pub storage: ServerStorage,
    pub load: Option<ServerLoad>,
    /// What would become of it if its host died now. Null while a site runs it.
    pub survival: Option<ServerSurvival>,
}

/// The pool and the disk usage of a server's volume.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsStorage", default)]
pub struct ServerStorage {
    pub pool: String,
    pub kind: Option<PoolKind>,
    /// The size to which the volume can grow.
    pub provisioned_bytes: Option<u64>,
    /// The size of all data in the volume, including data shared with snapshots or clones.
    pub referenced_bytes: Option<u64>,
    /// The size of the data that the volume shares with no snapshot or clone.
    pub exclusive_bytes: Option<u64>,
}

/// The memory usage and the busiest processes of a running server.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsLoad", default)]
pub struct ServerLoad {
    pub memory_bytes: Option<u64>,
    pub processes: Vec<ServerProcess>,
    /// When these figures were sampled. Set only if the host was too busy to take a new sample.
    pub stale_since: Option<Time>,
}

/// One of the busiest processes of a server.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsProcess", default)]
pub struct ServerProcess {
    pub id: u32,
    pub name: String,
    pub cpu_percent: f64,
    pub memory_bytes: u64,
}

/// A virtual server's id and name.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsName", default)]
pub struct ServerName {
    pub id: String,
    pub name: String,
}

impl ServerName {
    pub fn new(id: ServerId, name: &str) -> Self {
        Self {
            id: id.to_string(),
            name: name.to_owned(),
        }
    }
}

/// Pairs as the members of a JSON object, in their order.
mod as_object {
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};
    use serde_json::Map;

    use super::RuleMode;

    pub(super) fn serialize<S: Serializer>(
        pairs: &[(String, RuleMode)],
        out: S,
    ) -> Result<S::Ok, S::Error> {
        out.collect_map(pairs.iter().map(|(name, mode)| (name, mode)))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        json: D,
    ) -> Result<Vec<(String, RuleMode)>, D::Error> {
        let pair =
            |(name, mode)| Ok((name, RuleMode::deserialize(mode).map_err(D::Error::custom)?));
        Map::deserialize(json)?.into_iter().map(pair).collect()
    }
}

words! {
    /// Whether a server is a container or a virtual machine.
    EngineKind { Lxc = "lxc", Qemu = "qemu" }
}

words! {
    /// The state of a virtual server that users see.
    ServerState {
        Creating = "creating",
        Starting = "starting",
        Running = "running",
        NotAnswering = "not_answering",
        OffNetwork = "off_network",
        Paused = "paused",
        KeepsEnding = "keeps_ending",
        Stopping = "stopping",
        Stopped = "stopped",
        Failed = "failed",
        Moving = "moving",
        Deleting = "deleting",
        Unknown = "unknown",
    }
}

words! {
    /// The state that a server was last told to have.
    WantedState { Running = "running", Stopped = "stopped" }
}

words! {
    /// How a virtual machine boots.
    Firmware { Bios = "bios", Uefi = "uefi" }
}

words! {
    /// When backup jobs leave a server out.
    BackupExclusion { Never = "never", Next = "next", Always = "always" }
}
