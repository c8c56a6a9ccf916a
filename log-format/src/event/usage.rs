//! What servers have used, for billing.

use serde::{Deserialize, Serialize};

use super::{Fields, ListFields, Subject};
use crate::ids::HostId;
use crate::time::Timestamp;

/// The resources that a server has used in a period.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Usage {
    pub running_millis: u64,
    pub cpu_micros: u64,
    /// The used memory, in KiB times seconds.
    pub memory_kib_seconds: u64,
    /// The memory limit while the server ran, in KiB times seconds.
    pub memory_limit_kib_seconds: u64,
    /// The data in the server's volume, in KiB times seconds.
    pub disk_kib_seconds: u64,
    /// The data in the server's backups, in KiB times seconds.
    pub backup_kib_seconds: u64,
    /// The bytes received on all NICs.
    pub received_bytes: u64,
    /// The bytes sent on all NICs.
    pub sent_bytes: u64,
    /// The peak number of registered phones; `None` if they were never counted.
    pub most_phones: Option<u32>,
    /// The peak number of concurrent calls; `None` if they were never counted.
    pub most_calls: Option<u32>,
}

impl Usage {
    /// The sum of one server's usage in two periods.
    #[must_use]
    pub fn combined_with(self, other: Self) -> Self {
        Self {
            running_millis: self.running_millis.saturating_add(other.running_millis),
            cpu_micros: self.cpu_micros.saturating_add(other.cpu_micros),
            memory_kib_seconds: self
                .memory_kib_seconds
                .saturating_add(other.memory_kib_seconds),
            memory_limit_kib_seconds: self
                .memory_limit_kib_seconds
                .saturating_add(other.memory_limit_kib_seconds),
            disk_kib_seconds: self.disk_kib_seconds.saturating_add(other.disk_kib_seconds),
            backup_kib_seconds: self
                .backup_kib_seconds
                .saturating_add(other.backup_kib_seconds),
            received_bytes: self.received_bytes.saturating_add(other.received_bytes),
            sent_bytes: self.sent_bytes.saturating_add(other.sent_bytes),
            most_phones: self.most_phones.max(other.most_phones),
            most_calls: self.most_calls.max(other.most_calls),
        }
    }
}

/// The usage of one server for one customer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerUsage {
    /// The server, under its last name.
    pub subject: Subject,
    /// The time of the last measurement.
    pub until: Timestamp,
    pub usage: Usage,
}

/// What the servers and backups of one host have used on one day of UTC.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct UsageRecorded {
    /// The host that measured the usage.
    pub host: HostId,
    /// The day, counted from 1970-01-01.
    pub day: u32,
    /// The billing month, counted from January of the year 0. It is the day's own month, unless
    /// that was already closed.
    #[field(with = list_month)]
    pub month: u32,
    /// Whether no further event follows for this host and day.
    #[field(name = "last")]
    pub is_last: bool,
    /// Up to [`Self::MAX_SERVERS`] servers.
    #[field(count)]
    pub servers: Vec<ServerUsage>,
}

impl UsageRecorded {
    /// The most servers that fit into one event.
    pub const MAX_SERVERS: usize = 300;
}

fn list_month(month: &u32, out: &mut Fields) {
    out.word("month", format!("{:04}-{:02}", month / 12, month % 12 + 1));
}
