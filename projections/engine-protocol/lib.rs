//! The protocol between a host and its engine service, the privileged process that runs servers and
//! keeps their data. The main types are [`EngineRequest`] and [`EngineResponse`]. Requests that
//! change a server carry an [`EpochToken`], so that a late one is refused.
//!
//! Every request is idempotent: one that is already fulfilled succeeds, and an interrupted one
//! starts again. The service validates all values, and refuses unknown JSON fields. A new field is
//! omitted while it has its default value, so that an older service keeps working.

mod alone;
mod archives;
pub mod audio;
mod ceph_files;
pub mod fencing;
mod guard;
mod inbound;
mod isolation;
mod lease;
mod listing;
mod liveness;
mod manifest;
mod metrics;
mod migration;
mod neighbours;
mod repository;
mod routing;
mod sentences;
pub mod session;
mod setup;
mod shared;
mod test_call;
mod toll_fraud;
mod wake;

use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::{
    Capacity, EngineKind, HealthCheckSetting, HostCapabilities, Mac, Nic, PoolChange, PoolSite,
    Rate, ServerOption, Stop, StoreKind, TestCall,
};
use log_format::ids::{Epoch, HostId, ImageId, RecoveryPointId, ServerId, TaskId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

pub use self::alone::{AloneRequest, AloneResult, Exclusivity, Startable};
pub use self::archives::{
    ArchiveRequest, ArchiveSession, ImportResult, ServerSource, StoredCopy, StoredServer,
};
pub use self::ceph_files::{CephConfigError, check_ceph_pool, read_ceph_files};
pub use self::guard::{Guard, GuardedNetwork};
pub use self::inbound::{
    Admitted, Inbound, PortVisit, PortVisits, USUAL_SIP_PORTS, with_usual_sip_ports,
};
pub use self::isolation::{FORGED_MARK, FilterReport, Isolation, Reach};
pub use self::lease::LeaseGrant;
pub use self::listing::{ImportPass, ListedFile, Listing, MACHINE_ID_FILE};
pub use self::liveness::{
    Connection, DamagedFile, ExitCause, Gauges, HealthCheck, HealthCheckResult, HealthProbe,
    LimitUsage, Liveness, MISSING_DISK, MemoryKills, POOL_LABEL, PauseReason, PoolFault, PoolFlaw,
    PoolLiveness, RunExit, ServerLiveness, SnapshotTrouble,
};
pub use self::manifest::{Manifest, ManifestAddress, ManifestNic};
pub use self::metrics::{BusiestProcesses, Counters};
pub use self::migration::{Devices, Hardware, MigrationRequest, MigrationSession};
pub use self::neighbours::AddressProbe;
pub use self::repository::{
    DAMAGE_PREFIX, RepositoryAccess, RepositoryFindings, RepositoryMaintenance, RepositoryRequest,
    RepositorySecrets, RepositorySession, StoredBackup,
};
pub use self::routing::{
    Claim, EncryptedPeer, Encryption, ForwardedServer, HookResult, NAT_PORTS, OutsideAddress,
    Routing, RoutingReport, TunnelledNetwork, is_hook_name, tunnel_address, tunnel_number,
};
pub use self::sentences::{FailureSentence, FallbackSentence, PrerequisiteSentence, Recognised};
pub use self::setup::{ECHO_NUMBER, GuestSetup, SipAccount, TELEPHONE_TEMPLATES};
pub use self::shared::{Attachment, OrphanedImage, SharedRequest, image_pool};
pub use self::test_call::{EchoAccount, TestCallOrder};
pub use self::toll_fraud::{EndingRequest, HookedCall, TollOrders};
pub use self::wake::{DeadConnection, HiddenResets};

/// The version of this protocol. A host of 0.3.0 asks for it before it starts a server.
pub const VERSION: u32 = 2;
/// The error of [`EngineRequest::CheckRequirements`] if the only obstacle is an old volume.
pub const VOLUME_IN_THE_WAY: &str = "an earlier volume of the server is in the way";

/// A server and its epoch, which rises whenever the server changes hosts. The service
/// stores the highest epoch that it has seen, and refuses requests with a lower one. After
/// [`EngineRequest::Wipe`] it also refuses the same epoch, except for another wipe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Fence", deny_unknown_fields)]
pub struct EpochToken {
    #[serde(rename = "vps")]
    pub server: ServerId,
    /// The server's epoch, as the sender of the request knows it.
    pub epoch: Epoch,
}

/// What a new volume is filled with.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum Contents {
    /// The name of a template in the catalogue.
    Template(String),
    /// An image at this path: an OCI layout for `lxc`, a disk or a kernel for `qemu`.
    Image(String),
    /// A snapshot in the same pool. The volume stays intact when the snapshot is dropped.
    Point {
        /// The snapshot's server: the same one at a takeover, another one for a clone.
        of: ServerId,
        point: RecoveryPointId,
    },
    /// An image that was added to the cluster. A pool that lacks it answers with `Missing`.
    Added(ImageId),
}

