//! Earlier checkpoints of the read models, from which the past is folded.
//!
//! They lack the attack log: the past shares that of the present. Each is a file beside the
//! database, named by its last entry and that entry's time. A file counts only if its checksum is
//! right, so none is synced.

#![expect(clippy::disallowed_methods, reason = "this shell owns the directory of checkpoints")]

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context;
use log_format::ids::LogIndex;
use log_format::time::Timestamp;
use projections::projection::{Checkpoint, Projection};
use projections::read::{Erasure, ReadModels};

use super::tree_of;

/// The directory in that of the database.
const DIRECTORY: &str = "earlier";
/// Name of a file while it is written.
const UNFINISHED: &str = "unfinished";
/// Entries from one checkpoint to the next: they are folded in a few tenths of a second.
const SPACING: u64 = 1 << 17;
/// A large state is saved less often, so that it costs at most these bytes for each entry.
const MAX_BYTES_PER_ENTRY: u64 = 16;
/// With more files, or more bytes, checkpoints are thinned out.
const MAX_FILES: usize = 512;
const MAX_BYTES: u64 = 256 << 20;

/// The directory of earlier checkpoints.
#[derive(Debug, Clone)]
pub struct Earlier {
    folder: PathBuf,
    spacing: u64,
}

/// One file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Saved {
    /// The last entry in it.
    pub index: LogIndex,
    /// When that was accepted.
    pub at: Timestamp,
    bytes: u64,
}

impl Earlier {
    /// The earlier checkpoints of the host with this data directory.
    pub fn of_host(data: &Path) -> Self {
        Self::of(&data.join(super::DIRECTORY))
    }

    pub(super) fn of(database: &Path) -> Self {
        let folder = database.join(DIRECTORY).join(tree_of(ReadModels::NAME, ReadModels::VERSION));
        Self { folder, spacing: SPACING }
    }

    /// The same with checkpoints after fewer entries.
    #[cfg(test)]
    pub(crate) fn spaced(self, spacing: u64) -> Self {
        Self { spacing, ..self }
    }

    /// The files, the oldest first.
    pub fn list(&self) -> Vec<Saved> {
        let read = |file: fs::DirEntry| {
            let name = file.file_name().into_string().ok()?;
            let (index, nanos) = name.split_once('-')?;
            let (index, at) =
                (LogIndex::new(index.parse().ok()?), Timestamp::from_nanos(nanos.parse().ok()?));
            Some(Saved { index, at, bytes: file.metadata().ok()?.len() })
        };
        let mut all =
            Vec::from_iter(fs::read_dir(&self.folder).into_iter().flatten().flatten().filter_map(read));
        all.sort();
        all
    }

    /// Reads one. A damaged file is removed, with a warning.
    pub fn read(&self, saved: Saved) -> Option<ReadModels> {
        let path = self.path(saved);
        let bytes = fs::read(&path).ok()?;
        let read = Checkpoint::from_bytes(&bytes).and_then(|checkpoint| checkpoint.open(&mut |_| None));
        read.inspect_err(|error| {
            tracing::warn!(path = %path.display(), %error, "an earlier checkpoint cannot be read");
            drop(fs::remove_file(&path)); // If it stays, the next reader warns again.
        })
        .ok()
    }

    /// Saves the read models if a checkpoint is due before the entry `next`.
    pub fn pass(&self, views: &mut ReadModels, next: LogIndex) {
        let index = views.applied().get();
        if index / self.spacing == next.get() / self.spacing {
            return;
        }
        let is_early =
            |last: &Saved| index <= last.index.get().saturating_add(last.bytes / MAX_BYTES_PER_ENTRY);
        if self.list().last().is_some_and(is_early) {
            return;
        }
        let attacks = views.take_attacks();
        self.write(views);
        views.attacks = attacks;
        for saved in surplus(self.list()) {
            drop(fs::remove_file(self.path(saved))); // If it stays, the next checkpoint tries again.
        }
    }

    /// Writes the checkpoints of another directory again, without the erased attack data.
    pub(super) fn take_over(&self, old: &Self, erasure: Option<Erasure>) {
        for mut views in old.list().into_iter().filter_map(|saved| old.read(saved)) {
            erasure.into_iter().for_each(|erasure| views.erase(erasure));
            self.write(&views);
        }
    }

    /// Without the file the past only takes longer, so a failure is a warning.
    fn write(&self, views: &ReadModels) {
        let unfinished = self.folder.join(UNFINISHED);
        let saved = Saved { index: views.applied(), at: views.last_accepted_at(), bytes: 0 };
        let write = || {
            fs::create_dir_all(&self.folder).context("make its folder")?;
            fs::write(&unfinished, Checkpoint::of(views)?.to_bytes()?).context("write it")?;
            fs::rename(&unfinished, self.path(saved)).context("rename it")
        };
        if let Err(error) = write() {
            tracing::warn!(error = format!("{error:#}"), "cannot save an earlier checkpoint");
            drop(fs::remove_file(&unfinished)); // It may not exist.
        }
    }

    fn path(&self, Saved { index, at, bytes: _ }: Saved) -> PathBuf {
        self.folder.join(format!("{index}-{}", at.nanos()))
    }
}

/// The files that go so that the rest fits: each time the one that leaves the shortest gap. The
/// newest stays.
fn surplus(mut kept: Vec<Saved>) -> Vec<Saved> {
    let mut removed = Vec::new();
    while MAX_FILES < kept.len() || MAX_BYTES < kept.iter().map(|saved| saved.bytes).sum() {
        let before = std::iter::once(0).chain(kept.iter().map(|saved| saved.index.get()));
        let gaps = before.zip(kept.iter().skip(1)).map(|(before, after)| after.index.get() - before);
        let Some((_, place)) = gaps.zip(0..).min() else { break };
        removed.push(kept.remove(place));
    }
    removed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn years_of_checkpoints_are_thinned_out_evenly() {
        let mut kept = Vec::new();
        for number in 1..=2_000 {
            kept.push(Saved { index: LogIndex::new(number), at: Timestamp::ZERO, bytes: 4 << 20 });
            let removed = surplus(kept.clone());
            kept.retain(|saved| !removed.contains(saved));
        }
        let longest = kept.windows(2).map(|pair| pair[1].index.get() - pair[0].index.get()).max();
        assert_eq!((kept.len(), kept[63].index.get()), (64, 2_000));
        assert!(longest <= Some(2 * 2_000 / 64), "{longest:?}");
    }
}
