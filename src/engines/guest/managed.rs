//! Keeps files of a container up to date without undoing changes that were made by hand.
//!
//! A record in the volume, out of the container's reach, says what the service wrote last. A file
//! is rewritten only while it is missing or still as recorded.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use log_format::event::Problem;
use serde::{Deserialize, Serialize};

use super::config_files::{ConfigFiles, Entry};
use crate::problem::IoContext;
use crate::records;

/// The name of the record's file in a volume.
pub(crate) const RECORD_FILE: &str = "written.json";
/// The maximum number of lines of /etc/hosts that a record lists: three old ones and three new
/// ones.
const MAX_HOST_LINES: usize = 6;

#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Record {
    /// For each path, the hashes of the contents that the service may replace.
    replaceable: BTreeMap<String, Vec<String>>,
    /// The lines that the service has added to /etc/hosts.
    pub(super) host_lines: Vec<String>,
}

pub(super) struct ManagedFiles {
    pub(super) files: ConfigFiles,
    pub(super) record: Record,
    /// The record as it was last read or written.
    saved: Record,
    volume: PathBuf,
}

impl ManagedFiles {
    /// Opens a volume. Without a readable record, all of its files count as written by hand.
    pub(super) fn open(volume: &Path) -> Result<Self, Problem> {
        let mut record: Record = records::read(&volume.join(RECORD_FILE))
            .ok()
            .flatten()
            .unwrap_or_default();
        record.host_lines.truncate(MAX_HOST_LINES);
        Ok(Self {
            files: ConfigFiles::open(volume)?,
            saved: record.clone(),
            record,
            volume: volume.to_owned(),
        })
    }

    /// Records that these files may be replaced as long as they keep their present contents.
    pub(super) fn allow_replacing(&mut self, paths: &[&str]) {
        for path in paths {
            self.set_replaceable(path, &[&self.files.entry(path)]);
        }
    }

    /// Records the only contents of a file that may be replaced.
    pub(super) fn set_replaceable(&mut self, path: &str, entries: &[&Entry]) {
        let hashes = entries.iter().copied().filter_map(hash_of).collect();
        self.record.replaceable.insert(path.to_owned(), hashes);
        self.record
            .replaceable
            .retain(|_, hashes| !hashes.is_empty());
    }

    /// Whether the file may be replaced: it is missing, or still has contents that the service
    /// recorded.
    pub(super) fn is_replaceable(&self, path: &str, current: &Entry) -> bool {
        let recorded = hash_of(current).zip(self.record.replaceable.get(path));
        *current == Entry::Missing || recorded.is_some_and(|(hash, hashes)| hashes.contains(&hash))
    }

    /// Writes `wanted` to a path, unless the file was changed by hand. Returns whether the file now
    /// has that content.
    pub(super) fn write_unless_edited(
        &mut self,
        path: &str,
        wanted: &Entry,
    ) -> Result<bool, Problem> {
        let current = self.files.entry(path);
        if !self.is_replaceable(path, &current) {
            return Ok(false);
        }
        if current != *wanted {
            // Both contents are recorded first, so that neither looks like a change by hand if the
            // service is killed here.
            self.set_replaceable(path, &[&current, wanted]);
            self.save_and_write(path, wanted)?;
        }
        self.set_replaceable(path, &[wanted]);
        Ok(true)
    }

    /// Saves the record, and then writes a file that all users of the container may read.
    pub(super) fn save_and_write(&mut self, path: &str, entry: &Entry) -> Result<(), Problem> {
        self.save()?;
        self.files
            .write(path, entry, 0o644)
            .failed_to(format_args!("write /{path}"))
    }

    /// Writes the record if it has changed. It does not wait for the disk.
    pub(super) fn save(&mut self) -> Result<(), Problem> {
        if self.record != self.saved {
            let json = serde_json::to_vec(&self.record).failed_to("describe the server's files")?;
            records::write_if_changed(&self.volume.join(RECORD_FILE), &json)?;
            self.saved.clone_from(&self.record);
        }
        Ok(())
    }
}

fn hash_of(entry: &Entry) -> Option<String> {
    match entry {
        Entry::File(bytes) => Some(format!("file {}", blake3::hash(bytes))),
        Entry::Link(target) => Some(format!(
            "link {}",
            blake3::hash(target.as_os_str().as_encoded_bytes())
        )),
        Entry::Missing | Entry::Other => None,
    }
}
