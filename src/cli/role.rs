//! `palisade role`: named sets of privileges.

#![expect(
    clippy::indexing_slicing,
    reason = "indexing a JSON value gives null where nothing is, and never panics"
)]

use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::access::privileges;
use super::client::{escaped, named};
use super::print::{number, text};
use super::untyped::{Table, items, joined};
use super::{Failure, Format, Host, ask, output};

const TABLE: Table<6> = Table {
    headings: ["ROLE", "KIND", "PARTITION", "USERS", "SECOND FACTOR", "PRIVILEGES"],
    row,
    empty: "no roles",
};

#[derive(Subcommand)]
pub enum Command {
    /// List the built-in and the custom roles
    List {
        /// Output format
        #[arg(long, default_value = "text")]
        format: Format,
        #[command(flatten)]
        host: Host,
    },
    /// Show a role with its privileges
    Show {
        #[command(flatten)]
        role: Named,
        /// Output format
        #[arg(long, default_value = "text")]
        format: Format,
    },
    /// Add a custom role
    Add {
        #[command(flatten)]
        role: Named,
        /// What its users may do, one or more
        #[arg(long = "privilege", value_name = "PRIVILEGE", required = true, num_args = 1.., value_delimiter = ',', value_parser = privileges())]
        privileges: Vec<String>,
        /// Partition that owns the role. A role of system can be given in every partition
        #[arg(long, value_name = "NAME", default_value = "system")]
        partition: String,
        /// Its users must sign in with a second factor
        #[arg(long)]
        require_second_factor: bool,
    },
    /// Remove a custom role that no user has
    Remove(Named),
}

#[derive(Args)]
pub struct Named {
    /// Name of the role: lower-case letters, digits and hyphens
    #[arg(value_parser = named)]
    name: String,
    #[command(flatten)]
    host: Host,
}

pub fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::List { format, host } => TABLE.print(items(&ask(host, "GET", "/roles", None)?), *format),
        Command::Show { role: Named { name, host }, format } => {
            let role = ask(host, "GET", &format!("/roles/{}", escaped(name)), None)?;
            match format {
                Format::Json => output::document(&role),
                Format::Text => {
                    for (heading, value) in TABLE.headings.iter().zip(row(&role)) {
                        println!("{}: {}", heading.to_lowercase(), value.replace(',', ", "));
                    }
                }
            }
        }
        Command::Add { role: Named { name, host }, privileges, partition, require_second_factor } => {
            let body = json!({
                "name": name, "partition": partition, "privileges": privileges,
                "needs_second_factor": require_second_factor,
            });
            let answer = ask(host, "POST", "/roles", Some(&body))?;
            println!("added role {name} (log index {})", answer["log_index"]);
        }
        Command::Remove(Named { name, host }) => {
            let answer = ask(host, "DELETE", &format!("/roles/{}", escaped(name)), None)?;
            println!("removed role {name} (log index {})", answer["log_index"]);
        }
    }
    Ok(())
}

fn row(role: &Value) -> [String; 6] {
    [
        text(&role["name"]),
        if role["built_in"] == true { "built-in" } else { "custom" },
        text(&role["partition"]),
        &number(&role["users"]),
        if role["needs_second_factor"] == true { "required" } else { "optional" },
        &joined(&role["privileges"], "none"),
    ]
    .map(str::to_owned)
}
