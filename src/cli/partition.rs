//! `palisade partition`: the tenants to which users belong.

#![expect(
    clippy::indexing_slicing,
    reason = "indexing a JSON value gives null where nothing is, and never panics"
)]

use clap::{Args, Subcommand};
use serde_json::json;

use super::client::{escaped, named};
use super::compute::quotas::{self, Quotas};
use super::print::{number, text};
use super::table::{Table, items};
use super::{DocumentFormat, Failure, Format, Host, ask};

const TABLE: Table<2> = Table {
    headings: ["PARTITION", "USERS"],
    row: |partition| [text(&partition["name"]).to_owned(), number(&partition["users"])],
    empty: "no partitions",
};

#[derive(Subcommand)]
pub(super) enum Command {
    /// Add a partition
    Add(Named),
    /// List the partitions. The partition system holds the hosts and their protection
    List {
        /// Output format
        #[arg(long, value_enum, default_value = "text")]
        format: Format,
        #[command(flatten)]
        host: Host,
    },
    /// Show the quotas of a partition, and what it uses
    Show {
        #[command(flatten)]
        partition: Named,
        /// Output format
        #[arg(long, value_enum, default_value = "text")]
        format: DocumentFormat,
    },
    /// Set quotas of a partition. The value `default` takes one back
    Set {
        #[command(flatten)]
        partition: Named,
        #[command(flatten)]
        quotas: Quotas,
    },
    /// Remove a partition that no user, role or token names
    Remove(Named),
}

#[derive(Args)]
pub(super) struct Named {
    /// Name of the partition: lower-case letters, digits and hyphens
    #[arg(value_parser = named)]
    name: String,
    #[command(flatten)]
    host: Host,
}

pub(super) fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Add(Named { name, host }) => {
            let answer = ask(host, "POST", "/partitions", Some(&json!({ "name": name })))?;
            println!("added partition {name} (log index {})", answer["log_index"]);
        }
        Command::List { format, host } => {
            TABLE.print(items(&ask(host, "GET", "/partitions", None)?), *format)
        }
        Command::Show { partition: Named { name, host }, format } => quotas::show(host, name, *format)?,
        Command::Set { partition: Named { name, host }, quotas } => quotas::set(host, name, quotas)?,
        Command::Remove(Named { name, host }) => {
            let answer = ask(host, "DELETE", &format!("/partitions/{}", escaped(name)), None)?;
            println!("removed partition {name} (log index {})", answer["log_index"]);
        }
    }
    Ok(())
}
