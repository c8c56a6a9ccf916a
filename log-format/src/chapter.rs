//! Chapters: stretches of the committed log, identical on every host, in one compressed file for
//! each retention class.
//!
//! ```text
//! chapters/<number, 8 hex digits>/entries.zst   every entry without payloads, kept for ever
//!                                 audit.zst     payloads of class Audit
//!                                 control.zst   payloads of class Control
//!                                 attack.zst    attacks and all that expires, with their salts; erased by removing it
//!                                 files         lengths and checksums of these, and which are erased; this host's own
//!                                 seal          hashes and counts, chained to the seal before; the same on every host
//! ```
//!
//! A chapter exists once its seal does. Every file is written under a temporary name, synced and
//! renamed, the seal last, and then the directory is synced. A crash leaves a whole chapter, or
//! files that the next attempt removes.
//!
//! A *seal* holds the hashes and counts of a chapter. The *sidecar* is the file `files`. To *prune*
//! is to erase single expiring events from a file that otherwise stays.

mod build;
mod damage;
mod erase;
mod error;
mod install;
mod part;
mod prune;
mod reader;
mod sidecar;
mod split;
pub(crate) mod stream;
mod verify;

use std::path::{Path, PathBuf};

pub use build::{ChapterPlan, build};
pub use damage::{
    ChapterDamage, find_damage, is_erased_in_sidecar, is_noted_erased, rebuild_sidecar, unseal,
};
pub use erase::erase;
pub use error::ChapterError;
pub use install::{begin_staging, has_only_seal, install, store_seal_only, unstage};
pub use part::Part;
pub use prune::prune;
pub use reader::ChapterReader;
pub use split::{EventPart, Split, SplitError};
pub use stream::MAX_FRAME;
pub use verify::{VerifiedChapter, verify};

use crate::disk::{self, Access, Disk, DiskError, DiskFile};
use crate::ids::ChapterNumber;
use crate::seal::{MAX_SEAL, Seal, SealError};

const CHAPTERS: &str = "chapters";
/// The name of the file that holds the seal.
pub const SEAL: &str = "seal";
/// The file that lists the checksums of the others, and which of them this host has erased.
pub const FILES: &str = "files";
/// Suffix of a file that is being written.
const NEW: &str = "new";

/// The directory of a host's chapters.
pub fn directory(data: &Path) -> PathBuf {
    data.join(CHAPTERS)
}

/// The directory of one chapter.
pub fn directory_of(data: &Path, chapter: ChapterNumber) -> PathBuf {
    directory(data).join(format!("{:08x}", chapter.get()))
}

/// The names of a chapter's files: all that a peer may request.
pub fn file_names() -> impl Iterator<Item = &'static str> {
    Part::ALL
        .into_iter()
        .map(Part::file_name)
        .chain([SEAL, FILES])
}

/// The seal of a chapter; `None` if the chapter is not on this host.
pub fn read_seal<D: Disk>(
    disk: &D,
    data: &Path,
    chapter: ChapterNumber,
) -> Result<Option<Seal>, ChapterError> {
    let path = directory_of(data, chapter).join(SEAL);
    let bytes = match read_small_file(disk, &path, MAX_SEAL) {
        Ok(Some(bytes)) => bytes,
        Ok(None) => {
            return Err(ChapterError::Damaged {
                chapter,
                file: SEAL,
                what: "it is too long".to_owned(),
            });
        }
        Err(error) if error.is_missing() => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    match Seal::decode(&bytes) {
        Ok(seal) if seal.chapter == chapter => Ok(Some(seal)),
        Ok(seal) => {
            let what = format!("it is that of chapter {}", seal.chapter);
            Err(ChapterError::Damaged {
                chapter,
                file: SEAL,
                what,
            })
        }
        Err(SealError::Damaged(what)) => Err(ChapterError::Damaged {
            chapter,
            file: SEAL,
            what: what.to_owned(),
        }),
        Err(SealError::Format(format)) => Err(ChapterError::Newer {
            chapter,
            file: SEAL,
            format,
        }),
    }
}

/// The seals of all chapters, from the first on. Each is checked to follow the one before.
pub fn read_seals<D: Disk>(disk: &D, data: &Path) -> Result<Vec<Seal>, ChapterError> {
    let mut seals: Vec<Seal> = Vec::new();
    while let Some(seal) = next_seal(disk, data, seals.last())? {
        seals.push(seal);
    }
    Ok(seals)
}

/// Reads the next seal, if it is on this host, and checks that it chains to the previous one.
pub fn next_seal<D: Disk>(
    disk: &D,
    data: &Path,
    previous: Option<&Seal>,
) -> Result<Option<Seal>, ChapterError> {
    let chapter = ChapterNumber::new(
        previous
            .map_or(0, |seal| seal.chapter.get())
            .saturating_add(1),
    );
    match read_seal(disk, data, chapter)? {
        Some(seal) if seal.follows(previous) => Ok(Some(seal)),
        Some(_) => Err(ChapterError::Chain { chapter }),
        None => Ok(None),
    }
}

/// Reads a whole file of at most `limit` bytes; `None` if it is larger.
fn read_small_file<D: Disk>(
    disk: &D,
    path: &Path,
    limit: usize,
) -> Result<Option<Vec<u8>>, DiskError> {
    let file = disk.open(path, Access::Read)?;
    let length = usize::try_from(file.length()?).unwrap_or(usize::MAX);
    if limit < length {
        return Ok(None);
    }
    let mut bytes = vec![0; length];
    file.read_at(0, &mut bytes)?;
    Ok(Some(bytes))
}

/// Replaces a small file atomically.
fn replace_atomically<D: Disk>(
    disk: &D,
    directory: &Path,
    name: &str,
    bytes: &[u8],
) -> Result<(), DiskError> {
    let new = temporary_path(directory, name);
    disk::remove_if_there(disk, &new)?;
    let file = disk.create(&new)?;
    file.write_at(0, bytes)?;
    file.sync_data()?;
    disk.rename(&new, &directory.join(name))?;
    disk.sync_dir(directory)
}

fn temporary_path(directory: &Path, name: &str) -> PathBuf {
    directory.join(format!("{name}.{NEW}"))
}

fn file_exists<D: Disk>(disk: &D, path: &Path) -> Result<bool, DiskError> {
    match disk.open(path, Access::Read) {
        Ok(_) => Ok(true),
        Err(error) if error.is_missing() => Ok(false),
        Err(error) => Err(error),
    }
}

/// Creates a chapter's directory, durably.
fn make_directory<D: Disk>(
    disk: &D,
    data: &Path,
    chapter: ChapterNumber,
) -> Result<PathBuf, DiskError> {
    let directory = directory_of(data, chapter);
    disk.create_dir(&directory)?;
    disk.sync_dir(&self::directory(data))?;
    disk.sync_dir(data)?;
    Ok(directory)
}
