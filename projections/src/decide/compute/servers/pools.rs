//! The rules that make, grow, repair and remove pools.

use engine_protocol::format_bytes;
use log_format::event::{
    HostCapabilities, PoolChange, PoolRef, PoolSite, Privilege, PurgeCause, RecoveryPoint,
    StoreKind, TaskKind,
};
use log_format::ids::HostId;

use crate::decide::compute::rules::{Decided, Rules};
use crate::decide::compute::state::Compute;
use crate::decide::compute::state::task::Task;
use crate::decide::compute::values::{check_name, check_path};
use crate::decide::{RefusalText, Refused};

/// The most pools that one host can have.
const MAX_POOLS: usize = 32;
/// The most deleted servers that are purged with a pool, since a log entry holds 1,024 events.
const MAX_PURGED_WITH_POOL: usize = 400;
/// The longest name of a disk, in bytes.
const MAX_DISK_BYTES: usize = 200;
/// The smallest and the largest size of a loop file, in bytes. btrfs needs the minimum, and the
/// maximum is beyond what file systems can hold.
const LOOP_FILE_BYTES: std::ops::RangeInclusive<u64> = 256 << 20..=1 << 50;

impl Compute {
    /// Whether a task is removing a pool, so that nothing new may go there.
    pub(super) fn is_being_removed(&self, place: &PoolRef) -> bool {
        self.open_tasks()
            .any(|task| task.work == TaskKind::ChangePool(PoolChange::Remove) && task.at == *place)
    }

    /// Whether the removal of a pool waits until the data of its deleted servers is gone.
    pub fn awaits_empty_pool(&self, task: &Task) -> bool {
        task.work == TaskKind::ChangePool(PoolChange::Remove)
            && self
                .leftovers()
                .any(|(leftover, _)| leftover.place == task.at)
    }

    /// The first kind of object that still needs a pool, such as "backups".
    fn use_of_pool(&self, place: &PoolRef) -> Option<&'static str> {
        let works_there = |task: &Task| task.at == *place || task.work.target() == Some(place);
        let uses = [
            (
                "virtual servers",
                self.servers().any(|server| server.place == *place),
            ),
            (
                "backup datasets",
                self.datasets().any(|dataset| dataset.place == *place),
            ),
            (
                "snapshots or recovery points",
                self.points()
                    .any(|point| point.place == *place && !self.is_kept_for_undelete(point)),
            ),
            (
                "images",
                self.images().any(|added| added.places.contains(place)),
            ),
            ("tasks at work", self.open_tasks().any(works_there)),
            (
                "data that is being removed",
                self.leftovers()
                    .any(|(leftover, _)| leftover.place == *place),
            ),
        ];
        uses.into_iter()
            .find_map(|(what, is_used)| is_used.then_some(what))
    }
}

