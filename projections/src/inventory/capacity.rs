//! The memory of each host and the free space in its pools, and whether a server fits there.
//!
//! What hosts have reported about their memory and pools.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use engine_protocol::format_bytes;
use log_format::event::{
    Capacity, CapacityMeasured, Event, Mac, OverbookingSet, PoolJudged, PoolRef, PoolRoom,
    Privilege, ServerOption, ServerSpec, StoreKind,
};
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::Inventory;
use super::rules::{Decided, Rules};
use super::values::check_range;
use crate::common::{RefusalText, Refused};

/// The default limit for the total memory of a host's servers, in percent of the host's memory. A
/// container's memory is a limit, of which it usually uses only a part.
const DEFAULT_MEMORY_PERCENT: u32 = 200;

/// The lowest and highest overbooking percentage that can be set.
const MEMORY_PERCENT_RANGE: (u32, u32) = (10, 100_000);

/// A pool becomes nearly full below the first percentage of free space, and stays so until it
/// reaches the second.
const NEARLY_FULL_PERCENT: (u64, u64) = (15, 20);

/// A pool with less free space than this percentage takes no further server.
const FULL_PERCENT: u64 = 2;

/// The change of free space, in percent of a pool's size, that is written to the log.
const REPORTED_CHANGE_PERCENT: u64 = 5;

/// The shortest time between two mails about one pool.
const POOL_MAIL_INTERVAL: Duration = Duration::from_secs(6 * 3_600);

/// The memory that is assumed for a host until it has reported its own.
const ASSUMED_MEMORY_BYTES: u64 = 64 << 30;

/// What the hosts have reported of their capacity, and how far it may be overbooked.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Capacities {
    pub(super) hosts: BTreeMap<HostId, Capacity>,
    warnings: BTreeMap<PoolRef, PoolWarning>,
    memory_percent: Option<u32>,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct PoolWarning {
    is_nearly_full: bool,
    /// No rule reads this field, but it is part of the state hash that hosts of two versions
    /// compare.
    mailed_at: Timestamp,
}

impl Capacities {
    fn apply_measured(&mut self, CapacityMeasured { host, capacity }: &CapacityMeasured) {
        self.warnings
            .retain(|place, _| place.host != *host || room_of(capacity, &place.pool).is_some());
        self.hosts.insert(*host, capacity.clone());
    }

    pub(crate) fn apply_pool_judged(&mut self, judged: &PoolJudged, at: Timestamp) {
        let last = self
            .warnings
            .get(&judged.place)
            .map(|warning| warning.mailed_at);
        let mailed_at = if self.is_mail_due(judged, at) {
            at
        } else {
            last.unwrap_or(at)
        };
        self.warnings.insert(
            judged.place.clone(),
            PoolWarning {
                is_nearly_full: judged.is_nearly_full,
                mailed_at,
            },
        );
    }

    pub(crate) fn forget_host(&mut self, host: HostId) {
        self.hosts.remove(&host);
        self.warnings.retain(|place, _| place.host != host);
    }

    fn is_mail_due(&self, judged: &PoolJudged, at: Timestamp) -> bool {
        let last = self.warnings.get(&judged.place);
        judged.is_nearly_full
            && last.is_none_or(|last| at.since(last.mailed_at) >= POOL_MAIL_INTERVAL)
    }

    /// Whether a host has this MAC address, or sees it at a gateway.
    pub(crate) fn knows_mac(&self, mac: Mac) -> bool {
        mac == log_format::event::NetworkRouting::GATEWAY_MAC
            || self
                .hosts
                .values()
                .any(|capacity| capacity.taken_macs.contains(&mac))
    }
}

impl Inventory {
    /// What a host last reported of its memory and pools.
    pub fn capacity_of(&self, host: HostId) -> Option<&Capacity> {
        self.capacities.hosts.get(&host)
    }

    /// The limit for the total memory of a host's servers, in percent of the host's memory.
    pub fn memory_percent(&self) -> u32 {
        self.capacities
            .memory_percent
            .unwrap_or(DEFAULT_MEMORY_PERCENT)
    }

    /// The bytes of memory that a host's servers may have together; `None`: it has not reported.
    pub fn bookable_memory(&self, host: HostId) -> Option<u64> {
        Some(percent_of(
            self.capacity_of(host)?.memory_bytes,
            self.memory_percent().into(),
        ))
    }

    /// Whether a pool's host has reported that it is nearly full.
    pub fn is_nearly_full(&self, place: &PoolRef) -> bool {
        self.capacities
            .warnings
            .get(place)
            .is_some_and(|warning| warning.is_nearly_full)
    }