/// A plain-text password. Its `Debug` output hides the text, so it never appears in logs.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Password(pub String);

impl std::fmt::Debug for Password {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("Password")
    }
}

/// An address of a server, with its NIC.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NicConfig {
    /// The host's bridge that the NIC is attached to; `None` if the NIC is isolated.
    pub bridge: Option<String>,
    /// Whether the administrator manages the bridge, so that a start fails while it is missing.
    /// Otherwise a missing bridge is created with the gateway's address, unless the host already
    /// reaches the network's range.
    #[serde(default)]
    pub awaits_bridge: bool,
    /// The server's address, with the prefix of its network.
    pub address: IpNet,
    /// The network's gateway. The gateway of the first IPv4 and first IPv6 address is a default
    /// route.
    pub gateway: IpAddr,
    pub mac: Mac,
    /// The number in the NIC's name. All addresses of a NIC have the same bridge and MAC address.
    #[serde(default, skip_serializing_if = "is_default")]
    pub number: u8,
    /// Whether packets that leave this address's network get the host's address as their source
    /// (NAT).
    #[serde(default, skip_serializing_if = "is_default")]
    pub has_nat: bool,
    /// The VLAN of the NIC's port on its bridge. The guest sends and receives without a tag.
    #[serde(default, skip_serializing_if = "is_default")]
    pub vlan: Option<u16>,
}

impl NicConfig {
    /// Whether the gateway needs a route of its own, since it lies outside the address's prefix.
    pub fn has_gateway_outside_prefix(&self) -> bool {
        !self.address.contains(&self.gateway)
            && !matches!(self.gateway, IpAddr::V6(address) if address.is_unicast_link_local())
    }

    /// The NIC's name inside a container.
    pub fn nic_name(&self) -> String {
        Nic::name_of(self.number)
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// The settings that an engine needs to run a server from its volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RunConfig {
    /// The host name inside the server. On the host, the server is named only by its id.
    pub name: String,
    pub engine: EngineKind,
    /// The name of the pool that holds the server's volume.
    pub pool: String,
    /// The server's memory limit, in bytes.
    pub memory_bytes: u64,
    /// Whether `qemu` may emulate the processor.
    pub may_emulate: bool,
    /// The server's primary address, if it has a NIC.
    #[serde(rename = "card")]
    pub nic: Option<NicConfig>,
    /// The server's other addresses, in the order of their NICs.
    #[serde(default, skip_serializing_if = "is_default")]
    pub more_addresses: Vec<NicConfig>,
    /// The server's options, such as its CPU limit.
    #[serde(default, skip_serializing_if = "is_default")]
    pub options: Vec<ServerOption>,
    /// The name servers of the server's networks; empty: the guest gets those of its host.
    #[serde(default, skip_serializing_if = "is_default")]
    pub name_servers: Vec<IpAddr>,
    /// Whether [`EngineRequest::TestBoot`] waits longer for SIP, since the server is known to
    /// answer it.
    #[serde(default)]
    pub expects_sip: bool,
    /// The health check of [`EngineRequest::TestBoot`]; `None`: SIP on its usual port.
    #[serde(rename = "test_check", default, skip_serializing_if = "is_default")]
    pub test_health_check: Option<HealthCheckSetting>,
    /// The call that [`EngineRequest::TestBoot`] makes once the server has passed its check.
    #[serde(default, skip_serializing_if = "is_default")]
    pub test_call: Option<Box<TestCallOrder>>,
    /// The server's external address and ports, if it has port forwards.
    #[serde(default, skip_serializing_if = "is_default")]
    pub outside: Option<Box<OutsideAddress>>,
}

impl RunConfig {
    /// All addresses of the server, the primary one first.
    pub fn addresses(&self) -> impl Iterator<Item = &NicConfig> {
        self.nic.iter().chain(&self.more_addresses)
    }

