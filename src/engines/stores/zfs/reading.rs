//! Reads a snapshot's files. zfs-fuse cannot mount a snapshot, so a clone is mounted for a moment.

use std::path::PathBuf;

use log_format::event::Problem;
use log_format::ids::{RecoveryPointId, ServerId};

use super::call::zfs;
use super::family::{ROLE, Role};
use super::{Zfs, cleanup, mount};
use crate::stores::ReadFolder;
use crate::stores::tree::no_snapshot;

impl Zfs {
    /// Calls `read` with a clone of the snapshot. After a crash, any cleanup destroys the clone.
    pub(super) fn read_through_clone(
        &self,
        server: ServerId,
        point: RecoveryPointId,
        read: ReadFolder<'_>,
    ) -> Result<(), Problem> {
        self.with_datasets(server, |datasets| {
            let mut left_over = datasets
                .datasets
                .iter()
                .filter(|dataset| dataset.role == Role::Reader);
            left_over.try_for_each(|dataset| self.destroy_reader(server, &dataset.name))?;
            let origin = datasets
                .find_point(point)
                .ok_or_else(|| no_snapshot(point))?;
            let clone = self.new_dataset_name(server, datasets)?;
            let folder = self.reader_folder(server);
            let role = format!("{ROLE}=reader");
            let mountpoint = format!("mountpoint={}", folder.display());
            zfs(&[
                "clone",
                "-o",
                &role,
                "-o",
                "canmount=noauto",
                "-o",
                &mountpoint,
                &origin.name,
                &clone,
            ])?;
            let result = mount(&clone, &folder).and_then(|()| read(&folder));
            if let Err(problem) = self.destroy_reader(server, &clone) {
                self.warn_once(server, problem.detail);
            }
            result
        })
    }

    /// Destroys a clone that was made for reading. `zfs destroy` alone would leave the clone
    /// mounted in other mount namespaces, and so fail.
    pub(super) fn destroy_reader(&self, server: ServerId, clone: &str) -> Result<(), Problem> {
        cleanup::unmount(clone, &self.reader_folder(server))?;
        zfs(&["destroy", clone]).map(drop)
    }

    fn reader_folder(&self, server: ServerId) -> PathBuf {
        self.mounts.join(format!("reader-{server}"))
    }
}
