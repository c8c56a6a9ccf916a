//! `palisade role`: named sets of privileges.

use api_types::List;
use api_types::access::{PostRole, Privilege, Role, Written};
use clap::{Args, Subcommand};

use super::explain::privileges;
use crate::client::parse_non_empty;
use crate::requests::Received;
use crate::table::{Table, joined};
use crate::{Failure, Format, Host, output, requests};

const TABLE: Table<Role, 6> = Table {
    headings: [
        "ROLE",
        "KIND",
        "CUSTOMER",
        "USERS",
        "SECOND FACTOR",
        "PRIVILEGES",
    ],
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
    ///
    /// Some privileges give more than their names suggest. `host.members` gives every right, since
    /// a host that votes has every right. `mail.edit` can read the links that set passwords.
    /// `vps.enter` is root inside the servers and their backups. The console's page Roles says in
    /// words what each role allows.
    ///
    /// A user whose role requires a second factor can grant only roles that also require one.
    Add {
        #[command(flatten)]
        role: Named,
        /// What its users may do, one or more
        #[arg(long = "privilege", value_name = "PRIVILEGE", required = true, num_args = 1.., value_delimiter = ',', value_parser = privileges())]
        privileges: Vec<String>,
        /// Customer that owns the role. A role of system can be given for every customer
        #[arg(
            id = "partition",
            long = "customer",
            value_name = "NAME",
            default_value = "system"
        )]
        customer: String,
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
    #[arg(value_parser = parse_non_empty)]
    name: String,
    #[command(flatten)]
    host: Host,
}

pub fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::List { format, host } => TABLE.print(
            &requests::get::<List<_>>(host, &api_path!(LIST_ROLES))?.items,
            *format,
        ),
        Command::Show {
            role: Named { name, host },
            format,
        } => {
            let role: Received<Role> = requests::get(host, &api_path!(SHOW_ROLE, name))?;
            match format {
                Format::Json => output::print_document(&role),
                Format::Text => {
                    for (heading, value) in TABLE.headings.iter().zip(row(&role)) {
                        println!("{}: {}", heading.to_lowercase(), value.replace(',', ", "));
                    }
                }
            }
        }
        Command::Add {
            role: Named { name, host },
            privileges,
            customer,
            require_second_factor,
        } => {
            let body = PostRole {
                name: name.clone(),
                customer: Some(customer.clone()),
                privileges: privileges.iter().cloned().map(Privilege).collect(),
                needs_second_factor: *require_second_factor,
            };
            requests::send::<Written>(host, &api_change!(ADD_ROLE), &body)?;
            println!("added role {name}");
        }
        Command::Remove(Named { name, host }) => {
            requests::send_empty::<Written>(host, &api_change!(REMOVE_ROLE, name))?;
            println!("removed role {name}");
        }
    }
    Ok(())
}

fn row(role: &Role) -> [String; 6] {
    [
        role.name.clone(),
        if role.built_in { "built-in" } else { "custom" }.to_owned(),
        role.customer.clone(),
        role.users.to_string(),
        if role.needs_second_factor {
            "required"
        } else {
            "optional"
        }
        .to_owned(),
        joined(
            &Vec::from_iter(role.privileges.iter().map(|Privilege(name)| name)),
            "none",
        ),
    ]
}
