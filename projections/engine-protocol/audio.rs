//! The kernel's statistics of the servers' RTP streams, and the resource pressure on those servers.

use std::net::SocketAddr;

use log_format::ids::ServerId;
use serde::{Deserialize, Serialize};

/// The clock rates for which jitter is computed. The kernel knows no SDP, so it computes all four.
pub const CLOCK_RATES: [u32; 4] = [8_000, 16_000, 32_000, 48_000];
/// The bytes of an RTCP packet that are kept: a sender report with its first block.
pub const REPORT_BYTES: usize = 52;

/// Identifies an RTP stream: one source in one direction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct StreamId {
    pub source: SocketAddr,
    pub destination: SocketAddr,
    /// The sender's synchronization source.
    pub ssrc: u32,
}

/// The timing of a stream's packets, assuming one particular clock rate.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "(u32, u32, u64)", into = "(u32, u32, u64)")]
pub struct Timing {
    /// The highest jitter by RFC 3550, in sixteenths of a microsecond.
    pub most_jitter: u32,
    /// The packets that would miss a buffer of 60 ms.
    pub late: u32,
    /// The sum of the changes in transit time, in microseconds.
    pub variation: u64,
}

impl From<(u32, u32, u64)> for Timing {
    fn from((most_jitter, late, variation): (u32, u32, u64)) -> Self {
        Self {
            most_jitter,
            late,
            variation,
        }
    }
}

impl From<Timing> for (u32, u32, u64) {
    fn from(timing: Timing) -> Self {
        (timing.most_jitter, timing.late, timing.variation)
    }
}

/// A stream's counters since its first packet. Times are microseconds by the clock of
/// [`ServerAudio::now`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamCounts {
    /// The time of the first packet. After a long pause, the counting restarts.
    pub first: u64,
    /// The time of the last packet.
    pub last: u64,
    /// The payload type of its audio.
    pub payload_type: u8,
    /// Whether its last packet was comfort noise, which announces a silence.
    pub is_in_silence: bool,
    /// The number of packets, including duplicates.
    pub packets: u32,
    /// The number of packets that the sequence numbers imply.
    pub expected: u32,
    pub duplicates: u32,
    /// The number of gaps in the sequence numbers.
    pub bursts: u32,
    /// The highest sequence number; `None` from an engine service of 0.2.0.
    #[serde(default)]
    pub sequence: Option<u16>,
    /// One for each of [`CLOCK_RATES`].
    pub timings: [Timing; 4],
}

/// The last RTCP report of a source.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportHead {
    /// When the report passed the server's port.
    pub at: u64,
    /// Its first [`REPORT_BYTES`], as 32-bit words.
    pub words: [u32; REPORT_BYTES / 4],
}

/// The cumulative delays and drops of a server. A counter that cannot be read is 0.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourcePressure {
    /// Microseconds for which the server was throttled at its CPU limit.
    pub throttled: u64,
    /// Microseconds of waiting for a processor.
    pub cpu_pressure: u64,
    /// Microseconds of waiting for memory.
    pub memory_pressure: u64,
    /// Microseconds that a hypervisor has taken from the host.
    pub steal: u64,
    /// UDP packets that were dropped because a socket's buffer was full.
    pub buffer_drops: u64,
}

/// The streams of one server that have had packets lately.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerAudio {
    #[serde(rename = "vps")]
    pub server: ServerId,
    /// The time of the reading, in microseconds of a monotonic clock.
    pub now: u64,
    /// Whether streams may be missing: the server has too many, or the counting has just begun.
    pub is_partial: bool,
    /// The RTP streams in both directions.
    pub streams: Vec<(StreamId, StreamCounts)>,
    /// The RTCP reports in both directions.
    pub reports: Vec<(StreamId, ReportHead)>,
    /// Read only while the server has streams.
    #[serde(rename = "strain")]
    pub pressure: Option<ResourcePressure>,
}
