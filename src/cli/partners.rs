//! `palisade partners`: which sources have standing at which telephone system.

#![expect(
    clippy::indexing_slicing,
    reason = "indexing a JSON value gives null where nothing is, and never panics"
)]

use std::net::IpAddr;

use clap::{Args, Subcommand};
use serde_json::Value;

use super::address::address;
use super::print::{text, time};
use super::untyped::{Table, all_pages};
use super::{Failure, Format, Host, ask};

const TABLE: Table<5> = Table {
    headings: ["SOURCE", "TELEPHONE SYSTEM", "LAST SEEN", "UNTIL", "WHY"],
    row,
    empty: "no standing is known",
};

#[derive(Subcommand)]
pub enum Command {
    /// List the sources that have standing at a telephone system, and why
    List(List),
    /// Remove an address's standing at all telephone systems
    ///
    /// The address cannot become a business partner for 30 days. Accounts that work from it, and a
    /// trunk, give it standing again.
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
    let filter = address.map(|address| format!("&q={address}")).unwrap_or_default();
    TABLE.print(&all_pages(host, "/partners", &filter)?, *format);
    Ok(())
}

fn row(standing: &Value) -> [String; 5] {
    let system = standing["system"].as_str().unwrap_or("all");
    let name = standing["system_name"].as_str().map(|name| format!(" ({name})")).unwrap_or_default();
    let [source, why] = ["source", "why"].map(|key| text(&standing[key]).to_owned());
    [source, format!("{system}{name}"), time(&standing["since"]), time(&standing["until"]), why]
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_row_names_its_system_and_a_removal_is_about_all() {
        let row = |system: Value, name: Value| {
            let [_, system, ..] = row(&json!({ "system": system, "system_name": name }));
            system
        };
        assert_eq!(row(json!("10.0.0.1"), json!("Office")), "10.0.0.1 (Office)");
        assert_eq!(row(Value::Null, Value::Null), "all");
    }
}
