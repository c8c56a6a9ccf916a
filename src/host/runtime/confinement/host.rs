//! The privileges of a host's main process. It has the log, the keys and the API, and neither reads
//! packets nor changes the firewall.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use config::{Config, ConsoleSecurity, SensorConfig};
use rustix::thread::CapabilitySet;

use super::{Calls, Files, Rights};

/// Ports below this one need a capability.
const FIRST_UNPRIVILEGED_PORT: u16 = 1_024;
/// The maximum number of entries of the data directory that are examined. It has about twenty.
const MAX_ENTRIES: usize = 256;

/// The rights of a host with this configuration and this log file.
pub(crate) fn rights(config: &Config, log_file: Option<&Path>) -> Rights {
    // A Landlock rule needs its folder to exist. If it cannot be created, opening the log reports
    // the error.
    drop(fs::create_dir_all(&config.data));
    let writable = writable_paths(config, log_file);
    let mut capabilities = CapabilitySet::empty();
    if writable
        .iter()
        .chain(&configured_files(config))
        .any(|path| has_other_owner(path))
    {
        capabilities |= CapabilitySet::DAC_OVERRIDE | CapabilitySet::CHOWN | CapabilitySet::FOWNER;
    }
    let mut listen_addresses = config
        .hep
        .iter()
        .map(|hep| hep.listen)
        .chain([config.console.listen, config.cluster.listen]);
    if listen_addresses.any(|address| address.port() < FIRST_UNPRIVILEGED_PORT) {
        capabilities |= CapabilitySet::NET_BIND_SERVICE;
    }
    Rights {
        capabilities,
        calls: Calls::Host,
        files: Files::WriteOnlyIn(writable),
    }
}

/// The paths that the host writes to. These are its data directory, parts of which may be links to
/// other disks; the folders of the certificates and keys that it renews; and the log file, which it
/// creates again after a rotation.
fn writable_paths(config: &Config, log_file: Option<&Path>) -> Vec<PathBuf> {
    let entries = fs::read_dir(&config.data)
        .into_iter()
        .flatten()
        .flatten()
        .take(MAX_ENTRIES);
    let mut paths: Vec<PathBuf> = entries.map(|entry| entry.path()).collect();
    paths.push(config.data.clone());
    let cluster = &config.cluster;
    paths.extend(
        [
            &cluster.ca,
            &cluster.certificate,
            &cluster.key,
            &cluster.ca_key,
        ]
        .map(|file| parent_folder(file)),
    );
    if let Some(file) = log_file {
        paths.push(file.to_owned());
        if file.is_file() {
            paths.push(parent_folder(file));
        }
    }
    paths
}

fn parent_folder(file: &Path) -> PathBuf {
    file.with_file_name(".")
}

/// The files that the configuration names.
fn configured_files(config: &Config) -> Vec<PathBuf> {
    let Config {
        file,
        cluster,
        console,
        sensor,
        geo,
        engines,
        outside,
        syslog,
        ..
    } = config;
    let mut files = vec![
        file,
        engines,
        &cluster.ca,
        &cluster.certificate,
        &cluster.key,
        &cluster.ca_key,
    ];
    files.extend(geo.database.iter().chain(&outside.ca));
    if let ConsoleSecurity::Files { certificate, key } = &console.security {
        files.extend([certificate, key]);
    }
    if let SensorConfig::Playback(capture) = sensor {
        files.push(capture);
    }
    if let Some(syslog) = syslog {
        files.push(&syslog.ca);
        files.extend(
            syslog
                .identity
                .iter()
                .flat_map(|(certificate, key)| [certificate, key]),
        );
    }
    files.into_iter().cloned().collect()
}

/// Whether a file, or one of its parent folders, belongs neither to this user nor to root. Root
/// then needs its file capabilities.
fn has_other_owner(path: &Path) -> bool {
    let user_id = rustix::process::geteuid().as_raw();
    let is_other = |path: &Path| {
        path.metadata()
            .is_ok_and(|metadata| ![0, user_id].contains(&metadata.uid()))
    };
    let resolved_paths = [std::path::absolute(path), path.canonicalize()];
    resolved_paths
        .iter()
        .flatten()
        .any(|resolved| resolved.ancestors().any(is_other))
}
