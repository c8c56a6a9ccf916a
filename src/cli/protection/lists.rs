//! `palisade allow` and `palisade deny`: the lists that people maintain.

#![expect(clippy::disallowed_methods, reason = "reads the file that is imported")]

use std::fs::File;
use std::io::Read;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use api_types::access::Written;
use api_types::protection::{
    Imported, ListSource, Listed, PostItem, PostListed, PostRemoved, PostRemovedItem, Shadow,
    ShadowExtent,
};
use clap::{Args, Subcommand, ValueEnum};
use ipnet::IpNet;
use log_format::event::{AddressList, Text};
use projections::protection::MAX_BATCH;

use super::address::seconds;
use crate::customers::protection::CustomerScope;
use crate::print::{Output, format_time_or_never};
use crate::table::Table;
use crate::{Failure, Format, Host, block_on, body_or_failure, requests};

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    add: Add,
}

/// Without a subcommand, networks are added.
#[derive(Args)]
struct Add {
    /// Addresses or networks to add, up to 64. If one is refused, none is added. Add one again to
    /// change its time or note
    #[arg(required = true, value_name = "NETWORK", value_parser = parse_network)]
    networks: Vec<IpNet>,
    /// How long: 90s, 15m, 1h, 7d; up to a year [default: until you remove it]
    #[arg(long = "for", value_name = "TIME", value_parser = seconds)]
    duration: Option<u64>,
    /// Reason, shown on the list; up to 256 characters
    #[arg(long, default_value = "", hide_default_value = true)]
    note: String,
    /// Deny it even if that cuts off you, a virtual server, an office or a trunk
    #[arg(long)]
    confirm: bool,
    #[command(flatten)]
    within: CustomerScope,
    #[command(flatten)]
    host: Host,
}

#[derive(Subcommand)]
enum Command {
    /// Remove addresses or networks from the list
    Remove(Remove),
    /// Show the list
    List(List),
    /// Add the networks of a file; nothing is removed
    ///
    /// The columns of a CSV file are found by their names, such as network, expires and note;
    /// without names they are taken in that order. A time without a zone is in UTC. The output of
    /// `fail2ban-client banned` has no times, so its entries stay until you remove them. The port
    /// of a firewall rule is ignored.
    Import(Import),
    /// Print the whole list in the format of `import`
    Export(Export),
}

