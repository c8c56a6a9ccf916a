//! The commands about servers. Hosts send them to each other in the forms defined in `wire`. The
//! types inside them are encoded unchanged, so their variants are only ever added at the end, and
//! their fields never change: see docs/internals/versions.md.

mod batch;
mod calls;
mod certificate;
mod customer;
mod fencing;
mod ports;
mod probed;
mod remote;
mod routing;
mod test_call;
mod wire;

use std::collections::BTreeSet;
use std::net::IpAddr;

use log_format::event::{
    AddressSpan, BackupExclusion, BackupTarget, BridgeState, Capacity, Condition, Dataset,
    EngineKind, FailoverMode, FailoverPolicy, FaultObserved, Filtered, GuestAccess,
    HostCapabilities, ImageOffer, LeasePolicy, Leftover, Mac, NetworkPolicy, NetworkServices,
    Output, OwnRules, PhonesBack, PoolChange, PoolRef, PoolSite, Problem, ReplicationInterval,
    Resource, Schedule, Sealed, ServerNetwork, ServerOption, Source, Step, StoreKind,
};
use log_format::ids::{HostId, RecoveryPointId, RunId, ServerId, TaskId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

pub use self::batch::BatchCommand;
pub use self::calls::{RecordedSystem, RetentionChange};
pub use self::certificate::CertificateCommand;
pub use self::customer::{CustomerCommand, DescriptionChange, NetworkOffer, UsageReport};
pub use self::fencing::FencingReport;
pub use self::ports::PortsChange;
pub use self::probed::{AddressClaim, Probed};
pub use self::remote::{
    FoundRecoveryPoint, IncomingServer, NewImport, NewInvitation, NewRestore, Pairing,
    RemoteCommand, RemoteReport, ReportedServer, SourceChange, Trusted,
};
pub use self::routing::{NewRouting, RoutingCommand};
pub use self::test_call::TestCallCommand;
use self::wire::WireCommand;

/// A placeholder that keeps the position of a variant which no host sends any more. It has no
/// values, so such a variant cannot be decoded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Retired {}

/// A requested address and NIC for a server. The cluster chooses missing values.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct NicRequest {
    /// The name of the network.
    pub network: Option<String>,
    pub address: Option<IpAddr>,
    /// The NIC's MAC address.
    pub mac: Option<Mac>,
}

/// A request for a new server. The cluster chooses the values that are `None`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewServer {
    pub name: String,
    pub source: Source,
    /// The encrypted root password.
    pub password: Option<Sealed>,
    #[serde(rename = "partition")]
    pub customer: Option<String>,
    pub host: Option<HostId>,
    /// The name of the pool that will hold the server's volume.
    pub pool: Option<String>,
    pub engine: Option<EngineKind>,
    pub memory_bytes: Option<u64>,
    /// The seconds that the server gets to shut down before it is killed.
    pub grace_seconds: Option<u32>,
    /// Whether `qemu` may emulate the processor.
    pub may_emulate: bool,
    /// The server's first NIC and address.
    #[serde(rename = "card")]
    pub nic: NicRequest,
    /// Whether the server is started once it has been created.
    pub is_on: bool,
}

impl NewServer {
    /// A request for a server that is started at once and has default settings.
    pub fn named(name: &str, source: Source) -> Self {
        Self {
            name: name.to_owned(),
            source,
            password: None,
            customer: None,
            host: None,
            pool: None,
            engine: None,
            memory_bytes: None,
            grace_seconds: None,
            may_emulate: false,
            nic: NicRequest::default(),
            is_on: true,
        }
    }
}

/// New settings of a server. Those that are `None` stay as they are.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ServerChange {
    pub name: Option<String>,
    /// The new MAC address of the primary NIC.
    pub mac: Option<Mac>,
    /// Whether the MAC address is changed at once, while the server runs.
    pub is_live: bool,
    pub memory_bytes: Option<u64>,
    /// The seconds that the server gets to shut down before it is killed.
    pub grace_seconds: Option<u32>,
    /// When backup jobs skip the server.
    pub exclusion: Option<BackupExclusion>,
    /// The server's overrides of the cluster's protection rules.
    pub rules: Option<OwnRules>,
}

