//! Read-only requests: what a pool holds, and whether this host could start a server.

use std::fs;
use std::sync::Arc;

use engine_protocol::format_bytes;
use engine_protocol::{RunConfig, TargetRequirements, VOLUME_IN_THE_WAY};
use log_format::event::{Problem, ProblemCode, StoreKind};
use log_format::ids::{RecoveryPointId, ServerId};

use super::{Service, engine, find_guest};
use crate::context::CallContext;
use crate::network::bridges;
use crate::problem::{IoContext, invalid, missing, quoted};
use crate::stores::{PointKey, SPARE_BYTES, Snapshot, StreamHeader, VolumeStore, no_snapshot};

impl Service {
    pub(super) fn recovery_point_ids(
        &self,
        server: ServerId,
        pool: &str,
    ) -> Result<Vec<RecoveryPointId>, Problem> {
        Ok(self
            .snapshots(server, pool)?
            .iter()
            .map(|snapshot| snapshot.point)
            .collect())
    }

    /// Estimates the bytes of a full, non-incremental stream of a snapshot.
    pub(super) fn full_stream_bytes(
        &self,
        server: ServerId,
        pool: &str,
        point: RecoveryPointId,
        context: &CallContext,
    ) -> Result<u64, Problem> {
        let snapshot = self
            .snapshots(server, pool)?
            .into_iter()
            .find(|snapshot| snapshot.point == point);
        let header = StreamHeader {
            server,
            snapshot: snapshot.ok_or_else(|| no_snapshot(point))?,
            base: None,
        };
        self.pools.get(pool)?.estimate(&header, context)
    }

    pub(super) fn check_requirements(
        &self,
        needs: &TargetRequirements,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let TargetRequirements {
            server,
            definition,
            point,
            is_memory_checked,
        } = needs;
        let free_bytes = match self.pools.shared(&definition.pool) {
            Ok(pool) => check_engine(definition)
                .and_then(|()| pool.probe())
                .map(|()| 0)?,
            Err(_) => self
                .store_for(definition)
                .and_then(|_| self.free_bytes(&definition.pool))?,
        };
        bridges::check_all(definition)?;
        // A server that already runs here needs no further memory.
        if *is_memory_checked && find_guest(&self.server_dirs.of(*server)).is_none() {
            check_memory(definition.memory_bytes)?;
        }
        point.map_or(Ok(()), |point| {
            self.check_point((*server, point), &definition.pool, free_bytes, context)
        })?;
        // This check comes last, so that its error shows the cluster that all other checks have
        // passed.
        let is_in_the_way =
            |pool: &String| *pool == definition.pool || self.epochs.pool_of(*server).is_none();
        self.local_pool_with(*server)
            .filter(is_in_the_way)
            .map_or(Ok(()), |_| Err(invalid(VOLUME_IN_THE_WAY)))
    }

    /// The store of a server's pool. Fails if the server's engine cannot run it on this host.
    pub(super) fn store_for(
        &self,
        definition: &RunConfig,
    ) -> Result<Arc<dyn VolumeStore>, Problem> {
        let store = self.pools.get(&definition.pool)?;
        if store.kind().engine() != definition.engine {
            let pool = quoted(&definition.pool);
            return Err(invalid(format!(
                "the pool {pool} keeps volumes of the other engine"
            )));
        }
        check_engine(definition).map(|()| store)
    }

    /// A pool's free bytes. Fails for a pool that has vanished since it was opened, which a listing
    /// might show as merely empty.
    pub(super) fn free_bytes(&self, pool: &str) -> Result<u64, Problem> {
        let capacity = self.pools.get(pool)?.capacity();
        capacity
            .map(|capacity| capacity.free_bytes)
            .map_err(|problem| unreadable_pool(pool, &problem))
    }

    fn snapshots(&self, server: ServerId, pool: &str) -> Result<Vec<Snapshot>, Problem> {
        self.free_bytes(pool)?;
        let snapshots = self
            .pools
            .get(pool)?
            .snapshots(server)
            .map_err(|problem| unreadable_pool(pool, &problem))?;
        self.free_bytes(pool).map(|_| snapshots)
    }

    /// Fails unless a pool has this snapshot, and space for a volume that is made from it.
    pub(super) fn check_point(
        &self,
        key: PointKey,
        pool: &str,
        available: u64,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let (server, point) = key;
        let name = quoted(pool);
        if !self.recovery_point_ids(server, pool)?.contains(&point) {
            return Err(missing(format!(
                "the pool {name} has no recovery point {point}; choose another one"
            )));
        }
        let copied_bytes = match self.pools.get(pool)?.kind() {
            StoreKind::Qcow2 => self.full_stream_bytes(server, pool, point, context)?,
            // The volume shares its data with the snapshot.
            StoreKind::Btrfs | StoreKind::Zfs | StoreKind::Rbd => 0,
        };
        let needed = copied_bytes.saturating_add(SPARE_BYTES);
        if available < needed {
            let available = format_bytes(available);
            let needed = format_bytes(needed);
            let detail = format!(
                "the pool {name} has {available} free, and about {needed} are needed; make room in it"
            );
            return Err(Problem::new(ProblemCode::NoSpace, detail));
        }
        Ok(())
    }
}

fn check_engine(definition: &RunConfig) -> Result<(), Problem> {
    let engine = engine(definition.engine);
    engine.missing_prerequisite().map_or_else(
        || engine.admit(definition),
        |prerequisite| Err(missing(prerequisite)),
    )
}

fn unreadable_pool(pool: &str, problem: &Problem) -> Problem {
    missing(format!(
        "the pool {} cannot be read; see that it is mounted or imported: {problem}",
        quoted(pool)
    ))
}

fn check_memory(needed_bytes: u64) -> Result<(), Problem> {
    let memory = plumbing::proc::memory().failed_to("read the host's free memory")?;
    let zfs = fs::read_to_string("/proc/spl/kstat/zfs/arcstats").unwrap_or_default();
    match memory
        .available_bytes
        .map(|available| available + spare_cache_bytes(&zfs))
    {
        Some(available) if available < needed_bytes => Err(missing(format!(
            "the server has {} of memory, and only {} are available; \
             stop another server, or give this one less",
            format_bytes(needed_bytes),
            format_bytes(available)
        ))),
        Some(_) | None => Ok(()),
    }
}

/// The OpenZFS cache above `c_min`. Linux counts it as used, although it shrinks when memory is
/// needed.
fn spare_cache_bytes(arcstats: &str) -> u64 {
    let [cache, minimum] = ["size", "c_min"].map(|name| {
        let row = arcstats
            .lines()
            .find(|row| row.split_whitespace().next() == Some(name));
        row.and_then(|row| row.split_whitespace().nth(2)?.parse::<u64>().ok())
            .unwrap_or(0)
    });
    cache.saturating_sub(minimum)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cache_of_zfs_counts_as_available() {
        assert_eq!(spare_cache_bytes(""), 0);
        assert_eq!(
            spare_cache_bytes("c_min  4  100\nsize  4  1100\ndata_size  4  7\n"),
            1_000
        );
    }
}
