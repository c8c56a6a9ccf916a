//! `palisade audit list`.

use api_types::access::{AuditActorKind, AuditChange, AuditRecord, AuditRecordList, AuditTarget};
use clap::Args;
use cli::print::{escape_for_terminal, format_time_or_never};
use cli::requests::Received;
use cli::{Failure, Format, Host, output, requests};
use log_format::ids::LogIndex;

use super::search::Search;
use crate::commands::log::Until;

/// The number of records per request, which is the API's maximum.
const RECORDS_PER_PAGE: u64 = 200;
/// The default number of records in a list as text without `--since`.
const DEFAULT_LIMIT: u64 = 100;
/// The maximum number of targets, and of changes, in one row.
const MAX_SHOWN: usize = 6;
/// The type of target that a request without an event has.
const PATH_TARGET_TYPE: &str = "path";
/// The types of target that are obvious from the target's name.
const SELF_EVIDENT_TARGET_TYPES: [&str; 3] = ["address", PATH_TARGET_TYPE, "user"];

#[derive(Args)]
pub(crate) struct Arguments {
    #[command(flatten)]
    search: Search,
    /// Stop after N records [default: 100 for text without --since, otherwise all]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    limit: Option<u64>,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

pub(super) fn run(
    Arguments {
        search,
        limit,
        format,
        host,
    }: &Arguments,
) -> Result<(), Failure> {
    let has_default_limit = *format == Format::Text && !search.has_beginning();
    let limit = limit.unwrap_or(if has_default_limit {
        DEFAULT_LIMIT
    } else {
        u64::MAX
    });
    let mut search = search.clone();
    let mut printed_count = 0;
    loop {
        let path = format!(
            "{}?{}&per={}",
            api_path!(LIST_AUDIT),
            search.parameters(),
            RECORDS_PER_PAGE.min(limit - printed_count)
        );
        let page: AuditRecordList<Received<AuditRecord>> = requests::get(host, &path)?;
        for record in &page.items {
            match format {
                Format::Json => output::print_item(record),
                Format::Text if printed_count == 0 => {
                    println!(
                        "{}\n{}",
                        format_columns(["SEQ", "TIME", "RESULT", "ACTION", "WHO", "WHAT"]),
                        row(record)
                    );
                }
                Format::Text => println!("{}", row(record)),
            }
            printed_count += 1;
        }
        match page.next {
            Some(next) if printed_count < limit => {
                search.until = Some(Until::Index(LogIndex::new(next)));
                continue;
            }
            Some(next) => eprintln!("for older records add --until {next}, or a higher --limit"),
            None if printed_count == 0 => eprintln!("no record matches"),
            None => {}
        }
        return Ok(());
    }
}

fn row(record: &AuditRecord) -> String {
    let actor = &record.actor;
    let mut what = join_truncated(record.targets.iter().map(format_target));
    let is_claimed = actor.kind == AuditActorKind::Unauthenticated && actor.email.is_some();
    let mut who = format!(
        "{}{}",
        if is_claimed { "somebody as " } else { "" },
        actor.name
    );
    who.extend(
        actor
            .email
            .as_ref()
            .filter(|email| actor.name != **email)
            .map(|email| format!(" <{email}>")),
    );
    who.extend(
        actor
            .token_name
            .as_ref()
            .map(|name| format!(" with token {name:?}")),
    );
    who.extend(
        record
            .source
            .as_ref()
            .map(|source| format!(" from {source}")),
    );
    if record
        .targets
        .first()
        .is_some_and(|target| target.r#type == PATH_TARGET_TYPE)
    {
        what = format!("{} {what}", record.method.as_deref().unwrap_or("-"));
    }
    what.extend(record.error_code.as_ref().map(|code| format!(": {code}")));
    let changes = join_truncated(record.changes.iter().filter_map(format_change));
    if !changes.is_empty() {
        what = format!("{what} ({changes})");
    }
    let seq = record.seq.to_string();
    let at = format_time_or_never(Some(&record.at));
    escape_for_terminal(&format_columns([
        &seq,
        &at,
        record.result.as_str(),
        &record.action,
        &who,
        what.trim_start(),
    ]))
}

fn format_columns([seq, at, result, action, who, what]: [&str; 6]) -> String {
    format!("{seq:>7}  {at:23}  {result:7}  {action:20}  {who:24}  {what}")
}

fn format_target(AuditTarget { r#type: kind, name }: &AuditTarget) -> String {
    if SELF_EVIDENT_TARGET_TYPES.contains(&kind.as_str()) {
        name.clone()
    } else {
        format!("{kind} {name}")
    }
}

/// Formats a change; `None` for empty values, ids and hashes, which only `jsonl` shows.
fn format_change(
    AuditChange {
        field,
        before,
        after,
    }: &AuditChange,
) -> Option<String> {
    match [before, after].map(|value| value.as_deref().filter(|value| !value.is_empty())) {
        _ if matches!(
            field.as_str(),
            "block" | "user" | "session" | "key" | "file"
        ) =>
        {
            None
        }
        [None, after] => Some(format!("{field}: {}", after?)),
        [Some(before), after] => Some(format!("{field}: {before} -> {}", after.unwrap_or("none"))),
    }
}

fn join_truncated(items: impl Iterator<Item = String>) -> String {
    let mut texts = Vec::from_iter(items);
    if texts.len() > MAX_SHOWN {
        let more = texts.drain(MAX_SHOWN..).len();
        texts.push(format!("{more} more"));
    }
    texts.join("; ")
}
