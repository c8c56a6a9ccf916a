//! Finds files with secrets that other users of the machine can read or change.

use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

use crate::{Config, ConsoleSecurity};

/// The folder in a data directory that holds the keys of users' secrets.
pub const SECRET_KEYS: &str = "secrets";
/// The entries of a data directory that hold tokens, keys and the cluster's data.
const IN_DATA: [&str; 8] = [
    "local-token",
    "metrics-token",
    "tls/witness.key",
    "wal",
    "spool",
    "chapters",
    "projections.sled",
    SECRET_KEYS,
];
/// The permission bits of group and others: all of them, and those for writing.
const GROUP_OR_OTHER_ACCESS: u32 = 0o077;
const GROUP_OR_OTHER_WRITE: u32 = 0o022;

/// The key that encrypts the files in [`SECRET_KEYS`]. It is outside the data directory, so a copy
/// of that directory reveals no secret.
pub fn wrapping_key(config: &Config) -> PathBuf {
    config.cluster.key.with_file_name("secrets.key")
}

/// A host's files, each with the permissions that it must not have.
pub struct SecretFiles(Vec<(PathBuf, u32)>);

impl SecretFiles {
    /// The secret files that a configuration names or implies.
    pub fn of(config: &Config) -> Self {
        let mut secret = vec![
            config.cluster.key.clone(),
            config.cluster.ca_key.clone(),
            wrapping_key(config),
        ];
        if let ConsoleSecurity::Files { key, .. } = &config.console.security {
            secret.push(key.clone());
        }
        secret.extend(IN_DATA.map(|name| config.data.join(name)));
        let has_keys = config.webhook_key.is_some()
            || !config.feed_keys.is_empty()
            || config.hep.as_ref().is_some_and(|hep| hep.key.is_some());
        let trusted = [
            (
                config.file.clone(),
                if has_keys {
                    GROUP_OR_OTHER_ACCESS
                } else {
                    GROUP_OR_OTHER_WRITE
                },
            ),
            (config.cluster.ca.clone(), GROUP_OR_OTHER_WRITE),
        ];
        Self(
            secret
                .into_iter()
                .map(|path| (path, GROUP_OR_OTHER_ACCESS))
                .chain(trusted)
                .collect(),
        )
    }

    /// Returns a message that names the exposed files and the remedy; `None` if there are none.
    pub fn exposure_warning(&self) -> Option<String> {
        let exposed = self.0.iter().filter(|(path, forbidden)| {
            path.metadata()
                .is_ok_and(|metadata| metadata.permissions().mode() & forbidden != 0)
        });
        let names: Vec<String> = exposed
            .map(|(path, _)| path.display().to_string())
            .collect();
        (!names.is_empty()).then(|| {
            format!(
                "other users can read or change secret files; run `chmod go= {}`",
                names.join(" ")
            )
        })
    }
}
