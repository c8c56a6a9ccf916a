//! Checks and sets the root password of a container.
//!
//! The host's `crypt(3)` does the hashing, since an image's own hash may use any scheme. It is
//! called through Perl, which every Debian has. No program of the image is run.

use std::fs::File;
use std::io::{Seek, Write};

use data_encoding::HEXLOWER;
use engine_protocol::Password;
use log_format::event::Problem;
use rustix::fs::{MemfdFlags, memfd_create};

use super::root::{Access, Root};
use crate::context::CallContext;
use crate::problem::{IoContext, failed, invalid, missing};
use crate::program::{self, first_missing_program};

const MAX_BYTES: usize = 256;
/// The script that hashes a password. An image's hash can demand any amount of work, so Perl is
/// limited to a minute and 2 GiB.
const CRYPT_SCRIPT: &str = r#"ulimit -v 2097152; exec perl -e 'alarm 60; chomp(($salt, $word) = <>); print crypt($word, $salt)' "$0""#;
/// The hash that no password matches. With the usual `!`, sshd would also refuse root's keys.
const NO_PASSWORD: &str = "*";

pub(crate) fn check(Password(password): &Password) -> Result<(), Problem> {
    if password.is_empty() || password.len() > MAX_BYTES || password.chars().any(char::is_control) {
        return Err(invalid(format!(
            "a root password has 1 to {MAX_BYTES} bytes and no control characters"
        )));
    }
    Ok(())
}

/// Sets the root password of a server from an image. Refuses the image's own, public password.
pub(crate) fn replace_image_password(
    root: &Root,
    password: &Password,
    context: &CallContext,
) -> Result<(), Problem> {
    if is_current(root, password, context)? {
        return Err(invalid(
            "this root password is the image's own, which is public; choose another one",
        ));
    }
    set(root, password, context)
}

/// Disables root's password.
pub(crate) fn disable(root: &Root) -> Result<(), Problem> {
    write_hash(root, NO_PASSWORD)
}

/// Whether `password` is already the root password in the container's files.
fn is_current(root: &Root, password: &Password, context: &CallContext) -> Result<bool, Problem> {
    for file in ["etc/shadow", "etc/passwd"] {
        let table = root
            .read_text(file)?
            .map(|(table, _)| table)
            .unwrap_or_default();
        let hash = table
            .lines()
            .find_map(|line| line.strip_prefix("root:")?.split(':').next());
        // Ignore the `!` that locks an account: the image's password is public all the same.
        let hash = hash.unwrap_or_default().trim_start_matches('!');
        if hash.len() > 2 && crypt(password, hash, context)? == hash {
            return Ok(true);
        }
    }
    Ok(false)
}

pub(crate) fn set(root: &Root, password: &Password, context: &CallContext) -> Result<(), Problem> {
    write_hash(root, &hash(password, context)?)
}

/// The hash of a password that has passed [`check`], as `/etc/shadow` has it.
pub(crate) fn hash(password: &Password, context: &CallContext) -> Result<String, Problem> {
    let mut salt = [0; 8];
    getrandom::fill(&mut salt).map_err(|error| failed(format!("cannot draw a salt: {error}")))?;
    // SHA-512 is the strongest scheme that glibc, musl and busybox all know.
    let hash = crypt(
        password,
        &format!("$6$rounds=100000${}$", HEXLOWER.encode(&salt)),
        context,
    )?;
    if !hash.starts_with("$6$") {
        return Err(failed("this host's crypt(3) does not know SHA-512"));
    }
    Ok(hash)
}

fn write_hash(root: &Root, hash: &str) -> Result<(), Problem> {
    let (users, access) = root
        .read_text("etc/passwd")?
        .unwrap_or((String::new(), Access::root(0o644)));
    root.write_text(
        "etc/passwd",
        access,
        &with_root_password(&users, "x", "0:0:root:/root:/bin/sh"),
    )?;
    let (hashes, access) = root
        .read_text("etc/shadow")?
        .unwrap_or((String::new(), Access::root(0o600)));
    let access = Access {
        mode: access.mode & 0o660,
        ..access
    };
    root.write_text(
        "etc/shadow",
        access,
        &with_root_password(&hashes, hash, "::::::"),
    )
}

/// Rewrites `passwd` or `shadow` so that root's line comes first and has this password field.
fn with_root_password(table: &str, password_field: &str, default_rest: &str) -> String {
    let rest = table
        .lines()
        .find_map(|line| Some(line.strip_prefix("root:")?.split_once(':')?.1));
    let other_lines: String = table
        .lines()
        .filter(|line| !line.starts_with("root:"))
        .flat_map(|line| [line, "\n"])
        .collect();
    format!(
        "root:{password_field}:{}\n{other_lines}",
        rest.unwrap_or(default_rest)
    )
}

/// Hashes a password that has passed [`check`].
fn crypt(
    Password(password): &Password,
    salt: &str,
    context: &CallContext,
) -> Result<String, Problem> {
    if let Some(prerequisite) = first_missing_program(&[("perl", "perl-base")]) {
        return Err(missing(prerequisite));
    }
    // The password is passed in a file in memory, since arguments are visible to every user.
    let mut input =
        File::from(memfd_create("password", MemfdFlags::CLOEXEC).failed_to("hash the password")?);
    writeln!(input, "{salt}\n{password}")
        .and_then(|()| input.rewind())
        .failed_to("hash the password")?;
    let path = format!(
        "/proc/{}/fd/{}",
        std::process::id(),
        std::os::fd::AsRawFd::as_raw_fd(&input)
    );
    program::run(
        program::command("sh").args(["-c", CRYPT_SCRIPT, &path]),
        context,
    )
}