/// The encrypted settings of a new guest, apart from its root password.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedSetup {
    /// The guest's SSH keys, variables and SIP accounts, encrypted.
    pub sealed: Sealed,
    /// Whether the settings include an SSH key with which root can sign in.
    pub has_ssh_key: bool,
}

/// A server to be made as a copy of another one, on the same host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewClone {
    pub original: ServerId,
    pub name: String,
    /// The clone's first NIC.
    #[serde(rename = "card")]
    pub nic: NicRequest,
    /// The name of a replication job that is to include the clone.
    pub replicate: Option<String>,
    /// When backup jobs leave the clone out.
    pub exclusion: BackupExclusion,
    /// Whether the clone starts once it is made.
    pub is_on: bool,
    /// Whether the clone may use the trunks of its original.
    pub with_trunks: bool,
}

/// An image to be added to the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewImage {
    pub name: String,
    /// A path on the host, or a registry's address.
    pub source: String,
    /// The host that reads and unpacks the image.
    pub host: HostId,
    /// The pool into which that host unpacks the image; `None`: its first one for containers.
    pub pool: Option<String>,
    /// The customers that may make servers from the image.
    pub offer: ImageOffer,
}

/// New settings of a network. Those that are `None` stay as they are.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct NetworkChange {
    /// Whether the network's unused addresses are decoys.
    pub has_decoys: Option<bool>,
    pub name_servers: Option<Vec<IpAddr>>,
    /// Whether the guests reach other networks under their host's address.
    pub has_nat: Option<bool>,
}

/// New parts of a network's policy. Those that are `None` stay as they are.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PolicyChange {
    /// The addresses that the cluster gives to servers; `Some(None)`: all of the network.
    pub give: Option<Option<AddressSpan>>,
    /// The other customers whose servers may reach the network.
    pub open_to: Option<Vec<String>>,
    /// Whether the network's servers may reach the console and the API of the hosts.
    pub reaches_console: Option<bool>,
}

/// A schedule to be added or changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScheduleDefinition {
    pub schedule: Schedule,
    /// Whether the schedule is added rather than changed.
    pub is_new: bool,
    /// Whether all runs until the schedule's start time are skipped.
    pub awaits_start_time: bool,
    /// The failover settings of a replication job; `None`: they stay as they are.
    pub failover: Option<FailoverPolicy>,
}

/// Work that interrupts a server, and so may wait for a moment without a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum IdleWork {
    /// Move the server to this host; `None`: back to its previous host.
    Move(Option<HostId>),
    /// Stop the server, with this grace period in seconds or else its configured one.
    Stop(Option<u32>),
    /// Stop the server and start it again.
    Restart,
}

/// New defaults of the cluster. Those that are `None` stay as they are.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct DefaultsChange {
    /// How often servers are copied to another host.
    pub copy_every: Option<ReplicationInterval>,
    /// Whether a server is taken over automatically when its host is down.
    pub failover: Option<FailoverMode>,
    /// Where servers are backed up.
    pub backup: Option<BackupTarget>,
    /// How often the servers' backups get a restore test.
    #[serde(rename = "prove_every")]
    pub restore_test_every: Option<ReplicationInterval>,
}

/// A host's result for a routine copy: a scheduled replication that runs without a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RoutineResult {
    /// The server's data has not changed since its newest recovery point.
    Unchanged,
    /// The server's data may have changed.
    Changed,
    /// The snapshot has arrived. The number is the length of its stream, in bytes.
    Copied(u64),
    /// The snapshot was not taken, or has not arrived.
    Failed,
}

