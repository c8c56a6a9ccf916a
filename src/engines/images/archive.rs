//! Stores a server as one `.tar.zst` file, which plain `tar` can unpack. The format is described in
//! docs/internals/transfers.md.
//!
//! The code for images handles the files, so an archive gets all the checks of an image.

mod read;
mod write;

use log_format::event::Problem;

pub(crate) use self::read::{Incoming, paths_in};
pub(crate) use self::write::write;
use crate::guest;
use crate::stores::{DISK, ISO, RAW_DISK};
use crate::volume::{CLOUD_INIT_RECORD, IDENTITY, INITRD, KERNEL, UEFI_VARIABLES, launch};

/// The files of a container's volume beside its root folder.
const CONTAINER_FILES: [&str; 2] = [launch::FILE, guest::RECORD_FILE];
/// The files of a virtual machine. It has one of the two disks, which come last.
const MACHINE_FILES: [&str; 8] = [
    IDENTITY,
    KERNEL,
    INITRD,
    CLOUD_INIT_RECORD,
    UEFI_VARIABLES,
    ISO,
    RAW_DISK,
    DISK,
];
const BUFFER_BYTES: usize = 256 << 10;

/// Rewords a problem from the code for images, so that it names `subject` instead of an image.
fn reworded(problem: Problem, subject: &str) -> Problem {
    Problem::new(problem.code, problem.detail.replace("the image", subject))
}
