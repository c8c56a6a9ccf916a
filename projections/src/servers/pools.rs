//! The rules that change a pool. Its removal erases the deleted servers that it keeps.

use log_format::event::{PoolChange, PoolRef, Privilege, PurgeCause, RecoveryPoint, TaskKind};

use super::Rules;
use crate::common::Refused;
use crate::inventory::{Decided, check_pool_size};

/// The most deleted servers that are purged with a pool, since a log entry holds 1,024 events.
const MAX_PURGED_WITH_POOL: usize = 400;

/// The longest name of a disk, in bytes.
const MAX_DISK_BYTES: usize = 200;

impl Rules<'_> {
    pub(crate) fn change_pool(self, place: PoolRef, change: PoolChange) -> Decided {
        self.base.rights.require(Privilege::StorageEdit)?;
        self.base.require_pool(&place)?;
        let mut events = Vec::new();
        match (&change, self.copies().use_of_pool(&place)) {
            (PoolChange::Grow(bytes), _) => check_pool_size("to", *bytes)?,
            (PoolChange::Scrub, _) => self.base.require_no_disk_task(&place)?,
            (PoolChange::Replace { old, new }, _) => {
                check_disks(old, new).and_then(|()| self.base.require_no_disk_task(&place))?;
            }
            (PoolChange::Remove, Some(what)) => return Err(Refused::InUse(place.pool, what)),
            (PoolChange::Remove, None) => events = self.purge_all_in(&place)?,
        }
        Ok([
            events,
            self.base
                .start_task(None, place, TaskKind::ChangePool(change))?,
        ]
        .concat())
    }

    /// Purges the deleted servers in a pool that is being removed.
    fn purge_all_in(self, place: &PoolRef) -> Decided {
        let is_kept_in_pool = |point: &RecoveryPoint| {
            point.place == *place && self.copies().is_kept_for_undelete(point)
        };
        let kept_in_pool = self.customers().kept_servers().filter(|kept| {
            self.inventory()
                .points_of(kept.server.id)
                .iter()
                .any(is_kept_in_pool)
        });
        let kept_in_pool = Vec::from_iter(kept_in_pool);
        if kept_in_pool.len() > MAX_PURGED_WITH_POOL {
            return Err(Refused::InUse(place.pool.clone(), "deleted servers"));
        }
        let purged = kept_in_pool
            .into_iter()
            .map(|kept| self.purge(kept, PurgeCause::Asked));
        Ok(purged.collect::<Result<Vec<_>, _>>()?.concat())
    }
}

/// Validates the names of disks, since they become arguments of the file system's tools.
fn check_disks(old: &str, new: &str) -> Result<(), Refused> {
    let is_plain = |name: &str| {
        let has_plain_bytes = name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"/-_.:+".contains(&byte));
        has_plain_bytes && (1..=MAX_DISK_BYTES).contains(&name.len()) && !name.starts_with('-')
    };
    if !is_plain(old) {
        return Err(Refused::invalid(
            "old_disk",
            old,
            "is no disk; name one such as /dev/sdb, or missing",
        ));
    }
    if !is_plain(new) || !new.starts_with("/dev/") {
        return Err(Refused::invalid(
            "new_disk",
            new,
            "is no disk; name an empty one, such as /dev/sdc",
        ));
    }
    Ok(())
}
