//! `palisade user`: users, their sessions, and one-time passwords.

#![expect(
    clippy::indexing_slicing,
    reason = "indexing a JSON value gives null where nothing is, and never panics"
)]

mod accounts;

use clap::Subcommand;
use log_format::ids::CredentialId;
use log_format::time::Timestamp;
use projections::read::moment;
use serde_json::Value;

use super::print::{self, number, text};
use super::untyped::items;
use super::{Failure, Format, Host, ask, output};

#[derive(Subcommand)]
pub enum Command {
    #[command(flatten)]
    Account(accounts::Command),
    /// Print a password for one sign-in to this host's console, valid for 15 minutes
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
        #[arg(required_unless_present = "all", value_parser = session_id)]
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
            print::secret(format_args!(
                "{}",
                text(&ask(host, "POST", "/one-time-passwords", None)?["password"])
            ));
        }
        Command::Sessions { format, host } => {
            print(&ask(host, "GET", "/sessions", None)?, *format);
            warn_of_gaps(&cluster(host));
        }
        Command::SignOut { session, all: _, host } => {
            let path = session.map_or_else(|| "/sessions".to_owned(), |id| format!("/sessions/{id}"));
            println!("sessions ended: {}", number(&ask(host, "DELETE", &path, None)?["ended"]));
            warn_of_gaps(&cluster(host));
        }
    }
    Ok(())
}

/// The cluster's status; null for a caller who may not read it.
fn cluster(host: &Host) -> Value {
    let may = |me: Value| items(&me["privileges"]).contains(&"host.read".into());
    // A refused read would be in the audit log. An older host has no `/me`, and refuses nothing.
    if ask(host, "GET", "/me", None).map_or(true, may) {
        ask(host, "GET", "/cluster", None).unwrap_or_default()
    } else {
        Value::Null
    }
}

/// Says when the log may lack sessions of other hosts.
fn warn_of_gaps(cluster: &Value) {
    // Not every older version holds up sessions.
    let is_about_sessions =
        |alert: &Value| alert["kind"] == "version" && text(&alert["detail"]).contains("sessions");
    for other in items(&cluster["hosts"]) {
        let name = text(&other["name"]);
        if items(&other["alerts"]).iter().any(is_about_sessions) {
            eprintln!("warning: until {name} is upgraded, each host lists and ends only its own sessions");
        } else if other["status"] != "active" {
            eprintln!("warning: {name} does not answer, so sessions may still be open there");
        }
    }
}

fn print(list: &Value, format: Format) {
    if format == Format::Text && list["total"] == 0 {
        println!("no session is open");
    }
    for item in list["items"].as_array().into_iter().flatten() {
        let [id, name, host, address] =
            [&item["id"], &item["name"], &item["host"]["name"], &item["address"]].map(text);
        let since = Timestamp::parse(text(&item["since"])).map(moment).unwrap_or_default();
        match format {
            Format::Json => output::item(item),
            Format::Text => println!("{id}  {name} at {host}, from {address}, since {since}"),
        }
    }
}

fn session_id(text: &str) -> Result<CredentialId, &'static str> {
    CredentialId::parse(text).ok_or("use the 32 hexadecimal digits that `palisade user sessions` shows")
}
