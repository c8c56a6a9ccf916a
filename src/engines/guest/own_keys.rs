//! Removes the keys that Palisade has installed in a container from a copy of its files.
//!
//! A service does not start without its key. A key is therefore deleted only if the next start
//! generates a new one, and is replaced otherwise. Keys of the server's owner are kept.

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

/// Where the cluster installs the key and the certificate that it has obtained for a server.
const KEY: &str = "etc/palisade/tls/key.pem";
const CERTIFICATE: &str = "etc/palisade/tls/certificate.pem";
/// The new key, which an interrupted renewal leaves behind.
const NEXT_KEY: &str = "etc/palisade/tls/key.new";
/// Where the services of the templates make a self-signed certificate if they lack one.
const TEMPLATE_FOLDERS: [&str; 2] = ["etc/asterisk/tls", "etc/kamailio/tls"];
/// The folders besides `/etc` into which a server's reload program may have copied the key.
const DATA_FOLDERS: [&str; 7] = [
    "usr/local",
    "opt",
    "srv",
    "root",
    "home",
    "var/lib",
    "var/www",
];
/// In [`DATA_FOLDERS`], only files with one of these words in their names are read.
const NAME_PARTS: [&str; 5] = ["pem", "key", "crt", "cer", "tls"];

/// Removes or replaces, in the copy in `volume`, the TLS keys and SSH host keys that Palisade has
/// given its original.
pub(crate) fn strip_original_keys(volume: &Path) -> Result<(), Problem> {
    let files = ConfigFiles::open(volume)?;
    strip_tls_keys(&files)?;
    if host_keys::are_generated_by_palisade(&files) {
        host_keys::renew(&files).failed_to("replace the SSH host keys in the server's copy")?;
    }
    Ok(())
}

pub(super) fn strip_tls_keys(files: &ConfigFiles) -> Result<(), Problem> {
    let withhold = || {
        files.remove(NEXT_KEY)?;
        TEMPLATE_FOLDERS
            .into_iter()
            .try_for_each(|folder| reset_template(files, folder))?;
        replace_issued_key(files)
    };
    withhold().failed_to("take the TLS key out of the server's copy")
}

/// Removes a template's self-signed certificate with its key, and its links to the cluster's.
fn reset_template(files: &ConfigFiles, folder: &str) -> io::Result<()> {
    let record = files.read_text(&format!("{folder}/self-signed.sha256"));
    let Some(self_signed_hash) = record.split_whitespace().next() else {
        return Ok(());
    };
    // Installing a certificate keeps the previous one under a longer name, so match by prefix.
    for path in files.list(folder, |name| name.starts_with("certificate.pem")) {
        let is_ours = match files.entry(&path) {
            Entry::File(bytes) => {
                HEXLOWER.encode(digest(&SHA256, &bytes).as_ref()) == self_signed_hash
            }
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

/// Replaces the issued key and certificate with a self-signed pair, in every file that contains
/// either. A combined file thus stays complete, and no certificate is paired with the wrong key.
fn replace_issued_key(files: &ConfigFiles) -> io::Result<()> {
    let key_file = files.read_text(KEY);
    let Some(key) = first_pem_block(&key_file, "PRIVATE KEY") else {
        return Ok(());
    };
    let chain = files.read_text(CERTIFICATE);
    let placeholder_key = generate_placeholder_pem();
    let mut replacements = vec![(
        key,
        first_pem_block(&placeholder_key, "PRIVATE KEY").unwrap_or_default(),
    )];
    replacements.extend(
        first_pem_block(&chain, "CERTIFICATE")
            .zip(first_pem_block(&placeholder_key, "CERTIFICATE")),
    );

    let may_be_copy = |name: &str| NAME_PARTS.iter().any(|part| name.contains(part));
    let mut paths = vec![KEY.to_owned(), CERTIFICATE.to_owned()];
    paths.extend(files.small_files_below("etc", |_| true));
    paths.extend(
        DATA_FOLDERS
            .iter()
            .flat_map(|folder| files.small_files_below(folder, may_be_copy)),
    );
    for path in paths {
        let Some(Ok(text)) = files.read(&path).map(String::from_utf8) else {
            continue;
        };
        if replacements.iter().any(|(old, _)| text.contains(old)) {
            let replaced = replacements
                .iter()
                .fold(text, |text, (old, new)| text.replace(old, new));
            files.overwrite(&path, &replaced)?;
        }
    }
    Ok(())
}

/// Generates a key and a self-signed certificate. Returns an empty text if the host cannot, in
/// which case the old key is removed without a replacement.
fn generate_placeholder_pem() -> String {
    let mut command = program::command("openssl");
    // Many desk phones accept only RSA.
    command.args([
        "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "3650", "-keyout", "-",
    ]);
    command.args(["-subj", "/CN=no-certificate.invalid"]);
    program::run(&mut command, &CallContext::default()).unwrap_or_else(|problem| {
        tracing::warn!("a server's copy gets no TLS key in place of the original's: {problem}");
        String::new()
    })
}

/// The first block of a PEM text with this label.
fn first_pem_block<'a>(pem: &'a str, label: &str) -> Option<&'a str> {
    let rest = pem.get(pem.find(&format!("-----BEGIN {label}-----"))?..)?;
    let end = format!("-----END {label}-----");
    rest.get(..rest.find(&end)? + end.len())
}
