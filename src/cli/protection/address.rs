//! `palisade block`, `palisade blocks` and `palisade unblock`.

use std::net::IpAddr;

use api_types::access::Written;
use api_types::protection::{
    self, BatchBlocked, Blocked, Decision, Explanation, PostBatch, PostBlock, PostUnblocked,
    Unblocked,
};
use clap::Args;
use projections::cluster::MAX_BLOCK_SECONDS;
use projections::protection::{MAX_BATCH, MAX_UNBLOCKED};
use serde::Serialize;

use crate::client::Unencoded;
use crate::customers::protection::CustomerScope;
use crate::print::{format_block_scope, format_time_or_never};
use crate::table::Table;
use crate::{Failure, Format, Host, output, requests};

#[derive(Args)]
pub struct Block {
    /// Addresses to block, up to 64. If one is refused, none is blocked
    #[arg(required = true, value_name = "ADDRESS", value_parser = parse_address_to_block)]
    addresses: Vec<IpAddr>,
    /// How long: 90s, 15m, 1h, 7d; up to a year [default: the cluster's first block time]
    #[arg(long = "for", value_name = "TIME", value_parser = seconds)]
    duration: Option<u64>,
    /// Reason, shown with the block
    #[arg(long, default_value = "", hide_default_value = true)]
    note: String,
    /// Block an address even if it is your own, or that of a virtual server, an office or a trunk
    #[arg(long)]
    confirm: bool,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub struct Unblock {
    /// Addresses to unblock, up to 200
    #[arg(required = true, value_name = "ADDRESS", value_parser = parse_address_to_unblock)]
    addresses: Vec<IpAddr>,
    /// Also exempt it from blocks for this time: 90s, 15m, 1h, 7d; up to a year. Replaces an
    /// earlier exemption; use 1s to end it
    #[arg(long, value_name = "TIME", value_parser = seconds)]
    allow_for: Option<u64>,
    #[command(flatten)]
    within: CustomerScope,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub struct List {
    /// Show only the newest N [default: all]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    limit: Option<u64>,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    within: CustomerScope,
    #[command(flatten)]
    host: Host,
}

const TABLE: Table<protection::Block, 6> = Table {
    headings: ["ADDRESS", "COUNTRY", "SANCTION", "TYPE", "UNTIL", "REASON"],
    row,
    empty: "no address is blocked",
};

pub fn list(arguments: &List) -> Result<(), Failure> {
    if let Some(customer) = arguments.within.client(&arguments.host) {
        return customer.print_blocks(arguments.limit, arguments.format);
    }
    TABLE
        .print_pages(
            &arguments.host,
            &format!("{}?", api_path!(LIST_BLOCKS)),
            arguments.limit,
            arguments.format,
        )
        .map(drop)
}

/// A block's table row, with its reason: the rule and user agent, or the user who added the block
/// and the note.
fn row(block: &protection::Block) -> [String; 6] {
    let non_empty =
        |non_empty: &Option<String>| non_empty.clone().filter(|non_empty| !non_empty.is_empty());
    let reason = match non_empty(&block.by) {
        Some(by) => {
            format!(
                "by {by}{}",
                non_empty(&block.note)
                    .map(|note| format!(": {note}"))
                    .unwrap_or_default()
            )
        }
        None => [non_empty(&block.rule), non_empty(&block.user_agent)]
            .into_iter()
            .flatten()
            .collect::<Vec<_>>()
            .join(", "),
    };
    [
        format_block_scope(&block.address, block.port, block.system.as_deref()),
        block.country.clone().flatten().unwrap_or_default(),
        block.sanction.to_string(),
        block.attack.clone().unwrap_or_default(),
        block.until.as_ref().map_or("removed".to_owned(), |until| {
            format_time_or_never(Some(until))
        }),
        reason,
    ]
}

pub fn block(arguments: &Block) -> Result<(), Failure> {
    let count = arguments.addresses.len();
    if count > MAX_BATCH {
        let reason =
            format!("{count} addresses are too many for one command; give up to {MAX_BATCH}");
        return Err(Failure::Usage(reason));
    }
    let Block {
        addresses,
        duration,
        note,
        confirm,
        host,
    } = arguments;
    let item = |address: &IpAddr| PostBlock {
        address: address.to_string(),
        seconds: *duration,
        note: note.clone(),
        confirm: *confirm,
    };
    let items: Vec<PostBlock> = addresses.iter().map(item).collect();
    match items.as_slice() {
        [item] => _ = requests::send::<Blocked>(host, &api_change!(BLOCK_ADDRESS), item)?,
        _ => {
            _ = requests::send::<BatchBlocked>(
                host,
                &api_change!(BLOCK_ADDRESSES),
                &PostBatch { items },
            )?
        }
    }
    for address in addresses {
        // The explanation also says how long the block lasts, and whether this host drops packets
        // at all. The block is in effect even if the explanation cannot be read.
        let sentence = fetch_explanation(*address, host).map(|explained| explained.sentence);
        let sentence = sentence.unwrap_or_else(|| format!("{address} is blocked."));
        println!("{sentence}");
    }
    Ok(())
}

pub fn unblock(arguments: &Unblock) -> Result<(), Failure> {
    let Unblock {
        addresses,
        allow_for,
        within,
        host,
    } = arguments;
    if let Some(customer) = within.client(host) {
        return customer.unblock(addresses, *allow_for);
    }
    let count = addresses.len();
    if count > MAX_UNBLOCKED {
        let reason =
            format!("{count} addresses are too many for one command; give up to {MAX_UNBLOCKED}");
        return Err(Failure::Usage(reason));
    }
    if count > 1 && allow_for.is_none() {
        return unblock_all(addresses, host);
    }
    let allow = allow_for
        .map(|seconds| format!("allow_seconds={seconds}"))
        .unwrap_or_default();
    for address in addresses {
        let request = api_change!(UNBLOCK, Unencoded(address)).with_query(&allow);
        requests::send_empty::<Written>(host, &request)?;
        print_unblocked(*address, host);
    }
    Ok(())
}

/// Unblocks several addresses in one entry of the log.
fn unblock_all(addresses: &[IpAddr], host: &Host) -> Result<(), Failure> {
    let body = PostUnblocked {
        addresses: addresses.iter().map(IpAddr::to_string).collect(),
    };
    let Unblocked { log_index, missing } =
        requests::send(host, &api_change!(UNBLOCK_ADDRESSES), &body)?;
    for address in addresses {
        if log_index.is_some() && !missing.contains(&address.to_string()) {
            print_unblocked(*address, host);
        } else {
            println!("{address} was not blocked");
        }
    }
    Ok(())
}

fn print_unblocked(address: IpAddr, host: &Host) {
    // The address may still be blocked by its country or by a feed.
    let explained = fetch_explanation(address, host);
    println!("{}", unblocked_message(address, explained.as_ref()));
}

/// An address in the command's result.
#[derive(Serialize)]
struct AddressResult<'a> {
    address: IpAddr,
    decision: Option<&'a Decision>,
    sentence: Option<&'a str>,
}

/// Fetches the current explanation of an address, and adds it to the command's result; `None` if it
/// cannot be read.
fn fetch_explanation(address: IpAddr, host: &Host) -> Option<Explanation> {
    let explained: Option<Explanation> =
        requests::get(host, &api_path!(EXPLAIN_ADDRESS, Unencoded(address))).ok();
    let (decision, sentence) = explained
        .as_ref()
        .map(|explanation| (&explanation.decision, explanation.sentence.as_str()))
        .unzip();
    output::push(
        "addresses",
        &AddressResult {
            address,
            decision,
            sentence,
        },
    );
    explained
}

fn unblocked_message(address: IpAddr, explained: Option<&Explanation>) -> String {
    match explained.map(|explained| (&explained.decision, &explained.sentence)) {
        Some((Decision::Denied | Decision::Blocked | Decision::SoftBlocked, sentence)) => {
            format!("its blocks are removed, but {sentence}")
        }
        _ => format!("{address} is not blocked on any host"),
    }
}

fn parse_address_to_unblock(text: &str) -> Result<IpAddr, String> {
    match text.contains('/') {
        true => Err(format!("for a network use `palisade deny remove {text}`")),
        false => address(text),
    }
}

/// Parses an address to block.
fn parse_address_to_block(text: &str) -> Result<IpAddr, String> {
    match text.contains('/') {
        true => Err(format!(
            "for a network use `palisade deny {text} --for TIME`"
        )),
        false => address(text),
    }
}

pub fn address(text: &str) -> Result<IpAddr, String> {
    text.parse()
        .map_err(|_| "not an IP address, such as 192.0.2.7 or 2001:db8::7".to_owned())
}

/// Reads a length of time: `90s`, `15m`, `1h30m`, or in words, as in `2 days`.
pub fn seconds(text: &str) -> Result<u64, String> {
    let mut rest = text.trim();
    let mut sum = 0_u64;
    loop {
        let (digits, after) = rest.split_at(
            rest.find(|c: char| !c.is_ascii_digit())
                .unwrap_or(rest.len()),
        );
        let after = after.trim_start();
        let (unit, after) = after.split_at(
            after
                .find(|c: char| !c.is_alphabetic())
                .unwrap_or(after.len()),
        );
        let unit_seconds = match unit {
            "" if !digits.is_empty() && after.is_empty() => {
                return Err(format!(
                    "{digits} has no unit; write {digits}s, {digits}m, {digits}h or {digits}d"
                ));
            }
            _ if digits.is_empty() || unit.is_empty() => {
                return Err("not a time, such as 90s, 15m, 1h or 7d".to_owned());
            }
            "s" | "sec" | "second" | "seconds" => 1,
            "m" | "min" | "minute" | "minutes" => 60,
            "h" | "hour" | "hours" => 3_600,
            "d" | "day" | "days" => 86_400,
            "w" | "week" | "weeks" => 7 * 86_400,
            other => {
                return Err(format!(
                    "'{other}' is not a unit; use s, m, h or d, as in 15m"
                ));
            }
        };
        sum = sum.saturating_add(
            digits
                .parse()
                .unwrap_or(u64::MAX)
                .saturating_mul(unit_seconds),
        );
        rest = after.trim_start();
        if rest.is_empty() {
            let is_allowed = (1..=MAX_BLOCK_SECONDS).contains(&sum);
            return is_allowed
                .then_some(sum)
                .ok_or_else(|| "a time is between 1 second and a year (365d)".to_owned());
        }
    }
}

#[cfg(test)]
mod tests {
    use api_types::Time;
    use api_types::protection::Sanction;