impl Rules<'_> {
    pub(in crate::decide::compute) fn make_pool(
        &self,
        host: HostId,
        pool: String,
        kind: StoreKind,
        site: PoolSite,
    ) -> Decided {
        let place = PoolRef { host, pool };
        self.rights.require(Privilege::StorageEdit)?;
        match &site {
            PoolSite::Loop(bytes) => check_pool_size("loop", *bytes)?,
            PoolSite::Existing(path) => check_path("path", path)?,
            PoolSite::Default | PoolSite::Ceph(_) => {}
        }
        if (kind == StoreKind::Rbd) != matches!(site, PoolSite::Ceph(_)) {
            return Err(Refused::invalid(
                "kind",
                kind.name(),
                "does not fit; only rbd takes Ceph's files, and needs them",
            ));
        }
        // Adding a shared pool again is how it gets other monitors, or another key.
        let is_repeated = kind == StoreKind::Rbd && self.compute.is_shared(&place);
        let capabilities = if is_repeated {
            self.capabilities_of_active_host(place.host)?
        } else {
            self.check_new_pool(&place)?
        };
        if let Some((_, Some(missing))) =
            capabilities.stores.iter().find(|(store, _)| *store == kind)
        {
            return Err(self.host_not_ready_error(place.host, missing));
        }
        self.start_task(None, place, TaskKind::MakePool { kind, site })
    }

    /// Checks that the caller may add this pool to a host. Returns the host's capabilities.
    pub(in crate::decide::compute) fn check_new_pool(
        &self,
        place: &PoolRef,
    ) -> Result<&HostCapabilities, Refused> {
        self.rights.require(Privilege::StorageEdit)?;
        check_name("name", &place.pool)?;
        let capabilities = self.capabilities_of_active_host(place.host)?;
        if self.compute.pool(place).is_some()
            || self.compute.open_tasks().any(|task| task.at == *place)
        {
            return Err(Refused::Exists("pool", place.pool.clone()));
        }
        if capabilities.pools.len() >= MAX_POOLS {
            return Err(Refused::Full("pools on this host", MAX_POOLS));
        }
        Ok(capabilities)
    }

    /// Refuses a pool that is not there, or whose host does not answer.
    pub(in crate::decide::compute) fn require_pool(&self, place: &PoolRef) -> Result<(), Refused> {
        self.capabilities_of_active_host(place.host)?;
        if self.compute.pool(place).is_none() || self.compute.is_being_removed(place) {
            let host = self.host_name(place.host);
            let advice = RefusalText::advised(
                format!("is no pool of host {host}"),
                "`palisade storage list` shows them",
            );
            return Err(Refused::invalid("pool", &place.pool, advice));
        }
        Ok(())
    }

    pub(in crate::decide::compute) fn change_pool(
        &self,
        place: PoolRef,
        change: PoolChange,
    ) -> Decided {
        self.rights.require(Privilege::StorageEdit)?;
        self.require_pool(&place)?;
        let mut events = Vec::new();
        match (&change, self.compute.use_of_pool(&place)) {
            (PoolChange::Grow(bytes), _) => check_pool_size("to", *bytes)?,
            (PoolChange::Scrub, _) => self.require_no_disk_task(&place)?,
            (PoolChange::Replace { old, new }, _) => {
                check_disks(old, new).and_then(|()| self.require_no_disk_task(&place))?;
            }
            (PoolChange::Remove, Some(what)) => return Err(Refused::InUse(place.pool, what)),
            (PoolChange::Remove, None) => events = self.purge_all_in(&place)?,
        }
        Ok([
            events,
            self.start_task(None, place, TaskKind::ChangePool(change))?,
        ]
        .concat())
    }

    /// Purges the deleted servers in a pool that is being removed.
    fn purge_all_in(&self, place: &PoolRef) -> Decided {
        let is_kept_in_pool = |point: &RecoveryPoint| {
            point.place == *place && self.compute.is_kept_for_undelete(point)
        };
        let kept_in_pool = self.compute.kept_servers().filter(|kept| {
            self.compute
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

    fn require_no_disk_task(&self, place: &PoolRef) -> Result<(), Refused> {
        let is_on_disks = |task: &&Task| {
            matches!(
                task.work,
                TaskKind::ChangePool(PoolChange::Scrub | PoolChange::Replace { .. })
            ) && task.at.host == place.host
        };
        self.compute
            .open_tasks()
            .find(is_on_disks)
            .map_or(Ok(()), |task| {
                let detail = format!(
                    "the task {} works on that host's disks; wait for it, or cancel a scrub",
                    task.id
                );
                Err(Refused::conflict("still_in_use", detail))
            })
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

fn check_pool_size(field: &'static str, bytes: u64) -> Result<(), Refused> {
    if LOOP_FILE_BYTES.contains(&bytes) {
        return Ok(());
    }
    Err(Refused::invalid(
        field,
        &format_bytes(bytes),
        "is no size for a pool; use 256M or more, as in 8G",
    ))
}