#[derive(Args)]
struct Remove {
    /// Addresses or networks as `list` shows them. Up to 64 at once: if one is not on the
    /// list, none is removed
    #[arg(required = true, value_name = "NETWORK", value_parser = parse_network)]
    networks: Vec<IpNet>,
    /// Remove it even if you or a virtual server would be blocked without it
    #[arg(long)]
    confirm: bool,
    #[command(flatten)]
    within: CustomerScope,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
struct List {
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    within: CustomerScope,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
struct Import {
    /// Text, CSV, JSON, or the output of fail2ban, ipset, nft, iptables, ufw, CrowdSec or RouterOS;
    /// - for standard input
    file: PathBuf,
    /// Show what would change, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Also accept host addresses with a prefix, and deny private networks, virtual servers and
    /// your own address
    #[arg(long)]
    confirm: bool,
    /// Import only this set, jail or address list of the file
    #[arg(long, value_name = "NAME")]
    set: Option<String>,
    /// Output format. csv counts as text; the file's form is recognised from its content
    #[arg(long, value_parser = ["text", "csv", "json", "jsonl"])]
    format: Option<String>,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
struct Export {
    /// Output format
    #[arg(long, value_enum, default_value = "text")]
    format: FileFormat,
    #[command(flatten)]
    host: Host,
}

/// Format of a list in a file.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum FileFormat {
    /// One network per line, with its end and its note
    Text,
    /// CSV with network, expires and note
    Csv,
    /// One JSON array
    Json,
    /// One JSON object per line
    Jsonl,
}

/// The maximum number of rows that are shown as text; `export` prints longer lists.
const MAX_ROWS_SHOWN: u64 = 1_000;
/// Maximum size of an imported file, as in the API.
const MAX_FILE_BYTES: usize = 32 << 20;

pub fn run(list: AddressList, arguments: &Arguments) -> Result<(), Failure> {
    match &arguments.command {
        None => {
            let Add {
                networks,
                duration,
                note,
                within,
                host,
                confirm: _,
            } = &arguments.add;
            within.client(host).map_or_else(
                || add(list, &arguments.add),
                |customer| customer.add(list, networks, *duration, note),
            )
        }
        Some(Command::Remove(
            arguments @ Remove {
                networks,
                within,
                host,
                ..
            },
        )) => within.client(host).map_or_else(
            || remove(list, arguments),
            |customer| customer.remove(list, networks),
        ),
        Some(Command::List(List {
            format,
            within,
            host,
        })) => within.client(host).map_or_else(
            || show(list, host, *format),
            |customer| customer.show(list, *format),
        ),
        Some(Command::Import(arguments)) => import(list, arguments),
        Some(Command::Export(arguments)) => export(list, arguments),
    }
}

fn add(list: AddressList, arguments: &Add) -> Result<(), Failure> {
    let count = arguments.networks.len();
    if count > MAX_BATCH {
        let reason = format!("{count} networks are too many for one command; use `import FILE`");
        return Err(Failure::Usage(reason));
    }
    let Add {
        networks,
        duration,
        note,
        confirm,
        within: _,
        host,
    } = arguments;
    let item = |network: &IpNet| PostItem {
        network: network.to_string(),
        seconds: *duration,
        note: note.clone(),
    };
    let body = PostListed {
        items: networks.iter().map(item).collect(),
        confirm: *confirm,
    };
    requests::send::<Written>(host, &api_change!(ADD_TO_LIST, list.name()), &body)?;
    if note.chars().count() > Text::MAX_NOTE {
        eprintln!("the note is cut to {} characters", Text::MAX_NOTE);
    }
    let effect = match list {
        AddressList::Allow => "is never dropped",
        AddressList::Deny => "is dropped on every host",
    };
    for network in networks {
        println!("{network} {effect}");
    }
    Ok(())
}

fn remove(list: AddressList, arguments: &Remove) -> Result<(), Failure> {
    let Remove {
        networks,
        confirm,
        within: _,
        host,
    } = arguments;
    for batch in networks.chunks(MAX_BATCH) {
        let items = batch
            .iter()
            .map(|network| PostRemovedItem {
                network: network.to_string(),
            })
            .collect();
        let body = PostRemoved {
            items,
            confirm: *confirm,
        };
        requests::send::<Written>(
            host,
            &api_change!(REMOVE_SEVERAL_FROM_LIST, list.name()),
            &body,
        )?;
        for network in batch {
            println!("{network} is removed from the {}list", list.name());
        }
    }
    Ok(())
}

fn show(list: AddressList, host: &Host, format: Format) -> Result<(), Failure> {
    let empty = match list {
        AddressList::Allow => "the allowlist is empty",
        AddressList::Deny => "the denylist is empty",
    };
    let table = Table {
        headings: ["NETWORK", "EXPIRES", "BY", "NOTE"],
        row,
        empty,
    };
    let limit = (format == Format::Text).then_some(MAX_ROWS_SHOWN);
    let total = table.print_pages(
        host,
        &format!("{}?sort=network&", api_path!(SHOW_LIST, list.name())),
        limit,
        format,
    )?;
    if let Some(more @ 1..) = limit.and_then(|limit| total.checked_sub(limit)) {
        println!(
            "and {more} more: `palisade {} export` prints them all",
            list.name()
        );
    }
    Ok(())
}

fn import(list: AddressList, arguments: &Import) -> Result<(), Failure> {
    let Import {
        file,
        dry_run,
        confirm,
        set,
        format: _,
        host,
    } = arguments;
    let set = set
        .as_ref()
        .map(|set| format!("&set={}", crate::client::percent_encoded(set)))
        .unwrap_or_default();
    let request = api_change!(IMPORT_LIST, list.name())
        .with_query(&format!("dry_run={dry_run}&confirm={confirm}{set}"));
    let bytes = read_import_file(file)?;
    let client = host.client()?;
    let answer: Imported = requests::parse_and_record_response(block_on(client.send_file(
        &request,
        "text/plain",
        bytes,
    ))?)?;
    let has_entries = answer.new + answer.changed + answer.unchanged > 0;
    if answer.form.is_none() && !has_entries {
        let reason = answer
            .left_out
            .first()
            .map(|line| line.reason.as_str())
            .unwrap_or_default();
        return Err(anyhow::anyhow!("nothing was imported: {reason}").into());
    }
    for line in import_report_lines(&answer) {
        println!("{line}");
    }
    if !has_entries {
        return Err(anyhow::anyhow!(
            "nothing was imported: the file has no usable entry for the {}list",
            list.name()
        )
        .into());
    }
    Ok(())
}

/// Reads a file or standard input, and decompresses it if it is gzip.
fn read_import_file(file: &Path) -> Result<Vec<u8>, Failure> {
    let unreadable =
        |error: &dyn std::fmt::Display| Failure::Usage(format!("read {}: {error}", file.display()));
    let mut bytes = Vec::new();
    let mut read_limited = |source: &mut dyn Read| {
        source
            .take(MAX_FILE_BYTES as u64 + 1)
            .read_to_end(&mut bytes)
    };
    let read = if file == Path::new("-") {
        read_limited(&mut std::io::stdin())
    } else {
        File::open(file).and_then(|mut file| read_limited(&mut file))
    };
    read.map_err(|error| unreadable(&error))?;
    if bytes.len() > MAX_FILE_BYTES {
        return Err(Failure::Usage(format!(
            "{} is larger than 32 MiB; split it",
            file.display()
        )));
    }
    actuators::fetch::unpack(bytes, MAX_FILE_BYTES).map_err(|error| unreadable(&error))
}

/// The counts of lines that an import leaves out, and what each is called.
fn left_out_counts(answer: &Imported) -> [(usize, &'static str); 7] {
    [
        (answer.invalid, "unreadable or expired"),
        (answer.skipped, "not for this list"),
        (answer.doubtful, "doubtful"),
        (answer.repeated, "repeated"),
        (answer.too_wide, "too wide"),
        (answer.never_block, "never blocked"),
        (answer.allowlisted, "on the allowlist"),
    ]
}

/// The result of an import or of its dry run.
fn import_report_lines(answer: &Imported) -> Vec<String> {
    let Imported {
        new,
        changed,
        unchanged,
        left_out,
        ..
    } = answer;
    let would = if answer.dry_run { "would be " } else { "" };
    let counts = left_out_counts(answer);
    let left_out_total: usize = counts.iter().map(|(count, _)| count).sum();
    let kinds = counts.iter().filter(|(count, _)| *count > 0);
    let why = kinds
        .map(|(count, why)| format!("{count} {why}"))
        .collect::<Vec<_>>()
        .join(", ");
    let why = if why.is_empty() {
        why
    } else {
        format!(" ({why})")
    };
    let form = answer
        .form
        .as_ref()
        .map(|form| format!("; read as {form}"))
        .unwrap_or_default();
    let mut lines = vec![format!(
        "{new} {would}added, {changed} {would}changed, {unchanged} unchanged, {left_out_total} left out{why}{form}"
    )];
    for same_reason in left_out.chunk_by(|one, next| one.reason == next.reason) {
        let more = if same_reason.len() > 1 {
            format!(" and {} more", same_reason.len() - 1)
        } else {
            String::new()
        };
        lines.extend(
            same_reason
                .first()
                .map(|first| format!("  line {}{more}: {}", first.line, first.reason)),
        );
    }
    let more = left_out_total.saturating_sub(left_out.len());
    if more > 0 {
        lines.push(format!("  and {more} more"));
    }
    lines.extend(
        answer
            .remarks
            .iter()
            .map(|remark| format!("note: {remark}")),
    );
    let has_sets = lines
        .iter()
        .any(|line| line.contains("several sets") || line.contains("choose this set"));
    if has_sets {
        lines.push("add --set NAME to take one set".to_owned());
    }
    if answer.doubtful > 0 {
        lines.push("add --confirm to take the doubtful lines as well".to_owned());
    }
    let server = answer
        .server
        .as_ref()
        .map(|server| format!("the virtual server {}", server.name));
    let blocked = server.as_deref().unwrap_or("your own address");
    let warning = format!("this would block {blocked}; add --confirm to do it anyway");
    if answer.dry_run && answer.would_lock_out {
        lines.push(warning);
    }
    lines
}

fn export(list: AddressList, arguments: &Export) -> Result<(), Failure> {
    let format = match arguments.format {
        FileFormat::Text => "text",
        FileFormat::Csv => "csv",
        FileFormat::Json | FileFormat::Jsonl => return show(list, &arguments.host, Format::Json),
    };
    let client = arguments.host.client()?;
    let path = format!("{}?format={format}", api_path!(EXPORT_LIST, list.name()));
    body_or_failure(block_on(client.fetch_file(&path, &mut Output))?).map(|_| ())
}

/// An entry's table row. The note's column also names any entry of the other list that overrides
/// this one.
fn row(listed: &Listed) -> [String; 4] {
    let shadow = listed
        .shadowed_by
        .as_ref()
        .map(|Shadow { network, extent }| {
            let partly = if *extent == ShadowExtent::Whole {
                ""
            } else {
                "partly "
            };
            format!(" [{partly}overridden by {network} on the other list]")
        });
    let by = if listed.source == ListSource::Threshold {
        "threshold"
    } else {
        &listed.by
    };
    let expires = listed
        .expires
        .as_ref()
        .map_or("when removed".to_owned(), |end| {
            format_time_or_never(Some(end))
        });
    let note = format!("{}{}", listed.note, shadow.unwrap_or_default());
    [
        listed.network.clone(),
        expires,
        by.to_owned(),
        note.trim_start().to_owned(),
    ]
}

/// Parses an address, or a network without host bits.
pub(crate) fn parse_network(text: &str) -> Result<IpNet, String> {
    let network = text
        .parse()
        .or_else(|_| text.parse::<IpAddr>().map(IpNet::from));
    let advice = "not an address or network, such as 192.0.2.7, 192.0.2.0/24 or 2001:db8::/32";
    network
        .map(|network| network.trunc())
        .map_err(|_| advice.to_owned())
}

#[cfg(test)]
mod tests {
    use api_types::Time;
    use api_types::protection::{LeftOut, LeftOutKind};

    use super::*;

    #[test]
    fn a_row_names_its_author_and_what_overrides_it() {
        let row = |listed: Listed| row(&listed).join(" ").trim_end().to_owned();
        let by_hand = Listed {
            network: "192.0.2.0/24".into(),
            by: "local".into(),
            note: "noisy".into(),
            source: ListSource::Manual,
            shadowed_by: Some(Shadow {
                network: "192.0.2.7".into(),
                extent: ShadowExtent::Part,
            }),
            ..Listed::default()
        };
        let shadow = "[partly overridden by 192.0.2.7 on the other list]";
        assert_eq!(
            row(by_hand),
            format!("192.0.2.0/24 when removed local noisy {shadow}")
        );
        let threshold = Listed {
            network: "192.0.2.8".into(),
            expires: Some(Time("2026-01-02T03:04:05Z".into())),
            by: "system".into(),
            source: ListSource::Threshold,
            ..Listed::default()
        };
        assert_eq!(
            row(threshold),
            "192.0.2.8 2026-01-02 03:04:05 UTC threshold"
        );
    }

    #[test]
    fn an_import_lists_what_it_left_out() {
        let answer = Imported {
            dry_run: true,
            new: 2,
            unchanged: 1,
            invalid: 101,
            would_lock_out: true,
            form: Some("CSV".into()),
            left_out: vec![LeftOut {
                line: 7,
                kind: LeftOutKind::Invalid,
                reason: "it names no network".into(),
            }],
            ..Imported::default()
        };
        let lines = import_report_lines(&answer);
        assert_eq!(
            lines[0],
            "2 would be added, 0 would be changed, 1 unchanged, 101 left out (101 unreadable or expired); read as CSV"
        );
        assert_eq!(
            lines[1..3],
            ["  line 7: it names no network", "  and 100 more"]
        );
        assert!(lines[3].contains("--confirm"));
    }

    #[test]
    fn networks_lose_their_host_bits() {
        assert_eq!(
            parse_network("192.0.2.7/24").unwrap().to_string(),
            "192.0.2.0/24"
        );
        assert_eq!(
            parse_network("2001:db8::7").unwrap().to_string(),
            "2001:db8::7/128"
        );
        assert!(
            parse_network("192.0.2")
                .unwrap_err()
                .contains("such as 192.0.2.7")
        );
    }
}