    use super::*;

    #[test]
    fn a_row_says_who_blocked_and_why() {
        let row = |block| {
            TABLE.lines(&[block])[1]
                .split_whitespace()
                .collect::<Vec<_>>()
                .join(" ")
        };
        let block = |address: &str, sanction| protection::Block {
            address: address.into(),
            sanction,
            ..Default::default()
        };
        let by_hand = protection::Block {
            until: Some(Time("2026-01-02T03:04:05.678901Z".into())),
            by: Some("local".into()),
            note: Some("called twice".into()),
            country: Some(Some("PL".into())),
            ..block("192.0.2.7", Sanction::Block)
        };
        assert_eq!(
            row(by_hand),
            "192.0.2.7 PL block - 2026-01-02 03:04:05 UTC by local: called twice"
        );
        let attacker = protection::Block {
            attack: Some("REGISTER".into()),
            rule: Some("sweep".into()),
            user_agent: Some("sipsak".into()),
            ..block("192.0.2.8", Sanction::Permanent)
        };
        assert_eq!(
            row(attacker),
            "192.0.2.8 - permanent REGISTER removed sweep, sipsak"
        );
        let phone = protection::Block {
            port: Some(5062),
            rule: Some("sweep".into()),
            ..block("192.0.2.50", Sanction::Block)
        };
        assert_eq!(row(phone), "192.0.2.50 port 5062 - block - removed sweep");
    }

