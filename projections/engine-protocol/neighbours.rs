//! Asking a switched network who has an address.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

/// The addresses to ask for, and where.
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
    /// The most addresses in one probe. Each costs two frames that the whole network gets.
    pub const MAX_ADDRESSES: usize = 32;
}
