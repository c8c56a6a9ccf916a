//! Grows a pool in a loop file while its servers run. Every step can be repeated.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use engine_protocol::format_bytes;
use log_format::event::{PoolSite, Problem, StoreKind};

use super::backing::{Backing, MAX_LOOP_BYTES, MIN_LOOP_BYTES};
use super::{LOOP_FILE, Pools};
use crate::context::CallContext;
use crate::problem::{IoContext, invalid, missing};
use crate::program::{command, run};
use crate::records::held;
use crate::stores::zfs;

/// The maximum number of loop files of a ZFS pool, which gets another file each time it grows.
const MAX_FILES: usize = 64;

impl Pools {
    /// Grows a pool in a loop file to this size. Succeeds without a change if it has that size.
    pub fn grow(&self, name: &str, bytes: u64, context: &CallContext) -> Result<(), Problem> {
        self.get(name)?;
        let _change_guard = held(&self.changing);
        let mut records = held(&self.records).clone();
        let record = records
            .iter_mut()
            .find(|record| record.is_made && record.name == name);
        let record =
            record.ok_or_else(|| missing(format!("the pool {name} has just been removed")))?;
        let backing = self.backing(record);
        match (&record.backing, record.kind) {
            (PoolSite::Loop(_), _) if bytes > MAX_LOOP_BYTES => Err(invalid(format!(
                "a pool cannot have {bytes} bytes; give at most 64T"
            ))),
            (PoolSite::Loop(_), StoreKind::Btrfs) => backing.grow_btrfs(bytes, context),
            (PoolSite::Loop(_), StoreKind::Zfs) => backing.grow_zpool(bytes, context),
            (PoolSite::Loop(_), StoreKind::Qcow2) => Err(invalid(format!(
                "the pool {name} of virtual machines cannot grow; make a larger one with `palisade storage \
                 init`, and move the machines there"
            ))),
            (PoolSite::Default | PoolSite::Existing(_) | PoolSite::Ceph(_), kind)
            | (_, kind @ StoreKind::Rbd) => {
                let advice = match kind {
                    StoreKind::Btrfs => "`btrfs device add` or `btrfs filesystem resize`",
                    StoreKind::Zfs => "`zpool add`, or a higher `quota`",
                    StoreKind::Qcow2 => "a tool such as `resize2fs`",
                    StoreKind::Rbd => "more disks in Ceph",
                };
                Err(invalid(format!(
                    "the pool {name} is not in a file, and grows with the file system of {}; use {advice}",
                    backing.location()
                )))
            }
        }?;
        record.backing = PoolSite::Loop(bytes);
        self.save(records)
    }
}

impl Backing<'_> {
    fn grow_btrfs(&self, bytes: u64, context: &CallContext) -> Result<(), Problem> {
        let file = self.own_folder.join(LOOP_FILE);
        refuse_shrinking(length_of(&file)?, bytes)?;
        set_length(&file, bytes)?;
        for device in self.loop_devices(context)? {
            run(
                command("losetup").args(["--set-capacity", &device]),
                context,
            )?;
        }
        run(
            command("btrfs")
                .args(["filesystem", "resize", "max"])
                .arg(self.home()),
            context,
        )
        .map(drop)
    }

    /// Adds a file to the zpool, since zfs-fuse notices a longer file only at the next import.
    fn grow_zpool(&self, bytes: u64, context: &CallContext) -> Result<(), Problem> {
        let zpool = self.zpool_name();
        let mut current_bytes = 0;
        let status = zfs::call("zpool", &["status", &zpool], context)?;
        for file in self.loop_file_paths() {
            if file
                .file_name()
                .is_some_and(|name| status.contains(&format!("/{} ", name.display())))
            {
                current_bytes += length_of(&file)?;
                continue;
            }
            refuse_shrinking(current_bytes, bytes)?;
            if current_bytes == 0 {
                return Err(missing(format!(
                    "`zpool status {zpool}` does not list {}",
                    file.display()
                )));
            }
            return match bytes - current_bytes {
                0 => Ok(()),
                added_bytes if added_bytes < MIN_LOOP_BYTES => Err(invalid(format!(
                    "a pool of ZFS grows by at least 128M; give at least {}M",
                    (current_bytes + MIN_LOOP_BYTES).div_ceil(1 << 20)
                ))),
                added_bytes => {
                    set_length(&file, added_bytes).and_then(|()| zfs::add_file(&zpool, &file))
                }
            };
        }
        if current_bytes == bytes {
            return Ok(());
        }
        Err(invalid(format!(
            "the pool has {MAX_FILES} files, and cannot grow again; make a larger one"
        )))
    }

    /// The paths of all files that a pool can have, in the order in which they are made.
    pub(super) fn loop_file_paths(&self) -> impl Iterator<Item = PathBuf> {
        let further = (2..=MAX_FILES).map(|number| format!("pool-{number}.img"));
        [LOOP_FILE.to_owned()]
            .into_iter()
            .chain(further)
            .map(|name| self.own_folder.join(name))
    }
}

fn refuse_shrinking(current_size: u64, wanted_size: u64) -> Result<(), Problem> {
    if wanted_size < current_size {
        let current_size = format_bytes(current_size);
        let wanted_size = format_bytes(wanted_size);
        return Err(invalid(format!(
            "the pool has {current_size}, and cannot shrink to {wanted_size}; give a larger size"
        )));
    }
    Ok(())
}

fn length_of(file: &Path) -> Result<u64, Problem> {
    fs::metadata(file)
        .map(|metadata| metadata.len())
        .failed_to(format_args!("measure {}", file.display()))
}

/// Sets a sparse file's length and syncs it, so that a file system can rely on the new length.
fn set_length(path: &Path, bytes: u64) -> Result<(), Problem> {
    let steps = || {
        let file = File::options()
            .write(true)
            .create(true)
            .truncate(false)
            .open(path)?;
        file.set_len(bytes)?;
        file.sync_all()?;
        File::open(path.parent().unwrap_or(path))?.sync_all()
    };
    steps().failed_to(format_args!("grow {}", path.display()))
}
