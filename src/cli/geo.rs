//! `palisade geo`: the country database, through the API.

#![expect(clippy::disallowed_methods, reason = "reads the file that is uploaded")]

use std::path::PathBuf;

use anyhow::Context as _;
use clap::{Args, Subcommand};
use serde_json::Value;

use super::{Failure, Format, Host, ask, block_on, checked, output};

#[derive(Subcommand)]
pub enum Command {
    /// Show the country database of the cluster and of each host
    Status(Status),
    /// Install a newer country database on every host
    Update(Update),
}

#[derive(Args)]
pub struct Status {
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub struct Update {
    /// Database in MaxMind's format (.mmdb or .mmdb.gz) [default: the newest one, downloaded from
    /// geo.url in palisade.toml]
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// Install it even if many addresses change their country
    #[arg(long)]
    confirm: bool,
    #[command(flatten)]
    host: Host,
}

pub fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Status(arguments) => status(arguments),
        Command::Update(arguments) => update(arguments),
    }
}

fn status(Status { format, host }: &Status) -> Result<(), Failure> {
    let mut geo = ask(host, "GET", "/geo", None)?;
    let hosts = ask(host, "GET", "/hosts", None)?;
    let hosts = hosts.get("items").and_then(Value::as_array).cloned().unwrap_or_default();
    if *format == Format::Json {
        let own = |host: &Value| serde_json::json!({ "name": host.get("name"), "geo": host.get("geo") });
        if let Some(fields) = geo.as_object_mut() {
            fields.insert("hosts".to_owned(), hosts.iter().map(own).collect());
        }
        output::document(&geo);
        return Ok(());
    }
    match geo.get("database").filter(|database| !database.is_null()) {
        Some(database) => println!("cluster: {}, chosen by {}", described(database), text(database, "by")),
        None => println!("cluster: no database chosen, so each host uses its own"),
    }
    for host in &hosts {
        println!("{}: {}", text(host, "name"), of_host(host.get("geo").unwrap_or(&Value::Null)));
    }
    if let Some(attribution) = geo.get("attribution") {
        println!("{} ({})", text(attribution, "text"), text(attribution, "url"));
    }
    Ok(())
}

fn update(Update { file, confirm, host }: &Update) -> Result<(), Failure> {
    let confirm = if *confirm { "?confirm=true" } else { "" };
    let answer = match file {
        None => ask(host, "POST", &format!("/geo/fetch{confirm}"), None),
        Some(path) => {
            let bytes = std::fs::read(path).with_context(|| format!("read {}", path.display()))?;
            let (client, path) = (host.client()?, format!("/geo/database{confirm}"));
            checked(block_on(client.send_file(&path, "application/octet-stream", bytes))?)
        }
    };
    let answer = answer.map_err(|failure| match failure {
        Failure::Refused(why) if why.contains("confirm it") => Failure::Refused(format!("{why} (--confirm)")),
        Failure::Failed(_)
        | Failure::Usage(_)
        | Failure::Refused(_)
        | Failure::NoLeader
        | Failure::Command(_)
        | Failure::Removed => failure,
    })?;
    output::merge(&answer);
    let database = answer.get("database").unwrap_or(&Value::Null);
    println!("all hosts switch to the database {}", described(database));
    Ok(())
}

/// The database of a host, and its last problem.
fn of_host(geo: &Value) -> String {
    let uses = match geo.get("digest").and_then(Value::as_str) {
        Some(_) => described(geo),
        None => "no database".to_owned(),
    };
    match text(geo, "problem") {
        "" => uses,
        problem => format!("{uses}; {problem}"),
    }
}

fn described(database: &Value) -> String {
    let digest = text(database, "digest");
    let short = digest.get(..12).unwrap_or(digest);
    let day = text(database, "built_at").split('T').next().unwrap_or_default();
    format!("{short} of {day}")
}

fn text<'a>(value: &'a Value, key: &str) -> &'a str {
    value.get(key).and_then(Value::as_str).unwrap_or_default()
}
