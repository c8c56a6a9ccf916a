//! `palisade audit`: who did what, as a list or as a file that can be verified.

mod export;
mod list;
mod search;
mod verify;

use api_types::access::{AuditRetention, OldEvents, PutAuditRetention, Written};
use clap::{Args, Subcommand};
use cli::requests::Received;
use cli::{Failure, Host, output, requests};

#[derive(Subcommand)]
pub(super) enum Command {
    /// List who did what, the newest first
    List(list::Arguments),
    /// Export the audit log up to this second, with proof
    ///
    /// The proof covers whole chapters of the log. Another format, a search, --records, --follow or
    /// --pseudonymise gives only the records, which `palisade audit verify` cannot check.
    Export(export::Arguments),
    /// Verify an export, without access to the cluster
    ///
    /// Keep the seal and the key that this prints outside the cluster: without --seal and --key, a
    /// forged file passes too. An event whose text is hidden from you is proven only by the
    /// signature of the exporting host; the command counts such events.
    Verify(verify::Arguments),
    /// Show or set how long records are listed and exported
    ///
    /// Older records are hidden. Their events stay on the disks, because the cluster's state and
    /// its seals are made of them.
    Retention(Retention),
    /// Let the routine events and automatic blocks of version 0.2.0 expire
    ///
    /// Later versions erase such events with the attacks, after 90 days. Those of 0.2.0 and earlier
    /// stay until you run this. Users' actions always stay. The state of the erased time can then
    /// no longer be shown or replayed. This cannot be undone.
    ExpireOld(ExpireOld),
}

#[derive(Args)]
pub(super) struct ExpireOld {
    /// Let them expire; without this, only show whether they do
    #[arg(long)]
    for_good: bool,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub(super) struct Retention {
    /// The new retention: 90d or more, or for-ever
    #[arg(value_name = "DAYS", value_parser = parse_days)]
    days: Option<Days>,
    #[command(flatten)]
    host: Host,
}

/// A retention in days; `None` means for ever.
#[derive(Clone, Copy)]
struct Days(Option<u32>);

pub(super) fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::List(arguments) => list::run(arguments),
        Command::Export(arguments) => export::run(arguments),
        Command::Verify(arguments) => verify::run(arguments),
        Command::Retention(arguments) => show_or_set_retention(arguments),
        Command::ExpireOld(arguments) => expire_old(arguments),
    }
}

fn show_or_set_retention(Retention { days, host }: &Retention) -> Result<(), Failure> {
    if let Some(Days(days)) = days {
        requests::send::<Written>(
            host,
            &api_change!(SET_AUDIT_RETENTION),
            &PutAuditRetention { days: *days },
        )?;
    }
    let retention: Received<AuditRetention> =
        requests::get(host, &api_path!(SHOW_AUDIT_RETENTION))?;
    output::merge_into_result(&retention);
    match retention.days {
        Some(days) => {
            println!(
                "audit records are listed and exported for {days} days; their events stay on disk"
            )
        }
        None => println!("audit records are kept for ever"),
    }
    Ok(())
}

fn expire_old(ExpireOld { for_good, host }: &ExpireOld) -> Result<(), Failure> {
    if *for_good {
        requests::send_empty::<Written>(host, &api_change!(EXPIRE_OLD_EVENTS))?;
    }
    let old: Received<OldEvents> = requests::get(host, &api_path!(SHOW_OLD_EVENTS))?;
    output::merge_into_result(&old);
    match old.expire {
        true => println!(
            "the routine and the automatic blocks of earlier versions expire with the attacks"
        ),
        false => println!(
            "all that earlier versions wrote stays; `--for-good` lets their routine expire"
        ),
    }
    Ok(())
}

fn parse_days(text: &str) -> Result<Days, &'static str> {
    if matches!(text, "for-ever" | "forever") {
        return Ok(Days(None));
    }
    let days = text.strip_suffix('d').unwrap_or(text).parse();
    days.map(|days| Days(Some(days)))
        .map_err(|_| "not a number of days such as 365d, or for-ever")
}
