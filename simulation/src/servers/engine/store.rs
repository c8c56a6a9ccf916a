//! What the disks of one host hold, or all images in Ceph.

use std::collections::{BTreeMap, BTreeSet};

use log_format::event::{Problem, ProblemCode};
use log_format::ids::{Epoch, RecoveryPointId, ServerId};

use super::problem;

/// A snapshot in a pool.
pub(in crate::servers) type SnapshotKey = (String, ServerId, RecoveryPointId);

#[derive(Debug, Clone, Copy)]
pub(in crate::servers) struct Volume {
    pub(in crate::servers) epoch: Epoch,
    pub(in crate::servers) writes: u64,
}

#[derive(Clone, Default)]
pub(in crate::servers) struct Store {
    /// The volumes, by server and pool.
    pub(in crate::servers) volumes: BTreeMap<(ServerId, String), Volume>,
    pub(in crate::servers) drafts: BTreeSet<ServerId>,
    pub(in crate::servers) snapshots: BTreeMap<SnapshotKey, u64>,
    /// Snapshots of which a part has arrived.
    pub(in crate::servers) partial_snapshots: BTreeSet<SnapshotKey>,
    /// Dropped snapshots, which are neither taken nor received again, except for a rollback.
    pub(in crate::servers) dropped: BTreeSet<SnapshotKey>,
}

impl Store {
    pub(in crate::servers) fn volume(&self, server: ServerId, pool: &str) -> Option<Volume> {
        self.volumes.get(&(server, pool.to_owned())).copied()
    }

    pub(in crate::servers) fn snapshot(
        &self,
        pool: &str,
        server: ServerId,
        point: RecoveryPointId,
    ) -> Result<u64, Problem> {
        self.snapshots
            .get(&(pool.to_owned(), server, point))
            .copied()
            .ok_or_else(|| problem(ProblemCode::Missing))
    }

    /// The contents of each volume and each snapshot, with its server.
    pub(in crate::servers) fn holdings(&self) -> impl Iterator<Item = (ServerId, u64)> {
        let volumes = self
            .volumes
            .iter()
            .map(|((server, _), volume)| (*server, volume.writes));
        volumes.chain(
            self.snapshots
                .iter()
                .map(|((_, server, _), writes)| (*server, *writes)),
        )
    }

    pub(in crate::servers) fn refuse_dropped(&self, key: &SnapshotKey) -> Result<(), Problem> {
        if self.dropped.contains(key) {
            Err(problem(ProblemCode::Invalid))
        } else {
            Ok(())
        }
    }

    pub(super) fn wipe(&mut self, server: ServerId, pool: &str) {
        self.volumes.remove(&(server, pool.to_owned()));
        self.drafts.remove(&server);
    }

    /// Removes all of a server's data, including its snapshots.
    pub(super) fn forget(&mut self, server: ServerId) {
        self.volumes.retain(|key, _| key.0 != server);
        self.drafts.remove(&server);
        self.snapshots.retain(|key, _| key.1 != server);
        self.partial_snapshots.retain(|key| key.1 != server);
        self.dropped.retain(|key| key.1 != server);
    }
}
