//! The requests that a host makes of its engine service, and their responses.
//!
//! Every request can be repeated: one that is fulfilled already succeeds, and one that was cut off
//! begins again. The service trusts none of the values, and refuses members that it does not know.
//! A new member is left out while it has its default, so that an older service can go on.

use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::{EngineKind, HostCapabilities, Mac, PoolSite, Rate, Stop, StoreKind, VpsOption};
use log_format::ids::{Epoch, HostId, JobId, PointId, VpsId};
use serde::{Deserialize, Serialize};

/// The version of this protocol. A service of version 1 does not know [`EngineRequest::Version`],
/// and silently ignores unknown members.
pub const VERSION: u32 = 2;

/// Names a virtual server and its epoch in the log. The service keeps the highest epoch that it has
/// seen on disk, and refuses lower ones; after [`EngineRequest::Wipe`] also the same one, except
/// for that request itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Fence {
    /// The virtual server.
    pub vps: VpsId,
    /// Its epoch.
    pub epoch: Epoch,
}

/// What a new volume is filled with.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum Contents {
    /// A template of the catalogue.
    Template(String),
    /// An image at this path: an OCI layout for `lxc`, a disk or a kernel for `qemu`.
    Image(String),
    /// A snapshot in the same pool. The volume stays whole when the snapshot is dropped.
    Point {
        /// The snapshot's virtual server: the same one at a takeover, another one for a clone.
        of: VpsId,
        /// The snapshot.
        point: PointId,
    },
}

/// A password in clear, which no trace shows.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Password(pub String);

impl std::fmt::Debug for Password {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("Password")
    }
}

/// An address of a virtual server, with its network card.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NicConfig {
    /// The host's bridge; `None`: the card leads nowhere.
    pub bridge: Option<String>,
    /// Whether the bridge is the administrator's, so that a start fails while it is missing.
    /// Otherwise a missing bridge is made with the gateway's address, unless the host reaches the
    /// network's range already.
    #[serde(default)]
    pub awaits_bridge: bool,
    /// The server's address, with the prefix of its network.
    pub address: IpNet,
    /// The gateway of its network. That of the first address of each family is the default route.
    pub gateway: IpAddr,
    /// The MAC address.
    pub mac: Mac,
    /// The number in the card's name. All addresses of a card have the same bridge and MAC address.
    #[serde(default, skip_serializing_if = "is_default")]
    pub number: u8,
}

impl NicConfig {
    /// The card's name inside a container.
    pub fn card_name(&self) -> String {
        format!("eth{}", self.number)
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// All that an engine needs to run a volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RunConfig {
    /// The host name inside. On the host, only ids are used as names.
    pub name: String,
    /// The engine.
    pub engine: EngineKind,
    /// The pool of its volume.
    pub pool: String,
    /// Its memory.
    pub memory_bytes: u64,
    /// Whether `qemu` may emulate the processor.
    pub may_emulate: bool,
    /// Its primary address, if it has a card.
    pub card: Option<NicConfig>,
    /// Its other addresses, in the order of their cards.
    #[serde(default, skip_serializing_if = "is_default")]
    pub more_addresses: Vec<NicConfig>,
    /// Its options.
    #[serde(default, skip_serializing_if = "is_default")]
    pub options: Vec<VpsOption>,
    /// Whether [`EngineRequest::TestBoot`] waits longer for SIP, since the server is known to
    /// answer it.
    #[serde(default)]
    pub expects_sip: bool,
}

impl RunConfig {
    /// All its addresses.
    pub fn addresses(&self) -> impl Iterator<Item = &NicConfig> {
        self.card.iter().chain(&self.more_addresses)
    }

    /// The first address of each card.
    pub fn cards(&self) -> impl Iterator<Item = &NicConfig> {
        let mut last = None;
        self.addresses().filter(move |own| last.replace(own.number) != Some(own.number))
    }

    /// The addresses whose gateways are the default routes: the first of IPv4, and of IPv6.
    pub fn default_routes(&self) -> impl Iterator<Item = &NicConfig> {
        let first = |is_ipv4| self.addresses().find(|own| own.gateway.is_ipv4() == is_ipv4);
        first(true).into_iter().chain(first(false))
    }

    /// Makes all its cards lead nowhere.
    pub fn isolate(&mut self) {
        self.card.iter_mut().chain(&mut self.more_addresses).for_each(|own| own.bridge = None);
    }

