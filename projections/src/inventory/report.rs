//! What hosts report to the cluster. Hosts send these types to each other, so their variants are
//! only ever added at the end, and their fields never change.

use std::collections::BTreeSet;
use std::net::IpAddr;

use log_format::event::{
    BridgeState, Capacity, ComputeEvent, Condition, Event, FaultObserved, Filtered, GuestPath,
    HostCapabilities, LeasePolicy, Leftover, OutageCause, Output, PhonesBack, Problem, Sealed,
    ServerNetwork, ServerOption, ServerSpec, ServerUsage, SettingChange, SettingsEvent, Step,
};
use log_format::ids::{HostId, RecoveryPointId, RunId, ServerId, TaskId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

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
        report: ServiceReport,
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

/// A variant is encoded by its position, so new ones go to the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FencingReport {
    /// A new fencing key, for a cluster that has none yet.
    Key(Sealed),
    /// The results of the reporting host's checks of its paths to these networks.
    Paths(Vec<(String, GuestPath)>),
    /// For each server, the host's kernel now keeps the kind of lease that its fence stage asks
    /// for. The time is the start of that stage.
    Staged(Vec<(ServerId, Timestamp)>),
    /// Whether each of these servers of other hosts answers the reporting one.
    Asked(Vec<(ServerId, HostId, Option<bool>)>),
    /// An administrator has started a server from a recovery point on the reporting host, without
    /// the cluster.
    RanAlone {
        server: ServerId,
        /// The pool in which the server runs.
        pool: String,
        /// The server's host at that time, as far as the reporting host knew.
        holder: HostId,
    },
    /// An administrator has started a server on the reporting host without the cluster, and the log
    /// lists that server as deleted. `spec` has the settings that it runs with.
    RanDeleted {
        server: ServerId,
        pool: String,
        spec: Box<ServerSpec>,
    },
}

/// The resources that a host's servers used on a completed day. If the host is gone, another host
/// reports them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsageReport {
    /// The host that measured the usage.
    pub host: HostId,
    /// The day, counted from 1970-01-01.
    pub day: u32,
    /// The number of servers in earlier reports about this day.
    pub skipped: u32,
    /// Whether no further report about this day follows.
    pub is_last: bool,
    pub servers: Vec<ServerUsage>,
}

/// A host's report that a server is in service. All times are log times.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceReport {
    /// Since when the server has been in service without a break.
    pub since: Timestamp,
    /// When the server was last started.
    pub run_began: Timestamp,
    /// The start and cause of the preceding outage, if the host observed it.
    pub down: Option<(Timestamp, OutageCause)>,
    /// The number of calls that were cut when the server last stopped.
    pub calls_cut: Option<u32>,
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

/// A setting whose value does not show whether a user chose it, because it may be the old default.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Choice {
    BlockScope,
    /// Whether this server is restarted when it stops answering.
    Restart(ServerId),
}

impl Choice {
    /// The setting that an event sets.
    pub fn made_by(event: &Event) -> Option<Self> {
        if let Event::Settings(SettingsEvent::Changed(changed)) = event {
            let is_scope = |change: &SettingChange| matches!(change, SettingChange::BlockScope(_));
            return changed
                .changes
                .iter()
                .any(is_scope)
                .then_some(Self::BlockScope);
        }
        let Event::Compute(event) = event else {
            return None;
        };
        let ComputeEvent::ServerChanged(changed) = &**event else {
            return None;
        };
        let before = ServerOption::restart_when_silent(&changed.before.options);
        let after = ServerOption::restart_when_silent(&changed.after.options);
        (before != after).then_some(Self::Restart(changed.server))
    }

    pub(crate) const fn server(self) -> Option<ServerId> {
        match self {
            Self::BlockScope => None,
            Self::Restart(server) => Some(server),
        }
    }
}
