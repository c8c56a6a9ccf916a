//! How a server's peers on TCP are told of its restart, and not before it serves again.

use std::net::SocketAddr;

use log_format::event::Mac;
use serde::{Deserialize, Serialize};

/// A TCP connection that a server had in an earlier run, with the numbers for its ACK.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeadConnection {
    /// The server's end, which has one of its addresses.
    pub own: SocketAddr,
    /// The other end.
    pub peer: SocketAddr,
    /// The sequence number.
    pub sequence: u32,
    /// The acknowledgement number.
    pub acknowledged: u32,
}

impl DeadConnection {
    /// The most connections of one request.
    pub const MAX: usize = 2_048;
}

/// For a while the host drops the TCP resets of a server that stops or boots. A phone that is
/// refused waits for a minute or more, and one that gets no answer tries again within seconds.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HiddenResets {
    /// The MAC addresses of the server's cards.
    pub macs: Vec<Mac>,
    /// The ports whose connections it closes unnoticed too.
    pub closing_ports: Vec<u16>,
    /// For how long at most. This replaces an earlier request, so 0 ends that.
    pub seconds: u32,
}

impl HiddenResets {
    /// The most MAC addresses, and the most ports.
    pub const MAX: usize = 16;
    /// The longest time.
    pub const MAX_SECONDS: u32 = 600;
}
