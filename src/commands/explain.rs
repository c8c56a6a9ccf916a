//! `palisade explain`: why an address is blocked, or why not. The first line is the answer, the
//! rest is the evidence.

use std::net::IpAddr;

use anyhow::Context;
use api_types::Time;
use api_types::cluster::HostName;
use api_types::protection::{Allowance, Attack, Block, Explanation, ListingFeed, Note, Standing};
use clap::Args;
use cli::client::Unencoded;
use cli::customers::protection::CustomerScope;
use cli::protection::address::address;
use cli::requests::Received;
use cli::{Failure, Format, Host, output, requests};
use log_format::disk::StdDisk;
use log_format::verify::LogView;

use super::log::{Until, parse_until};
use super::replay::{replay, require_committed};

#[derive(Args)]
pub(super) struct Arguments {
    /// Address to explain
    #[arg(value_parser = address)]
    address: IpAddr,
    /// Port of the address, to ask about one phone behind a shared address
    #[arg(long, value_name = "PORT")]
    port: Option<u16>,
    /// Explain the past: a log index, or a time such as 2h (ago) or "2026-01-02 03:04:05 UTC". A
    /// host on this machine need not run for that
    #[arg(long, value_name = "N|TIME", value_parser = parse_until, conflicts_with = "partition")]
    at: Option<Until>,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    within: CustomerScope,
    #[command(flatten)]
    host: Host,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), Failure> {
    if let Some(customer) = arguments.within.client(&arguments.host) {
        return customer.explain(arguments.address, arguments.format);
    }
    let explained = match arguments.at {
        Some(at) if !arguments.host.is_remote() => explain_past(arguments, at)?,
        Some(_) | None => from_host(arguments)?,
    };
    match arguments.format {
        Format::Json => output::print_document(&explained),
        Format::Text => println!("{}", explanation_lines(&explained).join("\n")),
    }
    Ok(())
}

fn from_host(
    Arguments {
        address,
        port,
        at,
        host,
        ..
    }: &Arguments,
) -> Result<Received<Explanation>, Failure> {
    let query = [
        port.map(|port| format!("port={port}")),
        at.map(|at| format!("at={at}")),
    ];
    let query: Vec<String> = query.into_iter().flatten().collect();
    requests::get(
        host,
        format!(
            "{}?{}",
            api_path!(EXPLAIN_ADDRESS, Unencoded(address)),
            query.join("&")
        )
        .trim_end_matches('?'),
    )
}

fn explain_past(arguments: &Arguments, at: Until) -> Result<Received<Explanation>, Failure> {
    let data = arguments.host.load_config()?.data;
    let log = LogView::open(&StdDisk, &data)
        .with_context(|| format!("read the log in {}", data.display()))?;
    require_committed(&log, Some(at), "--at")?;
    let replayed = replay(&log, Some(at))?;
    Ok(api::offline::explain(
        &replayed.folded,
        arguments.address,
        arguments.port,
        replayed.now,
    )
    .into())
}

/// The answer in a sentence, then the evidence. The API has escaped invisible characters of
/// packets.
fn explanation_lines(explained: &Explanation) -> Vec<String> {
    let mut lines = vec![explained.sentence.clone()];
    lines.extend(
        explained
            .customers
            .iter()
            .map(|customer| customer.sentence.clone()),
    );
    lines.push(String::new());
    lines.push(format!("Decided by: {}", explained.step));
    lines.extend(
        explained
            .passed
            .iter()
            .map(|passed| format!("  not {}: {}", passed.step, passed.reason)),
    );
    if let Some(Allowance {
        network,
        by,
        note: text,
        ..
    }) = &explained.allowed
    {
        lines.push(format!("Allowed: {network} by {by}{}", note_suffix(text)));
    }
    lines.extend(section(
        "Known source",
        &explained.standing,
        0,
        format_known_source,
    ));
    lines.extend(section(
        "Feeds that list it",
        explained.feeds.as_deref().unwrap_or_default(),
        0,
        format_feed,
    ));
    lines.extend(section("Blocks", &explained.blocks, 0, format_block));
    lines.extend(section(
        "Attacks",
        &explained.attacks,
        explained.attacks_total,
        format_attack,
    ));
    lines.extend(section(
        "Notes",
        &explained.notes,
        explained.notes_total,
        note_line,
    ));
    lines
}

/// Formats a section. Its title includes `total` if that is more than the number of items.
fn section<T>(title: &str, items: &[T], total: usize, line: fn(&T) -> String) -> Vec<String> {
    let title = match items.len() {
        0 => return Vec::new(),
        count if count < total => format!("{title} (the newest {count} of {total}):"),
        _ => format!("{title}:"),
    };
    std::iter::once(title)
        .chain(items.iter().map(|item| format!("  {}", line(item))))
        .collect()
}

fn format_known_source(
    Standing {
        system,
        system_name,
        until: Time(until),
        why,
        ..
    }: &Standing,
) -> String {
    let system = system.as_deref().unwrap_or("all systems");
    let name = system_name
        .as_ref()
        .map(|name| format!(" ({name})"))
        .unwrap_or_default();
    format!("at {system}{name} until {until}  {why}")
}

fn format_feed(
    ListingFeed {
        feed,
        network,
        mode,
    }: &ListingFeed,
) -> String {
    format!("{feed} ({network}, {mode})")
}

