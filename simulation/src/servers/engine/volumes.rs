//! Makes, finds and removes a server's volumes. During a move within its host it has two. This
//! follows the product's `service/volumes.rs` and `service/fences.rs`.

use engine_protocol::{Contents, EpochToken, VOLUME_IN_THE_WAY};
use log_format::event::{Problem, ProblemCode, RecoveryPoint};
use log_format::ids::{Epoch, RecoveryPointId, ServerId};
use projections::copies::Copies;
use projections::inventory::{Report, Server};

use super::store::Volume;
use super::{Ceph, Engine, EngineDefect, SHARED, SnapshotKey, problem};

/// What a service knows of a server's volumes.
#[derive(Clone, Default)]
pub(super) struct Record {
    /// The pool of the volume that was last made or started, and the epoch in which that happened.
    volume: Option<(String, Epoch)>,
    second_pool: Option<String>,
    /// The epoch of the last move within the host whose other volume is gone.
    dropped: Option<Epoch>,
}

impl Engine {
    pub(in crate::servers) fn pool_of(&self, server: ServerId) -> Option<&str> {
        Some(&self.records.get(&server)?.volume.as_ref()?.0)
    }

    fn pools_of(&self, server: ServerId) -> Vec<String> {
        let second = self
            .records
            .get(&server)
            .and_then(|record| record.second_pool.clone());
        self.pool_of(server)
            .map(str::to_owned)
            .into_iter()
            .chain(second)
            .collect()
    }

    /// Records the pool as the server's current one, if it has none or this was its second one.
    pub(super) fn record_use(&mut self, epoch_token: EpochToken, pool: &str) {
        let record = self.records.entry(epoch_token.server).or_default();
        if record.volume.is_none() || record.second_pool.as_deref() == Some(pool) {
            record.second_pool = record
                .volume
                .replace((pool.to_owned(), epoch_token.epoch))
                .map(|(pool, _)| pool);
        }
    }

    fn pool_of_local_volume(&self, server: ServerId) -> Option<String> {
        self.disk
            .volumes
            .keys()
            .find(|key| key.0 == server && !self.is_unmounted)
            .map(|key| key.1.clone())
    }

    pub(super) fn record_found_volume(&mut self, epoch_token: EpochToken) {
        if let Some(pool) = self.pool_of_local_volume(epoch_token.server)
            && self.pool_of(epoch_token.server).is_none()
        {
            self.record_use(
                EpochToken {
                    epoch: Epoch::default(),
                    ..epoch_token
                },
                &pool,
            );
        }
    }

    /// Refuses if a local volume of the server is in this pool, or is not recorded.
    pub(super) fn check_vacant(
        &mut self,
        ceph: &mut Ceph,
        server: ServerId,
        pool: &str,
    ) -> Result<(), Problem> {
        if pool != SHARED {
            self.open_store(ceph, pool, server)?;
        }
        match self
            .pool_of_local_volume(server)
            .filter(|local_volume| local_volume == pool || self.pool_of(server).is_none())
        {
            Some(_) => Err(Problem::new(ProblemCode::Invalid, VOLUME_IN_THE_WAY)),
            None => Ok(()),
        }
    }

    pub(super) fn forget_volumes(&mut self, server: ServerId) {
        self.records
            .entry(server)
            .and_modify(|record| (record.volume, record.second_pool) = (None, None));
    }

    fn is_recorded(&self, epoch_token: EpochToken, pool: &str) -> bool {
        self.records
            .get(&epoch_token.server)
            .is_some_and(|record| record.volume == Some((pool.to_owned(), epoch_token.epoch)))
    }

    /// The pool and the writes of a server's volume. The one that it has last used comes first.
    pub(super) fn find_volume(
        &mut self,
        ceph: &mut Ceph,
        server: ServerId,
    ) -> Result<Option<(String, u64)>, Problem> {
        let mut pools = self.pools_of(server);
        pools.extend(
            self.disk
                .volumes
                .keys()
                .filter(|key| key.0 == server)
                .map(|key| key.1.clone()),
        );
        for pool in pools {
            if let Some(volume) = self.open_store(ceph, &pool, server)?.volume(server, &pool) {
                return Ok(Some((pool, volume.writes)));
            }
        }
        Ok(None)
    }

