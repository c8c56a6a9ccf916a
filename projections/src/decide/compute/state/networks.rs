//! The state of networks on the hosts: bridges, forwards, and who holds an address.

use std::collections::BTreeMap;
use std::net::IpAddr;

use log_format::event::{BridgeState, EncryptionSet, HostEncryption, NetworkRouting};
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

/// What is known of the bridge of one network.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(in crate::decide::compute) struct Bridges {
    /// Whether the network is cluster-internal, so hosts create its bridge; `None`: not all hosts
    /// have reported.
    pub(in crate::decide::compute) is_own: Option<bool>,
    pub(in crate::decide::compute) states: BTreeMap<HostId, BridgeState>,
}

/// How addresses reach their servers.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(in crate::decide::compute) struct Routes {
    /// By the network's name in lower case. The networks of 0.1.0 have no entry.
    pub(in crate::decide::compute) networks: BTreeMap<String, NetworkRouting>,
    /// The rate limit of each hook, in requests an hour, as each host declares it.
    #[serde(default)]
    pub(in crate::decide::compute) limits: BTreeMap<String, BTreeMap<HostId, u32>>,
    /// The host of each address in use on networks that are routed or have a hook.
    pub(in crate::decide::compute) holders: BTreeMap<IpAddr, Holder>,
    #[serde(default)]
    pub(in crate::decide::compute) encryption: EncryptionSet,
    /// What each host has reported of its encryption, and since when it has these keys.
    #[serde(default)]
    pub(in crate::decide::compute) encrypting: BTreeMap<HostId, (HostEncryption, Timestamp)>,
}

/// The host to which an address should lead.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Holder {
    pub host: HostId,
    /// The server on that host that has the address, or has forwards at it.
    #[serde(rename = "vps")]
    pub server: ServerId,
    /// Distinguishes this assignment to the host from earlier ones.
    #[serde(rename = "turn")]
    pub generation: u64,
    /// The hook's result on that host; `None`: it has not finished.
    pub hook: Option<Result<(), String>>,
}
