//! `palisade user`: passwords for the console, and its sessions.

#![expect(
    clippy::indexing_slicing,
    reason = "indexing a JSON value gives null where nothing is, and never panics"
)]

use clap::Subcommand;
use log_format::ids::CredentialId;
use log_format::time::Timestamp;
use projections::read::moment;
use serde_json::Value;

use super::print::{number, text};
use super::{Failure, Format, Host, ask};

#[derive(Subcommand)]
pub(super) enum Command {
    /// Print a password for one sign-in to this host's console, valid for 15 minutes
    OneTimePassword(Host),
    /// List the open sessions of all hosts
    Sessions {
        /// Output format
        #[arg(long, value_enum, default_value = "text")]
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

pub(super) fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::OneTimePassword(host) => {
            println!("{}", text(&ask(host, "POST", "/one-time-passwords", None)?["password"]))
        }
        Command::Sessions { format, host } => {
            print(&ask(host, "GET", "/sessions", None)?, *format);
            warn_of_gaps(host)?;
        }
        Command::SignOut { session, all: _, host } => {
            let path = session.map_or_else(|| "/sessions".to_owned(), |id| format!("/sessions/{id}"));
            println!("sessions ended: {}", number(&ask(host, "DELETE", &path, None)?["ended"]));
            warn_of_gaps(host)?;
        }
    }
    Ok(())
}

/// Says when the log may lack sessions of other hosts.
fn warn_of_gaps(host: &Host) -> Result<(), Failure> {
    for other in ask(host, "GET", "/cluster", None)?["hosts"].as_array().into_iter().flatten() {
        let name = text(&other["name"]);
        if other["alerts"].as_array().into_iter().flatten().any(|alert| alert["kind"] == "version") {
            eprintln!("warning: until {name} is upgraded, each host lists and ends only its own sessions");
        } else if other["status"] != "active" {
            eprintln!("warning: {name} does not answer, so sessions may still be open there");
        }
    }
    Ok(())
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
            Format::Jsonl => println!("{item}"),
            Format::Text => println!("{id}  {name} at {host}, from {address}, since {since}"),
        }
    }
}

fn session_id(text: &str) -> Result<CredentialId, &'static str> {
    CredentialId::parse(text).ok_or("use the 32 hexadecimal digits that `palisade user sessions` shows")
}