    /// Records a new volume, and makes its draft. Returns whether it has yet to be filled.
    pub(super) fn draft_volume(
        &mut self,
        ceph: &mut Ceph,
        epoch_token: EpochToken,
        pool: &str,
        is_second: bool,
    ) -> Result<bool, Problem> {
        let server = epoch_token.server;
        let volume_exists = self
            .open_store(ceph, pool, server)?
            .volume(server, pool)
            .is_some();
        self.admit_epoch(epoch_token)?;
        let current_pool = self.find_volume(ceph, server)?.map(|(pool, _)| pool);
        if volume_exists || (current_pool.is_some() && !is_second) {
            return if self.is_recorded(epoch_token, pool) {
                Ok(false)
            } else {
                Err(problem(ProblemCode::Invalid))
            };
        }
        let record = self.records.entry(server).or_default();
        record.volume = Some((pool.to_owned(), epoch_token.epoch));
        record.second_pool = current_pool;
        self.open_store(ceph, pool, server)?.drafts.insert(server);
        Ok(true)
    }

    /// Fills the draft, unless the volume already exists.
    pub(super) fn make_volume(
        &mut self,
        ceph: &mut Ceph,
        epoch_token: EpochToken,
        pool: &str,
        contents: &Contents,
    ) -> Result<(), Problem> {
        let store = self.open_store(ceph, pool, epoch_token.server)?;
        store.drafts.remove(&epoch_token.server);
        if store.volume(epoch_token.server, pool).is_some() {
            return Ok(());
        }
        let writes = match contents {
            Contents::Template(_) | Contents::Image(_) | Contents::Added(_) => 0,
            Contents::Point { of, point } => self
                .open_store(ceph, pool, *of)?
                .snapshot(pool, *of, *point)?,
        };
        self.commit_volume(ceph, epoch_token, pool, writes)
    }

    /// Makes a volume from data that has come from outside the host's pools.
    pub(in crate::servers) fn fill_volume(
        &mut self,
        ceph: &mut Ceph,
        epoch_token: EpochToken,
        pool: &str,
        writes: u64,
    ) -> Result<(), Problem> {
        if self.draft_volume(ceph, epoch_token, pool, false)? {
            self.commit_volume(ceph, epoch_token, pool, writes)
        } else {
            Ok(())
        }
    }

    fn commit_volume(
        &mut self,
        ceph: &mut Ceph,
        EpochToken { server, epoch }: EpochToken,
        pool: &str,
        writes: u64,
    ) -> Result<(), Problem> {
        self.records.entry(server).or_default().volume = Some((pool.to_owned(), epoch));
        let store = self.open_store(ceph, pool, server)?;
        store.drafts.remove(&server);
        store
            .volumes
            .insert((server, pool.to_owned()), Volume { epoch, writes });
        Ok(())
    }

    /// The first half of a replacement, after which the server has no volume.
    pub(super) fn remove_replaced_volume(
        &mut self,
        ceph: &mut Ceph,
        epoch_token: EpochToken,
        pool: &str,
        point: RecoveryPointId,
    ) -> Result<(), Problem> {
        self.admit_epoch(epoch_token)?;
        let found = self.find_volume(ceph, epoch_token.server)?;
        if found.is_some() && self.is_recorded(epoch_token, pool) {
            return Ok(());
        }
        if self.guests.contains_key(&epoch_token.server)
            || found.is_some_and(|(found, _)| found != pool)
        {
            return Err(problem(ProblemCode::Invalid));
        }
        let store = self.open_store(ceph, pool, epoch_token.server)?;
        store
            .snapshot(pool, epoch_token.server, point)
            .map(|_| store.wipe(epoch_token.server, pool))
    }

    pub(super) fn wipe(&mut self, ceph: &mut Ceph, server: ServerId) -> Result<(), Problem> {
        self.pools_of(server)
            .iter()
            .try_for_each(|pool| self.wipe_in(ceph, pool, server))?;
        self.remove_if_empty(ceph, server, true)
            .map(|()| self.forget_volumes(server))
    }

    fn wipe_in(&mut self, ceph: &mut Ceph, pool: &str, server: ServerId) -> Result<(), Problem> {
        if pool == SHARED
            && self
                .remove_if_empty(ceph, server, true)
                .map(|()| !self.images.contains_key(&server))?
        {
            return Ok(());
        }
        self.open_store(ceph, pool, server)
            .map(|store| store.wipe(server, pool))
    }

