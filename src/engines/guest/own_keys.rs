//! Takes the keys that Palisade has put into a container out of a copy of its files.
//!
//! A service does not start without its key. So a key is removed only where the next start makes a
//! new one, and replaced elsewhere. Keys that the server's owner has put there stay.

use std::io;
use std::path::Path;

use data_encoding::HEXLOWER;
use log_format::event::Problem;
use ring::digest::{SHA256, digest};

use super::config_files::{ConfigFiles, Entry};
use super::host_keys;
use crate::context::CallContext;
use crate::problem::IoContext;
use crate::program;

/// Where the cluster puts the certificate that it has got for a server.
const KEY: &str = "etc/palisade/tls/key.pem";
const CERTIFICATE: &str = "etc/palisade/tls/certificate.pem";
/// What an interrupted renewal leaves.
const NEXT_KEY: &str = "etc/palisade/tls/key.new";
/// Where the services of the templates make a self-signed certificate if they lack one.
const TEMPLATE_FOLDERS: [&str; 2] = ["etc/asterisk/tls", "etc/kamailio/tls"];
/// Where a server's program for reloads may have put copies, besides `/etc`.
const DATA_FOLDERS: [&str; 7] = ["usr/local", "opt", "srv", "root", "home", "var/lib", "var/www"];
/// Only files with one of these words in their names are read there.
const NAME_PARTS: [&str; 5] = ["pem", "key", "crt", "cer", "tls"];

/// Replaces the TLS keys and SSH host keys of the copy in `volume`, so that it shares none with its
/// original.
pub(crate) fn withhold_keys(volume: &Path) -> Result<(), Problem> {
    let files = ConfigFiles::open(volume)?;
    withhold_tls_keys(&files)?;
    if host_keys::are_generated(&files) {
        host_keys::renew(&files).failed_to("replace the SSH host keys in the server's copy")?;
    }
    Ok(())
}

pub(super) fn withhold_tls_keys(files: &ConfigFiles) -> Result<(), Problem> {
    let withhold = || {
        files.remove(NEXT_KEY)?;
        TEMPLATE_FOLDERS.into_iter().try_for_each(|folder| reset_template(files, folder))?;
        replace_issued_key(files)
    };
    withhold().failed_to("take the TLS key out of the server's copy")
}

/// Removes a template's self-signed certificate with its key, and its links to the cluster's.
fn reset_template(files: &ConfigFiles, folder: &str) -> io::Result<()> {
    let record = files.read_text(&format!("{folder}/self-signed.sha256"));
    let Some(self_signed) = record.split_whitespace().next() else { return Ok(()) };
    // The installation of a certificate sets the former one aside, under a longer name.
    for path in files.list(folder, |name| name.starts_with("certificate.pem")) {
        let is_ours = match files.entry(&path) {
            Entry::File(bytes) => HEXLOWER.encode(digest(&SHA256, &bytes).as_ref()) == self_signed,
            Entry::Link(target) => target == Path::new("/").join(CERTIFICATE),
            Entry::Missing | Entry::Other => false,
        };
        if is_ours {
            files.remove(&path.replacen("certificate.pem", "key.pem", 1))?;
            files.remove(&path)?;
        }
    }
    Ok(())
}

/// Replaces the issued key and certificate by a self-signed pair, in every file that holds either.
/// A combined file thus stays complete, and no certificate lies beside the wrong key.
fn replace_issued_key(files: &ConfigFiles) -> io::Result<()> {
    let key_file = files.read_text(KEY);
    let Some(key) = first_block(&key_file, "PRIVATE KEY") else { return Ok(()) };
    let chain = files.read_text(CERTIFICATE);
    let placeholder_key = placeholder_key();
    let mut replacements = vec![(key, first_block(&placeholder_key, "PRIVATE KEY").unwrap_or_default())];
    replacements.extend(first_block(&chain, "CERTIFICATE").zip(first_block(&placeholder_key, "CERTIFICATE")));

    let may_be_copy = |name: &str| NAME_PARTS.iter().any(|part| name.contains(part));
    let mut paths = vec![KEY.to_owned(), CERTIFICATE.to_owned()];
    paths.extend(files.small_files_below("etc", |_| true));
    paths.extend(DATA_FOLDERS.iter().flat_map(|folder| files.small_files_below(folder, may_be_copy)));
    for path in paths {
        let Some(Ok(text)) = files.read(&path).map(String::from_utf8) else { continue };
        if replacements.iter().any(|(old, _)| text.contains(old)) {
            let replaced = replacements.iter().fold(text, |text, (old, new)| text.replace(old, new));
            files.overwrite(&path, &replaced)?;
        }
    }
    Ok(())
}

/// A new key and its self-signed certificate. It is empty if the host cannot make one, and the key
/// is then only cut out.
fn placeholder_key() -> String {
    let mut command = program::command("openssl");
    // Many desk phones accept only RSA.
    command.args(["req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "3650", "-keyout", "-"]);
    command.args(["-subj", "/CN=no-certificate.invalid"]);
    program::run(&mut command, &CallContext::default()).unwrap_or_else(|problem| {
        tracing::warn!("a server's copy gets no TLS key in place of the original's: {problem}");
        String::new()
    })
}

/// The first block of a PEM text with this label.
fn first_block<'a>(pem: &'a str, label: &str) -> Option<&'a str> {
    let rest = pem.get(pem.find(&format!("-----BEGIN {label}-----"))?..)?;
    let end = format!("-----END {label}-----");
    rest.get(..rest.find(&end)? + end.len())
}
