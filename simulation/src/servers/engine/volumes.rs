//! Makes, finds and removes a server's volumes. During a move within its host it has two. This
//! follows the product's `service/volumes.rs` and `service/fences.rs`.

use engine_protocol::{Contents, Fence, VOLUME_IN_THE_WAY};
use log_format::event::{RecoveryPoint, Problem, ProblemCode};
use log_format::ids::{Epoch, RecoveryPointId, VpsId};
use projections::decide::{Compute, Report, Vps};

use super::store::Volume;
use super::{Ceph, Engine, EngineDefect, Key, SHARED, problem};

/// What a service knows of a server's volumes.
#[derive(Clone, Default)]
pub(super) struct Record {
    /// The pool of the volume that was last made or started, and the epoch of that.
    volume: Option<(String, Epoch)>,
    second: Option<String>,
    /// The epoch of the last move within the host whose other volume is gone.
    dropped: Option<Epoch>,
}

impl Engine {
    pub(in crate::servers) fn pool_of(&self, vps: VpsId) -> Option<&str> {
        Some(&self.records.get(&vps)?.volume.as_ref()?.0)
    }

    fn pools_of(&self, vps: VpsId) -> Vec<String> {
        let second = self.records.get(&vps).and_then(|own| own.second.clone());
        self.pool_of(vps).map(str::to_owned).into_iter().chain(second).collect()
    }

    pub(super) fn record_use(&mut self, fence: Fence, pool: &str) {
        let record = self.records.entry(fence.vps).or_default();
        if record.volume.is_none() || record.second.as_deref() == Some(pool) {
            record.second = record.volume.replace((pool.to_owned(), fence.epoch)).map(|(pool, _)| pool);
        }
    }

    fn local_volume(&self, vps: VpsId) -> Option<String> {
        self.disk.volumes.keys().find(|key| key.0 == vps && !self.is_unmounted).map(|key| key.1.clone())
    }

    pub(super) fn record_found_volume(&mut self, fence: Fence) {
        if let Some(pool) = self.local_volume(fence.vps).filter(|_| self.pool_of(fence.vps).is_none()) {
            self.record_use(Fence { epoch: Epoch::default(), ..fence }, &pool);
        }
    }

    pub(super) fn check_vacant(&mut self, ceph: &mut Ceph, vps: VpsId, pool: &str) -> Result<(), Problem> {
        if pool != SHARED {
            self.store(ceph, pool, vps)?;
        }
        match self.local_volume(vps).filter(|own| own == pool || self.pool_of(vps).is_none()) {
            Some(_) => Err(Problem::new(ProblemCode::Invalid, VOLUME_IN_THE_WAY)),
            None => Ok(()),
        }
    }

    pub(super) fn forget_volumes(&mut self, vps: VpsId) {
        self.records.entry(vps).and_modify(|own| (own.volume, own.second) = (None, None));
    }

    fn is_recorded(&self, fence: Fence, pool: &str) -> bool {
        self.records.get(&fence.vps).is_some_and(|own| own.volume == Some((pool.to_owned(), fence.epoch)))
    }

    /// The pool and the writes of a server's volume. The one that it has last used comes first.
    pub(super) fn find(&mut self, ceph: &mut Ceph, vps: VpsId) -> Result<Option<(String, u64)>, Problem> {
        let mut pools = self.pools_of(vps);
        pools.extend(self.disk.volumes.keys().filter(|key| key.0 == vps).map(|key| key.1.clone()));
        for pool in pools {
            if let Some(volume) = self.store(ceph, &pool, vps)?.volume(vps, &pool) {
                return Ok(Some((pool, volume.writes)));
            }
        }
        Ok(None)
    }

    /// Records a new volume, and makes its draft. Returns whether it has yet to be filled.
    pub(super) fn draft(
        &mut self,
        ceph: &mut Ceph,
        fence: Fence,
        pool: &str,
        is_second: bool,
    ) -> Result<bool, Problem> {
        let vps = fence.vps;
        let is_there = self.store(ceph, pool, vps)?.volume(vps, pool).is_some();
        self.admit(fence)?;
        let present = self.find(ceph, vps)?.map(|(pool, _)| pool);
        if is_there || (present.is_some() && !is_second) {
            return if self.is_recorded(fence, pool) {
                Ok(false)
            } else {
                Err(problem(ProblemCode::Invalid))
            };
        }
        let record = self.records.entry(vps).or_default();
        (record.volume, record.second) = (Some((pool.to_owned(), fence.epoch)), present);
        self.store(ceph, pool, vps)?.drafts.insert(vps);
        Ok(true)
    }

    /// Fills the draft, unless the volume is there.
    pub(super) fn make_volume(
        &mut self,
        ceph: &mut Ceph,
        fence: Fence,
        pool: &str,
        contents: &Contents,
    ) -> Result<(), Problem> {
        let store = self.store(ceph, pool, fence.vps)?;
        store.drafts.remove(&fence.vps);
        if store.volume(fence.vps, pool).is_some() {
            return Ok(());
        }
        let writes = match contents {
            Contents::Template(_) | Contents::Image(_) | Contents::Added(_) => 0,
            Contents::Point { of, point } => self.store(ceph, pool, *of)?.snapshot(pool, *of, *point)?,
        };
        self.keep_volume(ceph, fence, pool, writes)
    }

    /// Makes a volume from data that has come from outside the host's pools.
    pub(in crate::servers) fn fill_volume(
        &mut self,
        ceph: &mut Ceph,
        fence: Fence,
        pool: &str,
        writes: u64,
    ) -> Result<(), Problem> {
        if self.draft(ceph, fence, pool, false)? {
            self.keep_volume(ceph, fence, pool, writes)
        } else {
            Ok(())
        }
    }