    pub(super) fn drop_volume(
        &mut self,
        ceph: &mut Ceph,
        EpochToken { server, epoch }: EpochToken,
        pool: &str,
    ) -> Result<(), Problem> {
        let known = self.epochs.entry(server).or_default();
        *known = (*known).max((epoch.next(), false));
        if Some(epoch) <= self.records.get(&server).and_then(|record| record.dropped) {
            return Ok(());
        }
        if matches!(self.pools_of(server).as_slice(), [one, other] if one == pool || other == pool)
        {
            self.wipe_in(ceph, pool, server)?;
        }
        if pool == SHARED {
            self.remove_if_empty(ceph, server, true)?;
        }
        let record = self.records.entry(server).or_default();
        let remaining_pool = record.second_pool.take().filter(|second| second != pool);
        record.volume = remaining_pool
            .map(|remaining_pool| (remaining_pool, epoch))
            .or(record.volume.take());
        record.dropped = Some(epoch);
        Ok(())
    }

    pub(super) fn snapshot(
        &mut self,
        ceph: &mut Ceph,
        server: ServerId,
        point: RecoveryPointId,
    ) -> Result<(), Problem> {
        let (pool, writes) = self
            .find_volume(ceph, server)?
            .ok_or_else(|| problem(ProblemCode::Missing))?;
        let defect = self.defect;
        let store = self.open_store(ceph, &pool, server)?;
        let key = (pool, server, point);
        if defect != Some(EngineDefect::DroppedComesBack) {
            store.refuse_dropped(&key)?;
        }
        store.snapshots.entry(key).or_insert(writes);
        Ok(())
    }

    /// The report on the snapshots that the log names in a server's local pool, if any are missing.
    pub(in crate::servers) fn lost_snapshots(
        &self,
        copies: Copies<'_>,
        server: &Server,
    ) -> Option<Report> {
        let pool = &server.place.pool;
        if server.place.host != self.host || pool == SHARED || self.is_unmounted || !self.is_up() {
            return None;
        }
        let is_lost = |point: &&RecoveryPoint| {
            point.place == server.place
                && copies.repository_of(point).is_none()
                && self.disk.snapshot(pool, server.id, point.id).is_err()
        };
        let points = Vec::from_iter(
            copies
                .inventory()
                .points_of(server.id)
                .iter()
                .filter(is_lost)
                .map(|point| point.id),
        );
        (!points.is_empty()).then(|| Report::Lost {
            server: server.id,
            pool: pool.clone(),
            points,
        })
    }

    pub(super) fn drop_snapshot(
        &mut self,
        ceph: &mut Ceph,
        key: SnapshotKey,
    ) -> Result<(), Problem> {
        let is_shared = key.0 == SHARED;
        let server = key.1;
        if is_shared
            && self
                .remove_if_empty(ceph, server, false)
                .map(|()| !self.images.contains_key(&server))?
        {
            return Ok(());
        }
        let store = self.open_store(ceph, &key.0, server)?;
        store.snapshots.remove(&key);
        store.partial_snapshots.remove(&key);
        store.dropped.insert(key);
        if is_shared {
            self.remove_if_empty(ceph, server, false)
        } else {
            Ok(())
        }
    }

    /// Lets a guest change its volume. `None`: the write has not arrived.
    pub(in crate::servers) fn write(
        &mut self,
        ceph: &mut Ceph,
        server: ServerId,
        update_writes: impl FnOnce(u64) -> u64,
    ) -> Option<u64> {
        let (pool, cached) = self.caches.get_mut(&server)?;
        let is_shared = pool == SHARED;
        let store = if is_shared {
            ceph.accepts_writes(server, self.host)
                .then_some(&mut ceph.store)?
        } else {
            &mut self.disk
        };
        let volume = store.volumes.get_mut(&(server, pool.clone()))?;
        if is_shared && volume.writes != *cached {
            ceph.foreign_write.get_or_insert((server, self.host));
        }
        volume.writes = update_writes(volume.writes);
        *cached = volume.writes;
        Some(volume.writes)
    }
}
