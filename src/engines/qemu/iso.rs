//! The ISO of an installer. A machine keeps a copy in its volume until the ISO is ejected, so no
//! host needs the original image.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::FileExt;
use std::path::Path;

use engine_protocol::RunConfig;
use log_format::event::{Problem, ServerOption};
use serde_json::json;

use super::qmp::items;
use super::{Machine, image, jobs, raw_file_arguments};
use crate::context::CallContext;
use crate::problem::{IoContext, invalid};
use crate::records;
use crate::stores::{Capacity, ISO};

/// The id of the drive, and the name of the block node with its ISO.
const DRIVE: &str = "cdrom";
const NODE: &str = "iso";
/// Where the first volume descriptor has its signature, that of ISO 9660 or of UDF.
const SIGNATURE_OFFSET: u64 = 0x8001;
const SIGNATURES: [[u8; 5]; 2] = [*b"CD001", *b"BEA01"];

/// Copies a user's ISO into a draft, and returns its size.
pub(crate) fn import(file: File, draft: &Path, context: &CallContext) -> Result<u64, Problem> {
    let mut signature = [0; 5];
    let bytes = file.metadata().failed_to("read the ISO")?.len();
    if file
        .read_exact_at(&mut signature, SIGNATURE_OFFSET)
        .is_err()
        || !SIGNATURES.contains(&signature)
    {
        return Err(invalid(
            "the file is no ISO; give the image of a CD or a DVD, unpacked",
        ));
    }
    super::length::check_iso(&file)?;
    image::copy(file, &draft.join(ISO), context).map(|()| bytes)
}

/// Writes an ISO from another pool into a draft, without using the pool's reserved space.
pub(crate) fn receive(mut input: impl Read, draft: &Path) -> Result<(), Problem> {
    let pool = Capacity::of(draft)?;
    let what = "receive the ISO";
    let mut file = File::create_new(draft.join(ISO)).failed_to(what)?;
    pool.check_fits(
        "the ISO",
        io::copy(&mut (&mut input).take(pool.spare_bytes()), &mut file).failed_to(what)?,
    )
}

pub(super) fn is_inserted(definition: &RunConfig) -> bool {
    ServerOption::iso(&definition.options).is_some()
}

/// QEMU's arguments for the CD drive. The drive is second in the boot order, so the installer
/// starts only while the disk is not bootable.
pub(super) fn arguments(volume: &Path, definition: &RunConfig) -> Result<Vec<String>, Problem> {
    if !is_inserted(definition) {
        return remove_if_ejected(volume, definition).map(|()| Vec::new());
    }
    let mut device = format!("ide-cd,id={DRIVE},bus=ide.0,bootindex=2");
    let mut arguments = Vec::new();
    // A machine that arrives by a live move has the drive of its start, which may be empty by now.
    if records::open_regular_file(&volume.join(ISO)).is_ok() {
        arguments.extend(raw_file_arguments(NODE, &volume.join(ISO), true)?);
        device += &format!(",drive={NODE}");
    }
    arguments.extend(["-device", &device, "-boot", "menu=on"].map(str::to_owned));
    Ok(arguments)
}

pub(crate) fn remove_if_ejected(volume: &Path, definition: &RunConfig) -> Result<(), Problem> {
    if is_inserted(definition) {
        Ok(())
    } else {
        records::remove(&volume.join(ISO)).failed_to("remove the ISO")
    }
}

/// Whether QEMU has the ISO open, in the drive or after the guest has ejected it.
pub(super) fn is_open(machine: &Machine) -> bool {
    machine
        .connect()
        .and_then(|mut qmp| jobs::find_node(&mut qmp, NODE))
        .is_ok_and(|node| node.is_some())
}

/// Ejects the ISO, even if the guest has locked the drive.
pub(super) fn eject(machine: &Machine) -> Result<(), Problem> {
    let mut qmp = machine.connect()?;
    let drives = qmp.execute("query-block", json!({}))?;
    if items(&drives).any(|drive| drive.pointer("/inserted/node-name") == Some(&json!(NODE))) {
        qmp.execute("eject", json!({"id": DRIVE, "force": true}))?;
    }
    qmp.execute("blockdev-del", json!({"node-name": NODE}))
        .map(drop)
}
