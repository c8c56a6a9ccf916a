//! Fencing over the network that the phones use: a host's [`Orders`] to its fence agent, and the
//! agent's [`Findings`].
//!
//! A server is on the network only while its lease is renewed, by a majority of hosts or by frames
//! from its gateway. A standby that wants to take it over broadcasts *claims*, which end that
//! lease. The *holder* or *source* is the host that has run the server so far. [`agent`] has the
//! agent's rules. See docs/internals/fencing.md.

pub mod agent;
pub mod budget;

use std::net::{IpAddr, SocketAddr};
use std::ops::Not;
use std::time::Duration;

use log_format::event::{GuestPath, Mac};
use log_format::ids::{Epoch, HostId, ServerId};
use serde::{Deserialize, Serialize};

/// How long a frame from the gateway, or a majority, keeps a server on the network. The classifier
/// `palisade_lease.c` has the same figure.
pub const GATEWAY_LEASE: Duration = Duration::from_secs(4);
/// A server is *mute* once it has received requests for this long, with no pause longer than
/// [`REQUESTS_PAUSE`], and none of its programs has sent anything. The classifier has both values.
pub const MUTE_AFTER: Duration = Duration::from_secs(20);
/// SIP repeats a request at least every 4 s.
pub const REQUESTS_PAUSE: Duration = Duration::from_secs(6);
/// The most networks that a host probes. Each takes one of a bridge's 1,024 ports.
pub const MAX_PROBED_NETWORKS: usize = 512;
/// The maximum number of other hosts' servers that a host probes or claims at once.
pub const MAX_WATCHED_SERVERS: usize = 3_000;

/// The key with which the hosts of a cluster sign their frames. Its `Debug` output hides it.
#[derive(Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct FenceKey(pub [u8; 16]);

impl std::fmt::Debug for FenceKey {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("FenceKey")
    }
}

/// A server in a lease grant whose lease is also renewed by its gateway.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FencedServer {
    #[serde(rename = "vps")]
    pub server: ServerId,
    /// Only a claim with a higher epoch ends the lease.
    pub epoch: Epoch,
    /// The name of the gateway's network.
    pub network: String,
    /// The server's address on that network.
    pub address: IpAddr,
    /// When the host requested the majority that confirmed this lease, by the boot clock.
    pub confirmed_at: Duration,
}

/// The complete configuration of a fence agent. It stays in force until new orders arrive.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Orders {
    pub host: HostId,
    pub key: FenceKey,
    /// The networks that get a probe port.
    pub networks: Vec<ProbedNetwork>,
    /// The servers of other hosts to probe or claim.
    pub watched: Vec<WatchedServer>,
    /// The telephone systems of other hosts for which this host is the standby.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sip_targets: Vec<SipTarget>,
}

/// Where a standby sends its SIP health checks for a server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SipTarget {
    #[serde(rename = "vps")]
    pub server: ServerId,
    pub holder: HostId,
    /// The name of the network whose gateway fences the server.
    pub network: String,
    /// The server's address on that network, with its port for SIP over UDP.
    pub address: SocketAddr,
}

/// A network that a host probes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProbedNetwork {
    pub name: String,
    pub bridge: String,
    /// The VLAN of its guests' ports.
    pub vlan: Option<u16>,
    pub gateway: IpAddr,
    /// An address that a guest has or could get, with the network's prefix.
    pub guest: ipnet::IpNet,
    /// The other hosts whose beacons should arrive on this network.
    pub peers: Vec<HostId>,
    /// Whether no other host could take over a server on this network. If so, no frame leaves the
    /// host.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub is_unshared: bool,
    /// Whether this host runs no server on this network.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub is_unused: bool,
}

/// What an agent does about a server of another host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum WatchMode {
    /// Find out whether the server answers.
    Ask,
    /// Claim the server for as long as it does not answer.
    ClaimIfSilent,
    /// Claim the server unconditionally.
    Claim,
    /// Notify the server's former host that a successor has taken over.
    Replace,
}

/// A server that another host runs, or may still run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WatchedServer {
    #[serde(rename = "vps")]
    pub server: ServerId,
    pub holder: HostId,
    /// The last epoch in which the server belongs to the other host. A claim carries the next
    /// epoch.
    pub epoch: Epoch,
    /// The name of the network on which the server is probed.
    pub network: String,
    /// The server's address on that network.
    pub address: IpAddr,
    /// The MAC address of the NIC that has `address`.
    pub mac: Mac,
    #[serde(rename = "duty")]
    pub mode: WatchMode,
}

/// What an agent knows of a watched server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatchStatus {
    #[serde(rename = "vps")]
    pub server: ServerId,
    /// The epoch from the server's [`WatchedServer`] entry.
    pub epoch: Epoch,
    /// Whether the server answers; `None`: not known yet, or the gateway does not answer either.
    pub answers: Option<bool>,
    /// Whether the server has been claimed for long enough to be off the network.
    pub is_fenced: bool,
}

/// The results of an agent's probes.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Findings {
    /// The state of each network that has been probed for long enough, by name.
    pub paths: Vec<(String, GuestPath)>,
    /// The servers that the agent probes, or claims for a takeover.
    #[serde(rename = "sightings")]
    pub watch_statuses: Vec<WatchStatus>,
    /// The networks of `paths` whose gateway answers no probe, although nothing says that the
    /// uplink is lost.
    #[serde(default)]
    pub outvoted: Vec<String>,
}

/// What the kernel knows of a server that its gateway fences. Times are those of the boot clock,
/// and zero means never.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct LeaseGate {
    /// The highest epoch in which the server is known to be this host's.
    pub epoch: Epoch,
    /// When a majority, the gateway or the agent last renewed its lease.
    pub renewed_at: Duration,
    /// When the last claim arrived.
    pub claimed_at: Duration,
    /// Since when the server has received requests without its programs sending anything.
    pub asked_since: Duration,
    /// When the server last received a request.
    pub asked_at: Duration,
}

impl LeaseGate {
    /// Whether the server's ports pass frames.
    pub fn is_open(&self, now: Duration) -> bool {
        self.claimed_at < self.renewed_at && now < self.renewed_at + GATEWAY_LEASE
    }

    /// Whether the server receives requests and answers none. After its lease has ended it receives
    /// no requests, so the result no longer changes.
    pub fn is_mute(&self) -> bool {
        !self.asked_since.is_zero()
            && self.asked_since + MUTE_AFTER <= self.asked_at
            && self.renewed_at < self.asked_at + REQUESTS_PAUSE
    }
}
