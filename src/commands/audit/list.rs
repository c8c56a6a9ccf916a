//! `palisade audit list`.

#![expect(
    clippy::indexing_slicing,
    reason = "indexing a JSON value gives null where nothing is, and never panics"
)]

use clap::Args;
use cli::print::{number, plain, text, time};
use cli::{Failure, Format, Host, ask, output};
use log_format::ids::LogIndex;
use serde_json::Value;

use super::search::Search;
use crate::commands::log::Until;

/// Records of one request: the most that the API gives.
const PAGE: u64 = 200;
/// Records of a list for people that names no beginning.
const USUAL_LIMIT: u64 = 100;
/// Targets, and changes, that a row shows.
const MAX_SHOWN: usize = 6;

#[derive(Args)]
pub(crate) struct Arguments {
    #[command(flatten)]
    search: Search,
    /// Stop after so many records [default: 100 for text without --since, otherwise all]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    limit: Option<u64>,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

pub(super) fn run(Arguments { search, limit, format, host }: &Arguments) -> Result<(), Failure> {
    let is_glance = *format == Format::Text && !search.has_beginning();
    let limit = limit.unwrap_or(if is_glance { USUAL_LIMIT } else { u64::MAX });
    let (mut search, mut shown) = (search.clone(), 0);
    loop {
        let path = format!("/audit?{}&per={}", search.parameters(), PAGE.min(limit - shown));
        let page = ask(host, "GET", &path, None)?;
        for record in page["items"].as_array().into_iter().flatten() {
            match format {
                Format::Json => output::item(record),
                Format::Text if shown == 0 => {
                    println!(
                        "{}\n{}",
                        columns(["SEQ", "TIME", "RESULT", "ACTION", "WHO", "WHAT"]),
                        row(record)
                    );
                }
                Format::Text => println!("{}", row(record)),
            }
            shown += 1;
        }
        match page["next"].as_u64() {
            Some(next) if shown < limit => {
                search.until = Some(Until::Index(LogIndex::new(next)));
                continue;
            }
            Some(next) => eprintln!("for older records add --until {next}, or a higher --limit"),
            None if shown == 0 => eprintln!("no record matches"),
            None => {}
        }
        return Ok(());
    }
}

fn row(record: &Value) -> String {
    let (actor, mut what) = (&record["actor"], listed(&record["targets"], target));
    let is_claimed = actor["kind"] == "unauthenticated" && actor["email"].is_string();
    let mut who = format!("{}{}", if is_claimed { "somebody as " } else { "" }, text(&actor["name"]));
    who.extend(
        actor["email"].as_str().filter(|email| actor["name"] != *email).map(|email| format!(" <{email}>")),
    );
    who.extend(actor["token_name"].as_str().map(|name| format!(" with token {name:?}")));
    who.extend(record["source"].as_str().map(|source| format!(" from {source}")));
    if record["targets"][0]["type"] == "path" {
        what = format!("{} {what}", text(&record["method"]));
    }
    what.extend(record["error_code"].as_str().map(|code| format!(": {code}")));
    let changes = listed(&record["changes"], change);
    if !changes.is_empty() {
        what = format!("{what} ({changes})");
    }
    let (seq, at) = (number(&record["seq"]), time(&record["at"]));
    plain(&columns([&seq, &at, text(&record["result"]), text(&record["action"]), &who, what.trim_start()]))
}

fn columns([seq, at, result, action, who, what]: [&str; 6]) -> String {
    format!("{seq:>7}  {at:23}  {result:7}  {action:20}  {who:24}  {what}")
}

fn target(target: &Value) -> Option<String> {
    Some(match (text(&target["type"]), text(&target["name"])) {
        ("address" | "path" | "user", name) => name.to_owned(),
        (kind, name) => format!("{kind} {name}"),
    })
}

/// Empty values, ids and hashes are left to the format `jsonl`.
fn change(change: &Value) -> Option<String> {
    let field = text(&change["field"]);
    let value = |key: &str| change[key].as_str().filter(|value| !value.is_empty());
    match (value("before"), value("after")) {
        _ if matches!(field, "block" | "user" | "session" | "key" | "file") => None,
        (None, after) => Some(format!("{field}: {}", after?)),
        (Some(before), after) => Some(format!("{field}: {before} -> {}", after.unwrap_or("none"))),
    }
}

fn listed(items: &Value, show: fn(&Value) -> Option<String>) -> String {
    let mut all: Vec<String> = items.as_array().into_iter().flatten().filter_map(show).collect();
    if MAX_SHOWN < all.len() {
        let more = all.drain(MAX_SHOWN..).len();
        all.push(format!("{more} more"));
    }
    all.join("; ")
}
