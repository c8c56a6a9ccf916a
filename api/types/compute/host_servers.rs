//! All servers of one host: their leases, a drain, and their takeover or failback.

use serde::{Deserialize, Serialize};

use super::{PhonesBack, Task, is_false};
use crate::Time;

/// A host with the servers that the caller may see.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct HostServers {
    /// The host's id.
    pub host: String,
    pub name: String,
    pub lease: HostLease,
    /// Whether the host is being emptied, or is empty, and takes no new servers.
    pub draining: bool,
    /// When the servers of the last drain or undrain move even if they have calls.
    pub deadline: Option<Time>,
    /// The servers of the last drain or undrain, the highest priority first.
    pub drain: Vec<DrainedServer>,
    /// The number of servers on the host.
    pub here: usize,
    /// The number of servers whose former host this is.
    pub moved_away: usize,
    /// What its removal would concern. Empty for a caller who does not reach all partitions.
    pub ties: Vec<HostTie>,
    /// The servers of other hosts that phones reach only while this one is on. A host is drained
    /// when it has neither servers nor these.
    pub dependents: Vec<HostDependent>,
}

/// A server whose packets pass a host that does not run it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct HostDependent {
    /// The server's id.
    #[serde(rename = "vps")]
    pub server: String,
    pub name: String,
    pub code: DependenceCode,
    pub address: String,
    pub detail: String,
    /// What ends it.
    pub remedy: String,
}

words! {
    /// Why a server's packets pass another host. Only `hook_pending` ends by itself.
    DependenceCode {
        ForwardAtHost = "forward_at_host",
        SharedAddress = "shared_address",
        HookPending = "hook_pending",
        HookFailed = "hook_failed",
        RouteStays = "route_stays",
    }
}

/// The leases under which a host runs its replicated servers.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct HostLease {
    /// The length of a lease. With 0 the host has none, and a takeover from it must be forced.
    pub seconds: u32,
    /// Whether its kernel unplugs a server when the lease ends. If not, a takeover also waits for
    /// the server's grace period.
    pub unplugs: bool,
    /// What the host has last announced: `stopped` after Palisade has stopped in order, and
    /// `shut_down` after the machine has. A host that fails stays `running`.
    pub state: LeaseState,
    /// The end of the long lease of a stopped host.
    pub long_lease_until: Option<Time>,
}

/// A server that a drain moves away, or an undrain brings back.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "DrainedVps", default)]
pub struct DrainedServer {
    /// The server's id.
    #[serde(rename = "vps")]
    pub server: String,
    pub name: String,
    /// A server with `no_room` moves once a host has room. A failed move is repeated only by
    /// another drain or undrain.
    pub state: MoveState,
    /// The id of the task that moves it.
    pub task: Option<String>,
    /// The name of the host to which it moves, or has moved.
    pub to: Option<String>,
    /// The calls that its move waits for. Null if their number is unknown, or it does not wait.
    pub calls: Option<u32>,
    /// Whether the deadline came before a moment without a call.
    pub overdue: bool,
    /// Whether it has moved, and its phones are still being awaited. That lasts 150 s at most.
    pub awaits_phones: bool,
    /// How many of them are back: so far, or when that wait ended. Null if it had none.
    pub phones_back: Option<PhonesBack>,
    pub problem: Option<String>,
    /// Whether the drained host is the only one with a recovery point of it, until its job has run.
    pub awaits_copy: bool,
}

/// The response to a takeover or a failback of a whole host.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct HostTasksStarted {
    /// A task for each server, the highest priority first. One that was at work already counts.
    pub tasks: Vec<Task>,
    pub skipped: Vec<SkippedServer>,
}

/// A server that stays where it is.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "SkippedVps", default)]
pub struct SkippedServer {
    /// The server's id.
    #[serde(rename = "vps")]
    pub server: String,
    pub name: String,
    /// `switched_off`, `would_harm`, or the error code of a request for this server alone.
    pub code: String,
    pub detail: String,
    /// `detail` without its advice for the command line; absent if it has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub brief: Option<String>,
    /// The advice for the command line that `brief` leaves out; absent if `detail` has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub remedy: Option<String>,
}

impl SkippedServer {
    /// The code of a server that is not taken over since it should not run.
    pub const SWITCHED_OFF: &str = "switched_off";
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostHostDrain {
    /// The seconds after which a server moves even if it has calls, up to 86400. Defaults to 1800.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deadline_seconds: Option<u32>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostHostTakeover {
    /// The host that takes all servers over. By default each goes to the host with its newest
    /// recovery point, and one with room comes first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// Confirms that the host is powered off, so the takeovers do not wait for it. Needs the
    /// privilege vps.takeover.force.
    #[serde(default, skip_serializing_if = "is_false")]
    pub force: bool,
    /// A note for the audit log.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
}

words! {
    /// What a host has last announced about its leases.
    LeaseState { Running = "running", Stopped = "stopped", ShutDown = "shut_down" }
}

words! {
    /// How far a drain or an undrain is with one server.
    MoveState {
        Queued = "queued",
        NoRoom = "no_room",
        Moving = "moving",
        WaitingForCalls = "waiting_for_calls",
        Failed = "failed",
        Done = "done",
    }
}

/// Something that lies on a host or names it, apart from its servers.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct HostTie {
    pub kind: TieKind,
    /// The name of the server whose copies these are, or else of the dataset, job, image or source.
    pub name: String,
    /// The number of copies; 1 for the other kinds.
    pub count: usize,
    /// What it is, and what becomes of it when the host is removed.
    pub detail: String,
}

words! {
    /// What lies on a host or names it.
    TieKind {
        LeftBehind = "left_behind",
        Backups = "backups",
        Snapshots = "snapshots",
        RecoveryPoints = "recovery_points",
        Dataset = "dataset",
        Job = "job",
        Image = "image",
        Source = "source",
    }
}
