//! Finds out whether a pool is still there and accepts writes, without writing to it.

use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use engine_protocol::PoolFault;
use log_format::event::{PoolSite, Problem, StoreKind};
use plumbing::proc::{self, Mount};
use rustix::fs::{StatVfsMountFlags, major, minor, statvfs};

use super::{LOOP_FILE, Pools};
use crate::problem::missing;
use crate::stores::zfs;

impl Pools {
    /// The name and the kind of every pool. It waits for no disk.
    pub(crate) fn kinds(&self) -> Vec<(String, StoreKind)> {
        self.finished_records()
            .into_iter()
            .map(|record| (record.name, record.kind))
            .collect()
    }

    /// What is wrong with a pool. The call fails if that cannot be determined, and may wait for the
    /// disk.
    pub(crate) fn fault(&self, name: &str) -> Result<Option<PoolFault>, Problem> {
        let record = self
            .finished_records()
            .into_iter()
            .find(|record| record.name == name);
        let record = record.ok_or_else(|| missing("the pool has been removed"))?;
        let backing = self.backing(&record);
        let is_file_lost = matches!(record.backing, PoolSite::Loop(_))
            && fs::metadata(backing.own_folder.join(LOOP_FILE))
                .is_err_and(|error| error.kind() == ErrorKind::NotFound);
        // Opening mounts or imports a pool that has reappeared. A read-only pool may fail to open.
        let open_fault = self.open_store(&record).err().map(|_| PoolFault::Gone);
        let fault = match record.kind {
            StoreKind::Rbd => {
                return Ok(self
                    .shared(name)
                    .map_or(Some(PoolFault::Gone), |pool| pool.check()));
            }
            _ if is_file_lost => Some(PoolFault::Gone),
            StoreKind::Zfs => zfs::fault(&backing.dataset_name())
                .or_else(|problem| open_fault.map(Some).ok_or(problem))?,
            StoreKind::Btrfs | StoreKind::Qcow2 => fault_of_folder(&backing.home(), record.kind),
        };
        // A pool that is being removed has no fault.
        let fault = fault.or(open_fault);
        if fault.is_some() && !self.finished_records().contains(&record) {
            return Ok(None);
        }
        Ok(fault)
    }
}

fn fault_of_folder(home: &Path, kind: StoreKind) -> Option<PoolFault> {
    let Ok(file_system) = statvfs(home) else {
        return Some(PoolFault::Gone);
    };
    let has_stopped = || {
        let device = fs::metadata(home).ok()?.dev();
        let device = format!("{}:{}", major(device), minor(device));
        proc::mounts()
            .ok()?
            .iter()
            .find(|mount| mount.device == device)
            .map(has_stopped_writing)
    };
    let is_read_only = file_system.f_flag.contains(StatVfsMountFlags::RDONLY)
        || (kind == StoreKind::Qcow2 && has_stopped() == Some(true));
    is_read_only.then_some(PoolFault::ReadOnly)
}

/// Since Linux 6.15, ext4 stays mounted for writing after an error, and says in an option that it
/// refuses writes.
fn has_stopped_writing(mount: &Mount) -> bool {
    mount
        .options
        .iter()
        .any(|option| matches!(option.as_str(), "emergency_ro" | "shutdown"))
}
