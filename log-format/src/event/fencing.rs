//! Events about fencing through the phones' network, and about hosts' probes of a guest's path to
//! that network.

use serde::{Deserialize, Serialize};

use super::named::named;
use super::{Fields, ListFields, Mac, Sealed, Subject};
use crate::ids::{Epoch, HostId, ServerId};

named! {
    /// What keeps the servers of a network connected.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
    pub enum NetworkFence {
        /// A lease that a majority of the hosts renews.
        #[default]
        Majority = "majority",
        /// The majority's lease, which every frame from the network's gateway renews too.
        Gateway = "gateway",
    }
}

/// A network's fencing method has changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct NetworkFenceSet {
    /// The network's name.
    pub name: String,
    pub fence: NetworkFence,
}

/// The cluster has a key with which its hosts sign their frames on the phones' networks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct FenceKeySet {
    pub key: Sealed,
}

named! {
    /// The origin of firewall rules on a host that drop what its bridges forward.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    pub enum BridgeFilter {
        Docker = "docker",
        Ufw = "ufw",
        /// Another program, or the administrator.
        Other = "other",
    }
}

/// What a host finds when it probes a network from a bridge port like a guest's.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct GuestPath {
    /// The MAC address with which the gateway answers; `None`: it does not.
    pub gateway: Option<Mac>,
    /// What drops IP packets in the bridge.
    pub filter: Option<BridgeFilter>,
    /// Whether the host has an address of the network on the bridge.
    pub has_address: bool,
    /// Whether the host has the gateway's address itself.
    pub is_gateway: bool,
    /// Whether the broadcasts of each other host arrive, in the order of their ids. A host that is
    /// not listed is untested.
    pub peers: Vec<(HostId, bool)>,
}

/// The result of a host's probe of a network has changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct PathProbed {
    pub host: HostId,
    /// The network's name.
    pub network: String,
    #[field(with = list_path)]
    pub path: GuestPath,
}

fn list_path(path: &GuestPath, out: &mut Fields) {
    let GuestPath {
        gateway,
        filter,
        peers,
        ..
    } = path;
    let peers_with_heard = |is_heard| {
        peers
            .iter()
            .filter(move |peer| peer.1 == is_heard)
            .map(|peer| peer.0)
    };
    out.string(
        "gateway",
        &gateway.map(|mac| mac.to_string()).unwrap_or_default(),
    );
    out.word("filter", filter.map_or("none", BridgeFilter::name));
    out.list("heard", peers_with_heard(true));
    out.list("unheard", peers_with_heard(false));
}

named! {
    /// How far a server is fenced by its gateway. While that changes, its host may keep either kind
    /// of lease, so a takeover waits for both.
    ///
    /// ```text
    /// Off ──> Arming ──host confirms──> Armed
    ///  ^        │                         │
    ///  │        v                         │
    ///  └─── Disarming <───────────────────┘
    /// ```
    ///
    /// The host also confirms the step to `Off`. On a new host, a server that is not `Off` begins
    /// again at `Arming` or at `Disarming`.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    pub enum FenceStage {
        /// The gateway does not fence the server.
        Off = "off",
        /// The server's host is to let the gateway renew the lease.
        Arming = "arming",
        /// The host's kernel lets the gateway renew the lease.
        Armed = "armed",
        /// The server's host is to go back to the majority's lease.
        Disarming = "disarming",
    }
}

/// The fencing of servers by their gateway has reached another stage.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct FenceStageSet {
    /// The servers, at most [`Self::MAX`].
    pub servers: Vec<ServerId>,
    pub stage: FenceStage,
}

impl FenceStageSet {
    /// The most servers in one event.
    pub const MAX: usize = 1_000;
}

/// A standby host has probed servers on the phones' network, since their host is silent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ServersAsked {
    /// The standby host.
    pub host: HostId,
    /// The servers, at most [`FenceStageSet::MAX`].
    pub servers: Vec<ServerId>,
    /// Whether the servers answer; `None` if the host no longer knows.
    #[field(with = list_answer)]
    pub answer: Option<bool>,
}

fn list_answer(answer: &Option<bool>, out: &mut Fields) {
    out.word(
        "answer",
        answer.map_or("unknown", |answers| if answers { "yes" } else { "no" }),
    );
}

/// A user has started a server from its recovery point on a host that was cut off from the others.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ServerRanAlone {
    pub subject: Subject,
    pub host: HostId,
    /// The server's new epoch. The previous one belongs to the data that is left behind.
    pub epoch: Epoch,
}
