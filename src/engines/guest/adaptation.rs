//! Adapts the root file system of a machine to a container, and lists each change. Running it twice
//! does no harm. docs/internals/transfers.md has the reasons.
//!
//! To *set aside* a file or a line is to disable it and keep its original in the guest.

mod adapted;
mod mounts;
mod names;
mod nics;
mod units;

use std::io::{self, ErrorKind};
use std::path::Path;

use engine_protocol::ImportResult;
use log_format::event::{Mac, Problem};

pub(crate) use self::adapted::{adapted_files, write_adapted_file_list};
use super::config_files::{ConfigFiles, Entry};
use super::managed::ManagedFiles;
use super::{name_servers, network, real_time};
use crate::nic_names::{self, FormerNic};
use crate::problem::IoContext;

/// The folder in the guest that keeps the original of each changed file, under its path.
const ORIGINALS: &str = "var/lib/palisade/set-aside";
/// The file in [`ORIGINALS`] that lists the changes.
const CHANGES_FILE: &str = "changes.txt";
/// The prefix of a line that is set aside.
const COMMENT: &str = "# Set aside by Palisade: ";
/// The maximum number of listed changes, and the maximum length of each.
const MAX_CHANGES: usize = 100;
const MAX_CHANGE_CHARACTERS: usize = 300;
/// The settings of a container, in an archive of `vzdump`.
pub(crate) const PROXMOX_SETTINGS: &str = "etc/vzdump/pct.conf";
const CLOUD_INIT_SWITCH: &str = "etc/cloud/cloud-init.disabled";
/// The errors of a write to a path at which the guest has something unusual.
const ODD_FILE_ERRORS: [ErrorKind; 3] = [
    ErrorKind::AlreadyExists,
    ErrorKind::IsADirectory,
    ErrorKind::NotADirectory,
];

struct Adaptation<'a> {
    files: &'a ConfigFiles,
    changes: Vec<String>,
    /// The number of changes beyond [`MAX_CHANGES`].
    unlisted: usize,
}

/// Adapts the files of a new server from an image.
pub(super) fn adapt_image(files: &ConfigFiles) -> io::Result<()> {
    let mut adaptation = Adaptation {
        files,
        changes: Vec::new(),
        unlisted: 0,
    };
    adaptation.adapt()?;
    adaptation.finish().map(drop)
}

/// Adapts the files of an imported machine. It keeps its identity, time zone and name servers.
pub(crate) fn adapt_machine(volume: &Path) -> Result<ImportResult, Problem> {
    const ACTION: &str = "adapt the machine's files to a container";
    let mut managed = ManagedFiles::open(volume)?;
    let mut adaptation = Adaptation {
        files: &managed.files,
        changes: Vec::new(),
        unlisted: 0,
    };
    adaptation
        .run_step("interfaces", names::record_nic_names)
        .failed_to(ACTION)?;
    let found_settings = adaptation.adapt().failed_to(ACTION)?;
    if adaptation.files.entry("etc/cloud/cloud.cfg") != Entry::Missing {
        adaptation
            .files
            .write(CLOUD_INIT_SWITCH, &Entry::text(String::new()), 0o644)
            .failed_to(ACTION)?;
        adaptation.record_change(
            CLOUD_INIT_SWITCH,
            "added, so that cloud-init makes no new identity",
        );
    }
    // A link here leads to a file that a program generated from the settings of the NICs.
    let is_link = matches!(adaptation.files.entry(name_servers::FILE), Entry::Link(_));
    let lacks_servers = is_link && adaptation.files.read(name_servers::FILE).is_none();
    let uses_found_servers = lacks_servers && !found_settings.name_servers.is_empty();
    if uses_found_servers {
        let lines = found_settings
            .name_servers
            .iter()
            .map(|server| format!("nameserver {server}\n"));
        let search = (!found_settings.domains.is_empty())
            .then(|| format!("search {}\n", found_settings.domains.join(" ")));
        let text = lines.chain(search).collect();
        adaptation
            .replace(
                name_servers::FILE,
                text,
                "was a link, and now has the name servers of the interfaces",
            )
            .failed_to(ACTION)?;
    } else if lacks_servers {
        adaptation.record_change(
            name_servers::FILE,
            "was a link, and gets the name servers of the network",
        );
    }
    let import_result = ImportResult {
        changes: adaptation.finish().failed_to(ACTION)?,
        address: found_settings.address,
        ..ImportResult::default()
    };
    let import_result =
        with_proxmox_settings(import_result, &managed.files.read_text(PROXMOX_SETTINGS));
    if lacks_servers && !uses_found_servers {
        managed.allow_replacing(&[name_servers::FILE]);
    }
    managed.save().map(|()| import_result)
}

/// Adds the address, MAC address and memory of a Proxmox container. The sections of its settings
/// describe snapshots, and are skipped.
fn with_proxmox_settings(import_result: ImportResult, settings: &str) -> ImportResult {
    let lines = settings.lines().take_while(|line| !line.starts_with('['));
    let value = |key: &str| {
        lines
            .clone()
            .find_map(|line| line.strip_prefix(key))
            .map(str::trim)
    };
    let nic_value = |key: &str| {
        value("net0:")?
            .split(',')
            .find_map(|part| part.strip_prefix(key))
    };
    ImportResult {
        address: nic_value("ip=")
            .and_then(|range| range.split('/').next()?.parse().ok())
            .or(import_result.address),
        mac: nic_value("hwaddr=").and_then(|mac| mac.parse::<Mac>().ok()),
        memory_bytes: value("memory:")
            .and_then(|mebibytes| mebibytes.parse::<u64>().ok()?.checked_mul(1 << 20)),
        changes: import_result.changes,
    }
}

