//! `palisade history`: everything that the log says of an address, a server, a customer or a host.

#![expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell: it pauses between questions"
)]

use std::collections::BTreeMap;
use std::time::Duration;

use api_types::cluster::Entry;
use api_types::protection::Explanation;
use clap::Args;
use serde::Deserialize;

use crate::client::Unencoded;
use crate::client::{parse_non_empty, percent_encoded};
use crate::print::{escape_for_terminal, format_time_or_never};
use crate::protection::lists::parse_network;
use crate::when::{Period, format_with_nanoseconds};
use crate::{Failure, Format, Host, Received, output, requests};

/// The pause between two polls of `--follow`.
const FOLLOW_PAUSE: Duration = Duration::from_secs(1);
/// The maximum number of causes whose description is cached.
const MAX_CAUSES: usize = 1_024;

#[derive(Args)]
pub struct Arguments {
    /// An address or network, or the name of a server, a customer, a host or a user. Write
    /// server:NAME and so on if the name has several meanings, or the subject was removed
    #[arg(value_name = "SUBJECT", value_parser = parse_non_empty)]
    subject: String,
    #[command(flatten)]
    period: Period,
    /// Keep printing new entries
    #[arg(long, conflicts_with = "until")]
    follow: bool,
    /// Also show routine replication, measurements and bookkeeping
    #[arg(long)]
    routine: bool,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

/// `EntryList`, with the entries as the host has sent them.
#[derive(Deserialize)]
struct Page {
    items: Vec<Received<Entry>>,
    next: Option<u64>,
    as_of: u64,
}

pub fn run(
    Arguments {
        subject,
        period,
        follow,
        routine,
        format,
        host,
    }: &Arguments,
) -> Result<(), Failure> {
    period.check()?;
    // Every name contains a letter, so a subject without one was meant as an address.
    let is_address = subject.contains(['.', ':', '/'])
        && !subject.contains(|character: char| character.is_alphabetic());
    let address = match parse_network(subject.strip_prefix("address:").unwrap_or(subject)) {
        Err(reason) if is_address => {
            return Err(Failure::Usage(format!(
                "'{}' is {reason}",
                escape_for_terminal(subject)
            )));
        }
        parsed => parsed.ok(),
    };
    let filter = match address {
        Some(address) => format!("source={}", percent_encoded(&address.to_string())),
        None => format!("of={}&routine={routine}", percent_encoded(subject)),
    };
    let mut path = format!(
        "{}?{filter}&only_matching=true&sort=index&per=200",
        api_path!(LIST_ENTRIES)
    );
    path.extend(
        period
            .until
            .map(|until| format!("&until={}", format_with_nanoseconds(until))),
    );
    let mut since = period
        .since
        .map_or_else(|| "1".to_owned(), format_with_nanoseconds);
    let mut is_empty = true;
    let mut causes = BTreeMap::new();
    loop {
        let page: Page = requests::get(host, &format!("{path}&since={since}"))?;
        for entry in &page.items {
            if *format == Format::Json {
                output::print_item(entry);
                continue;
            }
            if std::mem::take(&mut is_empty) {
                println!("{}", format_row("TIME", "ENTRY", "EVENT"));
            }
            print_entry(host, entry, &mut causes)?;
        }
        match page.next {
            None if *follow => std::thread::sleep(FOLLOW_PAUSE),
            None => break,
            Some(_) => {}
        }
        since = page.next.unwrap_or(page.as_of + 1).to_string();
    }
    if *format == Format::Json {
        return Ok(());
    }
    let single_address = address
        .filter(|network| network.prefix_len() == network.max_prefix_len())
        .map(|network| network.addr().to_string());
    if is_empty {
        let name = single_address
            .clone()
            .or(address.map(|network| network.to_string()))
            .unwrap_or_else(|| escape_for_terminal(subject));
        let period = period
            .describe()
            .map(|period_text| format!(" {period_text}"))
            .unwrap_or_default();
        println!("the log says nothing of {name}{period}");
    }
    if let Some(address) = single_address {
        // Also explain the address: a feed or a country can block it without any event in its
        // history.
        let explanation: Explanation =
            requests::get(host, &api_path!(EXPLAIN_ADDRESS, Unencoded(address)))?;
        println!("Now: {}", escape_for_terminal(&explanation.sentence));
    }
    Ok(())
}

/// Prints an entry's events. Below the start of a task, it also prints why the cluster started that
/// task.
fn print_entry(
    host: &Host,
    entry: &Entry,
    causes: &mut BTreeMap<u64, String>,
) -> Result<(), Failure> {
    for (position, event) in entry.events.iter().enumerate() {
        let sentence = if position == 0 {
            with_author(&event.sentence, entry)
        } else {
            escape_for_terminal(&event.sentence)
        };
        println!(
            "{}",
            format_row(
                &format_time_or_never(Some(&entry.at)),
                &entry.index.to_string(),
                &sentence
            )
        );
    }
    let starts_task = entry.events.iter().any(|event| event.kind == "JobStarted");
    if !starts_task {
        return Ok(());
    }
    let Some(cause) = entry.caused_by else {
        return Ok(());
    };
    if !causes.contains_key(&cause) {
        let page: Page = requests::get(
            host,
            &format!("{}?since={cause}&until={cause}", api_path!(LIST_ENTRIES)),
        )?;
        let sentence = page
            .items
            .first()
            .and_then(|entry| Some(with_author(&entry.events.first()?.sentence, entry)));
        if causes.len() >= MAX_CAUSES {
            causes.pop_first();
        }
        causes.insert(
            cause,
            sentence.unwrap_or("It is not shown with your rights.".to_owned()),
        );
    }
    if let Some(why) = causes.get(&cause) {
        println!(
            "{}",
            format_row("", "", &format!("  Because of entry {cause}: {why}"))
        );
    }
    Ok(())
}

fn with_author(sentence: &str, entry: &Entry) -> String {
    match entry
        .by
        .as_ref()
        .filter(|by| !sentence.contains(by.as_str()))
    {
        Some(by) => escape_for_terminal(&format!("{sentence} Asked for by {by}.")),
        None => escape_for_terminal(sentence),
    }
}

fn format_row(time: &str, entry: &str, event: &str) -> String {
    format!("{time:23}  {entry:>7}  {event}")
}
