//! Passes the servers and data of a host to the reinstalled machine that replaces it.

use log_format::event::{
    Condition, HostReplaced, LeftoverKind, Pool, PoolRef, SnapshotPurpose, StoreKind, TaskKind,
};
use log_format::ids::{HostId, RecoveryPointId, ServerId};
use log_format::time::Timestamp;

use super::Inventory;

/// The replacement of a host by its reinstalled machine. Data in a shared pool stays with the
/// former host, and is passed on as after any removal.
pub(crate) struct HostTransfer {
    pub(crate) former: HostId,
    pub(crate) host: HostId,
    shared_pools: Vec<Pool>,
    local_pools: Vec<Pool>,
}

impl HostTransfer {
    /// Gives a local pool of the former host to the new one. Returns whether it was such a pool.
    pub(crate) fn apply_to_place(&self, place: &mut PoolRef) -> bool {
        let is_shared = || self.shared_pools.iter().any(|pool| pool.name == place.pool);
        let is_transferred = place.host == self.former && !is_shared();
        if is_transferred {
            place.host = self.host;
        }
        is_transferred
    }

    pub(crate) fn apply_to_host(&self, host: &mut HostId) {
        if *host == self.former {
            *host = self.host;
        }
    }
}

impl Inventory {
    /// The pools that a reinstalled host had before, and has yet to adopt.
    pub fn pools_to_adopt(&self, host: HostId) -> &[Pool] {
        self.awaited_pools.get(&host).map_or(&[], Vec::as_slice)
    }

    /// Describes what passes from a host to the reinstalled machine that replaces it.
    pub(crate) fn host_transfer(&self, replaced: &HostReplaced) -> HostTransfer {
        let pools = self
            .host(replaced.former)
            .map(|known| known.capabilities.pools.clone());
        let (shared_pools, local_pools) = pools
            .into_iter()
            .flatten()
            .partition(|pool| pool.kind == StoreKind::Rbd);
        HostTransfer {
            former: replaced.former,
            host: replaced.host,
            shared_pools,
            local_pools,
        }
    }

    /// Applies the replacement of a host, and returns the servers that the new host has got.
    pub(crate) fn transfer_host(
        &mut self,
        transfer: &HostTransfer,
        at: Timestamp,
    ) -> Vec<ServerId> {
        let mut awaited = transfer.local_pools.clone();
        awaited.extend(
            self.awaited_pools
                .remove(&transfer.former)
                .unwrap_or_default(),
        );
        if !awaited.is_empty() {
            self.awaited_pools.insert(transfer.host, awaited);
        }
        let mut transferred = Vec::new();
        for server in self.servers.values_mut() {
            if let Some(place) = &mut server.former_place {
                transfer.apply_to_place(place);
            }
            if transfer.apply_to_place(&mut server.place) {
                server.generation += 1;
                server.is_reconciled = false;
                server.condition = (Condition::Stopped(None), at);
                server.waived_at = None;
                transferred.push(server.id);
            }
        }
        for point in self.points.values_mut().flatten() {
            transfer.apply_to_place(&mut point.place);
            if let SnapshotPurpose::Base(target) = &mut point.purpose {
                transfer.apply_to_place(target);
            }
        }
        for task in self.tasks.values_mut().filter(|task| task.end.is_none()) {
            transfer.apply_to_place(&mut task.at);
            if let TaskKind::Rollback { from, .. } = &mut task.work {
                transfer.apply_to_place(from);
            }
        }
        for (mut leftover, task) in std::mem::take(&mut self.leftovers) {
            // The reinstalled host must stop and snapshot a volume before it wipes it.
            if transfer.apply_to_place(&mut leftover.place)
                && let LeftoverKind::Volume(epoch) = leftover.remains
            {
                let point = u128::from_be_bytes(leftover.server.get()) ^ u128::from(at.nanos());
                leftover.remains =
                    LeftoverKind::Diverged(epoch, RecoveryPointId::new(point.to_be_bytes()));
            }
            self.leftovers.insert(leftover, task);
        }
        for added in self.images.values_mut() {
            for mut place in std::mem::take(&mut added.places) {
                transfer.apply_to_place(&mut place);
                added.places.insert(place);
            }
        }
        transferred
    }
}
