//! Hosts and the cluster.

use serde::{Deserialize, Serialize};

use crate::Time;
use crate::protection::{EnforcementMode, Protection};

words! {
    /// A host's part in consensus.
    ConsensusRole {
        Leader = "leader",
        Follower = "follower",
        Candidate = "candidate",
        PreCandidate = "pre-candidate",
        Learner = "learner",
        Unknown = "unknown",
    }
}

words! {
    /// Whether a host answers.
    Presence { Active = "active", Inactive = "inactive", Unknown = "unknown" }
}

words! {
    FirewallMode { Enforcing = "enforcing", WatchOnly = "watch-only", Failing = "failing", Unknown = "unknown" }
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Cluster {
    #[cfg_attr(feature = "schemas", schemars(extend("pattern" = "^[0-9a-f]{32}$")))]
    pub cluster_id: String,
    /// Id of the leader; null if none is known.
    pub leader: Option<String>,
    /// Whether this host was removed from the cluster: it will never know a leader again.
    pub removed: bool,
    /// Hashes (SHA-256 of the public key) of the trusted authorities, the oldest first; the last
    /// one signs.
    #[cfg_attr(feature = "schemas", schemars(inner(pattern("^[0-9a-f]{64}$"))))]
    pub authorities: Vec<String>,
    pub term: u64,
    /// Position in the cluster's log.
    pub commit: u64,
    /// Position in the cluster's log.
    pub applied: u64,
    /// Hash of the whole state; null unless requested.
    pub state_hash: Option<StateHash>,
    /// Projections of this host that diverged from the log since its start.
    pub diverged: Vec<String>,
    /// Position in the cluster's log.
    pub as_of: u64,
    /// This host's clock. RFC 3339 in UTC.
    pub now: Time,
    pub hosts: Vec<Host>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(inline))]
#[serde(default)]
pub struct StateHash {
    /// Position in the cluster's log.
    pub index: u64,
    /// Equal on all hosts at the same index.
    #[cfg_attr(feature = "schemas", schemars(extend("pattern" = "^[0-9a-f]{64}$")))]
    pub hash: String,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Host {
    // JavaScript's numbers would round a large id.
    /// A number, as text.
    pub id: String,
    pub name: String,
    /// Address and port for the other hosts.
    pub address: Option<String>,
    pub role: ConsensusRole,
    /// Whether it only votes: it runs no servers, and hands the leadership on.
    pub witness: bool,
    /// inactive after 15 s without an answer.
    pub status: Presence,
    /// Milliseconds since this host last heard it.
    pub last_heard_ms: Option<u64>,
    /// Since when this host does not know the state of the other one; its firewall, sensor and
    /// progress are from before. null: it answers.
    pub unknown_since: Option<Time>,
    /// Position in the cluster's log.
    pub applied: Option<u64>,
    /// Position in the cluster's log.
    pub commit: Option<u64>,
    /// Committed entries that it has not applied.
    pub lag: Option<u64>,
    /// The index up to which its kernel enforces the log.
    pub enforced: Option<u64>,
    pub firewall: HostFirewall,
    pub excluded: Option<Excluded>,
    pub sensor: Option<Sensor>,
    /// Reports of telephone systems over HEP; null: the host takes none, or runs an older version.
    pub reports: Option<Reports>,
    /// Microseconds from the packet that triggered a rule to the block in its kernel, since its
    /// start; null: it has not blocked an attacker by itself yet.
    pub drop_delay: Option<DropDelay>,
    pub version: String,
    pub kernel: String,
    /// Its clock minus this host's.
    pub clock_offset_ms: Option<i64>,
    /// Its country database; null: it has not reported.
    pub geo: Option<HostGeo>,
    /// Hash of the key of its certificate's authority; null if it has not reported.
    pub authority: Option<String>,
    /// The results of the last tests of its telephone systems (POST /selftest).
    pub protection: Vec<Protection>,
    /// Dangers that it or other hosts have noticed about it.
    pub alerts: Vec<Alert>,
    /// Whether it is being emptied of its servers, or is empty, and takes no new ones.
    pub draining: bool,
    /// The end of the long lease that it took when Palisade stopped there in order.
    pub long_lease_until: Option<Time>,
    /// Whether its kernel unplugs a server whose lease has ended. If not, a takeover also waits for
    /// the grace period. null: it has no leases.
    pub unplugs: Option<bool>,
    /// Whether it is the host that answered.
    pub this: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(inline))]
#[serde(default)]
pub struct HostFirewall {
    pub mode: FirewallMode,
    /// The reason; empty while it enforces.
    pub reason: String,
}

/// An administrator excluded the host from protection: it records attacks and drops nothing.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Excluded {
    /// Since when. RFC 3339 in UTC.
    pub since: Time,
    /// Who gave the newest order.
    pub by: String,
    /// The reason in it; may be empty.
    pub note: String,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Sensor {
    /// Interface or file.
    pub source: String,
    pub packets: u64,
    pub sip_messages: u64,
    pub malformed: u64,
    pub dropped: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(inline))]
#[serde(default)]
pub struct Reports {
    /// Address and port of sensor.hep.
    pub listen: String,
    /// Reports accepted since the host's start.
    pub received: u64,
    /// When the last one came; null: none came.
    pub last_at: Option<Time>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(inline))]
#[serde(default)]
pub struct DropDelay {
    /// The median.
    pub p50_us: u64,
    /// The 99th percentile.
    pub p99_us: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(inline))]
#[serde(default)]
pub struct HostGeo {
    /// SHA-256 of the database in use; null: no country is known.
    pub digest: Option<String>,
    /// When its publisher built it.
    pub built_at: Option<Time>,
    /// Why it does not use the selected database; empty if it does.
    pub problem: String,
}

/// A danger that hosts have noticed about a host.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Alert {
    /// clock, no-reports, ports, reports, secrets, tls, twin, version or webhook; later versions
    /// may add others.
    pub kind: String,
    /// What is wrong and what to do.
    pub detail: String,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PutHostMode {
    /// watch: the host drops nothing.
    pub mode: EnforcementMode,
    /// The reason, for the log.
    #[serde(default)]
    pub note: String,
}

/// A host's id and name.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct HostName {
    /// Its id.
    pub id: String,
    /// Its name; empty if it is no longer known.
    pub name: String,
}

/// How far the host that answers is behind the cluster.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Behind {
    /// Committed entries that this host has not applied; null: it hears no leader.
    pub entries: Option<u64>,
    /// Milliseconds since it last heard a leader.
    pub staleness_ms: u64,
}

/// An order at this host's shell to block nothing.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct OpenedHere {
    /// When the order was given; null: an older version did not store it. RFC 3339 in UTC.
    pub since: Option<Time>,
    /// The user who gave it, on that machine.
    pub by: String,
    pub note: String,
}
