//! Finds damage in a chapter, and repairs what needs no other host.

use std::path::Path;

use super::part::Part;
use super::reader::open_part;
use super::sidecar::Sidecar;
use super::{ChapterError, SEAL, directory_of, file_exists, install};
use crate::disk::{self, Disk};
use crate::event::Class;
use crate::ids::ChapterNumber;
use crate::seal::Seal;

/// A chapter that differs from what was written.
#[derive(Debug)]
pub struct ChapterDamage {
    /// The first problem found.
    pub why: ChapterError,
    /// The files to fetch from another host; all of them, if their checksums are lost.
    pub parts: Vec<Part>,
}

/// Compares the files of a sealed chapter with the checksums noted when they were written. It runs
/// at the disk's read speed. `None` if nothing is wrong.
pub fn find_damage<D: Disk>(
    disk: &D,
    data: &Path,
    seal: &Seal,
) -> Result<Option<ChapterDamage>, ChapterError> {
    let directory = directory_of(data, seal.chapter);
    let sidecar = match Sidecar::read(disk, &directory, seal.chapter) {
        Err(why) if why.is_damage() => {
            return Ok(Some(ChapterDamage {
                why,
                parts: Part::ALL.to_vec(),
            }));
        }
        read => read?,
    };
    let mut found: Option<ChapterDamage> = None;
    for part in Part::ALL {
        match open_part(disk, &directory, seal, part, &sidecar) {
            Ok(_) => {}
            Err(why) if why.is_damage() => {
                found
                    .get_or_insert_with(|| ChapterDamage {
                        why,
                        parts: Vec::new(),
                    })
                    .parts
                    .push(part);
            }
            Err(error) => return Err(error),
        }
    }
    Ok(found)
}

/// Rewrites the checksums of a chapter's files if only the checksums were lost: every file is
/// present and matches the seal. Returns whether it has rewritten them.
pub fn rebuild_sidecar<D: Disk>(
    disk: &D,
    data: &Path,
    seal: &Seal,
    previous_seal: Option<&Seal>,
) -> Result<bool, ChapterError> {
    let directory = directory_of(data, seal.chapter);
    for part in Part::ALL {
        // A missing file would be recorded as erased in the new sidecar.
        if !file_exists(disk, &directory.join(part.file_name()))? {
            return Ok(false);
        }
    }
    match install(disk, data, seal, previous_seal) {
        Ok(()) => Ok(true),
        Err(error) if error.is_damage() => Ok(false),
        Err(error) => Err(error),
    }
}

/// Removes a chapter's seal, so that it is sealed again from the log, which must still hold all of
/// it.
pub fn unseal<D: Disk>(disk: &D, data: &Path, chapter: ChapterNumber) -> Result<(), ChapterError> {
    let directory = directory_of(data, chapter);
    disk::remove_if_there(disk, &directory.join(SEAL))?;
    match disk.sync_dir(&directory) {
        Err(error) if !error.is_missing() => Err(error.into()),
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Whether this host's sidecar marks a chapter's attack data as erased; `false` if the sidecar is
/// unreadable.
pub fn is_noted_erased<D: Disk>(disk: &D, data: &Path, chapter: ChapterNumber) -> bool {
    let stored = Sidecar::read(disk, &directory_of(data, chapter), chapter);
    stored.is_ok_and(|sidecar| sidecar.is_erased(Part::Class(Class::Attack)))
}

/// Whether another host has erased a part of its chapter, according to its file
/// [`FILES`](super::FILES).
pub fn is_erased_in_sidecar(sidecar_bytes: &[u8], part: Part) -> bool {
    Sidecar::from_peer_bytes(sidecar_bytes)
        .is_some_and(|sidecar| part.is_erasable() && sidecar.is_erased(part))
}
