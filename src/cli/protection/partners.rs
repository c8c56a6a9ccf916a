//! `palisade partners`: the known sources of each telephone system.

use std::net::IpAddr;

use api_types::access::Written;
use api_types::protection::Standing;
use clap::{Args, Subcommand};

use super::address::address;
use crate::client::Unencoded;
use crate::print::format_time_or_never;
use crate::table::{Table, all_pages};
use crate::{Failure, Format, Host, requests};

const TABLE: Table<Standing, 5> = Table {
    headings: ["SOURCE", "TELEPHONE SYSTEM", "LAST SEEN", "UNTIL", "WHY"],
    row,
    empty: "no known sources",
};

#[derive(Subcommand)]
pub enum Command {
    /// List the known sources of telephone systems, and why each is known
    List(List),
    /// Make an address an unknown source at all telephone systems
    ///
    /// For 30 days, the address does not become a known source merely because a telephone system
    /// registers there, calls it or sends it OPTIONS. Working accounts or a trunk still make it
    /// one.
    Remove(Remove),
}

#[derive(Args)]
pub struct List {
    /// Show only this source or telephone system [default: all]
    #[arg(value_parser = address)]
    address: Option<IpAddr>,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub struct Remove {
    /// Address of the source
    #[arg(value_parser = address)]
    address: IpAddr,
    #[command(flatten)]
    host: Host,
}

pub fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::List(arguments) => list(arguments),
        Command::Remove(Remove { address, host }) => {
            requests::send_empty::<Written>(
                host,
                &api_change!(REMOVE_PARTNER, Unencoded(address)),
            )?;
            println!(
                "{address} is an unknown source now, and cannot become a business partner for 30 days"
            );
            Ok(())
        }
    }
}

fn list(
    List {
        address,
        format,
        host,
    }: &List,
) -> Result<(), Failure> {
    let filter = address
        .map(|address| format!("&q={address}"))
        .unwrap_or_default();
    TABLE.print(
        &all_pages(host, &api_path!(LIST_PARTNERS), &filter)?,
        *format,
    );
    Ok(())
}

fn row(known_source: &Standing) -> [String; 5] {
    let Standing {
        source,
        system,
        system_name,
        since,
        until,
        why,
        ..
    } = known_source;
    let system = system.as_deref().unwrap_or("all");
    let name = system_name
        .as_ref()
        .map(|name| format!(" ({name})"))
        .unwrap_or_default();
    [
        source.clone(),
        format!("{system}{name}"),
        format_time_or_never(Some(since)),
        format_time_or_never(Some(until)),
        why.clone(),
    ]
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn a_row_names_its_system_and_a_removal_is_about_all() {
        let row = |system, system_name| {
            let [_, system, ..] = row(&Standing {
                system,
                system_name,
                ..Standing::default()
            });
            system
        };
        assert_eq!(
            row(Some("10.0.0.1".into()), Some("Office".into())),
            "10.0.0.1 (Office)"
        );
        assert_eq!(row(None, None), "all");
    }
}
