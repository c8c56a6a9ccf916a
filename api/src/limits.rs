//! All limits of the HTTP server. The defaults are for production; tests shorten the timeouts.

use std::time::Duration;

/// Bounds of the accept loop, of requests and of event streams.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// The maximum number of concurrent connections from other machines, and separately from this
    /// one. Each holds two buffers of at most [`Limits::header_bytes`], which makes 32 MiB for
    /// either group. Further connections are closed.
    pub connections: usize,
    /// The maximum number of concurrent connections from one address (one /64 for IPv6). A browser
    /// opens six, and an office behind one address ten times that. Further ones are closed at once.
    pub connections_per_address: usize,
    /// The number of extra connections from this machine, reserved for its command line and
    /// monitoring.
    pub spare_connections: usize,
    /// The timeout for a TLS handshake.
    pub handshake_time: Duration,
    /// The timeout for a request's headers, counted from the connection's last response.
    pub header_time: Duration,
    /// The maximum size of the request line and the headers together.
    pub header_bytes: usize,
    /// The maximum number of headers.
    pub headers: usize,
    pub body_bytes: usize,
    /// The timeout for receiving a request's body.
    pub body_time: Duration,
    /// The maximum size of an imported file: as many lines as a list can hold, each of the greatest
    /// length. The file is not held in memory.
    pub file_bytes: usize,
    /// The timeout for receiving an imported file.
    pub file_time: Duration,
    /// A connection is closed if its client reads nothing for this long.
    pub stalled_write_time: Duration,
    /// How long open requests may take to finish when the server stops.
    pub drain_time: Duration,
    /// The maximum number of the provider's streams on this host, and separately of the command
    /// line's.
    pub streams: usize,
    /// The maximum number of all customers' streams on this host.
    pub customer_streams: usize,
    /// The maximum number of one customer's streams on this host.
    pub streams_per_customer: usize,
    /// The maximum number of one session's event streams.
    pub streams_per_session: usize,
    /// The maximum number of messages queued for a slow reader of an event stream. Beyond it the
    /// client is disconnected, and can resume by id.
    pub stream_messages: usize,
    /// An idle event stream gets a comment line this often, so that proxies do not close it.
    pub heartbeat: Duration,
    /// Event streams report the state of hosts at most this often.
    pub hosts_interval: Duration,
    /// How long a read waits for an index that this host has not applied yet.
    pub catch_up_time: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            connections: 1_024,
            connections_per_address: 64,
            spare_connections: 32,
            handshake_time: Duration::from_secs(5),
            header_time: Duration::from_secs(5),
            header_bytes: 16 * 1_024,
            headers: 64,
            body_bytes: 64 * 1_024,
            body_time: Duration::from_secs(10),
            file_bytes: 32 * 1_024 * 1_024,
            file_time: Duration::from_secs(120),
            stalled_write_time: Duration::from_secs(15),
            drain_time: Duration::from_secs(5),
            streams: 200,
            customer_streams: 400,
            streams_per_customer: 64,
            streams_per_session: 8,
            stream_messages: 256,
            heartbeat: Duration::from_secs(15),
            hosts_interval: Duration::from_secs(2),
            catch_up_time: Duration::from_secs(3),
        }
    }
}