    /// Whether a host's capacity differs enough from the log's for a report.
    pub fn is_capacity_unrecorded(&self, host: HostId, measured: &Capacity) -> bool {
        let Some(known) = self.capacity_of(host) else {
            return true;
        };
        let has_changed = |current: &PoolRoom| {
            room_of(known, &current.pool).is_none_or(|recorded| {
                let step = percent_of(recorded.total_bytes, REPORTED_CHANGE_PERCENT);
                step < recorded
                    .free_bytes
                    .abs_diff(current.free_bytes)
                    .max(recorded.total_bytes.abs_diff(current.total_bytes))
                    || is_full(recorded) != is_full(current)
            })
        };
        (known.memory_bytes, known.processors, known.pools.len())
            != (
                measured.memory_bytes,
                measured.processors,
                measured.pools.len(),
            )
            || measured
                .taken_macs
                .iter()
                .any(|mac| !known.taken_macs.contains(mac))
            || measured.pools.iter().any(|pool_space| {
                has_changed(pool_space) || self.pool_fullness_change(host, pool_space).is_some()
            })
    }

    /// The event for a pool that has become nearly full, or has enough space again.
    fn pool_fullness_change(&self, host: HostId, pool_space: &PoolRoom) -> Option<PoolJudged> {
        let place = PoolRef {
            host,
            pool: pool_space.pool.clone(),
        };
        let &PoolRoom {
            total_bytes,
            free_bytes,
            ..
        } = pool_space;
        let was_nearly_full = self.is_nearly_full(&place);
        let min_free_percent = if was_nearly_full {
            NEARLY_FULL_PERCENT.1
        } else {
            NEARLY_FULL_PERCENT.0
        };
        let is_nearly_full = free_bytes < percent_of(total_bytes, min_free_percent);
        (is_nearly_full != was_nearly_full).then_some(PoolJudged {
            place,
            is_nearly_full,
            total_bytes,
            free_bytes,
        })
    }

    /// The bytes of a host's own memory that no server has; negative if it is overbooked, and
    /// `None` if the host has not reported.
    pub(crate) fn unbooked_memory(&self, host: HostId) -> Option<i128> {
        Some(
            i128::from(self.capacity_of(host)?.memory_bytes) - i128::from(self.booked_memory(host)),
        )
    }

    /// Whether a further server fits into the memory of a host and into its pool. A host that has
    /// not reported its capacity takes every server.
    pub(crate) fn has_room(&self, place: &PoolRef, spec: &ServerSpec) -> bool {
        self.has_room_beside(place, spec, self.booked_memory(place.host))
    }

    /// Whether a further server fits if the host's other servers have booked the given bytes of
    /// memory.
    pub(crate) fn has_room_beside(&self, place: &PoolRef, spec: &ServerSpec, booked: u64) -> bool {
        let wanted = booked.saturating_add(spec.memory_bytes);
        #[cfg(bug = "failover_without_room")]
        let wanted = if log_format::planted::is_on("failover_without_room") {
            0
        } else {
            wanted
        };
        self.bookable_memory(place.host)
            .is_none_or(|bookable| wanted <= bookable)
            && self
                .capacity_of(place.host)
                .is_none_or(|capacity| spec.memory_bytes <= capacity.memory_bytes)
            && !self.room_in(place).is_some_and(is_full)
    }

    fn room_in(&self, place: &PoolRef) -> Option<&PoolRoom> {
        room_of(self.capacity_of(place.host)?, &place.pool)
    }

    /// Converts bytes into millionths of a host's memory.
    pub(crate) fn memory_share_of(&self, host: HostId, bytes: u64) -> u128 {
        let memory = self
            .capacity_of(host)
            .map_or(ASSUMED_MEMORY_BYTES, |capacity| capacity.memory_bytes);
        u128::from(bytes) * 1_000_000 / u128::from(memory.max(1))
    }

    /// Whether a host or a router has this MAC address.
    pub(crate) fn knows_mac(&self, mac: Mac) -> bool {
        self.capacities.knows_mac(mac)
    }

    pub(crate) fn apply_capacity_measured(&mut self, measured: &CapacityMeasured) {
        self.capacities.apply_measured(measured);
    }

    pub(crate) fn apply_pool_judged(&mut self, judged: &PoolJudged, at: Timestamp) {
        self.capacities.apply_pool_judged(judged, at);
    }

    pub(crate) const fn apply_overbooking_set(&mut self, set: &OverbookingSet) {
        self.capacities.memory_percent = Some(set.memory_percent);
    }
}

