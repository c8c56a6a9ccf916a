//! Tasks on virtual servers. The event log calls such a task a `Job`.

use serde::{Deserialize, Serialize};

use super::{Cause, PhonesBack, PointCheck, ServerName, ServerProblem, ServerStop};
use crate::Time;
use crate::cluster::HostName;

/// A task that works on a virtual server, adds an image, or makes a pool.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsTask", default)]
pub struct Task {
    pub id: String,
    pub kind: TaskKind,
    /// The state of the task. The changes of a failed or cancelled task are rolled back.
    pub state: TaskState,
    /// Whether hosts are still removing volumes or snapshots that the task left behind.
    pub cleaning_up: bool,
    pub can_cancel: bool,
    /// Whether the task is a failover: a takeover that the cluster has started by itself.
    pub automatic: bool,
    #[serde(rename = "vps")]
    pub server: Option<ServerName>,
    /// The name of the image that the task adds.
    pub image: Option<String>,
    /// The label of the snapshot that the task takes. A rollback keeps the replaced data under it.
    pub label: Option<String>,
    /// The server's primary IP address: the first item of `addresses`.
    pub address: Option<String>,
    /// All IP addresses that the server had when the task started.
    pub addresses: Vec<String>,
    pub memory_bytes: Option<u64>,
    pub template: Option<String>,
    pub host: HostName,
    pub pool: String,
    pub to: Option<HostName>,
    /// The site that the task copies to, or fetches its server back from.
    pub site: Option<String>,
    /// The dataset whose restic repository the task uses.
    pub repository: Option<String>,
    pub run: Option<String>,
    pub steps: Vec<TaskStep>,
    pub steps_done: usize,
    pub attempt: u16,
    /// Why the task makes no progress, and how long a takeover waits for a lease.
    pub waits_for: Option<String>,
    /// What `waits_for` says, for a client that has its own words.
    pub wait: Option<TaskWait>,
    /// Set while the task waits for a moment at which its server has no call.
    pub idle: Option<IdleWait>,
    /// Whether the deadline came before a moment without a call.
    pub overdue: bool,
    /// Whether the task has ended, and the phones that it has interrupted are still being awaited.
    pub awaits_phones: bool,
    /// How many of them are back: so far, or when that wait ended. Null if the server had none.
    pub phones_back: Option<PhonesBack>,
    /// The bytes that the current step has processed so far, or the size of an uploaded backup.
    pub done_bytes: Option<u64>,
    /// The bytes that the current step has to process in total, if known.
    pub total_bytes: Option<u64>,
    pub sync: Option<SyncKind>,
    pub rate: Option<TransferRate>,
    pub fallback_reason: Option<String>,
    /// What `fallback_reason` says, if that has a code.
    pub fallback: Option<Cause<FallbackCode>>,
    pub resumed_from: u64,
    pub stop: Option<ServerStop>,
    /// Whether the task moves a virtual machine while it runs.
    pub live: bool,
    /// Whether it is a move or a takeover within a shared pool, which copies and loses nothing.
    pub keeps_volume: bool,
    /// The clients that Ceph refuses since this takeover, each as address and nonce.
    pub fenced: Vec<String>,
    /// How long a live move has paused its machine, as the hosts have measured it.
    pub pause_ms: Option<u32>,
    /// For a test boot (drill): whether the booted copy answered SIP.
    pub answers_sip: Option<bool>,
    /// For a test boot that answered: whether it did so from outside its subnet, as to a phone.
    pub answers_strangers: Option<bool>,
    /// For a replication or backup task: the test boot of the recovery point or backup that it
    /// made.
    pub check: Option<PointCheck>,
    /// For a takeover: the other server that already uses the recovery point's MAC address.
    pub mac_held_by: Option<String>,
    pub problem: Option<ServerProblem>,
    pub by: String,
    pub cancelled_by: Option<String>,
    pub started_at: Time,
    pub ended_at: Option<Time>,
    pub duration_ms: u64,
    /// Whether a deletion has ended without its host. The server may still run there, and the host
    /// keeps its data as left behind when it is back.
    pub leaves_volume: bool,
    /// For a deletion that can be undone: until when.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kept_until: Option<Time>,
}

/// Why a task makes no progress.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct TaskWait {
    pub code: WaitCode,
    /// The name of the host for which the task waits.
    pub host: String,
    /// How long a takeover still waits for the end of the lease, at most.
    pub lease_seconds: Option<u64>,
    /// When that lease ends, if this is known.
    pub lease_until: Option<Time>,
}

/// A task's wait for a moment without a call.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct IdleWait {
    /// When the task goes on even if the server has calls.
    pub deadline: Time,
    /// The server's calls in progress. Null if their number is unknown.
    pub calls: Option<u32>,
}

