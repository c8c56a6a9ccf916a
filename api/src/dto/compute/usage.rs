//! What customers' servers have used in a month.

use std::time::Duration;

use api_types::compute::{MonthUsage, UsageRow};
use log_format::event::{ServerUsage, Subject, Usage};
use log_format::time::Timestamp;
use projections::customers::{Month, UsageBook};
use projections::model::Compute;
use projections::servers::Downtime;

const KIB_SECONDS_PER_GIB_HOUR: f64 = 1_048_576.0 * 3_600.0;

fn usage_row(book: &UsageBook, subject: &Subject, usage: Usage, downtime: Downtime) -> UsageRow {
    let served = Duration::from_millis(usage.running_millis).saturating_sub(downtime.while_running);
    let customer = book.customer_of(subject);
    // Nine decimals resolve a small server's seconds, and are short enough for a spreadsheet.
    let rounded = |amount: u64, unit: f64| (amount as f64 / unit * 1e9).round() / 1e9;
    UsageRow {
        customer: subject.customer.clone(),
        customer_id: customer.map_or(0, |customer| customer.id),
        removed: customer.is_some_and(|customer| customer.is_removed),
        server: None,
        server_id: None,
        running_hours: rounded(usage.running_millis, 3_600_000.0),
        cpu_seconds: rounded(usage.cpu_micros, 1e6),
        memory_gib_hours: rounded(usage.memory_kib_seconds, KIB_SECONDS_PER_GIB_HOUR),
        memory_limit_gib_hours: rounded(usage.memory_limit_kib_seconds, KIB_SECONDS_PER_GIB_HOUR),
        disk_gib_hours: rounded(usage.disk_kib_seconds, KIB_SECONDS_PER_GIB_HOUR),
        backup_gib_hours: rounded(usage.backup_kib_seconds, KIB_SECONDS_PER_GIB_HOUR),
        received_bytes: usage.received_bytes,
        sent_bytes: usage.sent_bytes,
        most_phones: usage.most_phones,
        most_calls: usage.most_calls,
        down_seconds: downtime.unplanned.as_secs(),
        planned_down_seconds: downtime.planned.as_secs(),
        unknown_seconds: downtime.unknown.as_secs(),
        // Rounding up would turn a short outage into 100.
        availability_percent: downtime
            .availability(served)
            .map(|share| (share * 1e6).floor() / 1e4),
    }
}

fn row_of_server(
    book: &UsageBook,
    ServerUsage { subject, usage, .. }: &ServerUsage,
    downtime: Downtime,
) -> UsageRow {
    let server = Some(subject.name.clone());
    let server_id = Some(subject.id.to_string());
    UsageRow {
        server,
        server_id,
        ..usage_row(book, subject, *usage, downtime)
    }
}

fn row_of_customer(book: &UsageBook, rows: &[ServerUsage], downtime: Downtime) -> Option<UsageRow> {
    let sum = |peak: fn(&Usage) -> Option<u32>| {
        rows.iter()
            .filter_map(|row| peak(&row.usage))
            .reduce(u32::saturating_add)
    };
    let usage = rows
        .iter()
        .map(|row| row.usage)
        .fold(Usage::default(), Usage::combined_with);
    let usage = Usage {
        most_phones: sum(|usage| usage.most_phones),
        most_calls: sum(|usage| usage.most_calls),
        ..usage
    };
    Some(usage_row(book, &rows.first()?.subject, usage, downtime))
}

/// `rows` must be sorted by customer.
pub(crate) fn with_rows(
    compute: &Compute,
    calendar_month: Month,
    now: Timestamp,
    report: MonthUsage,
    rows: &[ServerUsage],
) -> MonthUsage {
    let book = compute.customers().usage();
    let downtime_of = |row: &ServerUsage| {
        compute
            .servers()
            .downtime(calendar_month, &row.subject.customer, row.subject.id, now)
    };
    let sum = |rows: &[ServerUsage]| {
        rows.iter()
            .map(downtime_of)
            .fold(Downtime::default(), Downtime::plus)
    };
    let id_of = |row: &ServerUsage| book.customer_of(&row.subject).map(|customer| customer.id);
    let by_customer = rows.chunk_by(|one, other| {
        one.subject.customer == other.subject.customer && id_of(one) == id_of(other)
    });
    MonthUsage {
        time_zone: book.calendar().name().to_owned(),
        customers: by_customer
            .filter_map(|rows| row_of_customer(book, rows, sum(rows)))
            .collect(),
        servers: rows
            .iter()
            .map(|row| row_of_server(book, row, downtime_of(row)))
            .collect(),
        ..report
    }
}