    #[test]
    fn an_address_that_is_blocked_for_another_reason_is_not_called_unblocked() {
        let address = IpAddr::from([203, 0, 113, 7]);
        let explained = |decision, sentence: &str| Explanation {
            decision,
            sentence: sentence.into(),
            ..Default::default()
        };
        let free = explained(Decision::Free, "203.0.113.7 is not blocked.");
        assert_eq!(
            unblocked_message(address, Some(&free)),
            "203.0.113.7 is not blocked on any host"
        );
        let foreign = explained(
            Decision::Denied,
            "203.0.113.7 is blocked because of its country.",
        );
        assert_eq!(
            unblocked_message(address, Some(&foreign)),
            "its blocks are removed, but 203.0.113.7 is blocked because of its country."
        );
        assert_eq!(
            unblocked_message(address, None),
            "203.0.113.7 is not blocked on any host"
        );
    }

    #[test]
    fn a_network_is_refused_as_one() {
        assert!(address("192.0.2.7").is_ok() && address("2001:db8::7").is_ok());
        assert!(
            parse_address_to_block("1.2.3.0/24")
                .unwrap_err()
                .contains("`palisade deny 1.2.3.0/24")
        );
        assert!(
            parse_address_to_unblock("1.2.3.0/24")
                .unwrap_err()
                .contains("`palisade deny remove 1.2.3.0/24")
        );
        assert!(address("1.2.3").unwrap_err().contains("such as 192.0.2.7"));
    }

    #[test]
    fn times_are_read_with_their_unit() {
        assert_eq!(
            seconds("3"),
            Err("3 has no unit; write 3s, 3m, 3h or 3d".to_owned())
        );
        assert_eq!(
            [seconds("90s"), seconds("1h30m"), seconds("2 days")],
            [Ok(90), Ok(5_400), Ok(172_800)]
        );
        assert_eq!(seconds("15m"), Ok(900));
        assert_eq!(seconds("7d"), Ok(604_800));
        for wrong in [
            "",
            "m",
            "0s",
            "5M",
            "1.5h",
            "1h30",
            "-1h",
            "99999999999999999999d",
            "366d",
        ] {
            assert!(seconds(wrong).is_err(), "{wrong}");
        }
    }
}
