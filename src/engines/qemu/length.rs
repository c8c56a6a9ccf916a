//! Detects a truncated raw disk or ISO, by comparing its length with the size in its own tables.

use std::fs::File;
use std::os::unix::fs::FileExt;

use log_format::event::Problem;

use crate::problem::{IoContext, invalid};

const SECTOR_BYTES: u64 = 512;
/// The offsets of the four entries of an MBR.
const MBR_ENTRIES: [u64; 4] = [446, 462, 478, 494];
/// The type of a protective MBR entry, which covers a GPT disk and need not match its size.
const MBR_PROTECTIVE: u64 = 0xee;
const MAX_GPT_ENTRIES: u64 = 256;
const EXT4_SUPERBLOCK: u64 = 1_024;
const ISO_DESCRIPTOR: u64 = 0x8000;

pub(super) fn check_raw(file: &File) -> Result<(), Problem> {
    check_not_truncated(
        file,
        "disk",
        end_by_gpt(file)
            .or_else(|| end_by_mbr(file))
            .or_else(|| end_by_ext4(file)),
    )
}

pub(super) fn check_iso(file: &File) -> Result<(), Problem> {
    // A primary volume descriptor has the number of blocks at 80, and their size at 128.
    let is_primary = read_number(file, ISO_DESCRIPTOR, 1) == Some(1);
    let volume_bytes = || {
        Some(
            read_number(file, ISO_DESCRIPTOR + 80, 4)?
                * read_number(file, ISO_DESCRIPTOR + 128, 2)?,
        )
    };
    check_not_truncated(file, "ISO", if is_primary { volume_bytes() } else { None })
}

/// Refuses a file that ends before `end`.
pub(super) fn check_not_truncated(
    file: &File,
    what: &str,
    end: Option<u64>,
) -> Result<(), Problem> {
    let length = file
        .metadata()
        .failed_to(format_args!("measure the {what}"))?
        .len();
    end.filter(|end| length < *end).map_or(Ok(()), |end| {
        Err(invalid(format!("the {what} is cut short: it has {length} bytes, and its tables need {end}; copy or download it again")))
    })
}

/// A little-endian number of up to eight bytes.
fn read_number(file: &File, offset: u64, width: usize) -> Option<u64> {
    let mut bytes = [0; 8];
    file.read_exact_at(bytes.get_mut(..width)?, offset)
        .ok()
        .map(|()| u64::from_le_bytes(bytes))
}

/// The end of the disk according to its GPT. The backup copy of the table does not count, since
/// people cut it off when they shrink an image.
fn end_by_gpt(file: &File) -> Option<u64> {
    let sector = [SECTOR_BYTES, 4_096].into_iter().find(|sector_bytes| {
        read_number(file, *sector_bytes, 8) == Some(u64::from_le_bytes(*b"EFI PART"))
    })?;
    // The header has the table's first sector at 72, the number of entries at 80, and their size at
    // 84. An entry has its last sector at 40.
    let table_offset = read_number(file, sector + 72, 4)? * sector;
    let entry_bytes = read_number(file, sector + 84, 4)?;
    let entries = (0..read_number(file, sector + 80, 4)?.min(MAX_GPT_ENTRIES))
        .map(|index| table_offset + index * entry_bytes);
    let last_sectors = entries
        .filter(|entry| read_number(file, *entry, 8) != Some(0))
        .filter_map(|entry| read_number(file, entry + 40, 8));
    last_sectors
        .max()
        .map(|last| last.saturating_add(1).saturating_mul(sector))
}

fn end_by_mbr(file: &File) -> Option<u64> {
    // A boot sector without partitions has code in their place.
    let is_table = read_number(file, 510, 2) == Some(0xaa55)
        && MBR_ENTRIES
            .iter()
            .all(|entry| matches!(read_number(file, *entry, 1), Some(0 | 0x80)));
    let used_entries = MBR_ENTRIES.iter().filter(|entry| {
        is_table && !matches!(read_number(file, *entry + 4, 1), Some(0 | MBR_PROTECTIVE))
    });
    used_entries
        .filter_map(|entry| {
            Some(
                (read_number(file, entry + 8, 4)? + read_number(file, entry + 12, 4)?)
                    * SECTOR_BYTES,
            )
        })
        .max()
}

fn end_by_ext4(file: &File) -> Option<u64> {
    // The superblock has the number of blocks at 4, log2 of their size in KiB at 24, and the magic
    // at 56.
    let field = |offset, width| read_number(file, EXT4_SUPERBLOCK + offset, width);
    let blocks = field(4, 4)?;
    let shift = field(24, 4)?;
    (field(56, 2)? == 0xef53 && shift <= 6).then(|| blocks << (10 + shift))
}
