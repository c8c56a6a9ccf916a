//! `palisade customer`: the customers, to which users and servers belong.

pub mod lifecycle;
pub(crate) mod limits;
pub mod list;
pub mod protection;
pub mod quotas;
pub mod usage;

use clap::{Args, Subcommand};

use super::client::parse_non_empty;
use super::servers::deleted;
use super::{Failure, Format, Host};
use lifecycle::Description;
use list as customer_list;
use protection::{Countries, CustomerClient};
use quotas::Quotas;

#[derive(Subcommand)]
pub enum Command {
    /// Add a customer, optionally with quotas, a first user and a server
    Add(Box<lifecycle::Add>),
    /// List the customers with their health. The row `system` stands for you, the provider
    List(customer_list::Arguments),
    /// Show a customer's contact, note and health, its quotas, and what it has
    Show {
        #[command(flatten)]
        customer: Named,
        /// Output format
        #[arg(long, default_value = "text")]
        format: Format,
    },
    /// Set a customer's display name, contact, note or quotas. The value `default` resets a quota
    ///
    /// A request that would exceed a quota is refused, even if the provider makes it. A customer
    /// that is already over a quota keeps what it has.
    #[command(mut_group("quotas", |group| group.required(true).args(["display_name", "contact", "note"])))]
    Set {
        #[command(flatten)]
        customer: Named,
        #[command(flatten)]
        description: Description,
        #[command(flatten)]
        quotas: Box<Quotas>,
    },
    /// Show or choose the countries that may connect to a customer's systems
    Countries {
        #[command(flatten)]
        customer: Named,
        #[command(flatten)]
        countries: Countries,
    },
    /// List the devices with stale credentials at a customer's systems
    ForgottenLines {
        #[command(flatten)]
        customer: Named,
        /// Output format
        #[arg(long, default_value = "text")]
        format: Format,
    },
    /// Lock out the users and tokens of a customer, and stop its servers
    Suspend {
        #[command(flatten)]
        customer: Named,
        /// A note for your own staff, such as "invoice 2027-01 unpaid"
        #[arg(long, value_name = "TEXT")]
        reason: Option<String>,
    },
    /// End a suspension, and start the servers that ran
    Resume(Named),
    /// Remove a customer. If it has servers, backups or users, this lists them and asks
    Remove {
        #[command(flatten)]
        customer: Named,
        /// Delete its servers, backups and users without asking
        #[arg(long)]
        yes: bool,
        /// Erase its data and its backups at once, or those of a customer that is removed already
        #[arg(long)]
        purge: bool,
    },
    /// Bring a removed customer back. `palisade customer list --deleted` lists them
    Undelete {
        #[command(flatten)]
        customer: Named,
        /// The customer's new name [default: its former name]
        #[arg(long = "as", value_name = "NEW", value_parser = parse_non_empty)]
        new: Option<String>,
    },
}

#[derive(Args)]
pub struct Named {
    /// Name of the customer: lower-case letters, digits and hyphens
    #[arg(value_parser = parse_non_empty)]
    name: String,
    #[command(flatten)]
    host: Host,
}

pub fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Add(arguments) => lifecycle::add(arguments)?,
        Command::List(arguments) => customer_list::run(arguments)?,
        Command::Show {
            customer: Named { name, host },
            format,
        } => quotas::show(host, name, *format)?,
        Command::Set {
            customer: Named { name, host },
            description,
            quotas,
        } => lifecycle::set(host, name, description, quotas)?,
        Command::Countries {
            customer: Named { name, host },
            countries,
        } => CustomerClient { host, name }.show_or_set_countries(countries)?,
        Command::ForgottenLines {
            customer: Named { name, host },
            format,
        } => CustomerClient { host, name }.print_forgotten_lines(*format)?,
        Command::Suspend {
            customer: Named { name, host },
            reason,
        } => lifecycle::suspend(host, name, reason.as_deref())?,
        Command::Resume(Named { name, host }) => lifecycle::resume(host, name)?,
        Command::Remove {
            customer: Named { name, host },
            yes,
            purge,
        } => lifecycle::remove(host, name, *yes, *purge)?,
        Command::Undelete {
            customer: Named { name, host },
            new,
        } => deleted::undelete_customer(host, name, new.as_ref())?,
    }
    Ok(())
}
