//! What the servers of partitions have used in a month.

use log_format::event::{ServerUsage, Usage};
use serde::{Deserialize, Serialize};

use crate::csv;

const KIB_SECONDS_A_GIB_HOUR: f64 = 1_048_576.0 * 3_600.0;

/// The usage of a month.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct MonthUsage {
    /// Such as 2027-01, in UTC.
    pub month: String,
    /// Whether it can no longer change.
    pub closed: bool,
    /// False while an open month lacks the last day of a host that does not answer.
    pub complete: bool,
    /// The sums of each partition. Those of phones and calls add up each server's highest.
    pub partitions: Vec<UsageRow>,
    /// Each server, once for each partition that it was in.
    pub servers: Vec<UsageRow>,
}

/// What a server or a partition has used.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct UsageRow {
    pub partition: String,
    /// The server's last name; null in the sums of a partition.
    pub server: Option<String>,
    pub server_id: Option<String>,
    pub running_hours: f64,
    /// Processor time: one busy processor makes 3600 in an hour.
    pub cpu_seconds: f64,
    /// The memory that was in use, over the time of running.
    pub memory_gib_hours: f64,
    /// The memory that was given, over the time of running.
    pub memory_limit_gib_hours: f64,
    /// The data in the volume, over the time in which it existed.
    pub disk_gib_hours: f64,
    /// The data in all backups, each counted whole, over the time in which they existed.
    pub backup_gib_hours: f64,
    pub received_bytes: u64,
    pub sent_bytes: u64,
    /// The most phones that were registered at once; null if they were never counted.
    pub most_phones: Option<u32>,
    /// The most calls at once; null if they were never counted.
    pub most_calls: Option<u32>,
}

impl UsageRow {
    fn new(partition: &str, usage: Usage) -> Self {
        // Nine decimals keep the seconds of a small server, and spare a spreadsheet the rest.
        let rounded = |amount: u64, unit: f64| (amount as f64 / unit * 1e9).round() / 1e9;
        Self {
            partition: partition.to_owned(),
            server: None,
            server_id: None,
            running_hours: rounded(usage.running_millis, 3_600_000.0),
            cpu_seconds: rounded(usage.cpu_micros, 1e6),
            memory_gib_hours: rounded(usage.memory_kib_seconds, KIB_SECONDS_A_GIB_HOUR),
            memory_limit_gib_hours: rounded(usage.memory_limit_kib_seconds, KIB_SECONDS_A_GIB_HOUR),
            disk_gib_hours: rounded(usage.disk_kib_seconds, KIB_SECONDS_A_GIB_HOUR),
            backup_gib_hours: rounded(usage.backup_kib_seconds, KIB_SECONDS_A_GIB_HOUR),
            received_bytes: usage.received_bytes,
            sent_bytes: usage.sent_bytes,
            most_phones: usage.most_phones,
            most_calls: usage.most_calls,
        }
    }

    fn of_server(ServerUsage { subject, usage, .. }: &ServerUsage) -> Self {
        let (server, server_id) = (Some(subject.name.clone()), Some(subject.id.to_string()));
        Self { server, server_id, ..Self::new(&subject.partition, *usage) }
    }

    fn of_partition(rows: &[ServerUsage]) -> Option<Self> {
        let sum = |most: fn(&Usage) -> Option<u32>| {
            rows.iter().filter_map(|row| most(&row.usage)).reduce(u32::saturating_add)
        };
        let usage = rows.iter().map(|row| row.usage).fold(Usage::default(), Usage::and);
        let usage = Usage {
            most_phones: sum(|usage| usage.most_phones),
            most_calls: sum(|usage| usage.most_calls),
            ..usage
        };
        Some(Self::new(&rows.first()?.subject.partition, usage))
    }
}

impl MonthUsage {
    /// Takes rows in the order of their partitions.
    pub(crate) fn with_rows(self, rows: &[ServerUsage]) -> Self {
        let by_partition = rows.chunk_by(|one, other| one.subject.partition == other.subject.partition);
        Self {
            partitions: by_partition.filter_map(UsageRow::of_partition).collect(),
            servers: rows.iter().map(UsageRow::of_server).collect(),
            ..self
        }
    }

    /// A heading, and a line for each server.
    pub fn to_csv(&self) -> String {
        let mut text = "month,closed,partition,server,server_id,running_hours,cpu_seconds,memory_gib_hours,\
            memory_limit_gib_hours,disk_gib_hours,backup_gib_hours,received_bytes,sent_bytes,most_phones,most_calls\n"
            .to_owned();
        for row in &self.servers {
            text.push_str(&format!("{},{}", self.month, self.closed));
            for name in [Some(&row.partition), row.server.as_ref(), row.server_id.as_ref()] {
                text.push(',');
                csv::push_text(name.map_or("", String::as_str), &mut text);
            }
            let UsageRow {
                running_hours,
                cpu_seconds,
                memory_gib_hours: memory,
                memory_limit_gib_hours: limit,
                ..
            } = row;
            let UsageRow {
                disk_gib_hours: disk, backup_gib_hours: backup, received_bytes, sent_bytes, ..
            } = row;
            let [phones, calls] = [row.most_phones, row.most_calls]
                .map(|most| most.map(|most| most.to_string()).unwrap_or_default());
            text.push_str(&format!(
                ",{running_hours},{cpu_seconds},{memory},{limit},{disk},{backup},{received_bytes},{sent_bytes},{phones},{calls}\n"
            ));
        }
        text
    }
}
