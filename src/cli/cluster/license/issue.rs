//! `palisade license issue`: signs a licence with the user's own signing key.

use std::fs::{self, OpenOptions};
use std::io::{ErrorKind, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow};
use clap::Args;
use log_format::event::LicenseTerms;
use log_format::time::Timestamp;
use plumbing::whole_file;
use projections::cluster::license_file::{LicenseFile, read_customer, read_key};
use projections::common::times::Span;
use projections::common::{fingerprint, moment, times};
use ring::signature::{Ed25519KeyPair, KeyPair as _};
use rustls_pki_types::PrivatePkcs8KeyDer;
use rustls_pki_types::pem::PemObject as _;
use serde::Serialize;

use crate::print::escape_for_terminal;
use crate::{Failure, output};

#[derive(Args)]
pub struct Arguments {
    /// Name of the licensee
    #[arg(long, value_name = "NAME", value_parser = read_customer)]
    customer: String,
    /// How many hosts the cluster may have
    #[arg(long, value_name = "NUMBER", value_parser = parse_host_limit)]
    hosts: u32,
    /// Last day of the licence in UTC, such as 2030-12-31, or a time such as 2030-12-31T12:00:00Z
    #[arg(long, value_name = "DATE", value_parser = parse_end_time)]
    expires: Timestamp,
    /// First day or time at which it can be applied [default: at once]
    #[arg(long, value_name = "DATE", value_parser = parse_start_time)]
    not_before: Option<Timestamp>,
    /// Key of the licence: eight hexadecimal digits [default: a new one]
    #[arg(long, value_parser = read_key)]
    key: Option<String>,
    /// The private signing key (Ed25519, PEM); created if the file does not exist
    #[arg(long, value_name = "FILE", default_value = "license-authority.key")]
    authority: PathBuf,
    /// Folder for the file KEY.license; a web server makes it a licence server
    #[arg(long, value_name = "FOLDER", default_value = "licenses")]
    out: PathBuf,
}

/// The command's result.
#[derive(Serialize)]
struct Issued<'a> {
    key: &'a str,
    customer: &'a str,
    host_limit: u32,
    expires_at: String,
    authority: &'a str,
    file: &'a str,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let Arguments {
        customer,
        hosts,
        expires,
        not_before,
        key,
        authority,
        out,
    } = arguments;
    if let Some(start) = not_before.filter(|start| expires <= start) {
        let start = moment(start);
        let end = moment(*expires);
        return Err(Failure::Usage(format!(
            "--not-before ({start}) must be earlier than --expires ({end})"
        )));
    }
    let signer = load_or_create_signing_key(authority)?;
    let terms = LicenseTerms {
        key: key.clone().map_or_else(new_license_key, Ok)?,
        authority: signer
            .public_key()
            .as_ref()
            .try_into()
            .context("read the authority's public key")?,
        customer: customer.clone(),
        host_limit: *hosts,
        issued_at: actuators::system::now(),
        not_before: *not_before,
        expires_at: *expires,
    };
    let path = out.join(format!("{}.license", terms.key));
    // The file is written atomically, so that a web server never sends half of it.
    let file = LicenseFile::sign(&terms, &signer).to_string();
    fs::create_dir_all(out)
        .and_then(|()| whole_file::replace(&path, file.as_bytes(), whole_file::DEFAULT_MODE))
        .with_context(|| format!("write {}", path.display()))?;
    if terms.expires_at <= terms.issued_at {
        eprintln!(
            "warning: {} is in the past, so no cluster accepts this licence",
            moment(*expires)
        );
    }
    if fs::canonicalize(authority)
        .is_ok_and(|key| fs::canonicalize(out).is_ok_and(|out| key.starts_with(out)))
    {
        eprintln!(
            "warning: the private key is in {}; move it before you publish that folder",
            out.display()
        );
    }
    let end = moment(*expires);
    let signer = fingerprint(&terms.authority);
    output::merge_into_result(&Issued {
        key: &terms.key,
        customer,
        host_limit: *hosts,
        expires_at: expires.to_string(),
        authority: &signer,
        file: &path.to_string_lossy(),
    });
    println!(
        "issued licence {}: host limit {hosts}, expires {end}, authority {signer}",
        terms.key
    );
    println!(
        "apply it with: palisade update-license --file {}",
        path.display()
    );
    Ok(())
}

