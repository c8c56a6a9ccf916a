//! ZFS cleanup: destroys the datasets and snapshots that a server no longer needs, and warns about
//! those that cannot be destroyed.
//!
//! No call here is recursive or forced, so ZFS itself refuses to destroy a snapshot that is held or
//! cloned, and a dataset that has snapshots or children.

use std::collections::BTreeSet;
use std::path::Path;

use log_format::event::Problem;
use log_format::ids::ServerId;

use super::call::{call_on, zfs};
use super::family::{CleanupStep, ROLE, Role, ServerDatasets};
use super::{MAX_CLEANUP_STEPS, Zfs, mount};
use crate::files;
use crate::records::held;

/// The maximum number of distinct warnings that a pool logs between two sweeps.
const MAX_WARNINGS: usize = 1_000;

impl Zfs {
    /// Destroys a server's unneeded datasets and snapshots. It does nothing during a transfer,
    /// which runs the cleanup itself when it ends.
    pub(super) fn clean_up(&self, server: ServerId) {
        if let Some(_guard) = self.receiving.try_acquire(server) {
            self.clean_up_locked(server);
        }
    }

    /// Does the cleanup while the caller holds the lock `receiving`. A step that fails is skipped
    /// until the next call.
    pub(super) fn clean_up_locked(&self, server: ServerId) {
        let mut skipped = BTreeSet::new();
        let mut former_image = None;
        let mut image = None;
        for _ in 0..MAX_CLEANUP_STEPS {
            let step = |datasets: &ServerDatasets| {
                image = self.image_of(server, datasets);
                former_image = former_image.or(image);
                Ok(self.run_cleanup_step(server, datasets, &mut skipped))
            };
            match self.with_datasets(server, step) {
                Ok(true) => {}
                Ok(false) => break,
                Err(problem) => return self.warn_once(server, problem.detail),
            }
        }
        // A dropped image is freed with its last clone.
        if let (Some(former_image), None) = (former_image, image) {
            self.clean_up(former_image);
        }
    }

    /// Does one cleanup step, and returns whether there may be more.
    fn run_cleanup_step(
        &self,
        server: ServerId,
        datasets: &ServerDatasets,
        skipped: &mut BTreeSet<CleanupStep>,
    ) -> bool {
        if self.is_sending(server) {
            return false;
        }
        let Some(step) = datasets
            .cleanup_steps()
            .find(|step| !skipped.contains(step))
        else {
            for obstacle in datasets.cleanup_warnings() {
                self.warn_once(server, obstacle);
            }
            return false;
        };
        let result = match &step {
            CleanupStep::Destroy(name)
                if datasets
                    .dataset_named(name)
                    .is_some_and(|dataset| dataset.role == Role::Reader) =>
            {
                self.destroy_reader(server, name)
            }
            CleanupStep::Destroy(name) => zfs(&["destroy", name]).map(drop),
            CleanupStep::Promote(name) => zfs(&["promote", name]).map(drop),
            CleanupStep::Empty(name) => self.empty_dataset(name),
        };
        if let Err(problem) = result {
            self.warn_once(server, problem.detail);
            skipped.insert(step);
        }
        true
    }

    /// Removes all files of a dataset, so that later snapshots of it keep no data.
    fn empty_dataset(&self, dataset: &str) -> Result<(), Problem> {
        let name = dataset
            .strip_prefix(&self.root)
            .unwrap_or(dataset)
            .replace('/', "-");
        let folder = self.mounts.join(format!("spent{name}"));
        let path = folder.display().to_string();
        zfs(&["set", "canmount=noauto", dataset])?;
        zfs(&["set", &format!("mountpoint={path}"), dataset])?;
        mount(dataset, &folder)?;
        // `.zfs` is left out, since removing a folder in it would destroy a snapshot.
        let entries = [
            &path,
            "-mindepth",
            "1",
            "-maxdepth",
            "1",
            "!",
            "-name",
            ".zfs",
        ];
        let remove = ["-exec", "rm", "-rf", "--one-file-system", "{}", "+"];
        let removed = call_on(dataset, "find", &[entries.as_slice(), &remove].concat());
        unmount(dataset, &folder).and(removed)?;
        zfs(&["set", &format!("{ROLE}=spent"), dataset]).map(drop)
    }

    /// Logs why space cannot be freed. Each reason is logged only once between two sweeps.
    pub(super) fn warn_once(&self, server: ServerId, reason: String) {
        let mut warned = held(&self.warned);
        if warned.len() < MAX_WARNINGS && !warned.contains(&reason) {
            tracing::warn!("vps" = %server, %reason, "cannot free space in a ZFS pool; the next sweep tries again");
            warned.insert(reason);
        }
    }
}

/// Unmounts a dataset, and resets its mount point.
pub(super) fn unmount(dataset: &str, folder: &Path) -> Result<(), Problem> {
    if files::is_mounted(folder) {
        zfs(&["unmount", dataset])?;
    }
    // Removing the folder also unmounts it in the namespaces of earlier services.
    let _ = std::fs::remove_dir(folder);
    zfs(&["inherit", "mountpoint", dataset]).map(drop)
}
