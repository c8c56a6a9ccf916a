//! Counters of an engine.

/// Counters since the engine was created.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Statistics {
    /// Captured frames.
    pub packets: u64,
    /// UDP datagrams to or from a SIP port.
    pub datagrams: u64,
    /// SIP messages over UDP and TCP.
    pub sip_messages: u64,
    /// Datagrams that begin as SIP and cannot be read.
    pub malformed: u64,
    /// Datagrams of other protocols on a SIP port.
    pub not_sip: u64,
    /// NAT keepalives.
    pub keepalives: u64,
    /// IP fragments.
    pub fragments: u64,
    /// Packets reassembled from fragments.
    pub reassembled: u64,
    /// TCP segments to or from a SIP port.
    pub tcp_segments: u64,
    /// Frames whose headers cannot be read.
    pub unreadable: u64,
    /// Sources of SIP requests: IPv4 addresses and IPv6 /64 networks, at most 65,536.
    pub sources: u64,
    /// Requests from own and local addresses, which are never blamed.
    pub exempt: u64,
    /// Bad registrations.
    pub auth_failures: u64,
    /// Responses that a requested account or number does not exist.
    pub enumerations: u64,
    /// Verdicts.
    pub attacks: u64,
    pub notes: u64,
    /// Verdicts and notes dropped by a rate limit.
    pub suppressed: u64,
    /// Packets of blocked sources, which were not analysed.
    pub passed_over: u64,
    /// Requests with credentials without a final response in time.
    pub unanswered: u64,
    /// Entries that a full table dropped too early. Includes failed authentications and nonces that
    /// did not fit, incomplete fragments, and dropped streams and gaps in them.
    pub evicted: u64,
}
