//! `palisade usage`: what the servers of customers have used in a month.

use api_types::compute::{MonthUsage, PutUsageTimeZone, UsageRow};
use clap::{Args, ValueEnum};
use engine_protocol::format_bytes;
use serde::{Deserialize, Serialize};

use crate::client::parse_non_empty;
use crate::compute::{query_string, submit};
use crate::print::escape_for_terminal;
use crate::requests::{Received, get};
use crate::table::Table;
use crate::{Failure, Host, output};

const TABLE: Table<UsageRow, 12> = Table {
    headings: [
        "CUSTOMER",
        "SERVER",
        "HOURS",
        "CPU HOURS",
        "MEMORY",
        "DISK",
        "BACKUPS",
        "RECEIVED",
        "SENT",
        "PHONES",
        "CALLS",
        "AVAILABLE",
    ],
    row: |row| {
        let most = |most: Option<u32>| most.map(|most| most.to_string()).unwrap_or_default();
        [
            if row.removed {
                format!("{} (removed)", row.customer)
            } else {
                row.customer.clone()
            },
            row.server.clone().unwrap_or("(all)".to_owned()),
            format!("{:.2}", row.running_hours),
            format!("{:.2}", row.cpu_seconds / 3_600.0),
            format!("{:.2}", row.memory_gib_hours),
            format!("{:.2}", row.disk_gib_hours),
            format!("{:.2}", row.backup_gib_hours),
            format_bytes(row.received_bytes),
            format_bytes(row.sent_bytes),
            most(row.most_phones),
            most(row.most_calls),
            row.availability_percent
                .map(|share| format!("{:.3} %", (share * 1e3).floor() / 1e3))
                .unwrap_or_default(),
        ]
    },
    empty: "no server has used anything",
};

#[derive(Args)]
pub struct Arguments {
    /// Only this customer, which may have been removed
    #[arg(id = "partition", long = "customer", value_name = "NAME", value_parser = parse_non_empty)]
    customer: Option<String>,
    /// A month, such as 2027-01 [default: the present one]
    #[arg(long, value_name = "YYYY-MM")]
    month: Option<String>,
    /// First set the time zone of usage days and months from now on, such as Europe/Berlin
    #[arg(long, value_name = "ZONE")]
    set_time_zone: Option<String>,
    /// Output format
    #[arg(long, value_enum, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

#[derive(Clone, Copy, ValueEnum)]
enum Format {
    /// A table for people, with the sums of each customer
    Text,
    /// A heading, and a line for each server
    Csv,
    /// One JSON object for each server
    Jsonl,
    /// One JSON document, with the sums of each customer
    Json,
}

/// A month's usage, split into its servers, which are printed as JSON, and all other fields in
/// `rest`.
#[derive(Deserialize)]
struct WithServers {
    servers: Vec<Received<UsageRow>>,
    #[serde(flatten)]
    rest: MonthUsage,
}

/// One line of `--format jsonl`.
#[derive(Serialize)]
struct RowOfMonth<'a> {
    #[serde(flatten)]
    row: &'a Received<UsageRow>,
    month: &'a str,
    closed: bool,
}

pub fn run(
    Arguments {
        customer,
        month,
        set_time_zone,
        format,
        host,
    }: &Arguments,
) -> Result<(), Failure> {
    if let Some(time_zone) = set_time_zone.clone() {
        output::without_recording_result(|| {
            submit(
                host,
                &api_change!(SET_USAGE_TIME_ZONE),
                &PutUsageTimeZone { time_zone },
            )
        })?;
    }
    let query = query_string(&[
        ("partition", customer.as_deref()),
        ("month", month.as_deref()),
    ]);
    let answer: Received<WithServers> = get(host, &format!("{}?{query}", api_path!(SHOW_USAGE)))?;
    let servers = answer.servers.iter().map(|row| row.typed.clone()).collect();
    let usage = MonthUsage {
        servers,
        ..answer.rest.clone()
    };
    match format {
        Format::Text => print_table(&usage),
        Format::Csv => println!("{}", usage.to_csv().trim_end()),
        Format::Json => output::print_indented(&answer),
        Format::Jsonl => {
            for row in &answer.servers {
                output::print_item(&RowOfMonth {
                    row,
                    month: &usage.month,
                    closed: usage.closed,
                });
            }
        }
    }
    if !usage.complete {
        eprintln!("a host does not answer, and the usage of its last day is missing");
    }
    Ok(())
}

fn print_table(usage: &MonthUsage) {
    let customer_rows = |sums: &UsageRow| {
        let mut rows = Vec::from_iter(
            usage
                .servers
                .iter()
                .filter(|row| row.customer_id == sums.customer_id)
                .cloned(),
        );
        if rows.len() > 1 {
            rows.push(sums.clone());
        }
        rows
    };
    TABLE.print_text(&Vec::from_iter(
        usage.customers.iter().flat_map(customer_rows),
    ));
    let state = if usage.closed {
        "is closed"
    } else {
        "is open, and can still grow"
    };
    println!(
        "{} ({}) {state}. Memory, disk and backups are in GiB hours; phones and calls are the most at once",
        usage.month,
        escape_for_terminal(&usage.time_zone)
    );
}
