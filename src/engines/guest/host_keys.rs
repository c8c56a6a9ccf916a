//! Replaces a container's SSH host keys.
//!
//! Debian's sshd does not start without a key and makes none itself. No program of an image may
//! run on the host, and the host may lack `ssh-keygen`, so the keys are written here.

use std::io;

use data_encoding::BASE64;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_ASN1_SIGNING, EcdsaKeyPair, Ed25519KeyPair, KeyPair};

use super::config_files::{ConfigFiles, Entry};
use super::identity::random_bytes;

const SETTINGS: &str = "etc/ssh/sshd_config";
/// The key files that sshd reads unless its settings name others. No RSA key is made: `ring`
/// cannot generate one, and sshd starts without it.
const DEFAULT_KEY_FILES: [&str; 2] = ["etc/ssh/ssh_host_ed25519_key", "etc/ssh/ssh_host_ecdsa_key"];
const DROPBEAR_KEY: &str = "etc/dropbear/dropbear_ed25519_host_key";
/// The maximum number of sshd configuration files that are read, and of key files that they name.
const MAX_SETTINGS_FILES: usize = 64;
const MAX_CONFIGURED_KEY_FILES: usize = 16;
/// The position of the private key in the PKCS #8 document of a P-256 key from `ring`.
const P256_SECRET_BYTES: std::ops::Range<usize> = 36..68;
/// OpenSSH pads the private part of an unencrypted key to a multiple of this many bytes.
const BLOCK_BYTES: usize = 8;
const PEM_LINE_LENGTH: usize = 70;

/// A key pair, encoded as the SSH protocol encodes its fields.
struct HostKey {
    algorithm: &'static str,
    /// The algorithm's name and the public fields.
    public: Vec<u8>,
    secret: Vec<u8>,
}

/// Whether the keys look like those that [`renew`] writes. `ssh-keygen` gives a key a comment, and
/// Dropbear's packages make more than one.
pub(super) fn are_generated_by_palisade(files: &ConfigFiles) -> bool {
    let has_no_comment = |path| {
        files
            .read_text(&format!("{path}.pub"))
            .split_whitespace()
            .count()
            == 2
    };
    let dropbear_keys = files.list("etc/dropbear", |name| name.ends_with("_host_key"));
    DEFAULT_KEY_FILES.into_iter().any(has_no_comment) || dropbear_keys == [DROPBEAR_KEY]
}

pub(super) fn renew(files: &ConfigFiles) -> io::Result<()> {
    let ed25519 = HostKey::ed25519()?;
    let dropbear_keys = files.list("etc/dropbear", |name| {
        name.starts_with("dropbear_") && name.contains("_host_key")
    });
    if !dropbear_keys.is_empty() {
        dropbear_keys
            .iter()
            .try_for_each(|path| files.remove(path))?;
        let key = [
            ssh_string(ed25519.algorithm.as_bytes()),
            ed25519.secret.clone(),
        ]
        .concat();
        files.write(DROPBEAR_KEY, &Entry::File(key), 0o600)?;
    }
    let old_keys = files.list("etc/ssh", |name| name.starts_with("ssh_host_"));
    let configured_keys = configured_key_files(files);
    if old_keys.is_empty() && configured_keys.is_empty() && files.entry(SETTINGS) == Entry::Missing
    {
        return Ok(());
    }
    old_keys.iter().try_for_each(|path| files.remove(path))?;
    let ecdsa = HostKey::ecdsa()?;
    // sshd reads a key's algorithm from the file, so a file named for RSA can hold an Ed25519 key.
    for path in DEFAULT_KEY_FILES
        .into_iter()
        .chain(configured_keys.iter().map(String::as_str))
    {
        let key = if path.contains("ecdsa") {
            &ecdsa
        } else {
            &ed25519
        };
        files.write(path, &Entry::text(key.private_file()?), 0o600)?;
        files.write(
            &format!("{path}.pub"),
            &Entry::text(key.public_file()),
            0o644,
        )?;
        files.remove(&format!("{path}-cert.pub"))?;
    }
    Ok(())
}

