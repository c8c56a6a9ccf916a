//! Imports and validates the files of a virtual machine: its disk, kernel and initrd.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::FileExt;
use std::path::Path;

use engine_protocol::{Contents, format_bytes};
use log_format::event::{Problem, ServerOption};

use super::{bitmaps, boot, cloud_init, convert, identity, iso};
use crate::context::CallContext;
use crate::engine::VolumeSource;
use crate::problem::{IoContext, invalid, quoted};
use crate::stores::{Capacity, DISK, ISO, layers};
use crate::volume::{INITRD, KERNEL};
use crate::{program, records};

/// The size of the empty disk that is created for an image with only a kernel and an initrd.
const EMPTY_DISK_BYTES: u64 = 8 << 30;
/// Bytes between two reports of progress.
pub(super) const BYTES_BETWEEN_REPORTS: u64 = 4 << 20;
const MAGIC: u64 = u32::from_be_bytes(*b"QFI\xfb") as u64;
/// The bit for an external data file in the `incompatible_features` of a qcow2 version 3 header.
const EXTERNAL_DATA_FILE: u64 = 1 << 2;

pub(super) fn fill(
    draft: &Path,
    source: &VolumeSource<'_>,
    context: &CallContext,
) -> Result<(), Problem> {
    let setup = source.setup;
    for (count, what) in [
        (setup.environment.len(), "variables"),
        (setup.accounts.len(), "accounts"),
    ] {
        if count > 0 {
            return Err(invalid(format!(
                "a virtual machine cannot be given {what} from outside; leave them out"
            )));
        }
    }
    match source.contents {
        Contents::Point { .. } if setup.is_clone => identity::renew(draft)?,
        Contents::Point { of, .. } => identity::inherit(draft, setup.id_at_source.unwrap_or(*of))?,
        Contents::Template(_) | Contents::Image(_) | Contents::Added(_) => {
            identity::assign_hardware(draft)?
        }
    }
    match source.contents {
        Contents::Template(name) => {
            return Err(invalid(format!(
                "the template {} is no virtual machine; give an image",
                quoted(name)
            )));
        }
        Contents::Image(path) if ServerOption::iso(&setup.options).is_some() => {
            iso::import(source.reader.open_image(Path::new(path))?, draft, context)?;
            return prepare_installation(draft, source, context);
        }
        Contents::Image(path) => import(Path::new(path), draft, source, context)?,
        Contents::Added(_) => return prepare_installation(draft, source, context),
        Contents::Point { .. } => {}
    }
    let has_kernel = validate_and_has_kernel(draft)?;
    // A snapshot must be restorable whatever it contains, so skip the remaining checks.
    if matches!(source.contents, Contents::Point { .. }) {
        return Ok(());
    }
    let size = disk_bytes(&draft.join(DISK))?;
    if let Some(wanted_bytes) =
        ServerOption::disk_bytes(&setup.options).filter(|wanted_bytes| **wanted_bytes < size)
    {
        let wanted_bytes = format_bytes(*wanted_bytes);
        let size = format_bytes(size);
        return Err(invalid(format!(
            "the image's disk has {size}, and cannot shrink to {wanted_bytes}; leave the size out"
        )));
    }
    if !has_kernel && ServerOption::uefi(&setup.options).is_none() {
        boot::refuse_uefi_only(draft, context)?;
    }
    cloud_init::save_settings(draft, source, context)
}

/// Gives a draft that holds an ISO its empty disk.
fn prepare_installation(
    draft: &Path,
    source: &VolumeSource<'_>,
    context: &CallContext,
) -> Result<(), Problem> {
    records::open_regular_file(&draft.join(ISO)).failed_to("read the ISO")?;
    make_disk(&draft.join(DISK), empty_disk_bytes(source), context)?;
    // Add cloud-init's disk only on request, since an installer would offer it as a target.
    let setup = source.setup;
    let is_wanted =
        source.password.is_some() || !setup.ssh_keys.is_empty() || !setup.user_data.is_empty();
    if is_wanted {
        cloud_init::save_settings(draft, source, context)
    } else {
        Ok(())
    }
}

fn empty_disk_bytes(source: &VolumeSource<'_>) -> u64 {
    ServerOption::disk_bytes(&source.setup.options)
        .map_or(EMPTY_DISK_BYTES, |bytes| bytes / 512 * 512)
}

/// Grows the disk of a stopped machine to the size in its options. It never shrinks the disk.
pub(super) fn grow(volume: &Path, options: &[ServerOption]) -> Result<(), Problem> {
    let disk = volume.join(DISK);
    let wanted_bytes = ServerOption::disk_bytes(options).map_or(0, |bytes| bytes / 512 * 512);
    if disk_bytes(&disk)? < wanted_bytes {
        bitmaps::remove_invalid(&disk)?;
        let mut resize = program::command("qemu-img");
        program::run(
            resize
                .args(["resize", "-q", "-f", "qcow2"])
                .arg(disk)
                .arg(wanted_bytes.to_string()),
            &CallContext::default(),
        )?;
    }
    Ok(())
}

