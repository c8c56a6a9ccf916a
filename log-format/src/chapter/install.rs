//! Installs a chapter, or one damaged file of it, that was fetched from another host. Nothing is
//! used before it has been compared with the seal.
//!
//! ```text
//!  begin_staging ──> write … write ──> install: compare ──> sync, rename, note, seal
//! ```

use std::path::Path;

use super::part::Part;
use super::reader::ChapterReader;
use super::sidecar::Sidecar;
use super::stream::{FrameReader, compute_file_sum};
use super::{
    ChapterError, FILES, SEAL, directory_of, file_exists, make_directory, replace_atomically,
    temporary_path, verify,
};
use crate::disk::{self, Access, Disk, DiskFile};
use crate::ids::ChapterNumber;
use crate::seal::Seal;

/// Creates an empty file for a download and discards an earlier attempt. The caller writes into it.
pub fn begin_staging<D: Disk>(
    disk: &D,
    data: &Path,
    chapter: ChapterNumber,
    part: Part,
) -> Result<D::File, ChapterError> {
    let directory = make_directory(disk, data, chapter)?;
    let path = temporary_path(&directory, part.file_name());
    disk::remove_if_there(disk, &path)?;
    Ok(disk.create(&path)?)
}

/// Deletes a file's download.
pub fn unstage<D: Disk>(
    disk: &D,
    data: &Path,
    chapter: ChapterNumber,
    part: Part,
) -> Result<(), ChapterError> {
    disk::remove_if_there(
        disk,
        &temporary_path(&directory_of(data, chapter), part.file_name()),
    )?;
    Ok(())
}

/// Stores a chapter's seal alone. Its files are fetched later, since a saved state covers it.
pub fn store_seal_only<D: Disk>(disk: &D, data: &Path, seal: &Seal) -> Result<(), ChapterError> {
    let directory = make_directory(disk, data, seal.chapter)?;
    // Files that an interrupted attempt at sealing has left are no part of the chapter.
    for name in super::file_names().filter(|name| *name != SEAL) {
        disk::remove_if_there(disk, &directory.join(name))?;
    }
    Ok(replace_atomically(disk, &directory, SEAL, &seal.encode())?)
}

/// Whether a chapter has only its seal, and no files yet.
pub fn has_only_seal<D: Disk>(
    disk: &D,
    data: &Path,
    chapter: ChapterNumber,
) -> Result<bool, ChapterError> {
    let directory = directory_of(data, chapter);
    Ok(!file_exists(disk, &directory.join(FILES))? && file_exists(disk, &directory.join(SEAL))?)
}

/// Builds the chapter of a seal from downloaded files, and from local ones where nothing was
/// downloaded. Erasable files may be missing; the chapter then returns their events as erased.
/// `before` is the previous seal.
///
/// The caller knows the seal from the log or from the chain of seals, so the files need no trust.
/// On an error the chapter stays as it was, and the next attempt replaces the downloads.
pub fn install<D: Disk>(
    disk: &D,
    data: &Path,
    seal: &Seal,
    before: Option<&Seal>,
) -> Result<(), ChapterError> {
    if !seal.follows(before) {
        return Err(ChapterError::Chain {
            chapter: seal.chapter,
        });
    }
    let directory = make_directory(disk, data, seal.chapter)?;
    let old_sidecar = Sidecar::read(disk, &directory, seal.chapter).unwrap_or_default();
    let mut sidecar = Sidecar::default();
    let mut staged = Vec::new();
    let mut files: [Option<FrameReader<D::File>>; 4] = [const { None }; 4];
    for ((part, summary), slot) in Part::ALL.into_iter().zip(seal.parts).zip(&mut files) {
        let is_erased = part.is_erasable() && old_sidecar.is_erased(part);
        if is_erased {
            // The other host still had data that is erased here.
            disk::remove_if_there(disk, &temporary_path(&directory, part.file_name()))?;
        }
        let found = find_staged_or_local(disk, &directory, part)?;
        let usable = if is_erased { None } else { found };
        match usable {
            Some((file, source)) => {
                sidecar.set(part, compute_file_sum(&file)?);
                if source == FileSource::Staged {
                    staged.push(part);
                }
                *slot = Some(FrameReader::new(file, seal.chapter, part, summary)?);
            }
            None if part.is_erasable() => sidecar.erase(part),
            None => {
                return Err(ChapterError::Missing {
                    chapter: seal.chapter,
                    file: part.file_name(),
                });
            }
        }
    }
    verify::verify_reader(&mut ChapterReader::<D>::from_files(seal, files)?)?;
    for part in staged {
        let name = part.file_name();
        let new = temporary_path(&directory, name);
        #[cfg(bug = "fetched_not_synced")]
        if crate::planted::is_on("fetched_not_synced") {
            disk.rename(&new, &directory.join(name))?;
            continue;
        }
        disk.open(&new, Access::ReadWrite)?.sync_data()?;
        disk.rename(&new, &directory.join(name))?;
    }
    disk.sync_dir(&directory)?;
    sidecar.write(disk, &directory)?;
    Ok(replace_atomically(disk, &directory, SEAL, &seal.encode())?)
}

/// Where a file comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FileSource {
    Staged,
    Here,
}

/// Finds the downloaded file, or else the local one.
fn find_staged_or_local<D: Disk>(
    disk: &D,
    directory: &Path,
    part: Part,
) -> Result<Option<(D::File, FileSource)>, ChapterError> {
    let name = part.file_name();
    for (path, source) in [
        (temporary_path(directory, name), FileSource::Staged),
        (directory.join(name), FileSource::Here),
    ] {
        if file_exists(disk, &path)? {
            return Ok(Some((disk.open(&path, Access::Read)?, source)));
        }
    }
    Ok(None)
}