fn load_or_create_signing_key(path: &Path) -> Result<Ed25519KeyPair, Failure> {
    let pem = match config::text_file::read_pem(path) {
        Ok(pem) => pem.into_bytes(),
        Err(error) if error.kind() == ErrorKind::NotFound => create_signing_key(path)?,
        Err(error) => return Err(Failure::Usage(format!("read {}: {error}", path.display()))),
    };
    let der = PrivatePkcs8KeyDer::from_pem_slice(&pem).ok();
    let pair =
        der.and_then(|der| Ed25519KeyPair::from_pkcs8_maybe_unchecked(der.secret_pkcs8_der()).ok());
    pair.ok_or_else(|| {
        Failure::Usage(format!(
            "{} is not an Ed25519 private key in PEM; name a file that does not exist to create an authority",
            path.display()
        ))
    })
}

fn create_signing_key(path: &Path) -> anyhow::Result<Vec<u8>> {
    let pem = rcgen::KeyPair::generate_for(&rcgen::PKCS_ED25519)
        .context("make a key")?
        .serialize_pem();
    let file = OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path);
    file.and_then(|mut file| {
        file.write_all(pem.as_bytes())
            .and_then(|()| file.sync_all())
    })
    .with_context(|| format!("create {}", path.display()))?;
    eprintln!(
        "created a new authority in {}; keep it secret, and keep it for renewals",
        path.display()
    );
    Ok(pem.into_bytes())
}

fn new_license_key() -> anyhow::Result<String> {
    Ok(format!(
        "{:08X}",
        getrandom::u32().map_err(|error| anyhow!("draw a key: {error}"))?
    ))
}

fn parse_host_limit(text: &str) -> Result<u32, String> {
    let limit = text.trim().parse().ok().filter(|limit| *limit > 0);
    limit.ok_or_else(|| {
        format!(
            "'{}' is not a number of hosts; use 1 or more, such as 4",
            escape_for_terminal(text)
        )
    })
}

fn parse_start_time(text: &str) -> Result<Timestamp, String> {
    Ok(date_or_time(text)?.first)
}

/// Parses the end of a licence, cut to whole seconds as the file stores it.
fn parse_end_time(text: &str) -> Result<Timestamp, String> {
    Ok(Timestamp::from_seconds(
        date_or_time(text)?.last.since(Timestamp::ZERO).as_secs(),
    ))
}

fn date_or_time(text: &str) -> Result<Span, String> {
    times::parse(text).map_err(|_| {
        format!(
            "'{}' is not a date from 1970 to 2261; use year-month-day, such as 2030-12-31",
            escape_for_terminal(text)
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_date_covers_its_whole_day() {
        let at = |text| Timestamp::parse(text).unwrap();
        assert_eq!(
            parse_start_time("2030-12-31"),
            Ok(at("2030-12-31T00:00:00Z"))
        );
        assert_eq!(
            parse_end_time(" 2030-12-31"),
            Ok(at("2030-12-31T23:59:59Z"))
        );
        assert_eq!(
            parse_end_time("2030-12-31T12:00:00+01:00"),
            Ok(at("2030-12-31T11:00:00Z"))
        );
        for input in ["31.12.2030", "2030-02-30", "9999-12-31", "1y", ""] {
            assert!(
                parse_end_time(input)
                    .unwrap_err()
                    .starts_with(&format!("'{input}' is not a date"))
            );
        }
    }

    #[test]
    fn a_licence_is_for_one_host_or_more() {
        assert_eq!(parse_host_limit("4"), Ok(4));
        assert!(
            ["0", "-1", "four", "4294967296"]
                .iter()
                .all(|input| parse_host_limit(input).is_err())
        );
    }
}