fn import(
    path: &Path,
    draft: &Path,
    source: &VolumeSource<'_>,
    context: &CallContext,
) -> Result<(), Problem> {
    let is_absent = |path: &Path, kind| {
        source
            .reader
            .open(path)
            .is_err_and(|error| error.kind() == kind)
    };
    if is_absent(&path.join(KERNEL), io::ErrorKind::NotADirectory) {
        return convert::import_disk(&source.reader.open_image(path)?, draft, context);
    }
    for name in [KERNEL, INITRD] {
        copy(
            source.reader.open_image(&path.join(name))?,
            &draft.join(name),
            context,
        )?;
    }
    if is_absent(&path.join(DISK), io::ErrorKind::NotFound) {
        return make_disk(&draft.join(DISK), empty_disk_bytes(source), context);
    }
    convert::import_disk(&source.reader.open_image(&path.join(DISK))?, draft, context)
}

pub(crate) fn make_disk(path: &Path, bytes: u64, context: &CallContext) -> Result<(), Problem> {
    let mut command = program::command("qemu-img");
    program::run(
        command
            .args(["create", "-q", "-f", "qcow2"])
            .arg(path)
            .arg(bytes.to_string()),
        context,
    )
    .map(drop)
}

pub(super) fn copy(source: File, target: &Path, context: &CallContext) -> Result<(), Problem> {
    let action = "copy the machine's files";
    let total = source.metadata().failed_to(action)?.len();
    Capacity::of(target.parent().unwrap_or(target))?.check_fits("the machine's file", total)?;
    let mut target = File::create_new(target).failed_to(action)?;
    let mut copied_bytes = 0;
    while copied_bytes < total {
        context.check_cancelled()?;
        match io::copy(
            &mut (&source).take(BYTES_BETWEEN_REPORTS.min(total - copied_bytes)),
            &mut target,
        )
        .failed_to(action)?
        {
            0 => break,
            bytes => copied_bytes += bytes,
        }
        context.report_progress(copied_bytes, Some(total));
    }
    Ok(())
}

/// Refuses a volume that would make QEMU open other files of the host. Returns whether it has a
/// kernel.
pub(super) fn validate_and_has_kernel(volume: &Path) -> Result<bool, Problem> {
    disk_bytes(&volume.join(DISK))?;
    check_kernel(volume)
}

/// Refuses the folder of a snapshot from which no machine could start.
pub(super) fn check_snapshot(folder: &Path) -> Result<(), Problem> {
    layers::Disk::open(folder).failed_to("read the machine's disk")?;
    check_kernel(folder).map(drop)
}

/// Returns whether a folder has a kernel. Fails unless kernel and initrd are both regular files.
fn check_kernel(volume: &Path) -> Result<bool, Problem> {
    let has_kernel = fs::symlink_metadata(volume.join(KERNEL)).is_ok();
    if !has_kernel {
        return Ok(false);
    }
    for name in [KERNEL, INITRD] {
        records::open_regular_file(&volume.join(name))
            .failed_to(format_args!("read the volume's {name}"))
            .map_err(invalid)?;
    }
    Ok(true)
}

/// Whether a qcow2 disk has the version 3, which can store dirty bitmaps.
pub(super) fn stores_bitmaps(path: &Path) -> Result<bool, Problem> {
    let mut version = [0; 4];
    let read =
        records::open_regular_file(path).and_then(|file| file.read_exact_at(&mut version, 4));
    read.failed_to("read the machine's disk")
        .map(|()| u32::from_be_bytes(version) >= 3)
}

/// The virtual size of a qcow2 disk. Refuses a disk with a backing file or an external data file.
pub(super) fn disk_bytes(path: &Path) -> Result<u64, Problem> {
    let file = records::open_regular_file(path)
        .failed_to("read the machine's disk")
        .map_err(invalid)?;
    let field = |offset| {
        let mut bytes = [0; 8];
        file.read_exact_at(&mut bytes, offset)
            .map_or(0, |()| u64::from_be_bytes(bytes))
    };
    // The qcow2 header has the magic and the version at 0, the offset of the backing file's name at
    // 8, the virtual size at 24, and the incompatible features at 72.
    let magic = field(0) >> 32;
    let version = field(0) & 0xffff_ffff;
    let flaw = if magic != MAGIC {
        "is not in the format qcow2"
    } else if field(8) != 0 {
        "has a backing file"
    } else if version >= 3 && field(72) & EXTERNAL_DATA_FILE != 0 {
        "has an external data file"
    } else {
        return Ok(field(24));
    };
    Err(invalid(format!(
        "the disk {flaw}; make a plain one with `qemu-img convert -O qcow2 OLD NEW`"
    )))
}