impl Rules<'_> {
    pub(crate) fn record_capacity(&self, mut capacity: Capacity) -> Vec<Event> {
        let host = self.origin;
        capacity.taken_macs.truncate(Capacity::MAX_MACS);
        capacity.pools.retain(|room| {
            self.inventory
                .pool(&PoolRef {
                    host,
                    pool: room.pool.clone(),
                })
                .is_some()
        });
        if !self.inventory.is_capacity_unrecorded(host, &capacity) {
            return Vec::new();
        }
        let judged = capacity
            .pools
            .iter()
            .filter_map(|room| self.inventory.pool_fullness_change(host, room));
        let judged = Vec::from_iter(judged.map(Event::from));
        [CapacityMeasured { host, capacity }.into()]
            .into_iter()
            .chain(judged)
            .collect()
    }

    pub(crate) fn set_overbooking(&self, memory_percent: u32) -> Decided {
        self.rights.require(Privilege::StorageEdit)?;
        check_range(
            "memory_percent",
            memory_percent,
            MEMORY_PERCENT_RANGE.0,
            MEMORY_PERCENT_RANGE.1,
        )?;
        let is_new = memory_percent != self.inventory.memory_percent();
        Ok(Vec::from_iter(
            is_new.then(|| OverbookingSet { memory_percent }.into()),
        ))
    }

    /// Refuses a further server for which the host lacks memory, or the pool lacks space. A host
    /// that has not reported its capacity takes every server.
    pub(crate) fn require_capacity(
        &self,
        place: &PoolRef,
        spec: &ServerSpec,
    ) -> Result<(), Refused> {
        self.require_memory(place.host, spec.memory_bytes, 0)?;
        self.inventory
            .room_in(place)
            .filter(|room| is_full(room))
            .map_or(Ok(()), |room| {
                let [free, total] = [room.free_bytes, room.total_bytes].map(format_bytes);
                Err(self.no_room_error(place, &format!("has {free} free of {total}")))
            })
    }

    /// Refuses new limits that a pool cannot enforce: a disk larger than the pool, or an I/O limit
    /// on ZFS.
    pub(crate) fn check_limits_in_pool(
        &self,
        place: &PoolRef,
        new: &[ServerOption],
    ) -> Result<(), Refused> {
        let is_zfs = self
            .inventory
            .pool(place)
            .is_some_and(|pool| pool.kind == StoreKind::Zfs);
        if is_zfs && let Some(mbps) = ServerOption::io_mbps(new) {
            let advice =
                "cannot be kept on ZFS, which reads and writes in threads of its own; leave it out";
            return Err(Refused::invalid("io_mbps", &mbps.to_string(), advice));
        }
        match (ServerOption::disk_bytes(new), self.inventory.room_in(place)) {
            (Some(&disk), Some(room)) if room.total_bytes < disk => {
                let [disk, total] = [disk, room.total_bytes].map(format_bytes);
                Err(self
                    .no_room_error(place, &format!("holds {total}, less than a disk of {disk}")))
            }
            _ => Ok(()),
        }
    }

    /// Refuses to raise a server's memory from `current_bytes` to `bytes` if its host lacks that
    /// much.
    pub(crate) fn require_memory(
        &self,
        host: HostId,
        bytes: u64,
        current_bytes: u64,
    ) -> Result<(), Refused> {
        let (Some(capacity), Some(bookable)) = (
            self.inventory.capacity_of(host),
            self.inventory.bookable_memory(host),
        ) else {
            return Ok(());
        };
        let booked = self
            .inventory
            .booked_memory(host)
            .saturating_sub(current_bytes);
        if bytes <= current_bytes || (bytes <= capacity.memory_bytes && booked + bytes <= bookable)
        {
            return Ok(());
        }
        let free = bookable.saturating_sub(booked).min(capacity.memory_bytes);
        let [total, bookable, booked, bytes, free] =
            [capacity.memory_bytes, bookable, booked, bytes, free].map(format_bytes);
        // Only the provider may see the total of the other customers' servers.
        let detail = match self.is_provider() {
            true => RefusalText::advised(
                format!(
                    "{bytes} of memory do not fit on host {}, where {free} are left: it has {total}, \
                     its servers may have {bookable} together, and others have {booked}",
                    self.host_name(host)
                ),
                "see `palisade capacity show`",
            ),
            false => format!(
                "{bytes} of memory do not fit on the host, where {free} are left; ask the provider"
            )
            .into(),
        };
        Err(Refused::conflict("no_capacity", detail))
    }

    fn no_room_error(&self, place: &PoolRef, numbers: &str) -> Refused {
        let pool = &place.pool;
        let host = self.host_name(place.host);
        let detail = RefusalText::advised(
            format!("the pool {pool} of host {host} {numbers}"),
            "`palisade storage grow` makes it larger",
        );
        Refused::conflict("no_capacity", detail)
    }
}

fn is_full(pool_space: &PoolRoom) -> bool {
    pool_space.free_bytes < percent_of(pool_space.total_bytes, FULL_PERCENT)
}

fn percent_of(amount: u64, percent: u64) -> u64 {
    u64::try_from(u128::from(amount) * u128::from(percent) / 100).unwrap_or(u64::MAX)
}

fn room_of<'a>(capacity: &'a Capacity, pool: &str) -> Option<&'a PoolRoom> {
    capacity
        .pools
        .iter()
        .find(|pool_space| pool_space.pool == pool)
}

pub(crate) fn paired_with(
    pairs: &BTreeSet<(ServerId, ServerId)>,
    id: ServerId,
) -> impl Iterator<Item = ServerId> {
    pairs
        .range((id, ServerId::new([0; 16]))..=(id, ServerId::new([u8::MAX; 16])))
        .map(|(_, other)| *other)
}