/// The response to a request that starts a task: the ids of the task and of its server.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsTaskStarted", default)]
pub struct StartedTask {
    pub log_index: u64,
    pub task: Option<String>,
    #[serde(rename = "vps")]
    pub server: Option<String>,
    /// The task's state at the time of the answer. With `wait` it may have ended.
    pub state: Option<TaskState>,
    /// Why the task has failed.
    pub problem: Option<ServerProblem>,
    /// After an import or a restore: the settings in the manifest that the server has not got,
    /// since they would loosen a guard, such as `address_filter`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub dropped: Vec<String>,
    /// After a restore or an import: the forwards and names that do not come with the server.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "super::LostReachability"))]
    pub lost: Option<super::LostReachability>,
    /// After the import of a machine's root.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "MovedIn"))]
    pub moved_in: Option<MovedIn>,
}

/// What a pass of a machine that moves in has done.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct MovedIn {
    /// What was changed in its files, since a container cannot have it. Each line begins with a
    /// path.
    pub changes: Vec<String>,
    /// What needs attention, such as an old address that the server has not got.
    pub notes: Vec<String>,
    /// After the first pass: the task that boots a copy without a network.
    pub test_boot: Option<String>,
}

/// The response to the creation of a server.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsCreated", default)]
pub struct ServerCreated {
    #[serde(flatten)]
    pub started: StartedTask,
    /// The accounts of a server from the template asterisk or kamailio. The API shows their
    /// passwords only here.
    pub accounts: Vec<NewSipAccount>,
    /// The number at which callers hear their echo, if the server has accounts.
    pub echo_number: Option<String>,
}

/// A phone's account in a new telephone system.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct NewSipAccount {
    pub number: String,
    pub password: String,
}

/// The size, duration and rate of a data transfer.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct TransferRate {
    pub bytes: u64,
    pub duration_ms: u64,
    /// The average rate of the whole transfer, in Mbit/s.
    pub mbps: f64,
    /// The rate in Mbit/s, counting only the time in which the link had data to carry.
    pub link_mbps: f64,
    pub limiter: Limiter,
    /// A warning that the average rate is under 25 Mbps. Small or short transfers get none.
    pub warning: Option<String>,
    /// The likely cause of the low rate. Set together with `warning`.
    pub cause: Option<String>,
}

words! {
    /// What a task does.
    TaskKind {
        MakePool = "make_pool",
        Create = "create",
        Clone = "clone",
        Restore = "restore",
        Delete = "delete",
        Replicate = "replicate",
        Backup = "backup",
        Move = "move",
        Takeover = "takeover",
        Drill = "drill",
        AddImage = "add_image",
        Snapshot = "snapshot",
        Rollback = "rollback",
        Restart = "restart",
        Update = "update",
        GrowPool = "grow_pool",
        RemovePool = "remove_pool",
        Stop = "stop",
        Import = "import",
        AdoptPool = "adopt_pool",
        TidyRepository = "tidy_repository",
        ScrubPool = "scrub_pool",
        ReplaceDisk = "replace_disk",
        SiteFailback = "site_failback",
    }
}

words! {
    /// Whether a task runs, or how it has ended.
    TaskState { Running = "running", Completed = "completed", Failed = "failed", Cancelled = "cancelled" }
}

words! {
    /// One step of a task.
    TaskStep {
        MakePool = "make_pool",
        Snapshot = "snapshot",
        Send = "send",
        Stop = "stop",
        LastSnapshot = "last_snapshot",
        LastSend = "last_send",
        MakeVolume = "make_volume",
        Try = "try",
        Wipe = "wipe",
        CheckTarget = "check_target",
        SecondSnapshot = "second_snapshot",
        SecondSend = "second_send",
        RecheckTarget = "recheck_target",
        Start = "start",
        StopAtTarget = "stop_at_target",
        Unpack = "unpack",
        ReplaceVolume = "replace_volume",
        RecoverVolume = "recover_volume",
        ChangePool = "change_pool",
        AwaitIdle = "await_idle",
        Receive = "receive",
        AdoptPool = "adopt_pool",
        Upload = "upload",
        Tidy = "tidy",
        SendToSite = "send_to_site",
        Fetch = "fetch",
        LastFetch = "last_fetch",
        CheckHardware = "check_hardware",
        Migrate = "migrate",
        CheckArrival = "check_arrival",
        Fence = "fence",
        Attach = "attach",
        Detach = "detach",
        AwaitIdleAgain = "await_idle_again",
        RunCommand = "run_command",
        AwaitService = "await_service",
        AwaitRollback = "await_rollback",
        CheckService = "check_service",
    }
}

words! {
    /// Whether a copy has all data or only the changes.
    SyncKind { Full = "full", Incremental = "incremental" }
}

words! {
    /// What has limited the rate of a transfer.
    Limiter {
        Link = "link",
        Source = "source",
        Target = "target",
        Limit = "limit",
        TooLittleData = "too_little_data",
    }
}

words! {
    /// What the host does for which a task waits.
    WaitCode {
        OlderCopy = "older_copy",
        HostSilent = "host_silent",
        EnginesSilent = "engines_silent",
        LongLease = "long_lease",
    }
}

words! {
    /// Why a copy did not build on the last recovery point.
    FallbackCode {
        IncrementalFailed = "incremental_failed",
        OlderBase = "older_base",
        NoBase = "no_base",
        AtTarget = "at_target",
    }
}
