//! Sites: other clusters that keep copies of this one, or send theirs here.

use serde::{Deserialize, Serialize};

use super::{CheckState, HostTasksStarted, PointCheck, ServerName, ServerProblem, is_false};
use crate::Time;
use crate::cluster::HostName;

/// Another cluster with which this one is paired.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Site {
    pub name: String,
    /// A `target` keeps copies of this cluster. A `source` sends its copies here.
    pub role: SiteRole,
    /// A target is `connected` or `unreachable`. A source is `unpaired` if its invitation has
    /// expired, or if it was removed and its recovery points have stayed.
    pub state: PairingState,
    /// Why a target does not answer.
    pub problem: Option<ServerProblem>,
    pub problem_since: Option<Time>,
    /// The host and port at which a target listens.
    pub address: Option<String>,
    /// The replication jobs that copy to a target.
    pub jobs: Vec<String>,
    /// The host that receives the copies of a source.
    pub host: Option<HostName>,
    /// The partition that owns the copies of a source.
    #[serde(rename = "partition")]
    pub customer: Option<String>,
    /// For how many days the first recovery point of each day stays, whatever the source asks.
    pub keep_days: Option<u16>,
    /// The end of a source's unused invitation.
    pub invited_until: Option<Time>,
    /// The quota of a source. The list of a target's points has the quota there.
    pub quota_bytes: Option<u64>,
    /// The bytes that count against the quota of a source. Null for a target.
    pub used_bytes: Option<u64>,
    pub newest_point_at: Option<Time>,
    /// The networks of a source that its servers use, or that are mapped.
    pub networks: Vec<SiteNetwork>,
    pub servers: Vec<SiteServer>,
}

/// A network of a source.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct SiteNetwork {
    pub network: String,
    /// The network that stands for it here. While it is null, its servers cannot be taken over.
    pub to: Option<String>,
}

/// A server that is copied to a target, or from a source.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct SiteServer {
    /// The server's id in this cluster.
    pub id: String,
    /// The server's name at the source.
    pub name: String,
    pub newest_point_at: Option<Time>,
    /// The number of its recovery points here. Null for a target.
    pub points: Option<usize>,
    /// Whether the site has taken the server over.
    pub taken_over: bool,
    /// The name that a source's server has here while it is taken over.
    pub running_as: Option<String>,
    /// The drill of its newest recovery point that had one. Null for a target.
    pub check: Option<PointCheck>,
    /// At the site: what its source has last said of it. Null if the source has not, as one of
    /// version 0.1.0.
    pub at_source: Option<SourceState>,
    /// At the site: its partition at the source.
    pub customer: Option<String>,
    /// At the site: the forwards and the names of its certificate that a takeover would not bring.
    pub would_lose: Option<String>,
}

/// The recovery points that a site keeps of its source, the newest first.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct SitePoints {
    pub quota_bytes: Option<u64>,
    /// The bytes that count against the quota.
    pub used_bytes: u64,
    pub items: Vec<SitePoint>,
    /// Position in the cluster's log.
    pub as_of: u64,
    /// The number of recovery points on all pages.
    pub total: usize,
}

/// A recovery point that a site keeps of its source.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct SitePoint {
    pub id: String,
    /// The name of the other cluster.
    pub site: String,
    #[serde(rename = "vps")]
    pub server: ServerName,
    pub taken_at: Time,
    pub age_seconds: u64,
    /// Before this time the source cannot displace the point.
    pub held_until: Time,
    /// The state of the point's last drill.
    pub check: Option<CheckState>,
}

/// A new invitation. The API shows its text only here.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct SiteInvitation {
    pub log_index: u64,
    pub invitation: String,
    pub valid_until: Option<Time>,
}

/// The response to the end of a pairing.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct SiteRemoval {
    pub log_index: u64,
    /// The number of a source's recovery points that stay. While there are any, it is listed.
    pub points_kept: usize,
}

/// The tasks of a drill, a takeover or a failback, and the servers that got none.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct SiteTasksStarted {
    #[serde(flatten)]
    pub started: HostTasksStarted,
    /// The servers that a takeover has given another name, MAC address or IP address.
    pub changes: Vec<TakeoverChange>,
    /// How many networks of the source's allowlist a takeover has put on this one for 30 days.
    pub allowed: usize,
    /// Why some of them are not on this allowlist.
    pub allowlist_problem: Option<String>,
}

/// What a server had at its source, and does not have here.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct TakeoverChange {
    #[serde(rename = "vps")]
    pub server: ServerName,
    pub former_name: Option<String>,
    pub former_mac: Option<String>,
    pub former_addresses: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostSiteInvitation {
    /// The other cluster's name in this one. A source of that name is invited again: its former key
    /// stops working, and its recovery points stay.
    pub name: String,
    /// The most bytes that its copies may take. 0, like the default, means no quota.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quota_bytes: Option<u64>,
    /// For how many days the first recovery point of each day stays. Defaults to 7.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_days: Option<u16>,
    /// The partition that owns the copies. Defaults to system.
    #[serde(rename = "partition", skip_serializing_if = "Option::is_none")]
    pub customer: Option<String>,
    /// The HOST:PORT at which the source reaches the host. Defaults to its cluster address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// The host that receives the copies. Defaults to the one that has received them so far, or
    /// else to the one that handles the request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostSite {
    /// The site's name in this cluster. A site of that name is paired again.
    pub name: String,
    /// The invitation that the site has made. It works once.
    pub invitation: String,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PatchSite {
    /// The most bytes that the source's copies may take. 0 means no quota.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quota_bytes: Option<u64>,
    /// For how many days the first recovery point of each day stays.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_days: Option<u16>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PutSiteNetwork {
    /// The network of this cluster that stands for the source's network.
    pub to: String,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostSiteServers {
    /// The servers, by their ids here or their names at the source.
    #[serde(rename = "vps", default, skip_serializing_if = "Vec::is_empty")]
    pub servers: Vec<String>,
    /// Whether all servers are meant.
    #[serde(default, skip_serializing_if = "is_false")]
    pub all: bool,
    /// For a failback: the host that gets them. Without it each goes to its own host, or to another
    /// one with room if that does not answer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostSiteTakeover {
    /// The servers, by their ids here or their names at the source.
    #[serde(rename = "vps", default, skip_serializing_if = "Vec::is_empty")]
    pub servers: Vec<String>,
    /// Whether all servers are meant.
    #[serde(default, skip_serializing_if = "is_false")]
    pub all: bool,
    /// Confirms that the servers do not run at the source. It must be true, and needs the privilege
    /// vps.takeover.force.
    #[serde(default, skip_serializing_if = "is_false")]
    pub source_is_off: bool,
    /// For one server: the id of the recovery point to start from. Defaults to the newest.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub point: Option<String>,
}

words! {
    /// What the other cluster is to this one.
    SiteRole { Target = "target", Source = "source" }
}

words! {
    /// The state of the pairing with another cluster.
    PairingState {
        Connected = "connected",
        Unreachable = "unreachable",
        Invited = "invited",
        Paired = "paired",
        Unpaired = "unpaired",
    }
}

words! {
    /// The state of a server at its source. A takeover of all servers starts only the running ones.
    SourceState { Running = "running", Stopped = "stopped", Suspended = "suspended", Deleted = "deleted" }
}
