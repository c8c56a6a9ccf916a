//! `palisade user`: users, their sessions, and one-time passwords.

mod accounts;

use api_types::List;
use api_types::access::{Me, OneTimePassword, OpenSession, SessionsEnded};
use api_types::cluster::{Cluster, Presence};
use clap::Subcommand;
use log_format::event::Privilege;
use log_format::ids::CredentialId;
use log_format::time::Timestamp;
use projections::common::moment;

use crate::print;
use crate::requests::Received;
use crate::{Failure, Format, Host, output, requests};

#[derive(Subcommand)]
pub enum Command {
    #[command(flatten)]
    Account(accounts::Command),
    /// Print a password for one sign-in to this host's console, valid for 15 minutes
    ///
    /// The password opens one session with all rights, and works without quorum.
    OneTimePassword(Host),
    /// List the open sessions of all hosts
    Sessions {
        /// Output format
        #[arg(long, default_value = "text")]
        format: Format,
        #[command(flatten)]
        host: Host,
    },
    /// End a session, or the sessions of all hosts
    SignOut {
        /// Id of the session, as `palisade user sessions` shows it
        #[arg(required_unless_present = "all", value_parser = parse_session_id)]
        session: Option<CredentialId>,
        /// End every session
        #[arg(long, conflicts_with = "session")]
        all: bool,
        #[command(flatten)]
        host: Host,
    },
}

pub fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Account(command) => accounts::run(command)?,
        Command::OneTimePassword(host) => {
            let OneTimePassword { password } =
                requests::send_empty(host, &api_change!(ISSUE_PASSWORD))?;
            print::secret(format_args!("{password}"));
        }
        Command::Sessions { format, host } => {
            print(&requests::get(host, &api_path!(LIST_SESSIONS))?, *format);
            if let Some(cluster) = &fetch_cluster_if_allowed(host) {
                warn_of_unreachable_hosts(cluster);
            }
        }
        Command::SignOut {
            session,
            all: _,
            host,
        } => {
            let request = match session {
                Some(id) => api_change!(END_SESSION, id),
                None => api_change!(END_OTHER_SESSIONS),
            };
            let SessionsEnded { ended } = requests::send_empty(host, &request)?;
            println!("sessions ended: {ended}");
            if let Some(cluster) = &fetch_cluster_if_allowed(host) {
                warn_of_unreachable_hosts(cluster);
            }
        }
    }
    Ok(())
}

/// The cluster's status, if the caller may read it.
fn fetch_cluster_if_allowed(host: &Host) -> Option<Cluster> {
    // Check the privilege first, since a refused read would be in the audit log.
    let may_read_hosts =
        requests::get::<Me>(host, &api_path!(SHOW_ME)).is_ok_and(|me| me.has(Privilege::HostRead));
    may_read_hosts.then(|| requests::get(host, &api_path!(SHOW_CLUSTER)).ok())?
}

/// Warns if the log may lack sessions of other hosts.
fn warn_of_unreachable_hosts(cluster: &Cluster) {
    for other in cluster
        .hosts
        .iter()
        .filter(|other| other.status != Presence::Active)
    {
        eprintln!(
            "warning: {} does not answer, so sessions may still be open there",
            other.name
        );
    }
}

fn print(list: &List<Received<OpenSession>>, format: Format) {
    if format == Format::Text && list.total == 0 {
        println!("no session is open");
    }
    for item in &list.items {
        let OpenSession {
            id,
            name,
            host,
            address,
            since,
            ..
        } = &item.typed;
        let since = Timestamp::parse(&since.0).map(moment).unwrap_or_default();
        match format {
            Format::Json => output::print_item(item),
            Format::Text => println!(
                "{id}  {name} at {}, from {address}, since {since}",
                host.name
            ),
        }
    }
}

fn parse_session_id(text: &str) -> Result<CredentialId, &'static str> {
    CredentialId::parse(text)
        .ok_or("use the 32 hexadecimal digits that `palisade user sessions` shows")
}
