//! `palisade update-license` and `palisade license`: the cluster's optional licence.

#![expect(clippy::disallowed_methods, reason = "reads the file that is applied")]

mod issue;

use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use anyhow::anyhow;
use api_types::access::{Problem, ProblemCode, Written};
use api_types::cluster::{
    FetchLicense, License, LicenseApplied, LicenseState, Licensing, PutLicense,
};
use clap::{Args, Subcommand};
use projections::cluster::license_file::{LicenseFile, MAX_FILE_BYTES, read_key};
use serde::Deserialize;

use crate::print::{escape_for_terminal, format_time_or_never};
use crate::{Failure, Format, Host, Received, block_on, output, requests};

#[derive(Subcommand)]
pub enum Command {
    /// Show the licence with its expiry date and host limit
    Show(Show),
    /// Sign a licence file with your own signing key
    ///
    /// It needs no cluster. Renew a licence by issuing it again with the same --key. Keep the
    /// signing key secret, and keep it for renewals.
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
            requests::send_empty::<Written>(host, &api_change!(REMOVE_LICENSE))?;
            println!("removed the licence; the cluster has no host limit");
            Ok(())
        }
    }
}

pub fn update(
    Update {
        key,
        file,
        force,
        host,
    }: &Update,
) -> Result<(), Failure> {
    let key = key.clone();
    let force = *force;
    let (request, body) = match file {
        Some(path) => (
            api_change!(APPLY_LICENSE),
            requests::to_json_body(&PutLicense {
                file: read_license_file(path)?,
                key,
                force,
            })?,
        ),
        None => (
            api_change!(FETCH_LICENSE),
            requests::to_json_body(&FetchLicense { key, force })?,
        ),
    };
    let answer = block_on(host.client()?.send(&request, Some(&body)))?;
    if let Ok(Problem {
        code: ProblemCode::LicenseNotFetched,
        detail,
        ..
    }) = Problem::deserialize(&answer.body)
    {
        return Err(anyhow!("nothing was changed: {}", escape_for_terminal(&detail)).into());
    }
    let answer: LicenseApplied = requests::parse_and_record_response(answer)?;
    for line in &applied_lines(&answer) {
        println!("{line}");
    }
    for warning in &warnings(&answer.licensing) {
        eprintln!("warning: {warning}");
    }
    Ok(())
}

fn read_license_file(path: &Path) -> Result<String, Failure> {
    let mut bytes = Vec::new();
    let read_limit = MAX_FILE_BYTES as u64 + 1;
    let (name, read) = match path == Path::new("-") {
        true => (
            "standard input".to_owned(),
            io::stdin().take(read_limit).read_to_end(&mut bytes),
        ),
        false => {
            let read =
                File::open(path).and_then(|file| file.take(read_limit).read_to_end(&mut bytes));
            (path.display().to_string(), read)
        }
    };
    read.map_err(|error| Failure::Usage(format!("read {name}: {error}")))?;
    let file =
        LicenseFile::read(&bytes).map_err(|why| Failure::Usage(format!("{name} is {why}")))?;
    Ok(file.to_string())
}

fn applied_lines(answer: &LicenseApplied) -> [String; 3] {
    let License {
        key,
        host_limit,
        expires_at,
        ..
    } = answer.licensing.license.clone().unwrap_or_default();
    let result = if answer.changed {
        "is in force"
    } else {
        "is up to date"
    };
    [
        format!("* Applying license on {} ...", answer.host),
        format!(
            "* Reloading license on {} ...",
            answer.active_hosts.join(", ")
        ),
        format!(
            "licence {key} {result}: host limit {host_limit}, expires {}",
            format_time_or_never(Some(&expires_at))
        ),
    ]
}

fn show(Show { format, host }: &Show) -> Result<(), Failure> {
    let answer: Received<Licensing> = requests::get(host, &api_path!(SHOW_LICENSE))?;
    if *format == Format::Json {
        output::print_document(&answer);
    } else if let Some(license) = &answer.license {
        let [expires, issued, applied] =
            [&license.expires_at, &license.issued_at, &license.applied_at]
                .map(Some)
                .map(format_time_or_never);
        for (name, value) in [
            ("licence", format!("{} ({})", license.key, license.state)),
            ("customer", escape_for_terminal(&license.customer)),
            ("expiry date", expires),
            (
                "host limit",
                format!("{} ({} in use)", license.host_limit, answer.hosts),
            ),
            (
                "issued",
                format!("{issued} by authority {}", license.authority),
            ),
            (
                "applied",
                format!("{applied} by {}", escape_for_terminal(&license.by)),
            ),
        ] {
            println!("{name:<12} {value}");
        }
        for warning in &warnings(&answer) {
            eprintln!("warning: {warning}");
        }
    } else {
        println!("no licence: the cluster needs none, and has no host limit and no expiry date");
    }
    Ok(())
}

/// The warnings about what keeps hosts from joining, now or soon.
fn warnings(Licensing { license, hosts }: &Licensing) -> Vec<String> {
    let Some(license) = license else {
        return Vec::new();
    };
    let [end, grace] = [&license.expires_at, &license.grace_until]
        .map(Some)
        .map(format_time_or_never);
    let expiry = match license.state {
        LicenseState::Expiring => Some(format!(
            "the licence expires at {end}, and from {grace} no host can join"
        )),
        LicenseState::Grace => Some(format!(
            "the licence expired at {end}, and from {grace} no host can join"
        )),
        LicenseState::Expired => Some(format!("the licence expired at {end}, so no host can join")),
        LicenseState::Valid | LicenseState::Other(_) => None,
    };
    let limit = u64::from(license.host_limit);
    let over_limit = (limit < *hosts as u64).then(|| {
        format!("the cluster has {hosts} hosts and the host limit is {limit}, so no host can join")
    });
    expiry
        .into_iter()
        .chain(over_limit)
        .map(|warning| format!("{warning}; protection goes on"))
        .collect()
}

#[cfg(test)]
mod tests {
    use api_types::Time;

    use super::*;

    fn answer(state: &str, hosts: usize) -> Licensing {
        let license = License {
            key: "D14D7D0E".to_owned(),
            host_limit: 2,
            state: state.into(),
            expires_at: Time("2030-01-01T23:59:59Z".to_owned()),
            grace_until: Time("2030-01-15T23:59:59Z".to_owned()),
            ..License::default()
        };
        Licensing {
            license: Some(license),
            hosts,
        }
    }

    #[test]
    fn an_update_names_the_hosts_and_the_result() {
        let applied = LicenseApplied {
            licensing: answer("valid", 2),
            changed: true,
            host: "a".to_owned(),
            active_hosts: vec!["a".to_owned(), "b".to_owned()],
            log_index: 7,
        };
        assert_eq!(
            applied_lines(&applied),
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
        for (state, hosts, expected) in [
            ("valid", 3, "has 3 hosts and the host limit is 2"),
            (
                "expiring",
                2,
                "expires at 2030-01-01 23:59:59 UTC, and from 2030-01-15",
            ),
            (
                "grace",
                2,
                "expired at 2030-01-01 23:59:59 UTC, and from 2030-01-15",
            ),
            (
                "expired",
                2,
                "expired at 2030-01-01 23:59:59 UTC, so no host can join",
            ),
        ] {
            let found = warnings(&answer(state, hosts));
            assert!(
                matches!(&found[..], [warning] if warning.contains(expected)),
                "{found:?}"
            );
        }
    }
}
