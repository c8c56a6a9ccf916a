//! Makes a server's TCP peers notice its restart, but only once it is serving again.

use std::net::SocketAddr;

use log_format::event::Mac;
use serde::{Deserialize, Serialize};

/// A TCP connection that a server had in an earlier run, with the numbers for its ACK.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeadConnection {
    /// The server's address and port.
    pub own: SocketAddr,
    pub peer: SocketAddr,
    pub sequence: u32,
    pub acknowledged: u32,
}

impl DeadConnection {
    /// The maximum number of connections in one request.
    pub const MAX: usize = 2_048;
}

/// Makes the host temporarily drop the TCP resets of a server that stops or boots. A phone that is
/// refused waits for a minute or more, while one that gets no answer retries within seconds.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HiddenResets {
    /// The MAC addresses of the server's NICs.
    pub macs: Vec<Mac>,
    /// The ports on which the closing of connections is hidden too.
    pub closing_ports: Vec<u16>,
    /// The maximum duration. It replaces that of an earlier request, so 0 ends the hiding.
    pub seconds: u32,
}

impl HiddenResets {
    /// The maximum number of MAC addresses, and of ports.
    pub const MAX: usize = 16;
    /// The upper limit for `seconds`.
    pub const MAX_SECONDS: u32 = 600;
}
