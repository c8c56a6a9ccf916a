//! The pools of the hosts, and the checks before one is made or changed.

use engine_protocol::format_bytes;
use log_format::event::{
    HostCapabilities, Pool, PoolChange, PoolRef, PoolSite, Privilege, StoreKind, TaskKind,
};
use log_format::ids::HostId;

use super::Inventory;
use super::rules::{Decided, Rules};
use super::task::Task;
use super::values::{check_name, check_path};
use crate::common::{RefusalText, Refused};

/// The most pools that one host can have.
const MAX_POOLS: usize = 32;

/// The smallest and the largest size of a loop file, in bytes. btrfs needs the minimum, and the
/// maximum is beyond what file systems can hold.
const LOOP_FILE_BYTES: std::ops::RangeInclusive<u64> = 256 << 20..=1 << 50;

impl Inventory {
    /// Whether a task is removing a pool, so that nothing new may go there.
    pub(crate) fn is_being_removed(&self, place: &PoolRef) -> bool {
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

    /// Finds a pool by its host and name.
    pub fn pool(&self, place: &PoolRef) -> Option<&Pool> {
        self.host(place.host)?
            .capabilities
            .pools
            .iter()
            .find(|pool| pool.name == place.pool)
    }
}

impl Rules<'_> {
    pub(crate) fn make_pool(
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
        let is_repeated = kind == StoreKind::Rbd && self.inventory.is_shared(&place);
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
    pub(crate) fn check_new_pool(&self, place: &PoolRef) -> Result<&HostCapabilities, Refused> {
        self.rights.require(Privilege::StorageEdit)?;
        check_name("name", &place.pool)?;
        let capabilities = self.capabilities_of_active_host(place.host)?;
        if self.inventory.pool(place).is_some()
            || self.inventory.open_tasks().any(|task| task.at == *place)
        {
            return Err(Refused::Exists("pool", place.pool.clone()));
        }
        if capabilities.pools.len() >= MAX_POOLS {
            return Err(Refused::Full("pools on this host", MAX_POOLS));
        }
        Ok(capabilities)
    }

    /// Refuses a pool that is not there, or whose host does not answer.
    pub(crate) fn require_pool(&self, place: &PoolRef) -> Result<(), Refused> {
        self.capabilities_of_active_host(place.host)?;
        if self.inventory.pool(place).is_none() || self.inventory.is_being_removed(place) {
            let host = self.host_name(place.host);
            let advice = RefusalText::advised(
                format!("is no pool of host {host}"),
                "`palisade storage list` shows them",
            );
            return Err(Refused::invalid("pool", &place.pool, advice));
        }
        Ok(())
    }

    pub(crate) fn require_no_disk_task(&self, place: &PoolRef) -> Result<(), Refused> {
        let is_on_disks = |task: &&Task| {
            matches!(
                task.work,
                TaskKind::ChangePool(PoolChange::Scrub | PoolChange::Replace { .. })
            ) && task.at.host == place.host
        };
        self.inventory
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

pub(crate) fn check_pool_size(field: &'static str, bytes: u64) -> Result<(), Refused> {
    if LOOP_FILE_BYTES.contains(&bytes) {
        return Ok(());
    }
    Err(Refused::invalid(
        field,
        &format_bytes(bytes),
        "is no size for a pool; use 256M or more, as in 8G",
    ))
}