/// A host's report about its own work. A late or duplicate report changes nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Report {
    /// The capabilities of the host's engine service, and the host's lease time in seconds.
    Capabilities {
        capabilities: Option<HostCapabilities>,
        lease_seconds: u32,
    },
    Condition {
        server: ServerId,
        /// The [`Server::generation`](super::Server::generation) on which the host acted.
        generation: u64,
        /// The state that the engine reported.
        condition: Condition,
    },
    /// The result of one step of a task.
    Step {
        task: TaskId,
        step: Step,
        /// The number of earlier failed attempts at this step.
        failures: u8,
        result: Result<Output, Problem>,
    },
    /// The host has removed a volume or snapshot that was marked for removal.
    Cleared {
        leftover: Leftover,
        /// Whether a volume left by a takeover existed and was saved as a snapshot.
        is_kept: bool,
    },
    /// The leader's timer tick. It starts a scheduled run or a run's next copy, or ends a task
    /// whose host is inactive.
    Due,
    /// The state of each network's bridge on the reporting host.
    Bridges(Vec<(ServerNetwork, BridgeState)>),
    /// Snapshots that the log lists are missing from a pool of the reporting host.
    Lost {
        server: ServerId,
        pool: String,
        points: Vec<RecoveryPointId>,
    },
    /// The measured size, in bytes, of a snapshot on the reporting host.
    Measured {
        server: ServerId,
        point: RecoveryPointId,
        bytes: u64,
    },
    /// The memory of the reporting host, and the free space in its pools.
    Capacity(Capacity),
    /// The kinds of packets that the address filters of the reporting host's servers have caught.
    Filtered(Vec<(ServerId, Vec<Filtered>)>),
    /// A server of the reporting host has answered OPTIONS on this port.
    SipAnswered { server: ServerId, port: u16 },
    /// A server of the reporting host does not answer its health check. `since` is the time of the
    /// server's last start according to the log.
    Silent { server: ServerId, since: Timestamp },
    /// A new lease policy of the reporting host. It applies only if the policy in the log dates
    /// from `replaces_since`, so a late report changes nothing.
    LeasePolicy {
        replaces_since: Timestamp,
        policy: LeasePolicy,
    },
    /// These servers of the reporting host need no lease.
    Waive(Vec<ServerId>),
    /// These servers of the reporting host have a lease again. Each comes with the time at which
    /// the log waived its lease.
    Leased(Vec<(ServerId, Timestamp)>),
    /// The leader knows that the lease which this takeover waits for has ended.
    Lapsed(TaskId),
    /// The leader knows that the lease of this server has ended, and its host is down.
    FailOver(ServerId),
    /// The resource usage of a completed day.
    Usage(UsageReport),
    /// The size of the volume of a server on the reporting host, as a quota counts it.
    VolumeSize { server: ServerId, bytes: u64 },
    /// A fault of a host has begun, or is over.
    Fault(FaultObserved),
    /// The phones that this task has interrupted are back, or the wait for them is over.
    PhonesBack { task: TaskId, phones: PhonesBack },
    /// The leader has found that a safe default is not set, and that no user has chosen otherwise.
    FirstDefaults,
    /// The progress of routine copies of the reporting host's servers, each with its run.
    Routines(Vec<(ServerId, RunId, RoutineResult)>),
    /// The host has removed old snapshots that routine copies had replaced.
    SpentRemoved(Vec<Leftover>),
    /// The host has stopped its servers to shut down, and asks for a final copy of each.
    LastCopies,
    /// A hook has run on the reporting host.
    Hook(engine_protocol::HookResult),
    /// A report about fencing by gateways.
    Fencing(FencingReport),
    /// A server of the reporting host serves again after an outage, which the log may not know of.
    Serves {
        server: ServerId,
        report: super::ServiceReport,
    },
    /// Whether the reporting host has mounted the folder of this dataset's repository from another
    /// machine.
    Mounted { dataset: String, is_mounted: bool },
    /// The rate limit declared by a hook of the reporting host.
    HookLimit {
        hook: String,
        requests_per_hour: Option<u32>,
    },
    /// What the reporting host has learned of its server's calls.
    CallBaseline {
        server: ServerId,
        baseline: Box<log_format::event::CallBaseline>,
    },
    /// The calls of this server look like toll fraud.
    Fraud(ServerId),
    /// The settings that an earlier event has set explicitly. The leader scans the log for them
    /// once.
    EarlierChoices(BTreeSet<Choice>),
    /// The public addresses of the reporting host's machine. Once after an upgrade, the report also
    /// lists the host services that guests use, each paired with the guest's address.
    PublicAddresses {
        addresses: Vec<IpAddr>,
        services_in_use: Option<Vec<(IpAddr, std::net::SocketAddr)>>,
    },
    /// The keys of the reporting host, and which of its tunnels it encrypts.
    Encryption(log_format::event::HostEncryption),
    /// The reporting host has made an automatic test call.
    TestCall {
        server: ServerId,
        occasion: log_format::event::TestCallOccasion,
        /// The task that caused the call.
        task: Option<TaskId>,
        call: log_format::event::TestCall,
    },
    /// The number format that the reporting host has learned from a server's calls.
    Dialling {
        server: ServerId,
        dialling: Box<log_format::event::Dialling>,
    },
    /// The destinations that a server should no longer reach, because of a burst of calls.
    TollStop {
        server: ServerId,
        stop: Box<log_format::event::TollStop>,
    },
}