    fn needs_version_2(&self) -> bool {
        !self.options.is_empty()
            || !self.more_addresses.is_empty()
            || self.cards().any(|card| card.number != 0)
    }
}

/// What a host must have before a virtual server is stopped for it elsewhere.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Needs {
    /// The virtual server.
    pub vps: VpsId,
    /// Its engine, pool and bridge must be usable.
    pub definition: RunConfig,
    /// The pool must hold this snapshot, and have room for a volume made from it.
    pub point: Option<PointId>,
    /// Whether the server's memory must be available.
    pub is_memory_checked: bool,
}

/// A request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum EngineRequest {
    /// Answered by [`EngineResponse::Version`].
    Version,
    /// Answered by [`EngineResponse::Survey`].
    Survey,
    /// Answered by [`EngineResponse::Running`].
    Observe,
    /// Answered by [`EngineResponse::Space`].
    Space,
    /// Answered by [`EngineResponse::Usage`], within a second or two however busy the host is.
    Inspect(VpsId),
    /// Answered by [`EngineResponse::Points`]. A pool that cannot be used is an error, never an
    /// empty list.
    Points {
        /// The virtual server whose snapshots are listed.
        vps: VpsId,
        /// The pool.
        pool: String,
    },
    /// Counts the data of a snapshot, which may take long. Answered by [`EngineResponse::Bytes`].
    Measure {
        /// Its virtual server.
        vps: VpsId,
        /// The pool.
        pool: String,
        /// The snapshot.
        point: PointId,
    },
    /// Fails with the reason if this host could not start a virtual server. It changes nothing.
    Check(Needs),
    /// Sends OPTIONS requests to a running server, for two seconds at most. Answered by
    /// [`EngineResponse::Tried`]; a server that does not run does not answer.
    Probe(VpsId, Option<NicConfig>),
    /// Makes a pool, and answers with the new [`EngineResponse::Survey`].
    MakePool {
        /// Its name.
        name: String,
        /// Its store.
        kind: StoreKind,
        /// Where.
        site: PoolSite,
    },
    /// Makes the volume of a virtual server. One that an earlier epoch left is an error.
    MakeVolume {
        /// The virtual server.
        fence: Fence,
        /// The pool.
        pool: String,
        /// What it is filled with.
        contents: Contents,
        /// Root's password. An OCI image needs one that is not its own.
        password: Option<Password>,
    },
    /// Defines a virtual server as given and starts it. One that runs is plugged into its bridge
    /// and continued, if it needs that. Then announces it to its neighbours, and answers with
    /// [`EngineResponse::Started`].
    Start(Fence, RunConfig),
    /// Gives a running container its changed addresses and options, and announces it. Answered by
    /// [`EngineResponse::Started`].
    Reconfigure(Fence, RunConfig),
    /// Starts a virtual server whose card leads nowhere, and watches whether it stays up and
    /// answers SIP. Then kills it. Answered by [`EngineResponse::Tried`].
    #[serde(rename = "Try")]
    TestBoot(Fence, RunConfig),
    /// Stops a virtual server, and kills it after so many seconds. Answered by
    /// [`EngineResponse::Stopped`].
    Stop(Fence, u32),
    /// Changes the MAC address of a running container and announces it. Answered by
    /// [`EngineResponse::Started`].
    SetMac(Fence, Mac),
    /// Removes the definition and the volume of a virtual server, and all that a cut request left
    /// of them. Kills it if it runs. Its snapshots stay.
    Wipe(Fence),
    /// Takes a read-only snapshot; a running server is frozen for that moment.
    Snapshot(Fence, PointId),
    /// Removes a snapshot from a pool, and what has arrived of it so far.
    DropSnapshot {
        /// Its virtual server.
        vps: VpsId,
        /// The pool.
        pool: String,
        /// The snapshot.
        point: PointId,
    },
    /// Renews the lease of the virtual servers that another host could take over. When a lease runs
    /// out, the service stops the server, and starts it again only under a new lease. Leases
    /// outlive the service.
    Lease {
        /// How long from now.
        millis: u64,
        /// These get a new lease; each with the grace period of its stop.
        renewed: Vec<(VpsId, u32)>,
        /// These need none any more. The leases of all others run on.
        released: Vec<VpsId>,
    },
}

impl EngineRequest {
    /// Whether a service of version 1 cannot do all that it asks for.
    pub fn needs_version_2(&self) -> bool {
        if let Self::Start(_, config)
        | Self::TestBoot(_, config)
        | Self::Check(Needs { definition: config, .. }) = self
        {
            return config.needs_version_2();
        }
        matches!(self, Self::Reconfigure(..))
    }

