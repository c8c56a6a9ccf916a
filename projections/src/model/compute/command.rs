//! The commands about servers. Hosts send them to each other in the forms defined in `wire`. The
//! types inside them are encoded unchanged, so their variants are only ever added at the end, and
//! their fields never change: see docs/internals/versions.md.

pub(in crate::model) mod probed;
pub(in crate::model) mod remote;
mod wire;

use std::net::IpAddr;

use log_format::event::{
    Dataset, GuestAccess, ImageOffer, NetworkPolicy, NetworkServices, PoolChange, PoolRef,
    PoolSite, Resource, Schedule, ServerNetwork, ServerOption, StoreKind,
};
use log_format::ids::{HostId, RecoveryPointId, ServerId, TaskId};
use serde::{Deserialize, Serialize};

use self::wire::WireCommand;
use super::command::probed::Probed;
use super::command::remote::{RemoteCommand, RemoteReport, Trusted};
use crate::copies::{DefaultsChange, ScheduleDefinition};
use crate::customers::{CustomerCommand, NetworkOffer, RecordedSystem, RetentionChange};
use crate::inventory::Report;
use crate::networks::{
    CertificateCommand, NetworkChange, NicRequest, PolicyChange, RoutingCommand,
};
use crate::servers::{NewClone, NewImage, NewServer, SealedSetup, ServerChange, TestCallCommand};
use crate::tasks::{BatchCommand, IdleWork};

/// A placeholder that keeps the position of a variant which no host sends any more. It has no
/// values, so such a variant cannot be decoded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Retired {}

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