impl Adaptation<'_> {
    fn adapt(&mut self) -> io::Result<nics::FoundSettings> {
        self.run_step("mounts", mounts::adapt)?;
        self.run_step("units", |adaptation| {
            if real_time::disable_for_all_services(adaptation.files)? {
                adaptation.record_change(
                    real_time::FILE,
                    "added, so that a service which asks for real-time scheduling starts",
                );
            }
            units::adapt(adaptation)
        })?;
        let former_nics = FormerNic::parse_all(&self.files.read_text(nic_names::GUEST_FILE));
        let primary = former_nics.first().map(|nic| nic.name.as_str());
        let found_settings =
            self.run_step("interfaces", |adaptation| nics::adapt(adaptation, primary))?;
        let written = self.run_step("network managers", |adaptation| {
            network::keep_managers_off_nics(adaptation.files, &former_nics)
        })?;
        for path in written.iter() {
            self.record_change(path, "now leaves the interfaces to Palisade");
        }
        adapted::record_unmappable_accounts(self);
        Ok(found_settings)
    }

    /// Runs a step. If it fails at an odd file, such as a dangling link in place of a folder, the
    /// failure is only listed. The test boot then shows whether it matters.
    fn run_step<T: Default>(
        &mut self,
        subject: &str,
        step: impl FnOnce(&mut Self) -> io::Result<T>,
    ) -> io::Result<T> {
        match step(self) {
            Err(error) if ODD_FILE_ERRORS.contains(&error.kind()) => {
                self.record_change(
                    "etc",
                    &format!("the settings of its {subject} are NOT ALL ADAPTED: {error}"),
                );
                Ok(T::default())
            }
            outcome => outcome,
        }
    }

    fn record_change(&mut self, path: &str, description: &str) {
        if self.changes.len() == MAX_CHANGES {
            self.unlisted += 1;
            return;
        }
        let line = format!("/{path}: {description}").replace(char::is_control, " ");
        self.changes
            .push(line.chars().take(MAX_CHANGE_CHARACTERS).collect());
    }

    /// Saves the original of a file. Only root may read it, since network settings may hold
    /// passwords.
    fn save_original(&self, path: &str) -> io::Result<()> {
        match self.files.entry(path) {
            Entry::Missing | Entry::Other => Ok(()),
            original @ (Entry::File(_) | Entry::Link(_)) => {
                self.files
                    .write(&format!("{ORIGINALS}/{path}"), &original, 0o600)
            }
        }
    }

    fn rewrite(&self, path: &str, text: String) -> io::Result<()> {
        self.save_original(path)?;
        self.files.write(path, &Entry::text(text), 0o644)
    }

    fn replace(&mut self, path: &str, text: String, description: &str) -> io::Result<()> {
        self.rewrite(path, text)
            .map(|()| self.record_change(path, description))
    }

    fn set_aside(&mut self, path: &str, why: &str) -> io::Result<()> {
        self.save_original(path)?;
        self.files
            .remove(path)
            .map(|()| self.record_change(path, &format!("set aside, since {why}")))
    }

    /// Whether a file contains more than comments. False for a link to /dev/null, which masks a
    /// file.
    fn has_settings(&self, path: &str) -> bool {
        self.files
            .read_text(path)
            .lines()
            .any(|line| !words_of(line).is_empty())
    }

    fn finish(mut self) -> io::Result<Vec<String>> {
        if self.unlisted != 0 {
            self.changes.push(format!("and {} more", self.unlisted));
        }
        self.changes.extend(adapted::summary(self.files));
        if !self.changes.is_empty() {
            let text = Entry::text(self.changes.join("\n") + "\n");
            self.files
                .write(&format!("{ORIGINALS}/{CHANGES_FILE}"), &text, 0o644)?;
        }
        Ok(self.changes)
    }
}

/// The words of a line; none if it is a comment.
fn words_of(line: &str) -> Vec<&str> {
    let line = line.trim_start_matches('\u{feff}').trim_start();
    if line.starts_with(['#', ';']) {
        Vec::new()
    } else {
        line.split_whitespace().collect()
    }
}

fn commented(line: &str) -> String {
    format!("{COMMENT}{}\n", line.trim_start_matches('\u{feff}').trim())
}

/// The key and the value of each line of a unit. The last line of a key wins.
fn unit_settings(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.lines()
        .filter_map(|line| line.split_once('='))
        .map(|(key, value)| (key.trim(), value.trim()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_settings_of_proxmox_count_without_those_of_its_snapshots() {
        let settings = "memory: 2048\nnet0: name=eth0,hwaddr=BC:24:11:5E:7A:01,ip=192.0.2.25/24\n[old]\nmemory: 1\n";
        let found = with_proxmox_settings(ImportResult::default(), settings);
        assert_eq!(
            (found.address, found.memory_bytes),
            ("192.0.2.25".parse().ok(), Some(2 << 30))
        );
        assert_eq!(found.mac, "bc:24:11:5e:7a:01".parse().ok());
        assert_eq!(
            with_proxmox_settings(ImportResult::default(), "net0: ip=dhcp\n[a]\nmemory: 1"),
            ImportResult::default()
        );
    }
}
