//! Erases a chapter's attack data by deleting the file of that class. The seal stays.

use std::path::Path;

use super::part::Part;
use super::sidecar::Sidecar;
use super::{ChapterError, directory_of, file_exists};
use crate::disk::Disk;
use crate::event::Class;
use crate::ids::ChapterNumber;
use crate::reserve;

/// Erases the attack data of all chapters up to and including `upto`, and returns how many were
/// affected. Repeating it is harmless.
///
/// The erasure is recorded in the sidecar first. From then on the chapter returns its events as
/// erased, even if a crash leaves the file until the next attempt, which must be made at start-up.
///
/// A chapter whose sidecar is damaged is skipped and reported as the error at the end; later
/// chapters are still erased.
pub fn erase<D: Disk>(disk: &D, data: &Path, upto: ChapterNumber) -> Result<u64, ChapterError> {
    let mut erased = 0;
    let mut damage = None;
    for number in 1..=upto.get() {
        match erase_one(disk, data, ChapterNumber::new(number)) {
            Ok(Erasure::NotSealed) => break,
            Ok(Erasure::Before) => {}
            Ok(Erasure::Now) => erased += 1,
            Err(error) if error.is_damage() => drop(damage.get_or_insert(error)),
            Err(error) => return Err(error),
        }
    }
    damage.map_or(Ok(erased), Err)
}

/// The result for one chapter.
enum Erasure {
    /// The chapter is not sealed here yet; it is erased when it is sealed or fetched.
    NotSealed,
    /// The chapter was erased earlier, or has no files here yet.
    Before,
    /// The chapter was erased by this call.
    Now,
}

fn erase_one<D: Disk>(
    disk: &D,
    data: &Path,
    chapter: ChapterNumber,
) -> Result<Erasure, ChapterError> {
    let part = Part::Class(Class::Attack);
    let directory = directory_of(data, chapter);
    let path = directory.join(part.file_name());
    let mut sidecar = match Sidecar::read(disk, &directory, chapter) {
        Err(ChapterError::Missing { .. }) if super::read_seal(disk, data, chapter)?.is_none() => {
            return Ok(Erasure::NotSealed);
        }
        // The chapter is erased once its files are here.
        Err(ChapterError::Missing { .. }) => return Ok(Erasure::Before),
        read => read?,
    };
    let file_exists = file_exists(disk, &path)?;
    if sidecar.is_erased(part) && !file_exists {
        return Ok(Erasure::Before);
    }
    sidecar.erase(part);
    match sidecar.write(disk, &directory) {
        // On a full disk, release the reserve file to write the sidecar, which is small compared
        // with the space that the erasure frees.
        Err(error) if error.is_full() && reserve::spend(disk, data)? => {
            sidecar.write(disk, &directory)?
        }
        written => written?,
    }
    #[cfg(bug = "erased_file_kept")]
    let file_exists = file_exists && !crate::planted::is_on("erased_file_kept");
    if file_exists {
        disk.remove(&path)?;
        disk.sync_dir(&directory)?;
    }
    Ok(Erasure::Now)
}