    /// The first address of each NIC.
    pub fn nics(&self) -> impl Iterator<Item = &NicConfig> {
        let mut last = None;
        self.addresses()
            .filter(move |config| last.replace(config.number) != Some(config.number))
    }

    /// The addresses whose gateways are the default routes: the first of IPv4, and of IPv6.
    pub fn default_routes(&self) -> impl Iterator<Item = &NicConfig> {
        let first = |is_ipv4| {
            self.addresses()
                .find(|config| config.gateway.is_ipv4() == is_ipv4)
        };
        first(true).into_iter().chain(first(false))
    }

    /// Detaches all NICs from their bridges, so that the server has no network.
    pub fn isolate(&mut self) {
        for config in self.nic.iter_mut().chain(&mut self.more_addresses) {
            config.bridge = None;
        }
    }
}

/// What a target host must have before a server is stopped in order to move there.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TargetRequirements {
    #[serde(rename = "vps")]
    pub server: ServerId,
    /// The server's settings. The engine, the pool and the bridges that they name must be usable.
    pub definition: RunConfig,
    /// The pool must hold this snapshot, and have space for a volume made from it.
    pub point: Option<RecoveryPointId>,
    /// Whether the server's memory must be available.
    pub is_memory_checked: bool,
}

/// A request from a host to its engine service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum EngineRequest {
    /// Asks for the protocol version. Answered by [`EngineResponse::Version`].
    Version,
    /// Asks for the host's engines, stores and pools. Answered by [`EngineResponse::Capabilities`].
    #[serde(rename = "Survey")]
    Capabilities,
    /// Lists the running servers. Answered by [`EngineResponse::Running`].
    Observe,
    /// Asks for the runs, endings and pauses of servers, and the faults of pools. Answered by
    /// [`EngineResponse::Liveness`], without a wait for a guest or a disk.
    #[serde(rename = "Vitals")]
    Liveness,
    /// Checks these servers concurrently. Answered by [`EngineResponse::HealthCheckResults`] within
    /// 4 s.
    #[serde(rename = "Ask")]
    CheckHealth(Vec<HealthCheck>),
    /// Sends one bare ACK for each connection through the running server's own port, so that the
    /// peer notices that the connection is dead. Takes about a millisecond for each.
    Wake(ServerId, RunConfig, Vec<DeadConnection>),
    /// Ends the foreign and premium calls of a running server. Takes up to half a minute with a
    /// hook.
    #[serde(rename = "Tolls")]
    TollFraud(ServerId, RunConfig, Box<TollOrders>),
    /// Registers at a running server's address, and calls its echo. Answered by
    /// [`EngineResponse::Called`] within half a minute.
    TestCall(ServerId, NicConfig, TestCallOrder),
    /// Starts or stops hiding from a server's TCP peers that the server is stopping or booting.
    HideResets(HiddenResets),
    /// Asks for the size and free space of each pool. Answered by [`EngineResponse::Space`].
    Space,
    /// Asks for a server's disk and memory use. Answered by [`EngineResponse::Usage`], within a
    /// second or two however busy the host is.
    Inspect(ServerId),
    /// Reads the counters of these servers, without a wait for a guest or a disk. Answered by
    /// [`EngineResponse::Counters`].
    Counters(Vec<ServerId>),
    /// Counts the audio of these servers from now on, and of no others. Answered by
    /// [`EngineResponse::Audio`].
    Audio(Vec<ServerId>),
    /// Scans all processes of the machine. Answered by [`EngineResponse::BusiestProcesses`], within
    /// a second or two however busy the host is.
    BusiestProcesses,
    /// Lists a server's snapshots in a pool. Answered by [`EngineResponse::Points`]. A pool that
    /// cannot be used is an error, never an empty list.
    Points {
        #[serde(rename = "vps")]
        server: ServerId,
        pool: String,
    },
    /// Measures a snapshot's size, which may take long. Answered by [`EngineResponse::Bytes`].
    Measure {
        #[serde(rename = "vps")]
        server: ServerId,
        pool: String,
        point: RecoveryPointId,
    },
    /// Measures a server's volume as a quota counts it: a container's data, or a machine's whole
    /// disk with the files beside it. Answered by [`EngineResponse::Bytes`].
    MeasureVolume(ServerId),
    /// Fails with the reason if this host could not start a server. It changes nothing.
    #[serde(rename = "Check")]
    CheckRequirements(TargetRequirements),
    /// Makes a pool, and answers with the new [`EngineResponse::Capabilities`].
    MakePool {
        name: String,
        /// The pool's kind of store: btrfs, ZFS or qcow2.
        kind: StoreKind,
        /// Where the pool keeps its data: the default folder, a loop file, or existing storage.
        site: PoolSite,
    },
    /// Grows, repairs or removes the pool with this name, and answers with the new
    /// [`EngineResponse::Capabilities`]. A pool that holds a volume or a snapshot is not removed.
    ChangePool(String, PoolChange),
    /// Asks for the host's memory, pools and MAC addresses, with those of these gateways. Answered
    /// by [`EngineResponse::Capacity`].
    Capacity(Vec<IpAddr>),
    /// Sets what guests must not reach. Answered by [`EngineResponse::Filtered`].
    Isolate(Isolation),
    /// Asks which addresses have reached a server's ports. Answered by [`EngineResponse::Visits`].
    Visits(ServerId),
    /// Keeps guests from hosts and private networks. Answered by [`EngineResponse::Filtered`].
    Guard(Guard),
    /// Lists the open connections to hosts that this guard would refuse if they were new. Answered
    /// by [`EngineResponse::ServicesInUse`].
    ServicesInUse(Guard),
    /// Sets the host's tunnels, routes, forwards and hooks. Answered by [`EngineResponse::Routed`].
    Route(Routing),
    /// Creates the volume of a server. Fails if a volume of an earlier epoch still exists.
    MakeVolume {
        #[serde(rename = "fence")]
        epoch_token: EpochToken,
        pool: String,
        /// The template, image or snapshot that the volume is filled from.
        contents: Contents,
        /// The root password. An image needs this or an SSH key, and its own password is refused.
        password: Option<Password>,
        /// The new guest's SSH keys, variables and SIP accounts.
        #[serde(default, skip_serializing_if = "is_default")]
        setup: GuestSetup,
    },
    /// Replaces the volume of a stopped server by a copy of one of its snapshots in the same pool.
    /// A volume that was made in the token's epoch stays, so that a late repetition of this request
    /// cannot discard what the server has written since.
    ReplaceVolume {
        /// The server, in an epoch that is later than that of its volume.
        #[serde(rename = "fence")]
        epoch_token: EpochToken,
        /// The pool of volume and snapshot.
        pool: String,
        point: RecoveryPointId,
    },
    /// Unpacks an image into a pool, which keeps it as the snapshot [`ImageId::snapshot`] until
    /// [`EngineRequest::DropSnapshot`]. Answered by [`EngineResponse::Bytes`] or
    /// [`EngineResponse::BytesOfExport`].
    AddImage {
        image: ImageId,
        pool: String,
        /// A path on this host, with `:TAG` if needed, `docker://…`, or a [`ServerSource`].
        source: String,
    },
    /// Starts a server with these settings. A server that already runs is reattached to its
    /// bridge and resumed if necessary. Then its addresses are announced on the network. Answered
    /// by [`EngineResponse::Started`].
    Start(EpochToken, RunConfig),
    /// Applies changed addresses and options to a running container, and announces it on the
    /// network. A running VM gets its changed filter and rate limits. Answered by
    /// [`EngineResponse::Started`].
    Reconfigure(EpochToken, RunConfig),
    /// Starts a server without a network, and checks whether it stays up and answers SIP.
    /// Then kills it. Answered by [`EngineResponse::TestBooted`].
    #[serde(rename = "Try")]
    TestBoot(EpochToken, RunConfig),
    /// Stops a server, and kills it after the given grace period in seconds. Answered by
    /// [`EngineResponse::Stopped`].
    Stop(EpochToken, u32),
    /// Changes the MAC address of a running container and announces it. Answered by
    /// [`EngineResponse::Started`].
    SetMac(EpochToken, Mac),
    /// Removes a server's definition and volume, including leftovers of interrupted
    /// requests. Kills the server if it runs. Its snapshots are kept.
    Wipe(EpochToken),
    /// Takes a read-only snapshot; a running server is frozen for that moment.
    Snapshot(EpochToken, RecoveryPointId),
    /// Asks whether a server's volume still has the data of this snapshot. The time identifies a
    /// round of copies, for which the pool is flushed once. Answered by
    /// [`EngineResponse::Unchanged`].
    IsUnchanged(EpochToken, RecoveryPointId, Timestamp),
    /// Removes a snapshot from a pool, including a partly received copy of it.
    DropSnapshot {
        #[serde(rename = "vps")]
        server: ServerId,
        pool: String,
        point: RecoveryPointId,
    },
    /// Renews, releases and ends leases. The kernel unplugs a server when its lease ends, and the
    /// server runs on. Answered by [`EngineResponse::Leased`].
    LeaseFrom(LeaseGrant),
    /// Stops all servers for good if the machine is shutting down, and otherwise does nothing.
    /// Answered by [`EngineResponse::ShutDown`].
    ShutDown,
    /// Writes manifests, adopts a pool, or waits for an import.
    Archive(ArchiveRequest),
    /// Runs an operation in a restic repository.
    Repository(RepositoryAccess, RepositoryRequest),
    /// Prepares or concludes a live move to this host.
    Migration(MigrationRequest),
    /// Runs an operation in a shared pool.
    Shared(SharedRequest),
    /// Removes the old volume that a move within the host has left behind in this pool. The epoch
    /// is that of the move, and the server keeps running. Repeating the request does nothing.
    DropVolume(EpochToken, String),
    /// Gives the fence agent its orders. Answered by [`EngineResponse::Findings`].
    Watch(fencing::Orders),
    /// Prepares or starts servers without the cluster.
    Alone(AloneRequest),
    /// Probes which machines have these addresses. Answered by [`EngineResponse::Neighbours`] in a
    /// tenth of a second.
    Probe(AddressProbe),
}

