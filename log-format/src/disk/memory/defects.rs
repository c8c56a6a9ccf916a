//! Sectors that went bad, while the process runs or between runs.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use super::{MemoryDisk, State};
use crate::disk::SECTOR;

/// A sector's defect, until it is rewritten.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Defect {
    /// One bit of the sector is flipped.
    Flipped {
        /// The bit, counted from the sector's first.
        bit: u16,
    },
    /// The sector reads as zeros.
    Lost,
    /// Reads of the sector fail a number of times, and then succeed again.
    Unreadable { times: u32 },
}

/// The bad sectors of each file.
#[derive(Debug, Clone, Default)]
pub(super) struct Defects {
    of: BTreeMap<u64, BTreeMap<usize, Defect>>,
    /// Whether reads currently ignore the defects.
    are_hidden: bool,
}

impl Defects {
    /// Applies the defects of this range to the bytes that were written there.
    pub(super) fn apply_to_read(
        &mut self,
        inode: u64,
        start: usize,
        bytes: &mut [u8],
    ) -> Result<(), io::ErrorKind> {
        if self.are_hidden || self.of.is_empty() {
            return Ok(());
        }
        let Some(sectors) = self.of.get_mut(&inode) else {
            return Ok(());
        };
        let end = start.saturating_add(bytes.len());
        let mut result = Ok(());
        for (sector, defect) in sectors.range_mut(start / SECTOR..end.div_ceil(SECTOR)) {
            let first = sector * SECTOR;
            match defect {
                Defect::Flipped { bit } => {
                    let byte = (first + usize::from(*bit / 8)).checked_sub(start);
                    if let Some(byte) = byte.and_then(|at| bytes.get_mut(at)) {
                        *byte ^= 1 << (*bit % 8);
                    }
                }
                Defect::Lost => {
                    let from = first.max(start) - start;
                    let to = (first + SECTOR).min(end) - start;
                    if let Some(lost) = bytes.get_mut(from..to) {
                        lost.fill(0);
                    }
                }
                Defect::Unreadable { times: 0 } => {}
                Defect::Unreadable { times } => {
                    *times -= 1;
                    result = Err(io::ErrorKind::Other);
                }
            }
        }
        result
    }

    /// Removes the defects of a range that is rewritten.
    pub(super) fn clear_rewritten(&mut self, inode: u64, start: usize, length: usize) {
        if let Some(sectors) = self.of.get_mut(&inode) {
            let end = start.saturating_add(length);
            sectors.retain(|sector, _| end <= sector * SECTOR || (sector + 1) * SECTOR <= start);
        }
    }
}

impl MemoryDisk {
    /// Damages a sector of a file until it is rewritten, without counting as an operation. Returns
    /// whether the file has such a sector.
    pub fn inject_defect(&self, path: &Path, sector: usize, defect: Defect) -> bool {
        let mut state = self.state();
        let Some(inode) = state.names.get(path).copied() else {
            return false;
        };
        let is_there = state
            .inodes
            .get(&inode)
            .is_some_and(|inode| sector * SECTOR < inode.seen.len());
        if is_there {
            state
                .defects
                .of
                .entry(inode)
                .or_default()
                .insert(sector, defect);
        }
        is_there
    }

    /// The bad sectors of files that have a name.
    pub fn bad_sectors(&self) -> Vec<(PathBuf, Defect)> {
        let state = self.state();
        let is_bad = |defect: &&Defect| **defect != Defect::Unreadable { times: 0 };
        let names = state.names.iter();
        let defective_files =
            names.filter_map(|(path, inode)| Some((path, state.defects.of.get(inode)?)));
        let defects = defective_files.flat_map(|(path, sectors)| {
            sectors
                .values()
                .filter(is_bad)
                .map(|bad| (path.clone(), *bad))
        });
        defects.collect()
    }

    /// Makes unreadable sectors readable again; flipped and lost ones stay damaged.
    pub fn heal_unreadable_sectors(&self) {
        let mut state = self.state();
        for sectors in state.defects.of.values_mut() {
            sectors.retain(|_, defect| !matches!(defect, Defect::Unreadable { .. }));
        }
    }

    /// Runs `inspect` without bad sectors and injected errors, to examine the disk from outside.
    pub fn without_defects<T>(&self, inspect: impl FnOnce() -> T) -> T {
        let toggle_defects = |state: &mut State, faults| {
            state.defects.are_hidden = !state.defects.are_hidden;
            std::mem::replace(&mut state.faults, faults)
        };
        let faults = toggle_defects(&mut self.state(), Vec::new());
        let result = inspect();
        toggle_defects(&mut self.state(), faults);
        result
    }
}
