//! `palisade mail`: the mail server, tests of it, and the outbox.

#![expect(
    clippy::indexing_slicing,
    reason = "indexing a JSON value gives null where nothing is, and never panics"
)]

use anyhow::anyhow;
use clap::builder::PossibleValuesParser;
use clap::{Args, Subcommand};
use projections::mail_text::EXAMPLES;
use serde_json::{Value, json};

use super::client::{escaped, named};
use super::print::{number, plain, text, time};
use super::table::{Table, all_pages, items};
use super::{Failure, Format, Host, ask, secret};

const QUEUE_TABLE: Table<8> = Table {
    headings: ["ID", "STATE", "KIND", "TO", "QUEUED", "ATTEMPTS", "NEXT ATTEMPT", "LAST ERROR"],
    row: |message| {
        let [state, kind, error] = ["state", "kind", "error"].map(|key| text(&message[key]).to_owned());
        let to = message["to"].as_str().unwrap_or("(webhook)").to_owned();
        let next =
            Some(&message["next_attempt_at"]).filter(|next| !next.is_null()).map(time).unwrap_or_default();
        [
            number(&message["id"]),
            state,
            kind,
            to,
            time(&message["queued_at"]),
            number(&message["attempts"]),
            next,
            error,
        ]
    },
    empty: "nothing waits, and nothing has failed",
};

#[derive(Subcommand)]
pub(super) enum Command {
    /// Set the SMTP server through which the cluster sends mail
    Set(Set),
    /// Show the mail server, without its password
    Show {
        #[command(flatten)]
        host: Host,
    },
    /// Remove the mail server and erase its password
    Remove {
        #[command(flatten)]
        host: Host,
    },
    /// Send a test mail from this host, and show the dialogue with the server
    Test {
        /// Recipient [default: you, or the first recipient of notifications, or the sender]
        #[arg(long, value_name = "ADDRESS")]
        to: Option<String>,
        /// Send an example of this kind of mail
        #[arg(long, value_name = "KIND", value_parser = PossibleValuesParser::new(EXAMPLES))]
        example: Option<String>,
        #[command(flatten)]
        host: Host,
    },
    /// List the mails and webhook messages that wait or have failed, and why
    Queue {
        /// Also list recently sent messages
        #[arg(long)]
        all: bool,
        /// Output format
        #[arg(long, value_enum, default_value = "text")]
        format: Format,
        #[command(flatten)]
        host: Host,
    },
    /// Try all waiting and failed messages again now
    Retry {
        #[command(flatten)]
        host: Host,
    },
    /// Print a mail without sending it
    Preview {
        /// The mail to print: an ID from `palisade mail queue`; today, yesterday or a date for that
        /// day's summary; or a kind of example from `palisade mail test --help`
        #[arg(value_parser = named)]
        what: String,
        /// Print the mail's HTML instead of its plain text
        #[arg(long)]
        html: bool,
        #[command(flatten)]
        host: Host,
    },
}

#[derive(Args)]
pub(super) struct Set {
    /// Name or address of the mail server
    #[arg(long = "host", value_name = "NAME")]
    name: String,
    /// The mail server's port [default: 465 with tls, 587 with starttls, 25 with none]
    #[arg(long)]
    port: Option<u16>,
    /// How the connection is encrypted: tls from the first byte, starttls after the greeting
    /// [default: tls on port 465, else starttls]
    #[arg(long, value_parser = ["tls", "starttls", "none"])]
    encryption: Option<String>,
    /// Account at the mail server
    #[arg(long)]
    user: Option<String>,
    /// Read the account's password from standard input [default: keep the stored one]
    #[arg(long, requires = "user")]
    password_stdin: bool,
    /// Sender's e-mail address
    #[arg(long, value_name = "ADDRESS")]
    from: String,
    #[command(flatten)]
    host: Host,
}

pub(super) fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Set(arguments) => set_mail_server(arguments)?,
        Command::Show { host } => show_mail_server(host)?,
        Command::Remove { host } => {
            println!(
                "no mail server (log index {})",
                ask(host, "DELETE", "/mail/server", None)?["log_index"]
            );
        }
        Command::Test { to, example, host } => {
            print_delivery_test(&ask(
                host,
                "POST",
                "/mail/test",
                Some(&json!({ "to": to, "example": example })),
            )?)?;
        }
        Command::Queue { all, format, host } => {
            let mut messages = all_pages(host, "/outbox", "")?;
            messages.retain(|message| *all || message["state"] != "sent");
            QUEUE_TABLE.print(&messages, *format);
        }
        Command::Retry { host } => {
            ask(host, "POST", "/outbox/retry", None)?;
            println!(
                "all waiting and failed messages are tried now; `palisade mail queue` shows how it goes"
            );
        }
        Command::Preview { what, html, host } => {
            let letter = ask(host, "GET", &format!("{}/{}", preview_base_path(what), escaped(what)), None)?;
            if !html {
                println!("Subject: {}\n", plain(text(&letter["subject"])));
            }
            text(&letter[if *html { "html" } else { "text" }])
                .lines()
                .for_each(|line| println!("{}", plain(line)));
        }
    }
    Ok(())
}

fn set_mail_server(
    Set { name, port, encryption, user, password_stdin, from, host }: &Set,
) -> Result<(), Failure> {
    let encryption = encryption.as_deref().unwrap_or(if *port == Some(465) { "tls" } else { "starttls" });
    let port = port.unwrap_or(match encryption {
        "tls" => 465,
        "starttls" => 587,
        _ => 25,
    });
    let body = json!({
        "host": name, "port": port, "encryption": encryption, "from": from,
        "user": user.clone().unwrap_or_default(), "password": password_stdin.then(secret::password).transpose()?,
    });
    let index = &ask(host, "PUT", "/mail/server", Some(&body))?["log_index"];
    println!("mail server: {}, port {port}, encryption {encryption} (log index {index})", plain(name));
    eprintln!(
        "Try it with `palisade mail test`; `palisade notifications set --recipients ADDRESS` says where mail goes."
    );
    Ok(())
}

fn show_mail_server(host: &Host) -> Result<(), Failure> {
    let server = &ask(host, "GET", "/mail/server", None)?["server"];
    if server.is_null() {
        println!("no mail server; set one with `palisade mail set --host NAME --from ADDRESS`");
        return Ok(());
    }
    let [name, encryption, user, from] =
        ["host", "encryption", "user", "from"].map(|key| plain(text(&server[key])));
    let user = if user.is_empty() { "none".to_owned() } else { format!("{user}, with a password") };
    println!("host: {name}\nport: {}\nencryption: {encryption}\nuser: {user}\nfrom: {from}", server["port"]);
    Ok(())
}

/// Prints how a test of the mail server or the webhook went.
pub(super) fn print_delivery_test(trial: &Value) -> Result<(), Failure> {
    items(&trial["dialogue"]).iter().for_each(|line| println!("{}", plain(text(line))));
    let [to, host, error] = ["to", "host", "error"].map(|key| plain(text(&trial[key])));
    if trial["accepted"] != true {
        return Err(anyhow!("the test from {host} to {to} failed: {error}").into());
    }
    println!("the server accepted the test from {host} to {to}");
    Ok(())
}

fn preview_base_path(what: &str) -> &'static str {
    if what.parse::<u64>().is_ok() {
        "/outbox"
    } else if ["today", "yesterday"].contains(&what) || what.starts_with(|first: char| first.is_ascii_digit())
    {
        "/mail/summaries"
    } else {
        "/mail/examples"
    }
}
