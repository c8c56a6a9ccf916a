//! Stores the immutable parts of the projections' states. Each part is a file beside the database,
//! because the database would copy it again and again. A file is used only if its checksum and its
//! name are right.

#![expect(
    clippy::disallowed_methods,
    reason = "this shell owns the directory of checkpoints"
)]

use std::path::{Path, PathBuf};
use std::{fs, io};

use projections::model::projection::{Projection, part_from_bytes, part_to_bytes};
use projections::protection::{Part, PartName};

use super::{CheckpointsError, tree_name};

/// The subdirectory of the database's directory that holds the parts.
const DIRECTORY: &str = "parts";
/// Name of a file while it is written.
const UNFINISHED: &str = "unfinished";

/// The directory of one projection's parts.
#[derive(Debug)]
pub(super) struct Parts(PathBuf);

impl Parts {
    /// The parts of a projection in this database's directory.
    pub(super) fn of<P: Projection>(database: &Path) -> Self {
        Self(
            database
                .join(DIRECTORY)
                .join(tree_name(P::NAME, P::VERSION)),
        )
    }

    /// Writes the parts that are missing.
    pub(super) fn put(&self, parts: &[Part]) -> Result<(), CheckpointsError> {
        let missing: Vec<(PathBuf, &Part)> = parts
            .iter()
            .map(|part| (self.path(part.name()), part))
            .filter(|(path, _)| !path.exists())
            .collect();
        if missing.is_empty() {
            return Ok(());
        }
        let failed = |source| CheckpointsError::Part {
            path: self.0.clone(),
            source,
        };
        fs::create_dir_all(&self.0).map_err(failed)?;
        for (path, part) in missing {
            self.write(&path, &part_to_bytes(part)?).map_err(failed)?;
        }
        fs::File::open(&self.0)
            .and_then(|directory| directory.sync_all())
            .map_err(failed)
    }

    fn write(&self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        let unfinished = self.0.join(UNFINISHED);
        fs::write(&unfinished, bytes)?;
        fs::File::open(&unfinished)?.sync_all()?;
        fs::rename(&unfinished, path)
    }

    /// Hard-links the parts that another directory has. `put` writes those that cannot be linked.
    pub(super) fn link_from(&self, other: &Self, parts: &[Part]) {
        if fs::create_dir_all(&self.0).is_ok() {
            for name in parts.iter().map(Part::name) {
                let _ = fs::hard_link(other.path(name), self.path(name)); // Missing, or no hard links here.
            }
        }
    }

    /// Reads a part; `None`, with a warning, if it is missing or damaged. A damaged file is
    /// removed, so that the next checkpoint writes it again.
    pub(super) fn get(&self, name: PartName) -> Option<Part> {
        let path = self.path(name);
        let warn = |error: &dyn std::fmt::Display| {
            tracing::warn!(path = %path.display(), %error, "a part of a checkpoint cannot be read");
        };
        let bytes = fs::read(&path).inspect_err(|error| warn(error)).ok()?;
        let part = part_from_bytes(name, &bytes)
            .inspect_err(|error| warn(error))
            .ok();
        if part.is_none()
            && let Err(error) = fs::remove_file(&path)
        {
            warn(&error);
        }
        part
    }

    fn path(&self, name: PartName) -> PathBuf {
        self.0.join(log_format::seal::hex(&name.0))
    }
}
