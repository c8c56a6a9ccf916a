//! `palisade partners`: which sources have standing at which telephone system.

#![expect(
    clippy::indexing_slicing,
    reason = "indexing a JSON value gives null where nothing is, and never panics"
)]

use std::net::IpAddr;

use clap::{Args, Subcommand};
use serde_json::Value;

use super::address::address;
use super::table::each_item;
use super::{Failure, Format, Host, ask};

#[derive(Subcommand)]
pub(super) enum Command {
    /// List the sources that have standing at a telephone system, and why
    List(List),
    /// Remove an address's standing at all telephone systems
    ///
    /// The address cannot become a business partner for 30 days. Accounts that work from it, and a
    /// trunk, give it standing again.
    Remove(Remove),
}

#[derive(Args)]
pub(super) struct List {
    /// Show only this source or telephone system [default: all]
    #[arg(value_parser = address)]
    address: Option<IpAddr>,
    /// Output format
    #[arg(long, value_enum, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub(super) struct Remove {
    /// Address of the source
    #[arg(value_parser = address)]
    address: IpAddr,
    #[command(flatten)]
    host: Host,
}

pub(super) fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::List(arguments) => list(arguments),
        Command::Remove(Remove { address, host }) => {
            let answer = ask(host, "DELETE", &format!("/partners/{address}"), None)?;
            println!(
                "{address} has no standing any more, and cannot become a business partner for 30 days (log index {})",
                answer["log_index"]
            );
            Ok(())
        }
    }
}

fn list(List { address, format, host }: &List) -> Result<(), Failure> {
    let path = address.map_or_else(|| "/partners?".to_owned(), |address| format!("/partners?q={address}&"));
    let header = line(["source", "telephone system", "since", "until", "why"]);
    let mut is_first = true;
    each_item(host, &path, None, |standing| match format {
        Format::Jsonl => println!("{standing}"),
        Format::Text if std::mem::take(&mut is_first) => println!("{header}\n{}", row(standing)),
        Format::Text => println!("{}", row(standing)),
    })?;
    if *format == Format::Text && is_first {
        let at = address.map(|address| format!("{address} has no standing, and no source has any at it"));
        println!("{}", at.as_deref().unwrap_or("no source has standing"));
    }
    Ok(())
}

fn row(standing: &Value) -> String {
    let [source, since, until, why] =
        ["source", "since", "until", "why"].map(|key| standing[key].as_str().unwrap_or("-"));
    let system = standing["system"].as_str().unwrap_or("all");
    let name = standing["system_name"].as_str().map(|name| format!(" ({name})")).unwrap_or_default();
    line([source, &format!("{system}{name}"), since, until, why])
}

fn line([source, system, since, until, why]: [&str; 5]) -> String {
    format!("{source:<24} {system:<32} {since:<27} {until:<27} {why}")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_row_names_its_system_and_a_removal_is_about_all() {
        let row = |system: Value, name: Value| {
            let standing = json!({
                "source": "192.0.2.1", "system": system, "system_name": name, "since": "S", "until": "U", "why": "W",
            });
            row(&standing).split_whitespace().collect::<Vec<_>>().join(" ")
        };
        assert_eq!(row(json!("10.0.0.1"), json!("Office")), "192.0.2.1 10.0.0.1 (Office) S U W");
        assert_eq!(row(Value::Null, Value::Null), "192.0.2.1 all S U W");
    }
}
