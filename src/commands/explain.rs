//! `palisade explain`: why an address is blocked, or why not. The first line is the answer, the
//! rest is the evidence.

use std::net::IpAddr;

use anyhow::Context;
use clap::Args;
use cli::address::address;
use cli::compute::own_protection::Within;
use cli::{Failure, Format, Host, ask, output};
use log_format::disk::StdDisk;
use log_format::verify::LogView;
use serde_json::Value;

use super::log::{Until, until};
use super::replay::{check_reached, plain, replay};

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
    #[arg(long, value_name = "N|TIME", value_parser = until, conflicts_with = "partition")]
    at: Option<Until>,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    within: Within,
    #[command(flatten)]
    host: Host,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), Failure> {
    if let Some(partition) = arguments.within.at(&arguments.host) {
        return partition.explain(arguments.address, arguments.format);
    }
    let explained = match arguments.at {
        Some(at) if !arguments.host.is_remote() => then(arguments, at)?,
        Some(_) | None => from_host(arguments)?,
    };
    match arguments.format {
        Format::Json => output::document(&explained),
        Format::Text => println!("{}", text(&explained).join("\n")),
    }
    Ok(())
}

fn from_host(Arguments { address, port, at, host, .. }: &Arguments) -> Result<Value, Failure> {
    let query = [port.map(|port| format!("port={port}")), at.map(|at| format!("at={at}"))];
    let query: Vec<String> = query.into_iter().flatten().collect();
    ask(host, "GET", format!("/ip/{address}?{}", query.join("&")).trim_end_matches('?'), None)
}

fn then(arguments: &Arguments, at: Until) -> Result<Value, Failure> {
    let data = arguments.host.load()?.data;
    let log =
        LogView::open(&StdDisk, &data).with_context(|| format!("read the log in {}", data.display()))?;
    check_reached(&log, Some(at), "--at")?;
    let replayed = replay(&log, Some(at))?;
    let asked = (arguments.address, arguments.port);
    let explained = serde_json::to_value(api::offline::explain(&replayed.folded.views, asked, replayed.now));
    Ok(explained.context("write the explanation")?)
}

/// The answer in a sentence, then the evidence. The API has escaped invisible characters of
/// packets.
fn text(explained: &Value) -> Vec<String> {
    let mut lines = vec![plain(&explained["sentence"])];
    lines.extend(each(&explained["partitions"]).map(|own| plain(&own["sentence"])));
    lines.push(String::new());
    lines.push(format!("Decided by: {}", plain(&explained["step"])));
    lines.extend(
        each(&explained["passed"])
            .map(|passed| format!("  not {}: {}", plain(&passed["step"]), plain(&passed["reason"]))),
    );
    if let Some(allowed) = explained["allowed"].as_object() {
        let (network, by) = (plain(&allowed["network"]), plain(&allowed["by"]));
        lines.push(format!("Allowed: {network} by {by}{}", note(&allowed["note"])));
    }
    lines.extend(section("Standing", &explained["standing"], None, standing));
    lines.extend(section("Feeds that list it", &explained["feeds"], None, feed));
    lines.extend(section("Blocks", &explained["blocks"], None, block));
    lines.extend(section("Attacks", &explained["attacks"], explained["attacks_total"].as_u64(), attack));
    lines.extend(section("Notes", &explained["notes"], explained["notes_total"].as_u64(), noted));
    lines
}

fn section(title: &str, items: &Value, total: Option<u64>, line: fn(&Value) -> String) -> Vec<String> {
    let count = each(items).count();
    if count == 0 {
        return Vec::new();
    }
    let total = total.unwrap_or(0);
    let title = match u64::try_from(count) {
        Ok(count) if count < total => format!("{title} (the newest {count} of {total}):"),
        Ok(_) | Err(_) => format!("{title}:"),
    };
    std::iter::once(title).chain(each(items).map(|item| format!("  {}", line(item)))).collect()
}

fn standing(standing: &Value) -> String {
    let system = standing["system"].as_str().unwrap_or("all systems");
    let name = standing["system_name"].as_str().map(|name| format!(" ({name})")).unwrap_or_default();
    format!("at {system}{name} until {}  {}", plain(&standing["until"]), plain(&standing["why"]))
}

fn feed(feed: &Value) -> String {
    format!("{} ({}, {})", plain(&feed["feed"]), plain(&feed["network"]), plain(&feed["mode"]))
}

fn block(block: &Value) -> String {
    let port = block["port"].as_u64().map(|port| format!(" port {port}")).unwrap_or_default();
    let until = match block["until"].as_str() {
        Some(until) => format!("until {until}"),
        None => "until a person removes it".to_owned(),
    };
    let why = match block["rule"].as_str() {
        Some(rule) => {
            let (evidence, count) = (plain(&block["evidence"]), plain(&block["count"]));
            let victim =
                block["victim"].as_str().map(|victim| format!(", victim {victim}")).unwrap_or_default();
            let strike = match block["strikes"].as_u64() {
                Some(0) | None => String::new(),
                Some(strike) => format!(", block {strike} within 30 days"),
            };
            format!("{rule}, {evidence}, count {count}{victim}{strike}")
        }
        None => format!("by {}{}", plain(&block["by"]), note(&block["note"])),
    };
    format!(
        "{}{port}  {} since {} {until}  {why}",
        plain(&block["address"]),
        plain(&block["sanction"]),
        plain(&block["since"])
    )
}

fn attack(attack: &Value) -> String {
    let what = ["type", "rule", "evidence"].map(|key| plain(&attack[key])).join(" ");
    format!(
        "{}  {what} x{} from port {} on {}:{}, seen by {}{}",
        plain(&attack["at"]),
        plain(&attack["count"]),
        plain(&attack["source_port"]),
        plain(&attack["victim"]),
        plain(&attack["victim_port"]),
        host(&attack["host"]),
        packet(attack),
    )
}

fn noted(noted: &Value) -> String {
    let rule = noted["rule"].as_str().map(|rule| format!(" {rule}")).unwrap_or_default();
    format!(
        "{}  {}{rule} x{} on {}:{}, seen by {}{}",
        plain(&noted["at"]),
        plain(&noted["kind"]),
        plain(&noted["count"]),
        plain(&noted["victim"]),
        plain(&noted["victim_port"]),
        host(&noted["host"]),
        packet(noted),
    )
}

/// Account, user agent and first line of the packet, each on its own line.
fn packet(item: &Value) -> String {
    let fields = [("account", "account"), ("user agent", "user_agent"), ("first line", "line")];
    let fields = fields.map(|(name, key)| match item[key].as_str() {
        None | Some("") => String::new(),
        Some(text) => format!("\n    {name}: {text}"),
    });
    fields.concat()
}

fn host(host: &Value) -> String {
    match host["name"].as_str() {
        None | Some("") => format!("host {}", plain(&host["id"])),
        Some(name) => name.to_owned(),
    }
}

fn note(note: &Value) -> String {
    match note.as_str() {
        None | Some("") => String::new(),
        Some(note) => format!(": {note}"),
    }
}

fn each(items: &Value) -> impl Iterator<Item = &Value> {
    items.as_array().into_iter().flatten()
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
            text(&explained),
            [
                "192.0.2.1 is blocked.",
                "",
                "Decided by: block",
                "  not lists: nobody has allowed or denied it",
                "Standing:",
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
        let explained = json!({ "sentence": "Nothing.", "step": "accept", "passed": [], "blocks": [] });
        assert_eq!(text(&explained), ["Nothing.", "", "Decided by: accept"]);
    }
}
