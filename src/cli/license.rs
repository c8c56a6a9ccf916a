//! `palisade update-license` and `palisade license`: the cluster's optional licence.

#![expect(clippy::disallowed_methods, reason = "reads the file that is applied")]
#![expect(
    clippy::indexing_slicing,
    reason = "indexing a JSON value gives null where nothing is, and never panics"
)]

mod issue;

use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use anyhow::anyhow;
use clap::{Args, Subcommand};
use projections::license::{LicenseFile, MAX_FILE_BYTES, read_key};
use serde_json::{Value, json};

use super::print::{plain, text, time};
use super::{Failure, Format, Host, ask, block_on, checked, output};

#[derive(Subcommand)]
pub enum Command {
    /// Show the licence with its expiry date and host limit
    Show(Show),
    /// Sign a licence file with an authority of your own
    ///
    /// It needs no cluster. Renew a licence by issuing it again with its key.
    Issue(issue::Arguments),
    /// Remove the licence, and with it the host limit and the expiry date
    Remove(Remove),
}

#[derive(Args)]
pub struct Update {
    /// Key of another licence, such as D14D7D0E [default: that of the licence in force]
    #[arg(value_parser = read_key)]
    key: Option<String>,
    /// Licence file; - for standard input [default: downloaded from license.url in palisade.toml]
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// Apply it even if it was issued before the licence in force
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub struct Show {
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub struct Remove {
    #[command(flatten)]
    host: Host,
}

pub fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Show(arguments) => show(arguments),
        Command::Issue(arguments) => issue::run(arguments),
        Command::Remove(Remove { host }) => {
            let answer = ask(host, "DELETE", "/license", None)?;
            println!(
                "removed the licence; the cluster has no host limit (log index {})",
                answer["log_index"]
            );
            Ok(())
        }
    }
}

pub fn update(Update { key, file, force, host }: &Update) -> Result<(), Failure> {
    let (method, path, body) = match file {
        Some(path) => ("PUT", "/license", json!({ "file": read(path)?, "key": key, "force": force })),
        None => ("POST", "/license/fetch", json!({ "key": key, "force": force })),
    };
    let answer = block_on(host.client()?.ask(method, path, Some(&body)))?;
    if answer.body["code"] == "license_not_fetched" {
        return Err(anyhow!("nothing was changed: {}", plain(text(&answer.body["detail"]))).into());
    }
    let answer = checked(answer)?;
    output::merge(&answer);
    applied_lines(&answer).iter().for_each(|line| println!("{line}"));
    warnings(&answer).iter().for_each(|warning| eprintln!("warning: {warning}"));
    Ok(())
}

fn read(path: &Path) -> Result<String, Failure> {
    let (mut bytes, most) = (Vec::new(), MAX_FILE_BYTES as u64 + 1);
    let (name, read) = match path == Path::new("-") {
        true => ("standard input".to_owned(), io::stdin().take(most).read_to_end(&mut bytes)),
        false => {
            let read = File::open(path).and_then(|file| file.take(most).read_to_end(&mut bytes));
            (path.display().to_string(), read)
        }
    };
    read.map_err(|error| Failure::Usage(format!("read {name}: {error}")))?;
    let file = LicenseFile::read(&bytes).map_err(|why| Failure::Usage(format!("{name} is {why}")))?;
    Ok(file.to_string())
}

fn applied_lines(answer: &Value) -> [String; 3] {
    let license = &answer["license"];
    let active: Vec<&str> = answer["active_hosts"].as_array().into_iter().flatten().map(text).collect();
    let result = if answer["changed"] == true { "is in force" } else { "is up to date" };
    let (key, end) = (text(&license["key"]), time(&license["expires_at"]));
    [
        format!("* Applying license on {} ...", text(&answer["host"])),
        format!("* Reloading license on {} ...", active.join(", ")),
        format!("licence {key} {result}: host limit {}, expires {end}", license["host_limit"]),
    ]
}

fn show(Show { format, host }: &Show) -> Result<(), Failure> {
    let answer = ask(host, "GET", "/license", None)?;
    let license = &answer["license"];
    if *format == Format::Json {
        output::document(&answer);
    } else if license.is_null() {
        println!("no licence: the cluster needs none, and has no host limit and no expiry date");
    } else {
        for (name, value) in [
            ("licence", format!("{} ({})", text(&license["key"]), text(&license["state"]))),
            ("customer", plain(text(&license["customer"]))),
            ("expiry date", time(&license["expires_at"])),
            ("host limit", format!("{} ({} in use)", license["host_limit"], answer["hosts"])),
            (
                "issued",
                format!("{} by authority {}", time(&license["issued_at"]), text(&license["authority"])),
            ),
            ("applied", format!("{} by {}", time(&license["applied_at"]), plain(text(&license["by"])))),
        ] {
            println!("{name:<12} {value}");
        }
        warnings(&answer).iter().for_each(|warning| eprintln!("warning: {warning}"));
    }
    Ok(())
}

/// What keeps hosts from joining, now or soon.
fn warnings(answer: &Value) -> Vec<String> {
    let (license, hosts) = (&answer["license"], &answer["hosts"]);
    let (end, grace) = (time(&license["expires_at"]), time(&license["grace_until"]));
    let expiry = match text(&license["state"]) {
        "expiring" => Some(format!("the licence expires at {end}, and from {grace} no host can join")),
        "grace" => Some(format!("the licence expired at {end}, and from {grace} no host can join")),
        "expired" => Some(format!("the licence expired at {end}, so no host can join")),
        _ => None,
    };
    let limit = &license["host_limit"];
    let over = (limit.as_u64() < hosts.as_u64())
        .then(|| format!("the cluster has {hosts} hosts and the host limit is {limit}, so no host can join"));
    expiry.into_iter().chain(over).map(|warning| format!("{warning}; protection goes on")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(state: &str, hosts: u32) -> Value {
        let license = json!({
            "key": "D14D7D0E", "host_limit": 2, "state": state,
            "expires_at": "2030-01-01T23:59:59Z", "grace_until": "2030-01-15T23:59:59Z",
        });
        json!({ "license": license, "hosts": hosts, "changed": true, "host": "a", "active_hosts": ["a", "b"] })
    }

    #[test]
    fn an_update_names_the_hosts_and_the_result() {
        assert_eq!(
            applied_lines(&answer("valid", 2)),
            [
                "* Applying license on a ...",
                "* Reloading license on a, b ...",
                "licence D14D7D0E is in force: host limit 2, expires 2030-01-01 23:59:59 UTC"
            ]
        );
    }

    #[test]
    fn a_near_end_and_too_many_hosts_are_warnings() {
        assert_eq!(warnings(&answer("valid", 2)), [""; 0]);
        for (state, hosts, said) in [
            ("valid", 3, "has 3 hosts and the host limit is 2"),
            ("expiring", 2, "expires at 2030-01-01 23:59:59 UTC, and from 2030-01-15"),
            ("grace", 2, "expired at 2030-01-01 23:59:59 UTC, and from 2030-01-15"),
            ("expired", 2, "expired at 2030-01-01 23:59:59 UTC, so no host can join"),
        ] {
            let found = warnings(&answer(state, hosts));
            assert!(matches!(&found[..], [one] if one.contains(said)), "{found:?}");
        }
    }
}