impl EngineRequest {
    /// The server whose snapshots this request reads or adds to, if any.
    pub const fn snapshot_owner(&self) -> Option<ServerId> {
        if let Self::CheckRequirements(TargetRequirements { server, .. })
        | Self::Snapshot(EpochToken { server, .. }, _)
        | Self::ReplaceVolume {
            epoch_token: EpochToken { server, .. },
            ..
        }
        | Self::MakeVolume {
            contents: Contents::Point { of: server, .. },
            ..
        } = self
        {
            Some(*server)
        } else {
            None
        }
    }
}

/// The state of a running server, as its engine reports it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Running {
    #[serde(rename = "vps")]
    pub server: ServerId,
    /// The MAC address that the server's primary NIC has now.
    pub mac: Option<Mac>,
    /// Whether the server has lost a bridge, is paused, or has rebooted into its former settings.
    /// [`EngineRequest::Start`] repairs that, or fails with the reason.
    #[serde(default)]
    pub is_impaired: bool,
}

/// The size of a pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Space {
    pub pool: String,
    /// The pool's total size, in bytes.
    pub total_bytes: u64,
    /// The pool's free space, in bytes.
    pub free_bytes: u64,
}

/// A process of a server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Process {
    /// The process's PID inside the server.
    pub id: u32,
    /// The process's name. This text comes from the server, so it is untrusted.
    pub name: String,
    /// The process's CPU use, in thousandths of one processor.
    pub cpu_permille: u32,
    /// The process's resident memory, in bytes.
    pub memory_bytes: u64,
}

