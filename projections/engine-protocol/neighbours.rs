//! Probing a switched network for the machines that have certain addresses.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

/// The addresses to probe, and their network.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AddressProbe {
    /// The bridge that leads to the network.
    pub bridge: String,
    /// The network's VLAN on that bridge.
    pub vlan: Option<u16>,
    /// At most [`Self::MAX_ADDRESSES`].
    pub addresses: Vec<IpAddr>,
}

impl AddressProbe {
    /// The maximum number of addresses in one probe. Each costs two broadcast frames.
    pub const MAX_ADDRESSES: usize = 32;
}
