//! Damages durable data in any of a host's folders, while its process runs or is down.

use std::path::{Path, PathBuf};

use log_format::chapter;
use log_format::disk::{Defect, MemoryDisk, SECTOR};

use crate::prng::Prng;

/// Alignment of writes to the log and the spool.
const BLOCK: usize = 4_096;
/// Maximum number of failed reads of an unreadable sector.
const MAX_FAILED_READS: u64 = 3;

/// Number of sectors that count as recently written.
const RECENT_SECTORS: usize = 24;

/// The folder with the damage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Folder {
    Log,
    Chapters,
    States,
    Spool,
}

/// The kind of damage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Flip,
    Lose,
    Unreadable,
}

/// A damaged sector.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Spoil {
    pub(crate) folder: Folder,
    pub(crate) kind: Kind,
    /// Selects the position of the damage.
    place: u64,
}

/// A file and its bytes.
type Found = (PathBuf, Vec<u8>);

impl Spoil {
    /// Draws damage that changes bytes.
    pub(crate) fn draw_corruption(prng: &mut Prng) -> Self {
        let kind = if prng.chance_per_mille(600) {
            Kind::Flip
        } else {
            Kind::Lose
        };
        Self::draw_with_kind(kind, prng)
    }

    /// Draws damage that makes bytes unreadable for some time.
    pub(crate) fn draw_unreadable(prng: &mut Prng) -> Self {
        Self::draw_with_kind(Kind::Unreadable, prng)
    }

    fn draw_with_kind(kind: Kind, prng: &mut Prng) -> Self {
        let folders = [Folder::Log, Folder::Chapters, Folder::States, Folder::Spool];
        let folder = prng.pick(&folders).copied().unwrap_or(Folder::Log);
        Self {
            folder,
            kind,
            place: prng.next(),
        }
    }

    /// Whether the host needs other hosts to repair it.
    pub(crate) fn needs_others(self) -> bool {
        match (self.folder, self.kind) {
            (Folder::Log | Folder::Chapters | Folder::States, Kind::Flip | Kind::Lose) => true,
            (Folder::Log | Folder::Chapters | Folder::States, Kind::Unreadable)
            | (Folder::Spool, _) => false,
        }
    }

    /// Damages a sector below a data directory. Returns whether there was one.
    pub(crate) fn inject(self, disk: &MemoryDisk, data: &Path) -> bool {
        let mut prng = Prng::new(self.place);
        let files = completed_files(disk, &self.directory(data));
        // Recently written data is most likely to be read again.
        let recent = if prng.chance_per_mille(500) {
            files.last()
        } else {
            None
        };
        let Some((path, bytes)) = recent.or_else(|| prng.pick(&files)) else {
            return false;
        };
        let is_newest = files.last().is_some_and(|(newest, _)| newest == path);
        let end = match (self.kind, self.folder) {
            // Without one of its sectors, the last batch would equal an interrupted write.
            (Kind::Lose, Folder::Log | Folder::Spool) if is_newest => last_batch_offset(bytes),
            (Kind::Flip | Kind::Lose | Kind::Unreadable, _) => bytes.len(),
        };
        // The first block of a log file can be restored after a changed bit, but not after the loss
        // of a sector.
        let begin = if (self.kind, self.folder) == (Kind::Lose, Folder::Log) {
            BLOCK
        } else {
            0
        };
        let sectors = bytes.chunks(SECTOR).enumerate();
        let written = sectors.filter(|(sector, bytes)| {
            (begin..end).contains(&(sector * SECTOR)) && bytes.iter().any(|byte| *byte != 0)
        });
        let written: Vec<usize> = written.map(|(sector, _)| sector).collect();
        let tail = written.len().saturating_sub(RECENT_SECTORS);
        let recent = recent.and_then(|_| written.get(tail..)).unwrap_or(&written);
        let Some(sector) = prng.pick(recent) else {
            return false;
        };
        let length = bytes.len().saturating_sub(sector * SECTOR).min(SECTOR) as u64;
        disk.inject_defect(path, *sector, self.defect(length, &mut prng))
    }

    fn defect(self, length: u64, prng: &mut Prng) -> Defect {
        match self.kind {
            Kind::Flip => Defect::Flipped {
                bit: u16::try_from(prng.below(length * 8)).unwrap_or(0),
            },
            Kind::Lose => Defect::Lost,
            Kind::Unreadable => {
                let times = 1 + u32::try_from(prng.below(MAX_FAILED_READS)).unwrap_or(0);
                Defect::Unreadable { times }
            }
        }
    }

    fn directory(self, data: &Path) -> PathBuf {
        match self.folder {
            Folder::Log => data.join("wal"),
            Folder::Chapters => chapter::directory(data),
            Folder::States => log_format::state::directory(data),
            Folder::Spool => data.join("spool"),
        }
    }
}

/// All completed files below a directory, without spare files and the current one.
fn completed_files(disk: &MemoryDisk, directory: &Path) -> Vec<Found> {
    let mut found: Vec<Found> = Vec::new();
    disk.for_each_image(|path, bytes| {
        let extension = path
            .extension()
            .and_then(|extension| extension.to_str())
            .unwrap_or_default();
        let is_known =
            path.starts_with(directory) && ["wal", "zst", "state", "past", ""].contains(&extension);
        if is_known && found.last().is_none_or(|(last, _)| last != path) {
            found.push((path.to_owned(), bytes.to_vec()));
        }
    });
    found
}

/// The start of the last batch in a file.
fn last_batch_offset(bytes: &[u8]) -> usize {
    let mut blocks = bytes.chunks(BLOCK).enumerate();
    blocks
        .rfind(|(_, block)| block.starts_with(b"WBAT"))
        .map_or(0, |(index, _)| index * BLOCK)
}
