//! Gives a container its own machine id, and root's SSH keys.

use std::io;

use data_encoding::HEXLOWER;

use super::config_files::{ConfigFiles, Entry};
use crate::volume::accounts::Accounts;

const MACHINE_ID: &str = "etc/machine-id";
/// The machine id of D-Bus. It is either a link to [`MACHINE_ID`] or a copy.
const DBUS_MACHINE_ID: &str = "var/lib/dbus/machine-id";
/// The files with random seeds and DHCP identities. Their programs recreate them if missing.
const RANDOM_SEED_FILES: [&str; 6] = [
    "var/lib/systemd/random-seed",
    "var/lib/urandom/random-seed",
    "var/lib/dhcpcd/duid",
    "var/lib/dhcpcd/secret",
    "var/lib/dhcp/dhclient.leases",
    "var/lib/NetworkManager/secret_key",
];

pub(super) fn random_bytes<const N: usize>() -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(|error| io::Error::other(error.to_string()))?;
    Ok(bytes)
}

/// Replaces the machine id, and removes the seeds that two machines must not share.
pub(super) fn renew_machine_id(files: &ConfigFiles) -> io::Result<()> {
    let id = Entry::text(format!("{}\n", HEXLOWER.encode(&random_bytes::<16>()?)));
    if files.entry(MACHINE_ID) != Entry::Other {
        files.write(MACHINE_ID, &id, 0o444)?;
    }
    if matches!(files.entry(DBUS_MACHINE_ID), Entry::File(_)) {
        files.write(DBUS_MACHINE_ID, &id, 0o444)?;
    }
    RANDOM_SEED_FILES
        .iter()
        .try_for_each(|path| files.remove(path))
}

/// Adds public keys to root's `authorized_keys`, with the modes that sshd demands.
pub(super) fn add_authorized_keys(files: &ConfigFiles, keys: &[String]) -> io::Result<()> {
    let accounts = Accounts::read(|path| files.read_text(path));
    let home = accounts.user("root").map(|root| root.home);
    let home = home.filter(|home| home.starts_with('/')).unwrap_or("/root");
    if files.entry(home) == Entry::Missing {
        files.make_private_folder(home)?;
    }
    files.make_private_folder(&format!("{home}/.ssh"))?;
    let path = format!("{home}/.ssh/authorized_keys");
    let old = files.read_text(&path);
    let mut lines: Vec<&str> = old.lines().collect();
    for key in keys {
        if !lines.contains(&key.as_str()) {
            lines.push(key);
        }
    }
    files.write(&path, &Entry::text(lines.join("\n") + "\n"), 0o600)
}
