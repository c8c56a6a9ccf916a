//! Checkpoints of the projections on disk. With them a start replays only the end of the log.
//!
//! This is the only user of sled, whose files may not survive a power cut. So the directory holds
//! only derived data and can be deleted at any time. A checkpoint counts only if its checksum is
//! right; after any error the directory is emptied, and a saved state is used. A panic, also one
//! in sled, ends the release build, so a mark beside the directory shows the next start that
//! opening it failed.

#![expect(
    clippy::disallowed_methods,
    reason = "this shell owns the directory of checkpoints"
)]

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use projections::model::ReadModels;
use projections::model::projection::{Checkpoint, CheckpointError, Projection};
use projections::protection::{Part, PartName};
use thiserror::Error;

use self::parts::Parts;
use crate::panics;

mod parts;

/// The name of the checkpoint directory within the host's data directory.
const DIRECTORY: &str = "projections.sled";
/// The name of a new checkpoint directory while it is being written.
const NEW_DIRECTORY: &str = "projections.making";
/// The name of an old directory while it is being removed, so that a half removed one is never
/// opened.
const DISCARDED_DIRECTORY: &str = "projections.discarded";
/// A marker file that exists while a starting host opens and reads the directory.
const OPENING_MARKER: &str = "projections.opening";
/// Size of sled's cache: small, because checkpoints are written and read once.
const CACHE_BYTES: u64 = 4 << 20;
/// Maximum size of a value. A state is split into values that sled handles well.
const CHUNK_BYTES: usize = 1 << 20;
/// How many times opening a locked database is retried. That takes a second in all, far longer than
/// the start of a child process.
const LOCK_TRIES: u32 = 50;
const LOCK_PAUSE: Duration = Duration::from_millis(20);