/// A setting whose value does not show whether a user chose it, because it may be the old default.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Choice {
    BlockScope,
    /// Whether this server is restarted when it stops answering.
    Restart(ServerId),
}

/// A command about servers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "WireCommand", into = "WireCommand")]
pub enum ComputeCommand {
    Report(Report),
    MakePool {
        host: HostId,
        name: String,
        /// The pool's storage technology.
        kind: StoreKind,
        /// Where on the host the pool is created.
        site: PoolSite,
    },
    AddNetwork {
        network: ServerNetwork,
        services: NetworkServices,
        policy: NetworkPolicy,
    },
    /// Change the network with this name, and its policy.
    ChangeNetwork {
        name: String,
        change: NetworkChange,
        policy: PolicyChange,
    },
    RemoveNetwork(String),
    /// Create a server with these options, and optionally with SSH keys, variables or SIP accounts.
    Create {
        server: NewServer,
        options: Vec<ServerOption>,
        setup: Option<SealedSetup>,
    },
    /// Make a server from another one, on the same host.
    Clone(NewClone),
    /// Make a server from a backup or a recovery point, on the host that has it.
    Restore {
        point: RecoveryPointId,
        /// The restored server's name; `None`: the original's name.
        name: Option<String>,
        /// The restored server's primary NIC; `None`: it gets no network.
        nic: Option<NicRequest>,
        /// Whether the restored server may use its trunks although its original exists.
        with_trunks: bool,
    },
    /// Change a server, and set these options.
    Change {
        server: ServerId,
        change: ServerChange,
        options: Vec<ServerOption>,
    },
    Start(ServerId),
    /// Stop a server, with this grace period in seconds or else its configured one.
    Stop {
        server: ServerId,
        grace_seconds: Option<u32>,
    },
    /// Delete a server and its recovery points. Its backups stay, and its data is kept for some
    /// days.
    Delete(ServerId),
    /// Move a server to this host; `None`: back to its previous host.
    Move {
        server: ServerId,
        to: Option<HostId>,
    },
    /// Continue a server on another host, from a recovery point there.
    Takeover {
        server: ServerId,
        /// The host that holds the recovery point and takes the server over.
        to: HostId,
        /// The recovery point; `None`: the newest.
        point: Option<RecoveryPointId>,
        /// Whether the administrator confirms that the server's current host is switched off.
        is_forced: bool,
        reason: String,
    },
    /// Test-boot a server's newest recovery point on this host, without a network.
    RestoreTestOnHost {
        server: ServerId,
        host: HostId,
    },
    /// Test-boot a backup or a recovery point, without a network.
    RestoreTest(RecoveryPointId),
    /// Remove a backup or a recovery point from every pool that has it.
    RemovePoint(RecoveryPointId),
    /// Undo a task that has not ended.
    Cancel(TaskId),
    /// Add or change a schedule.
    DefineSchedule(ScheduleDefinition),
    /// Remove a schedule. For a replication job, its recovery points are removed too.
    RemoveSchedule(String),
    /// Run a schedule now.
    Run(String),
    AddDataset(Dataset),
    /// Change which backups a dataset in a pool keeps, and whether it tests them.
    ChangeDataset(Dataset),
    /// Remove a dataset, and with `with_backups` its backups too.
    RemoveDataset {
        name: String,
        with_backups: bool,
    },
    /// Give a server another address, on its NIC on that network's bridge or on a new NIC.
    AddAddress {
        server: ServerId,
        request: NicRequest,
    },
    /// Remove an address from a server. A NIC is removed with its last address.
    RemoveAddress {
        server: ServerId,
        address: IpAddr,
    },
    /// Replace one of a server's addresses.
    ChangeAddress {
        server: ServerId,
        address: IpAddr,
        request: NicRequest,
    },
    /// Authorize the caller's access to a guest, and record it.
    Enter {
        server: ServerId,
        access: GuestAccess,
    },
    /// Stop a server and start it again.
    Restart(ServerId),
    /// Take a snapshot of a server, and keep it under this label.
    Snapshot {
        server: ServerId,
        label: String,
    },
    /// Remove a server's snapshot with this label.
    RemoveSnapshot {
        server: ServerId,
        label: String,
    },
    /// Roll a server's data back to this snapshot, recovery point or backup.
    Rollback(RecoveryPointId),
    AddImage(NewImage),
    /// Choose the customers that may use the image with this name.
    OfferImage {
        name: String,
        offer: ImageOffer,
    },
    /// Remove the image with this name from the cluster and from all pools.
    RemoveImage(String),
    /// Set quotas of the customer with this name; `None`: the default.
    SetQuotas {
        customer: String,
        quotas: Vec<(Resource, Option<u64>)>,
    },
    /// Limit the total memory of a host's servers, in percent of the host's memory.
    SetOverbooking {
        percent: u32,
    },
    /// Grow or remove a pool.
    ChangePool {
        pool: PoolRef,
        change: PoolChange,
    },
    /// Interrupt a server at a moment without a call, or after `idle_seconds` at the latest.
    WhenIdle {
        server: ServerId,
        work: IdleWork,
        idle_seconds: u32,
    },
    /// Move all servers off a host and keep new ones away. Each server moves at a moment without a
    /// call, or after `idle_seconds` at the latest.
    Drain {
        host: HostId,
        idle_seconds: u32,
    },
    /// End the drain of a host, and move its servers back, each at a moment without a call.
    Undrain {
        host: HostId,
        idle_seconds: u32,
    },
    /// A command about archives, adopted pools, repositories or sites.
    Remote(RemoteCommand),
    /// A host's findings from outside the cluster. Unlike a [`Report`], they can be refused.
    RemoteReport(RemoteReport),
    /// A command about the customer with this name.
    Customer {
        name: String,
        command: CustomerCommand,
    },
    /// Choose the customers that may put servers on a network of the provider.
    OfferNetwork(NetworkOffer),
    /// Move a virtual machine to this host while it runs.
    MoveLive {
        server: ServerId,
        to: HostId,
    },
    /// Move a server to this pool; with a deadline in seconds, at a moment without a call.
    MoveToPool {
        server: ServerId,
        to: PoolRef,
        idle_seconds: Option<u32>,
    },
    /// Set the time zone in which the days and months of usage are counted.
    SetBillingZone(String),
    /// Create a server on the host that balances the cluster's servers best.
    CreateAnywhere {
        server: NewServer,
        options: Vec<ServerOption>,
        setup: Option<SealedSetup>,
    },
    /// Change the cluster's defaults.
    SetDefaults(DefaultsChange),
    /// Copy a server now, with each of its replication jobs.
    Replicate(ServerId),
    /// Back a server up now, with each of its backup jobs.
    BackUp(ServerId),
    /// A command about routed networks, tunnels or forwards.
    Routing(RoutingCommand),
    /// Changes how long calls are kept.
    KeepCalls(RetentionChange),
    /// Chooses the response to toll fraud for a customer.
    SetTollFraudSettings(log_format::event::CustomerTollFraudSet),
    /// Records that the caller reads the calls of these systems, and whether their messages too.
    ReadCalls {
        systems: Vec<RecordedSystem>,
        with_messages: bool,
    },
    /// A command about a batch: one operation on many servers.
    Batch(BatchCommand),
    /// A command about certificates.
    Certificate(CertificateCommand),
    /// Delete a server and erase its data at once, or erase that of a deleted one.
    Purge(ServerId),
    /// Bring a deleted server back, perhaps under a new name.
    Undelete {
        server: ServerId,
        new_name: Option<String>,
    },
    /// Keep a stale volume in this pool for an administrator to examine. Its server runs on another
    /// host.
    LeaveBehind {
        pool: PoolRef,
        server: ServerId,
    },
    /// A command that assigns an address, with the results of probing the network for that address.
    Probed(Box<Probed>),
    /// A command about the test calls of a server.
    TestCall {
        server: ServerId,
        command: TestCallCommand,
    },
    /// Sets the home country of the cluster or of a customer.
    SetHome(log_format::event::HomeCountrySet),
    /// Lets a server make all calls again, and treats the stopped destinations as usual ones.
    AllowTollCalls(ServerId),
}

