//! Fencing by the phones' network: what a host orders its fence agent to do, and what that finds.
//! [`agent`] has the agent's rules. See docs/internals/fencing.md.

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
/// A server is mute once it has got requests for so long, without a longer pause than
/// [`REQUESTS_PAUSE`], and none of its programs has sent anything. The classifier has both figures.
pub const MUTE_AFTER: Duration = Duration::from_secs(20);
/// SIP repeats a request at least every 4 s.
pub const REQUESTS_PAUSE: Duration = Duration::from_secs(6);
/// The most networks that a host probes. Each takes one of a bridge's 1,024 ports.
pub const MAX_PROBED_NETWORKS: usize = 512;
/// The most servers of other hosts that a host asks for, or claims, at once.
pub const MAX_WATCHED_SERVERS: usize = 3_000;

/// The key with which the hosts of a cluster sign their frames. Its `Debug` output hides it.
#[derive(Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct FenceKey(pub [u8; 16]);

impl std::fmt::Debug for FenceKey {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("FenceKey")
    }
}

/// A server of a grant whose lease its gateway renews, too.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FencedServer {
    #[serde(rename = "vps")]
    pub server: ServerId,
    /// Only a claim with a higher epoch ends the lease.
    pub epoch: Epoch,
    /// The name of the network whose gateway that is.
    pub network: String,
    /// The server's address there.
    pub address: IpAddr,
    /// When the host asked for the majority that has confirmed this, by the boot clock.
    pub confirmed_at: Duration,
}

/// All that a host wants of its fence agent. The agent goes on with it until it gets new orders.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Orders {
    pub host: HostId,
    /// The cluster's key.
    pub key: FenceKey,
    /// The networks that get a probe port.
    pub networks: Vec<ProbedNetwork>,
    /// The servers of other hosts that it asks for, or claims.
    pub watched: Vec<WatchedServer>,
    /// The telephone systems of other hosts for which it stands by.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sip_targets: Vec<SipTarget>,
}

/// Where a standby asks a server by SIP.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SipTarget {
    #[serde(rename = "vps")]
    pub server: ServerId,
    pub holder: HostId,
    /// The name of the network whose gateway fences it.
    pub network: String,
    /// Its address there, and its port for SIP over UDP.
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
    /// The other hosts that should be heard there now.
    pub peers: Vec<HostId>,
    /// Whether no other host could take a server over there. No frame leaves the host then.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub is_unshared: bool,
    /// Whether this host runs no server there.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub is_unused: bool,
}

/// What an agent does about a server of another host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum WatchMode {
    /// It finds out whether the server answers.
    Ask,
    /// It claims the server for as long as that does not answer.
    ClaimIfSilent,
    /// It claims the server.
    Claim,
    /// It tells the server's former host that a successor has taken over.
    Replace,
}

/// A server that another host runs, or may still run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WatchedServer {
    #[serde(rename = "vps")]
    pub server: ServerId,
    pub holder: HostId,
    /// The last epoch in which the server is that host's. A claim has the next one.
    pub epoch: Epoch,
    /// The name of the network on which it is asked for.
    pub network: String,
    /// Its address there.
    pub address: IpAddr,
    /// The MAC address of that card.
    pub mac: Mac,
    /// What is to be done.
    #[serde(rename = "duty")]
    pub mode: WatchMode,
}

/// What an agent knows of a watched server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatchStatus {
    #[serde(rename = "vps")]
    pub server: ServerId,
    /// The epoch of its order.
    pub epoch: Epoch,
    /// Whether it answers; `None`: that is not known yet, or the gateway does not answer either.
    pub answers: Option<bool>,
    /// Whether it has been claimed for so long that it is off the network.
    pub is_fenced: bool,
}

/// What an agent has found.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Findings {
    /// The networks of which it knows enough, by name.
    pub paths: Vec<(String, GuestPath)>,
    /// The servers that it asks for, or claims for a takeover.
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
    /// Since when it gets requests, and its programs send nothing.
    pub asked_since: Duration,
    /// When it last got a request.
    pub asked_at: Duration,
}

impl LeaseGate {
    /// Whether the server's ports pass frames.
    pub fn is_open(&self, now: Duration) -> bool {
        self.claimed_at < self.renewed_at && now < self.renewed_at + GATEWAY_LEASE
    }

    /// Whether the server serves nobody although it is asked. Once its lease has ended it gets no
    /// requests, so it stays as it was then.
    pub fn is_mute(&self) -> bool {
        !self.asked_since.is_zero()
            && self.asked_since + MUTE_AFTER <= self.asked_at
            && self.renewed_at < self.asked_at + REQUESTS_PAUSE
    }
}