/// Why a checkpoint could not be written.
#[derive(Debug, Error)]
pub enum CheckpointsError {
    #[error("write a checkpoint")]
    Database(#[from] sled::Error),
    /// The state cannot be encoded.
    #[error("encode a checkpoint")]
    State(#[from] CheckpointError),
    /// A part of a state could not be written beside the database.
    #[error("write a part of a checkpoint into {}", path.display())]
    Part {
        /// The directory of the parts.
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    /// A new directory could not replace the old one.
    #[error("replace the checkpoints by {}", path.display())]
    Replace {
        /// The path of the new directory.
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    /// The directory cannot be opened.
    #[error("checkpoints: {0} cannot be opened")]
    Closed(PathBuf),
}

/// Removes the checkpoints of a stopped host whose log is about to be changed.
pub fn remove(data: &Path) -> std::io::Result<()> {
    for name in [DIRECTORY, NEW_DIRECTORY, DISCARDED_DIRECTORY] {
        remove_directory(&data.join(name))?;
    }
    fs::File::open(data)?.sync_all()
}

fn remove_directory(path: &Path) -> std::io::Result<()> {
    match fs::remove_dir_all(path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error),
        Ok(()) | Err(_) => Ok(()),
    }
}

/// The directory of checkpoints.
#[derive(Debug)]
pub struct Checkpoints {
    data: PathBuf,
    database: Option<sled::Db>,
}

impl Checkpoints {
    /// Opens the directory and restores the checkpoints. Never fails: unreadable checkpoints are
    /// removed, and the log is replayed instead.
    pub fn open(data: &Path) -> (Self, ReadModels) {
        let mut checkpoints = Self {
            data: data.to_owned(),
            database: None,
        };
        checkpoints.remove_leftover(NEW_DIRECTORY);
        checkpoints.remove_leftover(DISCARDED_DIRECTORY);
        if checkpoints.path(OPENING_MARKER).exists() {
            tracing::warn!(
                "the last start crashed while opening the checkpoints; rebuilding them from the log"
            );
            checkpoints.discard();
        }
        let marked = fs::write(checkpoints.path(OPENING_MARKER), b"");
        if let Err(error) = marked {
            tracing::warn!(%error, "checkpoints are not used: cannot write the mark beside them");
            return (checkpoints, ReadModels::default());
        }
        checkpoints.database = open_database(&checkpoints.path(DIRECTORY));
        if checkpoints.database.is_none() {
            checkpoints.discard();
            checkpoints.database = open_database(&checkpoints.path(DIRECTORY));
        }
        let folded = checkpoints.read(&[]);
        checkpoints.remove_opening_marker();
        (checkpoints, folded)
    }

    /// Writes the state into a new directory that replaces the old one: sled keeps overwritten
    /// values, in memory and on the disk, and erased data must not stay. After an error the old
    /// directory remains.
    pub fn save(&mut self, folded: &ReadModels) -> Result<(), CheckpointsError> {
        let new_directory = self.path(NEW_DIRECTORY);
        let replace_error = |source| CheckpointsError::Replace {
            path: new_directory.clone(),
            source,
        };
        remove_directory(&new_directory).map_err(replace_error)?;
        let database = open_database(&new_directory)
            .ok_or_else(|| CheckpointsError::Closed(new_directory.clone()))?;
        let new = Parts::of::<ReadModels>(&new_directory);
        let old = Parts::of::<ReadModels>(&self.path(DIRECTORY));
        new.link_from(&old, &folded.parts());
        write_checkpoint(&database, &new_directory, folded)?;
        drop(database);
        self.database = None;
        self.discard();
        let renamed = fs::rename(&new_directory, self.path(DIRECTORY)).map_err(replace_error);
        self.database = open_database(&self.path(DIRECTORY));
        renamed
    }

    /// Replaces the directory by an empty one.
    pub fn clear(&mut self) {
        self.database = None;
        self.discard();
        self.database = open_database(&self.path(DIRECTORY));
    }

    #[must_use]
    pub fn cleared(mut self) -> Self {
        self.clear();
        self
    }

    /// Reads the state from disk, or returns an empty one. Parts in `loaded` are already in
    /// memory, and are shared instead of read.
    pub fn read(&self, loaded: &[Part]) -> ReadModels {
        self.restore(loaded)
    }

    fn restore<P: Projection>(&self, loaded: &[Part]) -> P {
        let Some(database) = &self.database else {
            return P::default();
        };
        let parts = Parts::of::<P>(&self.path(DIRECTORY));
        match panics::contain(|| read_checkpoint::<P>(database, &parts, loaded)) {
            Ok(Ok(Some(state))) => {
                tracing::debug!(projection = P::NAME, applied = %state.applied(), "read a checkpoint");
                state
            }
            Ok(Ok(None)) => P::default(),
            Ok(Err(error)) => {
                tracing::warn!(projection = P::NAME, %error, "a checkpoint cannot be used; replaying the log instead");
                P::default()
            }
            Err(_) => {
                tracing::warn!(
                    projection = P::NAME,
                    "a checkpoint cannot be read; replaying the log instead"
                );
                P::default()
            }
        }
    }

    fn discard(&self) {
        let from = self.path(DIRECTORY);
        let to = self.path(DISCARDED_DIRECTORY);
        if from.exists()
            && let Err(error) = fs::rename(&from, &to)
        {
            tracing::warn!(path = %from.display(), %error, "checkpoints cannot be moved away; delete them");
        }
        self.remove_leftover(DISCARDED_DIRECTORY);
    }

    fn remove_leftover(&self, name: &str) {
        let path = self.path(name);
        if path.exists()
            && let Err(error) = if path.is_dir() {
                fs::remove_dir_all(&path)
            } else {
                fs::remove_file(&path)
            }
        {
            tracing::warn!(path = %path.display(), %error, "old checkpoints cannot be removed; delete them");
        }
    }

    fn remove_opening_marker(&self) {
        if let Err(error) = fs::remove_file(self.path(OPENING_MARKER)) {
            tracing::warn!(%error, "cannot remove the mark beside the checkpoints; the next start does not use them");
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.data.join(name)
    }
}

/// The name of the sled tree for one version of a projection.
fn tree_name(name: &str, version: u32) -> String {
    format!("{name}@{version}")
}

/// Opens a database; `None` if that fails. A database that this process has just closed may stay
/// locked for a moment: a child process inherits open files until it runs its program.
fn open_database(path: &Path) -> Option<sled::Db> {
    // Turn sled's periodic flushes off. Each would empty the disk's cache, and all writers on that
    // disk would wait.
    let config = sled::Config::new()
        .path(path)
        .cache_capacity(CACHE_BYTES)
        .flush_every_ms(None);
    let open = || {
        let mut opened = config.open();
        for _ in 0..LOCK_TRIES {
            if !opened.as_ref().is_err_and(is_locked) {
                break;
            }
            std::thread::park_timeout(LOCK_PAUSE);
            opened = config.open();
        }
        opened
    };
    match panics::contain(open) {
        Ok(Ok(database)) => {
            // Make the directory private, since sled creates its files according to the umask.
            if let Err(error) = std::fs::set_permissions(path, PermissionsExt::from_mode(0o700)) {
                tracing::warn!(%error, "cannot close the checkpoints to other users");
            }
            Some(database)
        }
        Ok(Err(error)) => {
            tracing::warn!(%error, "the checkpoints cannot be opened");
            None
        }
        Err(_) => {
            tracing::warn!("the checkpoints cannot be opened: sled panicked");
            None
        }
    }
}

/// Whether sled could not lock its file. sled has no error kind for that.
fn is_locked(error: &sled::Error) -> bool {
    matches!(error, sled::Error::Io(source) if source.to_string().contains("could not acquire lock"))
}

/// Writes a checkpoint into an empty database, after its parts.
fn write_checkpoint<P: Projection>(
    database: &sled::Db,
    path: &Path,
    state: &P,
) -> Result<(), CheckpointsError> {
    Parts::of::<P>(path).put(&state.parts())?;
    let tree = database.open_tree(tree_name(P::NAME, P::VERSION))?;
    let mut batch = sled::Batch::default();
    for (number, chunk) in (0_u32..).zip(Checkpoint::of(state)?.to_bytes()?.chunks(CHUNK_BYTES)) {
        batch.insert(&number.to_be_bytes(), chunk);
    }
    tree.apply_batch(batch)?;
    tree.flush()?;
    Ok(())
}

fn read_checkpoint<P: Projection>(
    database: &sled::Db,
    parts: &Parts,
    loaded: &[Part],
) -> Result<Option<P>, CheckpointsError> {
    let tree = database.open_tree(tree_name(P::NAME, P::VERSION))?;
    let mut bytes = Vec::new();
    for chunk in tree.iter().values() {
        bytes.extend_from_slice(&chunk?);
    }
    if bytes.is_empty() {
        return Ok(None);
    }
    let loaded: BTreeMap<PartName, &Part> = loaded.iter().map(|part| (part.name(), part)).collect();
    let mut find = |name| {
        loaded
            .get(&name)
            .copied()
            .cloned()
            .or_else(|| parts.get(name))
    };
    Ok(Some(Checkpoint::from_bytes(&bytes)?.open(&mut find)?))
}

#[cfg(test)]
mod tests;
