//! What one host counts, for `GET /metrics`.

use std::time::Duration;

use log_format::time::Timestamp;

/// The counters of one host since its start, besides those that it reports to other hosts. All
/// names come from the code, never from the network.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MonitoringCounters {
    /// When the process started.
    pub started: Timestamp,
    pub rules: Vec<RuleCounters>,
    /// The sensor's tables, those of all its devices together.
    pub tables: Vec<TableCounters>,
    /// Entries evicted from full tables.
    pub evicted: u64,
    /// Packets that made the sensor's readers panic.
    pub panics: u64,
    /// The firewall's sets of single addresses.
    pub sets: Vec<TableCounters>,
    /// Packets that the sets dropped.
    pub drops: Vec<DropCounters>,
    /// Differences between the kernel and the log.
    pub drift: DriftCounters,
    /// Times from the packet that triggered a rule to the block in the kernel.
    pub drop_delays: DropDelays,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RuleCounters {
    pub name: &'static str,
    /// How often the rule has triggered.
    pub verdicts: u64,
    /// The time since the rule last triggered; `None` if it never has.
    pub idle: Option<Duration>,
}

/// A bounded table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TableCounters {
    pub name: String,
    /// The number of entries.
    pub entries: u64,
    pub capacity: u64,
}

/// The packets that a set dropped.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DropCounters {
    pub set: &'static str,
    pub packets: u64,
    pub bytes: u64,
}

/// Differences between the kernel and the log that were repaired.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DriftCounters {
    /// Elements that were missing.
    pub missing: u64,
    /// Elements that should not have been there.
    pub surplus: u64,
    /// Elements with a wrong expiry time.
    pub wrong_end: u64,
    /// How often another program had changed the table.
    pub tables: u64,
}

/// A histogram of the times from a rule's trigger to the block in the kernel.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DropDelays {
    /// Upper bounds in ascending order, each with its bucket's count. The counts are not
    /// cumulative.
    pub buckets: Vec<(Duration, u64)>,
    /// The count above the last bound.
    pub overflow_count: u64,
    /// The sum of all times.
    pub sum: Duration,
}
