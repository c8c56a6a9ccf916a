//! The keys of secrets on this host's disk: one file each, encrypted under the host's wrapping key.

use std::collections::BTreeSet;
use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use actuators::system::random;
use anyhow::{Context, ensure};
use config::Config;
use config::secret_files::{SECRET_KEYS, wrapping_key};
use log_format::disk::{Disk, StdDisk, chown_to_directory_owner};
use log_format::ids::SecretId;

use super::cipher::{KEY_BYTES, Key};

/// The maximum number of keys that wait for their event. More are refused.
const MAX_PENDING: usize = 4_096;

/// What this host knows about the event that uses a key.
///
/// ```text
/// Pending ──the log uses the key──> Committed ──the log no longer does──> (deleted)
///    └───────────────────unused for ten minutes──────────────────────────────^
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    /// The event may be on its way, or may never come.
    Pending,
    /// The event was committed. Once the key is out of use, it is never used again.
    Committed,
}

impl Stage {
    fn suffix(self) -> &'static str {
        match self {
            Self::Pending => ".pending",
            Self::Committed => ".key",
        }
    }
}

/// The key files on this host. Nothing is cached, so a file that an administrator restores works at
/// once.
pub(super) struct KeyStore {
    folder: PathBuf,
    wrapping_key: PathBuf,
}

impl KeyStore {
    pub(super) fn new(config: &Config) -> Self {
        Self {
            folder: config.data.join(SECRET_KEYS),
            wrapping_key: wrapping_key(config),
        }
    }

    /// Reads a key; `None` if the key or the wrapping key is missing or damaged.
    pub(super) fn get(&self, id: SecretId) -> Option<Key> {
        let wrapping = Key(fs::read(&self.wrapping_key).ok()?.try_into().ok()?);
        [Stage::Committed, Stage::Pending]
            .into_iter()
            .find_map(|stage| {
                let key = wrapping.decrypt(&fs::read(self.path(id, stage)).ok()?, &id.get())?;
                key.try_into().ok().map(Key)
            })
    }

    /// Stores a key durably. A readable key is never replaced.
    pub(super) fn put(&mut self, id: SecretId, key: Key, stage: Stage) -> anyhow::Result<()> {
        if self.get(id).is_some() {
            return Ok(());
        }
        let has_room = stage == Stage::Committed || self.list(stage)?.len() < MAX_PENDING;
        ensure!(
            has_room,
            "{MAX_PENDING} new keys are unused; try again in ten minutes"
        );
        let wrapped = self
            .load_or_create_wrapping_key()?
            .encrypt(key.0.to_vec(), &id.get())?;
        StdDisk.create_dir(&self.folder)?;
        let path = self.path(id, stage);
        // The file is written in place: a torn file counts as missing, and erasure need not find a
        // temporary copy.
        write_private_file(&path, &wrapped).with_context(|| format!("write {}", path.display()))?;
        Ok(StdDisk.sync_dir(&self.folder)?)
    }

    /// The keys that have a file, readable or not.
    pub(super) fn list(&self, stage: Stage) -> anyhow::Result<BTreeSet<SecretId>> {
        let names = if self.folder.exists() {
            StdDisk.list(&self.folder)?
        } else {
            Vec::new()
        };
        Ok(names
            .iter()
            .filter_map(|name| SecretId::parse(name.strip_suffix(stage.suffix())?))
            .collect())
    }

    /// Notes that the event of a pending key was committed.
    pub(super) fn commit(&mut self, id: SecretId) -> anyhow::Result<()> {
        Ok(StdDisk.rename(
            &self.path(id, Stage::Pending),
            &self.path(id, Stage::Committed),
        )?)
    }

    /// Deletes a key durably.
    pub(super) fn delete(&mut self, id: SecretId) -> anyhow::Result<()> {
        for path in [Stage::Pending, Stage::Committed].map(|stage| self.path(id, stage)) {
            remove_if_exists(&path).with_context(|| format!("remove {}", path.display()))?;
        }
        Ok(StdDisk.sync_dir(&self.folder)?)
    }

    fn path(&self, id: SecretId, stage: Stage) -> PathBuf {
        self.folder.join(format!("{id}{}", stage.suffix()))
    }

    /// Loads the wrapping key, which encrypts the other keys. It is generated when it is first
    /// needed.
    fn load_or_create_wrapping_key(&mut self) -> anyhow::Result<Key> {
        let path = &self.wrapping_key;
        let path_text = self.wrapping_key.display();
        if !path
            .try_exists()
            .with_context(|| format!("look for {path_text}"))?
        {
            let temporary_path = path.with_extension("new");
            write_private_file(&temporary_path, &random::<KEY_BYTES>()?).with_context(|| {
                format!("create {path_text} (in a read-only folder, provide it: 32 random bytes)")
            })?;
            StdDisk.rename(&temporary_path, path)?;
            File::open(path.with_file_name("."))?.sync_all()?;
        }
        let bytes = fs::read(path).with_context(|| format!("read {path_text}"))?;
        let key = bytes.try_into().ok().map(Key);
        key.with_context(|| {
            format!("{path_text} does not have {KEY_BYTES} bytes; restore it or remove it")
        })
    }
}

/// Writes a file that only its owner can read.
fn write_private_file(path: &Path, bytes: &[u8]) -> io::Result<()> {
    remove_if_exists(path)?;
    let mut file = OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o400)
        .open(path)?;
    chown_to_directory_owner(&file, path)?;
    file.write_all(bytes)?;
    file.sync_all()
}

fn remove_if_exists(path: &Path) -> io::Result<()> {
    fs::remove_file(path).or_else(|error| {
        if error.kind() == ErrorKind::NotFound {
            Ok(())
        } else {
            Err(error)
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_stored_wrapped_and_replaced_only_if_it_cannot_be_read() {
        let root = std::env::temp_dir().join(format!("palisade-keys-{}", std::process::id()));
        fs::create_dir_all(&root).unwrap();
        let mut store = KeyStore {
            folder: root.join("secrets"),
            wrapping_key: root.join("secrets.key"),
        };
        let id = SecretId::new([1; 16]);
        let first = Key([7; 32]);
        let second = Key([8; 32]);
        store.put(id, first, Stage::Pending).unwrap();
        store.commit(id).unwrap();
        store.put(id, second, Stage::Pending).unwrap();
        assert_eq!(store.get(id).unwrap().0, first.0);
        assert_eq!(store.list(Stage::Pending).unwrap(), BTreeSet::new());
        assert!(
            !fs::read(store.path(id, Stage::Committed))
                .unwrap()
                .windows(32)
                .any(|bytes| bytes == first.0)
        );

        write_private_file(&store.wrapping_key, b"short").unwrap();
        assert!(store.get(id).is_none());
        let error = store.put(id, second, Stage::Committed).unwrap_err();
        assert!(
            error.to_string().contains("restore it or remove it"),
            "{error}"
        );
        remove_if_exists(&store.wrapping_key).unwrap();
        store.put(id, second, Stage::Committed).unwrap();
        assert_eq!(store.get(id).unwrap().0, second.0);

        store.delete(id).unwrap();
        assert_eq!(fs::read_dir(&store.folder).unwrap().count(), 0);
        fs::remove_dir_all(root).unwrap();
    }
}