    /// The virtual server whose points this request reads or adds to.
    pub const fn concerns_points_of(&self) -> Option<VpsId> {
        if let Self::Check(Needs { vps, .. })
        | Self::Snapshot(Fence { vps, .. }, _)
        | Self::MakeVolume { contents: Contents::Point { of: vps, .. }, .. } = self
        {
            Some(*vps)
        } else {
            None
        }
    }
}

/// A virtual server that runs, as its engine shows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Running {
    /// The virtual server.
    pub vps: VpsId,
    /// The MAC address that its primary card really has.
    pub mac: Option<Mac>,
    /// Whether it has lost a bridge, is paused, or has rebooted into former settings.
    /// [`EngineRequest::Start`] mends that, or says why not.
    #[serde(default)]
    pub is_impaired: bool,
}

/// The size of a pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Space {
    /// The pool.
    pub pool: String,
    /// All of it.
    pub total_bytes: u64,
    /// What is free.
    pub free_bytes: u64,
}

/// A process of a virtual server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Process {
    /// Its number inside.
    pub id: u32,
    /// Its name. Text from the virtual server.
    pub name: String,
    /// Thousandths of one processor.
    pub cpu_permille: u32,
    /// Its resident memory.
    pub memory_bytes: u64,
}

/// What a virtual server uses.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Usage {
    /// The size to which its volume can grow.
    pub provisioned_bytes: u64,
    /// The data of its volume; `None`: not counted yet.
    pub referenced_bytes: Option<u64>,
    /// The data that it shares with no snapshot and no clone.
    pub exclusive_bytes: Option<u64>,
    /// Its memory in use, while it runs.
    pub memory_bytes: Option<u64>,
    /// Its five busiest processes.
    pub processes: Vec<Process>,
    /// Set if sampling missed its deadline: the figures are this old.
    pub stale_millis: Option<u64>,
}

/// The answer to a request that succeeded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum EngineResponse {
    /// It is done.
    Done,
    /// The service's [`VERSION`].
    Version(u32),
    /// What the service can do.
    Survey(HostCapabilities),
    /// The virtual servers that run.
    Running(Vec<Running>),
    /// The size of each pool.
    Space(Vec<Space>),
    /// What a virtual server uses.
    Usage(Usage),
    /// The finished snapshots.
    Points(Vec<PointId>),
    /// The data of a snapshot.
    Bytes(u64),
    /// It runs.
    Started(Running),
    /// It was asked for SIP; after [`EngineRequest::TestBoot`], it also stayed up.
    Tried {
        /// Whether it answered an OPTIONS request on port 5060.
        answers_sip: bool,
    },
    /// It does not run; `None`: it did not before.
    Stopped(Option<Stop>),
}

/// A snapshot to be copied into another pool, mostly of another host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TransferRequest {
    /// The job that wants it.
    pub job: JobId,
    /// The snapshot's virtual server.
    pub fence: Fence,
    /// The snapshot.
    pub point: PointId,
    /// The pool that has it.
    pub from_pool: String,
    /// The target; may be this host.
    pub to_host: HostId,
    /// The target's pool, of the same store.
    pub to_pool: String,
    /// The base that the log expects both sides to have. Another base needs a reason.
    pub expected_base: Option<PointId>,
    /// The highest rate in Mbps.
    pub limit_mbps: Option<u32>,
}

/// How far a long request or a transfer has come. It is never in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Progress {
    /// Bytes so far.
    pub done_bytes: u64,
    /// Bytes in all, if they can be estimated.
    pub total_bytes: Option<u64>,
    /// Of a transfer: whether it has a base.
    pub is_incremental: bool,
    /// Of a transfer: the measurements of the last fifteen seconds.
    pub rate: Option<Rate>,
}

/// Such as `160.42 KiB`.
pub fn bytes_in_words(bytes: u64) -> String {
    let units = [(40, "TiB"), (30, "GiB"), (20, "MiB"), (10, "KiB")];
    match units.into_iter().find(|(shift, _)| 1 << shift <= bytes) {
        Some((shift, unit)) => {
            let number = format!("{:.2}", bytes as f64 / (1_u64 << shift) as f64);
            format!("{} {unit}", number.trim_end_matches('0').trim_end_matches('.'))
        }
        None => format!("{bytes} B"),
    }
}
