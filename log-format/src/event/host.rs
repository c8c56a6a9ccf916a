//! Events of hosts.

use std::net::{IpAddr, SocketAddr};

use serde::{Deserialize, Serialize};

use super::{Actor, EnforcementMode, Fields, HostEvent, ListFields, Text};
use crate::ids::{HostId, JoinTokenId, OriginSequence};
use crate::time::Timestamp;

impl HostEvent {
    pub const fn host(&self) -> HostId {
        match self {
            Self::Enrolled(event) => event.host,
            Self::Active(event) => event.host,
            Self::Inactive(event) => event.host,
            Self::Removed(event) => event.host,
            Self::KeyAnnounced(event) => event.host,
            Self::VersionsReported(event) => event.host,
            Self::Renumbered(event) => event.host,
            Self::SpoolDropped(event) => event.host,
            Self::Switched(event) => event.host,
            Self::ModeSet(event) => event.host,
            Self::ProtectionTested(event) => event.host,
        }
    }
}

/// A host belongs to the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct HostEnrolled {
    pub host: HostId,
    /// The display name.
    pub name: Text,
    /// The host's own addresses, which are never blocked.
    pub addresses: Vec<IpAddr>,
    /// The address at which peers reach the host; `None`: as in each host's start-up configuration.
    pub peer: Option<SocketAddr>,
    pub role: HostRole,
    /// The join token that the host used; `None` if it is in the start-up configuration.
    pub token: Option<JoinTokenId>,
}

/// The role that a host may take in the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum HostRole {
    /// A voter, as long as the number of voters stays odd.
    VoterCapable,
    /// A learner only: it captures, blocks and follows the log, and never votes.
    SensorOnly,
    /// A voter that runs no servers, passes the leadership on, and has no key of the certificate
    /// authority.
    Witness,
}

impl HostRole {
    /// The display name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::VoterCapable => "voter-capable",
            Self::SensorOnly => "sensor-only",
            Self::Witness => "witness",
        }
    }
}

/// A host answers again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct HostActive {
    pub host: HostId,
}

/// A host has not answered for fifteen seconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct HostInactive {
    pub host: HostId,
    /// When the leader last received a message from the host.
    pub last_heard: Timestamp,
}

/// A host no longer belongs to the cluster; its id is never used again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct HostRemoved {
    pub host: HostId,
    pub by: Actor,
}

/// A host signs chapter seals with this key from now on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct HostKeyAnnounced {
    pub host: HostId,
    /// The host's Ed25519 public key (RFC 8032).
    #[field(hex)]
    pub key: [u8; 32],
}

/// A host runs other versions than it has last reported.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct HostVersionsReported {
    pub host: HostId,
    /// The version of Palisade.
    pub version: Text,
    /// The release of the kernel.
    pub kernel: Text,
}

/// A host's old address, and the one that replaces it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddressChange {
    pub old: IpAddr,
    pub new: IpAddr,
}

/// A host has reported other addresses.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct HostRenumbered {
    pub host: HostId,
    /// The host's own addresses, which are never blocked.
    pub addresses: Vec<IpAddr>,
    /// The address at which peers reach the host; `None`: as in each host's start-up configuration.
    pub peer: Option<SocketAddr>,
    /// The replaced addresses, whose forwards move to the new ones.
    #[field(with = list_changed)]
    pub changed: Vec<AddressChange>,
}

fn list_changed(changed: &[AddressChange], out: &mut Fields) {
    out.list(
        "changed",
        changed
            .iter()
            .map(|AddressChange { old, new }| format!("{old}>{new}")),
    );
}

/// A reinstalled machine gets the servers, copies and duties of the host that it was. The same
/// entry removes that host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct HostReplaced {
    /// The host's id before the reinstallation.
    pub former: HostId,
    /// The host's new id.
    pub host: HostId,
}

/// An operator made a host stop or resume blocking, at its own console. The host reports it once it
/// reaches a leader.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct HostSwitched {
    pub host: HostId,
    /// With `Watch`, the host blocks nothing, whatever the settings say.
    pub mode: EnforcementMode,
    pub by: Actor,
    pub note: Text,
}

/// An administrator excluded a host from protection, or ended that. Unlike [`HostSwitched`] this is
/// decided by the cluster, from any host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct HostModeSet {
    pub host: HostId,
    /// With `Watch`, the host records attacks and blocks nothing, whatever the settings say.
    pub mode: EnforcementMode,
    pub by: Actor,
    pub note: Text,
}

/// A host's spool, which queues observations while there is no leader, was full and has dropped
/// some. The host numbers its observations.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpoolDropped {
    pub host: HostId,
    /// The first missing number.
    pub from: OriginSequence,
    /// The last missing number.
    pub to: OriginSequence,
    /// How many observations were lost; zero if unknown.
    pub count: u64,
}

impl ListFields for SpoolDropped {
    fn list_fields(&self, out: &mut Fields) {
        let Self {
            host,
            from,
            to,
            count,
        } = self;
        out.word("host", host);
        out.word("sequences", format_args!("{from}-{to}"));
        out.word("count", count);
    }
}

/// Another host tested whether this host's firewall protects a system: it sent OPTIONS, had its own
/// port blocked, and sent OPTIONS again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ProtectionTested {
    /// The host whose firewall was tested.
    pub host: HostId,
    /// The host that sent the requests.
    pub tester: HostId,
    /// The protected system.
    pub system: SocketAddr,
    pub outcome: TestOutcome,
    /// Details for the administrator; may be empty.
    pub detail: Text,
}

/// The result of a protection test.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum TestOutcome {
    /// The system was silent while the tester's port was blocked, and answered before and after.
    Passed,
    /// The system did not answer even before the block, so its protection is unknown.
    Unanswered,
    /// The system answered although the tester's port was blocked: it is not protected.
    Unprotected,
    /// The system was silent, and stayed silent after the block ended.
    SilentAfterwards,
}

impl TestOutcome {
    pub const ALL: [Self; 4] = [
        Self::Passed,
        Self::Unanswered,
        Self::Unprotected,
        Self::SilentAfterwards,
    ];

    /// The name in API, console and command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Unanswered => "unanswered",
            Self::Unprotected => "unprotected",
            Self::SilentAfterwards => "silent-afterwards",
        }
    }
}
