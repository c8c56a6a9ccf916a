//! `palisade partition`: the customers, to which users and servers belong.

use api_types::List;
use clap::{Args, Subcommand};

use super::ask::get;
use super::client::named;
use super::compute::customers;
use super::compute::own_protection::{Countries, Partition};
use super::compute::quotas::{self, Quotas};
use super::table::Table;
use super::{Failure, Format, Host};

const TABLE: Table<api_types::compute::Partition, 4> = Table {
    headings: ["PARTITION", "USERS", "SERVERS", "STATE"],
    row: |partition| {
        let [users, servers] = [partition.users, partition.servers].map(|count| count.to_string());
        [partition.name.clone(), users, servers, partition.state.to_string()]
    },
    empty: "no partitions",
};

#[derive(Subcommand)]
pub enum Command {
    /// Add a customer: a partition, and if you name them its quotas, its first user and a server
    Add(Box<customers::Add>),
    /// List the partitions. The partition system holds the hosts and their protection
    List {
        /// Output format
        #[arg(long, default_value = "text")]
        format: Format,
        #[command(flatten)]
        host: Host,
    },
    /// Show the quotas of a partition, what it uses, and what it has
    Show {
        #[command(flatten)]
        partition: Named,
        /// Output format
        #[arg(long, default_value = "text")]
        format: Format,
    },
    /// Set quotas of a partition. The value `default` takes one back
    #[command(mut_group("quotas", |group| group.required(true)))]
    Set {
        #[command(flatten)]
        partition: Named,
        #[command(flatten)]
        quotas: Quotas,
    },
    /// Show or choose the countries that may connect to a partition's systems
    Countries {
        #[command(flatten)]
        partition: Named,
        #[command(flatten)]
        countries: Countries,
    },
    /// List the accounts that equipment keeps trying with an old password at a partition's systems
    ForgottenLines {
        #[command(flatten)]
        partition: Named,
        /// Output format
        #[arg(long, default_value = "text")]
        format: Format,
    },
    /// Shut out the users and tokens of a partition, and stop its servers
    Suspend {
        #[command(flatten)]
        partition: Named,
        /// One line for your own people, such as "invoice 2027-01 unpaid"
        #[arg(long, value_name = "TEXT")]
        reason: Option<String>,
    },
    /// End a suspension, and start the servers that ran
    Resume(Named),
    /// Remove a partition. If it has servers, backups or users, this lists them and asks
    Remove {
        #[command(flatten)]
        partition: Named,
        /// Delete all that it has without a question
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Args)]
pub struct Named {
    /// Name of the partition: lower-case letters, digits and hyphens
    #[arg(value_parser = named)]
    name: String,
    #[command(flatten)]
    host: Host,
}

pub fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Add(arguments) => customers::add(arguments)?,
        Command::List { format, host } => TABLE.print(&get::<List<_>>(host, "/partitions")?.items, *format),
        Command::Show { partition: Named { name, host }, format } => quotas::show(host, name, *format)?,
        Command::Set { partition: Named { name, host }, quotas } => quotas::set(host, name, quotas)?,
        Command::Countries { partition: Named { name, host }, countries } => {
            Partition { host, name }.countries(countries)?
        }
        Command::ForgottenLines { partition: Named { name, host }, format } => {
            Partition { host, name }.forgotten_lines(*format)?
        }
        Command::Suspend { partition: Named { name, host }, reason } => {
            customers::suspend(host, name, reason.as_deref())?
        }
        Command::Resume(Named { name, host }) => customers::resume(host, name)?,
        Command::Remove { partition: Named { name, host }, yes } => customers::remove(host, name, *yes)?,
    }
    Ok(())
}
