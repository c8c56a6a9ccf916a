//! Reads a snapshot's files. zfs-fuse cannot mount a snapshot, so a clone is mounted for a moment.

use log_format::event::Problem;
use log_format::ids::{PointId, VpsId};

use super::call::zfs;
use super::{Zfs, chores, mount};
use crate::problem::failed;
use crate::stores::tree::no_snapshot;
use crate::stores::{ReadFolder, files};

impl Zfs {
    /// The clone has no role and no snapshot, so any later cleanup destroys it, also after a crash.
    pub(super) fn read_through_clone(
        &self,
        vps: VpsId,
        point: PointId,
        read: ReadFolder<'_>,
    ) -> Result<(), Problem> {
        let folder = self.mounts.join(format!("reading-{vps}"));
        if files::is_mounted(&folder) {
            self.clean_up(vps);
        }
        let result = self.with_datasets(vps, |family| {
            if files::is_mounted(&folder) {
                return Err(failed(format!("{} is still mounted; try again later", folder.display())));
            }
            let origin = family.find_point(point).ok_or_else(|| no_snapshot(point))?;
            let clone = self.new_dataset_name(vps, family)?;
            let mountpoint = format!("mountpoint={}", folder.display());
            zfs(&["clone", "-o", "canmount=noauto", "-o", &mountpoint, &origin.name, &clone])?;
            let result = mount(&clone, &folder).and_then(|()| read(&folder));
            result.and(chores::unmount(&clone, &folder))
        });
        self.clean_up(vps);
        result
    }
}
