//! Removes a pool that holds nothing.
//!
//! The pool is proved empty and unmounted, then marked in `pools.json`, and only then deleted. A
//! service that is killed before the mark leaves a working pool; after it, the next one finishes.

use std::sync::Arc;
use std::time::Duration;

use log_format::event::{PoolSite, Problem, StoreKind};

use super::backing::{Backing, HOME};
use super::{Pools, QUOTA_MARKER};
use crate::context::CallContext;
use crate::files;
use crate::problem::failed;
use crate::process::wait_for;
use crate::program::{command, run};
use crate::records::held;
use crate::stores::contents::Content;
use crate::stores::{VolumeStore, manifests, zfs};

/// How long a removal waits for the calls that use the pool.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

impl Pools {
    /// Removes a pool, unless it holds a volume, a snapshot, or data of another program. Succeeds
    /// without a change if there is no such pool.
    pub fn remove(&self, name: &str) -> Result<(), Problem> {
        if self.is_shared(name) {
            return self.remove_shared(name);
        }
        let Some(record) = self
            .finished_records()
            .into_iter()
            .find(|record| record.name == name)
        else {
            let _change_guard = held(&self.changing);
            return self.finish_removal(name);
        };
        let backing = self.backing(&record);
        backing.check_empty(self.get(name)?.as_ref())?;
        let _change_guard = held(&self.changing);
        let in_use = || {
            failed(format!(
                "the pool {name} is in use; try again when its tasks have ended"
            ))
        };
        // Further calls wait for `changing` from here on.
        let store = held(&self.opened).remove(name).ok_or_else(in_use)?;
        let check_result = match wait_for(IDLE_TIMEOUT, || Arc::strong_count(&store) == 1) {
            true => backing.check_empty(store.as_ref()),
            false => Err(in_use()),
        };
        if check_result.is_err() {
            held(&self.opened).insert(name.to_owned(), store);
            return check_result;
        }
        // After a failure here, the next call opens the pool again, which makes its folders.
        manifests::clear(&store.home())?;
        store.clear()?;
        backing.unmount()?;
        let mut records = held(&self.records).clone();
        for record in records.iter_mut().filter(|record| record.name == name) {
            record.is_made = false;
            record.is_removed = true;
        }
        self.save(records)?;
        self.finish_removal(name)
    }

    /// Finishes the removals that a killed service has begun.
    pub(super) fn finish_removals(&self) {
        let records = held(&self.records).clone();
        for record in records {
            if let Err(problem) = self.finish_removal(&record.name) {
                tracing::warn!(pool = %record.name, %problem, "cannot finish the removal of a pool");
            }
        }
    }

    /// Deletes a pool that is marked as removed, and its record. The caller holds `changing`.
    pub(super) fn finish_removal(&self, name: &str) -> Result<(), Problem> {
        let mut records = held(&self.records).clone();
        let marked = records
            .iter()
            .position(|record| record.is_removed && record.name == name);
        let Some(record) = marked.map(|index| records.remove(index)) else {
            return Ok(());
        };
        self.backing(&record).delete()?;
        self.save(records)
    }
}

impl Backing<'_> {
    fn check_empty(&self, store: &dyn VolumeStore) -> Result<(), Problem> {
        // The rest of a loop file's file system is deleted with the pool, so it must be empty too.
        let foreign_content = match (&self.record.backing, self.record.kind) {
            (PoolSite::Loop(_), StoreKind::Zfs) => {
                let mut names = zfs::names_below(&self.zpool_name())?.into_iter();
                let is_own = |name: &String| {
                    name.split(['/', '@']).nth(1) == Some(HOME) && name.contains('/')
                };
                names.find(|name| !is_own(name)).map(Content::Foreign)
            }
            (PoolSite::Loop(_), StoreKind::Btrfs | StoreKind::Qcow2 | StoreKind::Rbd) => {
                Content::foreign_content_in(&self.own_folder.join("mount"), |name| {
                    [HOME, "lost+found"].contains(&name)
                })?
            }
            (PoolSite::Default | PoolSite::Existing(_) | PoolSite::Ceph(_), _) => None,
        };
        store
            .first_content()?
            .or(foreign_content)
            .map_or(Ok(()), |content| Err(content.refusal()))
    }

    fn unmount(&self) -> Result<(), Problem> {
        let context = CallContext::default();
        let mount = self.own_folder.join("mount");
        match self.record.kind {
            _ if !files::is_mounted(&mount) => Ok(()),
            StoreKind::Zfs => {
                zfs::call("zfs", &["unmount", &self.dataset_name()], &context).map(drop)
            }
            StoreKind::Btrfs | StoreKind::Qcow2 | StoreKind::Rbd => {
                run(command("umount").arg(mount), &context).map(drop)
            }
        }
    }

    /// Deletes what the service has made for the pool. A folder that holds anything else stays.
    fn delete(&self) -> Result<(), Problem> {
        // Removing the folder also unmounts it in the namespaces of running containers.
        files::remove_empty(&self.own_folder.join("mount"))?;
        if self.has_zpool()? {
            zfs::destroy("zpool", &self.zpool_name())?;
        } else if self.record.kind != StoreKind::Zfs {
            files::remove_empty(&self.home())?;
        } else if zfs::exists(&self.dataset_name())? {
            zfs::destroy("zfs", &self.dataset_name())?;
        }
        if let PoolSite::Loop(_) = self.record.backing {
            self.loop_file_paths()
                .try_for_each(|file| files::remove(&file))?;
        }
        for name in ["dropped", "dropped.new", QUOTA_MARKER] {
            files::remove(&self.own_folder.join(name))?;
        }
        // ZFS mounts the volumes in folders below this one.
        let mounts = self.own_folder.join("volumes");
        let names = files::list_names(&mounts).unwrap_or_default();
        names
            .iter()
            .try_for_each(|name| files::remove_empty(&mounts.join(name)))?;
        files::remove_empty(&mounts)?;
        self.remove_unfinished_marker()?;
        files::remove_empty(&self.own_folder)
    }
}
