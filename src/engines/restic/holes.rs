//! Refuses a backup that would read far more than its volume holds. restic reads every hole of a
//! sparse file, and reads a hard-linked file once for each link.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use engine_protocol::format_bytes;
use log_format::event::Problem;

use crate::context::CallContext;
use crate::problem::{invalid, quoted};
use crate::volume::ROOTFS;

/// A backup may read this many times the data of its volume, and [`SPARE_BYTES`] more.
const MAX_READ_FACTOR: u64 = 8;
/// The extra bytes that a backup may always read. restic reads this much in about a minute.
const SPARE_BYTES: u64 = 8 << 30;

/// Checks the files of a container. `disk_bytes` is the size of its disk, if it has one.
pub(super) fn check_read_size(
    volume: &Path,
    disk_bytes: Option<u64>,
    context: &CallContext,
) -> Result<(), Problem> {
    let root = volume.join(ROOTFS);
    let mut folders = vec![root.clone()];
    let mut apparent_size = 0_u64;
    let mut stored_size = 0_u64;
    let mut largest = (0, PathBuf::new());
    while let Some(folder) = folders.pop() {
        context.check_cancelled()?;
        // Errors are ignored here, since restic reports what cannot be read.
        for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
            match entry.metadata() {
                Ok(metadata) if metadata.is_dir() => folders.push(entry.path()),
                Ok(metadata) if metadata.is_file() => {
                    let allocated = metadata.blocks().saturating_mul(512) / metadata.nlink().max(1);
                    apparent_size = apparent_size.saturating_add(metadata.len());
                    stored_size = stored_size.saturating_add(allocated);
                    if largest.0 < metadata.len() {
                        largest = (metadata.len(), entry.path());
                    }
                }
                Ok(_) | Err(_) => {}
            }
        }
    }
    // The sum can exceed the disk, since files that share blocks each report all of them.
    let stored_size = stored_size.min(disk_bytes.unwrap_or(u64::MAX));
    if apparent_size
        <= stored_size
            .saturating_mul(MAX_READ_FACTOR)
            .saturating_add(SPARE_BYTES)
    {
        return Ok(());
    }
    let name = quoted(
        Path::new("/")
            .join(largest.1.strip_prefix(&root).unwrap_or(&largest.1))
            .display(),
    );
    let [apparent_size, stored_size, size] =
        [apparent_size, stored_size, largest.0].map(format_bytes);
    Err(invalid(format!(
        "restic would read {apparent_size} from a volume of {stored_size}; remove or shorten the sparse file {name}, which has {size}"
    )))
}
