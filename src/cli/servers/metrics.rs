//! `server history` and `host load`: what hosts measure of their servers and of themselves.

use api_types::compute::{HostLoad, HostProcess, ServerFigures, ServerHistory};
use clap::Args;
use engine_protocol::format_bytes;

use crate::client::parse_non_empty;
use crate::compute::{NameArguments, WithItems, format_time, print_name_value_rows};
use crate::print::escape_for_terminal;
use crate::requests::{Received, get};
use crate::table::Table;
use crate::{Failure, Format, Host, output};

const HISTORY_TABLE: Table<ServerFigures, 8> = Table {
    headings: [
        "TIME", "CPU", "MEMORY", "DISK", "RECEIVED", "SENT", "PHONES", "CALLS",
    ],
    row: |metrics| {
        [
            Some(format_time(&metrics.at)),
            metrics.cpu_percent.map(format_percent),
            metrics.memory_bytes.map(format_bytes),
            metrics.disk_bytes.map(format_bytes),
            metrics.received_bits_per_second.map(format_rate),
            metrics.sent_bits_per_second.map(format_rate),
            metrics.phones.map(|count| count.to_string()),
            metrics.calls.map(|count| count.to_string()),
        ]
        .map(or_unknown)
    },
    empty: "nothing is measured yet",
};

const PROCESS_TABLE: Table<HostProcess, 5> = Table {
    headings: ["PID", "CPU", "MEMORY", "SERVER", "PROCESS"],
    row: |process| {
        let server = process
            .server
            .as_ref()
            .map(|server| escape_for_terminal(&server.name))
            .unwrap_or_default();
        let cpu = format_percent(process.cpu_percent);
        let memory = format_bytes(process.memory_bytes);
        [
            process.id.to_string(),
            cpu,
            memory,
            server,
            escape_for_terminal(&process.name),
        ]
    },
    empty: "the processes are unknown: they come from the host's engine service",
};

#[derive(Args)]
pub struct History {
    #[command(flatten)]
    server: NameArguments,
    /// The last day by the minute, or the last 90 days by the hour
    #[arg(long, value_parser = ["minute", "hour"], default_value = "minute")]
    step: String,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
}

#[derive(Args)]
pub struct OfHost {
    /// The name of the host
    #[arg(value_name = "HOST", value_parser = parse_non_empty)]
    pub(crate) name: String,
    /// Output format
    #[arg(long, default_value = "text")]
    pub(crate) format: Format,
    #[command(flatten)]
    pub(crate) host: Host,
}

pub(super) fn show_history(
    History {
        server,
        step,
        format,
    }: &History,
) -> Result<(), Failure> {
    let path = format!("{}?step={step}", api_path!(GET_SERVER_HISTORY, server.name));
    let history: WithItems<ServerFigures, ServerHistory> = get(&server.host, &path)?;
    if !history.rest.complete {
        let why = "the history is unknown: the server's host does not answer";
        return Err(anyhow::anyhow!(why).into());
    }
    HISTORY_TABLE.print(&history.items, *format);
    Ok(())
}

pub fn show_host_load(OfHost { name, format, host }: &OfHost) -> Result<(), Failure> {
    let load: Received<HostLoad> = get(host, &api_path!(GET_HOST_LOAD, name))?;
    if *load == HostLoad::default() {
        return Err(anyhow::anyhow!("the load is unknown: the host does not answer").into());
    }
    match format {
        Format::Json => output::print_indented(&load),
        Format::Text => print_load(&load),
    }
    Ok(())
}

fn print_load(load: &HostLoad) {
    let memory = load.memory_used_bytes.zip(load.memory_bytes);
    let averages = load
        .load_average
        .map(|averages| averages.map(|average| format!("{average:.2}")).join(" "));
    print_name_value_rows(&[
        (
            "stale since",
            load.stale_since
                .as_ref()
                .map(format_time)
                .unwrap_or_default(),
        ),
        (
            "processors",
            or_unknown(load.processors.map(|count| count.to_string())),
        ),
        ("in use", or_unknown(load.cpu_percent.map(format_percent))),
        ("load average", or_unknown(averages)),
        (
            "memory",
            or_unknown(memory.map(|(used, all)| [used, all].map(format_bytes).join(" of "))),
        ),
    ]);
    println!("");
    PROCESS_TABLE.print_text(&load.processes);
}

pub(super) fn or_unknown(value: Option<String>) -> String {
    value.unwrap_or_else(|| "unknown".to_owned())
}

pub(super) fn format_percent(percent: f64) -> String {
    format!("{percent:.1} %")
}

fn format_rate(bits_per_second: u64) -> String {
    match bits_per_second {
        ..1_000 => format!("{bits_per_second} bps"),
        1_000..1_000_000 => format!("{:.1} kbps", bits_per_second as f64 / 1e3),
        _ => format!("{:.1} Mbps", bits_per_second as f64 / 1e6),
    }
}