/// The disk space, memory and CPU that a server uses.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Usage {
    /// The size to which the server's volume can grow, in bytes.
    pub provisioned_bytes: u64,
    /// The bytes of data in the volume; `None` if they are not counted yet.
    pub referenced_bytes: Option<u64>,
    /// The bytes that the volume shares with no snapshot and no clone.
    pub exclusive_bytes: Option<u64>,
    /// The bytes of memory that the server uses; `None` if it does not run.
    pub memory_bytes: Option<u64>,
    /// The server's five busiest processes.
    pub processes: Vec<Process>,
    /// The age of these figures in milliseconds, if the measurement missed its deadline.
    pub stale_millis: Option<u64>,
}

/// The answer to a request that succeeded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum EngineResponse {
    /// The request succeeded, and has no result to return.
    Done,
    /// The service's [`VERSION`].
    Version(u32),
    /// The host's engines, stores, templates and pools.
    #[serde(rename = "Survey")]
    Capabilities(HostCapabilities),
    Running(Vec<Running>),
    /// The state of servers and pools.
    #[serde(rename = "Vitals")]
    Liveness(Liveness),
    /// The result of each health check, in the order of the request.
    #[serde(rename = "Replies")]
    HealthCheckResults(Vec<(ServerId, HealthCheckResult)>),
    Space(Vec<Space>),
    Usage(Usage),
    /// The counters of each server that was asked for.
    Counters(Vec<(ServerId, Counters)>),
    /// The audio of each server whose ports count it, or why the kernel cannot count.
    Audio(Result<Vec<audio::ServerAudio>, log_format::event::Problem>),
    BusiestProcesses(BusiestProcesses),
    /// The resources that the host has for servers.
    Capacity(Capacity),
    /// The running servers whose filters have caught packets in the last hour.
    Filtered(Vec<FilterReport>),
    /// Pairs of a guest's address and the host's service to which that guest is connected.
    ServicesInUse(Vec<(IpAddr, std::net::SocketAddr)>),
    /// The visits to a server's ports; `None` if the server does not run, or visits are not
    /// recorded.
    Visits(Option<PortVisits>),
    /// The state of the host's routing.
    Routed(Box<RoutingReport>),
    /// The finished snapshots.
    Points(Vec<RecoveryPointId>),
    /// The size of a snapshot, in bytes.
    Bytes(u64),
    /// The size in bytes of an added image or a new volume whose image file is a server's export.
    BytesOfExport(u64),
    /// The server is running, in this state.
    Started(Running),
    /// The server has stayed up in [`EngineRequest::TestBoot`].
    #[serde(rename = "Tried")]
    TestBooted {
        /// Whether the server has passed its check, if only as [`HealthCheckResult::Nearby`].
        answers_sip: bool,
    },
    /// The server has stayed up in [`EngineRequest::TestBoot`], and passed its check on the route
    /// that phones take.
    Reached,
    /// The result of a test call, without its MOS. A test boot that made a call returns this
    /// instead of `Reached`.
    Called(TestCall),
    /// The server is stopped; `None` if it was not running before the request.
    Stopped(Option<Stop>),
    /// The leases are in force.
    Leased {
        /// Whether the kernel unplugs a server at the end of its lease. If not, the service stops
        /// the server then, within its grace period.
        unplugs: bool,
    },
    /// The result of [`EngineRequest::ShutDown`].
    ShutDown {
        /// Whether the machine is shutting down, and no server runs or starts any more.
        has_stopped: bool,
    },
    /// The servers that have data in a pool.
    #[serde(rename = "Holdings")]
    StoredServers(Vec<StoredServer>),
    /// The backups in a repository, the oldest first.
    Backups(Vec<StoredBackup>),
    /// The backups in a repository, and what else was found there.
    Tidied(Vec<StoredBackup>, RepositoryFindings),
    /// The downtime in milliseconds, if a live move has brought a VM here and it has run. After the
    /// answer `None`, that move never starts the VM here.
    Arrived(Option<u32>),
    /// Whether a volume is known to have the data of a snapshot.
    Unchanged(bool),
    /// The clients of other hosts that Ceph refuses.
    Fenced(Vec<String>),
    /// Recommended changes, each with the command that makes it.
    Advice(Vec<log_format::event::MissingPrerequisite>),
    /// What the fence agent has found.
    Findings(fencing::Findings),
    /// The servers of other hosts that an administrator has started here, as they were known then.
    Borrowed(Vec<Startable>),
    /// The servers that start without the cluster.
    Alone(Vec<AloneResult>),
    /// The addresses that have answered a probe, with each MAC address that has them.
    Neighbours(Vec<(IpAddr, Mac)>),
}

