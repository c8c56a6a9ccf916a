//! What the servers of partitions have used in a month.

use api_types::compute::{MonthUsage, UsageRow};
use log_format::event::{ServerUsage, Usage};

const KIB_SECONDS_A_GIB_HOUR: f64 = 1_048_576.0 * 3_600.0;

fn usage_row(partition: &str, usage: Usage) -> UsageRow {
    // Nine decimals keep the seconds of a small server, and spare a spreadsheet the rest.
    let rounded = |amount: u64, unit: f64| (amount as f64 / unit * 1e9).round() / 1e9;
    UsageRow {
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

fn row_of_server(ServerUsage { subject, usage, .. }: &ServerUsage) -> UsageRow {
    let (server, server_id) = (Some(subject.name.clone()), Some(subject.id.to_string()));
    UsageRow { server, server_id, ..usage_row(&subject.partition, *usage) }
}

fn row_of_partition(rows: &[ServerUsage]) -> Option<UsageRow> {
    let sum = |most: fn(&Usage) -> Option<u32>| {
        rows.iter().filter_map(|row| most(&row.usage)).reduce(u32::saturating_add)
    };
    let usage = rows.iter().map(|row| row.usage).fold(Usage::default(), Usage::and);
    let usage = Usage {
        most_phones: sum(|usage| usage.most_phones),
        most_calls: sum(|usage| usage.most_calls),
        ..usage
    };
    Some(usage_row(&rows.first()?.subject.partition, usage))
}

/// Takes rows in the order of their partitions.
pub(crate) fn with_rows(month: MonthUsage, rows: &[ServerUsage]) -> MonthUsage {
    let by_partition = rows.chunk_by(|one, other| one.subject.partition == other.subject.partition);
    MonthUsage {
        partitions: by_partition.filter_map(row_of_partition).collect(),
        servers: rows.iter().map(row_of_server).collect(),
        ..month
    }
}
