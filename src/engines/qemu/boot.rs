//! Detects a disk that only UEFI can boot. With a BIOS, its machine would run but never boot.

use std::fs;
use std::path::Path;

use engine_protocol::FailureSentence;
use log_format::event::Problem;

use crate::context::CallContext;
use crate::problem::{IoContext, invalid};
use crate::stores::DISK;
use crate::{program, records};

/// How many bytes are read from the start of a disk to get its partition table.
const START_BYTES: usize = 64 << 10;
/// The byte ranges of the boot code and of the four partition entries in the MBR.
const MBR_BOOT_CODE: std::ops::Range<usize> = 0..440;
const MBR_PARTITION_TABLE: std::ops::Range<usize> = 446..510;
const ACTIVE_PARTITION_FLAG: u8 = 0x80;
/// The type of an EFI system partition in an MBR, and in a GPT.
const MBR_EFI: u8 = 0xef;
const GPT_EFI: &[u8] = b"\x28\x73\x2a\xc1\x1f\xf8\xd2\x11\xba\x4b\x00\xa0\xc9\x3e\xc9\x3b";
/// Byte patterns of the boot code that parted and Windows write to any disk. That code boots only
/// if a partition is marked active.
const CHAIN_LOADERS: [&[u8]; 2] = [
    b"\xfa\xb8\x00\x10\x8e\xd0\xbc\x00\xb0",
    b"Invalid partition table",
];

/// Refuses a disk that boots only with UEFI. The caller has checked that the disk refers to no
/// other file.
pub(super) fn refuse_uefi_only(draft: &Path, context: &CallContext) -> Result<(), Problem> {
    let action = "read the disk's partitions";
    let file = "start";
    let mut dd = program::command("qemu-img");
    dd.current_dir(draft)
        .args(["dd", "-f", "qcow2", "-O", "raw", "count=1"]);
    program::run(
        dd.args([
            format!("bs={START_BYTES}"),
            format!("if={DISK}"),
            format!("of={file}"),
        ]),
        context,
    )?;
    let start = fs::read(draft.join(file)).failed_to(action)?;
    records::remove(&draft.join(file)).failed_to(action)?;
    if has_efi_partition(&start) && !may_boot_from_bios(&start) {
        return Err(invalid(FailureSentence::NeedsUefi.text()));
    }
    Ok(())
}

fn mbr_partitions(start: &[u8]) -> &[[u8; 16]] {
    start
        .get(MBR_PARTITION_TABLE)
        .unwrap_or_default()
        .as_chunks()
        .0
}

fn has_efi_partition(start: &[u8]) -> bool {
    // The header is in the second sector. Entries begin with their type, at multiples of 128 bytes.
    let has_gpt = [512, 4_096]
        .into_iter()
        .any(|sector| start.get(sector..sector + 8) == Some(b"EFI PART"));
    (has_gpt && start.chunks(128).any(|entry| entry.starts_with(GPT_EFI)))
        || mbr_partitions(start)
            .iter()
            .any(|partition| partition[4] == MBR_EFI)
}

/// Whether the MBR could boot under a BIOS. Unknown boot code is assumed to work.
fn may_boot_from_bios(start: &[u8]) -> bool {
    let code = start.get(MBR_BOOT_CODE).unwrap_or_default();
    if CHAIN_LOADERS
        .iter()
        .any(|pattern| code.windows(pattern.len()).any(|chunk| chunk == *pattern))
    {
        return mbr_partitions(start)
            .iter()
            .any(|partition| partition[0] == ACTIVE_PARTITION_FLAG);
    }
    code.iter().any(|byte| *byte != 0)
}