fn format_block(block: &Block) -> String {
    let Block {
        address,
        sanction,
        since: Time(since),
        count,
        ..
    } = block;
    let port = block
        .port
        .map(|port| format!(" port {port}"))
        .unwrap_or_default();
    let until = match &block.until {
        Some(Time(until)) => format!("until {until}"),
        None => "until a person removes it".to_owned(),
    };
    let why = match &block.rule {
        Some(rule) => {
            let evidence = block.evidence.clone().unwrap_or_default();
            let victim = block
                .victim
                .as_ref()
                .map(|victim| format!(", victim {victim}"))
                .unwrap_or_default();
            let block_count = match block.strikes {
                0 => String::new(),
                block_count => format!(", block {block_count} within 30 days"),
            };
            format!("{rule}, {evidence}, count {count}{victim}{block_count}")
        }
        None => {
            let [by, text] =
                [&block.by, &block.note].map(|text| text.as_deref().unwrap_or_default());
            format!("by {by}{}", note_suffix(text))
        }
    };
    format!("{address}{port}  {sanction} since {since} {until}  {why}")
}

fn format_attack(attack_record: &Attack) -> String {
    let Attack {
        at: Time(at),
        attack,
        rule,
        evidence,
        count,
        source_port,
        victim,
        victim_port,
        ..
    } = attack_record;
    format!(
        "{at}  {attack} {rule} {evidence} x{count} from port {source_port} on {victim}:{victim_port}, seen by {}{}",
        format_host(&attack_record.host),
        format_packet_fields(
            &attack_record.account,
            &attack_record.user_agent,
            &attack_record.line
        ),
    )
}

fn note_line(note: &Note) -> String {
    let Note {
        at: Time(at),
        kind,
        count,
        victim,
        victim_port,
        ..
    } = note;
    let rule = note
        .rule
        .as_ref()
        .map(|rule| format!(" {rule}"))
        .unwrap_or_default();
    format!(
        "{at}  {kind}{rule} x{count} on {victim}:{victim_port}, seen by {}{}",
        format_host(&note.host),
        format_packet_fields(&note.account, &note.user_agent, &note.line),
    )
}

/// Account, user agent and first line of the packet, each on its own line.
fn format_packet_fields(account: &str, user_agent: &str, line: &str) -> String {
    let fields = [
        ("account", account),
        ("user agent", user_agent),
        ("first line", line),
    ];
    let present_fields = fields.into_iter().filter(|(_, text)| !text.is_empty());
    present_fields
        .map(|(name, text)| format!("\n    {name}: {text}"))
        .collect()
}

fn format_host(HostName { id, name }: &HostName) -> String {
    if name.is_empty() {
        format!("host {id}")
    } else {
        name.clone()
    }
}

fn note_suffix(note: &str) -> String {
    if note.is_empty() {
        String::new()
    } else {
        format!(": {note}")
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_sentence_comes_first_and_the_evidence_after_it() {
        let explained = json!({
            "sentence": "192.0.2.1 is blocked.", "step": "block",
            "passed": [{ "step": "lists", "reason": "nobody has allowed or denied it" }],
            "allowed": null,
            "standing": [{ "system": "10.0.0.1", "system_name": "Office", "until": "U", "why": "1 account works from it" }],
            "blocks": [{
                "address": "192.0.2.1", "port": 5071, "sanction": "block", "since": "S", "until": "U",
                "rule": "bad-registrations", "evidence": "proven", "count": 10, "victim": "10.0.0.1", "strikes": 2,
            }, {
                "address": "192.0.2.0/24", "port": null, "sanction": "permanent", "since": "S", "until": null,
                "rule": null, "by": "ada", "note": "bad network", "strikes": 0,
            }],
            "attacks_total": 40,
            "attacks": [{
                "at": "T", "type": "REGISTER", "rule": "bad-registrations", "evidence": "proven", "count": 10,
                "source_port": 5071, "victim": "10.0.0.1", "victim_port": 5060, "host": { "id": "1", "name": "alpha" },
                "account": "1001@pbx", "user_agent": "x\\u001b[31m", "line": "REGISTER sip:pbx SIP/2.0",
            }],
            "notes_total": 1,
            "notes": [{
                "at": "T", "kind": "spoof-suspected", "rule": null, "count": 3, "victim": "10.0.0.1",
                "victim_port": 5060, "host": { "id": "2", "name": "" }, "account": "", "user_agent": "", "line": "",
            }],
        });
        assert_eq!(
            explanation_lines(&serde_json::from_value(explained).unwrap()),
            [
                "192.0.2.1 is blocked.",
                "",
                "Decided by: block",
                "  not lists: nobody has allowed or denied it",
                "Known source:",
                "  at 10.0.0.1 (Office) until U  1 account works from it",
                "Blocks:",
                "  192.0.2.1 port 5071  block since S until U  bad-registrations, proven, count 10, victim 10.0.0.1, block 2 within 30 days",
                "  192.0.2.0/24  permanent since S until a person removes it  by ada: bad network",
                "Attacks (the newest 1 of 40):",
                "  T  REGISTER bad-registrations proven x10 from port 5071 on 10.0.0.1:5060, seen by alpha\n    account: 1001@pbx\n    user agent: x\\u001b[31m\n    first line: REGISTER sip:pbx SIP/2.0",
                "Notes:",
                "  T  spoof-suspected x3 on 10.0.0.1:5060, seen by host 2",
            ]
        );
    }

    #[test]
    fn an_unknown_address_has_only_a_decision() {
        let explained = Explanation {
            sentence: "Nothing.".into(),
            step: "accept".into(),
            ..Explanation::default()
        };
        assert_eq!(
            explanation_lines(&explained),
            ["Nothing.", "", "Decided by: accept"]
        );
    }
}
