//! A server's change of host: failover, takeover, move and drill.

use serde::{Deserialize, Serialize};

use super::is_false;
use crate::Time;

/// The automatic failover of a server whose host is down.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsFailover", default)]
pub struct ServerFailover {
    /// `waiting`: it begins once the server's lease has ended, or once it is silent if its gateway
    /// fences it. `held`: it needs a person.
    pub state: FailoverState,
    /// Why it is held.
    pub reason: Option<HoldReason>,
    /// The state in one sentence.
    pub detail: String,
    /// When the server's lease ends at the earliest. Null if it has none, or if its gateway may
    /// still renew it.
    pub not_before: Option<Time>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PostVpsMove", deny_unknown_fields)]
pub struct PostServerMove {
    /// The target host, by name or id. With a pool, it defaults to the server's own.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub to: String,
    /// The target pool. Defaults to one like the server's present pool.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pool: Option<String>,
    /// Whether a virtual machine has to run on while it moves. If it cannot, the move fails.
    #[serde(default, skip_serializing_if = "is_false")]
    pub live: bool,
    /// Whether calls are spared, which is the default: a virtual machine moves live if it can, and
    /// any other server waits for a moment without a call. With false it stops at once.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub when_idle: Option<bool>,
    /// The longest wait in seconds, up to 86400. Defaults to 1800.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deadline_seconds: Option<u32>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PostVpsTakeover", deny_unknown_fields)]
pub struct PostServerTakeover {
    /// The host with the recovery point. Defaults to the host with the newest one, and one with
    /// room comes first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// The id of the recovery point to start from. Without it, a host that answers sends the last
    /// changes, and otherwise the newest point is used.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub point: Option<String>,
    /// Confirms that the server's current host is powered off, so the takeover does not wait for
    /// it. Needs the privilege vps.takeover.force.
    #[serde(default, skip_serializing_if = "is_false")]
    pub source_is_off: bool,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PostVpsTarget", deny_unknown_fields)]
pub struct PostServerTarget {
    /// The host with the recovery point, by name or id.
    pub to: String,
}

words! {
    /// Whether a failover begins by itself.
    FailoverState { Waiting = "waiting", Held = "held" }
}

words! {
    /// Why a failover needs a person.
    HoldReason {
        NoLease = "no_lease",
        ManyHosts = "many_hosts",
        Repeated = "repeated",
        NoTarget = "no_target",
        TooOld = "too_old",
        AddressStays = "address_stays",
        Outdated = "outdated",
        NoRoom = "no_room",
    }
}

words! {
    /// Who takes a server over when its host is down.
    FailoverMode { Manual = "manual", Automatic = "automatic", Forced = "forced" }
}
