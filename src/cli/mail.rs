//! `palisade mail`: the mail server, tests of it, and the outbox.

pub mod notifications;

use std::path::{Path, PathBuf};

use anyhow::anyhow;
use api_types::access::Written;
use api_types::cluster::{
    Encryption, Letter, MailSettings, MessageState, OauthProvider, OutboxMessage, PostMailTest,
    PutMailServer, PutOauth, Trial,
};
use clap::builder::PossibleValuesParser;
use clap::{Args, Subcommand};
use projections::alerts::EXAMPLES;
use serde::de::IgnoredAny;

use super::client::parse_non_empty;
use super::print::{escape_for_terminal, format_time_or_never, or_dash};
use super::table::{Table, all_pages};
use super::{Failure, Format, Host, Received, output, requests, secret};

/// The maximum number of bytes that are read from a file with a secret. The host accepts fewer.
const LONGEST_SECRET_FILE: u64 = 16_384;

const QUEUE_TABLE: Table<OutboxMessage, 8> = Table {
    headings: [
        "ID",
        "STATE",
        "KIND",
        "TO",
        "QUEUED",
        "ATTEMPTS",
        "NEXT ATTEMPT",
        "LAST ERROR",
    ],
    row: |message| {
        [
            message.id.to_string(),
            message.state.to_string(),
            message.kind.clone(),
            message.to.as_deref().unwrap_or("(webhook)").to_owned(),
            format_time_or_never(Some(&message.queued_at)),
            message.attempts.to_string(),
            or_dash(
                message
                    .next_attempt_at
                    .as_ref()
                    .map(Some)
                    .map(format_time_or_never),
            ),
            or_dash(message.error.as_ref()),
        ]
    },
    empty: "nothing waits, and nothing has failed",
};

#[derive(Subcommand)]
pub enum Command {
    /// Set the SMTP server through which the cluster sends mail
    ///
    /// For OAuth with Microsoft 365, register an application in Entra with a client secret and the
    /// application permission `SMTP.SendAsApp` of Office 365 Exchange Online. Then, in the
    /// PowerShell of Exchange Online, run `New-ServicePrincipal` for it, give it `FullAccess` with
    /// `Add-MailboxPermission`, and enable SMTP AUTH for the mailbox with `Set-CASMailbox`.
    ///
    /// For OAuth with Google, give the JSON key of a service account to which the scope
    /// `https://mail.google.com/` is delegated, which opens every mailbox of the domain to it. An
    /// `authorized_user` file of a published OAuth client works too.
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
        #[arg(long, default_value = "text")]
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
        #[arg(value_parser = parse_non_empty)]
        what: String,
        /// Print the mail's HTML instead of its plain text
        #[arg(long)]
        html: bool,
        #[command(flatten)]
        host: Host,
    },
}

#[derive(Args)]
pub struct Set {
    /// Name or address of the mail server [default with --oauth: the provider's]
    #[arg(long = "host", value_name = "NAME", required_unless_present = "oauth")]
    name: Option<String>,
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
    /// Read the account's password, or Microsoft's client secret, from standard input [default:
    /// keep the stored one]
    #[arg(long, requires = "user")]
    password_stdin: bool,
    /// Sender's e-mail address
    #[arg(long, value_name = "ADDRESS")]
    from: String,
    /// Name that hosts send in EHLO [default: a host's full name, or else its address]
    #[arg(long, value_name = "NAME")]
    ehlo_name: Option<String>,
    /// Sign in with OAuth 2 at this provider; --user is then the mailbox's address
    #[arg(long, value_name = "PROVIDER", value_parser = ["microsoft", "google"], requires = "user")]
    oauth: Option<String>,
    /// ID or domain of the tenant at Microsoft
    #[arg(long, requires = "oauth")]
    tenant: Option<String>,
    /// Application (client) ID of the app registration at Microsoft
    #[arg(long, value_name = "ID", requires = "oauth")]
    client_id: Option<String>,
    /// File with Microsoft's client secret, or Google's JSON key
    #[arg(
        long,
        value_name = "FILE",
        requires = "oauth",
        conflicts_with = "password_stdin"
    )]
    secret_file: Option<PathBuf>,
    /// Token endpoint, for a national cloud [default: the provider's]
    #[arg(long, value_name = "URL", requires = "oauth")]
    token_url: Option<String>,
    #[command(flatten)]
    host: Host,
}

pub fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Set(arguments) => set_mail_server(arguments)?,
        Command::Show { host } => show_mail_server(host)?,
        Command::Remove { host } => {
            requests::send_empty::<Written>(host, &api_change!(REMOVE_MAIL_SERVER))?;
            println!("no mail server");
        }
        Command::Test { to, example, host } => {
            let test = PostMailTest {
                to: to.clone(),
                example: example.clone(),
            };
            print_delivery_test(&requests::send(host, &api_change!(TEST_MAIL), &test)?)?;
        }
        Command::Queue { all, format, host } => {
            let mut messages: Vec<Received<OutboxMessage>> =
                all_pages(host, &api_path!(LIST_OUTBOX), "")?;
            messages.retain(|message| *all || message.state != MessageState::Sent);
            QUEUE_TABLE.print(&messages, *format);
        }
        Command::Retry { host } => {
            requests::send_empty::<IgnoredAny>(host, &api_change!(RETRY_OUTBOX))?;
            println!(
                "all waiting and failed messages are tried now; `palisade mail queue` shows how it goes"
            );
        }
        Command::Preview { what, html, host } => {
            let letter: Received<Letter> = requests::get(host, &preview_path(what))?;
            if output::is_json() {
                output::print_indented(&letter);
                return Ok(());
            }
            if !html {
                println!("Subject: {}\n", escape_for_terminal(&letter.subject));
            }
            let body = if *html { &letter.html } else { &letter.text };
            for line in body.lines() {
                println!("{}", escape_for_terminal(line));
            }
        }
    }
    Ok(())
}

