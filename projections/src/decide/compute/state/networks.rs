//! The state of a network's bridge on the hosts.

use std::collections::BTreeMap;

use log_format::event::BridgeState;
use log_format::ids::HostId;
use serde::{Deserialize, Serialize};

/// What is known of the bridge of one network.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(in crate::decide::compute) struct Bridges {
    /// Whether the network is cluster-internal, so hosts create its bridge; `None`: not all hosts
    /// have reported.
    pub(in crate::decide::compute) is_own: Option<bool>,
    pub(in crate::decide::compute) states: BTreeMap<HostId, BridgeState>,
}
