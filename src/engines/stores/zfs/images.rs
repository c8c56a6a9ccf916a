//! Volumes that are clones of an unpacked image.
//!
//! An image's snapshot has clones among the datasets of other ids. Such a clone is never promoted,
//! since it would take the snapshot away from the image.

use log_format::event::Problem;
use log_format::ids::{RecoveryPointId, ServerId};

use super::Zfs;
use super::call::zfs;
use super::family::{ServerDatasets, ZfsSnapshot};
use crate::stores::PointKey;
use crate::stores::tree::no_snapshot;

impl Zfs {
    /// The full name of a snapshot.
    pub(super) fn snapshot_name(&self, key: PointKey) -> Result<String, Problem> {
        let (server, point) = key;
        self.with_datasets(server, |datasets| {
            datasets
                .find_point(point)
                .map(|zfs_snapshot| zfs_snapshot.name.clone())
                .ok_or_else(|| no_snapshot(point))
        })
    }

    /// The id to which a dataset or a snapshot of this pool belongs.
    pub(super) fn owner_of(&self, name: &str) -> Option<ServerId> {
        ServerId::parse(
            name.strip_prefix(&self.root)?
                .strip_prefix('/')?
                .split('/')
                .next()?,
        )
    }

    /// The id of the image of which one of a server's datasets is a clone.
    pub(super) fn image_of(&self, server: ServerId, datasets: &ServerDatasets) -> Option<ServerId> {
        let origins = datasets
            .datasets
            .iter()
            .filter_map(|dataset| dataset.origin.as_deref());
        origins
            .filter_map(|origin| self.owner_of(origin))
            .find(|owner| *owner != server)
    }

    /// Whether a snapshot of `server` is an image that has clones.
    pub(super) fn is_image_in_use(
        &self,
        server: ServerId,
        point: RecoveryPointId,
        zfs_snapshot: &ZfsSnapshot,
    ) -> Result<bool, Problem> {
        // An image's snapshot has the same id for server and point. Any other needs no further
        // check.
        if server.get() != point.get() {
            return Ok(false);
        }
        let table = zfs(&[
            "list",
            "-Hr",
            "-t",
            "filesystem",
            "-o",
            "name,origin",
            &self.root,
        ])?;
        let mut rows = table.lines().filter_map(|row| row.split_once('\t'));
        Ok(rows.any(|(name, origin)| {
            origin == zfs_snapshot.name && self.owner_of(name).is_some_and(|owner| owner != server)
        }))
    }
}