fn set_mail_server(set: &Set) -> Result<(), Failure> {
    let Set {
        port,
        encryption,
        user,
        from,
        host,
        oauth,
        ..
    } = set;
    let provider = oauth.as_deref().map(OauthProvider::from);
    let is_google = provider == Some(OauthProvider::Google);
    let name = set.name.as_deref().unwrap_or(if is_google {
        "smtp.gmail.com"
    } else {
        "smtp.office365.com"
    });
    let password = match &set.secret_file {
        Some(path) => Some(read_secret_file(path)?),
        None => set.password_stdin.then(secret::read_password).transpose()?,
    };
    let default_encryption = if *port == Some(465) {
        Encryption::Tls
    } else {
        Encryption::StartTls
    };
    let encryption = encryption
        .as_deref()
        .map_or(default_encryption, Encryption::from);
    let port = port.unwrap_or(match encryption {
        Encryption::Tls => 465,
        Encryption::StartTls => 587,
        Encryption::None | Encryption::Other(_) => 25,
    });
    let body = PutMailServer {
        host: name.to_owned(),
        port,
        encryption: encryption.clone(),
        user: user.clone().unwrap_or_default(),
        password,
        from: from.clone(),
        ehlo_name: set.ehlo_name.clone(),
        oauth: provider.map(|provider| PutOauth {
            provider,
            tenant: set.tenant.clone(),
            client_id: set.client_id.clone(),
            token_url: set.token_url.clone(),
        }),
    };
    requests::send::<Written>(host, &api_change!(SET_MAIL_SERVER), &body)?;
    println!(
        "mail server: {}, port {port}, encryption {encryption}",
        escape_for_terminal(name)
    );
    eprintln!(
        "Try it with `palisade mail test`; `palisade notifications set --recipients ADDRESS` says where mail goes."
    );
    Ok(())
}

fn read_secret_file(path: &Path) -> Result<String, Failure> {
    let read_error =
        |why: String| Failure::Usage(format!("read the secret from {}: {why}", path.display()));
    let text = config::text_file::read(path).map_err(|error| read_error(error.to_string()))?;
    if text.len() as u64 > LONGEST_SECRET_FILE {
        return Err(read_error(format!(
            "it has more than {LONGEST_SECRET_FILE} bytes"
        )));
    }
    secret::warn_if_readable_by_others(path);
    Ok(text.trim().to_owned())
}

fn show_mail_server(host: &Host) -> Result<(), Failure> {
    let answer: Received<MailSettings> = requests::get(host, &api_path!(SHOW_MAIL_SERVER))?;
    if output::is_json() {
        output::print_indented(&answer);
        return Ok(());
    }
    let Some(server) = &answer.server else {
        println!("no mail server; set one with `palisade mail set --host NAME --from ADDRESS`");
        return Ok(());
    };
    let [name, encryption, user, from] = [
        &server.host,
        server.encryption.as_str(),
        &server.user,
        &server.from,
    ]
    .map(escape_for_terminal);
    let user = match &server.oauth {
        Some(oauth) => format!(
            "{user}, with OAuth 2 at {}",
            escape_for_terminal(&oauth.token_url)
        ),
        None if user.is_empty() => "none".to_owned(),
        None => format!("{user}, with a password"),
    };
    println!(
        "host: {name}\nport: {}\nencryption: {encryption}\nuser: {user}\nfrom: {from}",
        server.port
    );
    if !server.ehlo_name.is_empty() {
        println!("name for EHLO: {}", escape_for_terminal(&server.ehlo_name));
    }
    Ok(())
}

/// Prints how a test of the mail server or the webhook went.
pub(crate) fn print_delivery_test(trial: &Trial) -> Result<(), Failure> {
    for line in &trial.dialogue {
        println!("{}", escape_for_terminal(line));
    }
    let [to, host, error] = [&trial.to, &trial.host, &or_dash(trial.error.as_ref())]
        .map(|text| escape_for_terminal(text));
    if !trial.accepted {
        return Err(anyhow!("the test from {host} to {to} failed: {error}").into());
    }
    println!("the server accepted the test from {host} to {to}");
    Ok(())
}

fn preview_path(mail_name: &str) -> String {
    if mail_name.parse::<u64>().is_ok() {
        api_path!(SHOW_OUTBOX_MAIL, mail_name)
    } else if ["today", "yesterday"].contains(&mail_name)
        || mail_name.starts_with(|first: char| first.is_ascii_digit())
    {
        api_path!(SHOW_SUMMARY_MAIL, mail_name)
    } else {
        api_path!(SHOW_MAIL_EXAMPLE, mail_name)
    }
}