/// The priority of some work in the engine service.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Priority {
    /// A server or its phones are waiting for the work.
    #[default]
    Usual,
    /// The work makes or tests a replica or a backup, so it yields to the running servers.
    Background,
}

/// A snapshot to be copied into another pool, mostly of another host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TransferRequest {
    /// The task that requested the transfer.
    #[serde(rename = "job")]
    pub task: TaskId,
    /// The snapshot's server, and that server's epoch.
    #[serde(rename = "fence")]
    pub epoch_token: EpochToken,
    pub point: RecoveryPointId,
    /// The name of the source pool, which holds the snapshot.
    pub from_pool: String,
    /// The host that receives the copy; it may be the source host itself.
    pub to_host: HostId,
    /// The name of the target pool, which must have the same kind of store as the source pool.
    pub to_pool: String,
    /// The snapshot that both sides should have as the base of an incremental copy, according to
    /// the log. If another base is used, the result gives the reason.
    pub expected_base: Option<RecoveryPointId>,
    /// The transfer's rate limit in Mbit/s, if any.
    pub limit_mbps: Option<u32>,
    /// Whether the snapshot is sent back for a rollback. The target then accepts it even if it has
    /// dropped it before.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_return: bool,
}

/// The progress of a long request or a transfer. It is never written to the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Progress {
    /// The bytes processed so far.
    pub done_bytes: u64,
    /// The total bytes, if they can be estimated.
    pub total_bytes: Option<u64>,
    /// Whether a transfer sends only the changes since a base snapshot.
    pub is_incremental: bool,
    /// A transfer's rate over the last fifteen seconds.
    pub rate: Option<Rate>,
}

/// Formats a number of bytes for people, such as `160.42 KiB`.
pub fn format_bytes(bytes: u64) -> String {
    let units = [(40, "TiB"), (30, "GiB"), (20, "MiB"), (10, "KiB")];
    match units.into_iter().find(|(shift, _)| 1 << shift <= bytes) {
        Some((shift, unit)) => {
            let number = format!("{:.2}", bytes as f64 / (1_u64 << shift) as f64);
            format!(
                "{} {unit}",
                number.trim_end_matches('0').trim_end_matches('.')
            )
        }
        None => format!("{bytes} B"),
    }
}