impl ComputeCommand {
    /// Makes a server. Options that have their default are left out.
    pub fn create(
        new: NewServer,
        mut options: Vec<ServerOption>,
        setup: Option<SealedSetup>,
    ) -> Self {
        // A new server's address filter is on unless this option is given, so the option is kept
        // even with the value that is the default for older servers.
        options.retain(|option| {
            !option.is_default() || matches!(option, ServerOption::AddressFilter(_))
        });
        Self::Create {
            server: new,
            options,
            setup,
        }
    }

    /// Lets the cluster choose the host of the server that this command makes.
    #[must_use]
    pub fn on_any_host(self) -> Self {
        if let Self::Create {
            server: new,
            options,
            setup,
        } = self
        {
            Self::CreateAnywhere {
                server: new,
                options,
                setup,
            }
        } else {
            self
        }
    }

    /// Adds a network without name servers, NAT and policy.
    pub fn add_plain_network(network: ServerNetwork) -> Self {
        Self::AddNetwork {
            network,
            services: NetworkServices::default(),
            policy: NetworkPolicy::default(),
        }
    }

    /// Adds a schedule that runs from now on, with the default failover settings.
    pub const fn add_schedule(schedule: Schedule) -> Self {
        Self::DefineSchedule(ScheduleDefinition {
            schedule,
            is_new: true,
            awaits_start_time: false,
            failover: None,
        })
    }

    /// Changes a schedule's settings. Its first run and its failover settings stay.
    pub const fn change_schedule(schedule: Schedule) -> Self {
        Self::DefineSchedule(ScheduleDefinition {
            schedule,
            is_new: false,
            awaits_start_time: false,
            failover: None,
        })
    }

    /// Whether the command adds a server. Such commands can wait while the leader's disk is nearly
    /// full.
    pub(crate) fn makes_a_server(&self) -> bool {
        if let Self::Probed(probed) = self {
            return Self::from(probed.claim.clone()).makes_a_server();
        }
        matches!(
            self,
            Self::Create { .. }
                | Self::CreateAnywhere { .. }
                | Self::Clone(_)
                | Self::Remote(
                    RemoteCommand::ImportCopy(_) | RemoteCommand::KeepSettings(Trusted::Import(_))
                )
        )
    }
}
