//! What the servers of partitions have used in a month.

use serde::{Deserialize, Serialize};

use crate::csv;

/// The usage of a month.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct MonthUsage {
    /// Such as 2027-01.
    pub month: String,
    /// The time zone in which months begin.
    pub time_zone: String,
    /// Whether it can no longer change.
    pub closed: bool,
    /// False while an open month lacks the last day of a host that does not answer.
    pub complete: bool,
    /// The sums of each partition. Those of phones and calls add up each server's highest.
    #[serde(rename = "partitions")]
    pub customers: Vec<UsageRow>,
    /// Each server, once for each partition that it was in.
    pub servers: Vec<UsageRow>,
}

impl MonthUsage {
    /// A heading, and a line for each server.
    pub fn to_csv(&self) -> String {
        let mut text = "month,closed,partition,server,server_id,running_hours,cpu_seconds,memory_gib_hours,\
            memory_limit_gib_hours,disk_gib_hours,backup_gib_hours,received_bytes,sent_bytes,most_phones,most_calls,\
            partition_id,down_seconds,planned_down_seconds,unknown_seconds,availability_percent\n"
            .to_owned();
        for row in &self.servers {
            text.push_str(&format!("{},{}", self.month, self.closed));
            for name in [
                Some(&row.customer),
                row.server.as_ref(),
                row.server_id.as_ref(),
            ] {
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
                disk_gib_hours: disk,
                backup_gib_hours: backup,
                received_bytes,
                sent_bytes,
                ..
            } = row;
            let [phones, calls] = [row.most_phones, row.most_calls]
                .map(|most| most.map(|most| most.to_string()).unwrap_or_default());
            text.push_str(&format!(
                ",{running_hours},{cpu_seconds},{memory},{limit},{disk},{backup},{received_bytes},{sent_bytes},{phones},{calls},{}", row.customer_id
            ));
            let UsageRow {
                down_seconds,
                planned_down_seconds,
                unknown_seconds,
                ..
            } = row;
            let share = row
                .availability_percent
                .map(|share| share.to_string())
                .unwrap_or_default();
            text.push_str(&format!(
                ",{down_seconds},{planned_down_seconds},{unknown_seconds},{share}\n"
            ));
        }
        text
    }
}

/// What a server or a partition has used.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct UsageRow {
    #[serde(rename = "partition")]
    pub customer: String,
    /// Tells a partition from a removed one of the same name.
    #[serde(rename = "partition_id")]
    pub customer_id: u32,
    /// Whether the partition has been removed.
    pub removed: bool,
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
    /// The data in all backups and snapshots, each counted whole, over the time in which they
    /// existed.
    pub backup_gib_hours: f64,
    pub received_bytes: u64,
    pub sent_bytes: u64,
    /// The most phones that were registered at once; null if they were never counted.
    pub most_phones: Option<u32>,
    /// The most calls at once; null if they were never counted.
    pub most_calls: Option<u32>,
    /// The time of unplanned outages.
    pub down_seconds: u64,
    /// The time of moves, restarts and other planned outages, without the time of being switched
    /// off.
    pub planned_down_seconds: u64,
    /// The time in which no host saw the server. It counts neither as up nor as down.
    pub unknown_seconds: u64,
    /// The share of the time in which it served while it was meant to; null if it never was.
    pub availability_percent: Option<f64>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PutUsageTimeZone {
    /// The time zone in which the days and months of usage begin from now on, such as
    /// `Europe/Berlin`.
    pub time_zone: String,
}
