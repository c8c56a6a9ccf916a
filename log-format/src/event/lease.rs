//! Events about leases: the time for which a host may keep a server on the network without contact
//! to a majority. Other hosts learn from them how long a takeover has to wait.

use serde::{Deserialize, Serialize};

use super::{Fields, ListFields};
use crate::ids::{HostId, ServerId};

/// Why a host renews no leases.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Absence")]
pub enum LeaseAbsence {
    /// Palisade has stopped cleanly, and the host's servers run on under a lease of this many
    /// seconds.
    Stopped(u32),
    /// The machine has stopped its servers cleanly, for a shutdown.
    ShutDown,
}

/// What a host promises about its leases.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename = "LeaseTerms")]
pub struct LeasePolicy {
    /// The longest lease of a renewal, in seconds.
    pub seconds: u32,
    /// Whether the host's kernel unplugs a server when its lease ends.
    pub unplugs: bool,
    /// Why the host renews no leases; `None`: it renews them.
    pub absence: Option<LeaseAbsence>,
}

/// A host has set its lease policy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct LeasePolicySet {
    pub host: HostId,
    #[serde(rename = "terms")]
    #[field(with = list_policy)]
    pub policy: LeasePolicy,
}

fn list_policy(policy: &LeasePolicy, out: &mut Fields) {
    let LeasePolicy {
        seconds,
        unplugs,
        absence,
    } = policy;
    out.word("lease_seconds", seconds);
    out.word("unplugs", unplugs);
    match absence {
        None => out.word("state", "running"),
        Some(LeaseAbsence::ShutDown) => out.word("state", "shut_down"),
        Some(LeaseAbsence::Stopped(seconds)) => {
            out.word("state", "stopped");
            out.word("long_lease_seconds", seconds);
        }
    }
}

/// Replicated servers may run without a lease, or have one again. A takeover of a server without a
/// lease needs its host, or must be forced.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct LeasesWaived {
    /// The servers, at most [`Self::MAX`].
    pub servers: Vec<ServerId>,
    /// Whether the servers may run without a lease.
    #[field(name = "waived")]
    pub is_waived: bool,
}

impl LeasesWaived {
    /// The most servers in one event.
    pub const MAX: usize = 1_000;
}