    fn keep_volume(
        &mut self,
        ceph: &mut Ceph,
        Fence { vps, epoch }: Fence,
        pool: &str,
        writes: u64,
    ) -> Result<(), Problem> {
        self.records.entry(vps).or_default().volume = Some((pool.to_owned(), epoch));
        let store = self.store(ceph, pool, vps)?;
        store.drafts.remove(&vps);
        store.volumes.insert((vps, pool.to_owned()), Volume { epoch, writes });
        Ok(())
    }

    /// The first half of a replacement, after which the server has no volume.
    pub(super) fn remove_replaced_volume(
        &mut self,
        ceph: &mut Ceph,
        fence: Fence,
        pool: &str,
        point: RecoveryPointId,
    ) -> Result<(), Problem> {
        self.admit(fence)?;
        let found = self.find(ceph, fence.vps)?;
        if found.is_some() && self.is_recorded(fence, pool) {
            return Ok(());
        }
        if self.guests.contains_key(&fence.vps) || found.is_some_and(|(own, _)| own != pool) {
            return Err(problem(ProblemCode::Invalid));
        }
        let store = self.store(ceph, pool, fence.vps)?;
        store.snapshot(pool, fence.vps, point).map(|_| store.wipe(fence.vps, pool))
    }

    pub(super) fn wipe(&mut self, ceph: &mut Ceph, vps: VpsId) -> Result<(), Problem> {
        self.pools_of(vps).iter().try_for_each(|pool| self.wipe_in(ceph, pool, vps))?;
        self.remove_if_empty(ceph, vps, true).map(|()| self.forget_volumes(vps))
    }

    fn wipe_in(&mut self, ceph: &mut Ceph, pool: &str, vps: VpsId) -> Result<(), Problem> {
        if pool == SHARED
            && self.remove_if_empty(ceph, vps, true).map(|()| !self.images.contains_key(&vps))?
        {
            return Ok(());
        }
        self.store(ceph, pool, vps).map(|store| store.wipe(vps, pool))
    }

    pub(super) fn drop_volume(
        &mut self,
        ceph: &mut Ceph,
        Fence { vps, epoch }: Fence,
        pool: &str,
    ) -> Result<(), Problem> {
        let known = self.fences.entry(vps).or_default();
        *known = (*known).max((epoch.next(), false));
        if Some(epoch) <= self.records.get(&vps).and_then(|own| own.dropped) {
            return Ok(());
        }
        if matches!(self.pools_of(vps).as_slice(), [one, other] if one == pool || other == pool) {
            self.wipe_in(ceph, pool, vps)?;
        }
        if pool == SHARED {
            self.remove_if_empty(ceph, vps, true)?;
        }
        let record = self.records.entry(vps).or_default();
        let kept = record.second.take().filter(|second| second != pool);
        (record.volume, record.dropped) =
            (kept.map(|kept| (kept, epoch)).or(record.volume.take()), Some(epoch));
        Ok(())
    }

    pub(super) fn snapshot(&mut self, ceph: &mut Ceph, vps: VpsId, point: RecoveryPointId) -> Result<(), Problem> {
        let (pool, writes) = self.find(ceph, vps)?.ok_or_else(|| problem(ProblemCode::Missing))?;
        let (defect, store, key) = (self.defect, self.store(ceph, &pool, vps)?, (pool, vps, point));
        if defect != Some(EngineDefect::DroppedComesBack) {
            store.refuse_dropped(&key)?;
        }
        store.snapshots.entry(key).or_insert(writes);
        Ok(())
    }

    /// The report on the snapshots that the log names in a server's local pool, if any are missing.
    pub(in crate::servers) fn lost_snapshots(&self, compute: &Compute, vps: &Vps) -> Option<Report> {
        let pool = &vps.place.pool;
        if vps.place.host != self.host || pool == SHARED || self.is_unmounted || !self.is_up() {
            return None;
        }
        let is_lost = |point: &&RecoveryPoint| {
            point.place == vps.place
                && compute.repository_of(point).is_none()
                && self.disk.snapshot(pool, vps.id, point.id).is_err()
        };
        let points = Vec::from_iter(compute.points_of(vps.id).iter().filter(is_lost).map(|point| point.id));
        (!points.is_empty()).then(|| Report::Lost { vps: vps.id, pool: pool.clone(), points })
    }

    pub(super) fn drop_snapshot(&mut self, ceph: &mut Ceph, key: Key) -> Result<(), Problem> {
        let (is_shared, vps) = (key.0 == SHARED, key.1);
        if is_shared && self.remove_if_empty(ceph, vps, false).map(|()| !self.images.contains_key(&vps))? {
            return Ok(());
        }
        let store = self.store(ceph, &key.0, vps)?;
        store.snapshots.remove(&key);
        store.spools.remove(&key);
        store.dropped.insert(key);
        if is_shared { self.remove_if_empty(ceph, vps, false) } else { Ok(()) }
    }

    /// Lets a guest change its volume. `None`: the write has not arrived.
    pub(in crate::servers) fn write(
        &mut self,
        ceph: &mut Ceph,
        vps: VpsId,
        next: impl FnOnce(u64) -> u64,
    ) -> Option<u64> {
        let (pool, cached) = self.caches.get_mut(&vps)?;
        let is_shared = pool == SHARED;
        let store = if is_shared {
            ceph.takes_writes(vps, self.host).then_some(&mut ceph.store)?
        } else {
            &mut self.disk
        };
        let volume = store.volumes.get_mut(&(vps, pool.clone()))?;
        if is_shared && volume.writes != *cached {
            ceph.foreign_write.get_or_insert((vps, self.host));
        }
        volume.writes = next(volume.writes);
        *cached = volume.writes;
        Some(volume.writes)
    }
}
