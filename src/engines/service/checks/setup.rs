//! Validates the setup of a new guest. No error quotes a secret. SIP accounts are validated by the
//! template that uses them.

use data_encoding::BASE64;
use engine_protocol::GuestSetup;
use log_format::event::Problem;

use crate::problem::{invalid, quoted};

const MAX_KEYS: usize = 256;
/// The longest line of `authorized_keys`; enough for an RSA key of 16,384 bits with options.
const MAX_KEY_BYTES: usize = 8 << 10;
const MAX_VARIABLES: usize = 1_024;
/// The bytes before the algorithm's name in an encoded key, which hold the name's length.
const LENGTH_BYTES: usize = 4;

pub(super) fn check(setup: &GuestSetup) -> Result<(), Problem> {
    for (count, max_count, what) in [
        (setup.ssh_keys.len(), MAX_KEYS, "SSH keys"),
        (setup.environment.len(), MAX_VARIABLES, "variables"),
    ] {
        if count > max_count {
            return Err(invalid(format!(
                "a new server gets at most {max_count} {what}, not {count}"
            )));
        }
    }
    setup.ssh_keys.iter().try_for_each(|key| check_key(key))?;
    setup
        .environment
        .iter()
        .try_for_each(|variable| check_variable(variable))
}

fn check_key(line: &str) -> Result<(), Problem> {
    if line.contains("PRIVATE KEY") {
        return Err(invalid(
            "this SSH key is a private one; give the public key, such as id_ed25519.pub",
        ));
    }
    // Options may come first. A key is an algorithm's name, then Base64 data that begin with that
    // name.
    let is_key = |(algorithm, data): (&str, &str)| {
        let bytes = BASE64.decode(data.as_bytes()).unwrap_or_default();
        bytes
            .get(LENGTH_BYTES..)
            .is_some_and(|rest| rest.starts_with(algorithm.as_bytes()))
    };
    let is_line = line.len() <= MAX_KEY_BYTES
        && !line.contains(|character: char| character.is_control() && character != '\t');
    if is_line
        && line
            .split_whitespace()
            .zip(line.split_whitespace().skip(1))
            .any(is_key)
    {
        return Ok(());
    }
    Err(invalid(format!(
        "{} is not a public SSH key; give one line like ssh-ed25519 AAAAC3…",
        quoted(line)
    )))
}

fn check_variable(variable: &str) -> Result<(), Problem> {
    match variable.split_once('=') {
        Some((name, value))
            if !name.is_empty()
                && !name.contains(|character: char| character.is_control() || character == ' ') =>
        {
            if value.contains(['\n', '\r', '\0']) {
                return Err(invalid(format!(
                    "the value of the variable {} must be one line",
                    quoted(name)
                )));
            }
            Ok(())
        }
        parts => Err(invalid(format!(
            "the variable {} is not of the form NAME=value, such as LANG=C.UTF-8",
            quoted(parts.map_or(variable, |(name, _)| name))
        ))),
    }
}