/// The private key files that `HostKey` lines name in sshd's settings.
fn configured_key_files(files: &ConfigFiles) -> Vec<String> {
    let key_in = |line: &str| {
        let (keyword, rest) = line.trim().split_once([' ', '\t', '='])?;
        let rest = rest.trim_start_matches([' ', '\t', '=']);
        let path = match rest.strip_prefix('"') {
            Some(quoted) => quoted.split('"').next()?,
            None => rest.split_whitespace().next()?,
        };
        let is_key = keyword.eq_ignore_ascii_case("HostKey") && !path.ends_with(".pub");
        (is_key && files.entry(path) != Entry::Other).then(|| path.to_owned())
    };
    let drop_ins = files.list("etc/ssh/sshd_config.d", |name| name.ends_with(".conf"));
    let paths = [SETTINGS]
        .into_iter()
        .chain(drop_ins.iter().map(String::as_str))
        .take(MAX_SETTINGS_FILES);
    let keys_in = |path| {
        files
            .read_text(path)
            .lines()
            .filter_map(key_in)
            .take(MAX_CONFIGURED_KEY_FILES)
            .collect::<Vec<_>>()
    };
    paths
        .flat_map(keys_in)
        .take(MAX_CONFIGURED_KEY_FILES)
        .collect()
}

impl HostKey {
    fn ed25519() -> io::Result<Self> {
        let algorithm = "ssh-ed25519";
        let seed = random_bytes::<32>()?;
        let pair = Ed25519KeyPair::from_seed_unchecked(&seed).map_err(key_generation_error)?;
        let point = pair.public_key().as_ref();
        let public = [algorithm.as_bytes(), point].map(ssh_string).concat();
        Ok(Self {
            algorithm,
            public,
            secret: ssh_string(&[&seed, point].concat()),
        })
    }

    fn ecdsa() -> io::Result<Self> {
        let algorithm = "ecdsa-sha2-nistp256";
        let curve = &ECDSA_P256_SHA256_ASN1_SIGNING;
        let source = SystemRandom::new();
        let document =
            EcdsaKeyPair::generate_pkcs8(curve, &source).map_err(key_generation_error)?;
        let pair = EcdsaKeyPair::from_pkcs8(curve, document.as_ref(), &source)
            .map_err(key_generation_error)?;
        let number = document.as_ref().get(P256_SECRET_BYTES).unwrap_or_default();
        let point = pair.public_key().as_ref();
        // This check fails if a later version of `ring` stores the private key at another offset.
        EcdsaKeyPair::from_private_key_and_public_key(curve, number, point, &source)
            .map_err(key_generation_error)?;
        // SSH writes a number without leading zeros, except for one that keeps the sign bit clear.
        let mut digits: Vec<u8> = number
            .iter()
            .copied()
            .skip_while(|byte| *byte == 0)
            .collect();
        if digits.first().is_some_and(|first| *first >= 0x80) {
            digits.insert(0, 0);
        }
        let public = [algorithm.as_bytes(), b"nistp256", point]
            .map(ssh_string)
            .concat();
        Ok(Self {
            algorithm,
            public,
            secret: ssh_string(&digits),
        })
    }

    fn public_file(&self) -> String {
        format!("{} {}\n", self.algorithm, BASE64.encode(&self.public))
    }

    /// The key in OpenSSH's own format, without a passphrase and without a comment.
    fn private_file(&self) -> io::Result<String> {
        let check_integer = random_bytes::<4>()?;
        let empty = ssh_string(b"");
        let none = ssh_string(b"none");
        let mut private = [
            &check_integer[..],
            &check_integer,
            &self.public,
            &self.secret,
            &empty,
        ]
        .concat();
        private.extend(
            (1..=u8::MAX).take(private.len().next_multiple_of(BLOCK_BYTES) - private.len()),
        );
        // After the format's name come the cipher, the key derivation with its options, and the
        // number of keys.
        let head = [
            &b"openssh-key-v1\0"[..],
            &none,
            &none,
            &empty,
            &1_u32.to_be_bytes(),
        ]
        .concat();
        let encoded =
            BASE64.encode(&[head, ssh_string(&self.public), ssh_string(&private)].concat());
        let lines: Vec<_> = encoded
            .as_bytes()
            .chunks(PEM_LINE_LENGTH)
            .map(String::from_utf8_lossy)
            .collect();
        let label = "OPENSSH PRIVATE KEY";
        Ok(format!(
            "-----BEGIN {label}-----\n{}\n-----END {label}-----\n",
            lines.join("\n")
        ))
    }
}

/// Prefixes bytes with their length, which is how SSH encodes a string.
fn ssh_string(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as u32).to_be_bytes(), bytes].concat()
}

fn key_generation_error(error: impl std::fmt::Display) -> io::Error {
    io::Error::other(format!("no key could be generated: {error}"))
}
